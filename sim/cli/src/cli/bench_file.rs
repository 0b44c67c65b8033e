//! `netsplit bench FILE`: finds the sustainable rate of scenarios, and compares it with a baseline.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use miette::Report;
use netsplit_histories::InputLimit;
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::Source;

use super::bench::BenchArgs;
use super::exit_code::{INVALID, SUCCESS, UNKNOWN, VIOLATION};
use super::experiment::terminal_width;
use super::interrupt;
use super::{Testbed, files, print, progress, threads};
use crate::experiment::gate::Baseline;
use crate::experiment::{Experiment, Row, label, table};
use netsplit_report::diagnostic;
use netsplit_report::output::lock;
use netsplit_search::bench::slo::Slo;
use netsplit_search::bench::sustainable::{self, IGNORED_KEYS, Probe, Query, Sustainable};
use netsplit_search::settings::Cell;
use netsplit_search::{Job, in_order_until};

/// Default of `--tolerance`.
const TOLERANCE: f64 = 0.05;
/// From this time on, each probe is printed.
const SILENCE: Duration = Duration::from_secs(1);

impl Testbed<'_> {
    pub(super) fn bench_file(&self, sources: Vec<Source>, args: &BenchArgs) -> Result<u8, Report> {
        let matrix = args.experiment.matrix()?;
        if let Some(setting) = matrix.first_within(&IGNORED_KEYS) {
            miette::bail!(
                help = "the search sets the duration itself, and leaves out [[step]], [[load]] and [expect]; `run` takes this key",
                "{setting} has no effect on `bench`"
            );
        }
        let (cells, scenarios) = match self.read_matrix(&matrix, sources) {
            Ok(read) => read,
            Err(errors) => {
                errors.iter().for_each(|it| diagnostic::print(it.as_ref()));
                return Ok(INVALID);
            }
        };
        let baseline = args.check.as_deref().map(|it| read_baseline(it, args));
        let baseline = baseline.transpose()?;
        args.experiment.prepare(std::iter::empty())?;
        let searches = Mutex::new(vec![Vec::new(); scenarios.len()]);
        let slo = bound(args, baseline.as_ref())?;
        let rates = Vec::from_iter(cells.iter().map(|cell| baseline.as_ref()?.rate_of(cell)));
        let work = || self.search((&cells, &scenarios), (args, slo, &rates), &searches);
        interrupt::abandonable(work, |ended| {
            let searches = lock(&searches);
            let is_whole = ended.transpose()?.is_some() && !interrupt::asked();
            let rows = cells.iter().zip(&scenarios).zip(&*searches);
            let rows = rows.filter(|(_, seeds)| !seeds.is_empty());
            let rows =
                rows.map(|((cell, scenario), seeds)| Row::searched(cell, &**scenario, seeds));
            let experiment = Experiment {
                rows: rows.collect(),
                fixed: matrix.fixed,
                slo: Some(slo),
            };
            if !is_whole {
                if !experiment.rows.is_empty() {
                    print(&table::text(&experiment, terminal_width()));
                    args.experiment.write(&experiment)?;
                }
                print("interrupted: not all searches were made\n");
                return Ok(UNKNOWN);
            }
            let tolerance = args.tolerance.unwrap_or(TOLERANCE);
            let changes =
                (baseline.as_ref()).map(|it| (it.compare(&experiment, tolerance), it.remark(slo)));
            print(&match &changes {
                Some((changes, remark)) => changes.markdown() + remark,
                None => table::text(&experiment, terminal_width()),
            });
            args.experiment.write(&experiment)?;
            Ok(match changes.is_none_or(|it| it.0.passes()) {
                true => SUCCESS,
                false => VIOLATION,
            })
        })
    }

    /// Adds the result of each seed to those of its scenario.
    fn search(
        &self,
        (cells, scenarios): (&[Cell], &[Box<dyn Runnable>]),
        (args, slo, baseline_rates): (&BenchArgs, Slo, &[Option<f64>]),
        searches: &Mutex<Vec<Vec<Sustainable>>>,
    ) -> Result<(), Report> {
        let seeds = |scenario: &dyn Runnable| {
            let first = scenario.seeds().start;
            args.seeds.clone().unwrap_or(first..first + 1)
        };
        let jobs: Vec<Job> = (0..)
            .zip(scenarios)
            .flat_map(|(place, scenario)| seeds(&**scenario).map(move |seed| (place, seed)))
            .collect();
        let (modes, bar) = (self.modes, progress(jobs.len() as u64));
        let find = |job: usize| {
            let (place, seed) = jobs[job];
            // A search that ends at once needs no progress.
            let on_probe = |probe: &Probe| {
                if bar.elapsed() >= SILENCE {
                    bar.suspend(|| {
                        eprintln!("{}: {}", label(&cells[place]), table::probe_line(probe))
                    });
                }
            };
            let query = Query {
                seed,
                slo,
                is_full: true,
                baseline_rate: baseline_rates[place],
                on_probe: &on_probe,
                ..Query::RATE
            };
            (
                place,
                sustainable::find(modes, scenarios[place].source(), query),
            )
        };
        let mut error = None;
        in_order_until(
            &interrupt::asked,
            jobs.len(),
            threads(args.jobs),
            find,
            |(place, found)| {
                bar.inc(1);
                match found {
                    Ok(found) => lock(searches)[place].push(found),
                    Err(wrong) => error = Some(wrong),
                }
                match error {
                    None => ControlFlow::Continue(()),
                    Some(_) => ControlFlow::Break(()),
                }
            },
        );
        bar.finish_and_clear();
        error.map_or(Ok(()), |error| Err(error.into()))
    }
}

/// Reads the file of `--check`. It may not be an output too, or a failed check would pass when it is repeated.
fn read_baseline(path: &Path, args: &BenchArgs) -> Result<Baseline, Report> {
    let source = files::read(path, InputLimit::RESULTS).map_err(|error| {
        let help = "write a baseline with `bench FILE --json BASELINE`, and name it behind --check";
        miette::miette!(help = help, "{error}")
    })?;
    let full = path.canonicalize().ok().filter(|_| path.is_file());
    let is_baseline = |output: &PathBuf| full.is_some() && output.canonicalize().ok() == full;
    if args.experiment.outputs().any(is_baseline) {
        miette::bail!(
            help = "write the new figures to another file, or leave out --check",
            "{} is the baseline, which the output would overwrite",
            path.display()
        );
    }
    Ok(Baseline::read(&source)?)
}

/// The bound of a search. Rates within different bounds cannot be compared.
fn bound(args: &BenchArgs, baseline: Option<&Baseline>) -> Result<Slo, Report> {
    match (args.slo, baseline.and_then(Baseline::slo)) {
        (Some(asked), Some(stored)) if asked != stored => Err(miette::miette!(
            help = "leave out --slo, or write the baseline anew",
            "the baseline has the bound {stored}, and --slo is {asked}"
        )),
        (asked, stored) => Ok(asked.or(stored).unwrap_or(Slo::DEFAULT)),
    }
}
