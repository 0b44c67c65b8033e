//! The runs of a test: seed after seed, until one fails or the budget is spent.
//!
//! The budget counts events, and results are taken in the order of their seeds. So every machine runs the same seeds, on any number
//! of cores.

use std::ops::{ControlFlow, Range};
use std::path::Path;
use std::sync::Mutex;

use netsplit_program::{MODE, Record, record};
use netsplit_report::output::lock;
use netsplit_testbed::run::Verdict;
use netsplit_testbed::run::claims::{ClaimKind, Evidence, Ledger, WORKLOAD};
use netsplit_testbed::scenario::{ScenarioError, Source};

use super::flags::TestArgs;
use super::results;
use super::scenario::Scenarios;
use super::summary::Spread;
use crate::cli::{interrupt, progress, threads};
use netsplit_report::timeline;
use netsplit_search::seeds::Seeds;

/// Weighted events of all runs of a test, unless it names its seeds.
const BUDGET_EVENTS: u64 = 8_000_000;
/// Largest number of seeds within the budget.
const MOST_SEEDS: u64 = 100;

/// A run with all that is stored of it.
pub(super) struct Recorded {
    pub(super) source: Source,
    pub(super) record: Record,
    /// Its timeline, if it was traced.
    pub(super) page: Option<String>,
}

impl Recorded {
    /// Runs a scenario, and makes its page from the same run. `program` is the name of this program.
    pub(super) fn with_page(
        source: Source,
        seed: u64,
        program: &str,
    ) -> Result<Recorded, ScenarioError> {
        let scenario = MODE.read(&source)?;
        let work = || record(&source, seed);
        let (record, page) = timeline::of_work(&*scenario, program, work, |it| &it.run)?;
        Ok(Recorded {
            source,
            record,
            page: Some(page),
        })
    }
}

/// The results so far.
#[derive(Default)]
pub(super) struct Found {
    /// The first run with the worst verdict. One that has tested nothing stands here only until another has.
    pub(super) worst: Option<Recorded>,
    /// Seeds whose runs have ended.
    pub(super) seeds: Range<u64>,
    /// Number of these whose verdict is unknown.
    pub(super) unknown: u64,
    /// Number of those that have tested nothing. They are neither valid nor counted as unknown.
    pub(super) idle: u64,
    /// The claims of those without a violation.
    pub(super) ledger: Ledger,
    /// Figures over the valid ones.
    pub(super) spread: Spread,
    /// Whether the search has come to its end, and was not interrupted.
    pub(super) is_complete: bool,
}

impl Found {
    /// Takes the run of the next seed, and says whether it ends the search.
    fn take(&mut self, recorded: Recorded) -> ControlFlow<()> {
        let (seed, verdict) = (recorded.record.run.seed, recorded.record.run.verdict());
        let first = if self.seeds.is_empty() {
            seed
        } else {
            self.seeds.start
        };
        self.seeds = first..seed + 1;
        if verdict != Verdict::Violated {
            let mut claims = recorded.record.claims.clone();
            let lack = results::lack(&recorded.record).map(str::to_owned);
            claims.add(ClaimKind::History, WORKLOAD, Evidence::unless(lack, 1));
            self.ledger.add(&claims);
        }
        // The verdict of a run that has tested something.
        let weight = |it: &Record| results::lack(it).is_none().then(|| it.run.verdict());
        match verdict {
            _ if weight(&recorded.record).is_none() => self.idle += 1,
            Verdict::Holds => self.spread.add(&recorded.record),
            Verdict::Unknown => self.unknown += 1,
            Verdict::Violated => {}
        }
        if self
            .worst
            .as_ref()
            .is_none_or(|it| weight(&it.record) < weight(&recorded.record))
        {
            self.worst = Some(recorded);
        }
        match verdict {
            Verdict::Violated => ControlFlow::Break(()),
            Verdict::Holds | Verdict::Unknown => ControlFlow::Continue(()),
        }
    }
}

/// A search for a seed that fails.
pub(super) struct Search<'a> {
    pub(super) args: &'a TestArgs,
    pub(super) scenarios: &'a Scenarios,
    /// Where the scenario of the worst run will be stored.
    pub(super) path: &'a Path,
    /// Name of this program.
    pub(super) program: &'a str,
}

/// The first seed of a test.
pub(super) fn first_seed(args: &TestArgs) -> u64 {
    let of_range = args.seeds.as_ref().map(|seeds| seeds.start);
    args.seed.or(of_range).unwrap_or(0)
}

impl Search<'_> {
    /// Makes the runs, and keeps `found` up to date. A signal reaches the nodes too, so no run counts that ends after one.
    pub(super) fn run(&self, found: &Mutex<Found>) -> Result<(), ScenarioError> {
        let seed = first_seed(self.args);
        let first = self.with_page(seed)?;
        if interrupt::asked() {
            return Ok(());
        }
        let count = self.number_of_seeds(first.record.run.cost);
        if lock(found).take(first).is_continue() {
            self.run_seeds(seed + 1..seed.saturating_add(count), found)?;
        }
        let untraced = {
            let mut found = lock(found);
            found.is_complete = !interrupt::asked();
            let worst = found.worst.as_ref().filter(|it| it.page.is_none());
            worst
                .map(|it| it.record.run.seed)
                .filter(|_| found.is_complete)
        };
        if let Some(seed) = untraced {
            let again = self.with_page(seed)?;
            if let Some(worst) = &mut lock(found).worst
                && worst.record.run.digest == again.record.run.digest
            {
                worst.page = again.page;
            }
        }
        Ok(())
    }

    fn with_page(&self, seed: u64) -> Result<Recorded, ScenarioError> {
        Recorded::with_page(self.scenarios.source(seed, self.path), seed, self.program)
    }

    /// Number of seeds to run, if the first has taken so many events.
    fn number_of_seeds(&self, events: u64) -> u64 {
        let wanted = match (&self.args.seeds, self.args.seed) {
            (Some(seeds), _) => seeds.end - seeds.start,
            (None, Some(_)) => 1,
            (None, None) => (BUDGET_EVENTS / events.max(1)).min(MOST_SEEDS),
        };
        wanted.max(self.args.test_count.into())
    }

    fn run_seeds(&self, seeds: Range<u64>, found: &Mutex<Found>) -> Result<(), ScenarioError> {
        let bar = progress(seeds.end - seeds.start);
        let run = |seed| {
            let source = self.scenarios.source(seed, self.path);
            let record = record(&source, seed)?;
            Ok(Recorded {
                source,
                record,
                page: None,
            })
        };
        let seeds = Seeds {
            is_interrupted: &interrupt::asked,
            ..Seeds::new(seeds, threads(self.args.jobs))
        };
        let result = seeds.run(run, |recorded| {
            if interrupt::asked() {
                return ControlFlow::Break(());
            }
            bar.inc(1);
            lock(found).take(recorded)
        });
        bar.finish_and_clear();
        // A node that the signal has ended is no error of the scenario.
        result.or_else(|error| {
            if interrupt::asked() {
                Ok(())
            } else {
                Err(error)
            }
        })
    }
}
