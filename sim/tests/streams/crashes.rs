//! Streams of a process or host that crashes.

use std::collections::BTreeSet;

use super::trace::{Trace, simulate, ticks};

/// Five items are in flight when n1 crashes shortly after 200ms.
const SLOW_LINK: &str = "network.latency = '50ms'\ndisk.flush = '1ms'";

/// Numbers of items in flight that arrive before the reset, over many seeds.
fn prefixes(head: &str, fault: &str) -> BTreeSet<u64> {
    let arrive = |seed| {
        let trace = simulate(seed, &format!("{SLOW_LINK}\n{head}"), &[fault]);
        let closed = trace.closed("n2");
        assert_eq!(closed[0].1, "n1/1 reset", "seed {seed}: {closed:?}");
        let end = closed[0].0;
        let down = trace.first("n1", "goes down").expect("it dies");
        assert!((down..=down + 50_000).contains(&end), "{down} {end}");
        assert_eq!(trace.items("n2", "n1/1", end + 1..u64::MAX), []);
        let arrived = trace.items("n2", "n1/1", 0..down + 1).len() as u64;
        trace.last_item("n2", "n1/1") - arrived
    };
    (0..60).map(arrive).collect()
}

#[test]
fn process_crash_resets_streams_behind_any_prefix_of_items_in_flight() {
    for fault in [
        "at = '205ms', for = '50ms', crash = 'n1'",
        "at = '205ms', for = '50ms', wipe = 'n1'",
        "at = '205ms', for = '50ms', corrupt_disk = 'n1'",
        "at = '205ms', for = '50ms', rolling = { on = 'n1' }",
    ] {
        let expected: BTreeSet<u64> = (0..=5).collect();
        assert_eq!(prefixes("", fault), expected, "{fault}");
    }
}

#[test]
fn conditional_crash_resets_streams() {
    // Item 15 is pushed at 240ms. Items that arrive at the same time are still queued.
    let fault = "at = '5ms', for = '50ms', crash_at = { on = 'n1', before = 'fifth', nth = 3 }";
    let lengths = prefixes("", fault);
    assert!(
        lengths.len() >= 5 && *lengths.last().expect("some") <= 5,
        "{lengths:?}"
    );
}

#[test]
fn process_that_stops_resets_streams() {
    let head = "options = { flushes = true }";
    let fault = "at = '205ms', for = '50ms', fail_writes = 'n1'";
    let lengths = prefixes(head, fault);
    assert!(lengths.len() >= 5, "{lengths:?}");
}

#[test]
fn receiver_crash_resets_stream_and_loses_items_in_flight() {
    let fault = "at = '205ms', for = '10ms', crash = 'n2'";
    for seed in 0..10 {
        let trace = simulate(seed, SLOW_LINK, &[fault]);
        assert_eq!(trace.closed("n1"), [(255_000, "n1/1 reset")]);
        assert_eq!(trace.items("n2", "n1/1", 205_000..u64::MAX), []);
        // The next stream finds the process running.
        assert_eq!(trace.closed("n2"), []);
        assert_eq!(trace.first("n1", "opened n1/2"), None);
    }
}

/// End of n1's first stream at n2.
fn end(trace: &Trace) -> Vec<(u64, &str)> {
    let closed = trace.closed("n2").into_iter();
    closed
        .filter(|(_, text)| text.starts_with("n1/1 "))
        .collect()
}

#[test]
fn reset_lost_in_partition_is_repeated_on_next_segment() {
    let cut = "at = '105ms', for = '200ms', partition = ['n1', 'n2']";
    let crash = "at = '150ms', for = '30ms', crash = 'n1'";
    let head = "duration = '3s'\noptions = { echo = true }";
    let echoes = simulate(0, head, &[cut, crash]);
    // The item that n2 sent at 110ms is retransmitted at 310ms.
    assert_eq!(end(&echoes), [(312_000, "n1/1 reset")]);
    assert_eq!(
        echoes.items("n2", "n1/1", 0..u64::MAX),
        ticks(10_000..110_000, 1, 1_000)
    );
    let silent = simulate(0, "duration = '3s'", &[cut, crash]);
    assert_eq!(end(&silent), [], "it has nothing to say");
}

#[test]
fn crashed_process_retransmits_nothing() {
    // Items 6 to 10 are in flight when the partition starts, and when n1 crashes.
    let cut = "at = '192ms', for = '200ms', partition = ['n1', 'n2']";
    let crash = "at = '195ms', for = '30ms', crash = 'n1'";
    for seed in 0..10 {
        let trace = simulate(
            seed,
            &format!("{SLOW_LINK}\nduration = '2s'"),
            &[cut, crash],
        );
        assert_eq!(trace.items("n2", "n1/1", 192_000..u64::MAX), []);
        assert_eq!(end(&trace), []);
    }
}

#[test]
fn reset_passes_healed_link_ahead_of_retransmissions() {
    // Item 11 is lost in the partition, and would be retransmitted at 310ms. n1 crashes before that, after the partition.
    let cut = "at = '105ms', for = '20ms', partition = ['n1', 'n2']";
    let crash = "at = '205ms', for = '30ms', crash = 'n1'";
    let trace = simulate(0, "", &[cut, crash]);
    assert_eq!(end(&trace), [(206_000, "n1/1 reset")]);
    assert_eq!(trace.last_item("n2", "n1/1"), 10);
}

#[test]
fn clogged_reset_arrives_when_clog_ends() {
    let clog = "at = '105ms', for = '200ms', clog = { from = 'n1', to = 'n2' }";
    let crash = "at = '155ms', for = '30ms', crash = 'n1'";
    let trace = simulate(0, "", &[clog, crash]);
    assert_eq!(end(&trace), [(306_000, "n1/1 reset")]);
    assert_eq!(trace.last_item("n2", "n1/1"), 10);
}

#[test]
fn host_crash_is_noticed_when_peer_sends_after_restart() {
    // The item that n2 sends at 110ms reaches the crashed host 1ms later, and is retransmitted after 200ms and 600ms.
    for (back, reset) in [("100ms", 313_000), ("206ms", 313_000), ("208ms", 714_000)] {
        let fault = format!("at = '105ms', for = '{back}', power_loss = 'n1'");
        let head = "duration = '3s'\noptions = { echo = true }";
        assert_eq!(end(&simulate(0, head, &[&fault])), [(reset, "n1/1 reset")]);
        let silent = simulate(0, "duration = '3s'", &[&fault]);
        assert_eq!(end(&silent), [], "it has nothing to say");
    }
}

#[test]
fn host_crash_is_noticed_by_retransmission_after_restart() {
    // Items 7 to 11 are in flight, and no later ones follow. Item 7 reaches the crashed host at 210ms. It is retransmitted
    // at 410ms and answered with a reset.
    let head = format!("{SLOW_LINK}\nduration = '3s'\noptions = {{ until = '205ms' }}");
    let fault = "at = '207ms', for = '100ms', power_loss = 'n2'";
    let trace = simulate(0, &head, &[fault]);
    assert_eq!(trace.closed("n1"), [(510_000, "n1/1 reset")]);
    assert_eq!(trace.last_item("n2", "n1/1"), 6);
}

#[test]
fn opening_is_retried_if_response_was_lost_with_host() {
    // n2 accepts at 50ms. Whether the response had left the host when it crashed is random.
    let fault = "at = '60ms', for = '100ms', power_loss = 'n2'";
    let mut answered = BTreeSet::new();
    for seed in 0..20 {
        let trace = simulate(seed, &format!("{SLOW_LINK}\nduration = '3s'"), &[fault]);
        let opened = trace.first("n1", "opened n1/1").expect("it opens");
        if opened == 100_000 {
            let (_, why) = trace.closed("n1")[0];
            assert_eq!(why, "n1/1 reset");
        } else {
            // The timeout of the opening, after n2 crashed.
            assert_eq!(opened, 1_160_000);
            assert_eq!(trace.when("n2", "opened n1/1"), [50_000, 1_110_000]);
        }
        answered.insert(opened);
    }
    assert_eq!(answered.len(), 2);
}

#[test]
fn host_crash_delivers_any_prefix_of_sent_items() {
    let fault = "at = '205ms', for = '100ms', power_loss = 'n1'";
    let lengths: BTreeSet<u64> = (0..60)
        .map(|seed| {
            let trace = simulate(seed, SLOW_LINK, &[fault]);
            assert_eq!(end(&trace), []);
            trace.last_item("n2", "n1/1") - trace.items("n2", "n1/1", 0..205_000).len() as u64
        })
        .collect();
    assert_eq!(lengths, (0..=5).collect());
}

#[test]
fn simultaneous_crash_of_both_ends_leaves_no_stream() {
    for how in ["crash", "power_loss"] {
        let fault = format!("at = '205ms', for = '100ms', {how} = 'all'");
        let trace = simulate(0, &format!("{SLOW_LINK}\nduration = '2s'"), &[&fault]);
        assert_eq!(trace.closed("n1"), [], "{how}");
        assert_eq!(trace.closed("n2"), [], "{how}");
        assert_eq!(trace.first("n1", "opened n1/2"), Some(405_000), "{how}");
    }
}

/// Number of items that n2 receives from 500 to 1500 ms, after a link has lost all segments from 200 to 500 ms.
fn retransmitted_items(seed: u64, fault: &str) -> usize {
    let loss = "at = '200ms', for = '300ms', flaky_link = { from = 'n1', to = 'n2', loss = 1.0 }";
    let trace = simulate(
        seed,
        &format!("{SLOW_LINK}\nduration = '3s'"),
        &[loss, fault],
    );
    trace.items("n2", "n1/1", 500_000..1_500_000).len()
}

#[test]
fn random_loss_is_not_repaired_by_a_machine_without_power() {
    for seed in 0..16 {
        let items =
            |at| retransmitted_items(seed, &format!("at = '{at}', for = '2s', power_loss = 'n1'"));
        assert_eq!([items("195ms"), items("450ms")], [0, 0]);
        assert!(items("900ms") > 0);
    }
}

#[test]
fn random_loss_is_not_repaired_through_a_drop_or_clog() {
    for how in ["drop", "clog"] {
        let items = |lasts| {
            retransmitted_items(
                0,
                &format!("at = '450ms', for = '{lasts}', {how} = {{ from = 'n1', to = 'n2' }}"),
            )
        };
        assert_eq!(items("2s"), 0, "{how}");
        assert!(items("100ms") > 0, "{how}");
    }
}
