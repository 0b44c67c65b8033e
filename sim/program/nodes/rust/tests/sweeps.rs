//! Checks on the logs of real servers, and what sweeps do with a file.

use libtest_mimic::Trial;

use crate::folder::Folder;
use crate::operators::{ANY_READ, behind};
use crate::systems::{NO_FAULTS, RUN, SERVE, fault, store};

/// Two servers that log so at each start, and restart once. `$life` counts their lives.
fn logging(line: &str, keys: &str) -> Folder {
    let class = behind(&format!("echo >>lives; life=$(wc -l <lives); echo {line}"));
    store(&[
        ("nodes = 1", "nodes = 2"),
        ANY_READ,
        (SERVE, &format!("{class}\n{keys}")),
        (NO_FAULTS, &fault("crash = 'all'")),
    ])
}

fn checks_compare_servers_and_lives() {
    for (key, good, bad, violated) in [
        ("one_value", "$life x", "$life {{ name }}", "one_value at"),
        ("one_own_value", "1 {{ name }}", "1 $life", "one_value at"),
        ("never_less", "1 $life", "1 $((9 - life))", "never_less at"),
        ("agree", "1 $life", "1 {{ name }}", "agree at"),
    ] {
        let check = format!(r"{key}.mine = 'says (\w+) (\w+)'");
        logging(&format!("says {good}"), &check).expect(RUN, 0, &[]);
        logging(&format!("says {bad}"), &check).expect(RUN, 1, &[violated, "`mine` of 1"]);
    }
}

fn check_that_never_matches_or_has_no_group_tests_nothing() {
    logging("other", r"agree.mine = 'says (\w+)'").expect(
        RUN,
        2,
        &["`agree.mine` matches no line"],
    );
    logging("says 1", "agree.mine = 'says'").expect(RUN, 3, &["store.toml:", "in groups"]);
    logging("says x", r"never_less.mine = 'says (\w+)'").expect(RUN, 2, &["needs a whole number"]);
}

fn term_has_one_leader_unasked() {
    let role = r"roles.leader = 'leads (\d+)(?: shard (\w+))?'";
    logging("leads {{ number }}", role).expect(RUN, 0, &[]);
    logging("leads 1 shard {{ name }}", role).expect(RUN, 0, &[]);
    logging("leads 1", role).expect(RUN, 1, &["one_leader at"]);
}

fn faults_begin_after_the_measured_start_and_the_sweep_says_what_it_ran() {
    let class = format!("{}\nevents.burns = 'on fire'", behind("sleep 1.5"));
    let folder = store(&[
        (SERVE, &class),
        ("recovery", "survives = 'power_loss'\nrecovery"),
    ]);
    let scenario = folder.expect(
        "sweep store.toml --print-scenario 0",
        0,
        &["Made of: shape", "starts in 1.6s"],
    );
    let times = Vec::from_iter(scenario.lines().filter_map(|it| it.strip_prefix("at = \"")));
    let is_late = |at: &&str| {
        at.split_once('s')
            .and_then(|it| it.0.parse::<f64>().ok())
            .is_some_and(|seconds| seconds >= 1.6)
    };
    assert!(!times.is_empty() && times.iter().all(is_late), "{scenario}");
    let said = [
        "shapes: ",
        "motifs: ",
        "never occurred under faults: `burns`",
        "longest outage of a seed: p50",
    ];
    folder.expect("sweep store.toml --seeds 0..4", 0, &said);
}

fn seed_has_one_digest_from_a_copy_and_under_plain_ptrace() {
    let folder = store(&[("recovery", "survives = 'power_loss'\nrecovery")]);
    let lines = folder.expect("sweep store.toml --seeds 0..8 --jobs 1 --json -", 0, &[]);
    for (seed, start) in [
        (2, "start_seed = 2"),
        (5, "prefix_seed = 0"),
        (7, "start_seed = 3"),
    ] {
        let scenario = folder.expect(
            &format!("sweep store.toml --print-scenario {seed}"),
            0,
            &[start],
        );
        std::fs::write(folder.0.path().join("one.toml"), &scenario).expect("a file");
        let digest = folder.expect("replay one.toml --digest", 0, &[]);
        let line = lines
            .lines()
            .find(|it| it.contains(&format!("\"seed\":{seed},")));
        assert!(
            line.is_some_and(|it| it.contains(digest.trim())),
            "{digest}{lines}"
        );
    }
}

fn server_that_knows_few_keys_gets_no_more() {
    let shapes = |folder: Folder| folder.expect("sweep store.toml --seeds 0..12", 0, &[]);
    assert!(shapes(store(&[])).contains("many keys"));
    let one_key = [
        ("keys = 2", "keys = 1"),
        ("GET /{{ key }}", "GET /k"),
        ("PUT /{{ key }}", "PUT /k"),
    ];
    assert!(!shapes(store(&one_key)).contains("many keys"));
}

fn command_without_a_step_is_placed_by_the_sweep() {
    let folder = store(&[("recovery", "commands.compact = 'true'\nrecovery")]);
    folder.expect(
        "sweep store.toml --seeds 0..16 --verbose",
        0,
        &["operation under a fault", "fault compact"],
    );
}

fn strikes_wait_for_a_rename_and_for_a_rare_sync() {
    for (event, script) in [
        ("a rename", "touch a; mv a b"),
        ("a rare sync", "touch a; sync a"),
    ] {
        let strike = format!(
            "fault = [{{ at = '100ms', after = '{event}', for = '1ms', pause = 'that_node' }}]"
        );
        let class = behind(&format!("(sleep 1; {script}) &"));
        let trace = store(&[
            (SERVE, &class),
            (NO_FAULTS, &strike),
            ("put = 1", "put = 0"),
        ])
        .printed("replay store.toml --trace")
        .1;
        let line = trace
            .lines()
            .find(|it| it.contains("FAULT pause n1"))
            .unwrap_or(&trace);
        assert!(line.trim_start().starts_with("1.0"), "{line}");
    }
}

fn detect_bugs_finds_the_bugs_that_a_file_lists() {
    let bugs = (
        "recovery",
        "survives = 'power_loss'\nbugs = ['no-sync', 'harmless']\nrecovery",
    );
    let folder = store(&[("server serve", "server serve {{ bug }}"), bugs]);
    folder.expect(
        "detect-bugs store.toml --seeds 4",
        1,
        &["1 of 2 is found", "`harmless` | **not found**"],
    );
    folder.expect("sweep store.toml --bug no-synk", 3, &["no-sync"]);
}

pub(crate) fn all() -> Vec<Trial> {
    crate::trials![
        checks_compare_servers_and_lives,
        check_that_never_matches_or_has_no_group_tests_nothing,
        term_has_one_leader_unasked,
        faults_begin_after_the_measured_start_and_the_sweep_says_what_it_ran,
        seed_has_one_digest_from_a_copy_and_under_plain_ptrace,
        server_that_knows_few_keys_gets_no_more,
        command_without_a_step_is_placed_by_the_sweep,
        strikes_wait_for_a_rename_and_for_a_rare_sync,
        detect_bugs_finds_the_bugs_that_a_file_lists,
    ]
}
