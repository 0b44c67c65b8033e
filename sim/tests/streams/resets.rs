//! Faults that reset or stall streams.

use std::collections::BTreeSet;

use super::trace::{at_once, delayed, simulate, ticks};

/// Each server opens a stream to each other one, and echoes.
const ALL: &str = "nodes = 3\noptions = { opens = 3, echo = true, words = true, retry = '1h' }";

#[test]
fn reset_closes_only_streams_between_named_nodes() {
    let reset = "at = '105ms', reset_streams = { from = 'n1', to = 'n2' }";
    let trace = simulate(0, ALL, &[reset]);
    assert_eq!(
        trace.faults(),
        [(105_000, "streams reset, opened by n1 to n2")]
    );
    assert_eq!(trace.closed("n1"), [(106_000, "n1/1 reset")]);
    assert_eq!(trace.closed("n2"), [(106_000, "n1/1 reset")]);
    assert_eq!(trace.closed("n3"), []);
    for (node, stream) in [
        ("n1", "n2/1"),
        ("n2", "n2/1"),
        ("n3", "n1/2"),
        ("n1", "n1/2"),
    ] {
        assert_eq!(
            trace.items(node, stream, 0..390_000),
            ticks(10_000..390_000, 1, 1_000)
        );
    }
}

#[test]
fn reset_delivers_any_prefix_of_items_in_flight() {
    let head = "network.latency = '50ms'\noptions = { echo = true, retry = '1h' }";
    let reset = "at = '205ms', reset_streams = { from = 'n1', to = 'n2' }";
    let mut lengths = BTreeSet::new();
    for seed in 0..300 {
        let trace = simulate(seed, head, &[reset]);
        assert_eq!(trace.closed("n1"), [(255_000, "n1/1 reset")]);
        assert_eq!(trace.closed("n2"), [(255_000, "n1/1 reset")]);
        let in_flight = |node| {
            let got = trace.items(node, "n1/1", 0..u64::MAX);
            assert!(got.iter().all(|(at, _)| *at <= 255_000));
            got.iter().filter(|(at, _)| *at > 205_000).count()
        };
        lengths.insert((in_flight("n1"), in_flight("n2")));
    }
    let expected: BTreeSet<(usize, usize)> = (0..=5)
        .flat_map(|forth| (0..=5).map(move |back| (forth, back)))
        .collect();
    assert_eq!(lengths, expected);
}

#[test]
fn reset_waits_for_matching_stream() {
    let crash = "at = '500us', for = '200ms', crash = 'n1'";
    let reset = "at = '100ms', reset_streams = { from = 'n1', to = 'n2' }";
    let trace = simulate(0, "options = { retry = '1h' }", &[crash, reset]);
    assert_eq!(
        trace.faults()[1],
        (205_000, "streams reset, opened by n1 to n2")
    );
    assert_eq!(trace.closed("n1"), [(206_000, "n1/2 reset")]);
    let never = simulate(0, "options = { opens = 0 }", &[reset]);
    assert_eq!(never.run.unknown.len(), 1);
}

#[test]
fn stall_holds_both_directions_of_named_streams_only() {
    let stall = "at = '105ms', for = '100ms', stall_streams = { from = 'n1', to = 'n2' }";
    let trace = simulate(0, ALL, &[stall]);
    let late = delayed(11, 206_000, 390_000);
    assert_eq!(trace.items("n2", "n1/1", 0..390_000), late);
    assert_eq!(trace.items("n1", "n1/1", 0..390_000), late);
    let on_time = ticks(10_000..390_000, 1, 1_000);
    for (node, stream) in [
        ("n1", "n2/1"),
        ("n2", "n2/1"),
        ("n3", "n1/2"),
        ("n1", "n1/2"),
    ] {
        assert_eq!(trace.items(node, stream, 0..390_000), on_time);
    }
    for (node, word) in [("n1", "hears n2 "), ("n2", "hears n1 ")] {
        assert_eq!(trace.numbers(node, word, 0..390_000), on_time);
    }
}

#[test]
fn one_way_stall_holds_one_direction() {
    for (direction, stalled, other) in [("to", "n2", "n1"), ("from", "n1", "n2")] {
        let stall = format!(
            "at = '105ms', for = '100ms', stall_streams = {{ from = 'n1', to = 'n2', direction = '{direction}' }}"
        );
        let trace = simulate(0, ALL, &[&stall]);
        assert_eq!(
            trace.items(other, "n1/1", 0..390_000),
            ticks(10_000..390_000, 1, 1_000)
        );
        assert_eq!(
            trace.items(stalled, "n1/1", 105_000..211_000),
            at_once(206_000, 11..21)
        );
    }
}

#[test]
fn stall_holds_items_in_flight() {
    let stall = "at = '110500us', for = '100ms', stall_streams = { from = 'n1', to = 'n2' }";
    let trace = simulate(0, "", &[stall]);
    let got = trace.items("n2", "n1/1", 105_000..211_600);
    assert_eq!(got, at_once(211_500, 11..22));
}

#[test]
fn overlapping_stalls_hold_until_both_end() {
    let stall = |at: &str, lasts: &str| {
        format!("at = '{at}', for = '{lasts}', stall_streams = {{ from = 'n1', to = 'n2' }}")
    };
    let faults = [stall("105ms", "100ms"), stall("155ms", "100ms")];
    let trace = simulate(0, "", &faults.each_ref().map(String::as_str));
    let got = trace.items("n2", "n1/1", 105_000..260_000);
    assert_eq!(got, at_once(256_000, 11..26));
}
