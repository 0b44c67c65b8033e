//! A thread for one run that is repeated to be shown.

use std::thread;

use netsplit_testbed::journal::Listeners;
use netsplit_testbed::world::runtime;

/// Runs `work` on a fresh thread, with the [`Listeners`] of this one.
///
/// `netsplit run` gives each run a thread of its own. A repetition needs one too, or it has another stack, and finds what an earlier
/// run has left in the thread-locals of the code under test.
pub fn on_fresh_thread<R: Send>(work: impl Fn() -> R + Sync) -> R {
    let listeners = Listeners::of_this_thread();
    thread::scope(|scope| {
        let thread = runtime::thread_builder().spawn_scoped(scope, || listeners.during(&work));
        match thread.map(thread::ScopedJoinHandle::join) {
            Ok(Ok(result)) => result,
            Ok(Err(panic)) => std::panic::resume_unwind(panic),
            // Most runs do not depend on their thread.
            Err(_) => work(),
        }
    })
}
