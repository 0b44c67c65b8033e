//! `netsplit bench FILE`: finds the sustainable rate of scenarios, and compares it with a baseline.

use std::sync::Mutex;
use std::time::Duration;

use miette::Report;
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::Source;

use super::bench::{BenchArgs, print_changes};
use super::exit_code::{INVALID, SUCCESS, UNKNOWN};
use super::experiment::terminal_width;
use super::interrupt;
use super::{Testbed, print, progress, threads};
use crate::experiment::{Experiment, Row, json, label, table};
use netsplit_report::output::lock;
use netsplit_report::{diagnostic, verdict};
use netsplit_search::Job;
use netsplit_search::bench::baseline::Baseline;
use netsplit_search::bench::measure_each;
use netsplit_search::bench::slo::Slo;
use netsplit_search::bench::sustainable::{self, IGNORED_KEYS, Probe, Query, Sustainable};
use netsplit_search::settings::Cell;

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
        let baseline = match &args.check {
            Some(path) => Some(Baseline::of_scenarios(&self.read_baseline(path, args)?)?),
            None => None,
        };
        args.experiment.prepare(std::iter::empty())?;
        let searches = Mutex::new(vec![Vec::new(); scenarios.len()]);
        let slo = bound(args, baseline.as_ref())?;
        let rates = Vec::from_iter(cells.iter().map(|cell| {
            let (title, varied) = (verdict::title(&cell.file), json::settings(&cell.varied));
            baseline.as_ref()?.rate_of(&title, &varied)
        }));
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
            let code = match &baseline {
                Some(baseline) => {
                    let measured = Vec::from_iter(experiment.rows.iter().map(Row::entry));
                    let changes = baseline.compare(&measured, args.tolerance.or(Some(TOLERANCE)));
                    print_changes(&changes, baseline.remark(slo))
                }
                None => {
                    print(&table::text(&experiment, terminal_width()));
                    SUCCESS
                }
            };
            args.experiment.write(&experiment)?;
            Ok(code)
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
        let find = |&(place, seed): &Job| {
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
            sustainable::find(modes, scenarios[place].source(), query)
        };
        let take = |&(place, _): &Job, found| {
            bar.inc(1);
            lock(searches)[place].push(found);
        };
        let ended = measure_each(&jobs, (threads(args.jobs), &interrupt::asked), find, take);
        bar.finish_and_clear();
        Ok(ended?)
    }
}

/// The bound of a search. Rates within different bounds cannot be compared.
fn bound(args: &BenchArgs, baseline: Option<&Baseline>) -> Result<Slo, Report> {
    match (args.slo, baseline.and_then(|it| it.slo)) {
        (Some(asked), Some(stored)) if asked != stored => Err(miette::miette!(
            help = "leave out --slo, or write the baseline anew",
            "the baseline has the bound {stored}, and --slo is {asked}"
        )),
        (asked, stored) => Ok(asked.or(stored).unwrap_or(Slo::DEFAULT)),
    }
}
