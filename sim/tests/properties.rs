//! Property tests of Raft and zone_sync: random clusters under random faults.
#![cfg(feature = "modes")]

use netsplit_report::verdict::replay;
use netsplit_sim::modes;
use netsplit_testbed::run::Verdict;
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;
use proptest::prelude::*;

use crate::fault_lists;
use crate::full_size::quick_or_full;

/// Faults of Raft, which [`fault_lists::complete`] extends. WHOM is a target, FACTOR a number of two digits.
const RAFT_FAULTS: &[&str] = &[
    r#"partition = ["minority", "others"]"#,
    r#"partition = ["leader", "others"]"#,
    r#"partition = ["any_zone", "others"]"#,
    r#"partition = "one""#,
    r#"partition = "halves""#,
    r#"partition = "bridge""#,
    r#"partition = "majorities_ring""#,
    r#"partition_one_way = { from = "leader", to = "others" }"#,
    r#"partition_one_way = { from = "others", to = "leader" }"#,
    r#"drop = { message = "append" }"#,
    r#"drop = { message = "append_ok", to = "WHOM" }"#,
    r#"drop = { message = "vote" }"#,
    r#"clog = { from = "WHOM" }"#,
    r#"clog = { to = "WHOM", message = "append" }"#,
    r#"slow_link = { from = "WHOM", factor = FACTOR }"#,
    r#"flaky_link = { loss = 0.FACTOR, duplicate = 0.FACTOR, reorder = 0.FACTOR, corrupt = 0.FACTOR }"#,
    r#"swizzle = "all""#,
    r#"power_loss = "WHOM""#,
    r#"power_loss = "all""#,
    r#"power_loss = "any_zone""#,
    r#"rolling = { on = "all", pause_between = "FACTORms" }"#,
    r#"rolling = { on = "all", pause_between = "FACTORms", stop = true }"#,
    r#"crash_at = { on = "WHOM", after = "write" }"#,
    r#"crash_at = { on = "WHOM", after = "flush" }"#,
    r#"crash_at = { on = "WHOM", before = "append", nth = FACTOR }"#,
    r#"slow_cpu = { on = "WHOM", factor = FACTOR }"#,
    r#"slow_disk = { on = "WHOM", factor = FACTOR }"#,
    r#"step_clock = { on = "WHOM", by = "-FACTORs" }"#,
    r#"drop_queue = { on = "WHOM", queue = "reads" }"#,
];

/// Raft does not survive a lying fsync, and uses neither streams nor the name service.
const NOT_FOR_RAFT: [&str; 6] = [
    "lying_fsync",
    "reset_streams",
    "lose_reply",
    "stall_streams",
    "dns_remove",
    "dns_fault",
];

/// Targets.
const RAFT_WHOM: [&str; 7] = [
    "leader",
    "follower",
    "any",
    "n1",
    "minority",
    "all",
    "candidate",
];

/// Faults of zone_sync, which are extended likewise, without those of the name service. It survives all.
const ZONE_SYNC_FAULTS: &[&str] = &[
    r#"partition = ["minority", "others"]"#,
    r#"partition = ["any_zone", "others"]"#,
    r#"partition = ["n1", "n2"]"#,
    r#"partition = "one""#,
    r#"partition = "halves""#,
    r#"partition = "bridge""#,
    r#"partition = "majorities_ring""#,
    r#"partition_one_way = { from = "WHOM", to = "others" }"#,
    r#"partition_one_way = { from = "n2", to = "n1" }"#,
    r#"drop = { message = "live" }"#,
    r#"drop = { message = "snapshot", to = "WHOM" }"#,
    r#"drop = { message = "digest" }"#,
    r#"drop = { message = "want", from = "WHOM" }"#,
    r#"drop = { message = "keepalive" }"#,
    r#"clog = { from = "WHOM" }"#,
    r#"clog = { to = "WHOM", message = "live" }"#,
    r#"slow_link = { from = "WHOM", factor = FACTOR }"#,
    r#"flaky_link = { loss = 0.FACTOR, duplicate = 0.FACTOR, reorder = 0.FACTOR, corrupt = 0.FACTOR }"#,
    r#"swizzle = "all""#,
    r#"reset_streams = { from = "WHOM", to = "all" }"#,
    r#"stall_streams = { from = "WHOM", to = "all" }"#,
    r#"stall_streams = { from = "all", to = "WHOM", direction = "from" }"#,
    r#"stall_streams = { from = "all", to = "WHOM", direction = "to" }"#,
    r#"power_loss = "WHOM""#,
    r#"power_loss = "all""#,
    r#"power_loss = "any_zone""#,
    r#"rolling = { on = "all", pause_between = "FACTORms", stop = true }"#,
    r#"crash_at = { on = "WHOM", after = "write" }"#,
    r#"crash_at = { on = "WHOM", before = "live", nth = FACTOR }"#,
    r#"slow_cpu = { on = "WHOM", factor = FACTOR }"#,
    r#"slow_disk = { on = "WHOM", factor = FACTOR }"#,
    r#"step_clock = { on = "WHOM", by = "-FACTORs" }"#,
    r#"step_clock = { on = "WHOM", by = "FACTORs" }"#,
    r#"drop_queue = { on = "WHOM", queue = "kv", share = 0.FACTOR }"#,
    r#"drop_queue = { on = "WHOM", queue = "sessions" }"#,
];

/// Faults of the name service.
const NAME_FAULTS: [&str; 4] = [
    r#"dns_remove = "WHOM""#,
    r#"dns_fault = { on = "WHOM", answer = "never" }"#,
    r#"dns_fault = { on = "WHOM", answer = "stale" }"#,
    r#"dns_fault = { on = "all", answer = "nothing" }"#,
];

/// Targets.
const ZONE_SYNC_WHOM: [&str; 6] = ["any", "n1", "n2", "minority", "majority", "all"];

/// A repeated fault of this list with a random target, which starts before a time in milliseconds.
fn fault(
    faults: Vec<String>,
    targets: &'static [&'static str],
    until: u32,
) -> impl Strategy<Value = String> {
    let what = (
        prop::sample::select(faults),
        prop::sample::select(targets),
        // A step of the clock and offsets of up to 2s stay within the minute that zone_sync survives.
        10..56_u32,
    );
    let what = what.prop_map(|(what, targets, factor)| {
        what.replace("WHOM", targets)
            .replace("FACTOR", &factor.to_string())
    });
    let times = (0..until, 200..until * 3 / 4, 1..until / 2);
    (what, times).prop_map(|(what, (at, every, lasts))| {
        let until = 2 * every;
        let at_once = fault_lists::instant().contains(&fault_lists::key_of(&what));
        let lasts = if at_once {
            String::new()
        } else {
            format!("for = \"1ms..{lasts}ms\"\n")
        };
        format!("[[fault]]\nat = \"{at}ms\"\nevery = \"{every}ms..{until}ms\"\n{lasts}{what}\n")
    })
}

/// A Raft group of random size with random options, under random faults.
fn raft() -> impl Strategy<Value = String> {
    let sizes = (4..8_u32, 1..7_u32, 10..400_u32, 1..6_u32);
    let options = (1..2000_u32, 1..5_u32, prop::bool::ANY);
    let link_options = (1..40_u32, 1..20_u32, 0..5000_u32, 0..6_usize);
    let faults = fault_lists::complete(RAFT_FAULTS, &NOT_FOR_RAFT, "WHOM");
    (sizes, options, link_options, prop::collection::vec(fault(faults, &RAFT_WHOM, 4000), 0..5)).prop_map(
        |(
            (nodes, clients, rate, keys),
            (batch, window, check_quorum),
            (latency, flush, drift, kind),
            faults,
        )| {
            let (machine, heal) = [("gce_8_vcpu", "all"), ("aws_m5_large", "core")][kind % 2];
            let latency = [
                format!("\"1ms..{latency}ms\""),
                format!("{{ exponential = {{ min = \"1ms\", mean = \"{}ms\" }} }}", 1 + latency / 3),
                format!("{{ bimodal = {{ normal = \"1ms..2ms\", slow = \"{latency}ms\", share = 0.1 }} }}"),
            ][kind / 2]
                .clone();
            format!(
                "mode = \"raft\"\nnodes = {nodes}\nseeds = \"0..1\"\nduration = \"5s\"\n\
                 machine = \"{machine}\"\nheal = \"{heal}\"\nzones = 3\n\
                 [network]\nlatency = {latency}\n\
                 [disk]\nflush = \"100us..{flush}ms\"\n\
                 [clock]\noffset = \"1h\"\ndrift = \"{drift}ppm\"\n\
                 [options]\nbatch = {batch}\nwindow = {window}\ncheck_quorum = {check_quorum}\n\
                 [workload]\nclients = {clients}\nrate = \"{rate}/s\"\nkeys = {keys}\n\
                 mix = {{ put = 3, get = 2, cas = 2, delete = 1 }}\n{}",
                faults.concat()
            )
        },
    )
}

/// A zone_sync cluster of random size with random options, under random faults. Some have timings so short that the
/// checkers' time bounds apply to most of the run.
fn zone_sync() -> impl Strategy<Value = String> {
    let sizes = (4..7_u32, 1..9_u32, 1..80_u32, 1..25_u32);
    let timings = (100..1000_u32, 50..1000_u32, 200..3000_u32, 200..4000_u32);
    let buffers = (1..9_u32, 256..5000_u32, 2..20_u32, 1..30_u32);
    let lives = (3..60_u32, 1..10_u32, 2..20_u32, 1..30_u32);
    let world = (1..40_u32, 0..4_usize, 0..2000_u32, 0..500_u32);
    let mix = prop::collection::vec(0..4_u32, 8);
    let switches = (prop::bool::ANY, prop::bool::ANY);
    let faults = fault_lists::complete(
        ZONE_SYNC_FAULTS,
        &NAME_FAULTS.map(fault_lists::key_of),
        "WHOM",
    );
    let faults = prop_oneof![
        prop::collection::vec(fault(faults.clone(), &ZONE_SYNC_WHOM, 25_000), 0..5),
        prop::collection::vec(
            prop_oneof![
                fault(faults, &ZONE_SYNC_WHOM, 25_000),
                fault(
                    NAME_FAULTS.map(String::from).into(),
                    &ZONE_SYNC_WHOM,
                    25_000
                )
            ],
            0..5
        ),
    ];
    (sizes, timings, buffers, lives, world, mix, switches, faults).prop_map(
        |(
            (nodes, clients, rate, keys),
            (interval, retry, connect, timeout),
            (buffers, buffer_size, window, repair),
            (life, brief, limit, burst),
            (latency, kind, offset, drift),
            mix,
            (roam, names),
            faults,
        )| {
            let (machine, heal) = [("gce_8_vcpu", "all"), ("aws_m5_large", "core")][kind % 2];
            // A client that changes nodes would often ask servers outside the core, which the recovery timeout does not
            // cover.
            let roam = roam && heal == "all";
            let timeout = interval + timeout;
            let window = window * buffer_size;
            let faults = faults.concat();
            let has_dns_fault = faults.contains("dns_");
            let discovery = ["static", "names"][usize::from(names || has_dns_fault)];
            let kinds = [
                "get", "find", "put", "brief", "patch", "delete", "visit", "call",
            ];
            // At least one operation has a weight above zero.
            let weights = kinds.iter().zip(&mix);
            let weights: Vec<String> = weights
                .map(|(kind, weight)| format!("{kind} = {}", weight + u32::from(*kind == "get")))
                .collect();
            format!(
                "mode = \"zone_sync\"\nnodes = {nodes}\nseeds = \"0..1\"\nduration = \"30s\"\n\
                 machine = \"{machine}\"\nheal = \"{heal}\"\nzones = 3\n\
                 [network]\nlatency = \"1ms..{latency}ms\"\nwindow = \"{window}B\"\n\
                 [clock]\noffset = \"{offset}ms\"\ndrift = \"{drift}ppm\"\n\
                 [options]\ninterval = \"{interval}ms\"\nretry = \"{retry}ms\"\n\
                 connect_timeout = \"{connect}ms\"\ntimeout = \"{timeout}ms\"\n\
                 buffers = {buffers}\nbuffer_size = {buffer_size}\nanti_entropy_interval = \"{repair}s\"\n\
                 discovery = \"{discovery}\"\nvalid = \"{repair}s\"\nnew_node_per_request = {roam}\n\
                 [options.keyval]\nttl = \"{life}s\"\nshort_ttl = \"{brief}s\"\n\
                 [options.sticky]\nttl = \"60s\"\n\
                 [options.limit]\nttl = \"{life}s\"\nrate = {limit}\nburst = {burst}\n\
                 [workload]\nclients = {clients}\nrate = \"{rate}/s\"\nkeys = {keys}\n\
                 mix = {{ {} }}\n{faults}",
                weights.join(", ")
            )
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(quick_or_full(16, 100)))]

    #[test]
    fn raft_survives_any_fault_schedule(text in raft(), seed in 0_u64..1_000_000) {
        assert_safe(text, seed)?;
    }

    #[test]
    fn zone_sync_survives_any_fault_schedule(
        text in zone_sync(), seed in 0_u64..1_000_000
    ) {
        assert_safe(text, seed)?;
    }
}

fn assert_safe(text: String, seed: u64) -> Result<(), TestCaseError> {
    let source = Source::new("property.toml", text);
    let scenario = modes::read(&modes::SHIPPED, &source)
        .map_err(|problem| TestCaseError::fail(format!("{problem}\n{}", source.text)))?;
    let run = scenario.run(seed, Backend::Default);
    prop_assert!(
        run.verdict() != Verdict::Violated,
        "{:?}\n{}\n{}",
        run.violations,
        replay("netsplit", &source, seed, Backend::Default),
        source.text
    );
    Ok(())
}
