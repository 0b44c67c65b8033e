//! Wakers of tasks that wait for I/O or a signal.

use std::task::Waker;

/// Wakers of the tasks that wait for an event.
#[derive(Default)]
pub(crate) struct Waiter {
    /// Waker of the last poll. It is kept after the wakeup, since the same task will wait again.
    waker: Option<Waker>,
    shared: Vec<Waker>,
    is_waiting: bool,
}

impl Waiter {
    #[inline]
    pub(crate) fn wait(&mut self, waker: &Waker) {
        match &mut self.waker {
            Some(known) => known.clone_from(waker),
            None => self.waker = Some(waker.clone()),
        }
        self.is_waiting = true;
    }

    /// Waits without replacing the waker of another task.
    pub(crate) fn wait_shared(&mut self, waker: &Waker) {
        add_waker(&mut self.shared, waker);
    }

    #[inline]
    pub(crate) fn wake(&mut self) {
        while let Some(waker) = self.shared.pop() {
            waker.wake();
        }
        if std::mem::take(&mut self.is_waiting) {
            self.waker.iter().for_each(Waker::wake_by_ref);
        }
    }
}

/// Adds a waker to a wait list, unless the list wakes its task already.
pub(crate) fn add_waker(waiting: &mut Vec<Waker>, waker: &Waker) {
    if !waiting.iter().any(|known| known.will_wake(waker)) {
        waiting.push(waker.clone());
    }
}
