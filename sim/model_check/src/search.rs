//! Breadth-first search through the states of a model, level by level, on several threads.
//!
//! A state is kept until it is expanded. Afterwards only its 64-bit fingerprint and that of its predecessor remain: 16
//! bytes, from which the trace is reconstructed by taking the same actions again.
//!
//! All threads finish a level before the next begins, so a trace is a shortest one for any number of threads.

use std::panic::resume_unwind;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;

use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use netsplit::InvariantViolation;
use netsplit::small_world::SmallWorld;

use super::interner::{SHARDS, digest, shard};
use super::model::Model;
use super::state::ModelState;
use super::{SearchLimits, SearchResult, Trace};

/// Number of states that a thread takes at a time: large enough that threads seldom contend, small enough that they
/// finish together.
const BATCH: usize = 256;

/// States of one level, in the order in which they were reached.
type Level<W> = Vec<Vec<ReachedState<W>>>;

/// State that is to be expanded.
struct ReachedState<W: SmallWorld> {
    state: ModelState<W>,
    fingerprint: u64,
}

struct Search<'a, W: SmallWorld> {
    model: &'a Model<W>,
    limits: SearchLimits,
    visited: Visited,
    generated: AtomicUsize,
    /// First state in which an invariant is violated.
    violation: OnceLock<ReachedState<W>>,
}

/// Searches until an invariant is violated, no state is left, or the limit is reached.
pub(super) fn run<W: SmallWorld>(model: &Model<W>, limits: SearchLimits) -> SearchResult {
    let search = Search {
        model,
        limits,
        visited: Visited::new(),
        generated: AtomicUsize::new(0),
        violation: OnceLock::new(),
    };
    let mut level = Level::new();
    let initial_state = model.initial_state();
    let root = digest(&initial_state);
    search.reach(initial_state, root, &mut level);
    let mut depth = 0;
    loop {
        level = search.expand(level);
        if level.is_empty() || search.is_over() {
            break;
        }
        depth += 1;
    }
    let generated = search.generated.load(Ordering::Relaxed);
    let violation = search.violation.get().map(|end| search.trace(end));
    let complete = violation.is_none() && generated < limits.states;
    SearchResult {
        generated,
        states: search.visited.len(),
        depth: violation
            .as_ref()
            .map_or(depth, |trace| trace.actions.len()),
        complete,
        events: model.events(),
        violation,
    }
}

impl<W: SmallWorld> Search<'_, W> {
    fn is_over(&self) -> bool {
        self.violation.get().is_some()
            || self.generated.load(Ordering::Relaxed) >= self.limits.states
    }

    /// Expands a level; returns the next one.
    fn expand(&self, level: Level<W>) -> Level<W> {
        let batches = Mutex::new(level.into_iter());
        let take = || lock(&batches).next();
        let work = || {
            let mut next = Level::new();
            while let Some(batch) = take() {
                for reached in batch {
                    if self.is_over() {
                        return next;
                    }
                    self.expand_state(&reached, &mut next);
                }
            }
            next
        };
        if self.limits.threads <= 1 {
            return work();
        }
        thread::scope(|scope| {
            let threads = 0..self.limits.threads;
            let threads: Vec<_> = threads.map(|_| scope.spawn(work)).collect();
            let levels = threads.into_iter().map(thread::ScopedJoinHandle::join);
            let levels = levels.map(|level| level.unwrap_or_else(|panic| resume_unwind(panic)));
            levels.flatten().collect()
        })
    }

    fn expand_state(&self, reached: &ReachedState<W>, next: &mut Level<W>) {
        for edge in self.model.edges(&reached.state) {
            if let Some(state) = self.model.successor(&reached.state, edge) {
                self.reach(state, reached.fingerprint, next);
            }
        }
    }

    /// Counts a state, and adds it to its level if it is new.
    fn reach(&self, state: ModelState<W>, predecessor: u64, level: &mut Level<W>) {
        self.generated.fetch_add(1, Ordering::Relaxed);
        let fingerprint = digest(&state);
        if !self.visited.insert(fingerprint, predecessor) {
            return;
        }
        let reached = ReachedState { state, fingerprint };
        if !reached.state.broken.is_empty() {
            // All violations on one level are equally far, so any of them will do.
            let _ = self.violation.set(reached);
            return;
        }
        match level.last_mut() {
            Some(batch) if batch.len() < BATCH => batch.push(reached),
            _ => {
                let mut batch = Vec::with_capacity(BATCH);
                batch.push(reached);
                level.push(batch);
            }
        }
    }

    /// Reconstructs the actions that lead to a state from the fingerprints of its predecessors.
    fn trace(&self, end: &ReachedState<W>) -> Trace {
        let mut path = vec![end.fingerprint];
        while let Some(predecessor) = self.visited.predecessor(path[path.len() - 1]) {
            path.push(predecessor);
        }
        let mut state = self.model.initial_state();
        let (mut actions, mut broken) = (Vec::new(), end.state.broken.clone());
        for fingerprint in path.iter().rev().skip(1) {
            let mut steps = self.model.edges(&state).filter_map(|edge| {
                let after = self.model.successor(&state, edge)?;
                (digest(&after) == *fingerprint).then_some((edge, after))
            });
            let Some((edge, after)) = steps.next() else {
                let evidence = "the trace ends early, since its next action gave another state when it was repeated; look for a `HashMap`, random numbers or static state";
                broken.push(InvariantViolation::new("deterministic", evidence.into()));
                break;
            };
            drop(steps);
            actions.push(self.model.describe(&state, edge));
            state = after;
        }
        Trace { actions, broken }
    }
}

/// Fingerprints of all visited states, each with that of its predecessor. The initial state is its own predecessor.
struct Visited {
    shards: [Mutex<HashTable<(u64, u64)>>; SHARDS],
}

impl Visited {
    fn new() -> Visited {
        Visited {
            shards: std::array::from_fn(|_| Mutex::new(HashTable::new())),
        }
    }

    /// Adds a state; returns false if it was visited before.
    fn insert(&self, fingerprint: u64, predecessor: u64) -> bool {
        let mut shard = lock(&self.shards[shard(fingerprint)]);
        let is_same = |(known, _): &(u64, u64)| *known == fingerprint;
        match shard.entry(fingerprint, is_same, |(known, _)| *known) {
            Entry::Occupied(_) => false,
            Entry::Vacant(place) => {
                place.insert((fingerprint, predecessor));
                true
            }
        }
    }

    /// Predecessor of a state; none for the initial state.
    fn predecessor(&self, fingerprint: u64) -> Option<u64> {
        let shard = lock(&self.shards[shard(fingerprint)]);
        let (_, predecessor) = shard.find(fingerprint, |(known, _)| *known == fingerprint)?;
        (*predecessor != fingerprint).then_some(*predecessor)
    }

    fn len(&self) -> usize {
        self.shards.iter().map(|shard| lock(shard).len()).sum()
    }
}

/// Locks a mutex. A panic ends the search, so no result depends on data behind a poisoned lock.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
