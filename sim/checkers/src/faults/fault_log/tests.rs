//! Entries of the log, and the answers to its queries.

use super::*;
use crate::test_util::n;

fn at(nanos: u64) -> Time {
    Time::from_nanos(nanos)
}

/// The log of a run of 100 ns with these fault windows.
fn faults(servers: u32, fault_windows: &[(Scope, u64, u64)]) -> FaultLog {
    let mut faults = FaultLog::new((1..=servers).map(n).collect());
    let mut turns: Vec<(u64, bool, Scope)> = Vec::new();
    for (on, from, until) in fault_windows {
        turns.extend([(*from, false, *on), (*until, true, *on)]);
    }
    turns.sort_unstable();
    for (when, ends, on) in turns {
        if ends {
            faults.fault_ended(on, at(when));
        } else {
            faults.fault_began(on, at(when));
        }
    }
    faults.run_ended(at(100));
    faults
}

const LINK: fn(u32, u32) -> Scope = |one, other| Scope::link(n(one), n(other));

#[test]
fn overlapping_faults_of_one_scope_are_merged() {
    let faults = faults(2, &[(LINK(2, 1), 10, 30), (LINK(1, 2), 20, 40)]);
    let one = FaultWindow {
        from: at(10),
        until: at(40),
        scope: Scope::Link(n(1), n(2)),
    };
    assert_eq!(faults.fault_windows(), [one]);
}

#[test]
fn instant_fault_may_have_a_lasting_effect() {
    let mut faults = faults(2, &[]);
    faults.instant_fault(Scope::Node(n(1)), at(10), Span::nanos(20));
    faults.fault_began(Scope::Node(n(1)), at(15));
    faults.fault_ended(Scope::Node(n(1)), at(25));
    let one = FaultWindow {
        from: at(10),
        until: at(30),
        scope: Scope::Node(n(1)),
    };
    assert_eq!(faults.fault_windows(), [one]);
}

#[test]
fn fault_window_includes_its_first_and_last_instant() {
    let faults = faults(3, &[(Scope::Node(n(1)), 10, 20)]);
    let all = [n(1), n(2), n(3)];
    for (from, until, is_fault_free) in [
        (0, 9, true),
        (0, 10, false),
        (20, 30, false),
        (21, 30, true),
    ] {
        assert_eq!(
            faults.is_fault_free(&all, at(from), at(until)),
            is_fault_free,
            "{from}..{until}"
        );
    }
    assert!(faults.is_fault_free(&[n(2), n(3)], at(0), at(100)));
}

#[test]
fn faulty_link_leaves_an_indirect_connection_if_there_is_a_path() {
    use Connectivity::{Direct, Indirect, Unreliable};
    let broken = (LINK(1, 2), 9, 9);
    for (windows, expected) in [
        (vec![], Direct),
        (vec![(LINK(1, 3), 0, 100)], Direct),
        (vec![(LINK(1, 2), 50, 60)], Indirect),
        (vec![(LINK(1, 2), 51, 60)], Direct),
        (vec![broken, (LINK(2, 3), 40, 41)], Unreliable),
        (vec![broken, (Scope::Node(n(3)), 40, 41)], Unreliable),
        (vec![(Scope::Node(n(2)), 40, 41)], Unreliable),
        (vec![(Scope::All, 40, 41)], Unreliable),
    ] {
        let found = faults(3, &windows).connectivity(n(1), n(2), at(5), at(50));
        assert_eq!(found, expected, "{windows:?}");
    }
}

#[test]
fn crashed_server_has_a_fault_until_it_restarts() {
    let mut faults = faults(2, &[]);
    faults.crashed(n(1), at(10));
    assert!(faults.has_fault(Scope::Node(n(1)), at(90), at(90)));
    faults.restarted(n(1), at(20));
    assert!(!faults.has_fault(Scope::Node(n(1)), at(21), at(90)));
    assert!(faults.has_crashed(n(1), at(10), at(10)));
    assert!(!faults.has_crashed(n(1), at(11), at(90)) && !faults.has_crashed(n(2), at(0), at(90)));
}

#[test]
fn crash_ends_an_incarnation_and_its_instant_belongs_to_none() {
    let mut faults = faults(1, &[]);
    faults.crashed(n(1), at(10));
    faults.restarted(n(1), at(20));
    faults.crashed(n(1), at(30));
    let life = |from, until| faults.incarnation(n(1), at(from), at(until));
    assert_eq!(
        [life(0, 9), life(11, 29), life(31, 99)],
        [0, 1, 2].map(Some)
    );
    assert_eq!([life(0, 10), life(10, 11), life(9, 31)], [None; 3]);
}

#[test]
fn client_crash_is_no_fault_of_a_server() {
    let mut faults = faults(2, &[]);
    let client = NodeId::client(1);
    faults.client_crashed(client, at(10));
    assert_eq!(faults.crashes(client), [at(10)]);
    assert!(faults.fault_windows().is_empty());
    assert_eq!(faults.healthy_at_end().len(), 2);
}

#[test]
fn client_fault_is_logged_but_is_no_fault_of_a_server() {
    let client = NodeId::client(1);
    let on = Scope::Node(client);
    let mut faults = faults(2, &[(on, 10, 20)]);
    faults.client_restarted(client, at(40));
    faults.fault_began(on, at(60));
    faults.recovery_began([], at(70));
    let has_fault = |from, until| faults.has_fault(on, at(from), at(until));
    assert!(has_fault(0, 10) && has_fault(20, 30) && has_fault(70, 70));
    assert!(!has_fault(0, 9) && !has_fault(21, 59) && !has_fault(71, 100));
    let returned = |from, until| faults.has_restarted(client, at(from), at(until));
    assert!(returned(0, 40) && returned(40, 100));
    assert!(!returned(0, 39) && !returned(41, 100));
    assert!(faults.fault_windows().is_empty());
    assert_eq!(faults.healthy_at_end().len(), 2);
    assert_eq!(faults.fault_free_spans(Span::ZERO), [(at(1), at(100))]);
}

#[test]
fn recovery_ends_all_faults_but_those_of_broken_servers() {
    let mut faults = faults(3, &[]);
    faults.fault_began(LINK(1, 2), at(10));
    faults.fault_began(Scope::Node(n(3)), at(10));
    faults.recovery_began([n(3)], at(20));
    assert_eq!(
        faults.connectivity(n(1), n(2), at(21), at(90)),
        Connectivity::Direct
    );
    assert_eq!(
        faults.connectivity(n(1), n(3), at(21), at(90)),
        Connectivity::Unreliable
    );
    assert_eq!(
        faults.healthy_at_end().into_iter().collect::<Vec<_>>(),
        [n(1), n(2)]
    );
}

#[test]
fn first_connected_span_lies_between_fault_windows() {
    let faults = faults(
        3,
        &[
            (LINK(1, 2), 10, 20),
            (Scope::Node(n(2)), 40, 60),
            (LINK(1, 3), 0, 100),
        ],
    );
    let first = |length, from, until| {
        let ends = faults.first_connected((n(1), n(2)), Span::nanos(length), at(from), at(until));
        ends.map(Time::as_nanos)
    };
    assert_eq!(first(9, 0, 100), Some(9));
    assert_eq!(first(10, 0, 100), Some(31));
    assert_eq!(first(18, 0, 100), Some(39));
    assert_eq!(first(19, 0, 100), Some(80));
    assert_eq!(first(39, 0, 100), Some(100));
    assert_eq!(first(40, 0, 100), None);
    assert_eq!(first(5, 15, 26), Some(26));
    assert_eq!(first(5, 15, 25), None);
}

#[test]
fn fault_free_spans_begin_a_recovery_time_after_each_fault() {
    let faults = faults(
        3,
        &[
            (Scope::Node(n(1)), 30, 40),
            (LINK(1, 2), 35, 50),
            (Scope::All, 58, 58),
        ],
    );
    let fault_free = |recovery| -> Vec<(u64, u64)> {
        let spans = faults.fault_free_spans(Span::nanos(recovery)).into_iter();
        spans
            .map(|(from, until)| (from.as_nanos(), until.as_nanos()))
            .collect()
    };
    assert_eq!(fault_free(0), [(1, 29), (51, 57), (59, 100)]);
    assert_eq!(fault_free(6), [(7, 29), (57, 57), (65, 100)]);
    assert_eq!(fault_free(7), [(8, 29), (66, 100)]);
}
