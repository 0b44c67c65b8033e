//! Faults that strike behind events, and steps: operations at a time.
#![cfg(feature = "modes")]

use netsplit::{Mode, OpKind};
use netsplit_sim::modes;
use netsplit_testbed::run::Run;
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;

use crate::external_histories::netsplit;
use crate::mode_list::map_modes;

/// The error of a Raft scenario with these tables, or its first run.
fn run(tables: &str) -> Result<Run, String> {
    let text = format!(
        "mode = \"raft\"\nnodes = 3\nseeds = \"0..1\"\nduration = \"10s\"\n\
         workload = {{ clients = 3, rate = \"50/s\", mix = {{ put = 1, get = 1 }} }}\n{tables}\n"
    );
    let scenario = modes::read(&modes::SHIPPED, &Source::new("mine.toml", text));
    let scenario = scenario.map_err(|error| error.in_one_line())?;
    Ok(scenario.run(0, Backend::Default))
}

fn error(tables: &str) -> String {
    run(tables).map(|run| run.faults).expect_err("it is wrong")
}

#[test]
fn fault_strikes_the_node_of_its_event_after_the_delay() {
    let first = "[[fault]]\nat = \"3s\"\nfor = \"5s\"\ncrash = \"leader\"\n";
    let second = "[[fault]]\nat = \"3s\"\nafter = \"becomes leader\"\ndelay = \"20ms\"\n";
    let run = run(&format!(
        "{first}{second}for = \"1s\"\npause = \"that_node\""
    ))
    .expect("valid");
    let [crash, pause] = &run.faults[..] else {
        panic!("two faults: {:?}", run.faults);
    };
    let node = |fault: &netsplit_testbed::world::FaultRecord| fault.parts[0].groups[0][0];
    assert_ne!(node(crash), node(pause), "the new leader is another server");
    assert!(pause.text.starts_with("pause "), "{}", pause.text);
    assert!(pause.at.since(crash.at) > netsplit::Span::millis(20));
    assert_eq!(run.unknown, Vec::<String>::new());
}

#[test]
fn fault_whose_event_does_not_occur_is_reported() {
    let fault = "after = \"installs a snapshot\"\nfor = \"1s\"\ncrash = \"that_node\"";
    let run = run(&format!("[[fault]]\n{fault}")).expect("valid");
    assert!(
        run.unknown[0].contains("its event did not occur"),
        "{:?}",
        run.unknown
    );
}

#[test]
fn step_asks_for_its_operation_at_its_time() {
    let steps = "[[step]]\nat = \"3s\"\ndo = \"lead n1\"\nclient = \"c2\"\n\
                 [[step]]\nat = \"5s\"\ndo = \"lead n3\"\n[[step]]\nat = \"6s\"\ndo = \"put k1\"";
    let run = run(steps).expect("valid");
    let texts: Vec<&str> = run.faults.iter().map(|fault| fault.text.as_str()).collect();
    assert_eq!(texts[0], "c2 invokes lead n1");
    assert!(texts[1].ends_with("invokes lead n3"), "{texts:?}");
    assert!(texts[2].ends_with("invokes put k1"), "{texts:?}");
    assert_eq!(run.unknown, Vec::<String>::new());
}

#[test]
fn waiting_steps_begin_in_the_order_of_their_times() {
    let tables = "fault = [{ at = '2s', for = '500ms', pause = 'c1' }]\n\
                  step = [{ at = '2203ms', do = 'get k1', client = 'c1' },\n\
                          { at = '2101ms', do = 'put k1', client = 'c1' }]";
    let run = run(tables).expect("valid");
    let texts: Vec<&str> = run.faults.iter().map(|fault| fault.text.as_str()).collect();
    assert_eq!(
        texts,
        ["pause c1", "c1 invokes put k1", "c1 invokes get k1"]
    );
}

#[test]
fn waiting_step_begins_when_its_client_becomes_free() {
    let tables = "network.latency = '10us'\ndisk.flush = '10us'\n\
                  step = [{ at = '2s', do = 'put k1', client = 'c1' }, { at = '2s', do = 'get k1', client = 'c1' }]";
    let run = run(tables).expect("valid");
    let waited = run.faults[1].at.since(run.faults[0].at);
    assert!(waited < netsplit::Span::micros(100), "{waited}");
}

#[test]
fn frequent_steps_do_not_displace_the_workload() {
    // One for each client, and due again long before its response.
    let steps = "[[step]]\nat = '0s'\nevery = '10ms'\ndo = 'get k1'\n".repeat(3);
    // With fixed times, the attempts of a step coincide with responses.
    for latency in ["20ms..30ms", "20ms"] {
        let world = format!("network.latency = '{latency}'\ndisk.flush = '5ms'");
        let run = run(&format!("{world}\n{steps}")).expect("valid");
        let (steps, all) = (run.faults.len(), run.begun);
        assert!(steps > 50 && all > steps + 50, "{steps} of {all}");
    }
}

#[test]
fn wrong_steps_and_triggers_are_refused_with_what_would_be_right() {
    let fault = |when: &str| {
        error(&format!(
            "[[fault]]\n{when}\nfor = \"1s\"\ncrash = \"that_node\""
        ))
    };
    let step = |action: &str| error(&format!("[[step]]\nat = \"1s\"\ndo = \"{action}\""));
    for (message, part) in [
        (fault("at = \"1s\""), "this fault waits for none"),
        (fault("delay = \"1s\""), "`delay` without `after`"),
        (fault("after = \"becomes a leader\""), "becomes leader"),
        (fault(""), "add one: at = \"2s\""),
        (step("put k10"), "one of k0 to k9"),
        (step("put k1 k2"), "a step for each key"),
        (step("put n1"), "\"put k0\""),
        (step("lead c1"), "write \"lead n1\""),
        (step("lead n1 n2"), "is for one server"),
        (step("leed n1"), "lead"),
        (
            error("[[step]]\nat = \"1s\"\ndo = \"get\"\nclient = \"n1\""),
            "client = \"c1\"",
        ),
    ] {
        assert!(message.contains(part), "{message}");
    }
}

fn unnamed_requests_of_operators<M: Mode>(_: &M) -> Vec<&'static str> {
    let of_operators = M::OPERATIONS.iter().filter(|it| it.does == OpKind::Admin);
    let is_unnamed = |name: &&str| M::EXTRAS.actions.iter().all(|it| it.operation != *name);
    of_operators.map(|it| it.name).filter(is_unnamed).collect()
}

#[test]
fn every_request_of_an_operator_can_name_its_servers() {
    assert_eq!(map_modes!(unnamed_requests_of_operators).concat(), [""; 0]);
}

/// The trace of a scenario with these steps, one a second.
fn trace_of_steps(cluster: &str, actions: &[&str]) -> String {
    let mut text = format!(
        "{cluster}\nseeds = '0..1'\nduration = '12s'\n\
         workload = {{ clients = 2, keys = 4, rate = '10/s', mix = {{ put = 1, get = 1 }} }}\n"
    );
    for (second, action) in (3..).zip(actions) {
        text += &format!("[[step]]\nat = '{second}s'\ndo = '{action}'\n");
    }
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("a.toml"), text).expect("a file");
    let (said, code) = netsplit(folder.path(), &["replay", "a.toml", "--trace"]);
    // A step that is refused has named its servers too.
    assert_eq!(
        code,
        Some(if said.contains("was refused") { 2 } else { 0 }),
        "{said}"
    );
    assert!(!said.contains("does not fit"), "{said}");
    said
}

#[test]
fn step_names_a_backup_and_the_key_of_its_group() {
    let cluster = "mode = 'sibling_quorum'\nnodes = { managing = 4, controllers = 3 }\noptions = { groups = 2 }";
    let trace = trace_of_steps(cluster, &["remove m4 k1", "register k1 m4"]);
    for part in [
        "remove m4 from k1",
        "register m4 for k1",
        "removes backup m4",
    ] {
        assert!(trace.contains(part), "{part}");
    }
}

#[test]
fn steps_name_the_replicas_of_a_new_cluster_and_of_one_to_dissolve() {
    let cluster = "mode = 'ravel'\nnodes = { admin = 1, replica = 7 }\noptions = { clusters = 1 }";
    let actions = [
        "found n3 n4 n5",
        "found n5 n6",
        "found n5 n6 n7",
        "dissolve n2",
    ];
    let trace = trace_of_steps(cluster, &actions);
    let nodes_that = |event: &str| {
        let lines = trace.lines().filter(|it| it.contains(event));
        let nodes = lines.filter_map(|it| it.split_whitespace().nth(1));
        Vec::from_iter(std::collections::BTreeSet::from_iter(nodes)).join(" ")
    };
    assert!(trace.contains("refused: too few replicas are without a cluster"));
    assert!(trace.contains("refused: the cluster would have too few or too many"));
    assert_eq!(nodes_that(" joins "), "n5 n6 n7");
    assert_eq!(nodes_that("which is dissolved"), "n1 n2 n3");
}
