//! Values at the edge of the scenario format mean what the manual says.
#![cfg(feature = "modes")]

use netsplit_checkers::unchecked::Requirement;
use netsplit_sim::modes;
use netsplit_testbed::run::{Summary, Verdict};
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;

use crate::ineffective_scenarios::{scenario, summary, warnings};

fn raft(rest: &str) -> Summary {
    summary(&scenario("raft", 3, rest))
}

#[test]
fn slow_disk_bandwidth_leaves_prompt_unchecked() {
    let summary = raft("disk.bandwidth = '2KiB/s'");
    assert_eq!(
        summary.verdict,
        Verdict::Holds,
        "{:?}",
        summary.first_failing
    );
    assert_eq!(
        summary.unchecked_bounds,
        [("prompt", Requirement::NoQueues)]
    );
}

#[test]
fn rare_latency_can_be_the_shorter_one() {
    let latency =
        "network.latency.bimodal = { normal = '20ms', slow = '1ms', slow_probability = 0.1 }";
    assert_eq!(raft(latency).verdict, Verdict::Holds);
}

#[test]
fn event_before_a_crash_point_does_not_count() {
    for (event, expected) in [("", Verdict::Holds), ("'becomes leader'", Verdict::Unknown)] {
        let fault = "at = '0s', for = '1s', crash_at = { on = 'c1', before = 'request', nth = 50 }";
        let summary = raft(&format!(
            "fault = [{{ {fault} }}]\nexpect.sometimes = [{event}]"
        ));
        assert_eq!(summary.verdict, expected, "{:?}", summary.why);
    }
}

#[test]
fn duplicates_do_not_affect_streams() {
    for (key, expected) in [
        ("duplicate", true),
        ("late_duplicate", true),
        ("loss", false),
    ] {
        let fault = format!(
            "fault = [{{ at = '2s', for = '2s', flaky_link = {{ message = 'live', {key} = 0.5 }} }}]"
        );
        let why = summary(&scenario("zone_sync", 3, &fault)).why.concat();
        assert_eq!(why.contains("affects nothing"), expected, "{key}: {why}");
    }
}

#[test]
fn value_beyond_a_limit_gives_warning() {
    let freeze = "clock.offset = '25s'\nfault = [{ at = '1s', for = '19s', flap = '?', freeze_clock = 'n1' }]";
    for (line, within, beyond, cause) in [
        ("expect.violated = [?]", "'recovers'", "", "names nothing"),
        ("network.loss = ?", "0.000001", "0.0000009", "rounded up"),
        ("network.window = '?'", "128B", "127B", "raise `window`"),
        (freeze, "10s", "11s", "61s apart"),
    ] {
        let with = |value| warnings(&scenario("zone_sync", 3, &line.replace('?', value)));
        assert_eq!(with(within), None);
        let warning = with(beyond).expect(line);
        assert!(warning.contains(cause), "{warning}");
    }
}

/// Digest of a run, or none if the scenario is refused.
fn digest(rest: &str) -> Option<u64> {
    let scenario = modes::read(&modes::SHIPPED, &scenario("raft", 3, rest)).ok()?;
    Some(scenario.run(0, Backend::Default).digest)
}

#[test]
fn quantity_can_have_decimals() {
    for (line, decimal, whole) in [
        ("network.bandwidth = '?'", "2.5Mbit/s", "2500kbit/s"),
        ("disk.bandwidth = '?'", "1.25MiB/s", "1280KiB/s"),
        (
            "load = [{ at = '1s', for = '1s', rate = '?' }]",
            "0.0/s",
            "0/s",
        ),
    ] {
        let with = |value| digest(&line.replace('?', value)).expect(value);
        assert_eq!(with(decimal), with(whole));
    }
    for wrong in ["1.1KiB", "1.5.0KiB", ".+5KiB", "1.-5KiB"] {
        assert_eq!(digest(&format!("network.window = '{wrong}'")), None);
    }
}

#[test]
fn rate_is_read_to_its_end() {
    let with = |rate| {
        digest(&format!(
            "load = [{{ at = '1s', for = '1s', rate = '{rate}' }}]"
        ))
    };
    for (right, wrong) in [("0/min", "0/mile"), ("3.33333/s", "3.333x3/s")] {
        assert!(with(right).is_some() && with(wrong).is_none(), "{wrong}");
    }
    assert!(with("0.0005/s").is_some());
    assert_eq!(with("10.0005/s"), with("600.03/min"));
}

#[test]
fn checks_that_options_turn_off_are_named() {
    let unchecked = |option| raft(&format!("options.{option}")).unchecked_bounds;
    let both = ["available", "prompt"].map(|name| (name, Requirement::Options));
    assert_eq!(unchecked("window_bytes = 65536"), []);
    assert_eq!(unchecked("window_bytes = 65535"), both);
    assert!(!unchecked("redirect = '3s'").contains(&both[0]));
}

#[test]
fn duplicate_merge_is_found_without_a_hybrid_clock() {
    let rest = "bug = 'takes_the_same_again'\noptions.hybrid_clock = false\n\
                fault = [{ at = '5s', every = '3s', reset_streams = { from = 'any', to = 'all' } }]";
    let failure = summary(&scenario("zone_sync", 3, rest)).first_failing;
    assert!(
        format!("{failure:?}").contains("no_duplicate_merge"),
        "{failure:?}"
    );
}

#[test]
fn lying_fsync_of_a_client_is_within_the_fault_model() {
    let on = |node| {
        digest(&format!(
            "fault = [{{ at = '1s', for = '1s', lying_fsync = '{node}' }}]"
        ))
    };
    assert!(on("c1").is_some() && on("n1").is_none());
}

/// A scenario with these `nodes`, and this operation in place of `get`.
fn with_operation(mode: &str, nodes: &str, operation: &str, rest: &str) -> Source {
    let text = scenario(mode, 3, rest)
        .text
        .replace("nodes = 3", &format!("nodes = {nodes}"));
    Source::new(
        "mine.toml",
        text.replace("get = 1", &format!("{operation} = 1")),
    )
}

const SIBLINGS: &str = "{ managing = 5, controllers = 5 }";

#[test]
fn watch_that_always_times_out_gives_warning() {
    let with = |operation, timeout| {
        let option = format!("options.operation_timeout = '{timeout}'");
        warnings(&with_operation(
            "sibling_quorum",
            SIBLINGS,
            operation,
            &option,
        ))
    };
    assert_eq!(with("watch", "3001ms").or(with("get", "3s")), None);
    assert!(with("watch", "3s").is_some_and(|it| it.contains("lower `watch`")));
}

#[test]
fn wipe_spares_the_last_copy_that_operators_leave() {
    for (targets, expected) in [("4, 5", Verdict::Holds), ("3, 4, 5", Verdict::Unknown)] {
        let rest = format!(
            "options.admin_targets = [{targets}]\nfault = [{{ at = '10s', for = '1s', wipe = ['m1', 'm2'] }}]"
        );
        let summary = summary(&with_operation("sibling_quorum", SIBLINGS, "remove", &rest));
        assert_eq!(summary.verdict, expected, "{:?}", summary.first_failing);
    }
}

#[test]
fn timeout_of_a_ravel_client_is_one_event() {
    for name in ["client timeout", "request timeout", "stops waiting"] {
        let rest = format!(
            "expect.sometimes = '{name}'\nfault = [{{ at = '1s', for = '12s', crash = 'all' }}]"
        );
        let source = with_operation("ravel", "{ admin = 1, replica = 3 }", "get", &rest);
        assert_eq!(summary(&source).verdict, Verdict::Holds, "{name}");
    }
}

#[test]
fn rate_limit_is_checked_unless_a_zone_is_smaller() {
    for (capacity, expected) in [(100, Verdict::Violated), (99, Verdict::Unknown)] {
        let text = format!(
            "mode = 'zone_sync'\nnodes = 3\nseeds = '0..1'\nduration = '40s'\nbug = 'admits_everyone'\n\
             workload = {{ clients = 4, keys = 1, rate = '200/s', mix = {{ call = 1 }} }}\nexpect.invariants = false\n\
             options.limit = {{ capacity = 100, overrides = {{ on = ['n1'], capacity = {capacity} }} }}"
        );
        assert_eq!(summary(&Source::new("mine.toml", text)).verdict, expected);
    }
}
