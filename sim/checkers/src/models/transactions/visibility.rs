//! Atomic visibility: a transaction that sees one write of another sees all of them.
//!
//! The levels differ in which writers a read has to answer for (Biswas and Enea, OOPSLA 2019): those that an earlier read of its
//! transaction shows (`OTV`), those that any of its reads shows (`fractured-read`), or those too that they have seen in turn
//! (`causality-violation`). Each such writer of the read's key is a [`Demand`]. A list must then contain its appends. A register must
//! hold its value or a later one, and all these orders must fit one order of commits.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::ops::Range;

use super::anomalies::Kind;
use super::explain::Words;
use super::graph::{Builder, Dependency, Graph, Link};
use super::report::Report;
use super::store::{NONE, Transactions};
use super::writes::Writes;
use crate::Anomaly;

/// Nodes and edges that the search along chains of reads may look at, besides [`BUDGET_PER_READ`] for each read.
const BUDGET: usize = 20_000_000;
const BUDGET_PER_READ: usize = 64;
/// The cost of a demand, which may be stored.
const DEMAND_COST: usize = 16;

/// What a read of a committed transaction shows of other transactions.
pub(super) struct View {
    pub(super) key: u32,
    pub(super) reader: u32,
    pub(super) step: u32,
    /// Its writes in [`Visibility::shown`].
    pub(super) shown: Range<u32>,
}

/// A read, and a write to its key by a transaction that the reader has seen.
#[derive(Clone, Copy)]
pub(super) struct Demand<'v> {
    pub(super) view: &'v View,
    /// The writer, and the step of its last write to the key.
    pub(super) writer: u32,
    pub(super) write: u32,
    /// The step of a write, and that of the read which shows it; none if only a chain of reads leads from the writer to the reader.
    sight: Option<(u32, u32)>,
}

/// The demands of one level. It calls its argument for each.
pub(super) type Demands<'d, 'v> = &'d mut dyn FnMut(&mut dyn FnMut(Demand<'v>));

/// The reads of a history, with the writes that they show.
pub(super) struct Visibility<'a> {
    words: Words<'a>,
    /// In the order of their steps.
    views: Vec<View>,
    /// Steps that write, or [`NONE`]. Reads of one list share theirs.
    shown: &'a [u32],
    /// For each committed transaction and each key that it writes: the transaction, the key and the step of the last write. Sorted.
    last_writes: Vec<(u32, u32, u32)>,
}

impl<'a> Visibility<'a> {
    pub(super) fn new(
        report: &Report<'a>,
        writes: &Writes,
        mut views: Vec<View>,
        shown: &'a [u32],
    ) -> Visibility<'a> {
        let words = report.words;
        views.sort_unstable_by_key(|it| it.step);
        let all = (0..writes.len() as u32).map(|it| writes.get(it));
        let last = all.filter(|it| it.step == it.last && report.committed[it.transaction as usize]);
        let key = |step| words.history.step(step).key();
        let mut last_writes =
            Vec::from_iter(last.map(|it| (it.transaction, key(it.step), it.step)));
        last_writes.sort_unstable();
        Visibility {
            words,
            views,
            shown,
            last_writes,
        }
    }

    /// Reports the weakest forbidden level whose demands `judge` finds an anomaly in.
    pub(super) fn check<'v>(
        &'v self,
        report: &mut Report,
        judge: impl Fn(Kind, Demands<'_, 'v>) -> Option<Anomaly>,
    ) {
        let mut found = None;
        for level in [Kind::CAUSALITY, Kind::FRACTURED_READ, Kind::OTV] {
            if !report.forbidden.has(level) {
                continue;
            }
            let mut is_complete = true;
            let anomaly = judge(level, &mut |take| match level {
                Kind::CAUSALITY => is_complete = self.transitive_demands(take),
                _ => self.direct_demands(level == Kind::OTV, take),
            });
            match anomaly {
                Some(anomaly) => found = Some((anomaly, level)),
                None if is_complete => break,
                None => report.leave_unchecked("causality, since the chains of reads are too many"),
            }
        }
        if let Some((mut anomaly, level)) = found {
            // OTV is a special fractured read, and that is the better known name.
            if level == Kind::OTV && report.forbidden.has(Kind::FRACTURED_READ) {
                anomaly.name = Kind::FRACTURED_READ.name();
            }
            report.add_anomaly(anomaly, level);
        }
    }

    /// The step of the newest write that a read shows.
    pub(super) fn newest(&self, view: &View) -> Option<u32> {
        self.writes_in(view).next_back()
    }

    fn writes_in(&self, view: &View) -> impl DoubleEndedIterator<Item = u32> {
        let shown = &self.shown[view.shown.start as usize..view.shown.end as usize];
        shown.iter().copied().filter(|it| *it != NONE)
    }

    /// The anomaly of a read that lacks the write which is demanded of it.
    pub(super) fn missed(&self, level: Kind, demand: Demand) -> Anomaly {
        let (words, view) = (self.words, demand.view);
        let mut links = self.chain_of_reads(demand);
        let (reader, writer) = ((view.reader, view.step), (demand.writer, demand.write));
        links.push(Link::new(Dependency::Rw, reader, writer));
        words.cycle(level, &links, &|_| {
            let (read, write) = (words.step(view.step), words.step(demand.write));
            format!("{read}, although {write}")
        })
    }

    /// The wr edges by which the reader of a demand has seen its writer.
    pub(super) fn chain_of_reads(&self, demand: Demand) -> Vec<Link> {
        let (writer, reader) = (demand.writer, demand.view.reader);
        match demand.sight {
            Some((write, read)) => vec![Link::new(Dependency::Wr, (writer, write), (reader, read))],
            None => shortest_path(&self.graph(), writer, reader),
        }
    }

    /// The demands of the writers that a transaction's own reads show; `in_order`, only on its later reads.
    fn direct_demands<'v>(&'v self, in_order: bool, take: &mut dyn FnMut(Demand<'v>)) {
        let history = self.words.history;
        let mut seen_by = vec![NONE; history.len()];
        let transactions = self.views.chunk_by(|a, b| a.reader == b.reader);
        for views in transactions.filter(|it| it.len() > 1) {
            let mut by_key = Vec::from_iter(views);
            by_key.sort_by_key(|it| it.key);
            let sights = views.iter();
            for (seen, by) in sights.flat_map(|by| self.writes_in(by).map(move |it| (it, by))) {
                let writer = history.owner(seen);
                if std::mem::replace(&mut seen_by[writer as usize], by.reader) == by.reader {
                    continue;
                }
                let written = equal_range(&self.last_writes, writer, |it| it.0);
                let mut demand = |view: &'v View, write| {
                    if !in_order || view.step > by.step {
                        take(Demand {
                            view,
                            writer,
                            write,
                            sight: Some((seen, by.step)),
                        });
                    }
                };
                // Either may have all keys of the history, so the shorter is looked up in the longer.
                if written.len() <= by_key.len() {
                    for &(_, key, write) in written {
                        let reads = equal_range(&by_key, key, |it| it.key).iter();
                        reads.for_each(|view| demand(view, write));
                    }
                } else {
                    for view in &by_key {
                        let writes = equal_range(written, view.key, |it| it.1).iter();
                        writes.for_each(|it| demand(view, it.2));
                    }
                }
            }
        }
    }

    /// The demands of the writers from which a chain of reads leads to the reader. Returns false if the budget ends first.
    ///
    /// Each writer of a key is a bit, which travels along the edges as far as the key's last reader. Keys mostly live for a short time,
    /// so that is a small part of the graph.
    fn transitive_demands<'v>(&'v self, take: &mut dyn FnMut(Demand<'v>)) -> bool {
        let (graph, history) = (self.graph(), self.words.history);
        let (order, ranks) = topological_order(&graph);
        let rank = |node: u32| ranks[node as usize];
        let mut views = Vec::from_iter(self.views.iter().filter(|it| rank(it.reader) != NONE));
        views.sort_by_key(|it| (it.key, rank(it.reader)));
        let mut writers = self.last_writes.clone();
        writers.sort_unstable_by_key(|it| (it.1, rank(it.0)));
        let (mut masks, mut work) = (vec![0_u64; order.len()], 0);
        for views in views.chunk_by(|a, b| a.key == b.key) {
            let last = rank(views[views.len() - 1].reader);
            let writers = equal_range(&writers, views[0].key, |it| it.1);
            let writers = &writers[..writers.partition_point(|it| rank(it.0) < last)];
            for writers in writers.chunks(u64::BITS as usize) {
                let first = rank(writers[0].0);
                let mut own = writers.iter().enumerate().peekable();
                for place in first as usize..last as usize {
                    let bit = own.next_if(|it| it.1.0 == order[place]);
                    let mask = masks[place] | bit.map_or(0, |it| 1 << it.0);
                    let hops = graph.hops(order[place]);
                    for to in hops.iter().map(|it| rank(it.to)).filter(|it| *it <= last) {
                        masks[to as usize] |= mask;
                    }
                    work += 1 + hops.len();
                }
                let mask = |node: u32| masks[rank(node) as usize];
                for &view in &views[views.partition_point(|it| rank(it.reader) < first)..] {
                    // What the author of the newest write has seen is older than that write.
                    let older = self.newest(view).map_or(0, |it| mask(history.owner(it)));
                    let mut due = mask(view.reader) & !older;
                    work += 1 + DEMAND_COST * due.count_ones() as usize;
                    while due != 0 {
                        let (writer, _, write) = writers[due.trailing_zeros() as usize];
                        take(Demand {
                            view,
                            writer,
                            write,
                            sight: None,
                        });
                        due &= due - 1;
                    }
                }
                masks[first as usize..=last as usize].fill(0);
                if work > BUDGET + BUDGET_PER_READ * self.views.len() {
                    return false;
                }
            }
        }
        true
    }

    /// A wr edge from each write to each read that shows it.
    fn graph(&self) -> Graph {
        let history: &Transactions = self.words.history;
        let mut graph = Builder::new(history.len());
        let mut views = Vec::from_iter(self.views.iter().filter(|it| !it.shown.is_empty()));
        views.sort_by_key(|it| (it.shown.start, it.shown.end));
        for views in views.chunk_by(|a, b| a.shown.start == b.shown.start) {
            let longest = views[views.len() - 1];
            let readers = views.iter().map(|it| (it.reader, it.step));
            let junctions = (views.len() > 1).then(|| graph.chain(readers));
            for place in longest.shown.clone() {
                let write = self.shown[place as usize];
                let shorter = views.partition_point(|it| it.shown.end <= place) as u32;
                let to =
                    junctions.map_or((longest.reader, longest.step), |it| (it + shorter, NONE));
                if write != NONE {
                    graph.add(Dependency::Wr, (history.owner(write), write), to);
                }
            }
        }
        graph.finish()
    }
}

/// The items of a sorted slice that have this key.
fn equal_range<T>(sorted: &[T], wanted: u32, key: impl Fn(&T) -> u32) -> &[T] {
    let rest = &sorted[sorted.partition_point(|it| key(it) < wanted)..];
    &rest[..rest.partition_point(|it| key(it) == wanted)]
}

/// The nodes in an order that keeps the edges and stays close to that of the history, and the place of each in it. A node on or behind a
/// cycle has the place [`NONE`].
fn topological_order(graph: &Graph) -> (Vec<u32>, Vec<u32>) {
    let mut awaited = vec![0_u32; graph.nodes() as usize];
    for link in &graph.links {
        awaited[link.to as usize] += 1;
    }
    let priority = |node: u32| Reverse((!graph.is_junction(node), node));
    let roots = (0..graph.nodes()).filter(|it| awaited[*it as usize] == 0);
    let mut ready = BinaryHeap::from_iter(roots.map(priority));
    let (mut order, mut ranks) = (Vec::new(), vec![NONE; awaited.len()]);
    while let Some(Reverse((_, node))) = ready.pop() {
        ranks[node as usize] = order.len() as u32;
        order.push(node);
        for hop in graph.hops(node) {
            awaited[hop.to as usize] -= 1;
            if awaited[hop.to as usize] == 0 {
                ready.push(priority(hop.to));
            }
        }
    }
    (order, ranks)
}

/// The fewest edges between two transactions, those through junctions joined into one.
fn shortest_path(graph: &Graph, from: u32, to: u32) -> Vec<Link> {
    let mut reached_by = vec![NONE; graph.nodes() as usize];
    let mut queue = VecDeque::from([from]);
    while let Some(node) = queue.pop_front() {
        for hop in graph.hops(node) {
            if hop.to != from && reached_by[hop.to as usize] == NONE {
                reached_by[hop.to as usize] = hop.link;
                match graph.is_junction(hop.to) {
                    true => queue.push_front(hop.to),
                    false => queue.push_back(hop.to),
                }
            }
        }
    }
    let link_to = |node: u32| graph.links.get(reached_by[node as usize] as usize).copied();
    Link::joined(std::iter::successors(link_to(to), |it| link_to(it.from)))
}
