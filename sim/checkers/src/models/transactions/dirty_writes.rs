//! Cycles of writes to registers that need no assumption about the order of versions, and so convict at read uncommitted.
//!
//! They show where transactions see each other's writes while they run. Each is also a cycle of wr edges.

use super::anomalies::{Class, Kind, Order};
use super::cycles;
use super::graph::{Builder, Dependency, Link};
use super::report::Report;
use super::store::NONE;
use super::versions::Fact;
use super::writes::Writes;

/// Reports G0 if one of two lists of facts has a cycle.
///
/// In `overwritten`, a transaction wrote a key and then read another's value, which so has replaced its own. In `followed`, it read a
/// value and then wrote the key. A database may order these two as it likes, but a cycle within one key means that writes alternated.
pub(super) fn check(report: &mut Report, writes: &Writes, overwritten: &[Fact], followed: &[Fact]) {
    let words = report.words;
    let writer = |version: u32| writes.get(version).transaction;
    for (facts, is_by_key) in [(overwritten, false), (followed, true)] {
        let node = |version: u32| if is_by_key { version } else { writer(version) };
        let mut graph = Builder::new(if is_by_key {
            writes.len()
        } else {
            words.history.len()
        });
        for (number, fact) in facts
            .iter()
            .enumerate()
            .filter(|it| (it.1.earlier.version as usize) < writes.len())
        {
            graph.add(
                Dependency::Ww,
                (node(fact.earlier.version), NONE),
                (node(fact.later.version), number as u32),
            );
        }
        let Some(mut cycle) = cycles::find_any(&graph.finish()) else {
            continue;
        };
        for link in &mut cycle.links {
            let fact = facts[link.effect as usize];
            (link.from, link.to) = (writer(fact.earlier.version), writer(fact.later.version));
        }
        let explain = |link: Link| {
            let (from, to) = (words.transaction(link.from), words.transaction(link.to));
            format!(
                "{}, so {to} overwrote {from}",
                facts[link.effect as usize].reason(words)
            )
        };
        return report.add_cycle(&cycle, Kind::cycle(Class::G0, Order::None), &explain);
    }
}
