//! Capture of panics: a panic in a step is reported as a violation, and not printed. A panic that aborts and an exit
//! cannot be captured, so they are printed with their run.

use std::any::Any;
use std::cell::RefCell;
use std::fmt;
use std::io::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Once, OnceLock};

use netsplit::NodeId;

thread_local! {
    static CAPTURE: RefCell<Capture> = const { RefCell::new(Capture { panics: None, run: String::new() }) };
}

/// State of the capture on one thread.
struct Capture {
    /// The first panic and the last ones, while `capture` is active.
    panics: Option<Vec<Panic>>,
    /// Scenario and seed of the run, as the start of a message; empty between runs.
    run: String,
}

/// Turns an exit of the code under test into a failure, since `exit(0)` would look like a pass of all scenarios and tests. glibc's `exit` drops the
/// thread-locals of its caller, and nothing else ends a thread during a capture.
impl Drop for Capture {
    fn drop(&mut self) {
        if let Some(panics) = &self.panics {
            // A panic hook of the code under test can be the caller.
            let cause = "`std::process::exit` ends the whole simulation; return from the service's `main`, or call `Outbox::stop`";
            print_end(&self.run, cause, panics);
            // `_exit`, since `exit` must not be called twice.
            signal_hook::low_level::exit(1);
        }
    }
}

/// Replaces the captured panics; `None` ends the capture.
fn replace(panics: Option<Vec<Panic>>) -> Option<Vec<Panic>> {
    CAPTURE.with_borrow_mut(|capture| std::mem::replace(&mut capture.panics, panics))
}

/// Number of panics that are kept: enough for a cause and its consequences in destructors.
const KEPT: usize = 5;

/// Message with which the standard library aborts the program if a destructor panics during a panic. madsim aborts in this way at
/// any panic in the destructor of a task.
const ABORTS: &str = "panic in a destructor during cleanup";

/// Message of a panic whose payload is no string.
const NO_TEXT: &str = "a value that is no text";

/// Part of tokio's message "there is no reactor running".
const NO_TOKIO: &str = "must be called from the context of a Tokio";

/// What that message means in a simulation.
const NO_TOKIO_HELP: &str = "\
    This code uses the sockets, files, timers or tasks of the real tokio, and a simulation has no tokio runtime.\n\
    If the code is yours, take them from `netsplit_async` (docs/how-to/tokio-service.md).\n\
    If it is a dependency, test the unchanged binary: a server with `mode = \"system\"` (docs/how-to/real-server.md), \
    or a node for Maelstrom with `mode = \"program\"`.";

static INSTALL_HOOK: Once = Once::new();

/// Finds the node whose external code runs on this thread. A runtime that has guests sets it.
pub(crate) static RUNNING_GUEST: OnceLock<fn() -> Option<NodeId>> = OnceLock::new();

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
        // The message can quote damaged data, and a NUL makes a report a binary file.
        for character in self.message.chars() {
            if character.is_control() && !matches!(character, '\n' | '\t') {
                write!(f, "{}", character.escape_debug())?;
            } else {
                write!(f, "{character}")?;
            }
        }
        write!(f, " ({})", self.location)?;
        if self.message.contains(NO_TOKIO) {
            write!(f, "\n{NO_TOKIO_HELP}")?;
        }
        Ok(())
    }
}

/// Runs `work`, which catches its own panics and returns whether there was one. Returns that panic.
pub fn capture(work: impl FnOnce() -> bool) -> Option<Panic> {
    INSTALL_HOOK.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            let caught = CAPTURE.with_borrow_mut(|Capture { panics, run }| {
                panics
                    .as_mut()
                    .map(|panics| keep(panics, describe(info), run))
                    .is_some()
            });
            if !caught {
                before(info);
            }
        }));
    });
    // A test reads its faults while it runs, and that is a capture of its own.
    let outer = replace(Some(Vec::new()));
    let panicked = work();
    let message = replace(outer).and_then(|mut panics| panics.pop());
    panicked.then(|| message.unwrap_or_default())
}

/// Runs `work`, and returns its panic.
pub(crate) fn of(work: &mut dyn FnMut()) -> Option<Panic> {
    capture(|| {
        let payload = catch_unwind(AssertUnwindSafe(work)).err();
        payload
            .inspect(|payload| keep_as_last(&**payload))
            .is_some()
    })
}

/// Makes the panic with this payload the last one. `resume_unwind` calls no hook, so it can be an earlier one, or unknown.
fn keep_as_last(payload: &(dyn Any + Send)) {
    let owned = payload.downcast_ref::<String>().map(String::as_str);
    let message = owned
        .or(payload.downcast_ref::<&str>().copied())
        .unwrap_or(NO_TEXT);
    CAPTURE.with_borrow_mut(|capture| {
        let panics = capture.panics.get_or_insert_default();
        let known = panics.iter().rfind(|it| it.message == message).cloned();
        panics.push(known.unwrap_or_else(|| Panic {
            message: message.to_owned(),
            location: "no location: `resume_unwind`, or another panic hook".into(),
            guest: None,
        }));
    });
}

/// Sets the scenario and seed that the message of an abort or an exit names.
pub(crate) fn set_run(run: Option<(&str, u64)>) {
    let run = run.map(|(path, seed)| format!("{path}, seed {seed}: "));
    CAPTURE.with_borrow_mut(|capture| capture.run = run.unwrap_or_default());
}

/// Runs destructors, and ignores their panic. If they abort the program, its message begins with the panic that ended the run.
pub(crate) fn ignore(cause: Option<&Panic>, destructors: &mut dyn FnMut()) {
    of(&mut || {
        replace(Some(cause.into_iter().cloned().collect()));
        destructors();
    });
}

/// Adds a panic to those that are kept. Before an abort it prints them, since no violation will be reported.
fn keep(panics: &mut Vec<Panic>, panic: Panic, run: &str) {
    if panic.message == ABORTS {
        print_end(run, "a panic in a destructor aborts the program", panics);
    } else if cfg!(panic = "abort") {
        let cause = "a panic aborts the program; with `panic = \"unwind\"` in the profile it is a violation";
        print_end(run, cause, std::slice::from_ref(&panic));
    }
    if panics.len() == KEPT {
        panics.remove(1);
    }
    panics.push(panic);
}

/// Prints why the program ends in a run, and the panics before that.
fn print_end(run: &str, cause: &str, panics: &[Panic]) {
    use netsplit_format::ci_log::inert;

    let mut stderr = std::io::stderr().lock();
    let heading = if panics.is_empty() { "" } else { "; panics:" };
    let _ = writeln!(stderr, "error: {}{cause}{heading}", inert(run));
    for panic in panics {
        let _ = writeln!(stderr, "  {}", inert(&panic.to_string()));
    }
}

fn describe(info: &std::panic::PanicHookInfo<'_>) -> Panic {
    let message = info.payload_as_str().unwrap_or(NO_TEXT);
    let location = info.location();
    Panic {
        message: message.to_owned(),
        location: location.map_or_else(String::new, |at| format!("{}:{}", at.file(), at.line())),
        guest: RUNNING_GUEST.get().and_then(|running| running()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped_and_lines_kept() {
        let panic = of(&mut || panic!("a\0\nb")).unwrap();
        assert!(panic.to_string().starts_with("a\\0\nb ("), "{panic}");
    }

    #[test]
    fn missing_tokio_runtime_is_explained() {
        let text = |runtime: &str| {
            let start = "there is no reactor running, must be called from the context of a";
            let panic = of(&mut || panic!("{start} {runtime} runtime"));
            panic.unwrap().to_string()
        };
        for way in ["netsplit_async", "mode = \"system\"", "mode = \"program\""] {
            assert!(text("Tokio 1.x").contains(way), "{way}");
            assert!(!text("Madsim").contains(way), "{way}");
        }
    }

    #[test]
    fn capture_returns_panic_message() {
        let heard =
            capture(|| std::panic::catch_unwind(|| panic!("entry 3 is committed")).is_err());
        assert!(heard.is_some_and(|panic| panic.to_string().starts_with("entry 3 is committed (")));
        assert_eq!(capture(|| false), None);
    }

    #[test]
    fn resumed_panic_is_not_taken_for_a_later_one() {
        let caught = |text: &str| catch_unwind(|| panic!("{text}")).unwrap_err();
        for has_location in [true, false] {
            let panic = of(&mut || {
                let payload = if has_location {
                    caught("the cause")
                } else {
                    Box::new("the cause")
                };
                drop(caught("harmless"));
                std::panic::resume_unwind(payload)
            });
            let Panic {
                message, location, ..
            } = panic.unwrap();
            assert_eq!(message, "the cause");
            assert_eq!(location.contains("panics.rs"), has_location);
        }
    }
}
