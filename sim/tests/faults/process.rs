//! Faults of processes: crashes, pauses and slow processors.

use std::collections::BTreeSet;

use netsplit_testbed::world::runtime::Backend;

use super::trace::{Trace, error, read, servers, simulate};

const CRASHES: [&str; 4] = ["crash", "power_loss", "wipe", "corrupt_disk"];

/// Time of a node's first crash and restart.
fn down(trace: &Trace, node: &str) -> (u64, u64) {
    (
        trace.when(node, "goes down")[0],
        trace.when(node, "starts, incarnation 1")[0],
    )
}

#[test]
fn crashed_process_is_silent_until_restart() {
    for how in CRASHES {
        let trace = simulate(
            0,
            "",
            &[&format!("at = '105ms', for = '50ms', {how} = 'n1'")],
        );
        assert_eq!(down(&trace, "n1"), (105_000, 155_000), "{how}");
        assert_eq!(
            trace.received("n2", "n1", "beat", 105_000..166_000),
            [],
            "{how}"
        );
        assert_eq!(
            trace.received("n2", "n1", "beat", 0..167_000)[10..],
            [(166_000, 1001)]
        );
        assert_eq!(trace.count("n1", "hears", 105_000..155_000), 0, "{how}");
    }
}

#[test]
fn simultaneous_crashes_have_random_downtimes() {
    for how in CRASHES {
        let fault = format!("at = '105ms', for = '50ms..80ms', {how} = 'all'");
        for seed in 0..4 {
            let trace = simulate(seed, "nodes = 5", &[&fault]);
            let times: Vec<(u64, u64)> = servers(5).iter().map(|node| down(&trace, node)).collect();
            assert!(times.iter().all(|(from, _)| *from == 105_000));
            let restarts: BTreeSet<u64> = times.iter().map(|(_, until)| *until).collect();
            assert!(
                restarts
                    .iter()
                    .all(|until| (155_000..=185_000).contains(until))
            );
            assert_eq!(restarts.len(), 5, "{how}: {times:?}");
        }
    }
}

/// Records that a node recovers after a crash during a flush of 50ms. At 105ms record 1 is flushed, a flush has covered
/// records 2 to 6 for 45ms, and 7 to 10 wait.
fn recovered_after(seed: u64, how: &str) -> Vec<String> {
    let fault = format!("at = '105ms', for = '50ms', {how} = 'n1'");
    let trace = simulate(seed, "disk.flush = '50ms'", &[&fault]);
    trace.recovered("n1")[0].1.clone()
}

#[test]
fn crash_loses_any_suffix_of_unflushed_records() {
    for how in ["crash", "power_loss"] {
        let mut lengths = BTreeSet::new();
        for seed in 0..100 {
            let mut found = recovered_after(seed, how);
            let torn = found.pop_if(|last| last == "torn").is_some();
            let prefix: Vec<String> = (0..found.len()).map(|record| record.to_string()).collect();
            assert_eq!(found, prefix);
            assert!((2..=11).contains(&found.len()));
            assert!(!torn || found.len() < 11, "a complete tail is not torn");
            lengths.insert(found.len());
        }
        assert_eq!(
            lengths.into_iter().collect::<Vec<_>>(),
            (2..=11).collect::<Vec<_>>()
        );
    }
}

#[test]
fn wiped_process_restarts_with_empty_disk() {
    for seed in 0..8 {
        assert_eq!(recovered_after(seed, "wipe"), ["nothing"]);
    }
}

#[test]
fn corrupt_disk_has_one_random_unreadable_record() {
    let mut places = BTreeSet::new();
    for seed in 0..40 {
        let trace = simulate(
            seed,
            "",
            &["at = '105ms', for = '50ms', corrupt_disk = 'n1'"],
        );
        let found = trace.recovered("n1")[0].1.clone();
        let place = found.iter().position(|record| record == "rotten");
        let place = place.unwrap_or_else(|| panic!("{found:?}"));
        let expected = (0..=10).map(|record| {
            if record == place {
                "rotten".to_owned()
            } else {
                record.to_string()
            }
        });
        assert_eq!(found, expected.collect::<Vec<_>>());
        places.insert(place);
    }
    assert!(places.len() > 8, "{places:?}");
}

#[test]
fn clogged_messages_are_lost_with_host_but_not_with_process() {
    for (how, lost) in [("crash", false), ("wipe", false), ("power_loss", true)] {
        let faults = [
            "at = '105ms', for = '100ms', clog = { from = 'n1', to = 'n3' }".to_owned(),
            format!("at = '155ms', for = '100ms', {how} = 'n1'"),
        ];
        let trace = simulate(0, "", &[&faults[0], &faults[1]]);
        let released: Vec<(u64, u64)> = (11..=15).map(|beat| (206_000, beat)).collect();
        let expected = if lost { vec![] } else { released };
        assert_eq!(
            trace.received("n3", "n1", "beat", 105_000..260_000),
            expected,
            "{how}"
        );
        // Messages in flight to the host are not affected.
        assert_eq!(
            trace.received("n2", "n3", "beat", 0..390_000).len(),
            38,
            "{how}"
        );
    }
}

#[test]
fn rolling_restart_crashes_each_server_once_in_random_order() {
    let mut orders = BTreeSet::new();
    let cases = [
        ("", 0..=0),
        (", pause_between = '10ms..30ms'", 10_000..=30_000),
    ];
    for (gap, gaps) in cases {
        let fault = format!("at = '105ms', for = '20ms..40ms', rolling = {{ on = 'all'{gap} }}");
        for seed in 0..12 {
            let trace = simulate(seed, "nodes = 4", &[&fault]);
            let nodes = servers(4);
            let time = |node: &String| {
                assert_eq!(trace.when(node, "goes down").len(), 1);
                (down(&trace, node), node.clone())
            };
            let mut times: Vec<_> = nodes.iter().map(time).collect();
            times.sort();
            assert_eq!(times[0].0.0, 105_000);
            for ((from, until), _) in &times {
                assert!((20_000..=40_000).contains(&(until - from)), "{times:?}");
            }
            for two in times.windows(2) {
                let (one, next) = (two[0].0, two[1].0);
                assert!(
                    next.0 >= one.1 && gaps.contains(&(next.0 - one.1)),
                    "{times:?}"
                );
            }
            orders.insert(times.into_iter().map(|(_, node)| node).collect::<Vec<_>>());
        }
    }
    assert!(orders.len() > 8, "{orders:?}");
}

#[test]
fn crash_after_write_aborts_step_and_may_lose_record() {
    let fault = "at = '105ms', for = '50ms', crash_at = { on = 'n1', after = 'write' }";
    let mut tails = BTreeSet::new();
    for seed in 0..24 {
        let trace = simulate(seed, "", &[fault]);
        assert_eq!(down(&trace, "n1"), (110_000, 160_000));
        assert_eq!(
            trace.received("n2", "n1", "beat", 105_000..160_000),
            [(111_000, 11)]
        );
        assert_eq!(trace.count("n1", "wrote", 105_000..165_000), 0);
        assert_eq!(trace.received("n2", "n1", "kept", 105_000..165_000), []);
        tails.insert(trace.recovered("n1")[0].1[10..].join(" "));
        let sprung = "conditional crash between write and flush at n1";
        let log = [
            (105_000, sprung.to_owned()),
            (110_000, format!("{sprung}: condition met")),
        ];
        assert!(
            trace
                .faults()
                .iter()
                .copied()
                .eq(log.iter().map(|(at, text)| (*at, text.as_str())))
        );
    }
    assert_eq!(
        tails.into_iter().collect::<Vec<_>>(),
        ["10", "10 11", "10 torn"]
    );
}

#[test]
fn crash_after_flush_keeps_record_and_drops_dependent_messages() {
    let fault = "at = '105ms', for = '50ms', crash_at = { on = 'n1', after = 'flush' }";
    for seed in 0..8 {
        let trace = simulate(seed, "", &[fault]);
        assert_eq!(down(&trace, "n1"), (110_500, 160_500));
        assert_eq!(trace.count("n1", "wrote 11", 105_000..115_000), 1);
        assert_eq!(trace.received("n2", "n1", "kept", 105_000..165_000), []);
        assert_eq!(trace.recovered("n1")[0].1[10..], ["10", "11"]);
    }
}

#[test]
fn crash_before_nth_message_sends_the_earlier_ones() {
    // A beat is sent to n2 first, then to n3.
    for (nth, down_at, to_two, to_three) in
        [(1, 110_000, 0, 0), (2, 110_000, 1, 0), (3, 120_000, 1, 1)]
    {
        let fault = format!(
            "at = '105ms', for = '50ms', crash_at = {{ on = 'n1', before = 'beat', nth = {nth} }}"
        );
        let trace = simulate(0, "", &[&fault]);
        assert_eq!(down(&trace, "n1"), (down_at, down_at + 50_000));
        let heard = |node| {
            trace
                .received(node, "n1", "beat", 105_000..down_at + 50_000)
                .len()
        };
        assert_eq!((heard("n2"), heard("n3")), (to_two, to_three), "{nth}");
        let sent = |node: &str, to| trace.count(node, &format!("-> {to}: "), 0..500_000) as u64;
        let nodes = servers(3);
        let all = nodes
            .iter()
            .map(|node| sent(node, "n1") + sent(node, "n2") + sent(node, "n3"));
        assert_eq!(
            trace.run.messages,
            all.sum::<u64>(),
            "only what was sent is counted"
        );
    }
    for (nth, kept) in [
        ("", 0),
        (", nth = 1", 0),
        (", nth = 2", 1),
        (", nth = 4", 3),
    ] {
        let fault =
            format!("at = '105ms', for = '50ms', crash_at = {{ on = 'n1', before = 'kept'{nth} }}");
        let trace = simulate(0, "", &[&fault]);
        let down_at = 110_500 + kept * 10_000;
        assert_eq!(down(&trace, "n1").0, down_at);
        assert_eq!(
            trace
                .received("n2", "n1", "kept", 105_000..down_at + 50_000)
                .len() as u64,
            kept
        );
    }
    let none = "at = '105ms', for = '50ms', crash_at = { on = 'n1', before = 'kept', nth = 0 }";
    assert!(error("", &[none]).is_some());
}

#[test]
fn conditional_crash_triggers_for_each_target_separately() {
    let fault = "at = '105ms', for = '20ms..40ms', crash_at = { on = ['n1', 'n2'], before = 'kept', nth = 2 }";
    let faults = [fault, "at = '106ms', for = '7ms', stall_disk = 'n2'"];
    let trace = simulate(0, "", &faults);
    // On n2 the flush of 110ms ends at 113.5ms.
    assert_eq!(
        (down(&trace, "n1").0, down(&trace, "n2").0),
        (120_500, 120_500)
    );
    let trace = simulate(
        0,
        "",
        &[fault, "at = '106ms', for = '17ms', stall_disk = 'n2'"],
    );
    // One flush ends at 123.5ms, the next one directly after it.
    assert_eq!(
        (down(&trace, "n1").0, down(&trace, "n2").0),
        (120_500, 124_000)
    );
    assert!(trace.never("n3", "goes down"));
}

#[test]
fn conditional_crashes_at_same_point_trigger_together() {
    for point in ["after = 'write'", "after = 'flush'", "before = 'kept'"] {
        let faults = [
            format!("at = '103ms', for = '50ms', crash_at = {{ on = 'n1', {point} }}"),
            format!("at = '105ms', for = '80ms', crash_at = {{ on = 'n1', {point} }}"),
        ];
        let trace = simulate(0, "", &[&faults[0], &faults[1]]);
        assert_eq!(trace.unknown(), [] as [String; 0]);
        let (from, until) = down(&trace, "n1");
        assert_eq!(until - from, 80_000, "it is down for both");
        assert_eq!(trace.when("n1", "goes down").len(), 1);
    }
}

#[test]
fn conditional_crash_that_never_triggers_leaves_verdict_unknown() {
    let crash_at = |nth| {
        format!(
            "at = '105ms', for = '50ms', crash_at = {{ on = 'n1', before = 'kept', nth = {nth} }}"
        )
    };
    // Until the fault phase ends, n1 sends receipts 11 to 39, the last one at 390.5ms.
    assert_eq!(
        simulate(0, "", &[&crash_at(29)]).unknown(),
        [] as [String; 0]
    );
    let trace = simulate(0, "", &[&crash_at(30)]);
    assert_eq!(
        trace.unknown(),
        [
            "the [[fault]] in line 9 never took effect: no node came to the point at which it crashes"
        ]
    );
    assert!(trace.never("n1", "goes down"));
}

#[test]
fn paused_process_handles_pending_inputs_in_random_order() {
    let fault = "at = '105ms', for = '60ms', pause = 'n1'";
    let mut sorted = BTreeSet::new();
    for seed in 0..8 {
        let trace = simulate(seed, "", &[fault]);
        let events = |text| trace.count("n1", text, 105_000..165_000);
        assert_eq!((events("hears"), events("wrote"), events("-> ")), (0, 0, 0));
        let heard = trace.received("n1", "n2", "beat", 105_000..166_000);
        assert!(heard.iter().all(|(at, _)| *at == 165_000));
        let mut beats: Vec<u64> = heard.iter().map(|(_, beat)| *beat).collect();
        sorted.insert(beats.is_sorted());
        beats.sort_unstable();
        assert_eq!(beats, [11, 12, 13, 14, 15, 16], "nothing is lost");
        // The pending timer fires late, and the next one after the usual interval.
        let own = trace.received("n2", "n1", "beat", 105_000..190_000);
        assert_eq!(own, [(166_000, 11), (176_000, 12), (186_000, 13)]);
        assert!(trace.never("n1", "goes down"));
    }
    assert!(sorted.contains(&false));
}

#[test]
fn flush_of_paused_process_completes_and_messages_leave_on_resume() {
    let trace = simulate(0, "", &["at = '110200us', for = '50ms', pause = 'n1'"]);
    assert_eq!(
        trace.received("n2", "n1", "kept", 105_000..162_000),
        [(161_200, 11), (161_700, 12)]
    );
    let faults = [
        "at = '110200us', for = '50ms', pause = 'n1'",
        "at = '120ms', for = '50ms', crash = 'n1'",
    ];
    let trace = simulate(0, "", &faults);
    assert_eq!(trace.received("n2", "n1", "kept", 105_000..170_000), []);
    assert_eq!(
        trace.recovered("n1")[0].1.last().map(String::as_str),
        Some("11")
    );
}

/// Two nodes that need 1ms of processor time for each message.
const COSTLY: &str = "nodes = 2\ncpu.message = '1ms'";

#[test]
fn messages_occupy_processor_of_sender_and_receiver() {
    let trace = simulate(0, COSTLY, &[]);
    // The beat is sent until 11ms. The flush ends meanwhile, and the receipt is sent until 12ms. The peer's beat arrives at
    // 12ms, its receipt at 13ms.
    assert_eq!(trace.received("n2", "n1", "beat", 0..20_000), [(12_000, 1)]);
    assert_eq!(trace.received("n2", "n1", "kept", 0..20_000), [(13_000, 1)]);
    assert_eq!(trace.received("n1", "n2", "kept", 0..20_000), [(13_000, 1)]);
}

#[test]
fn processor_time_grows_with_message_size() {
    for (size, takes) in [(1024, 1_000), (1023, 999), (2048, 2_000), (512, 500)] {
        let head = format!(
            "nodes = 2\ncpu.kib = '1ms'\ndisk.flush = '5ms'\noptions = {{ size = {size} }}"
        );
        let trace = simulate(0, &head, &[]);
        assert_eq!(
            trace.received("n2", "n1", "beat", 0..20_000),
            [(11_000 + takes, 1)],
            "{size}"
        );
    }
}

#[test]
fn busy_processor_queues_messages_in_order() {
    let fault = "at = '105ms', for = '30ms', clog = { from = 'n1', message = 'beat' }";
    let trace = simulate(0, COSTLY, &[fault]);
    let released = trace.received("n2", "n1", "beat", 105_000..140_000);
    assert_eq!(released, [(136_000, 11), (137_000, 12), (138_000, 13)]);
}

#[test]
fn slow_cpu_multiplies_processing_time() {
    let slow = |factor| {
        format!("at = '105ms', for = '100ms', slow_cpu = {{ on = 'n1', factor = {factor} }}")
    };
    let trace = simulate(0, COSTLY, &[&slow(3)]);
    // The beat is sent until 113ms, the receipt until 116ms. Then the server handles the peer's beat, and at 119ms its
    // receipt.
    assert_eq!(
        trace.received("n2", "n1", "beat", 105_000..120_000),
        [(114_000, 11)]
    );
    assert_eq!(
        trace.received("n2", "n1", "kept", 105_000..120_000),
        [(117_000, 11)]
    );
    assert_eq!(
        trace.received("n1", "n2", "beat", 105_000..120_000),
        [(116_000, 11)]
    );
    assert_eq!(
        trace.received("n1", "n2", "kept", 105_000..120_000),
        [(119_000, 11)]
    );
    // The backlog remains, but each later beat takes the usual time.
    let sent = trace.when("n1", "wrote").into_iter().skip(25);
    let arrived = trace.when("n2", "<- n1: beat").into_iter().skip(25);
    assert!(
        sent.zip(arrived)
            .all(|(sent, arrived)| arrived == sent + 2_000)
    );
    let quick = simulate(0, COSTLY, &[&slow(1)]);
    assert_eq!(
        quick.received("n2", "n1", "kept", 105_000..120_000),
        [(113_000, 11)]
    );
    assert!(error(COSTLY, &[&slow(0)]).is_some());
}

#[test]
fn work_goes_on_at_full_speed_when_a_slow_cpu_ends() {
    let slow = |time: &str, factor: u32| {
        format!("at = '105ms', {time}, slow_cpu = {{ on = 'n1', factor = {factor} }}")
    };
    // The beat of 110ms takes 1ms of work, and 1ms on the link.
    let arrival = |faults: &[&str]| {
        simulate(0, COSTLY, faults).received("n2", "n1", "beat", 105_000..200_000)[0]
    };
    let half_done = slow("for = '10ms'", 10);
    assert_eq!(arrival(&[&half_done]), (116_500, 11));
    assert_eq!(
        arrival(&[&half_done, &slow("for = '50ms'", 2)]),
        (117_000, 11)
    );
    assert_eq!(arrival(&[&slow("for = '10ms'", u32::MAX)]), (117_000, 11));
    let flapping = slow("for = '50ms', flap = '10ms'", u32::MAX);
    assert_eq!(arrival(&[&flapping]), (117_000, 11));
}

#[test]
fn clog_releases_no_message_before_its_processor_has_sent_it() {
    let slow = "at = '105ms', for = '100ms', slow_cpu = { on = 'n1', factor = 10 }";
    let clog = "at = '109ms', for = '2ms', clog = { from = 'n1' }";
    let trace = simulate(0, COSTLY, &[slow, clog]);
    let (at, beat) = trace.received("n2", "n1", "beat", 105_000..200_000)[0];
    assert!(beat == 11 && at >= 121_000, "{beat} at {at}");
}

#[test]
fn slow_cpu_requires_processing_cost() {
    let slow = "at = '105ms', for = '100ms', slow_cpu = { on = 'n1', factor = 3 }";
    assert!(error("", &[slow]).is_some());
    assert_eq!(error("cpu.message = '1ns'", &[slow]), None);
    assert_eq!(error("cpu.kib = '1ns'", &[slow]), None);
    assert_eq!(error("machine = 'aws_m5_large'", &[slow]), None);
}

#[test]
fn rolling_restart_without_downtime_takes_one_server_at_a_time() {
    let fault = "at = '105ms', for = '0s', rolling = { on = 'all' }";
    let trace = simulate(0, "nodes = 3", &[fault]);
    let steps = ["goes down", "starts, incarnation 1"];
    let lines = trace.lines.iter();
    let order = lines.filter_map(|line| steps.iter().position(|step| line.text.contains(step)));
    assert_eq!(order.collect::<Vec<_>>(), [0, 1, 0, 1, 0, 1]);
}

#[test]
fn panic_before_the_first_or_after_the_last_step_is_a_violation() {
    for function in ["format", "gauges"] {
        let scenario = read(&format!("options.panics_in = '{function}'"), &[]);
        let run = scenario.unwrap().run(0, Backend::Default);
        assert_eq!(run.violations[0].broken, "no_panic");
        assert!(run.violations[0].text().contains(function));
    }
}
