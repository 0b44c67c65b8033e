//! Work on all cores, with the results in order.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use netsplit::SortedMap;
use netsplit_testbed::run::{Run, Runnable};
use netsplit_testbed::world::runtime::{self, Backend};

use crate::crew::Crew;

/// A run: index of the scenario, and seed.
pub type Job = (usize, u64);

/// Makes all runs on `threads` threads, and calls `done` after each. Results are in the order of `jobs`.
pub fn all(
    scenarios: &[Box<dyn Runnable>],
    jobs: &[Job],
    backend: Backend,
    threads: usize,
    done: impl Fn() + Sync,
) -> Vec<Run> {
    let mut runs = Vec::with_capacity(jobs.len());
    let make = |place: usize| {
        let (scenario, seed) = jobs[place];
        timed(|| (scenarios[scenario].run(seed, backend), ())).0
    };
    in_order(jobs.len(), threads, make, |run| {
        done();
        runs.push(run);
        ControlFlow::Continue(())
    });
    runs
}

/// Makes a run, with something that it has measured, and notes how long it took.
#[expect(
    clippy::disallowed_methods,
    reason = "a report says how long a run took, and nothing in the run depends on it"
)]
pub fn timed<T>(run: impl FnOnce() -> (Run, T)) -> (Run, T) {
    let begun = Instant::now();
    let (mut run, measured) = run();
    run.took = begun.elapsed();
    (run, measured)
}

/// Calls `work` for 0, 1 and so on, below `count`, on several threads, and hands the results to `take` in that order, until
/// it has enough.
///
/// Only results that are ready before their turn are kept: memory does not grow with `count`.
pub fn in_order<T: Send>(
    count: usize,
    threads: usize,
    work: impl Fn(usize) -> T + Sync,
    take: impl FnMut(T) -> ControlFlow<()> + Send,
) {
    in_order_until(&|| false, count, threads, work, take);
}

/// Returns true once the user wants the work to end.
pub type IsInterrupted<'a> = &'a (dyn Fn() -> bool + Sync);

/// The same as [`in_order`]. After an interruption no work begins, and `take` gets each result without waiting for earlier ones,
/// which may never come.
pub fn in_order_until<T: Send>(
    is_interrupted: IsInterrupted<'_>,
    count: usize,
    threads: usize,
    work: impl Fn(usize) -> T + Sync,
    take: impl FnMut(T) -> ControlFlow<()> + Send,
) {
    let (next, enough) = (AtomicUsize::new(0), AtomicBool::new(false));
    let results = Mutex::new(InOrder {
        ready: SortedMap::new(),
        taken: 0,
        take,
    });
    let worker = || {
        while !enough.load(Ordering::Relaxed) && !is_interrupted() {
            let place = next.fetch_add(1, Ordering::Relaxed);
            if place >= count {
                break;
            }
            let done = work(place);
            let mut results = results.lock().unwrap_or_else(PoisonError::into_inner);
            if results.put(place, done).is_break() {
                enough.store(true, Ordering::Relaxed);
            }
        }
    };
    let look = || {
        if is_interrupted() {
            results
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .flush();
        }
    };
    match Crew::work(threads.min(count), &worker) {
        true => look(),
        false => on_threads(threads.min(count), &worker, &look),
    }
}

/// Runs a worker on several threads at once, and calls `look` now and then, and after them. Not generic, so that threads are
/// compiled once.
fn on_threads(threads: usize, worker: &(dyn Fn() + Sync), look: &dyn Fn()) {
    thread::scope(|scope| {
        let (alive, all_ended) = mpsc::channel::<()>();
        for alive in std::iter::repeat_n(alive, threads) {
            let started = runtime::thread_builder().spawn_scoped(scope, move || {
                worker();
                drop(alive);
            });
            // A machine that is short of threads or memory still has this one.
            if started.is_err() {
                worker();
            }
        }
        while all_ended.recv_timeout(Duration::from_millis(20)) == Err(RecvTimeoutError::Timeout) {
            look();
        }
    });
    look();
}

/// Results that wait for their turn.
struct InOrder<T, F> {
    ready: SortedMap<usize, T>,
    taken: usize,
    take: F,
}

impl<T, F: FnMut(T) -> ControlFlow<()>> InOrder<T, F> {
    /// Hands over all results that wait.
    fn flush(&mut self) {
        let places: Vec<usize> = self.ready.keys().copied().collect();
        for done in places.iter().filter_map(|place| self.ready.remove(place)) {
            if self.taken == usize::MAX || (self.take)(done).is_break() {
                self.taken = usize::MAX;
            }
        }
    }

    fn put(&mut self, place: usize, done: T) -> ControlFlow<()> {
        self.ready.insert(place, done);
        while let Some(next) = self.ready.remove(&self.taken) {
            self.taken += 1;
            if (self.take)(next).is_break() {
                // Results of threads that are still running are dropped.
                self.taken = usize::MAX;
                return ControlFlow::Break(());
            }
        }
        ControlFlow::Continue(())
    }
}

#[cfg(test)]
mod tests {
    use std::ops::ControlFlow;

    use std::sync::atomic::{AtomicBool, Ordering};
    use std::sync::{Mutex, mpsc};

    use super::{in_order, in_order_until};

    #[test]
    fn interruption_hands_over_results_behind_an_endless_one() {
        let (is_interrupted, (release, released)) = (AtomicBool::new(false), mpsc::channel());
        let (released, mut taken) = (Mutex::new(released), Vec::new());
        let work = |place| {
            match place {
                0 => released.lock().unwrap().recv().unwrap(),
                _ => is_interrupted.store(true, Ordering::SeqCst),
            }
            place
        };
        in_order_until(
            &|| is_interrupted.load(Ordering::SeqCst),
            9,
            2,
            work,
            |place| {
                taken.push(place);
                release.send(()).unwrap();
                ControlFlow::Continue(())
            },
        );
        assert_eq!(taken, [1, 0]);
    }

    #[test]
    fn in_order_takes_results_in_order_until_it_has_enough() {
        for threads in [1, 2, 7] {
            let mut taken = Vec::new();
            in_order(
                1000,
                threads,
                |place| place * place,
                |square| {
                    taken.push(square);
                    if taken.len() == 100 {
                        ControlFlow::Break(())
                    } else {
                        ControlFlow::Continue(())
                    }
                },
            );
            let squares: Vec<usize> = (0..100).map(|n| n * n).collect();
            assert_eq!(taken, squares);
        }
    }
}
