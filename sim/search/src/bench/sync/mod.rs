//! Cases of the report on sync throughput: the sustainable rate and the lag of each mode by one parameter at a time, and its
//! catch-up after a partition.

pub mod catch_up;
pub mod question;
pub mod subject;

use netsplit::{Span, Time};
use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::performance::{Performance, percentile};
use netsplit_testbed::scenario::{ScenarioError, Source};

use self::question::{BASE, Question, Setting};
use self::subject::{Subject, Workload};
use super::sustainable::{self, Query, Sustainable};
use super::{Figures, matrix};
use crate::figures::Figure;

/// Names of figures at the sustainable rate.
pub const REPLICATED: &str = "replicated per s";
/// Bytes that the servers send for each write.
pub const BYTES: &str = "bytes per write";
/// This figure is there if the search has ended at a limit of its own.
pub const IS_LOWER_BOUND: &str = "is lower bound";
/// Ending of the names of figures that begin with `link`, `disk` or `processor`.
pub const BUSY: &str = " busy percent";

/// A case of the report.
pub struct SyncCase<'a> {
    /// Its name in the baseline.
    pub name: String,
    subject: Subject<'a>,
    /// None for the partition.
    setting: Option<Setting>,
}

/// Whether a mode tells when a write has reached every replica.
pub fn is_tracked(mode: &dyn AnyMode) -> bool {
    // The last case has the lightest load. If it is invalid, its own measurement says so.
    let lightest = matrix::of(mode).pop();
    let scenario = lightest.and_then(|case| mode.read(&case.source).ok());
    let run = scenario.and_then(|scenario| scenario.performance(0, Span::ZERO));
    run.is_some_and(|run| run.writes.is_some())
}

/// All cases of these modes.
pub fn cases<'a>(modes: &[&'a dyn AnyMode]) -> Vec<SyncCase<'a>> {
    let mut cases: Vec<SyncCase<'a>> = Vec::new();
    for subject in Subject::all(modes) {
        let points = Question::ALL.iter().flat_map(|it| it.points(&subject));
        let settings = [Setting::base(&subject)].into_iter();
        let settings = settings.chain(points.map(|point| point.setting));
        for setting in settings.map(Some).chain([None]) {
            let name = subject.case_name(setting.as_ref().map_or(catch_up::NAME, |it| &it.name));
            if cases.iter().all(|known| known.name != name) {
                cases.push(SyncCase {
                    name,
                    subject,
                    setting,
                });
            }
        }
    }
    cases
}

impl SyncCase<'_> {
    /// Whether `bench --check` measures it.
    pub fn is_watched(&self) -> bool {
        self.setting.as_ref().is_some_and(|it| it.name == BASE)
    }

    /// Reason why the mode cannot do its job in this case.
    pub fn misconfiguration(&self) -> Option<String> {
        let setting = self.setting.as_ref()?;
        let source = self.subject.source(setting, &Workload::SEARCH, "");
        matrix::misconfiguration(self.subject.mode, &source)
    }

    /// Figures of the case; none if it has a misconfiguration.
    pub fn measure(&self) -> Result<Figures, ScenarioError> {
        let Some(setting) = &self.setting else {
            return catch_up::measure(&self.subject);
        };
        if self.misconfiguration().is_some() {
            return Ok(Figures::new());
        }
        let source = self.subject.source(setting, &Workload::SEARCH, "");
        let found = sustainable::find(&[self.subject.mode], &source, Query::RATE)?;
        let mut figures = Figures::new();
        for (name, figure) in [(REPLICATED, Figure::Replicated), (BYTES, Figure::Bytes)] {
            let value = found.figures.get(figure);
            figures.extend(value.map(|value| (name.to_owned(), value.round() as u64)));
        }
        for limit in &found.limits {
            let percent = (limit.busy * 100.0).round() as u64;
            figures.insert(format!("{}{BUSY}", limit.kind), percent);
        }
        if found.end.is_lower_bound() {
            figures.insert(IS_LOWER_BOUND.to_owned(), 1);
        }
        let lags = self.lags_at_half_rate(setting, &found)?;
        for percent in [50, 99] {
            let lag = percentile(&lags, percent).map(|lag| lag.as_nanos() / 1_000);
            figures.extend(lag.map(|micros| (format!("lag p{percent} us"), micros)));
        }
        Ok(figures)
    }

    /// Lags in ascending order. At the sustainable rate itself they would mostly show how close to the limit the search has ended.
    fn lags_at_half_rate(
        &self,
        setting: &Setting,
        found: &Sustainable,
    ) -> Result<Vec<Span>, ScenarioError> {
        let get = |figure| found.figures.get(figure).unwrap_or(0.0);
        let per_second = (get(Figure::Offered) / 2.0) as u64;
        if per_second == 0 {
            return Ok(Vec::new());
        }
        let settling = Span::secs(1);
        let window = Span::secs(if per_second > 1_000 { 4 } else { 20 });
        // The run goes on, so that the last writes of the window can spread.
        let tail = Span::millis(500 + get(Figure::LagP99) as u64);
        let load = Workload {
            clients: found.clients,
            per_second,
            length: settling + window + tail,
        };
        let from = Time::ZERO + self.subject.warm_up() + settling;
        let source = self.subject.source(setting, &load, "");
        let run = run(&self.subject, &source, 0)?;
        let writes = run.writes.iter().flatten();
        let writes = writes.filter(|write| (from..from + window).contains(&write.acked));
        let mut lags: Vec<Span> = writes.map(|write| run.lag(write)).collect();
        lags.sort_unstable();
        Ok(lags)
    }
}

fn run(subject: &Subject<'_>, source: &Source, seed: u64) -> Result<Performance, ScenarioError> {
    let scenario = subject.mode.read(source)?;
    let run = scenario.performance(seed, subject.warm_up());
    run.ok_or_else(|| ScenarioError::new(source, None, "the mode does not measure performance"))
}
