//! Snapshot isolation for appends that nobody read.
//!
//! Two transactions that append to one key must not overlap. If no read shows their order, the graph has no edge between them, and
//! yet each order may close a forbidden cycle. So this module looks for a schedule: an order of all begins and commits that keeps the
//! edges, and in which such transactions exclude each other. Components can run one after another, so each is scheduled alone.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use netsplit::sorted::SharedSort;

use super::anomalies::Order;
use super::components::Components;
use super::cycles;
use super::graph::{Dependency, End, Graph};
use super::store::NONE;

/// Events and edges that the search may look at, besides four times the edges of the graph.
const BUDGET: usize = 2_000_000;

pub(super) enum Schedule {
    Found,
    /// The steps of the appends whose orders were tried. The first two are to one key.
    Impossible(Vec<u32>),
    /// The budget is spent.
    Undecided,
}

/// Looks for a schedule of a graph without forbidden cycles. Each of `rivals` lists the unread appends of a key, one for a transaction.
pub(super) fn schedule(graph: &Graph, order: Order, rivals: &[Vec<End>]) -> Schedule {
    let components = cycles::components(graph, order);
    let mut groups: BTreeMap<u32, Vec<Vec<End>>> = BTreeMap::new();
    for rivals in rivals {
        let mut rivals: Vec<End> = rivals
            .iter()
            .copied()
            .filter(|it| components.of(it.0) != NONE)
            .collect();
        rivals.sort_by_key(|it| components.of(it.0));
        for group in rivals
            .chunk_by(|a, b| components.joins(a.0, b.0))
            .filter(|it| it.len() > 1)
        {
            groups
                .entry(components.of(group[0].0))
                .or_default()
                .push(group.to_vec());
        }
    }
    let mut members: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for node in (0..graph.nodes()).filter(|it| groups.contains_key(&components.of(*it))) {
        members.entry(components.of(node)).or_default().push(node);
    }
    let mut problems: Vec<_> = members.into_values().zip(groups.into_values()).collect();
    problems.shared_sort_by_key(|it| it.0.len());
    let mut budget = BUDGET + 4 * graph.links.len();
    for (members, groups) in problems {
        match Events::new(graph, &components, order, &members, &groups).search(&mut budget) {
            Schedule::Found => {}
            other => return other,
        }
    }
    Schedule::Found
}

/// The events of one component. Its member `n` begins with event `2n`, and commits with `2n + 1`.
struct Events {
    successors: Vec<Vec<usize>>,
    /// For each member the keys that it must have to itself, each with its append.
    locks: Vec<Vec<(usize, u32)>>,
    keys: usize,
    size: usize,
}

/// A member, and its append.
type Rival = (usize, u32);

enum Run {
    Complete,
    /// The first member waits for a key that the second holds.
    Blocked(Rival, Rival),
    Cyclic,
}

impl Events {
    fn new(
        graph: &Graph,
        components: &Components,
        order: Order,
        members: &[u32],
        groups: &[Vec<End>],
    ) -> Events {
        let member = |node: u32| members.partition_point(|it| *it < node);
        let mut successors = vec![Vec::new(); 2 * members.len()];
        for (from, &node) in members.iter().enumerate() {
            let (begin, commit) = (2 * from, 2 * from + 1);
            if !graph.is_junction(node) {
                successors[begin].push(commit);
            }
            for hop in graph
                .hops(node)
                .iter()
                .filter(|it| it.is_within(order) && components.joins(node, it.to))
            {
                let to = 2 * member(hop.to);
                match hop.dependency {
                    Dependency::Rw => successors[begin].push(to + 1),
                    Dependency::Onward => {
                        successors[begin].push(to);
                        successors[commit].push(to + 1);
                    }
                    _ => successors[commit].push(to),
                }
            }
        }
        let mut locks = vec![Vec::new(); members.len()];
        for (key, group) in groups.iter().enumerate() {
            group
                .iter()
                .for_each(|it| locks[member(it.0)].push((key, it.1)));
        }
        let size = successors.iter().map(|it| it.len() + 1).sum();
        Events {
            successors,
            locks,
            keys: groups.len(),
            size,
        }
    }

    /// Where a greedy run is blocked, tries both orders of the two transactions.
    fn search(mut self, budget: &mut usize) -> Schedule {
        let mut choices: Vec<(usize, usize, bool)> = Vec::new();
        let mut tried = Vec::new();
        while *budget > 0 {
            let mut work = self.size;
            let run = self.run(&mut work);
            *budget = budget.saturating_sub(work);
            let (first, second, is_last) = match run {
                Run::Complete => return Schedule::Found,
                Run::Blocked(waiter, holder) => {
                    tried.extend([waiter.1, holder.1]);
                    (waiter.0, holder.0, false)
                }
                Run::Cyclic => loop {
                    let Some((first, second, is_last)) = choices.pop() else {
                        return Schedule::Impossible(tried);
                    };
                    self.successors[2 * first + 1].pop();
                    if !is_last {
                        break (second, first, true);
                    }
                },
            };
            self.successors[2 * first + 1].push(2 * second);
            choices.push((first, second, is_last));
        }
        Schedule::Undecided
    }

    /// Runs each event as soon as it can. One that takes keys runs only when no other can, the earliest first.
    fn run(&self, work: &mut usize) -> Run {
        let mut awaited = vec![0_u32; self.successors.len()];
        self.successors
            .iter()
            .flatten()
            .for_each(|it| awaited[*it] += 1);
        let rank = |event: usize| {
            Reverse((
                event.is_multiple_of(2) && !self.locks[event / 2].is_empty(),
                event,
            ))
        };
        let mut ready: BinaryHeap<_> = (0..awaited.len())
            .filter(|it| awaited[*it] == 0)
            .map(rank)
            .collect();
        let mut holders: Vec<Option<Rival>> = vec![None; self.keys];
        let mut waiters: Vec<Vec<Rival>> = vec![Vec::new(); self.keys];
        while let Some(Reverse((_, event))) = ready.pop() {
            *work += 1;
            let (member, locks) = (event / 2, &self.locks[event / 2]);
            if !event.is_multiple_of(2) {
                for &(key, _) in locks {
                    holders[key] = None;
                    ready.extend(waiters[key].drain(..).map(|it| rank(2 * it.0)));
                }
            } else if let Some(&(key, step)) = locks.iter().find(|it| holders[it.0].is_some()) {
                waiters[key].push((member, step));
                continue;
            } else {
                locks
                    .iter()
                    .for_each(|&(key, step)| holders[key] = Some((member, step)));
            }
            for &next in &self.successors[event] {
                awaited[next] -= 1;
                if awaited[next] == 0 {
                    ready.push(rank(next));
                }
            }
        }
        match waiters
            .iter()
            .zip(holders)
            .find_map(|(waiters, holder)| waiters.first().zip(holder))
        {
            Some((waiter, holder)) => Run::Blocked(*waiter, holder),
            None if awaited.iter().all(|it| *it == 0) => Run::Complete,
            None => Run::Cyclic,
        }
    }
}
