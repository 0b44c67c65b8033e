//! Staleness and traffic at steady load.

use netsplit::{Span, Time};

use super::observer::{Setup, observe};

/// Variants of the protocol by name, as options. The introduction of the report describes them.
pub(crate) const VARIANTS: [(&str, &str); 3] = [
    (
        "documented",
        "relay = false\nrefill = false\nper_peer_progress = false\ndigests = false\nanti_entropy_interval = \"0s\"\n",
    ),
    ("hardened", ""),
    ("tuned", "interval = \"100ms\"\nbuffers = 256\n"),
];

/// Seconds in which nodes connect, before clients reach them.
const CONNECT: u64 = 3;
/// Further seconds until measurements count.
pub(crate) const WARM_UP: u64 = 3;
/// Seconds that count.
pub(crate) const WINDOW: u64 = 4;

/// Number of sessions.
pub(crate) const SESSIONS: u32 = 100_000;

/// The options of a variant.
pub(crate) fn options(variant: &str) -> &'static str {
    let found = VARIANTS.iter().find(|(name, _)| *name == variant);
    found.expect("the variant exists").1
}

/// A row of the table.
pub(crate) fn row(variant: &str, rate: u64, nodes: u64) -> String {
    let options = options(variant);
    let clients = (rate / 100).max(50);
    let (duration, capacity) = (CONNECT + WARM_UP + WINDOW, 2 * SESSIONS);
    let scenario = format!(
        r#"
        mode = "zone_sync"
        nodes = {nodes}
        seeds = "0..1"
        duration = "{duration}s"
        [options]
        unit = "1us"
        request_timeout = "1m"
        operation_timeout = "100ms"
        {options}
        [options.sticky]
        capacity = {capacity}
        [network]
        latency = "200us..500us"
        client_latency = "50us..100us"
        [workload]
        clients = {clients}
        rate = "{rate}/s"
        keys = {SESSIONS}
        value = "24B"
        mix = {{ visit = 1 }}
        [[fault]]
        at = "0s"
        for = "{CONNECT}s"
        partition = ["clients", "all"]
        "#
    );
    let setup = Setup {
        from: Time::ZERO + Span::secs(CONNECT + WARM_UP),
        records: 0,
        updates: (0, Time::NEVER),
    };
    let mut measured = observe(scenario, 0, setup);
    let [median, p99] = [50, 99].map(|percent| {
        let staleness = measured.percentile(percent);
        staleness.map_or("-".into(), |span| format!("{:.1} ms", span.as_millis_f64()))
    });
    let bytes = measured.bytes as f64 / (measured.requests * (nodes - 1)) as f64;
    let backlogs = measured.backlog.iter().flatten();
    let (first, last) = backlogs.fold((0, 0), |sum, node| (sum.0 + node.0, sum.1 + node.1));
    format!("| {variant} | {rate} | {nodes} | {median} | {p99} | {bytes:.1} | {first} | {last} |\n")
}
