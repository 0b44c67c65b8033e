//! The fault log that checkers get: which nodes and links had a fault, and when.

use netsplit::{NodeId, Span, Time};
use netsplit_checkers::fault_log::Scope;

use super::trace;

fn windows_of(head: &str, faults: &[&str]) -> Vec<String> {
    let windows = trace::fault_log(head, faults).fault_windows();
    windows.iter().map(ToString::to_string).collect()
}

/// Fault windows of a fault from 100ms to 150ms, without the time.
fn single(effect: &str) -> Vec<String> {
    let fault = format!("at = '100ms', for = '50ms', {effect}");
    let windows = windows_of("", &[&fault]);
    let time = "0.100000s..0.150000s ";
    windows
        .into_iter()
        .map(|window| window.replace(time, ""))
        .collect()
}

#[test]
fn network_fault_is_logged_for_affected_links() {
    for (effect, links) in [
        (
            "partition = ['n1', ['n2', 'n3', 'c1']]",
            &["n1 - n2", "n1 - n3"][..],
        ),
        (
            "partition_one_way = { from = 'n3', to = 'n1' }",
            &["n1 - n3"],
        ),
        ("drop = { from = 'n2' }", &["n1 - n2", "n2 - n3"]),
        ("clog = { to = 'n2' }", &["n1 - n2", "n2 - n3"]),
        (
            "slow_link = { from = 'n2', to = 'n1', factor = 20 }",
            &["n1 - n2"],
        ),
        ("flaky_link = { loss = 0.5 }", &["all"]),
    ] {
        assert_eq!(single(effect), links, "{effect}");
    }
}

#[test]
fn server_fault_is_logged_for_server() {
    for effect in [
        "pause = 'n2'",
        "slow_disk = { on = 'n2', factor = 10 }",
        "stall_disk = 'n2'",
        "freeze_clock = 'n2'",
        "crash = 'n2'",
        "power_loss = 'n2'",
    ] {
        assert_eq!(single(effect), ["n2"], "{effect}");
    }
}

#[test]
fn client_fault_is_not_logged_for_servers() {
    for effect in [
        "pause = 'clients'",
        "crash = 'clients'",
        "partition_one_way = { from = 'c1', to = 'n1' }",
        "drop = { from = 'c1' }",
    ] {
        assert!(single(effect).is_empty(), "{effect}");
    }
}

#[test]
fn client_fault_is_logged_for_client() {
    let at = |millis| Time::ZERO + Span::millis(millis);
    let one = Scope::Node(NodeId::client(1));
    for (effect, reached) in [
        ("pause = 'clients'", true),
        ("freeze_clock = 'c1'", true),
        ("partition_one_way = { from = 'c1', to = 'n1' }", true),
        ("partition_one_way = { from = 'n1', to = 'clients' }", true),
        ("partition = ['n1', ['n2', 'n3', 'c1']]", true),
        ("drop = { from = 'c1' }", true),
        ("clog = { to = 'n2' }", true),
        ("partition = ['n1', ['n2', 'n3']]", false),
        ("partition_one_way = { from = 'n3', to = 'n1' }", false),
        ("pause = 'n2'", false),
        ("crash = 'c1'", false),
    ] {
        let fault = format!("at = '100ms', for = '50ms', {effect}");
        let log = trace::fault_log("", &[&fault]);
        assert_eq!(log.has_fault(one, at(100), at(100)), reached, "{effect}");
        assert_eq!(log.has_fault(one, at(150), at(150)), reached, "{effect}");
        assert!(!log.has_fault(one, at(0), at(99)), "{effect}");
        assert!(!log.has_fault(one, at(151), at(400)), "{effect}");
    }
    let log = trace::fault_log("", &["at = '100ms', for = '10s', pause = 'c1'"]);
    let in_fault_phase = log.has_fault(one, at(399), at(399));
    assert!(in_fault_phase && !log.has_fault(one, at(401), log.run_end()));
}

#[test]
fn server_crash_is_logged_once() {
    let log = trace::fault_log("", &["at = '100ms', for = '50ms', crash = 'n2'"]);
    let died = Time::ZERO + Span::millis(100);
    assert_eq!(log.crashes(NodeId::server(2)), [died]);
    assert!(log.crashes(NodeId::server(1)).is_empty());
}

#[test]
fn client_crash_and_restart_are_logged() {
    let log = trace::fault_log("", &["at = '100ms', for = '50ms', crash = 'c1'"]);
    let died = Time::ZERO + Span::millis(100);
    assert_eq!(log.crashes(NodeId::client(1)), [died]);
    assert!(log.fault_windows().is_empty());
    let returned = died + Span::millis(50);
    assert!(log.has_restarted(NodeId::client(1), returned, returned));
}

#[test]
fn clock_steps_and_largest_skew_are_logged() {
    let fault = "at = '100ms', for = '50ms', step_clock = { on = 'n2', by = '-2s' }";
    let leaps = ["0.100000s..0.100000s n2", "0.150000s..0.150000s n2"];
    assert_eq!(windows_of("", &[fault]), leaps);
    assert_eq!(
        trace::fault_log("", &[fault]).clock_skew_in(Time::ZERO, Time::NEVER),
        Span::secs(2)
    );
    let fault = "at = '100ms', for = '50ms', freeze_clock = 'n2'";
    assert_eq!(
        trace::fault_log("", &[fault]).clock_skew_in(Time::ZERO, Time::NEVER),
        Span::millis(50)
    );
}

#[test]
fn start_and_end_of_a_clock_skew_are_logged() {
    for effect in [
        "step_clock = { on = 'n2', by = '50ms' }",
        "freeze_clock = 'n2'",
    ] {
        let log = trace::fault_log("", &[&format!("at = '100ms', for = '50ms', {effect}")]);
        let at = |millis| Time::ZERO + Span::millis(millis);
        let skew = |millis| log.clock_skew_in(at(millis), at(millis));
        assert_eq!([skew(99), skew(100)], [Span::ZERO, Span::millis(50)]);
        assert_eq!([skew(250), skew(251)], [Span::millis(50), Span::ZERO]);
    }
}

#[test]
fn flapping_fault_is_logged_each_time() {
    let fault = "at = '100ms', for = '100ms', flap = '20ms', pause = 'n1'";
    let windows = windows_of("", &[fault]);
    assert_eq!(
        windows,
        [
            "0.100000s..0.120000s n1",
            "0.140000s..0.160000s n1",
            "0.180000s..0.200000s n1",
        ]
    );
}

#[test]
fn recovery_phase_closes_fault_windows_except_permanent_noise() {
    let fault = "at = '100ms', for = '10s', partition_one_way = { from = 'n1', to = 'n2' }";
    assert_eq!(windows_of("", &[fault]), ["0.100000s..0.400000s n1 - n2"]);
    let always = ["0.000000s..0.400000s all", "0.400000s.. all"];
    assert_eq!(windows_of("network.duplicate = 0.01", &[]), always);
}

#[test]
fn drop_of_all_messages_between_servers_is_a_partition() {
    for (effect, expected) in [
        ("drop = { from = 'n1' }", true),
        ("clog = { from = 'n1', to = 'n2' }", false),
        ("swizzle = 'all'", false),
        ("drop = { from = 'n1', message = 'beat' }", false),
        ("drop = { from = 'n1', to = 'c1' }", false),
        ("slow_link = { factor = 2 }", false),
    ] {
        let log = trace::fault_log("", &[&format!("at = '100ms', for = '100ms', {effect}")]);
        assert_eq!(
            log.was_partitioned(Time::ZERO, log.run_end()),
            expected,
            "{effect}"
        );
    }
}
