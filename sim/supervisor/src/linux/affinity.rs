//! Keeps a thread and its guests on one core.
//!
//! They take turns, and on one core a turn needs no wake-up of another core, which saves up to a third of the time.
//! A thread is pinned only while it has guests, so between two runs the kernel can move it away from other load.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::sync::{Mutex, PoisonError};

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;

const THIS_THREAD: Pid = Pid::from_raw(0);

/// How many threads of this process are pinned to each core.
static PINNED: Mutex<BTreeMap<usize, usize>> = Mutex::new(BTreeMap::new());

thread_local! {
    static PIN: RefCell<Weak<Pin>> = const { RefCell::new(Weak::new()) };
}

/// While it exists, its thread runs on one core.
pub(crate) struct Pin {
    core: usize,
    only: CpuSet,
    before: CpuSet,
}

impl Pin {
    /// The pin of this thread. Where affinity cannot be set there is none, and guests are only slower.
    pub(crate) fn acquire() -> Option<Rc<Self>> {
        PIN.with_borrow_mut(|shared| {
            let pin = shared.upgrade().or_else(|| Self::new().map(Rc::new))?;
            *shared = Rc::downgrade(&pin);
            Some(pin)
        })
    }

    fn new() -> Option<Self> {
        let before = sched_getaffinity(THIS_THREAD).ok()?;
        let current = sched_getcpu().ok()?;
        let mut pinned = PINNED.lock().unwrap_or_else(PoisonError::into_inner);
        let allowed = (0..CpuSet::count()).filter(|core| before.is_set(*core) == Ok(true));
        let core = allowed
            .min_by_key(|core| (pinned.get(core).copied().unwrap_or(0), *core != current))?;
        let mut only = CpuSet::new();
        only.set(core).ok()?;
        sched_setaffinity(THIS_THREAD, &only).ok()?;
        *pinned.entry(core).or_default() += 1;
        Some(Self { core, only, before })
    }

    /// Moves a process that was started under an earlier pin to this core.
    pub(crate) fn attract(&self, pid: Pid) {
        let _ = sched_setaffinity(pid, &self.only);
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        netsplit_raw::lift_traps();
        let _ = sched_setaffinity(THIS_THREAD, &self.before);
        let mut pinned = PINNED.lock().unwrap_or_else(PoisonError::into_inner);
        pinned.entry(self.core).and_modify(|threads| *threads -= 1);
    }
}
