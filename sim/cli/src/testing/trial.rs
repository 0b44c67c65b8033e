//! The runs of one test: its saved failures first, and then its seeds. A new failure is saved, with its page and its trace.

use std::fmt::Write as _;
use std::io::Write as _;
use std::ops::{ControlFlow, Range};
use std::path::Path;
use std::{io, thread};

use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::run::{Run, Runnable};
use netsplit_testbed::scenario::document::Document;
use netsplit_testbed::scenario::{ScenarioError, Source};
use netsplit_testbed::world::runtime::Backend;

use super::place::{self, Place};
use crate::explore::in_order;
use crate::explore::shrink::Shrinker;
use crate::report::steps::brief::Brief;
use crate::report::terminal::for_log;
use crate::report::trace::{self, TraceFilter};
use crate::report::{counted, diagnostic, list_item, timeline, verdict};

/// Budget of weighted events for shrinking: some seconds, also without optimisation.
const SHRINK_EVENTS: u64 = 3_000_000;
/// The most faults that a message lists.
const LISTED_FAULTS: usize = 12;
/// What the page is told is the program. Its commands are then replaced.
const PROGRAM: &str = "netsplit-test";

/// Makes the scenario of a seed.
pub(super) type Scenarios<'a> = &'a (dyn Fn(u64) -> Result<Source, ScenarioError> + Sync);

pub(super) struct Trial<'a> {
    pub(super) mode: &'a dyn AnyMode,
    pub(super) scenarios: Scenarios<'a>,
    /// Whether the scenarios are generated. Otherwise code decides what happens, so only a seed can be kept.
    pub(super) is_sweep: bool,
    /// What tells the files of this trial from those of another in the same test.
    pub(super) kind: String,
    pub(super) place: Place,
}

fn threads() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

fn plain(error: ScenarioError) -> String {
    diagnostic::plain(&error)
}

impl Trial<'_> {
    /// Makes all runs, and panics at the first that fails.
    #[track_caller]
    pub(super) fn assert(&self, seeds: Range<u64>) {
        let result = match place::asked_seeds() {
            Some(asked) => self.run_seeds(asked),
            None => self.run_saved().and_then(|()| self.run_seeds(seeds)),
        };
        if let Err(message) = result {
            panic!("{}", for_log(&message));
        }
    }

    fn read(&self, seed: u64) -> Result<Box<dyn Runnable>, String> {
        let source = (self.scenarios)(seed).map_err(plain)?;
        self.mode.read(&source).map_err(plain)
    }

    fn run_saved(&self) -> Result<(), String> {
        for found_by in self.place.saved(&self.kind) {
            let file = self.place.file(&self.kind, found_by);
            let (scenario, seed) = match self.is_sweep {
                true => self.read_saved(&file)?,
                false => (self.read(found_by)?, found_by),
            };
            if !scenario.run(seed, Backend::Default).violations.is_empty() {
                let command = self.place.command((!self.is_sweep).then_some(seed));
                let report = self.report(&*scenario, seed, &file, &command);
                return Err(format!("{} still fails\n{report}", file.display()));
            }
        }
        Ok(())
    }

    fn read_saved(&self, file: &Path) -> Result<(Box<dyn Runnable>, u64), String> {
        let source = crate::cli::files::file(file).map_err(|error| error.to_string())?;
        let scenario = self.mode.read(&source).map_err(|error| {
            plain(error) + "\nThis is a saved failure of the test: correct it, or delete it."
        })?;
        let seed = scenario.seeds().start;
        Ok((scenario, seed))
    }

    fn run_seeds(&self, seeds: Range<u64>) -> Result<(), String> {
        if seeds.is_empty() {
            return Err(format!(
                "the seeds {seeds:?} are none, so nothing is tested"
            ));
        }
        let run = |seed| Ok(self.read(seed)?.run(seed, Backend::Default));
        let (mut failure, mut first, mut unknown) = (None, None, Vec::new());
        let count = usize::try_from(seeds.end - seeds.start).unwrap_or(usize::MAX);
        let work = |index| run(seeds.start + index as u64);
        in_order(count, threads(), work, |run: Result<Run, String>| {
            match run {
                Ok(run) if run.violations.is_empty() => {
                    first.get_or_insert(run.digest);
                    let reason = run.unknown.get(run.missed).filter(|_| self.is_sweep);
                    unknown.extend(reason.map(|it| format!("seed {}: {it}", run.seed)));
                    return ControlFlow::Continue(());
                }
                run => failure = Some(run.map(|it| it.seed)),
            }
            ControlFlow::Break(())
        });
        if let Some(seed) = failure {
            return Err(self.explain(seed?)?);
        }
        if first != Some(run(seeds.start)?.digest) {
            return Err(self.difference(seeds.start)?);
        }
        let Some(reason) = unknown.first() else {
            return Ok(());
        };
        let note = format!("{} of {count} runs prove nothing; {reason}", unknown.len());
        // The test harness would hide an `eprintln!` of a test that passes.
        (unknown.len() < count)
            .then(|| drop(writeln!(io::stderr(), "{}", for_log(&note))))
            .ok_or(note)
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
        let (head, kept, seed) = if self.is_sweep {
            let (before, small) = (first.faults_struck(), shrinker.shrink(first, |_| {}));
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
        let kept = Source::new(file.display().to_string(), kept.text);
        let saved = self.place.write(&file, &kept.text);
        let report = self.report(
            &*self.mode.read(&kept).map_err(plain)?,
            seed,
            &file,
            &command,
        );
        Ok(format!(
            "{head}\n{report}\n  saved:  {saved} (it runs first from now on: commit it)"
        ))
    }

    /// Writes the page and the trace of a failing run beside a file, and tells what has happened.
    fn report(&self, scenario: &dyn Runnable, seed: u64, file: &Path, command: &str) -> String {
        let (run, page) = timeline::of(scenario, seed, PROGRAM);
        let replay = verdict::command(PROGRAM, scenario.source(), seed, Backend::Default);
        let of_part = verdict::page_command(PROGRAM, scenario.source(), seed);
        let page = page.replace(&of_part, command).replace(&replay, command);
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
        format!("{text}  replay: {command}\n  page:   {page}\n  trace:  {trace}")
    }

    /// The message for a seed that does not repeat.
    fn difference(&self, seed: u64) -> Result<String, String> {
        let scenario = self.read(seed)?;
        let [one, other] = [(); 2].map(|()| traced(&*scenario, seed));
        let pair = one.lines().zip(other.lines()).find(|it| it.0 != it.1);
        let lines = pair.map(|(one, other)| format!("  first:  {one}\n  second: {other}\n"));
        Ok(format!(
            "two runs of seed {seed} differ\n{}The usual causes: the order of a `HashMap`, the real clock, random numbers that are not from the \
            seed, `tokio::select!`, or a `static` that outlasts a run.\n  replay: {}",
            lines.unwrap_or_default(),
            self.place.command(Some(seed))
        ))
    }
}

fn traced(scenario: &dyn Runnable, seed: u64) -> String {
    let run = || scenario.run_traced(seed, Backend::Default);
    trace::text(TraceFilter::everything(), run).1
}
