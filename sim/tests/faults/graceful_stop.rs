//! Graceful stop: a process that does not stop in time is killed.

use std::collections::BTreeSet;

use netsplit_testbed::run::Summary;
use netsplit_testbed::world::runtime::Backend;

use super::trace::{Trace, error, read, servers, simulate};

/// A fault phase of 1s, with servers that take this long to stop.
fn quits(after: &str) -> String {
    format!("duration = '1s'\noptions = {{ quits = '{after}' }}")
}

/// Servers that never stop.
const NEVER_STOPS: &str = "duration = '1s'";

/// Runs a scenario in which a node is asked to stop at 105ms.
fn simulate_stop(head: &str, node: &str, lasts: &str) -> Trace {
    let fault = format!("at = '105ms', for = '{lasts}', stop = '{node}'");
    simulate(0, head, &[&fault])
}

/// Times at which a node was asked to stop, stopped, was killed, and restarted.
fn timeline(trace: &Trace, node: &str) -> [Vec<u64>; 4] {
    let boots = trace.when(node, "starts, incarnation ");
    [
        trace.when(node, "asked to quit"),
        trace.when(node, "stops: "),
        trace.when(node, "is killed, because it did not stop in time"),
        boots[1..].to_vec(),
    ]
}

#[test]
fn stopped_process_stays_down_until_fault_ends() {
    // The supervisor would restart it at 215ms.
    let trace = simulate_stop(&quits("10ms"), "n1", "300ms");
    assert_eq!(
        timeline(&trace, "n1"),
        [vec![105_000], vec![115_000], vec![], vec![405_000]]
    );
    assert_eq!(trace.when("n1", "goes down"), [115_000]);
    assert_eq!(trace.count("n2", "hears n1", 117_000..405_000), 0);
    assert_eq!(trace.faults(), [(105_000, "stop n1")]);
}

#[test]
fn fault_end_restarts_process_before_supervisor_would() {
    let trace = simulate_stop(&quits("10ms"), "n1", "20ms");
    assert_eq!(
        timeline(&trace, "n1"),
        [vec![105_000], vec![115_000], vec![], vec![125_000]]
    );
}

#[test]
fn process_that_does_not_stop_is_killed_and_restarted() {
    let trace = simulate_stop(NEVER_STOPS, "n1", "200ms");
    assert_eq!(
        timeline(&trace, "n1"),
        [vec![105_000], vec![], vec![305_000], vec![305_000]]
    );
    assert_eq!(trace.when("n1", "goes down"), [305_000]);
    let beats = trace.received("n2", "n1", "beat", 0..320_000);
    let numbers: Vec<u64> = beats.iter().map(|(_, number)| *number).collect();
    assert_eq!(numbers[..30], (1..=30).collect::<Vec<_>>());
    assert_eq!(numbers[30], 1001);
}

#[test]
fn process_can_stop_until_just_before_deadline() {
    let fault = ["at = '105ms', for = '200ms', stop = 'n1'"];
    let trace = simulate(0, &quits("199999us"), &fault);
    assert_eq!(
        timeline(&trace, "n1"),
        [vec![105_000], vec![304_999], vec![], vec![305_000]]
    );
    let trace = simulate(0, &quits("200ms"), &fault);
    assert_eq!(
        timeline(&trace, "n1"),
        [vec![105_000], vec![], vec![305_000], vec![305_000]]
    );
}

#[test]
fn summary_warns_if_all_stops_time_out() {
    let warns = |fault: &str| {
        let scenario = read(&quits("200ms"), &[fault]).unwrap();
        let runs: Vec<_> = (0..8)
            .map(|seed| scenario.run(seed, Backend::Default))
            .collect();
        let notes = Summary::of(&*scenario, &runs, true).why;
        notes.iter().any(|note| note.contains("its shutdown hangs"))
    };
    assert!(warns("at = '105ms', for = '200ms', stop = 'n1'"));
    assert!(!warns("at = '105ms', for = '201ms', stop = 'n1'"));
    assert!(!warns("at = '105ms', for = '100ms..300ms', stop = 'n1'"));
    // The end of the fault phase cuts this stop short.
    assert!(!warns("at = '905ms', for = '300ms', stop = 'n1'"));
}

#[test]
fn stopped_or_killed_process_loses_any_suffix_of_unflushed_records() {
    // At 105ms record 1 is flushed, a flush covers records 2 to 6, and 7 to 10 wait.
    for (quits, lasts) in [("1us", "50ms"), ("0s", "1us")] {
        let mut lengths = BTreeSet::new();
        for seed in 0..100 {
            let head = format!("disk.flush = '50ms'\noptions = {{ quits = '{quits}' }}");
            let fault = format!("at = '105ms', for = '{lasts}', stop = 'n1'");
            let mut found = simulate(seed, &head, &[&fault]).recovered("n1")[0]
                .1
                .clone();
            found.pop_if(|last| last == "torn");
            lengths.insert(found.len());
        }
        let all = (2..=11).collect::<Vec<usize>>();
        assert_eq!(lengths.into_iter().collect::<Vec<_>>(), all, "{quits}");
    }
}

#[test]
fn paused_process_is_asked_on_resume_and_killed_at_deadline() {
    let pause = "at = '100ms', for = '60ms', pause = 'n1'";
    let trace = simulate(
        0,
        &quits("10ms"),
        &[pause, "at = '105ms', for = '100ms', stop = 'n1'"],
    );
    assert_eq!(
        timeline(&trace, "n1"),
        [vec![160_000], vec![170_000], vec![], vec![205_000]]
    );
    let trace = simulate(
        0,
        &quits("10ms"),
        &[pause, "at = '105ms', for = '30ms', stop = 'n1'"],
    );
    assert_eq!(
        timeline(&trace, "n1"),
        [vec![], vec![], vec![135_000], vec![160_000]]
    );
}

#[test]
fn busy_process_is_asked_when_idle() {
    let head = "nodes = 2\ncpu.message = '1ms'\noptions = { quits = '1us' }";
    // The server sends a beat until 111ms, and the receipt until 112ms.
    for (at, asked) in [(109_999, 109_999), (110_600, 112_000)] {
        let fault = format!("at = '{at}us', for = '50ms', stop = 'n1'");
        let trace = simulate(0, head, &[&fault]);
        assert_eq!(trace.when("n1", "asked to quit"), [asked]);
    }
}

#[test]
fn crashed_process_is_not_asked_and_restarts_after_last_fault() {
    let quit = "at = '105ms', for = '100ms', stop = 'n1'";
    for (lasts, back) in [("50ms", 205_000), ("300ms", 400_000)] {
        let crash = format!("at = '100ms', for = '{lasts}', crash = 'n1'");
        let trace = simulate(0, &quits("10ms"), &[&crash, quit]);
        assert_eq!(timeline(&trace, "n1"), [vec![], vec![], vec![], vec![back]]);
    }
}

#[test]
fn process_that_crashes_while_stopping_stays_down_until_deadline() {
    let quit = "at = '105ms', for = '200ms', stop = 'n1'";
    let crash = "at = '120ms', for = '10ms', crash = 'n1'";
    let trace = simulate(0, &quits("50ms"), &[quit, crash]);
    assert_eq!(
        timeline(&trace, "n1"),
        [vec![105_000], vec![], vec![], vec![305_000]]
    );
    // The timer to stop does not survive the restart.
    assert_eq!(trace.when("n1", "goes down"), [120_000]);
}

#[test]
fn overlapping_stops_kill_at_first_deadline_and_restart_after_last() {
    let faults = [
        "at = '105ms', for = '100ms', stop = 'n1'",
        "at = '155ms', for = '150ms', stop = 'n1'",
    ];
    let trace = simulate(0, NEVER_STOPS, &faults);
    assert_eq!(
        timeline(&trace, "n1"),
        [vec![105_000, 155_000], vec![], vec![205_000], vec![305_000]]
    );
}

#[test]
fn recovery_phase_ends_stop_early() {
    let fault = ["at = '905ms', for = '10s', stop = 'n1'"];
    let trace = simulate(0, NEVER_STOPS, &fault);
    assert_eq!(
        timeline(&trace, "n1"),
        [vec![905_000], vec![], vec![1_000_000], vec![1_000_000]]
    );
    let trace = simulate(0, &quits("10ms"), &fault);
    assert_eq!(
        timeline(&trace, "n1"),
        [vec![905_000], vec![915_000], vec![], vec![1_000_000]]
    );
}

#[test]
fn stopped_server_outside_core_is_never_restarted() {
    let head = "nodes = 5\nheal = 'core'\nduration = '300ms'\noptions = { quits = '10ms', answers = '300ms' }";
    for seed in 0..8 {
        let trace = simulate(seed, head, &["at = '205ms', for = '10s', stop = 'all'"]);
        let back = |node: &&String| !trace.when(node, "starts, incarnation 1").is_empty();
        assert_eq!(servers(5).iter().filter(back).count(), 3);
        for node in servers(5).iter().filter(|node| !back(node)) {
            assert_eq!(
                timeline(&trace, node),
                [vec![205_000], vec![215_000], vec![], vec![]]
            );
        }
    }
}

#[test]
fn graceful_rolling_restart_waits_for_each_server() {
    let roll = "at = '105ms', for = '20ms..40ms', rolling = { on = 'all', pause_between = '10ms', stop = true }";
    let mut orders = BTreeSet::new();
    for (head, in_time) in [(quits("5ms"), true), (NEVER_STOPS.to_owned(), false)] {
        for seed in 0..12 {
            let trace = simulate(seed, &head, &[roll]);
            let mut times: Vec<(u64, u64, String)> = Vec::new();
            for node in servers(3) {
                let [asked, stopped, killed, back] = timeline(&trace, &node);
                assert_eq!((asked.len(), back.len()), (1, 1));
                assert!((20_000..=40_000).contains(&(back[0] - asked[0])));
                if in_time {
                    assert_eq!((stopped, killed), (vec![asked[0] + 5_000], vec![]));
                } else {
                    assert_eq!((stopped, killed), (vec![], back.clone()));
                }
                times.push((asked[0], back[0], node));
            }
            times.sort();
            assert_eq!(times[0].0, 105_000);
            assert!(times.windows(2).all(|two| two[1].0 == two[0].1 + 10_000));
            orders.insert(
                times
                    .into_iter()
                    .map(|(_, _, node)| node)
                    .collect::<Vec<_>>(),
            );
            assert_eq!(trace.faults().len(), 1);
            assert!(
                trace.faults()[0]
                    .1
                    .starts_with("rolling graceful restart of n")
            );
        }
    }
    assert!(orders.len() > 3, "{orders:?}");
}

#[test]
fn client_can_be_stopped() {
    let trace = simulate_stop(NEVER_STOPS, "c1", "100ms");
    assert_eq!(trace.when("c1", "is asked to stop"), [105_000]);
    assert_eq!(trace.when("c1", "goes down"), [205_000]);
    assert_eq!(trace.when("c1", "starts, incarnation 1"), [205_000]);
}

#[test]
fn stop_rejects_flap_and_missing_duration() {
    assert!(error("", &["at = '1ms', for = '9ms', flap = '1ms', stop = 'n1'"]).is_some());
    assert!(error("", &["at = '1ms', stop = 'n1'"]).is_some());
}
