//! Interruption of long work, by Ctrl-C or by the SIGTERM of a CI: what was found so far is printed and written.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

/// Exit code if a second signal ends the program at once.
const KILLED: i32 = 130;

static ASKED: LazyLock<Arc<AtomicBool>> = LazyLock::new(|| {
    let asked = Arc::new(AtomicBool::new(false));
    for signal in [SIGINT, SIGTERM] {
        // The order matters: a first signal finds the flag unset. Without a handler the signal ends the program at once.
        let _ = flag::register_conditional_shutdown(signal, KILLED, Arc::clone(&asked));
        let _ = flag::register(signal, Arc::clone(&asked));
    }
    asked
});

/// Whether the user wants the work to end. The first call sets the handlers: it has to come before the work.
pub(super) fn asked() -> bool {
    ASKED.load(Ordering::Relaxed)
}

/// Whether the handlers are set and have received a signal.
pub(super) fn has_come() -> bool {
    LazyLock::get(&ASKED).is_some_and(|asked| asked.load(Ordering::Relaxed))
}
