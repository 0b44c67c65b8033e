//! Sentences that explain the terms of Adya's thesis, as Elle uses them: the names of anomalies, and the kinds of edges.

use std::fmt::Write as _;

use netsplit_checkers::Anomaly;

/// What an anomaly is, by its name without a suffix. Names that are plain words need no sentence.
const ANOMALIES: [(&str, &str); 8] = [
    (
        "G0",
        "A write cycle: transactions overwrite each other's writes, so the cycle has no rw or wr edge.",
    ),
    (
        "G1a",
        "An aborted read: a read shows a write that has failed.",
    ),
    (
        "G1b",
        "An intermediate read: a read shows a write that was not its transaction's last to that key.",
    ),
    (
        "G1c",
        "Circular information flow: transactions see each other's writes, so the cycle has no rw edge.",
    ),
    (
        "G-single-item",
        "A cycle with exactly one rw edge, such as read skew: a transaction misses a write of one that must come before it.",
    ),
    (
        "G-nonadjacent-item",
        "A cycle with several rw edges, no two in a row, such as a long fork: readers see writes in different orders.",
    ),
    (
        "G2-item",
        "A cycle with two rw edges in a row, such as write skew: transactions miss each other's writes.",
    ),
    (
        "OTV",
        "An observed transaction vanishes: a read shows one of its writes, and a later read of the same transaction misses one.",
    ),
];

/// What a suffix adds to the name of a cycle.
const SUFFIXES: [(&str, &str); 2] = [
    (
        "-process",
        " The cycle closes only with the order of a client's own transactions.",
    ),
    (
        "-realtime",
        " The cycle closes only with the order in real time.",
    ),
];

/// Why an edge puts one transaction before another.
const EDGES: [(&str, &str); 5] = [
    (
        "ww",
        "Write-write dependency: the second transaction wrote a later version of a key than the first.",
    ),
    (
        "wr",
        "Write-read dependency: the second transaction read a write of the first.",
    ),
    (
        "rw",
        "Read-write anti-dependency: the second transaction replaced a version that the first read.",
    ),
    (
        "process",
        "The second transaction is a later one of the same client.",
    ),
    (
        "realtime",
        "The second transaction began after the first had ended.",
    ),
];

fn meaning(name: &str) -> Option<String> {
    let mut suffixes = SUFFIXES.iter();
    let suffixed = suffixes.find_map(|(suffix, more)| Some((name.strip_suffix(suffix)?, *more)));
    let (stem, more) = suffixed.unwrap_or((name, ""));
    let (_, sentence) = ANOMALIES.iter().find(|(known, _)| *known == stem)?;
    Some(format!("{sentence}{more}"))
}

/// The terms of an anomaly and its cycle, each with its sentence.
pub(super) fn html(anomaly: &Anomaly) -> String {
    let is_used = |kind: &str| anomaly.cycle.iter().any(|edge| edge.kind == kind);
    let edges = EDGES.iter().filter(|(kind, _)| is_used(kind));
    let edges = edges.map(|(kind, sentence)| (*kind, (*sentence).to_owned()));
    let name = meaning(anomaly.name).map(|sentence| (anomaly.name, sentence));
    let mut rows = String::new();
    for (term, sentence) in name.into_iter().chain(edges) {
        let _ = writeln!(rows, "<dt>{term}</dt><dd>{sentence}</dd>");
    }
    match rows.is_empty() {
        true => rows,
        false => format!("<dl class=\"terms\">\n{rows}</dl>\n"),
    }
}
