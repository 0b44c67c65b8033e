//! The runs of one test: its saved failures first, and then its seeds. A new failure is saved, with its page and its trace.
//!
//! All runs are [watched](escapes::watch), also those of shrinking, so that none changes a real file.

use std::fmt::Write as _;
use std::io::Write as _;
use std::ops::{ControlFlow, Range};
use std::path::Path;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{io, thread};

use netsplit_escapes::{self as escapes, Kind};
use netsplit_testbed::generate::Overrides;
use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::run::tested::Scope;
use netsplit_testbed::run::{Run, Runnable};
use netsplit_testbed::scenario::document::Document;
use netsplit_testbed::scenario::{ScenarioError, Source};
use netsplit_testbed::world::runtime::Backend;

use super::evidence::{Contribution, Evidence};
use super::place::{self, Place, Stopwatch};
use crate::steps::brief::Brief;
use crate::terminal::for_log;
use crate::trace::{self, TraceFilter};
use crate::{counted, diagnostic, list_item, timeline, verdict};
use netsplit_search::controls::Controls;
use netsplit_search::generator::Generator;
use netsplit_search::seeds::Seeds;
use netsplit_search::shrink::{Shrinker, twin_path};

/// Budget of weighted events for shrinking: some seconds, also without optimisation.
const SHRINK_EVENTS: u64 = 3_000_000;
/// The most faults that a message lists.
const LISTED_FAULTS: usize = 12;
/// What the page is told is the program. Its commands are then replaced.
const PROGRAM: &str = "netsplit-test";

/// Makes the scenario of a seed.
type Scenarios<'a> = &'a (dyn Fn(u64) -> Result<Source, ScenarioError> + Sync);

/// The runs of a test.
#[must_use = "nothing runs before `assert`"]
pub struct Trial<'a> {
    pub(super) mode: &'a dyn AnyMode,
    pub(super) scenarios: Scenarios<'a>,
    /// Whether the scenarios are generated. Otherwise code decides what happens, so only a seed can be kept.
    pub(super) is_sweep: bool,
    /// What tells the files of this trial from those of another in the same test.
    pub(super) kind: String,
    pub(super) place: Place,
    /// Escapes that fail nothing.
    allowed: Vec<Kind>,
    pub(super) backend: Backend,
    /// Whether code describes the system. Then the tools run from the test, and a saved file has no options.
    is_of_code: bool,
    /// What its generated scenarios have in common.
    overrides: Overrides<'a>,
}

pub(super) fn threads() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// Prints a line. The test harness would hide an `eprintln!` of a test that passes.
pub fn note(text: &str) {
    let _ = writeln!(io::stderr(), "{}", for_log(text));
}

pub(super) fn plain(error: ScenarioError) -> String {
    diagnostic::plain(&error)
}

impl<'a> Trial<'a> {
    /// The runs of generated scenarios.
    #[track_caller]
    pub fn sweep(mode: &'a dyn AnyMode, scenarios: Scenarios<'a>) -> Trial<'a> {
        Trial {
            is_sweep: true,
            kind: mode.name().to_owned(),
            ..Trial::test(mode, scenarios)
        }
    }

    /// The runs of one scenario.
    #[track_caller]
    pub fn test(mode: &'a dyn AnyMode, scenarios: Scenarios<'a>) -> Trial<'a> {
        Trial {
            mode,
            scenarios,
            is_sweep: false,
            kind: "seed".to_owned(),
            place: Place::of_caller(),
            // Randomness that decides anything shows in the second run of a seed.
            allowed: vec![Kind::Random, Kind::HashSeed],
            backend: Backend::Default,
            is_of_code: false,
            overrides: Overrides::default(),
        }
    }

    /// Accepts escapes of the kinds with these names.
    ///
    /// # Panics
    /// If a kind does not exist.
    #[track_caller]
    pub fn allow_escapes(mut self, names: &[&str]) -> Trial<'a> {
        for name in names {
            match Kind::named(name) {
                Ok(kind) => self.allowed.push(kind),
                Err(error) => panic!("`allow_escapes`: {error}"),
            }
        }
        self
    }

    /// Says which bug and options the generated scenarios have, so that the controls have them too.
    pub fn with_overrides(self, overrides: Overrides<'a>) -> Trial<'a> {
        Trial { overrides, ..self }
    }

    /// Makes the runs on this backend.
    pub fn on(self, backend: Backend) -> Trial<'a> {
        Trial { backend, ..self }
    }

    /// Says that the code of the test describes the system, and serves the variable `NETSPLIT`.
    pub fn of_code(self) -> Trial<'a> {
        Trial {
            is_of_code: true,
            ..self
        }
    }

    /// The name of the test, if its harness tells it.
    pub fn test_name(&self) -> Option<&str> {
        self.place.test.as_deref()
    }

    /// The command that runs the tools, in which `{}` stands for their arguments.
    pub fn tool_command(&self) -> String {
        format!("NETSPLIT=\"{{}}\" {}", self.place.command(None))
    }

    /// The line of a message that names such a command.
    fn tool_line(&self, label: &str, arguments: &str) -> String {
        let line = || {
            format!(
                "\n  {label:<7} {}",
                verdict::invocation(&self.tool_command(), arguments)
            )
        };
        self.is_of_code.then(line).unwrap_or_default()
    }

    /// The text under which a scenario is saved. The options of code hold paths of this machine, and are added when the file is read.
    fn storable(&self, source: &Source) -> String {
        match self.is_of_code {
            true => Document::rewrite(source, |it| it.set(&["options"], None)),
            false => netsplit_search::shrink::portable(source, &self.place.folder),
        }
    }

    /// Makes all runs.
    ///
    /// # Panics
    /// At the first that fails, or if together they prove nothing.
    #[track_caller]
    pub fn assert(&self, seeds: Range<u64>) {
        let result = match place::asked_seeds() {
            Some(asked) => self.run_seeds(asked),
            None => self.run_saved().and_then(|()| self.run_seeds(seeds)),
        };
        if let Err(message) = result {
            panic!("{}", for_log(&message));
        }
    }

    /// Makes runs, and fails if one leaves the simulation. `saved` is the file that their scenario is from. A scenario is read in here
    /// too, since that may take trial runs.
    pub(super) fn watched(
        &self,
        saved: Option<&Path>,
        runs: impl Fn(&AtomicBool) -> Result<(), String> + Sync,
    ) -> Result<(), String> {
        static SAY_UNWATCHED: Once = Once::new();
        // The supervisor simulates every call of a program, and makes real ones for that.
        if self.mode.info().is_supervised {
            return runs(&AtomicBool::new(false));
        }
        let (result, found) = escapes::watch(&self.allowed, runs);
        if let Some(why) = found.unwatched {
            SAY_UNWATCHED.call_once(|| {
                note(&format!(
                    "not checked: whether the code under test leaves the simulation; {why}"
                ))
            });
        }
        let Some(seed) = found.seed else {
            return result;
        };
        let calls = escapes::describe(&found.escapes, |kind| {
            format!("`.allow_escapes(&[\"{kind}\"])`")
        });
        let run = saved.map_or_else(|| format!("seed {seed}"), |it| it.display().to_string());
        let command = self.place.command(saved.is_none().then_some(seed));
        let failure = result.err().map(|it| format!("\n{it}")).unwrap_or_default();
        Err(format!(
            "{run} leaves the simulation: the code under test\n{calls}\n  replay: {command}{}{failure}",
            self.tool_line("trace:", &format!("replay --seed {seed} --trace"))
        ))
    }

    pub(super) fn read(&self, seed: u64) -> Result<Box<dyn Runnable>, String> {
        let source = (self.scenarios)(seed).map_err(plain)?;
        self.mode.read(&source).map_err(plain)
    }

    fn run_seeds(&self, seeds: Range<u64>) -> Result<(), String> {
        if seeds.is_empty() {
            return Err(format!(
                "the seeds {seeds:?} are none, so nothing is tested"
            ));
        }
        self.watched(None, |has_escaped| {
            self.read(seeds.start)?;
            if has_escaped.load(Ordering::Relaxed) {
                return Ok(());
            }
            self.run_each(&seeds, has_escaped)
        })
    }

    /// Makes the runs of some seeds. After an escape it gives up, since what follows from a stopped call is no failure to be saved.
    fn run_each(&self, seeds: &Range<u64>, has_escaped: &AtomicBool) -> Result<(), String> {
        let scope = if self.is_sweep {
            Scope::Sweep
        } else {
            Scope::Seeds
        };
        let run = |seed| {
            let scenario = self.read(seed)?;
            let run = scenario.run(seed, self.backend);
            Ok::<_, String>((Contribution::of(scenario.setup(), &run, scope), run))
        };
        let has_escaped = || has_escaped.load(Ordering::Relaxed);
        let (mut failure, mut first, mut evidence) = (None, None, Evidence::default());
        let (mut watch, name) = (
            Stopwatch::start(),
            self.test_name().unwrap_or(self.mode.name()),
        );
        let ended =
            Seeds::new(seeds.clone(), threads()).run(run, |(contribution, run): (_, Run)| {
                if !run.violations.is_empty() || has_escaped() {
                    failure = Some(run.seed);
                    return ControlFlow::Break(());
                }
                first.get_or_insert(run.digest);
                evidence.add(contribution);
                if watch.is_progress_due() {
                    note(&format!(
                        "{name}: {} of {} runs after {:.0} s",
                        evidence.runs(),
                        seeds.end - seeds.start,
                        watch.seconds()
                    ));
                }
                ControlFlow::Continue(())
            });
        if has_escaped() {
            return Ok(());
        }
        ended?;
        if let Some(seed) = failure {
            return Err(self.explain(seed)?);
        }
        if first != Some(run(seeds.start)?.1.digest) {
            return Err(self.difference(seeds.start)?);
        }
        self.conclude(seeds, evidence, &watch)
    }

    /// Judges runs without a violation by their claims. A sweep first runs its controls.
    fn conclude(
        &self,
        seeds: &Range<u64>,
        mut evidence: Evidence,
        watch: &Stopwatch,
    ) -> Result<(), String> {
        let name = self.test_name().unwrap_or(self.mode.name());
        if self.is_sweep {
            let controls = Controls::of_sweep(Generator::new(self.mode, self.overrides), threads());
            evidence.add_controls(&controls.map_err(plain)?.claims);
        }
        if let Some(reasons) = evidence.missing() {
            return Err(format!(
                "the runs of the seeds {seeds:?} prove nothing:\n{reasons}{}",
                self.tool_line(
                    "counts:",
                    if self.is_sweep {
                        "sweep --verbose"
                    } else {
                        "run --verbose"
                    }
                )
            ));
        }
        if self.is_sweep {
            note(&format!(
                "{name}: {}; {:.1} s",
                evidence.counts(),
                watch.seconds()
            ));
        }
        Ok(())
    }

    /// Shrinks and saves the failure of a seed, and returns the message.
    fn explain(&self, seed: u64) -> Result<String, String> {
        let source = (self.scenarios)(seed).map_err(plain)?;
        let (file, command) = (
            self.place.file(&self.kind, seed),
            self.place.command(Some(seed)),
        );
        let shrinker = Shrinker {
            modes: &[self.mode],
            threads: threads(),
            events: SHRINK_EVENTS,
            enough: &|| false,
        };
        let Some(first) = shrinker.first(&source, seed).map_err(plain)? else {
            return self.difference(seed);
        };
        let mut twin = String::new();
        let (head, kept, seed) = if self.is_sweep {
            let (before, small) = (
                first.faults_struck(),
                shrinker.shrink(first.clone(), |_| {}),
            );
            if let Some(wide) = shrinker.widen(&first, &small) {
                let path = self
                    .place
                    .write(&twin_path(&file), &self.storable(&wide.source));
                twin = format!("\n  twin:   {path} ({wide}: commit it too)");
            }
            let faults = counted(before, "fault");
            let head = format!(
                "seed {seed} fails; shrunk from {faults} to {}",
                small.faults_struck()
            );
            (head, small.source(), small.run.seed)
        } else {
            let seeds = format!("{seed}..{}", seed.saturating_add(1));
            let document = Document::read(&source).map_err(plain)?;
            let text = (document.with(&["seeds"], Some(seeds.into())))
                .write("A seed with which the test has failed. The test runs it first.");
            (format!("seed {seed} fails"), Source::new("", text), seed)
        };
        let kept = Source::new(file.display().to_string(), self.storable(&kept));
        let saved = self.place.write(&file, &kept.text);
        let report = self.report(
            &*self.mode.read(&kept).map_err(plain)?,
            seed,
            &file,
            &command,
        );
        Ok(format!(
            "{head}\n{report}\n  saved:  {saved} (it runs first from now on: commit it){twin}"
        ))
    }

    /// Writes the page and the trace of a failing run beside a file, and tells what has happened.
    pub(super) fn report(
        &self,
        scenario: &dyn Runnable,
        seed: u64,
        file: &Path,
        command: &str,
    ) -> String {
        let tools = self.is_of_code.then(|| self.tool_command());
        let (run, page) = timeline::of(scenario, seed, tools.as_deref().unwrap_or(PROGRAM));
        // A test without the tools has only its own command.
        let source = scenario.source();
        let of_program = [
            verdict::command(PROGRAM, source, seed, Backend::Default),
            verdict::page_command(PROGRAM, source, seed),
            verdict::open_command(PROGRAM, source, seed),
        ];
        let page = (of_program.iter()).fold(page, |page, it| page.replace(it, command));
        let trace = traced(scenario, seed);
        let mut text = String::new();
        let skipped = run.faults.len().saturating_sub(LISTED_FAULTS);
        if skipped > 0 {
            let _ = writeln!(text, "  after {}:", counted(skipped, "earlier fault"));
        }
        for fault in &run.faults[skipped..] {
            let lasted = fault.lasted(run.ended).map(|it| format!(", for {it}"));
            let _ = writeln!(
                text,
                "  {}  {}{}",
                fault.at,
                fault.text,
                lasted.unwrap_or_default()
            );
        }
        if let Some(line) = trace.lines().rfind(|it| it.contains(super::SERVER_ERROR)) {
            let _ = writeln!(text, "  {}", line.trim());
        }
        let mut brief = Brief::of_run(scenario, &run);
        for violation in &run.violations {
            let head = format!("{} at {}: ", violation.broken, violation.at);
            let plain = || list_item(&violation.to_string());
            let _ = writeln!(
                text,
                "{}",
                brief.take().map_or_else(plain, |it| it.item(&head))
            );
        }
        let page = self.place.write(&file.with_extension("html"), &page);
        let trace = self.place.write(&file.with_extension("txt"), &trace);
        let of_twin = file
            .to_string_lossy()
            .ends_with(".wide.toml")
            .then(|| format!(" {} --seed {seed}", file.display()));
        let why = self.tool_line(
            "why:",
            &format!("replay{} --why", of_twin.unwrap_or_default()),
        );
        format!("{text}  replay: {command}{why}\n  page:   {page}\n  trace:  {trace}")
    }

    /// The message for a seed that does not repeat.
    fn difference(&self, seed: u64) -> Result<String, String> {
        let scenario = self.read(seed)?;
        let [one, other] = [(); 2].map(|()| traced(&*scenario, seed));
        let pair = one.lines().zip(other.lines()).find(|it| it.0 != it.1);
        let lines = pair.map(|(one, other)| format!("  first:  {one}\n  second: {other}\n"));
        Ok(format!(
            "two runs of seed {seed} differ\n{}The usual causes: the order of a `HashMap`, the real clock, random numbers that are not from the \
            seed, `tokio::select!`, or a `static` that outlasts a run.\n  replay: {}{}",
            lines.unwrap_or_default(),
            self.place.command(Some(seed)),
            self.tool_line("check:", &format!("run --seed {seed} --check-determinism"))
        ))
    }
}

fn traced(scenario: &dyn Runnable, seed: u64) -> String {
    let run = || scenario.run_traced(seed, Backend::Default);
    trace::text(TraceFilter::everything(), run).1
}
