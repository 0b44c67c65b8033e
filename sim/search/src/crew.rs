//! Threads that last through a whole search, and so keep what its runs have in common: see [`kept`].

use std::cell::RefCell;
use std::marker::PhantomData;
use std::rc::Rc;

use netsplit_testbed::run::kept;
use netsplit_testbed::world::runtime;
use rayon_core::{ThreadPool, ThreadPoolBuilder};

thread_local! {
    /// The others of the crew that this thread leads, if it leads one.
    static OTHERS: RefCell<Option<Option<Rc<ThreadPool>>>> = const { RefCell::new(None) };
}

/// While it exists, the parallel work of its thread is done by that thread and the same others.
pub(crate) struct Crew {
    is_outermost: bool,
    bound_to_thread: PhantomData<*const ()>,
}

/// None if the machine is short of threads.
fn pool(threads: usize) -> Option<Rc<ThreadPool>> {
    let builder = ThreadPoolBuilder::new().num_threads(threads);
    let builder = builder.spawn_handler(|thread| {
        let work = || {
            kept::allow();
            thread.run();
        };
        runtime::thread_builder().spawn(work).map(drop)
    });
    builder.build().ok().map(Rc::new)
}

impl Crew {
    pub(crate) fn of(threads: usize) -> Crew {
        let is_outermost = OTHERS.with_borrow(Option::is_none);
        if is_outermost {
            kept::allow();
            OTHERS.set(Some((threads > 1).then(|| pool(threads - 1)).flatten()));
        }
        Crew {
            is_outermost,
            bound_to_thread: PhantomData,
        }
    }

    /// Runs a worker on each thread of the crew, of which it wakes no other for one piece of work. Returns false if there is no crew.
    pub(crate) fn work(pieces: usize, worker: &(dyn Fn() + Sync)) -> bool {
        let Some(others) = OTHERS.with_borrow(Clone::clone) else {
            return false;
        };
        match others.filter(|_| pieces > 1) {
            Some(others) => others.in_place_scope(|scope| {
                scope.spawn_broadcast(|_, _| worker());
                worker();
            }),
            None => worker(),
        }
        true
    }
}

impl Drop for Crew {
    fn drop(&mut self) {
        if self.is_outermost {
            OTHERS.take();
            kept::forget();
        }
    }
}
