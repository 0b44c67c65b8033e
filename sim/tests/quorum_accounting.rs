//! Quorum of the sibling quorum in a running system: with how many backups down updates continue, and failover succeeds.
#![cfg(feature = "modes")]

use netsplit::{Kinds, Outcome, Span, Time};
use netsplit_checkers::history::Operation;
use netsplit_sibling_quorum::{Event, SiblingQuorum};
use netsplit_testbed::run::{Runnable, Verdict};
use netsplit_testbed::scenario::{Scenario, Source};
use netsplit_testbed::world::runtime::Runtime;
use netsplit_testbed::world::{RunResult, World};

use crate::full_size::quick_or_full;

/// Number of backups; how many of them can be down so that updates continue; and how many so that failover succeeds after
/// the primary crashed. `None` if failover never succeeds.
const TABLE: [(u32, u32, Option<u32>); 8] = [
    (0, 0, None),
    (1, 0, Some(0)),
    (2, 0, Some(1)),
    (3, 1, Some(1)),
    (4, 1, Some(2)),
    (5, 2, Some(2)),
    (6, 2, Some(3)),
    (7, 3, Some(3)),
];

/// Nodes crash after 1s. Messages in flight have arrived by this time.
const SETTLED: Span = Span::millis(1_100);

/// Fault phase of a run in which these nodes crash and do not restart. The same run with a recovery phase, in which they
/// restart, must pass too.
fn fault_phase(backups: u32, crashed: &[u32]) -> RunResult<SiblingQuorum> {
    let managing = backups + 1;
    let crashed: Vec<String> = crashed.iter().map(|node| format!("'m{node}'")).collect();
    let fault = match crashed.len() {
        0 => String::new(),
        _ => format!(
            "[[fault]]\nat = '1s'\nfor = '1m'\ncrash = [{}]\n",
            crashed.join(", ")
        ),
    };
    let text = format!(
        r#"
        mode = "sibling_quorum"
        nodes = {{ managing = {managing}, controllers = 3 }}
        seeds = "0..1"
        duration = "8s"
        [options]
        heartbeat = "200ms"
        lease = "500ms"
        lease_margin = "100ms"
        failure_timeout = "1s"
        reported_failure_timeout = "500ms"
        takeover = "500ms..1s"
        request_timeout = "500ms..700ms"
        resend_max = "1s"
        [workload]
        clients = 3
        rate = "30/s"
        mix = {{ put = 1 }}
        {fault}
        "#
    );
    let source = Source::new("quorum.toml", text);
    let scenario: Scenario<SiblingQuorum> =
        Scenario::read(&source).unwrap_or_else(|problem| panic!("{problem}"));
    let run = <dyn Runnable>::run_inline(&scenario, 0);
    assert_eq!(run.verdict(), Verdict::Holds, "{run:?}\n{}", source.text);
    World::new(&scenario, 0, Runtime::plain())
        .without_checks()
        .run()
}

/// Whether updates were accepted after the crash.
fn accepts_updates(outcomes: &RunResult<SiblingQuorum>) -> bool {
    let quiet = Time::ZERO + SETTLED;
    let ended = |operation: &Operation<SiblingQuorum>| operation.ended.clone();
    let mut ended = outcomes.history.operations().iter().filter_map(ended);
    ended.any(|(moment, outcome)| matches!(outcome, Outcome::Ok(_)) && moment.at > quiet)
}

/// Whether a new primary was promoted.
fn has_new_primary(outcomes: &RunResult<SiblingQuorum>) -> bool {
    let kinds = <Event as Kinds>::KINDS.iter();
    let mut counts = kinds.zip(&outcomes.notes);
    let (_, promoted) = counts
        .find(|(kind, _)| **kind == "promotes")
        .expect("the event exists");
    *promoted > 0
}

/// The first and the last backups, as many as are down.
fn first_and_last(backups: u32, down: u32) -> [Vec<u32>; 2] {
    let numbers: Vec<u32> = (2..=backups + 1).collect();
    let (first, last) = (down as usize, (backups - down) as usize);
    [numbers[..first].to_vec(), numbers[last..].to_vec()]
}

#[test]
fn updates_continue_with_exactly_as_many_backups_down_as_table_says() {
    for (backups, survived, _) in TABLE.into_iter().take(quick_or_full(5, TABLE.len())) {
        for down in 0..=backups {
            for crashed in first_and_last(backups, down) {
                let outcomes = fault_phase(backups, &crashed);
                let case = format!("{crashed:?} of {backups} backups");
                assert_eq!(accepts_updates(&outcomes), down <= survived, "{case}");
                assert!(!has_new_primary(&outcomes), "{case}: the primary is up");
            }
        }
    }
}

#[test]
fn failover_succeeds_with_exactly_as_many_backups_down_as_table_says() {
    for (backups, survived, found) in TABLE.into_iter().take(quick_or_full(5, TABLE.len())) {
        for down in 0..=backups {
            for mut crashed in first_and_last(backups, down) {
                crashed.push(1);
                let outcomes = fault_phase(backups, &crashed);
                let case = format!("{crashed:?}, with the primary, of {backups} backups");
                let is_found = found.is_some_and(|found| down <= found);
                assert_eq!(has_new_primary(&outcomes), is_found, "{case}");
                // The old primary becomes a backup, which is down too.
                assert_eq!(
                    accepts_updates(&outcomes),
                    is_found && down < survived,
                    "{case}"
                );
            }
        }
    }
}
