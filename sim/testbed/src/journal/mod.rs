//! The journal: what happens in a run, as values. The trace, `--why` and the timeline read it.
//!
//! The world and the code in its steps [`record`] an [`Observation`] for each thing that happens. Nothing is stored: the [`Observer`] of
//! the thread gets it at once, so a trace is complete even if the step never returns. An observation borrows its texts, which are
//! formatted only if the observer asks for them. An observer sees no type of a mode, and cannot change a run.
//!
//! The observer belongs to the thread and not to the world, because a real server or an async task writes from within its step,
//! where it cannot reach the world. A world without an observer skips the journal after the check of one flag.

mod observation;
mod point;

use std::cell::RefCell;
use std::sync::{Arc, Mutex, PoisonError};

pub use tracing::Level;
use tracing::dispatcher::{Dispatch, get_default, with_default};

pub use self::observation::{Fate, Loss, Message, MessageId, Observation, Observed};
pub(crate) use self::point::REPLY;
pub use self::point::{Reached, Verb};

thread_local! {
    static OBSERVER: RefCell<Option<SharedObserver>> = const { RefCell::new(None) };
}

/// A reader of the journal.
pub trait Observer: Send + 'static {
    /// Takes the next observation.
    fn observe(&mut self, observation: &Observation<'_>);

    /// How much the observer wants to know of real servers.
    fn detail(&self) -> Detail {
        Detail::World
    }

    /// Whether it wants [`Observed::Point`], of the runs that begin while it observes.
    fn wants_points(&self) -> bool {
        false
    }
}

impl<F: FnMut(&Observation<'_>) + Send + 'static> Observer for F {
    fn observe(&mut self, observation: &Observation<'_>) {
        self(observation);
    }
}

/// How much the journal says of real servers. Each value includes those before it, and makes their runs slower.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Detail {
    /// What the world sees of every process.
    World,
    /// Their logs, and what happens to their files. A server then runs from its start, since a recording has neither.
    Programs,
    /// All bytes of their messages, in place of the beginnings.
    Payloads,
}

/// An observer that the threads of a run share. Only one of them runs at a time.
#[derive(Clone)]
struct SharedObserver {
    detail: Detail,
    observer: Arc<Mutex<dyn Observer>>,
}

/// Lets an observer read the journal of the steps that `work` takes, and returns the result of `work` and the observer.
pub fn observe<O: Observer, R>(observer: O, work: impl FnOnce() -> R) -> (R, O) {
    let (detail, own) = (observer.detail(), Arc::new(Mutex::new(observer)));
    let observer = own.clone();
    let result = with_observer(Some(SharedObserver { detail, observer }), work);
    let own = Arc::into_inner(own).expect("the threads of `work` have ended");
    let observer = own.into_inner().unwrap_or_else(PoisonError::into_inner);
    (result, observer)
}

fn with_observer<R>(observer: Option<SharedObserver>, work: impl FnOnce() -> R) -> R {
    /// Puts the former observer back, also after a panic.
    struct Former(Option<SharedObserver>);

    impl Drop for Former {
        fn drop(&mut self) {
            OBSERVER.set(self.0.take());
        }
    }

    let _former = Former(OBSERVER.replace(observer));
    work()
}

/// Whether this thread has an observer that wants so much.
pub fn wants(detail: Detail) -> bool {
    let wants = |slot: &RefCell<Option<SharedObserver>>| {
        let slot = slot.try_borrow();
        slot.is_ok_and(|slot| slot.as_ref().is_some_and(|shared| shared.detail >= detail))
    };
    OBSERVER.try_with(wants).unwrap_or(false)
}

/// Whether this thread has an observer that wants points.
pub(crate) fn wants_points() -> bool {
    let shared = OBSERVER.with(|slot| slot.try_borrow().ok()?.clone());
    shared.is_some_and(|shared| {
        shared
            .observer
            .lock()
            .is_ok_and(|observer| observer.wants_points())
    })
}

/// Hands an observation to the observer of this thread, if there is one.
///
/// What the code under test logs while the observer formats one of its values is dropped. This function is never inlined, so that the
/// watcher of escapes can tell the system calls of an observer from those of the run.
#[inline(never)]
pub fn record(observation: &Observation<'_>) {
    let _ = OBSERVER.try_with(|slot| {
        if let Ok(Some(shared)) = slot.try_borrow_mut().as_deref() {
            let observer = shared.observer.lock();
            let mut observer = observer.unwrap_or_else(PoisonError::into_inner);
            observer.observe(observation);
        }
    });
}

/// The observer and the `tracing` subscriber of a thread. A run on another thread takes them along.
pub struct Listeners {
    observer: Option<SharedObserver>,
    subscriber: Dispatch,
}

impl Listeners {
    /// Those of this thread.
    pub fn of_this_thread() -> Listeners {
        Listeners {
            observer: OBSERVER.with_borrow(Clone::clone),
            subscriber: get_default(Dispatch::clone),
        }
    }

    /// No observer and no subscriber.
    pub(crate) fn none() -> Listeners {
        Listeners {
            observer: None,
            subscriber: Dispatch::none(),
        }
    }

    /// Makes them the listeners of this thread while it does `work`.
    pub fn during<R>(&self, work: impl FnOnce() -> R) -> R {
        let observer = self.observer.clone();
        with_default(&self.subscriber, || with_observer(observer, work))
    }
}
