//! Thread-local context of the running process, which holds the state of its sockets, files, timers and tasks.
//!
//! Handles hold ids only, and look their state up here. So they are `Send`, as tokio's are, though everything runs on one
//! thread; and a crash drops all state at once, whatever handles are still held.

use std::any::Any;
use std::cell::RefCell;
use std::rc::Rc;
use std::task::Waker;

use netsplit::{NodeId, Now, Time};

use crate::class::Hosts;
use crate::executor::Executor;
use crate::fs::disk::Disk;
use crate::members::Members;
use crate::net::network::Network;
use crate::reports::Reports;
use crate::splitmix::Random;
use crate::timers::Timers;

thread_local! {
    static CURRENT: RefCell<Option<Rc<Context>>> = const { RefCell::new(None) };
}

/// Tasks of a process, and what the operating system does for it.
pub(crate) struct Context {
    pub(crate) executor: Executor,
    pub(crate) system: RefCell<System>,
    /// State for the checks of the service.
    pub(crate) exposed: RefCell<Option<Rc<dyn Any>>>,
    pub(crate) members: RefCell<Option<Rc<Members>>>,
    pub(crate) reports: RefCell<Reports>,
    pub(crate) me: NodeId,
    pub(crate) hosts: Rc<Hosts>,
    /// State that the processes of the run share.
    pub(crate) shared: Option<Rc<dyn Any>>,
    /// The `Operations` of a server, until it takes them.
    pub(crate) operations: RefCell<Option<Box<dyn Any>>>,
}

/// Simulated operating system of a process: clock, timers, network, disk and signals.
pub(crate) struct System {
    pub(crate) now: Now,
    pub(crate) random: Random,
    pub(crate) timers: Timers,
    pub(crate) network: Network,
    pub(crate) disk: Disk,
    /// SIGTERM, SIGINT and SIGHUP.
    pub(crate) signals: [SignalState; 3],
}

/// State of a signal.
#[derive(Default)]
pub(crate) struct SignalState {
    /// Number of requests so far.
    pub(crate) requests: u64,
    /// Whether the process has ever listened. Otherwise the signal ends it, as is its default action.
    pub(crate) is_handled: bool,
    pub(crate) waiting: Vec<Waker>,
}

impl System {
    pub(crate) fn new(network: Network, now: Now, random: Random) -> System {
        System {
            now,
            random,
            timers: Timers::default(),
            network,
            disk: Disk::default(),
            signals: Default::default(),
        }
    }

    /// Delivers SIGTERM if it has a handler, or else SIGINT; returns false if neither has one.
    pub(crate) fn request_stop(&mut self) -> bool {
        let Some(signal) = self.signals[..2].iter_mut().find(|it| it.is_handled) else {
            return false;
        };
        signal.requests += 1;
        signal.waiting.drain(..).for_each(Waker::wake);
        true
    }

    /// Monotonic time.
    pub(crate) fn time(&self) -> Time {
        self.now.mono
    }
}

/// Handle that makes a process the current one. It is swapped with the thread-local handle, so that a step changes no
/// reference count.
pub(crate) struct Entry(Option<Rc<Context>>);

impl Entry {
    pub(crate) fn new(context: &Rc<Context>) -> Entry {
        Entry(Some(Rc::clone(context)))
    }

    /// Makes the process the current one until the result is dropped.
    #[inline]
    pub(crate) fn enter(&mut self) -> Entered<'_> {
        self.swap();
        Entered(self)
    }

    #[inline]
    fn swap(&mut self) {
        CURRENT.with_borrow_mut(|current| std::mem::swap(current, &mut self.0));
    }
}

/// Guard that keeps a process current until it is dropped.
pub(crate) struct Entered<'a>(&'a mut Entry);

impl Drop for Entered<'_> {
    #[inline]
    fn drop(&mut self) {
        self.0.swap();
    }
}

/// The current process, if there is one.
pub(crate) fn current() -> Option<Rc<Context>> {
    CURRENT.with_borrow(Clone::clone)
}

/// Calls the system of the current process; `None` without one.
///
/// `call` must not run code of the guest, which could call the system again.
#[inline]
pub(crate) fn try_system<R>(call: impl FnOnce(&mut System) -> R) -> Option<R> {
    CURRENT.with_borrow(|context| {
        let context = context.as_ref()?;
        context.executor.count_call();
        Some(call(&mut context.system.borrow_mut()))
    })
}

/// Calls the system of the current process.
///
/// # Panics
/// If there is no current process.
#[track_caller]
#[inline]
pub(crate) fn system<R>(call: impl FnOnce(&mut System) -> R) -> R {
    try_system(call).expect(NO_PROCESS)
}

/// Whether the seed delays a write to a socket. `waker` is woken for another attempt then.
#[inline]
pub(crate) fn is_write_delayed(waker: &Waker) -> bool {
    let is_delayed = CURRENT.with_borrow(|context| {
        context.as_ref().is_some_and(|context| {
            let now = context.system.borrow().time();
            context.executor.delays_write(now)
        })
    });
    if is_delayed {
        waker.wake_by_ref();
    }
    is_delayed
}

/// Message for calls from outside of a process.
pub(crate) const NO_PROCESS: &str = "there is no simulated process on this thread: call this from the futures of a \
     `netsplit_async::Service`, or from tasks that they spawn; `after_step`, `settled` and `role` are not among them";
