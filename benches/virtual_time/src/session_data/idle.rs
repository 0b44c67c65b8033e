//! Traffic between servers while no client changes anything.

use netsplit::{Span, Time};
use netsplit_testbed::world::Traffic;

use super::observer::observe;

/// Seconds until clients are cut off.
const CLIENTS: u64 = 90;
/// Seconds until traffic counts. By then the servers have processed the clients' last changes.
const START: u64 = 110;
/// Seconds that count.
const WINDOW: u64 = 60;

/// Purposes of messages, each with its kinds of messages.
const PURPOSES: [(&str, &[&str]); 3] = [
    (
        "comparisons",
        &[
            "compare",
            "compared",
            "digests",
            "differing",
            "summaries",
            "publishers",
            "outdated",
        ],
    ),
    (
        "versions",
        &["scan", "scanned", "slot_versions", "newer_slots"],
    ),
    (
        "heartbeats",
        &[
            "hello",
            "ping",
            "pong",
            "heartbeat",
            "heartbeat_ack",
            "leader",
            "table_changed",
            "lock",
        ],
    ),
];

/// Two rows for a number of session servers: with one digest for all slots (`digest_first`), and without.
pub(crate) fn rows(sessions: u32) -> String {
    let [one_digest, every_slot] = [true, false].map(|is_first| traffic(sessions, is_first));
    // Heartbeats are the same in both.
    let messages = |traffic: &[Traffic]| (traffic[0].messages + traffic[1].messages) as f64;
    let ratio = messages(&every_slot) / messages(&one_digest);
    assert!(
        ratio >= 10.0,
        "one digest saves too little for {sessions} session servers: {ratio} times fewer messages, 10 expected"
    );
    let row = |name: &str, traffic: &[Traffic]| {
        let per_second = |sum: u64| sum as f64 / WINDOW as f64;
        let columns = traffic.iter().map(|sum| {
            let (messages, bytes) = (per_second(sum.messages), per_second(sum.bytes));
            format!(" {messages:.0} | {:.1} |", bytes / 1000.0)
        });
        format!("| {sessions} | {name} |{}\n", columns.collect::<String>())
    };
    row("one sum first", &one_digest) + &row("every slot", &every_slot)
}

/// Traffic by purpose.
fn traffic(sessions: u32, digest_first: bool) -> Vec<Traffic> {
    let duration = START + WINDOW;
    let scenario = format!(
        r#"
        mode = "session_data"
        nodes = {{ session = {sessions}, data = 20, meta = 3 }}
        seeds = "0..1"
        duration = "{duration}s"
        [options.rules]
        digest_first = {digest_first}
        [workload]
        clients = {}
        rate = "{}/s"
        keys = 2560
        mix = {{ publish = 1, look = 1 }}
        [[fault]]
        at = "{CLIENTS}s"
        for = "{duration}s"
        drop = {{ from = "clients", message = "register" }}
        "#,
        sessions * 10,
        sessions * 10 * 4 / 5
    );
    let observer = observe(scenario, Some(Time::ZERO + Span::secs(START)));
    for kind in observer.between_servers.keys() {
        assert!(
            PURPOSES.iter().any(|(_, kinds)| kinds.contains(kind)),
            "`{kind}` is sent although nothing changes"
        );
    }
    let sum = |kinds: &[&str]| {
        let matching = observer.between_servers.iter();
        let matching = matching.filter(|(kind, _)| kinds.contains(kind));
        matching.fold(Traffic::default(), |sum, (_, kind)| Traffic {
            messages: sum.messages + kind.messages,
            bytes: sum.bytes + kind.bytes,
        })
    };
    PURPOSES.iter().map(|(_, kinds)| sum(kinds)).collect()
}
