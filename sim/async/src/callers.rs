//! Places in the code under test that send, write and sync, for a trace with sources.
//!
//! An `async fn` cannot know its caller, so they come from a backtrace. That is slow, and needs a build with line tables.

use std::backtrace::Backtrace;
use std::cell::RefCell;
use std::path::Path;

use netsplit::outbox::EffectSource;

thread_local! {
    /// The calls of the running step, if the trace wants them.
    static CALLS: RefCell<Option<Vec<(&'static str, String)>>> = const { RefCell::new(None) };
}

/// The sources of this crate.
const OURS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/");

/// Notes the calls from now on.
#[cold]
pub(crate) fn begin() {
    CALLS.set(Some(Vec::new()));
}

/// Notes the caller of a `send`, a `write` or a `flush`.
#[inline]
pub(crate) fn note(kind: &'static str) {
    CALLS.with_borrow_mut(|calls| {
        if let Some(calls) = calls {
            add(calls, kind);
        }
    });
}

#[cold]
fn add(calls: &mut Vec<(&'static str, String)>, kind: &'static str) {
    let folder = std::env::current_dir().unwrap_or_default();
    let shortened = |place: String| {
        Path::new(&place)
            .strip_prefix(&folder)
            .map_or(place.clone(), |it| it.display().to_string())
    };
    let call = caller(&format!("{:#}", Backtrace::force_capture()), OURS)
        .map(|place| (kind, shortened(place)));
    calls.extend(call.filter(|call| !calls.contains(call)));
}

/// Gives the effects of a step the places of its calls. One effect can hold several, so it gets all of its kind.
#[cold]
pub(crate) fn end(sources: &mut Vec<EffectSource>) {
    let calls = CALLS.take().unwrap_or_default();
    for source in sources.iter_mut() {
        let places = calls.iter().filter(|it| it.0 == source.kind);
        source.place = Vec::from_iter(places.map(|it| it.1.as_str())).join(", ");
    }
    sources.retain(|it| !it.place.is_empty());
}

/// File and line of the innermost frame of the task that is in the code under test, or else in one of its dependencies.
///
/// A profile may leave out the lines of dependencies, and so those of this crate. Its frames are then known by their names.
fn caller(backtrace: &str, ours: &str) -> Option<String> {
    let (backtrace, ours) = (backtrace.replace('\\', "/"), ours.replace('\\', "/"));
    let is_executor = |line: &&str| {
        ["executor", "process"].iter().any(|it| {
            line.contains(&format!("{ours}{it}.rs"))
                || line.contains(&format!("netsplit_async::{it}::"))
        })
    };
    let of_task = backtrace.lines().take_while(|it| !is_executor(it));
    let places = of_task.filter_map(|it| it.trim().strip_prefix("at "));
    // The C library has lines where its symbols are installed.
    let places = places.filter(|it| it.contains(".rs:"));
    let others = places.filter(|it| {
        !it.starts_with("/rustc/") && !it.contains("/rustlib/src/") && !it.starts_with(&ours)
    });
    let place = others.min_by_key(|it| it.contains("/registry/src/"))?;
    Some(place.rsplit_once(':')?.0.to_owned())
}

#[cfg(test)]
mod tests {
    use super::caller;

    #[test]
    fn caller_is_the_innermost_frame_of_the_user_within_the_task() {
        let with_lines = [
            "at /async/src/fs/file.rs:9:1",
            "at /async/src/executor.rs:5:1",
        ];
        let without = [
            "1: netsplit_async::fs::file::write",
            "5: netsplit_async::executor::Executor::run",
        ];
        for [call, executor] in [with_lines, without] {
            let found = |user: &str| {
                let backtrace = format!(
                    "0: add\n at /rustc/1/backtrace.rs:1:1\n {call}\n at /c/registry/src/tokio/write_all.rs:7:1\n {user}\n {executor}\n at /src/main.rs:1:1"
                );
                caller(&backtrace, "/async/src/").unwrap()
            };
            assert_eq!(found("at /src/store.rs:42:17"), "/src/store.rs:42");
            assert_eq!(found(""), "/c/registry/src/tokio/write_all.rs:7");
        }
        assert_eq!(caller("0: <unknown>", "/async/src/"), None);
    }
}
