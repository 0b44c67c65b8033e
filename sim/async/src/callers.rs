//! Places in the code under test that send, write and sync, for a trace with sources.
//!
//! An `async fn` cannot know its caller, so they come from a backtrace. That is slow, and needs a build with line tables.

use std::backtrace::Backtrace;
use std::cell::RefCell;

use netsplit::outbox::EffectSource;

thread_local! {
    /// The calls of the running step, if the trace wants them.
    static CALLS: RefCell<Option<Vec<(&'static str, String)>>> = const { RefCell::new(None) };
}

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
    let call = caller(&Backtrace::force_capture().to_string()).map(|place| (kind, place));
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
fn caller(backtrace: &str) -> Option<String> {
    let places = backtrace
        .lines()
        .filter_map(|it| it.trim().strip_prefix("at "));
    let places = places.map(|it| it.replace('\\', "/"));
    let places = Vec::from_iter(places.filter(|it| !it.starts_with("/rustc/")));
    let (ours, _) = places.iter().find_map(|it| it.split_once("/callers.rs:"))?;
    let is_ours = |place: &str, file: &str| {
        place
            .strip_prefix(ours)
            .is_some_and(|it| it.starts_with(file))
    };
    let of_task = places
        .iter()
        .take_while(|it| !is_ours(it, "/executor.rs") && !is_ours(it, "/process.rs"));
    let others = of_task.filter(|it| !is_ours(it, "/"));
    let place = others.min_by_key(|it| it.contains("/registry/src/"))?;
    let (place, _column) = place.rsplit_once(':')?;
    Some(place.trim_start_matches("./").to_owned())
}

#[cfg(test)]
mod tests {
    use super::caller;

    #[test]
    fn caller_is_the_innermost_frame_of_the_user_within_the_task() {
        let backtrace = |user: &str| {
            format!(
                "0: add\n at /rustc/1/backtrace.rs:1:1\n at ./async/src/callers.rs:3:1\n at ./async/src/fs/file.rs:9:1\n \
                 at /c/registry/src/tokio/write_all.rs:7:1\n {user}\n at ./async/src/executor.rs:5:1\n at ./src/main.rs:1:1"
            )
        };
        assert_eq!(
            caller(&backtrace("at ./src/store.rs:42:17")).unwrap(),
            "src/store.rs:42"
        );
        assert_eq!(
            caller(&backtrace("")).unwrap(),
            "/c/registry/src/tokio/write_all.rs:7"
        );
        assert_eq!(caller("0: <unknown>"), None);
    }
}
