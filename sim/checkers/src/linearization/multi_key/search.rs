//! The best-first search through configurations.

use std::collections::BinaryHeap;
use std::rc::Rc;

use super::plan::Plan;
use super::{Call, Effect, Verdict, is_refuted, spend};
use crate::util::Map;

/// Steps that a configuration costs, beside its lists.
const STEPS_PER_CONFIGURATION: usize = 48;
/// How many responses the search goes back for another order before it spends an unknown call, which it may need later.
const PATIENCE: i64 = 8;
/// Steps without progress after which the search first tries easier problems.
const STALL: u64 = 1 << 16;

/// The rank and the effect of a call.
type Waiting<'a> = (u32, &'a Effect);

/// Where an order of calls has led.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Configuration {
    /// Rank of the first call that is not placed.
    next: u32,
    /// Higher ranks that are placed, in ascending order.
    placed: Vec<u32>,
    state: Vec<u32>,
}

/// The unknown calls that an order has used.
#[derive(Default)]
struct Used {
    /// Pairs of a pool and a count, in ascending order.
    counts: Vec<(u32, usize)>,
    total: i64,
}

impl Used {
    fn of(&self, pool: u32) -> usize {
        let found = self.counts.binary_search_by_key(&pool, |it| it.0);
        found.map_or(0, |at| self.counts[at].1)
    }
}

pub(super) struct Search<'a> {
    plan: &'a Plan<'a>,
    /// Whether an unknown call can be used only once.
    counts: bool,
    budget: &'a mut u64,
    /// Places in `found`, by their promise; among equals the latest comes first. Each is queued twice: to go on with a call that was
    /// done, and, with less promise, with an unknown one (`true`).
    queue: BinaryHeap<(i64, usize, bool)>,
    found: Vec<(Rc<Configuration>, Rc<Used>)>,
    seen: Map<Rc<Configuration>, Vec<Rc<Used>>>,
}

impl<'a> Search<'a> {
    pub(super) fn new(plan: &'a Plan<'a>, counts: bool, budget: &'a mut u64) -> Self {
        Search {
            plan,
            counts,
            budget,
            queue: BinaryHeap::new(),
            found: Vec::new(),
            seen: Map::default(),
        }
    }

    /// `None` if the budget is used up. With the `calls` of the plan, it tries easier problems when it stalls.
    pub(super) fn run(mut self, state: Vec<u32>, calls: Option<&[Call]>) -> Option<Verdict> {
        let registers = state.len();
        let (mut left_at_progress, mut stall) = (*self.budget, STALL);
        let start = Configuration {
            next: 0,
            placed: Vec::new(),
            state,
        };
        let mut furthest = Rc::new(start.clone());
        self.offer(start, Rc::default())?;
        while let Some((_, place, with_unknown)) = self.queue.pop() {
            let (at, used) = self.found[place].clone();
            if at.next as usize == self.plan.done.len() {
                return Some(Verdict::Linearizable);
            }
            if at.next > furthest.next {
                furthest = Rc::clone(&at);
                (left_at_progress, stall) = (*self.budget, STALL);
            }
            if let Some(calls) = calls
                && left_at_progress - *self.budget > stall
            {
                let mut share = stall.min(*self.budget);
                *self.budget -= share;
                let stuck = furthest.next as usize;
                let is_refuted = is_refuted(calls, self.plan, stuck, registers, &mut share);
                *self.budget += share;
                if is_refuted == Some(true) {
                    break;
                }
                stall = stall.saturating_mul(4);
            }
            // An order that has used less may have come here since.
            if self.seen[&at].iter().any(|it| Rc::ptr_eq(it, &used)) {
                let waiting = self.waiting(&at)?;
                if with_unknown {
                    self.place_unknown(&at, &used, &waiting)?;
                } else {
                    self.place_done(&at, &used, &waiting)?;
                }
            }
        }
        Some(Verdict::Stuck {
            index: self.plan.done[furthest.next as usize].1.index,
            state: furthest.state.clone(),
        })
    }

    /// The open calls that are not placed: of each effect, the first to end.
    fn waiting(&mut self, at: &Configuration) -> Option<Vec<Waiting<'a>>> {
        let (plan, next) = (self.plan, at.next as usize);
        let mut waiting: Vec<Waiting> = Vec::new();
        for &rank in &plan.open[next] {
            let effect = plan.effect(rank);
            spend(self.budget, effect.size() + waiting.len())?;
            if at.placed.binary_search(&rank).is_err() && waiting.iter().all(|it| it.1 != effect) {
                waiting.push((rank, effect));
            }
        }
        Some(waiting)
    }

    fn place_unknown(
        &mut self,
        at: &Configuration,
        used: &Used,
        waiting: &[Waiting],
    ) -> Option<()> {
        let (plan, next) = (self.plan, at.next as usize);
        let now = plan.done[next].0;
        for &number in plan.live[next].iter() {
            let pool = &plan.pools[number as usize];
            spend(self.budget, pool.effect.size() + waiting.len())?;
            let is_wanted = match pool.effect.writes[..] {
                [write] if pool.useful_until != u64::MAX && pool.effect.reads.is_empty() => {
                    waiting.iter().any(|it| it.1.reads.contains(&write))
                }
                _ => true,
            };
            if is_wanted
                && (pool.useful_until == u64::MAX || plan.can_be_seen(pool.effect, next, &at.state))
                && pool.effect.fits(&at.state)
                && (pool.effect.writes.iter()).any(|&(key, value)| at.state[key] != value)
                && (pool.invoked.get(used.of(number))).is_some_and(|&it| it <= now)
                && waiting.iter().all(|it| it.1 != pool.effect)
            {
                let used = self.with_use(used, number, now)?;
                self.offer(after(at, pool.effect), used)?;
            }
        }
        Some(())
    }

    fn place_done(
        &mut self,
        at: &Configuration,
        used: &Rc<Used>,
        waiting: &[Waiting],
    ) -> Option<()> {
        for &(rank, effect) in waiting.iter().rev() {
            if effect.fits(&at.state) {
                let mut successor = after(at, effect);
                place(&mut successor, rank);
                self.offer(successor, Rc::clone(used))?;
            }
        }
        Some(())
    }

    fn with_use(&mut self, used: &Used, pool: u32, now: u64) -> Option<Rc<Used>> {
        let mut counts = Vec::new();
        if self.counts {
            spend(self.budget, 4 * used.counts.len())?;
            let is_useful = |pool: u32| self.plan.pools[pool as usize].useful_until >= now;
            counts.extend((used.counts.iter()).filter(|it| it.0 != pool && is_useful(it.0)));
            let at = counts.partition_point(|it: &(u32, usize)| it.0 < pool);
            counts.insert(at, (pool, used.of(pool) + 1));
        }
        let total = used.total + 1;
        Some(Rc::new(Used { counts, total }))
    }

    /// Places the reads that fit, moves past the responses of placed calls, and queues the result unless it is no better than a known one.
    fn offer(&mut self, mut at: Configuration, used: Rc<Used>) -> Option<()> {
        let plan = self.plan;
        while let Some(open) = plan.open.get(at.next as usize) {
            spend(self.budget, open.len())?;
            for &rank in open {
                let effect = plan.effect(rank);
                if effect.writes.is_empty() && effect.fits(&at.state) {
                    place(&mut at, rank);
                }
            }
            if at.placed.first() != Some(&at.next) {
                break;
            }
            at.placed.remove(0);
            at.next += 1;
        }
        let size = at.state.len() + at.placed.len();
        let now = plan.done.get(at.next as usize).map_or(u64::MAX, |it| it.0);
        let is_within = |a: &Used, b: &Used| {
            (a.counts.iter()).all(|&(pool, count)| {
                count <= b.of(pool) || plan.pools[pool as usize].useful_until < now
            })
        };
        let at = Rc::new(at);
        let rivals = self.seen.entry(Rc::clone(&at)).or_default();
        spend(self.budget, size + rivals.len() * (1 + used.counts.len()))?;
        if rivals.iter().any(|it| is_within(it, &used)) {
            return Some(());
        }
        spend(self.budget, STEPS_PER_CONFIGURATION)?;
        rivals.retain(|it| !is_within(&used, it));
        rivals.push(Rc::clone(&used));
        let promise = i64::from(at.next) - PATIENCE * used.total;
        self.queue.push((promise, self.found.len(), false));
        if plan
            .live
            .get(at.next as usize)
            .is_some_and(|it| !it.is_empty())
        {
            self.queue
                .push((promise - PATIENCE, self.found.len(), true));
        }
        self.found.push((at, used));
        Some(())
    }
}

fn after(at: &Configuration, effect: &Effect) -> Configuration {
    let mut successor = at.clone();
    for &(key, value) in &effect.writes {
        successor.state[key] = value;
    }
    successor
}

fn place(at: &mut Configuration, rank: u32) {
    if let Err(place) = at.placed.binary_search(&rank) {
        at.placed.insert(place, rank);
    }
}
