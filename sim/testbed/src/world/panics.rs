//! Capture of panics: a panic in a step is reported as a violation, and not printed.

use std::cell::RefCell;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Once;

use netsplit::NodeId;

use super::runtime::running_guest;

thread_local! {
    /// Message of the last panic on this thread, while `capture` is active.
    static CAPTURED: RefCell<Option<Option<Panic>>> = const { RefCell::new(None) };
}

static INSTALL_HOOK: Once = Once::new();

/// A captured panic.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Panic {
    /// Message.
    pub message: String,
    /// File and line.
    pub location: String,
    /// Node whose external code panicked. Other processes run in steps, whose node the simulation knows.
    pub guest: Option<NodeId>,
}

impl fmt::Display for Panic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.message, self.location)
    }
}

/// Runs `work`, which catches its own panics and returns whether there was one. Returns that panic.
pub fn capture(work: impl FnOnce() -> bool) -> Option<Panic> {
    INSTALL_HOOK.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            let caught = CAPTURED.with_borrow_mut(|captured| {
                captured
                    .as_mut()
                    .map(|message| *message = Some(describe(info)))
                    .is_some()
            });
            if !caught {
                before(info);
            }
        }));
    });
    CAPTURED.set(Some(None));
    let panicked = work();
    let message = CAPTURED.take().flatten();
    panicked.then(|| message.unwrap_or_default())
}

/// Runs `work`, and returns its panic.
pub(crate) fn of(work: &mut dyn FnMut()) -> Option<Panic> {
    capture(|| catch_unwind(AssertUnwindSafe(work)).is_err())
}

fn describe(info: &std::panic::PanicHookInfo<'_>) -> Panic {
    let message = info.payload_as_str().unwrap_or("a value that is no text");
    let location = info.location();
    Panic {
        message: message.to_owned(),
        location: location.map_or_else(String::new, |at| format!("{}:{}", at.file(), at.line())),
        guest: running_guest(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capture_returns_panic_message() {
        let heard =
            capture(|| std::panic::catch_unwind(|| panic!("entry 3 is committed")).is_err());
        assert!(heard.is_some_and(|panic| panic.to_string().starts_with("entry 3 is committed (")));
        assert_eq!(capture(|| false), None);
    }
}
