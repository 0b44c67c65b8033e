//! The keys `unavailable` and `never` of `[expect]`.
#![cfg(feature = "modes")]

use netsplit::kv::{Key, Value};
use netsplit::{Guarantee, Mode, OpArgs, OpKind, Span, Time};
use netsplit_sim::modes;
use netsplit_testbed::run::Run;
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;

use crate::common::{read_valid, shrinker};
use crate::mode_list::map_modes;

/// Clients that are busy once there is a leader.
const RAFT: &str = "mode = 'raft'\nnodes = 3\nduration = '6s'\n\
    workload = { clients = 2, rate = '500/s', mix = { put = 1 } }\n\
    load = [{ at = '0s', for = '1s', rate = '0/s' }]";

fn scenario(system: &str, faults: &str, expect: &str) -> Source {
    Source::new(
        "mine.toml",
        format!("seeds = '0..1'\n{system}\nfault = [{faults}]\nexpect.{expect}"),
    )
}

fn run(source: &Source) -> Run {
    read_valid(source).run(0, Backend::Default)
}

fn exceeds(system: &str, faults: &str, limit: &str) -> bool {
    let run = run(&scenario(
        system,
        faults,
        &format!("unavailable = '{limit}'"),
    ));
    run.violations
        .iter()
        .any(|violation| violation.text().starts_with("no operation succeeded"))
}

#[test]
fn outage_counts_while_a_majority_is_healthy_and_the_faults_stay_the_same() {
    let is_violated = |faults: &str, limit: &str| {
        let run = run(&scenario(
            RAFT,
            faults,
            &format!("unavailable_with_majority = '{limit}'"),
        ));
        run.violations
            .iter()
            .any(|it| it.text().contains("were healthy and connected"))
    };
    let leader = "{ at = '2s', for = '3s', crash = 'leader' }";
    assert!(is_violated(leader, "50ms") && !is_violated(leader, "2s"));
    assert!(!is_violated(
        "{ at = '2s', for = '4s', crash = 'majority' }",
        "50ms"
    ));
    assert!(!is_violated(
        "{ at = '2s', for = '4s', partition = ['n1', 'n2', 'n3'] }",
        "50ms"
    ));
}

#[test]
fn client_waits_until_it_crashes() {
    let clients = "{ at = '3s', for = '3s', crash = 'clients' }";
    let both = format!("{{ at = '2s', for = '2s', crash = 'all' }}, {clients}");
    assert!(exceeds(RAFT, &both, "900ms"));
    assert!(!exceeds(RAFT, &both, "1100ms"));
    assert!(!exceeds(RAFT, clients, "50ms"));
}

#[test]
fn limit_applies_to_outages_that_are_too_short_for_the_table() {
    let pause = "{ at = '2s', for = '70ms', pause = 'all' }";
    assert!(exceeds(RAFT, pause, "50ms"));
    assert!(!exceeds(RAFT, pause, "99ms"));
}

#[test]
fn restart_of_all_clients_neither_ends_nor_causes_an_outage() {
    let clients = "{ at = '1s', every = '1s', for = '10ms', crash = 'clients' }";
    let servers = "{ at = '1s', for = '3s', crash = 'all' }";
    assert!(exceeds(RAFT, &format!("{clients}, {servers}"), "2s"));
    assert!(!exceeds(
        RAFT,
        "{ at = '1s', for = '3s', crash = 'clients' }",
        "1s"
    ));
}

#[test]
fn operation_of_a_crashed_client_begins_no_later_outage() {
    let raft = "mode = 'raft'\nnodes = 3\nduration = '10s'\nworkload = { clients = 1, rate = '5/s', mix = { put = 1 } }\n\
        step = [{ at = '2s', do = 'put k1' }]";
    let faults =
        "{ at = '2001ms', for = '4s', crash = 'c1' }, { at = '5s', for = '4s', crash = 'all' }";
    let run = run(&scenario(raft, faults, "unavailable = '1s'"));
    let outage = run.outages.longest.expect("the servers were down");
    assert!(outage.from.to_string().starts_with("6."), "{outage:?}");
}

#[test]
fn idle_client_with_a_cache_does_not_wait_while_another_is_paused() {
    let sticky = "mode = 'sticky_session'\nduration = '200s'\n\
        nodes = { balancer = 2, server = 3, database = 2, cache = 1, backup = 3 }\n\
        workload = { clients = 2, rate = '12/min', keys = 1, mix = { look = 1 } }\n\
        step = [{ at = '50s', do = 'post k0', client = 'c1' }]";
    assert!(!exceeds(
        sticky,
        "{ at = '50001ms', for = '100s', pause = 'c1' }",
        "5s"
    ));
}

#[test]
fn stopped_or_wiped_clients_of_every_mode_wait_for_no_server() {
    for mode in modes::SHIPPED {
        let generated = mode.draw(0, None).expect("it is drawn").text;
        let [mode, nodes, mix] = ["mode", "nodes", "mix"].map(|key| {
            let mut lines = generated.lines();
            lines
                .find(|line| line.starts_with(key))
                .expect("it has the key")
        });
        let workload = format!("workload = {{ clients = 2, rate = '50/s', {mix} }}");
        let system = format!("{mode}\n{nodes}\nduration = '6s'\n{workload}");
        for fault in ["stop", "wipe"] {
            let faults = format!(
                "{{ at = '1s', for = '5s', pause = 'all' }}, {{ at = '1s', for = '5s', {fault} = 'clients' }}"
            );
            assert!(!exceeds(&system, &faults, "2s"), "{mode}: {fault}");
        }
    }
}

#[test]
fn served_operator_ends_no_outage() {
    let ravel = "mode = 'ravel'\nnodes = { admin = 1, replica = 3 }\nduration = '11s'\n\
        workload = { clients = 12, rate = '1/s', mix = { put = 2, get = 2 } }\n\
        step = [{ at = '1s', every = '500ms', do = 'join' }]";
    assert!(exceeds(
        ravel,
        "{ at = '2s', for = '8s', crash = 'replica' }",
        "2s"
    ));
}

#[test]
fn outage_ends_with_a_phase_after_which_only_operators_ask() {
    let system = "mode = 'raft'\nnodes = 3\nduration = '60s'\n\
        workload = { clients = 2, rate = '10/s', mix = { lead = 1 } }\n\
        load = [{ at = '2s', for = '2s', mix = { put = 1 } }, { at = '50s', for = '2s', mix = { put = 1 } }]";
    let crash = "{ at = '3s', for = '8s', crash = 'all' }";
    assert!(exceeds(system, crash, "4s"));
    assert!(!exceeds(system, crash, "10s"));
}

#[test]
fn latencies_leave_out_the_final_reads() {
    let system = "mode = 'raft'\nnodes = 3\nduration = '3s'\ndisk.flush = '20ms'\n\
        workload = { clients = 2, rate = '10/s', keys = 200, mix = { put = 1 } }";
    let run = run(&scenario(system, "", "unavailable = '3s'"));
    assert_eq!(run.latencies.len(), run.begun);
    assert!(run.latencies.iter().min() >= Some(&Span::millis(20)));
}

#[test]
fn forbidden_event_has_time_and_node_of_its_first_occurrence() {
    let run = run(&scenario(RAFT, "", "never = 'becomes leader'"));
    let violation = &run.violations[0];
    assert!(violation.at < Time::ZERO + Span::secs(1), "{violation}");
    assert!(
        violation.text().contains("1 time, first at n"),
        "{violation}"
    );
}

#[test]
fn shrunk_scenario_does_not_require_its_forbidden_event() {
    let shrinker = shrinker(1, 0);
    let failure = shrinker.first(&scenario(RAFT, "", "never = 'becomes leader'"), 0);
    let shrunk = failure.expect("it is valid").expect("it fails").source();
    let scenario = read_valid(&shrunk);
    assert!(
        !scenario.sometimes().contains(&scenario.never()[0]),
        "{}",
        shrunk.text
    );
}

#[test]
fn responses_to_operators_do_not_end_an_outage() {
    let system = "mode = 'sibling_quorum'\nnodes = { managing = 3, controllers = 3 }\nduration = '60s'\n\
        options = { admin_targets = [3], operation_timeout = '1s' }\n\
        workload = { clients = 8, rate = '40/s', mix = { put = 1, register = 3 } }";
    let crash = "{ at = '10s', for = '40s', crash = 'managing' }";
    assert!(exceeds(system, crash, "39s"));
    assert!(!exceeds(system, crash, "41s"));
}

/// Operations on which [`OpKind::Admin`] and the guarantee `available` disagree.
fn misdeclared_operations<M: Mode>(_: &M) -> Vec<&'static str> {
    let config = netsplit_testbed::modes::usual::<M>();
    let args = OpArgs {
        key: Key(0),
        value: Value { name: 0, bytes: 0 },
        known: None,
    };
    let mut wrong = Vec::new();
    for guarantee in M::promises(&config) {
        if let Guarantee::Available {
            is_operator_request,
            ..
        } = guarantee
        {
            let differing = M::OPERATIONS.iter().filter(|it| {
                is_operator_request(&(it.request)(&config, args)) != (it.does == OpKind::Admin)
            });
            wrong.extend(differing.map(|it| it.name));
        }
    }
    wrong
}

#[test]
fn requests_of_operators_have_the_kind_admin() {
    assert_eq!(map_modes!(misdeclared_operations).concat(), [""; 0]);
}
