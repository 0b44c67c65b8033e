use super::*;
use crate::test_util::{ms, n};

const RECOVERY: Span = Span::secs(1);

fn log() -> FaultLog {
    let mut log = FaultLog::new(vec![n(1), n(2), n(3)]);
    log.run_ended(ms(20_000));
    log
}

/// A log in which n3 is down from 2 s to 15 s.
fn with_downtime() -> FaultLog {
    let mut log = log();
    log.crashed(n(3), ms(2_000));
    log.restarted(n(3), ms(15_000));
    log
}

/// The fault-free spans of `presence`, in whole seconds.
fn spans(log: &FaultLog) -> Vec<(u64, u64)> {
    let secs = |at: Time| (at.as_nanos() + 1) / 1_000_000_000;
    let spans = log.for_guarantee("presence").fault_free_spans(RECOVERY);
    spans.iter().map(|it| (secs(it.0), secs(it.1))).collect()
}

#[test]
fn bounds_begin_after_the_startup_or_the_recovery_whichever_is_shorter() {
    for (startup, begins) in [(None, 1_000), (Some(300), 300), (Some(5_000), 1_000)] {
        let mut log = log();
        log.set_terms("presence", startup.map(Span::millis), &|_| false);
        let spans = log.for_guarantee("presence").fault_free_spans(RECOVERY);
        assert_eq!(spans, [(ms(begins) + Span::nanos(1), ms(20_000))]);
    }
}

#[test]
fn fault_during_the_startup_needs_the_whole_recovery() {
    let mut log = log();
    log.instant_fault(Scope::Node(n(1)), Time::ZERO, Span::ZERO);
    log.set_terms("presence", Some(Span::ZERO), &|_| false);
    assert_eq!(spans(&log), [(1, 20)]);
}

#[test]
fn tolerated_downtime_excuses_its_ends_and_its_own_server() {
    let mut log = with_downtime();
    assert_eq!(spans(&log), [(1, 2), (16, 20)]);
    log.set_terms("presence", None, &|it| it == ServerFault::Down(n(3)));
    assert_eq!(spans(&log), [(1, 2), (3, 15), (16, 20)]);
    let own = log.for_guarantee("presence");
    assert!(own.has_fault(Scope::Node(n(3)), ms(9_000), ms(9_000)));
    let other = log.for_guarantee("prompt");
    assert_eq!(other.fault_free_spans(RECOVERY).len(), 2);
}

#[test]
fn guarantees_of_one_name_get_the_weakest_terms() {
    let mut log = with_downtime();
    log.set_terms("presence", None, &|_| false);
    log.set_terms("presence", Some(Span::ZERO), &|_| true);
    assert_eq!(spans(&log), [(1, 2), (16, 20)]);
}

#[test]
fn downtime_excuses_while_the_others_are_not_enough() {
    let mut log = with_downtime();
    log.progress_assessed(false, ms(5_000));
    log.progress_assessed(true, ms(8_000));
    log.set_terms("presence", None, &|_| true);
    assert_eq!(spans(&log), [(1, 2), (3, 5), (9, 15), (16, 20)]);
}

#[test]
fn request_of_an_operator_excuses_the_rest_of_a_downtime() {
    for (from, until, expected) in [
        (1_000, 1_999, &[(1, 2), (3, 15), (16, 20)][..]),
        (1_000, 2_000, &[(1, 2), (16, 20)]),
        (7_000, 7_001, &[(1, 2), (3, 7), (16, 20)]),
        (17_000, 17_001, &[(1, 2), (3, 15), (16, 20)]),
    ] {
        let mut log = with_downtime();
        log.operator_requested(ms(from), ms(until));
        log.set_terms("presence", None, &|_| true);
        assert_eq!(spans(&log), expected, "{from}");
    }
}

#[test]
fn tolerated_clock_fault_leaves_the_other_faults_of_its_server() {
    let (mut log, scope) = (log(), Scope::Node(n(1)));
    log.fault_toggled((scope, Cause::Clock), true, None, ms(2_000));
    log.fault_toggled((scope, Cause::Disk), true, None, ms(5_000));
    log.fault_toggled((scope, Cause::Disk), false, None, ms(6_000));
    log.set_terms("presence", None, &|it| matches!(it, ServerFault::Clock(_)));
    assert_eq!(spans(&log), [(1, 5), (7, 20)]);
    let own = log.for_guarantee("presence");
    assert!(!own.was_disturbed(ms(7_000), ms(20_000)));
    assert_eq!(own.healthy_at_end().len(), 3);
}

#[test]
fn server_that_the_recovery_leaves_broken_excuses_everything() {
    let mut log = log();
    log.crashed(n(3), ms(2_000));
    log.recovery_began([n(3)], ms(10_000));
    log.set_terms("presence", None, &|_| true);
    assert_eq!(spans(&log), [(1, 2), (3, 10)]);
    assert_eq!(log.for_guarantee("presence").healthy_at_end().len(), 2);
}
