//! The calls in the order in which the search meets them.

use std::rc::Rc;

use netsplit::sorted::SharedSort;

use super::{Call, Effect, spend};
use crate::util::Map;

/// Unknown calls with the same effect.
pub(super) struct Pool<'a> {
    pub(super) effect: &'a Effect,
    /// Positions of their invocations, in ascending order.
    pub(super) invoked: Vec<u64>,
    /// Position after which they can explain no read.
    pub(super) useful_until: u64,
}

/// Calls, as pairs of one end of each, in ascending order, and of the least other end of it and all later ones.
#[derive(Default)]
struct Intervals(Vec<(u64, u64)>);

impl Intervals {
    fn finish(&mut self) {
        self.0.sort_unstable();
        let mut least = u64::MAX;
        for interval in self.0.iter_mut().rev() {
            least = least.min(interval.1);
            interval.1 = least;
        }
    }

    /// The least other end of the calls whose first end is at `position` or later.
    fn least_from(&self, position: u64) -> Option<u64> {
        let at = self.0.partition_point(|it| it.0 < position);
        Some(self.0.get(at)?.1)
    }
}

/// The calls, arranged for the search.
pub(super) struct Plan<'a> {
    /// The calls that were done, in the order of their responses. A rank is a place in this list.
    pub(super) done: Vec<(u64, &'a Call)>,
    /// For each rank, the ranks of the calls that are open at that response, in ascending order.
    pub(super) open: Vec<Vec<u32>>,
    pub(super) pools: Vec<Pool<'a>>,
    /// For each rank, the pools that have begun and are still useful.
    pub(super) live: Vec<Rc<[u32]>>,
    /// The reads, by register and value. Empty without pools.
    reads: Map<(usize, u32), Intervals>,
    /// The writes, by register.
    writes: Map<usize, Intervals>,
}

impl<'a> Plan<'a> {
    pub(super) fn new(calls: &'a [Call], budget: &mut u64) -> Option<Plan<'a>> {
        let mut done: Vec<_> = (calls.iter())
            .filter_map(|it| Some((it.returned?, it)))
            .collect();
        done.sort_by_number(|it| it.0);
        let mut open = vec![Vec::new(); done.len()];
        for (rank, (_, call)) in done.iter().enumerate() {
            let first = done.partition_point(|it| it.0 < call.invoked);
            spend(budget, rank + 1 - first)?;
            for list in &mut open[first..=rank] {
                list.push(rank as u32);
            }
        }
        let pools = pools(calls, &done);
        let (mut live, mut current, mut begun) = (Vec::new(), Rc::<[u32]>::from([]), 0);
        let mut first_end = u64::MAX;
        for &(now, _) in &done {
            let until = pools.partition_point(|it| it.invoked[0] <= now);
            if until > begun || first_end < now {
                let all = current.iter().copied().chain(begun as u32..until as u32);
                let end = |pool: u32| pools[pool as usize].useful_until;
                current = all.filter(|&it| end(it) >= now).collect();
                first_end = current.iter().map(|&it| end(it)).min().unwrap_or(u64::MAX);
                begun = until;
                spend(budget, current.len())?;
            }
            live.push(Rc::clone(&current));
        }
        let mut reads = Map::<_, Intervals>::default();
        let mut writes = Map::<_, Intervals>::default();
        for &(returned, call) in done.iter().filter(|_| !pools.is_empty()) {
            for &read in &call.effect.reads {
                reads
                    .entry(read)
                    .or_default()
                    .0
                    .push((returned, call.invoked));
            }
            for &(key, _) in &call.effect.writes {
                writes
                    .entry(key)
                    .or_default()
                    .0
                    .push((call.invoked, returned));
            }
        }
        (reads.values_mut().chain(writes.values_mut())).for_each(Intervals::finish);
        Some(Plan {
            reads,
            writes,
            done,
            open,
            pools,
            live,
        })
    }

    /// Whether a call that was done can read a change that `effect` makes to `state` before the response of rank `next`. It cannot if it
    /// begins only after a later write of that register has ended.
    pub(super) fn can_be_seen(&self, effect: &Effect, next: usize, state: &[u32]) -> bool {
        let now = self.done[next].0;
        let mut changes = effect.writes.iter().filter(|it| state[it.0] != it.1);
        changes.any(|write| {
            let read = self.reads.get(write).and_then(|it| it.least_from(now));
            let later = self.writes.get(&write.0);
            let overwritten = later.and_then(|it| it.least_from(now.saturating_add(1)));
            read.is_some_and(|began| overwritten.is_none_or(|ended| began <= ended))
        })
    }

    pub(super) fn effect(&self, rank: u32) -> &'a Effect {
        &self.done[rank as usize].1.effect
    }
}

/// Pools the unknown calls that write, in the order of their first invocations.
fn pools<'a>(calls: &'a [Call], done: &[(u64, &Call)]) -> Vec<Pool<'a>> {
    let mut last_reads = Map::default();
    for (returned, call) in done {
        last_reads.extend(call.effect.reads.iter().map(|&read| (read, *returned)));
    }
    let mut unknown: Vec<&Call> = calls.iter().filter(|it| it.returned.is_none()).collect();
    unknown.sort_by_number(|it| it.invoked);
    for call in &unknown {
        last_reads.extend(call.effect.reads.iter().map(|&read| (read, u64::MAX)));
    }
    let (mut pools, mut places) = (Vec::new(), Map::default());
    for call in unknown {
        let reads = call
            .effect
            .writes
            .iter()
            .filter_map(|it| last_reads.get(it));
        let Some(&useful_until) = reads.max() else {
            continue;
        };
        let place = *places.entry(&call.effect).or_insert(pools.len());
        if place == pools.len() {
            pools.push(Pool {
                effect: &call.effect,
                invoked: Vec::new(),
                useful_until,
            });
        }
        pools[place].invoked.push(call.invoked);
    }
    pools
}
