//! Atomic visibility for registers. A read that answers for a writer shows its value or a later one, which orders two commits.

use super::anomalies::Kind;
use super::cycles;
use super::explain::Words;
use super::graph::{Builder, Dependency, End, Link};
use super::report::Report;
use super::store::NONE;
use super::versions::Fact;
use super::visibility::{Demand, Demands, View, Visibility};
use super::writes::Writes;
use crate::Anomaly;

/// Why one transaction commits before another.
#[derive(Clone, Copy)]
enum Reason<'v> {
    /// The second has read a write of the first: the two steps.
    Read(u32, u32),
    Assumed(Fact),
    /// A reader of the second's value has seen the first.
    Demanded(Demand<'v>),
}

/// Checks the forbidden levels. Each of `reads` is a version, its reader, and the step that wrote the value.
pub(super) fn check(
    report: &mut Report,
    writes: &Writes,
    reads: &[(u32, End, u32)],
    assumed: &[Fact],
) {
    if report.is_convicted() || !report.forbidden.has(Kind::OTV) {
        return;
    }
    let words = report.words;
    let shown = Vec::from_iter(reads.iter().map(|it| it.2));
    let view = |(place, &(_, (reader, step), _)): (u32, &(u32, End, u32))| View {
        key: words.history.step(step).key(),
        reader,
        step,
        shown: place..place + 1,
    };
    let views = (0..).zip(reads).map(view).collect();
    let visibility = Visibility::new(report, writes, views, &shown);
    let mut known = Vec::new();
    for &(_, (reader, read), write) in reads.iter().filter(|it| it.2 != NONE) {
        known.push((
            words.history.owner(write),
            reader,
            Reason::Read(write, read),
        ));
    }
    for fact in assumed {
        let versions = [fact.earlier.version, fact.later.version];
        if versions.iter().all(|it| (*it as usize) < writes.len()) {
            let [from, to] = versions.map(|it| writes.get(it).transaction);
            known.push((from, to, Reason::Assumed(*fact)));
        }
    }
    visibility.check(report, |level, demands| {
        judge(words, &visibility, known.clone(), level, demands)
    });
}

/// The anomaly if a read of nil has a demand, or if the demands and these orders of commits have a cycle.
fn judge<'v>(
    words: Words,
    visibility: &Visibility,
    mut orders: Vec<(u32, u32, Reason<'v>)>,
    level: Kind,
    demands: Demands<'_, 'v>,
) -> Option<Anomaly> {
    let mut missed = None;
    demands(&mut |demand| match visibility.newest(demand.view) {
        Some(write) => {
            let author = words.history.owner(write);
            if author != demand.writer {
                orders.push((demand.writer, author, Reason::Demanded(demand)));
            }
        }
        None => _ = missed.get_or_insert(demand),
    });
    if let Some(demand) = missed {
        return Some(visibility.missed(level, demand));
    }
    let mut graph = Builder::new(words.history.len());
    for (number, (from, to, _)) in (0..).zip(&orders) {
        graph.add(Dependency::Ww, (*from, NONE), (*to, number));
    }
    let mut links = cycles::find_any(&graph.finish())?.links;
    let mut readers = Vec::new();
    for link in &mut links {
        match orders[link.effect as usize].2 {
            Reason::Read(write, read) => {
                *link = Link::new(Dependency::Wr, (link.from, write), (link.to, read));
            }
            Reason::Demanded(demand) => readers.push(demand.view.step),
            Reason::Assumed(_) => {}
        }
    }
    let mut anomaly = words.cycle(
        level,
        &links,
        &|link| match orders[link.effect as usize].2 {
            Reason::Demanded(demand) => explain(words, visibility, demand, link.to),
            Reason::Assumed(fact) => fact.reason(words),
            Reason::Read(..) => String::new(),
        },
    );
    let mut readers = words.indices(&readers);
    readers.retain(|it| !anomaly.operations.contains(it));
    anomaly.operations.extend(readers);
    Some(anomaly)
}

fn explain(words: Words, visibility: &Visibility, demand: Demand, author: u32) -> String {
    let sights = visibility.chain_of_reads(demand).into_iter();
    let sights = sights.map(|it| format!("{} from {}", words.step(it.effect), words.who(it.cause)));
    format!(
        "{}, and {}; so the value of {} is the later one, since {}",
        words.step(demand.write),
        Vec::from_iter(sights).join(", and "),
        words.transaction(author),
        words.step(demand.view.step)
    )
}
