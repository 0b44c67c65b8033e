//! Cycles of operations that poll each other's messages, alone or with real time.
//!
//! Real time is an interval order, so a cycle with several edges of it contains a cycle with one. That is a chain of polls which ends
//! before its first send begins. One pass in topological order finds it, by carrying the latest invocation along the chains.

use super::logs::Logs;
use super::{History, polled};
use crate::{Anomaly, Edge, Findings, Names};

/// An operation polled the message `value` of `key`, which `sender` sent.
#[derive(Clone, Copy)]
struct Dependency {
    sender: usize,
    poller: usize,
    key: u64,
    value: u64,
}

pub(super) fn check(history: &History, logs: &Logs, names: &dyn Names, findings: &mut Findings) {
    let mut outgoing = vec![Vec::new(); history.len()];
    let mut waiting = vec![0_usize; history.len()];
    for (poller, operation, _) in crate::util::done(history) {
        for (key, _, value) in polled(operation) {
            if let Some(sender) = logs.sender(key, value)
                && sender != poller
                && !history[sender].has_failed()
            {
                waiting[poller] += 1;
                outgoing[sender].push(Dependency {
                    sender,
                    poller,
                    key,
                    value,
                });
            }
        }
    }
    // For each operation, the latest invocation of all that it depends on, and the dependency that leads there.
    let mut latest: Vec<_> = history.iter().map(|it| (it.invoked, None)).collect();
    let mut ready: Vec<usize> = (0..history.len()).filter(|&it| waiting[it] == 0).collect();
    while let Some(sender) = ready.pop() {
        for &dependency in &outgoing[sender] {
            let poller = dependency.poller;
            if latest[sender].0 > latest[poller].0 {
                latest[poller] = (latest[sender].0, Some(dependency));
            }
            waiting[poller] -= 1;
            if waiting[poller] == 0 {
                ready.push(poller);
            }
        }
    }
    let is_early = |&it: &usize| latest[it].1.is_some() && latest[it].0 > history[it].returned;
    if let Some(last) = (0..history.len()).find(is_early) {
        let chain = std::iter::successors(latest[last].1, |it| latest[it.sender].1);
        let mut edges: Vec<Edge> = chain.map(|it| it.edge(names)).collect();
        edges.reverse();
        let first = edges.first().map_or(last, |it| it.from);
        let (early, late) = (names.operation(last), names.operation(first));
        edges.push(Edge {
            from: last,
            to: first,
            kind: "realtime",
            text: format!("{early} ended before {late} began"),
        });
        let text = format!(
            "expected {early} to depend only on sends that began before it ended, but it depends on {late}, which began later"
        );
        findings
            .anomalies
            .push(anomaly("G1c-realtime", text, edges));
    }
    let cycle = find_cycle(&outgoing, &waiting);
    if let Some(first) = cycle.first() {
        let text = format!(
            "expected an order in which each message is sent before it is polled, but {} is one of {} operations that poll \
             each other's messages",
            names.operation(first.sender),
            cycle.len()
        );
        let edges = cycle.iter().map(|it| it.edge(names)).collect();
        findings.anomalies.push(anomaly("G1c", text, edges));
    }
}

/// A cycle among the operations that are still waiting, or nothing. Each of them waits for another, so a walk backwards must repeat.
fn find_cycle(outgoing: &[Vec<Dependency>], waiting: &[usize]) -> Vec<Dependency> {
    let mut incoming = vec![None; waiting.len()];
    for &dependency in outgoing
        .iter()
        .flatten()
        .filter(|it| waiting[it.sender] > 0)
    {
        incoming[dependency.poller].get_or_insert(dependency);
    }
    let mut walk = Vec::new();
    let mut next = waiting.iter().position(|&it| it > 0);
    while let Some(dependency) = next.and_then(|it| incoming[it].take()) {
        walk.push(dependency);
        next = Some(dependency.sender);
    }
    let start = walk.iter().position(|it| Some(it.poller) == next);
    walk.drain(start.unwrap_or(0)..).rev().collect()
}

fn anomaly(name: &'static str, text: String, cycle: Vec<Edge>) -> Anomaly {
    let mut anomaly = Anomaly::new(name, text, cycle.iter().map(|it| it.from).collect());
    anomaly.cycle = cycle;
    anomaly
}

impl Dependency {
    fn edge(self, names: &dyn Names) -> Edge {
        Edge {
            from: self.sender,
            to: self.poller,
            kind: "wr",
            text: format!(
                "{} sent {} to key {}, and {} polled it",
                names.operation(self.sender),
                names.value(self.value),
                names.key(self.key),
                names.operation(self.poller)
            ),
        }
    }
}
