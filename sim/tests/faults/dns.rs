//! The name service and its faults.

use std::collections::BTreeSet;

use super::trace::{Trace, error, simulate, simulate_unending};

/// Servers look up the others every 20ms.
const ASKS: &str = "options = { resolves = '20ms' }";

/// Responses that a node got: time of the request, rounded down to its timer, and the servers.
fn responses(trace: &Trace, node: &str) -> Vec<(u64, String)> {
    let all = trace.all(node, "knows").into_iter();
    all.map(|(at, servers)| (at / 20_000 * 20_000, servers.trim().to_owned()))
        .collect()
}

/// The response to all requests of a node in a time range. All must be equal.
fn response(trace: &Trace, node: &str, from: u64, until: u64) -> String {
    let all = responses(trace, node).into_iter();
    let of_time: Vec<_> = all.filter(|(at, _)| (from..until).contains(at)).collect();
    let answers: BTreeSet<&str> = of_time
        .iter()
        .map(|(_, servers)| servers.as_str())
        .collect();
    assert_eq!(
        of_time.len() as u64,
        (until - from).div_ceil(20_000),
        "{of_time:?}"
    );
    assert_eq!(answers.len(), 1, "{of_time:?}");
    answers.into_iter().collect()
}

#[test]
fn lookup_returns_all_servers_within_10ms() {
    let (mut least, mut most) = (u64::MAX, 0);
    for seed in 0..40 {
        let trace = simulate(seed, ASKS, &[]);
        for node in ["n1", "n2", "n3"] {
            assert_eq!(response(&trace, node, 20_000, 380_000), "n1 n2 n3");
            for request in trace.when(node, "looks up the servers").iter().take(18) {
                let answers = trace.when(node, "knows").into_iter();
                let later = answers.filter(|at| at > request).min().expect("it is told");
                least = least.min(later - request);
                most = most.max(later - request);
            }
        }
        let text = "lookup returns n1 n2 n3";
        assert_eq!(trace.when("n1", text), trace.when("n1", "knows n1 n2 n3"));
    }
    assert!((1_000..1_050).contains(&least), "{least}");
    assert!((9_950..=10_000).contains(&most), "{most}");
}

#[test]
fn removed_server_is_not_returned_and_keeps_running() {
    let fault = "at = '105ms', for = '100ms', dns_remove = 'n2'";
    let trace = simulate(0, ASKS, &[fault]);
    for node in ["n1", "n2", "n3"] {
        assert_eq!(response(&trace, node, 20_000, 105_000), "n1 n2 n3");
        assert_eq!(response(&trace, node, 120_000, 205_000), "n1 n3");
        assert_eq!(response(&trace, node, 220_000, 380_000), "n1 n2 n3");
    }
    assert_eq!(trace.received("n1", "n2", "beat", 0..400_000).len(), 39);
    assert_eq!(
        trace.faults(),
        [(105_000, "remove n2 from the name service")]
    );
}

#[test]
fn overlapping_removals_end_with_the_last() {
    let faults = [
        "at = '105ms', for = '100ms', dns_remove = 'n2'",
        "at = '145ms', for = '120ms', dns_remove = ['n2', 'n1']",
        "at = '305ms', for = '40ms', dns_remove = 'all'",
    ];
    let trace = simulate(0, ASKS, &faults);
    let answers = [
        (120_000, 145_000, "n1 n3"),
        (160_000, 265_000, "n3"),
        (280_000, 305_000, "n1 n2 n3"),
        (320_000, 345_000, ""),
        (360_000, 380_000, "n1 n2 n3"),
    ];
    for (from, until, servers) in answers {
        assert_eq!(response(&trace, "n3", from, until), servers, "{from}");
    }
}

#[test]
fn lookup_sees_directory_at_time_of_request() {
    for seed in 0..8 {
        for (at, first) in [("99999us", "n1 n3"), ("100001us", "n1 n2 n3")] {
            let fault = format!("at = '{at}', for = '1s', dns_remove = 'n2'");
            let trace = simulate(seed, ASKS, &[&fault]);
            assert_eq!(response(&trace, "n1", 100_000, 120_000), first);
            assert_eq!(response(&trace, "n1", 120_000, 380_000), "n1 n3");
        }
    }
}

#[test]
fn crashed_server_stays_listed() {
    let fault = "at = '105ms', for = '100ms', power_loss = 'n2'";
    let trace = simulate(0, ASKS, &[fault]);
    assert_eq!(response(&trace, "n1", 20_000, 380_000), "n1 n2 n3");
}

#[test]
fn lookup_is_independent_of_network_and_disks() {
    let faults = [
        "at = '15ms', for = '1s', partition = ['n1', 'n2', 'n3']",
        "at = '15ms', for = '1s', stall_disk = 'all'",
        "at = '15ms', for = '1s', flaky_link = { loss = 1.0 }",
    ];
    let trace = simulate(0, ASKS, &faults);
    assert_eq!(response(&trace, "n1", 20_000, 380_000), "n1 n2 n3");
    let unasked = simulate(0, "", &faults);
    assert_eq!(trace.run.messages, unasked.run.messages, "it is no message");
}

#[test]
fn response_is_dropped_after_restart() {
    for seed in 0..20 {
        let trace = simulate(seed, ASKS, &["at = '100500us', for = '1ms', crash = 'n1'"]);
        // n1 restarts at 101.5ms, and sends its first request 20ms later.
        assert_eq!(trace.count("n1", "knows", 100_000..121_500), 0);
        assert_eq!(trace.count("n1", "knows", 121_500..141_500), 1);
    }
}

#[test]
fn response_waits_for_paused_process() {
    let trace = simulate(0, ASKS, &["at = '100500us', for = '50ms', pause = 'n1'"]);
    assert_eq!(trace.count("n1", "knows", 100_500..150_500), 0);
    assert_eq!(trace.count("n1", "knows", 150_500..150_501), 1);
}

#[test]
fn empty_dns_fault_returns_no_servers_to_targets() {
    let fault = "at = '105ms', for = '100ms', dns_fault = { on = 'n1', answer = 'nothing' }";
    let trace = simulate(0, ASKS, &[fault]);
    assert_eq!(response(&trace, "n1", 20_000, 105_000), "n1 n2 n3");
    assert_eq!(response(&trace, "n1", 120_000, 205_000), "");
    assert_eq!(response(&trace, "n1", 220_000, 380_000), "n1 n2 n3");
    assert_eq!(response(&trace, "n2", 20_000, 380_000), "n1 n2 n3");
    assert_eq!(trace.when("n1", "lookup returns no servers").len(), 5);
    let struck = "name service of n1 returns no servers";
    assert_eq!(trace.faults(), [(105_000, struck)]);
}

#[test]
fn silent_dns_fault_never_responds() {
    let fault = "at = '105ms', for = '100ms', dns_fault = { on = 'n1', answer = 'never' }";
    let trace = simulate(0, ASKS, &[fault]);
    let silence = responses(&trace, "n1").into_iter();
    let silence = silence.filter(|(at, _)| (120_000..205_000).contains(at));
    assert_eq!(silence.count(), 0);
    assert_eq!(
        trace.count("n1", "looks up the servers", 105_000..205_000),
        5
    );
    assert_eq!(response(&trace, "n1", 220_000, 380_000), "n1 n2 n3");
}

#[test]
fn stale_dns_fault_returns_list_from_its_start() {
    let faults = [
        "at = '45ms', for = '100ms', dns_remove = 'n2'",
        "at = '105ms', for = '200ms', dns_fault = { on = 'n1', answer = 'stale' }",
        "at = '205ms', for = '1s', dns_remove = 'n3'",
    ];
    let trace = simulate(0, ASKS, &faults);
    assert_eq!(response(&trace, "n1", 60_000, 305_000), "n1 n3");
    assert_eq!(response(&trace, "n1", 320_000, 380_000), "n1 n2");
    assert_eq!(response(&trace, "n2", 160_000, 205_000), "n1 n2 n3");
    assert_eq!(response(&trace, "n2", 220_000, 380_000), "n1 n2");
}

#[test]
fn silent_precedes_empty_and_empty_precedes_stale() {
    let on = |at: &str, lasts: &str, answer: &str| {
        format!("at = '{at}', for = '{lasts}', dns_fault = {{ on = 'n1', answer = '{answer}' }}")
    };
    let faults = [
        on("25ms", "300ms", "stale"),
        on("85ms", "180ms", "nothing"),
        on("125ms", "80ms", "never"),
        "at = '45ms', for = '1s', dns_remove = 'n2'".to_owned(),
    ];
    let trace = simulate(0, ASKS, &faults.each_ref().map(String::as_str));
    assert_eq!(response(&trace, "n1", 40_000, 85_000), "n1 n2 n3");
    assert_eq!(response(&trace, "n1", 100_000, 125_000), "");
    assert!(
        !responses(&trace, "n1")
            .iter()
            .any(|(at, _)| (140_000..205_000).contains(at))
    );
    assert_eq!(response(&trace, "n1", 220_000, 265_000), "");
    assert_eq!(response(&trace, "n1", 280_000, 325_000), "n1 n2 n3");
    assert_eq!(response(&trace, "n1", 340_000, 380_000), "n1 n3");
}

#[test]
fn dns_faults_can_flap() {
    for effect in [
        "dns_remove = 'n2'",
        "dns_fault = { on = 'n1', answer = 'nothing' }",
    ] {
        let fault = format!("at = '25ms', for = '1s', flap = '40ms', {effect}");
        let trace = simulate(0, ASKS, &[&fault]);
        let answers: Vec<bool> = responses(&trace, "n1")
            .iter()
            .map(|(_, servers)| servers == "n1 n2 n3")
            .collect();
        assert_eq!(
            answers[1..9],
            [false, false, true, true, false, false, true, true]
        );
    }
}

/// A fault phase of 200ms and a recovery phase of 100ms.
fn then_calm(heal: &str) -> String {
    format!(
        "duration = '200ms'\nheal = '{heal}'\nnodes = 5\noptions = {{ resolves = '20ms', answers = '100ms' }}"
    )
}

#[test]
fn recovery_phase_ends_dns_faults() {
    let effects = [
        "dns_remove = 'all'",
        "dns_fault = { on = 'all', answer = 'nothing' }",
        "dns_fault = { on = 'all', answer = 'never' }",
    ];
    for effect in effects {
        let trace = simulate_unending(0, &then_calm("all"), effect);
        for node in ["n1", "n2", "n5"] {
            assert_eq!(
                response(&trace, node, 220_000, 280_000),
                "n1 n2 n3 n4 n5",
                "{effect}"
            );
        }
    }
}

#[test]
fn server_outside_core_keeps_its_directory_entry_as_it_was() {
    for (fault, others) in [("dns_remove = 'all'", false), ("dns_remove = 'n1'", true)] {
        for seed in 0..6 {
            let trace = simulate_unending(seed, &then_calm("core"), fault);
            let log = trace.faults();
            let core = log[1].1.strip_prefix("the fault phase is over for ");
            let core =
                core.and_then(|rest| rest.strip_suffix(", and the other servers stay broken"));
            let core = core.expect("there is a core");
            let servers = core.split(' ').next().expect("the core is not empty");
            let expected = match (others, core.contains("n1")) {
                (false, _) => core,
                (true, false) => "n2 n3 n4 n5",
                (true, true) => "n1 n2 n3 n4 n5",
            };
            assert_eq!(response(&trace, servers, 220_000, 280_000), expected);
        }
    }
}

#[test]
fn dns_responses_are_part_of_digest() {
    let fault = |answer: &str| {
        format!("at = '105ms', for = '1s', dns_fault = {{ on = 'all', answer = '{answer}' }}")
    };
    let stale = simulate(0, ASKS, &[&fault("stale")]).run.digest;
    let nothing = simulate(0, ASKS, &[&fault("nothing")]).run.digest;
    let again = simulate(0, ASKS, &[&fault("nothing")]).run.digest;
    assert_ne!(stale, nothing);
    assert_eq!(nothing, again);
}

#[test]
fn only_servers_can_be_removed_and_unknown_dns_fault_is_rejected() {
    let error_of = |effect: &str| error("", &[&format!("at = '1ms', for = '9ms', {effect}")]);
    for effect in [
        "dns_remove = 'c1'",
        "dns_remove = 'clients'",
        "dns_remove = ['n1', 'c1']",
    ] {
        let expected = "only servers can be removed";
        assert_eq!(error_of(effect).as_deref(), Some(expected), "{effect}");
    }
    assert!(error_of("dns_fault = { on = 'n1', answer = 'nobody' }").is_some());
    assert!(error_of("dns_fault = { on = 'n1' }").is_some());
    assert_eq!(
        error_of("dns_fault = { on = ['n1', 'c1'], answer = 'nothing' }"),
        None
    );
    assert_eq!(error_of("dns_remove = ['any', 'boss']"), None);
}
