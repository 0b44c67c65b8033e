//! Segments of streams on faulty links.

use std::collections::BTreeSet;

use super::trace::{at_once, delayed, simulate, ticks};

/// Workload for long runs: one client that hardly ever asks.
const QUIET: &str = "workload = { clients = 1, rate = '1/min', mix = { ask = 1 } }";

/// Latency of each item from n1 to n2, one a minute.
fn travels(seed: u64, fault: &str) -> Vec<u64> {
    let head = format!("options = {{ interval = '60s' }}\nduration = '3000s'\n{QUIET}");
    let fault = format!("at = '1s', for = '1h', {fault}");
    let trace = simulate(seed, &head, &[&fault]);
    let got = trace.items("n2", "n1/1", 0..2_900_000_000);
    assert!(got.len() >= 48, "{got:?}");
    got.iter()
        .map(|(at, number)| at - number * 60_000_000)
        .collect()
}

#[test]
fn lost_or_corrupt_segment_is_delayed_by_exponential_backoff() {
    for noise in [
        "{ loss = 0.5 }",
        "{ corrupt = 0.5 }",
        "{ loss = 0.3, corrupt = 0.3 }",
    ] {
        let mut late = BTreeSet::new();
        for seed in 0..4 {
            late.extend(travels(seed, &format!("flaky_link = {noise}")));
        }
        // Timeouts are 200ms, 400ms and so on: the sum after this many losses in a row.
        let lost = |times: u32| 1_000 + 200_000 * (2_u64.pow(times) - 1);
        let expected: BTreeSet<u64> = (0..=20).map(lost).collect();
        assert!(late.is_subset(&expected), "{late:?}");
        assert!((0..5).all(|times| late.contains(&lost(times))), "{late:?}");
    }
}

#[test]
fn segments_pass_after_noise_ends() {
    // Item 11 is lost at 111ms and 311ms, and passes at the next attempt.
    for noise in ["loss", "corrupt"] {
        let fault = format!("at = '105ms', for = '300ms', flaky_link = {{ {noise} = 1.0 }}");
        let trace = simulate(0, "duration = '1s'", &[&fault]);
        let expected = delayed(11, 711_000, 990_000);
        assert_eq!(trace.items("n2", "n1/1", 0..990_000), expected);
    }
}

#[test]
fn duplicate_segment_is_delivered_once() {
    let travels = travels(0, "flaky_link = { duplicate = 1.0 }");
    assert!(travels.iter().all(|time| *time == 1_000), "{travels:?}");
}

#[test]
fn delayed_segment_is_not_overtaken() {
    let alone = travels(0, "flaky_link = { reorder = 1.0 }");
    assert!(alone.iter().all(|time| (1_000..=9_000).contains(time)));
    assert!(alone.iter().any(|time| *time > 6_000));
    let noise = "at = '5ms', for = '350ms', flaky_link = { reorder = 0.5, duplicate = 0.5 }";
    for seed in 0..20 {
        let trace = simulate(seed, "options = { interval = '1ms' }", &[noise]);
        let got = trace.items("n2", "n1/1", 0..380_000);
        assert!(got.windows(2).all(|two| two[0].1 + 1 == two[1].1));
        assert!(got.len() > 360, "seed {seed}");
    }
}

#[test]
fn lost_segment_blocks_later_ones() {
    let noise = "at = '5ms', for = '390ms', flaky_link = { loss = 0.1 }";
    let mut waited = 0;
    for seed in 0..20 {
        let trace = simulate(seed, "duration = '1s'", &[noise]);
        let got = trace.items("n2", "n1/1", 0..u64::MAX);
        let numbers: Vec<u64> = got.iter().map(|(_, number)| *number).collect();
        assert_eq!(numbers, (1..=got.len() as u64).collect::<Vec<_>>());
        // The lost item and the nineteen of the next 200ms arrive together.
        let together = |at: u64| got.iter().filter(|(other, _)| *other == at).count();
        waited += usize::from(got.iter().any(|(at, _)| together(*at) >= 20));
    }
    assert!(waited > 5, "{waited}");
}

#[test]
fn segment_sent_into_partition_is_retransmitted_with_backoff() {
    // Item 11 is sent at 110ms, and again at 310ms, 710ms and 1510ms.
    for (heals_after, through) in [
        ("200ms", 310_000),
        ("300ms", 710_000),
        ("605ms", 710_000),
        ("606ms", 1_510_000),
    ] {
        let cut = format!("at = '105ms', for = '{heals_after}', partition = ['n1', 'n2']");
        let trace = simulate(0, "duration = '2s'", &[&cut]);
        // Items that are pushed at this time follow the retransmitted ones.
        let expected = delayed(11, through + 1_000, 1_900_000);
        assert_eq!(trace.items("n2", "n1/1", 0..1_900_000), expected);
    }
}

#[test]
fn segment_lost_on_arrival_is_retransmitted_after_200ms() {
    let cut = "at = '110500us', for = '100ms', partition = ['n1', 'n2']";
    let trace = simulate(0, "", &[cut]);
    let expected = delayed(11, 312_000, 315_000);
    assert_eq!(trace.items("n2", "n1/1", 0..315_000), expected);
}

#[test]
fn retransmission_timeout_is_at_most_two_minutes() {
    let mut tries = vec![110_000_u64];
    let mut timeout = 200_000;
    while tries.len() < 20 {
        tries.push(tries[tries.len() - 1] + timeout);
        timeout = (2 * timeout).min(120_000_000);
    }
    for place in [9, 10, 11, 14] {
        let heals = tries[place] - 5_000 - 105_000;
        let cut = format!("at = '105ms', for = '{heals}us', partition = ['n1', 'n2']");
        let head = format!("duration = '1200s'\noptions = {{ until = '1s' }}\n{QUIET}");
        let trace = simulate(0, &head, &[&cut]);
        let got = trace.items("n2", "n1/1", 105_000..u64::MAX);
        assert_eq!(got[0], (tries[place] + 1_000, 11));
    }
}

#[test]
fn one_way_partition_blocks_items_one_way_and_credit_the_other() {
    let head = "options = { echo = true }\nnetwork.window = '1000B'";
    let cut = "at = '105ms', for = '200ms', partition_one_way = { from = 'n2', to = 'n1' }";
    let trace = simulate(0, head, &[cut]);
    // n1 got all credit for the first ten items, and pushes ten more.
    assert_eq!(
        trace.items("n2", "n1/1", 0..310_000),
        ticks(10_000..210_000, 1, 1_000)
    );
    assert_eq!(
        trace.items("n1", "n1/1", 0..310_000),
        ticks(10_000..110_000, 1, 1_000)
    );
    assert_eq!(
        trace.items("n1", "n1/1", 310_000..315_000),
        at_once(311_000, 11..21)
    );
}

#[test]
fn repeated_partitions_lose_duplicate_and_reorder_nothing() {
    let head = "nodes = 3\nduration = '4s'\n\
                options = { opens = 3, echo = true, interval = '3ms', until = '4s' }\n\
                network.window = '1MiB'";
    let flaps = "at = '50ms', for = '3900ms', flap = '1ms..300ms'";
    for seed in 0..20 {
        let faults = [
            format!("{flaps}, partition = ['n1', 'n2']"),
            format!("{flaps}, partition_one_way = {{ from = 'n2', to = 'n3' }}"),
            format!("{flaps}, clog = {{ from = 'n3', to = 'n1' }}"),
        ];
        // The test process asserts order and completeness.
        let trace = simulate(seed, head, &faults.each_ref().map(String::as_str));
        assert!(trace.last_item("n2", "n1/1") > 1000, "seed {seed}");
        assert_eq!((trace.closed("n1"), trace.closed("n2")), (vec![], vec![]));
    }
}

#[test]
fn clogged_segments_continue_when_clog_ends() {
    let clog = "at = '105ms', for = '100ms', clog = { from = 'n1', to = 'n2' }";
    let trace = simulate(0, "", &[clog]);
    let expected = delayed(11, 206_000, 390_000);
    assert_eq!(trace.items("n2", "n1/1", 0..390_000), expected);
}

#[test]
fn clog_releases_no_segment_before_its_processor_has_sent_it() {
    let slow = "at = '105ms', for = '100ms', slow_cpu = { on = 'n1', factor = 5000 }";
    let clog = "at = '109ms', for = '2ms', clog = { from = 'n1', to = 'n2' }";
    let trace = simulate(0, "cpu.message = '1us'", &[slow, clog]);
    let (at, item) = trace.items("n2", "n1/1", 105_000..200_000)[0];
    assert!(item == 11 && at >= 116_000, "{item} at {at}");
}

#[test]
fn clogged_segments_behind_segment_in_flight_continue_when_clog_ends() {
    // Item 8 is in flight for the whole fault. Only item 9 is clogged.
    let clog = "at = '115ms', for = '10ms', clog = { from = 'n1', to = 'n2' }";
    let trace = simulate(0, "network.latency = '20ms'", &[clog]);
    let got = trace.items("n2", "n1/1", 0..156_000);
    assert_eq!(
        got[got.len() - 3..],
        [(130_000, 8), (145_000, 9), (150_000, 10)]
    );
}

#[test]
fn faults_on_other_links_do_not_change_retransmission() {
    let cut = "at = '105ms', for = '300ms', partition = ['n1', 'n2']";
    let clogs = "at = '100ms', every = '7ms', for = '5ms', clog = { from = 'n3' }";
    let slow = "at = '100ms', every = '11ms', for = '5ms', slow_link = { from = 'n3', factor = 2 }";
    let head = "nodes = 3\nduration = '2s'";
    let alone = simulate(0, head, &[cut]).items("n2", "n1/1", 0..1_900_000);
    assert!(alone.contains(&(711_000, 11)), "{alone:?}");
    let beside = simulate(0, head, &[cut, clogs, slow]);
    assert_eq!(beside.items("n2", "n1/1", 0..1_900_000), alone);
}

#[test]
fn dropped_kind_blocks_stream_at_its_first_message() {
    // Item 15 is sent at 150ms, and again 200ms later.
    let drop = "at = '105ms', for = '100ms', drop = { message = 'fifth' }";
    let trace = simulate(0, "", &[drop]);
    let expected = delayed(15, 351_000, 355_000);
    assert_eq!(trace.items("n2", "n1/1", 0..355_000), expected);
}

#[test]
fn slow_link_delays_stream_without_reordering() {
    let slow = "at = '105ms', for = '10ms', slow_link = { from = 'n1', factor = 50 }";
    let trace = simulate(0, "", &[slow]);
    let expected = delayed(11, 160_000, 390_000);
    assert_eq!(trace.items("n2", "n1/1", 0..390_000), expected);
}

#[test]
fn streams_and_datagrams_share_bandwidth() {
    // One byte takes 1us, and a message has 1000 bytes with headers. The item is sent before the datagram.
    let head = "options = { words = true, size = 922 }\nnetwork.bandwidth = '8Mbit/s'";
    let trace = simulate(0, head, &[]);
    assert_eq!(
        trace.items("n2", "n1/1", 0..100_000),
        ticks(10_000..100_000, 1, 2_000)
    );
    let heard = trace.numbers("n2", "hears n1 ", 0..100_000);
    assert_eq!(heard, ticks(10_000..100_000, 1, 3_000));
}

#[test]
fn full_send_queue_delays_streams_and_drops_datagrams() {
    let head = "options = { words = true, size = 922, burst = 20, interval = '50ms' }\n\
                network.bandwidth = '8Mbit/s'\nnetwork.queue = '10KiB'\nnetwork.window = '1MiB'";
    let trace = simulate(0, head, &[]);
    let got = trace.items("n2", "n1/1", 0..100_000);
    let expected: Vec<(u64, u64)> = (1..=20).map(|n| (51_000 + 1_000 * n, n)).collect();
    assert_eq!(got, expected);
    assert_eq!(trace.numbers("n2", "hears n1 ", 0..300_000), []);
}
