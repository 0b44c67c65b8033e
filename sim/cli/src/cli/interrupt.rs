//! Interruption of long work, by Ctrl-C or by the SIGTERM of a CI: what was found so far is printed and written.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::thread;
use std::time::Duration;

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

/// Exit code if a second signal ends the program at once.
const KILLED: i32 = 130;

/// Signals within this time count as one: `timeout` sends its signal to the process, and again to its group.
const DUPLICATE_WITHIN: Duration = Duration::from_millis(100);

static ASKED: LazyLock<Arc<AtomicBool>> = LazyLock::new(|| {
    let asked = Arc::new(AtomicBool::new(false));
    let is_second = delayed(&asked);
    for signal in [SIGINT, SIGTERM] {
        // The order matters: a first signal finds the flag unset. Without a handler the signal ends the program at once.
        let _ = flag::register_conditional_shutdown(signal, KILLED, Arc::clone(&is_second));
        let _ = flag::register(signal, Arc::clone(&asked));
    }
    asked
});

/// Flag that is set at least [`DUPLICATE_WITHIN`] after another one, or with it if no thread can be started.
fn delayed(first: &Arc<AtomicBool>) -> Arc<AtomicBool> {
    let second = Arc::new(AtomicBool::new(false));
    let (from, to) = (Arc::clone(first), Arc::clone(&second));
    let follow = move || {
        while !to.load(Ordering::Relaxed) {
            let is_set = from.load(Ordering::Relaxed);
            thread::park_timeout(DUPLICATE_WITHIN);
            to.store(is_set, Ordering::Relaxed);
        }
    };
    match thread::Builder::new().spawn(follow) {
        Ok(_) => second,
        Err(_) => Arc::clone(first),
    }
}

/// Whether the user wants the work to end. The first call sets the handlers: it has to come before the work.
pub(super) fn asked() -> bool {
    ASKED.load(Ordering::Relaxed)
}

/// Whether the handlers are set and have received a signal.
pub(super) fn has_come() -> bool {
    LazyLock::get(&ASKED).is_some_and(|asked| asked.load(Ordering::Relaxed))
}
