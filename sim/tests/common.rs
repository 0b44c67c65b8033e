//! Helpers that several modules share: scenarios of the shipped modes, and the output of the program.

use std::process::Output;

use netsplit_search::shrink::Shrinker;
use netsplit_sim::{Source, modes, shipped};
use netsplit_testbed::run::{Run, Runnable};

/// Reads a valid scenario of a shipped mode.
pub(crate) fn read_valid(source: &Source) -> Box<dyn Runnable> {
    let scenario = modes::read(&modes::SHIPPED, source);
    scenario.unwrap_or_else(|error| panic!("{}\n{}", error.in_one_line(), source.text))
}

/// The shipped scenario with this path.
pub(crate) fn shipped_source(path: &str) -> Source {
    let found = shipped::all()
        .into_iter()
        .find(|source| source.path == path);
    found.unwrap_or_else(|| panic!("{path} ships"))
}

/// A shrinker for the shipped modes, with a budget of events and no limit on its time.
pub(crate) fn shrinker(threads: usize, events: u64) -> Shrinker<'static> {
    Shrinker {
        modes: &modes::SHIPPED,
        threads,
        events,
        enough: &|| false,
    }
}

/// Names of all that a run violates.
pub(crate) fn violated(run: &Run) -> Vec<&str> {
    run.violations.iter().map(|found| found.broken).collect()
}

/// Exit code, and standard output with standard error behind it.
pub(crate) fn code_and_text(output: Output) -> (i32, String) {
    let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8");
    (output.status.code().expect("it ends by itself"), text)
}
