//! Faults of the network, and properties of links.

use std::collections::BTreeSet;

use super::trace::{Trace, error, servers, simulate, ticks};

/// Connectivity without faults.
fn fully_connected(nodes: usize) -> Vec<String> {
    let servers = servers(nodes);
    let others = |node: &String| {
        let others = servers.iter().filter(|peer| *peer != node);
        others.fold(format!("{node} hears"), |line, peer| line + " " + peer)
    };
    servers.iter().map(others).collect()
}

/// Servers that each server hears, itself included, from lines of [`Trace::connectivity`].
fn circles(trace: &Trace, nodes: usize) -> Vec<BTreeSet<String>> {
    let lines = trace.connectivity(nodes, 106_000..205_000);
    let words = |line: &String| line.split(' ').map(str::to_owned).collect();
    let mut circles: Vec<BTreeSet<String>> = lines.iter().map(words).collect();
    circles.iter_mut().for_each(|circle| {
        circle.remove("hears");
    });
    circles
}

#[test]
fn partition_separates_groups_and_leaves_other_nodes_connected() {
    let fault = "at = '105ms', for = '100ms', partition = [['n1', 'n2'], 'n3']";
    let trace = simulate(0, "nodes = 4", &[fault]);
    assert_eq!(trace.connectivity(4, 0..105_000), fully_connected(4));
    let apart = [
        "n1 hears n2 n4",
        "n2 hears n1 n4",
        "n3 hears n4",
        "n4 hears n1 n2 n3",
    ];
    assert_eq!(trace.connectivity(4, 105_000..205_000), apart);
    assert_eq!(trace.connectivity(4, 205_000..300_000), fully_connected(4));
    assert_eq!(trace.faults(), [(105_000, "partition n1 n2 | n3")]);
}

#[test]
fn partition_shapes_are_symmetric_and_vary_by_seed() {
    for (shape, nodes) in [
        ("one", 5),
        ("halves", 5),
        ("bridge", 5),
        ("majorities_ring", 5),
    ] {
        let fault = format!("at = '105ms', for = '100ms', partition = '{shape}'");
        let head = format!("nodes = {nodes}");
        let mut partitions = BTreeSet::new();
        for seed in 0..8 {
            let trace = simulate(seed, &head, &[&fault]);
            let circles = circles(&trace, nodes);
            for (one, a) in servers(nodes).iter().zip(&circles) {
                for (other, b) in servers(nodes).iter().zip(&circles) {
                    assert_eq!(a.contains(other), b.contains(one), "{shape}: {circles:?}");
                }
            }
            let mut sizes: Vec<usize> = circles.iter().map(BTreeSet::len).collect();
            sizes.sort_unstable();
            let different: BTreeSet<_> = circles.iter().collect();
            let expected = match shape {
                "one" => ([1, 4, 4, 4, 4], 2),
                "halves" => ([2, 2, 3, 3, 3], 2),
                "bridge" => ([3, 3, 3, 3, 5], 3),
                _ => ([3, 3, 3, 3, 3], 5),
            };
            assert_eq!(
                (sizes.as_slice(), different.len()),
                (&expected.0[..], expected.1)
            );
            assert_eq!(
                trace.connectivity(nodes, 206_000..300_000),
                fully_connected(nodes)
            );
            partitions.insert(circles);
        }
        assert!(partitions.len() > 3, "{shape}: {partitions:?}");
    }
}

#[test]
fn partition_shape_rejects_too_few_servers() {
    for (shape, least) in [
        ("one", 2),
        ("halves", 2),
        ("bridge", 3),
        ("majorities_ring", 4),
    ] {
        let fault = format!("at = '1ms', for = '1ms', partition = '{shape}'");
        assert_eq!(error(&format!("nodes = {least}"), &[&fault]), None);
        assert!(error(&format!("nodes = {}", least - 1), &[&fault]).is_some());
    }
}

#[test]
fn one_way_partition_drops_messages_in_flight() {
    // The beat of 110ms is in flight when the fault starts; the beat of 170ms is sent just after it ends.
    let fault =
        "at = '110500us', for = '59ms', partition_one_way = { from = 'n1', to = ['n2', 'n3'] }";
    let trace = simulate(0, "", &[fault]);
    for (node, peer) in [
        ("n2", "n1"),
        ("n3", "n1"),
        ("n1", "n2"),
        ("n1", "n3"),
        ("n2", "n3"),
    ] {
        let all = ticks(10_000..380_000, 1_000);
        let cut = |at: &u64| peer == "n1" && (110_500..169_500).contains(at);
        let expected: Vec<u64> = all.into_iter().filter(|at| !cut(at)).collect();
        let heard = trace.received(node, peer, "beat", 0..380_000);
        let heard: Vec<u64> = heard.into_iter().map(|(at, _)| at).collect();
        assert_eq!(heard, expected, "{node} hears {peer}");
    }
}

#[test]
fn link_fault_affects_only_named_links_and_messages() {
    // Fault parameters, and whether they match a sender, a receiver and a kind of message.
    type IsFor = fn(&str, &str, &str) -> bool;
    let cases: [(&str, IsFor); 6] = [
        ("", |_, _, _| true),
        ("from = 'n1'", |from, _, _| from == "n1"),
        ("to = 'n1'", |_, to, _| to == "n1"),
        ("message = 'kept'", |_, _, kind| kind == "kept"),
        ("from = ['n1', 'n2'], to = 'n3'", |from, to, _| {
            from != "n3" && to == "n3"
        }),
        (
            "from = 'n1', to = 'n2', message = 'beat'",
            |from, to, kind| (from, to, kind) == ("n1", "n2", "beat"),
        ),
    ];
    for (named, is_for) in cases {
        for (effect, how) in [("drop", ""), ("clog", ""), ("flaky_link", "loss = 1.0")] {
            let comma = if named.is_empty() || how.is_empty() {
                ""
            } else {
                ", "
            };
            let fault = format!("at = '105ms', for = '90ms', {effect} = {{ {named}{comma}{how} }}");
            let trace = simulate(0, "", &[&fault]);
            for (from, to, kind) in [
                ("n1", "n2", "beat"),
                ("n1", "n3", "beat"),
                ("n2", "n1", "beat"),
                ("n2", "n3", "beat"),
                ("n3", "n1", "beat"),
                ("n3", "n2", "beat"),
                ("n1", "n2", "kept"),
                ("n2", "n3", "kept"),
                ("n3", "n1", "kept"),
            ] {
                let heard = |time| trace.received(to, from, kind, time).len();
                let lost = is_for(from, to, kind);
                let why = format!("{effect} {named}: {kind} {from} to {to}");
                assert_eq!(heard(105_000..196_000), if lost { 0 } else { 9 }, "{why}");
                // Clogged messages arrive now, dropped ones never.
                let released = if lost && effect == "clog" { 9 } else { 0 };
                assert_eq!(heard(196_000..197_000), released, "{why}");
                assert_eq!(heard(200_000..250_000), 5, "{why}");
            }
        }
    }
}

#[test]
fn clogged_messages_are_sent_in_order_when_fault_ends() {
    let fault = "at = '105ms', for = '60ms', clog = { from = 'n1', to = 'n3' }";
    let trace = simulate(0, "", &[fault]);
    let late = |beat: u64| {
        if (11..=16).contains(&beat) {
            166_000
        } else {
            beat * 10_000 + 1_000
        }
    };
    let expected: Vec<(u64, u64)> = (1..=38).map(|beat| (late(beat), beat)).collect();
    assert_eq!(trace.received("n3", "n1", "beat", 0..390_000), expected);
}

#[test]
fn clogged_kind_is_overtaken_by_other_messages() {
    let fault = "at = '105ms', for = '60ms', clog = { from = 'n1', message = 'kept' }";
    let trace = simulate(0, "", &[fault]);
    let records: Vec<(u64, u64)> = (11..=16).map(|record| (166_000, record)).collect();
    assert_eq!(
        trace.received("n2", "n1", "kept", 105_000..167_000),
        records
    );
    let beats = trace.received("n2", "n1", "beat", 105_000..165_000);
    assert_eq!(beats.len(), 6, "{beats:?}");
}

#[test]
fn end_of_a_drop_does_not_reorder_a_slow_link() {
    let faults = [
        "at = '0s', for = '390ms', slow_link = { from = 'n1', to = 'n2', factor = 20 }",
        "at = '0s', for = '390ms', flap = '2ms', drop = { from = 'n3', to = 'n1' }",
    ];
    let trace = simulate(0, "network.latency = '1ms..5ms'", &faults);
    let beats = trace.received("n2", "n1", "beat", 0..390_000);
    assert!(
        beats.len() > 20 && beats.is_sorted_by_key(|(_, beat)| *beat),
        "{beats:?}"
    );
}

#[test]
fn overlapping_clogs_hold_until_both_end() {
    let faults = [
        "at = '105ms', for = '60ms', clog = { from = 'n1' }",
        "at = '135ms', for = '60ms', clog = { to = 'n2' }",
    ];
    let trace = simulate(0, "", &faults);
    let beats = |node| trace.received(node, "n1", "beat", 105_000..200_000);
    let at = |instant: u64, beats: std::ops::RangeInclusive<u64>| -> Vec<(u64, u64)> {
        beats.map(|beat| (instant, beat)).collect()
    };
    assert_eq!(beats("n2"), at(196_000, 11..=19));
    assert_eq!(beats("n3")[..6], at(166_000, 11..=16));
}

/// A message of 22 bytes has 100 with headers, which take 100us at 8Mbit/s.
const WIRED: &str = "network.bandwidth = '8Mbit/s'\noptions = { size = 22, burst = 3 }";

#[test]
fn bandwidth_serializes_messages_with_headers() {
    let trace = simulate(0, WIRED, &[]);
    let first = trace.received("n3", "n1", "beat", 0..20_000);
    assert_eq!(first, [(11_100, 1), (11_200, 2), (11_300, 3)]);
}

#[test]
fn full_send_queue_drops_messages() {
    let numbers = |queue: &str| -> Vec<u64> {
        let trace = simulate(0, &format!("{WIRED}\nnetwork.queue = '{queue}'"), &[]);
        let beats = trace.received("n3", "n1", "beat", 0..20_000);
        beats.into_iter().map(|(_, beat)| beat).collect()
    };
    assert_eq!(numbers("300B"), [1, 2, 3]);
    assert_eq!(numbers("299B"), [1, 2]);
    assert_eq!(numbers("200B"), [1, 2]);
    assert_eq!(numbers("199B"), [1]);
}

#[test]
fn clog_keeps_only_what_fits_send_queue() {
    let wired = "network.bandwidth = '8Mbit/s'\noptions = { size = 22 }";
    let fault = "at = '105ms', for = '80ms', clog = { from = 'n1', to = 'n3' }";
    for (queue, fits) in [("500B", 5), ("499B", 4)] {
        let trace = simulate(0, &format!("{wired}\nnetwork.queue = '{queue}'"), &[fault]);
        let released: Vec<(u64, u64)> = (1..=fits).map(|n| (186_000 + n * 100, 10 + n)).collect();
        assert_eq!(
            trace.received("n3", "n1", "beat", 105_000..190_000),
            released
        );
        // A message is dropped when it finds the queue full, not when the clog ends.
        let dropped = trace.when("n1", "-> n3, queue full: beat");
        assert_eq!(dropped, ticks(110_000 + fits * 10_000..190_000, 0));
    }
}

#[test]
fn slow_link_multiplies_latency() {
    for (factor, takes) in [(1, 1_000), (2, 2_000), (30, 30_000)] {
        let fault = format!(
            "at = '105ms', for = '60ms', slow_link = {{ from = 'n1', to = 'n3', factor = {factor} }}"
        );
        let trace = simulate(0, "", &[&fault]);
        // Messages that are sent after the fault overtake delayed ones.
        let late = |beat: u64| match beat {
            11..=16 => beat * 10_000 + takes,
            _ => beat * 10_000 + 1_000,
        };
        let mut expected: Vec<(u64, u64)> = (1..=38).map(|beat| (late(beat), beat)).collect();
        expected.sort_unstable();
        assert_eq!(trace.received("n3", "n1", "beat", 0..390_000), expected);
        assert_eq!(
            trace.when("n2", "hears n1: beat")[..38],
            ticks(10_000..390_000, 1_000)
        );
    }
    let none = "at = '105ms', for = '60ms', slow_link = { factor = 0 }";
    assert!(error("", &[none]).is_some());
}

/// Beats that n1 sends to n2 from 110ms to 190ms in bursts of five, with the same noise as a fault and as a property of all
/// links.
fn noisy(seed: u64, noise: &str) -> [(Trace, Vec<(u64, u64)>); 2] {
    let fault = format!("at = '105ms', for = '95ms', flaky_link = {{ from = 'n1', {noise} }}");
    let settings = format!("network.{noise}\noptions = {{ burst = 5 }}");
    let runs = [
        simulate(seed, "options = { burst = 5 }", &[&fault]),
        simulate(seed, &settings, &[]),
    ];
    runs.map(|trace| {
        let mut heard = trace.received("n2", "n1", "beat", 0..400_000);
        heard.retain(|(_, beat)| (51..=95).contains(beat));
        (trace, heard)
    })
}

/// The beats from 110ms to 190ms, five at each tick.
fn bursts() -> Vec<(u64, u64)> {
    let at = |beat: u64| (beat - 1) / 5 * 10_000 + 11_000;
    (51..=95).map(|beat| (at(beat), beat)).collect()
}

#[test]
fn smallest_noise_probability_has_no_visible_effect() {
    for kind in ["loss", "duplicate", "late_duplicate", "reorder", "corrupt"] {
        for (_, heard) in noisy(0, &format!("{kind} = 0.000001")) {
            assert_eq!(heard, bursts(), "{kind}");
        }
    }
}

#[test]
fn loss_of_one_drops_all_messages_until_fault_ends() {
    let [(trace, heard), (_, always)] = noisy(0, "loss = 1.0");
    assert_eq!((heard, always), (vec![], vec![]));
    assert_eq!(trace.count("n1", "-> n2, lost: beat", 0..400_000), 45);
    assert_eq!(
        trace.received("n2", "n1", "beat", 200_000..210_000).len(),
        5
    );
    assert_eq!(
        trace.received("n1", "n2", "beat", 105_000..200_000),
        bursts()
    );
}

#[test]
fn loss_of_half_drops_some_messages() {
    for (_, heard) in noisy(0, "loss = 0.5") {
        assert!((10..35).contains(&heard.len()), "{heard:?}");
    }
}

#[test]
fn duplicate_of_one_delivers_messages_twice() {
    for (_, heard) in noisy(0, "duplicate = 1.0") {
        let twice: Vec<u64> = (51..=95).flat_map(|beat| [beat, beat]).collect();
        let mut beats: Vec<u64> = heard.iter().map(|(_, beat)| *beat).collect();
        beats.sort_unstable();
        assert_eq!(beats, twice);
        for (at, beat) in bursts() {
            assert!(heard.contains(&(at, beat)) && heard.contains(&(at + 1_000, beat)));
        }
    }
}

#[test]
fn reorder_delays_messages_without_loss() {
    for seed in 0..4 {
        for (_, heard) in noisy(seed, "reorder = 1.0") {
            assert_eq!(heard.len(), 45);
            assert!(!heard.is_sorted_by_key(|(_, beat)| *beat), "{heard:?}");
            for (soonest, beat) in bursts() {
                let (at, _) = heard.iter().find(|(_, other)| *other == beat).unwrap();
                assert!((soonest..=soonest + 8_000).contains(at), "{beat} at {at}");
            }
        }
    }
}

#[test]
fn corrupt_message_is_dropped_by_receiver() {
    let [(trace, heard), (_, always)] = noisy(0, "corrupt = 1.0");
    assert_eq!((heard, always), (vec![], vec![]));
    let dropped = trace.when("n2", "drops a corrupt message from n1");
    // Five beats and a receipt at each tick.
    assert_eq!(dropped.len(), 9 * 6);
    let beats = |at: &&u64| **at % 10_000 == 1_000;
    assert_eq!(dropped.iter().filter(beats).count(), 45);
}

#[test]
fn swizzle_clogs_random_subset_and_releases_in_other_order() {
    let fault = "at = '105ms', for = '200ms', swizzle = ['n1', 'n2', 'n3']";
    let (mut sizes, mut orders) = (BTreeSet::new(), BTreeSet::new());
    for seed in 0..24 {
        let trace = simulate(seed, "nodes = 4", &[fault]);
        let victims: Vec<&str> = trace.faults()[0].1.split(' ').skip(1).collect();
        let begins = |victim: &str| trace.when("", &format!("FAULT swizzle {victim}"));
        let mut spans = Vec::new();
        for victim in &victims {
            assert!(["n1", "n2", "n3"].contains(victim), "{victims:?}");
            // The first line names all targets.
            let from = *begins(victim).last().unwrap();
            let [until] = trace.when("", &format!("HEAL swizzle {victim}"))[..] else {
                panic!("{victim} is not let go once");
            };
            assert!((105_000..=205_000).contains(&from), "{from}");
            assert!((205_000..=305_000).contains(&until), "{until}");
            spans.push((*victim, from, until));
        }
        let open = |node: &str, at: u64| {
            let held = |(victim, from, until): &(&str, u64, u64)| {
                *victim == node && (*from..*until).contains(&at)
            };
            !spans.iter().any(held)
        };
        for node in servers(4) {
            for peer in servers(4).iter().filter(|peer| **peer != node) {
                let heard = trace.received(&node, peer, "beat", 0..390_000);
                let beats: Vec<u64> = heard.iter().map(|(_, beat)| *beat).collect();
                assert_eq!(beats, (1..=38).collect::<Vec<u64>>(), "nothing is lost");
                for (at, _) in heard {
                    assert!(
                        open(&node, at - 1_000) && open(peer, at - 1_000),
                        "{node} {peer} {at}"
                    );
                }
            }
        }
        sizes.insert(victims.len());
        let mut let_go = spans.clone();
        spans.sort_by_key(|(_, from, _)| *from);
        let_go.sort_by_key(|(.., until)| *until);
        orders.insert(spans == let_go);
    }
    assert_eq!(sizes.into_iter().collect::<Vec<_>>(), [1, 2, 3]);
    assert_eq!(orders.len(), 2);
}

#[test]
fn flapping_fault_alternates_within_range() {
    let fault = "at = '105ms', for = '600ms', flap = '30ms..50ms', partition = ['n1', 'others']";
    let mut lengths = BTreeSet::new();
    for seed in 0..6 {
        let trace = simulate(seed, "duration = '900ms'", &[fault]);
        assert_eq!(
            trace.faults(),
            [(105_000, "partition n1 | n2 n3, flapping")]
        );
        let turns = trace
            .lines
            .iter()
            .filter(|line| line.text.contains("partition"));
        let turns: Vec<(u64, bool)> = turns
            .map(|line| (line.at, line.text.starts_with("FAULT")))
            .collect();
        for (number, two) in turns.windows(2).enumerate() {
            let ((from, on), (until, off)) = (two[0], two[1]);
            assert!(on != off);
            let least = if number + 2 == turns.len() { 0 } else { 30_000 };
            assert!((least..=50_000).contains(&(until - from)), "{turns:?}");
            lengths.insert(until - from);
            let heard = trace.received("n2", "n1", "beat", from + 1_000..until);
            assert_eq!(heard.is_empty(), on, "{from} {until}");
        }
        let (last, on) = turns[turns.len() - 1];
        assert!(!on && (655_000..=705_000).contains(&last), "{turns:?}");
        assert_eq!(trace.connectivity(3, 705_000..800_000), fully_connected(3));
    }
    assert!(lengths.len() > 10, "{lengths:?}");
}

#[test]
fn flap_rejects_less_than_1ms() {
    let fault = |flap: &str| format!("at = '1ms', for = '9ms', flap = '{flap}', pause = 'n1'");
    assert_eq!(error("", &[&fault("1ms")]), None);
    assert!(error("", &[&fault("999us")]).is_some());
}

/// Latency of each beat from n1 to n2, one at a time.
fn latencies(seed: u64, latency: &str) -> Vec<u64> {
    let options = "options = { interval = '100ms' }\nduration = '8s'\nnodes = 2";
    let trace = simulate(
        seed,
        &format!("{options}\nnetwork.latency = {latency}"),
        &[],
    );
    let heard = trace.received("n2", "n1", "beat", 0..7_900_000);
    heard.iter().map(|(at, beat)| at - beat * 100_000).collect()
}

#[test]
fn bimodal_latency_is_slow_with_given_probability() {
    let latency = |share| {
        format!("{{ bimodal = {{ normal = '1ms', slow = '5ms', slow_probability = {share} }} }}")
    };
    let slow = |share| {
        let all = latencies(0, &latency(share));
        assert!(
            all.iter().all(|span| [1_000, 5_000].contains(span)),
            "{all:?}"
        );
        all.iter().filter(|span| **span == 5_000).count()
    };
    assert_eq!((slow("0.0"), slow("1.0")), (0, 78));
    assert!((25..53).contains(&slow("0.5")));
}

#[test]
fn exponential_latency_has_minimum_and_mean() {
    let all = latencies(0, "{ exponential = { min = '2ms', mean = '1ms' } }");
    assert!(
        all.iter().all(|span| (2_000..=18_000).contains(span)),
        "{all:?}"
    );
    let average = all.iter().sum::<u64>() / all.len() as u64;
    assert!((2_700..3_400).contains(&average), "{average}");
    assert!(all.iter().any(|span| *span > 4_500) && all.iter().any(|span| *span < 2_200));
}

#[test]
fn wan_latency_is_base_plus_jitter() {
    let all = latencies(0, "{ wan = { base = '30ms', jitter = '2ms' } }");
    assert!(
        all.iter().all(|span| (30_000..=32_000).contains(span)),
        "{all:?}"
    );
    assert!(all.iter().any(|span| *span < 30_300) && all.iter().any(|span| *span > 31_700));
    assert!(
        latencies(0, "{ wan = { base = '30ms' } }")
            .iter()
            .all(|span| *span == 30_000)
    );
}

#[test]
fn latency_between_zones_overrides_default() {
    let head = "zones = { east = ['n1'], west = ['n2', 'n3'] }\n\
                network.between = { west-east = { wan = { base = '3ms' } } }";
    let trace = simulate(0, head, &[]);
    for (node, peer, takes) in [
        ("n1", "n2", 3_000),
        ("n2", "n1", 3_000),
        ("n3", "n1", 3_000),
        ("n2", "n3", 1_000),
        ("n3", "n2", 1_000),
    ] {
        let when = trace.when(node, &format!("hears {peer}: beat"));
        assert_eq!(
            when[..38],
            ticks(10_000..390_000, takes),
            "{peer} to {node}"
        );
    }
}
