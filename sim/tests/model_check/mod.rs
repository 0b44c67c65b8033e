//! The model checker: state counts that are verified by hand, and full searches of Raft and the sibling quorum.

mod flushes;
#[cfg(feature = "modes")]
mod raft;
mod sender;
#[cfg(feature = "modes")]
mod sibling_quorum;
#[cfg(feature = "modes")]
mod unreduced;

use netsplit::NodeId;
use netsplit::small_world::{Bounds, Often};
use netsplit_sim::small_world::{SearchLimits, SearchResult, explore, explore_with_bug};
use sender::{Numbers, numbers};

/// More states than any of these models has.
const LIMITS: SearchLimits = SearchLimits {
    threads: 1,
    states: 20_000_000,
};

#[track_caller]
fn states(world: Numbers) -> usize {
    let explored = explore(world, LIMITS);
    assert!(explored.complete, "{explored}");
    explored.states
}

fn with(numbers: Numbers, change: impl FnOnce(&mut Bounds)) -> Numbers {
    let mut bounds = numbers.bounds;
    change(&mut bounds);
    Numbers { bounds, ..numbers }
}

#[test]
fn messages_are_reordered_and_lost() {
    // The initial state, and one state for each sequence of received messages: 1 + 3 + 6 + 6.
    assert_eq!(states(numbers(&[1, 3, 5])), 1 + 16);
    // Two equal messages are indistinguishable: none, one or both are received.
    assert_eq!(states(numbers(&[1, 1])), 1 + 3);
}

#[test]
fn ordered_links_lose_but_do_not_reorder() {
    // Every subset, in order.
    assert_eq!(
        states(with(numbers(&[1, 3, 5]), |bounds| bounds.ordered = true)),
        1 + 8
    );
    // The second of two equal messages has none behind it.
    assert_eq!(
        states(with(numbers(&[1, 1]), |bounds| bounds.ordered = true)),
        1 + 4
    );
}

#[test]
fn full_link_loses_any_message() {
    // First all three messages are in flight. Then any two, each pair with 1 + 2 + 2 continuations.
    let world = with(numbers(&[1, 3, 5]), |bounds| bounds.room = 2);
    assert_eq!(states(world), 1 + 1 + 3 * 5);
    // First three messages, then any two, then any one, which may be received.
    let world = with(numbers(&[1, 3, 5]), |bounds| bounds.room = 1);
    assert_eq!(states(world), 1 + 1 + 3 + 3 * 2);
}

#[test]
fn duplicate_arrives_later() {
    // In flight; received; received and still in flight; received twice.
    assert_eq!(
        states(with(numbers(&[1]), |bounds| bounds.doubles = 1)),
        1 + 4
    );
}

#[test]
fn crash_keeps_any_prefix_of_unflushed_records() {
    // Three states without a crash: initial, in flight, received. Three more after a crash of n1, and three after one of
    // n2. If n2 crashes after it received the message, the record is kept or lost.
    assert_eq!(
        states(with(numbers(&[1]), |bounds| bounds.crashes = 1)),
        3 + 3 + 3 + 2
    );
    let crashing = vec![NodeId::server(1)];
    let first = Numbers {
        crashing,
        ..numbers(&[1])
    };
    assert_eq!(states(with(first, |bounds| bounds.crashes = 1)), 3 + 3);
    // After a flush no record can be lost, so the order of crash and receipt does not matter.
    assert_eq!(
        states(with(numbers(&[2]), |bounds| bounds.crashes = 1)),
        3 + 3 + 3
    );
}

#[test]
fn server_can_crash_during_slow_flush() {
    let slow = with(numbers(&[2]), |bounds| bounds.slow_disks = true);
    // Initial, in flight, received, flushed.
    assert_eq!(states(slow.clone()), 4);
    // The same after a crash of n1 and of n2. If n2 crashes before the flush completes, the record may be lost.
    assert_eq!(
        states(with(slow, |bounds| bounds.crashes = 1)),
        4 + 4 + 4 + 1
    );
}

#[test]
fn stopped_server_restarts_with_any_prefix_of_unflushed_records() {
    // Initial, in flight, stopped, and restarted with or without the record.
    assert_eq!(states(numbers(&[13])), 5);
}

#[test]
fn timer_fires_within_its_budget() {
    let fires = |timer| Numbers {
        timer,
        ..numbers(&[])
    };
    assert_eq!(states(fires(Often::Never)), 1);
    // Of `f` sent messages any number is received and any is in flight: pairs with a sum of at most `f`, but none before
    // the first.
    assert_eq!(states(fires(Often::Times(1))), 1 + 2);
    assert_eq!(states(fires(Often::Times(2))), 1 + 2 + 3);
    // The third message does not fit, and one is lost at once.
    let tight = with(fires(Often::Times(2)), |bounds| bounds.room = 1);
    assert_eq!(states(tight), 1 + 2 + 5);
}

#[test]
fn states_outside_boundary_are_not_expanded() {
    let near = |heard| Numbers {
        heard,
        timer: Often::Always,
        ..numbers(&[])
    };
    // The link holds three messages, and a fourth until one is dropped: zero to four in flight, with none or one received.
    assert_eq!(states(near(0)), 5);
    assert_eq!(states(near(1)), 5 + 5);
}

#[test]
fn search_beyond_limit_is_incomplete() {
    let endless = Numbers {
        timer: Often::Always,
        ..numbers(&[])
    };
    let explored = explore(
        endless,
        SearchLimits {
            threads: 1,
            states: 1000,
        },
    );
    assert!(!explored.complete && explored.violation.is_none() && explored.generated >= 1000);
}

/// The violation, as it is printed.
#[track_caller]
fn violation(explored: &SearchResult) -> String {
    let trace = explored.violation.as_ref();
    trace.unwrap_or_else(|| panic!("{explored}")).to_string()
}

#[test]
fn response_is_checked_after_its_flush() {
    let slow = with(numbers(&[1, 4]), |bounds| bounds.slow_disks = true);
    insta::assert_snapshot!(violation(&explore(slow, LIMITS)), @r"
    n1 receives from c1: send [1, 4]
    n2 receives from n1: number 4
    n2: a flush finishes
    => nobody_is_told_of_4: c1 is
    ");
}

#[test]
fn panic_is_reported_as_violation() {
    let explored = explore_with_bug(numbers(&[1]), "sends_more", LIMITS);
    let text = violation(&explored);
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    assert_eq!(
        lines[..2],
        [
            "n1 receives from c1: send [1]",
            "n2 receives from n1: number 99"
        ]
    );
    assert!(lines[2].starts_with("=> no_panic: n2 panics: "), "{text}");
}

#[test]
#[should_panic(expected = "sender has no injected bug `sends_less`")]
fn unknown_bug_is_rejected() {
    explore_with_bug(numbers(&[1]), "sends_less", LIMITS);
}

#[test]
fn violation_in_the_last_generated_state_is_reported() {
    let search = |states| explore(numbers(&[4]), SearchLimits { states, ..LIMITS });
    assert!(search(2).violation.is_none());
    assert!(search(3).violation.is_some());
}
