//! Scenarios and sweeps as tests. The variable `NETSPLIT_SEED` replaces their seeds by one, or by a range such as `0..1000`.

mod evidence;
mod place;
mod saved;
mod trial;

use std::io::{self, Write as _};

use netsplit_testbed::generate::Overrides;
use netsplit_testbed::modes::{self, AnyMode};
use netsplit_testbed::run::{Summary, Verdict};
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;

use self::place::Place;
#[doc(hidden)]
pub use self::trial::{Trial, note};
use crate::terminal::for_log;
use crate::{diagnostic, verdict};

/// Asserts that a scenario of one of these modes ends as it expects, on its own seeds.
///
/// It fails if a guarantee, a fault, a step or an operation of the scenario has tested nothing, unless `untested` under `[expect]` names it.
///
/// Without optimisation a run takes five to ten times as long: set `opt-level = 1` under `[profile.dev]`.
///
/// # Panics
/// If the scenario is invalid, or not everything is as expected; with the failures, and the command that replays them.
#[track_caller]
pub fn assert_scenario(modes: &[&dyn AnyMode], source: &Source) {
    let scenario = match modes::read(modes, source) {
        Ok(scenario) => scenario,
        Err(error) => panic!("{}", for_log(&diagnostic::plain(&error))),
    };
    let asked = place::asked_seeds();
    let seeds = asked.clone().unwrap_or_else(|| scenario.seeds());
    let jobs: Vec<netsplit_search::Job> = seeds.map(|seed| (0, seed)).collect();
    let scenarios = [scenario];
    let runs = netsplit_search::all(&scenarios, &jobs, Backend::Default, 1, || {});
    let [scenario] = &scenarios;
    let summary = Summary::of(&**scenario, &runs, asked.is_none());
    let rows = [(&**scenario, summary)];
    let notes = verdict::unchecked_guarantees(&rows);
    if rows[0].1.verdict != Verdict::Holds {
        let failures = verdict::failures(&rows, "cargo run --", Backend::Default, 0);
        let failed = runs.iter().find(|it| !it.violations.is_empty());
        let again = Place::of_caller().command(failed.map(|it| it.seed));
        let hint = "`cargo run` needs a `main` that calls `netsplit_sim::main`. Without one";
        let text = format!("{}{notes}{failures}{hint}: {again}", verdict::table(&rows));
        panic!("{}", for_log(&text));
    }
    // The test harness would hide an `eprintln!` of a test that passes.
    let _ = write!(io::stderr(), "{}", for_log(&notes));
}

/// The same as [`assert_scenario`].
///
/// # Panics
/// As that does.
#[track_caller]
pub fn assert_scenario_strict(modes: &[&dyn AnyMode], source: &Source) {
    assert_scenario(modes, source);
}

/// Words in a line of a trace that say why a server has ended. The message of a failure shows the last such line.
pub const SERVER_ERROR: &str = "ends with the error";

/// Generated scenarios of a mode, as a test.
///
/// A failure is shrunk, and saved with its page and its trace below `netsplit-regressions/` in the package. What is saved there runs
/// first from then on.
#[must_use = "nothing runs before `run`"]
pub struct Sweep<'a> {
    mode: &'a dyn AnyMode,
    bug: Option<String>,
    options: Vec<String>,
    allowed: Vec<&'a str>,
}

impl<'a> Sweep<'a> {
    /// The sweep of a mode, with the faults that it says it survives.
    pub fn of(mode: &'a dyn AnyMode) -> Sweep<'a> {
        Sweep {
            mode,
            bug: None,
            options: Vec::new(),
            allowed: Vec::new(),
        }
    }

    /// Injects a bug of the mode into every server.
    pub fn bug(mut self, name: &str) -> Sweep<'a> {
        self.bug = Some(name.to_owned());
        self
    }

    /// Sets a key of `[options]` in every scenario, by a line of TOML such as `window = 1`.
    pub fn option(mut self, line: &str) -> Sweep<'a> {
        self.options.push(line.to_owned());
        self
    }

    /// Accepts calls of these kinds that leave the simulation: `clock`, `date`, `sleep`, `file`, `network`, `thread` or `process`.
    pub fn allow_escapes(mut self, kinds: &[&'a str]) -> Sweep<'a> {
        self.allowed.extend(kinds);
        self
    }

    /// Runs the scenarios of so many seeds from 0 on, and the first one twice.
    ///
    /// # Panics
    /// If one fails, does not repeat or leaves the simulation, or if together they prove nothing; with the command that replays it.
    #[track_caller]
    pub fn run(self, count: u64) {
        let mut overrides = Overrides::with_bug(self.bug.as_deref());
        overrides.options = &self.options;
        let scenarios = |seed| self.mode.draw_with(seed, overrides);
        let trial = Trial::sweep(self.mode, &scenarios).allow_escapes(&self.allowed);
        trial.with_overrides(overrides).assert(0..count);
    }
}
