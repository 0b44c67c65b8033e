//! The program without a command: it runs all shipped scenarios.

use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use miette::Report;
use netsplit_testbed::modes;
use netsplit_testbed::run::{Run, Runnable, Summary, Verdict};
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;

use super::exit_code::{INVALID, SUCCESS, code};
use super::files::FOLDER;
use super::run::print_errors;
use super::{Testbed, interrupt, print, progress, threads};
use netsplit_report::output::lock;
use netsplit_report::{counted, overview, verdict};
use netsplit_search::settings::Matrix;

/// Budget of events for all shipped scenarios: a minute and a half on two slow cores at 250,000 events a second each.
const BUDGET: u64 = 40_000_000;

/// Number of scenarios up to which each has a row. More are summed up by mode, so that the result fits one screen.
const ROWS: usize = 16;

impl Testbed<'_> {
    /// Runs every shipped scenario, on as many of its seeds as [`BUDGET`] allows.
    pub(super) fn run_shipped(&self) -> Result<u8, Report> {
        let sources = if self.shipped.is_empty() {
            self.sources(&[PathBuf::from(FOLDER)])?
        } else {
            self.name_file_that_is_not_embedded();
            let others = self.shipped.iter().filter(|it| !self.needs_servers(it));
            others.cloned().collect()
        };
        let scenarios = self.read_matrix(&Matrix::default(), sources);
        let Ok((_, scenarios)) = scenarios.inspect_err(|errors| print_errors(errors)) else {
            return Ok(INVALID);
        };
        let bar = progress(scenarios.iter().map(|one| one.seeds().count() as u64).sum());
        let made = Mutex::default();
        let (asked, done) = (&interrupt::asked, || bar.inc(1));
        interrupt::abandonable(
            || {
                netsplit_search::budget::within_until(
                    asked,
                    &scenarios,
                    BUDGET,
                    threads(None),
                    done,
                    &made,
                )
            },
            |_| {
                // The lock keeps abandoned runs out.
                let runs = lock(&made);
                bar.finish_and_clear();
                Ok(self.tell_shipped(&scenarios, &runs, bar.elapsed()))
            },
        )
    }

    /// Whether a scenario needs real servers, which a machine with only Rust lacks.
    fn needs_servers(&self, source: &Source) -> bool {
        self.mode_of(source).is_ok_and(|mode| mode.sweeps_files())
    }

    /// Prints the results of the shipped scenarios, and returns the exit code.
    fn tell_shipped(
        &self,
        scenarios: &[Box<dyn Runnable>],
        runs: &[Vec<Run>],
        took: Duration,
    ) -> u8 {
        let is_interrupted = interrupt::asked();
        let mut cut = 0;
        let mut rows: Vec<(&dyn Runnable, Summary)> = Vec::new();
        for (scenario, runs) in scenarios.iter().zip(runs) {
            let is_cut = runs.len() < scenario.seeds().count();
            let is_open =
                !scenario.violated().is_empty() && runs.iter().all(|run| run.violations.is_empty());
            if is_interrupted && is_cut && (runs.is_empty() || is_open) {
                continue;
            }
            cut += usize::from(is_cut);
            // An expected violation has been looked for until it was found.
            let is_complete = !is_cut || !scenario.violated().is_empty();
            let mut summary = Summary::of(&**scenario, runs, is_complete);
            if is_cut {
                summary.forget_gaps();
            }
            rows.push((&**scenario, summary));
        }
        print(&match rows.len() {
            ..=ROWS => verdict::table(&rows) + "\n",
            _ => overview::by_mode(&rows),
        });
        print(&verdict::unchecked_guarantees(&rows));
        print(&verdict::failures(
            &rows,
            &self.program,
            Backend::Default,
            0,
        ));
        if cut > 0 {
            print(&format!(
                "\n{} ran on the first seeds only; `{} run PATH` runs all\n",
                counted(cut, "scenario"),
                self.program
            ));
        }
        if let count @ 1.. = self
            .shipped
            .iter()
            .filter(|it| self.needs_servers(it))
            .count()
        {
            let (count, program) = (counted(count, "scenario"), &self.program);
            print(&format!(
                "skipped: {count} of real servers; `{program} run systems` runs them, or names what to install\n"
            ));
        }
        if is_interrupted {
            print(&format!(
                "\ninterrupted: {} of {} scenarios have a result\n",
                rows.len(),
                scenarios.len()
            ));
        }
        let worst = rows.iter().map(|(_, summary)| summary.verdict).max();
        let code = code(worst.max(is_interrupted.then_some(Verdict::Unknown)));
        if code == SUCCESS {
            print(&overview::what_to_try(&rows, self.modes, &self.program));
        }
        print(&overview::last_line(&rows, 0, took));
        code
    }

    /// Names a valid scenario below [`FOLDER`] that a run of the embedded ones leaves out.
    fn name_file_that_is_not_embedded(&self) {
        let on_disk = super::files::scenarios_in(FOLDER.as_ref()).unwrap_or_default();
        let is_left_out = |file: &&Source| {
            !self
                .shipped
                .iter()
                .any(|it| it.path == file.path || it.text == file.text)
                && modes::read(self.modes, file).is_ok()
        };
        if let Some(file) = on_disk.iter().find(is_left_out) {
            eprintln!(
                "note: {} is not built into the program; `{} run {FOLDER}` runs the files on disk",
                file.path, self.program
            );
        }
    }
}
