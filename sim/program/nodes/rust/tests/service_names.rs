//! The names of services in faults, output and generated files.

use std::collections::BTreeSet;

use libtest_mimic::Trial;

use crate::folder::Folder;
use crate::images::{CLIENTS, built, digest, shell};

/// The classes `root` and `store` have the letters `r` and `s`: `api-1` is `r1`, `migrate` is `r3`, `worker` is `r4`, `cache` is `s1`.
const APPLICATION: &str = "services:
  api:
    image: ./root
    command: [sh, -c, 'echo I am $$HOSTNAME, not s1; server ask db GET /k0 \"\"; server ask cache GET /k0 \"\"; exec server serve']
    deploy: {replicas: 2}
    depends_on: {migrate: {condition: service_completed_successfully}}
  migrate:
    image: ./root
    command: server ask db PUT /k9 1
    depends_on: {db: {condition: service_healthy}}
  worker:
    image: ./root
    command: [sh, -c, 'server ask db GET /k0 \"\"; echo takes jobs; exec server serve']
    depends_on: {db: {condition: service_healthy}}
  cache: {image: 'store:1'}
  db:
    image: store:1
    command: server serve no-sync
    healthcheck: {test: server ask localhost GET /k0 ''}
";

fn application() -> Folder {
    let folder = built();
    folder.put("compose.yaml", APPLICATION);
    folder
}

/// Writes `test.toml`, with these faults and further options.
fn put_scenario(folder: &Folder, faults: &[&str], options: &str) {
    let fault = |effect: &&str| format!("{{ at = '500ms', for = '10ms', {effect} }}");
    let faults = Vec::from_iter(faults.iter().map(fault)).join(", ");
    let text = format!("fault = [{faults}]\n{CLIENTS}compose = 'compose.yaml'\n{options}\n");
    folder.put("test.toml", &text);
}

const ASKS_DB: &str = "client.asks = 'db'";

/// The scenario of a seed for a file without clients, whose pace needs no runs.
fn generated(folder: &Folder, file: &str, seed: u64) -> String {
    folder.expect(&format!("sweep {file} --print-scenario {seed}"), 0, &[])
}

/// The faults that a replay announces.
fn faults(folder: &Folder) -> Vec<String> {
    let trace = folder.expect("replay test.toml --trace", 0, &[]);
    let faults = trace.lines().filter_map(|line| line.split_once("FAULT "));
    faults.map(|(_, fault)| fault.to_owned()).collect()
}

fn words(text: &str) -> BTreeSet<&str> {
    let is_part = |letter: char| letter.is_alphanumeric() || "-_@".contains(letter);
    text.split(|letter| !is_part(letter)).collect()
}

#[track_caller]
fn assert_no_ids(text: &str) {
    let (text, ids) = (text.replace("not s1", ""), ["r1", "r2", "r4", "s1", "s2"]);
    assert!(words(&text).is_disjoint(&ids.into()), "{text}");
}

fn service_replica_and_former_id_are_targets() {
    let folder = application();
    let effects = [
        "pause = 'api'",
        "partition = ['api-2', 'any_api']",
        "crash = 's1'",
        "slow_cpu = { on = 'all', factor = 2 }",
    ];
    put_scenario(&folder, &effects, ASKS_DB);
    let faults = faults(&folder).join("\n");
    for named in [
        "api-1 api-2\n",
        "api-2 | api-1",
        "cache\n",
        "api-1 api-2 worker cache db",
    ] {
        assert!(faults.contains(named), "{named} in {faults}");
    }
    put_scenario(&folder, &["crash = 'wroker'"], ASKS_DB);
    let error = folder.expect("run test.toml", 3, &["did you mean `worker`?", "any_api"]);
    assert_no_ids(&error);
    put_scenario(&folder, &["crash = 'api-3'"], ASKS_DB);
    assert_no_ids(&folder.expect("run test.toml", 3, &["`api-3` is not a target"]));
}

fn trace_has_names_in_a_column_and_logs_as_they_are() {
    let folder = application();
    put_scenario(&folder, &["crash = 'cache'"], ASKS_DB);
    let trace = folder.expect("replay test.toml --trace", 0, &[]);
    assert_no_ids(&trace);
    assert!(
        trace.contains("  api-2   log: I am api-2, not s1"),
        "{trace}"
    );
    let filtered = folder.expect(
        "replay test.toml --node api",
        0,
        &["I am api-1", "I am api-2"],
    );
    assert!(!filtered.contains("takes jobs"), "{filtered}");
    folder.expect("replay test.toml --node r4", 0, &["takes jobs"]);
    folder.expect("replay test.toml --node web", 3, &["they are api-1, api-2"]);
}

fn shrunk_file_names_the_same_service_when_the_compose_file_grows() {
    let folder = application();
    put_scenario(&folder, &["power_loss = 'all'"], ASKS_DB);
    let failure = folder.expect("run test.toml --seeds 0..6", 1, &["power loss at api-1"]);
    assert_no_ids(&failure);
    put_scenario(&folder, &["power_loss = 'store'"], ASKS_DB);
    let text = folder.read("test.toml").replace("0..1", "0..6");
    folder.put("test.toml", &text);
    folder.expect("shrink test.toml --events 1000000 --out small.toml", 0, &[]);
    assert_no_ids(&folder.read("small.toml"));
    assert_no_ids(&folder.expect("replay small.toml --why", 1, &["db "]));
    folder.expect("replay small.toml --html page.html", 1, &[]);
    assert_no_ids(&folder.read("page.html"));
    let grown = APPLICATION.replace("services:\n", "services:\n  added: {image: 'store:1'}\n");
    folder.put("compose.yaml", &grown);
    let (_, trace) = folder.printed("replay small.toml --trace");
    let fault = trace.lines().find(|line| line.contains("FAULT"));
    assert!(fault.is_some_and(|line| line.ends_with(" db")), "{trace}");
}

fn table_of_a_service_describes_only_that_service() {
    let folder = application();
    let options = "client.asks = 'api-2'\nnodes.worker.roles.busy = 'takes jobs|I am'";
    put_scenario(&folder, &["pause = 'busy'", "crash = 'busy'"], options);
    let faults = faults(&folder);
    assert!(faults.iter().all(|fault| fault.ends_with(" worker")) && !faults.is_empty());
    put_scenario(
        &folder,
        &[],
        "client.asks = 'db'\nnodes.wroker.ready = 'jobs'",
    );
    folder.expect("run test.toml", 3, &["name a service (api, migrate"]);
}

fn service_hides_a_word_and_sweeps_still_mean_the_word() {
    let folder = built();
    let names = ["all", "any", "others", "one", "c1", "n1", "9.Odd_name"];
    let services = String::from_iter(names.map(|name| format!("  {name}: {{image: 'store:1'}}\n")));
    folder.put("compose.yaml", &format!("services:\n{services}"));
    let effects = [
        "pause = 'all'",
        "partition = ['one', ['c1', 'n1', '9.Odd_name']]",
        "pause = '@all'",
    ];
    put_scenario(&folder, &effects, "client.asks = 'one'");
    let faults = faults(&folder);
    assert!(faults[0].ends_with(" all-1"), "{faults:?}");
    assert!(
        faults[1].ends_with("one | c1-1 n1 9.Odd_name"),
        "{faults:?}"
    );
    assert!(faults[2].contains("any-1 others-1 one"), "{faults:?}");
    let print = |seed| generated(&folder, "compose.yaml", seed);
    let generated = String::from_iter((0..4).map(print));
    assert!(generated.contains("\"@others\"") && !generated.contains("\"others\""));
}

fn id_in_a_stored_file_keeps_its_meaning_beside_a_service_of_that_name() {
    let folder = built();
    let services =
        "services:\n  db: {image: 'store:1'}\n  s1: {image: ./root, command: server serve}\n";
    folder.put("compose.yaml", services);
    for (origin, struck) in [
        ("", " s1"),
        ("origin.folder = '.'", " db"),
        ("origin = { folder = '.', names = 'services' }", " s1"),
    ] {
        put_scenario(&folder, &["pause = 's1'"], &format!("{ASKS_DB}\n{origin}"));
        assert!(faults(&folder)[0].ends_with(struck), "{origin}");
    }
    assert!(generated(&folder, "compose.yaml", 0).contains("names = \"services\""));
}

fn compose_file_can_have_more_images_than_there_are_letters() {
    let folder = built();
    shell(&folder, "for n in $(seq 30); do ln -s root image_$n; done");
    let service = |n| format!("  web{n}x: {{image: ./image_{n}, command: server serve}}\n");
    let services = String::from_iter((1..=30).map(service));
    folder.put("compose.yaml", &format!("services:\n{services}"));
    put_scenario(&folder, &["crash = 'web30x'"], "client.asks = 'web30x'");
    assert!(faults(&folder)[0].ends_with(" web30x"));
}

fn sweep_strikes_each_service_and_cuts_links_that_are_used() {
    let folder = application();
    let survives = "['partition', 'clog', 'pause', 'crash', 'reset_streams']";
    let text =
        format!("mode = 'system'\noptions = {{ compose = 'compose.yaml', survives = {survives} }}");
    folder.put("test.toml", &text);
    let print = |seed| generated(&folder, "test.toml", seed);
    let generated = String::from_iter((0..12).map(print));
    assert_no_ids(&generated);
    let named = words(&generated);
    assert!(named.is_superset(&["api", "api-1", "cache", "db", "worker"].into()));
    assert!(
        named.is_disjoint(&["migrate", "clients"].into()),
        "{generated}"
    );
    let cuts = |pair: [&str; 2]| {
        let is_cut =
            |line: &&str| line.starts_with("partition") && words(line).is_superset(&pair.into());
        generated.lines().filter(is_cut).count()
    };
    assert!(
        cuts(["worker", "db"]) > 0 && cuts(["worker", "cache"]) == 0,
        "{generated}"
    );

    folder.printed("sweep test.toml --seeds 0..2 --jobs 2 --json all.jsonl");
    folder.put("one.toml", &print(1));
    let (_, alone) = folder.printed("replay one.toml");
    let lines = folder.read("all.jsonl");
    assert!(
        digest(&alone).is_some_and(|digest| lines.contains(digest)),
        "{alone}{lines}"
    );
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        service_replica_and_former_id_are_targets,
        trace_has_names_in_a_column_and_logs_as_they_are,
        shrunk_file_names_the_same_service_when_the_compose_file_grows,
        table_of_a_service_describes_only_that_service,
        service_hides_a_word_and_sweeps_still_mean_the_word,
        id_in_a_stored_file_keeps_its_meaning_beside_a_service_of_that_name,
        compose_file_can_have_more_images_than_there_are_letters,
        sweep_strikes_each_service_and_cuts_links_that_are_used,
    ]
}
