//! The sustainable rate of a scenario: the highest at which latency and lag are within a bound, and nothing piles up.
//!
//! A pilot run at a light load shows when the cluster is ready, and how long latency and lag are without queues. These set the length
//! of the probes that follow. The rate rises until a probe is overloaded. What that probe has delivered is close to the capacity, so it
//! is the next guess. From there the search takes growing steps, and bisects once they overshoot. At last it goes beyond the bound, for the peak.

mod cost;
mod probe;
mod rates;

use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::scenario::{ScenarioError, Source};

pub use self::cost::Cost;
pub use self::probe::Probe;
use self::probe::Prober;
use super::slo::Slo;
use crate::figures::{Figure, Figures};

/// Usual limit of the operations in one probe. Each takes some hundred bytes until the probe ends.
pub const MOST_OPERATIONS: u64 = 1_000_000;

/// Keys of a scenario that the search sets itself or leaves out, as paths.
pub const IGNORED_KEYS: [&[&str]; 4] = [&["duration"], &["step"], &["load"], &["expect"]];

/// The share by which a rate can be wrong: the resolution of the search, and the noise of its probes.
pub const ERROR: f64 = 0.1;

/// Largest number of probes after the pilot.
const MOST_PROBES: usize = 20;
/// Factor by which the rate rises until a probe is overloaded.
const CLIMB: f64 = 4.0;
/// Factor between a sustained and an overloaded rate at which the search ends.
const RESOLUTION: f64 = 1.025;
/// The same if the overloaded probe has delivered the sustained rate, within [`RESOLUTION`]. That rate is then the capacity.
const CONFIRMED_RESOLUTION: f64 = 1.05;
/// Share of replaced writes from which the result depends on the number of keys.
const MANY_REPLACED: f64 = 0.1;

/// What keeps the rate from being higher.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum End {
    /// Writes pile up before they reach every replica.
    Backlog,
    /// They take longer than the bound to reach it.
    Lag,
    /// Requests take longer than the bound, or queue.
    Latency,
    /// Operations fail or time out.
    Failures,
    /// A panic, a livelock or a storm of messages ends the run.
    Breakdown,
    /// A scenario can have no more clients.
    Clients,
    /// No higher rate was tried.
    LargestRate,
}

impl End {
    /// Its name in tables and files.
    pub fn name(self) -> &'static str {
        match self {
            End::Backlog => "backlog",
            End::Lag => "lag",
            End::Latency => "latency",
            End::Failures => "failures",
            End::Breakdown => "breakdown",
            End::Clients => "clients",
            End::LargestRate => "largest rate",
        }
    }

    /// A sentence for the report.
    pub fn explanation(self) -> &'static str {
        match self {
            End::Backlog => "at a higher rate, writes pile up before they reach every replica",
            End::Lag => {
                "at a higher rate, writes take longer than the bound to reach every replica"
            }
            End::Latency => {
                "at a higher rate, requests take longer than the bound, or clients fall behind"
            }
            End::Failures => "at a higher rate, operations fail or time out",
            End::Breakdown => {
                "at a higher rate, a panic, a livelock or a storm of messages ends the run"
            }
            End::Clients => {
                "the most clients that a scenario can have offer no more at this latency, so the system may sustain more"
            }
            End::LargestRate => {
                "no higher rate was tried, so the system may sustain more; `machine` or `network.bandwidth` gives it a limit"
            }
        }
    }

    /// Whether the search has reached a limit of its own, and none of the system.
    pub fn is_lower_bound(self) -> bool {
        matches!(self, End::Clients | End::LargestRate)
    }
}

/// The busiest link, disk or processor at the sustainable rate.
#[derive(Clone, Debug)]
pub struct Limit {
    /// `link`, `disk` or `processor`.
    pub kind: &'static str,
    /// Which one of them.
    pub name: String,
    /// Share of the time in which it works.
    pub busy: f64,
    /// Rate of operations at which it would work all the time, if each cost what it does at the sustainable rate.
    pub ok_per_s: f64,
}

/// Result of a search.
#[derive(Clone, Debug)]
pub struct Sustainable {
    /// Figures at the sustainable rate. If there is none, the rates are zero and the rest is that of the lightest load.
    pub figures: Figures,
    /// What keeps the rate from being higher.
    pub end: End,
    /// Limits of the resources that the scenario bounds, the lowest first.
    pub limits: Vec<Limit>,
    /// Clients at the sustainable rate.
    pub clients: u64,
    /// The rate that they were asked for; none if no rate is within the bound.
    pub asked: Option<f64>,
    /// The highest rate that any probe has delivered, whatever its latency and lag.
    pub peak: f64,
    /// All probes with the pilot, by their rates.
    pub curve: Vec<Probe>,
    /// What a write costs at the rate of the file, if that is asked for.
    pub cost: Option<Cost>,
    /// The figures at the rate of a baseline, if there is one.
    pub at_baseline: Option<Figures>,
    /// What a reader must know to interpret the figures.
    pub notes: Vec<String>,
}

/// What a search is asked for.
#[derive(Clone, Copy)]
pub struct Query<'a> {
    /// The seed of all probes.
    pub seed: u64,
    /// The bound.
    pub slo: Slo,
    /// The most operations in a probe.
    pub most_operations: u64,
    /// Whether the peak and the cost of a write are wanted too.
    pub is_full: bool,
    /// A further rate to measure.
    pub baseline_rate: Option<f64>,
    /// Sees each probe.
    pub on_probe: &'a (dyn Fn(&Probe) + Sync),
}

impl Query<'_> {
    /// The rate alone, within the default bound.
    pub const RATE: Query<'static> = Query {
        seed: 0,
        slo: Slo::DEFAULT,
        most_operations: MOST_OPERATIONS,
        is_full: false,
        baseline_rate: None,
        on_probe: &|_| {},
    };
}

/// Finds the sustainable rate of a scenario.
pub fn find(
    modes: &[&dyn AnyMode],
    source: &Source,
    query: Query<'_>,
) -> Result<Sustainable, ScenarioError> {
    let (prober, pilot) = Prober::start(modes, source, query)?;
    let (mut notes, mut curve) = (prober.notes.clone(), vec![pilot.clone()]);
    // The pilot has few operations, so a single slow one can put it beyond the bound.
    if pilot.overload == Some(End::Latency) || query.is_full && pilot.overload == Some(End::Lag) {
        climb(&prober, &mut curve)?;
    }
    let start = curve.iter().rfind(|it| it.overload.is_none()).cloned();
    let mut search = start.map(|start| Search::new(start, prober.largest_rate()));
    if let Some(search) = &mut search {
        search.above = curve.iter().find(|it| it.rate > search.best.rate).cloned();
        while let Some(rate) = search.next_rate() {
            curve.push(prober.probe(rate)?);
            search.add(curve[curve.len() - 1].clone());
        }
        if let Some(above) = search.above.as_ref().filter(|_| !search.is_resolved()) {
            notes.push(format!("the search stopped after {MOST_PROBES} probes; the limit is between {:.0}/s and {:.0}/s", search.best.rate, above.rate));
        }
        notes.extend(few_keys(&search.best.figures));
        curve.sort_by(|one, other| one.rate.total_cmp(&other.rate));
        if query.is_full {
            climb(&prober, &mut curve)?;
        }
    }
    let asked = search.as_ref().map(|it| it.best.rate);
    let (mut best, end) = match search {
        Some(search) => (search.best, search.above.and_then(|it| it.overload)),
        None => (pilot.clone(), pilot.overload),
    };
    if asked.is_none() {
        notes.push(format!("even {} operations a second are beyond the bound; latency and lag are those of that rate", pilot.rate));
        notes.extend(
            (end == Some(End::Lag))
                .then(|| "`--slo lag=none` gives the rate that clients see".to_owned()),
        );
        for rate in [Figure::Offered, Figure::Ok, Figure::Replicated] {
            best.figures.set(rate, pilot.figures.get(rate).map(|_| 0.0));
        }
        best.limits.clear();
    }
    let peak = curve.iter().map(|it| it.delivered).fold(0.0, f64::max);
    let at_baseline =
        query
            .baseline_rate
            .map(|rate| match curve.iter().find(|it| it.rate == rate) {
                Some(known) => Ok(known.figures),
                None => prober.probe(rate).map(|it| it.figures),
            });
    Ok(Sustainable {
        end: end.unwrap_or(End::LargestRate),
        peak: peak.max(best.figures.get(Figure::Ok).unwrap_or(0.0)),
        cost: (query.is_full && peak > 0.0)
            .then(|| prober.cost(asked.unwrap_or(peak)))
            .transpose()?
            .flatten(),
        at_baseline: at_baseline.transpose()?,
        figures: best.figures,
        limits: best.limits,
        clients: best.clients,
        asked,
        curve,
        notes,
    })
}

/// Adds probes above the last one, until the system is offered half as much again as it has ever delivered.
fn climb(prober: &Prober<'_>, curve: &mut Vec<Probe>) -> Result<(), ScenarioError> {
    loop {
        let (peak, last) = (
            curve.iter().map(|it| it.delivered).fold(0.0, f64::max),
            &curve[curve.len() - 1],
        );
        if last.rate >= (peak * 1.5).min(prober.largest_rate())
            || last.overload == Some(End::Breakdown)
        {
            return Ok(());
        }
        let busiest = last.limits.first().map_or(0.0, |it| it.busy);
        let factor = (1.6 / busiest).clamp(1.6, CLIMB) * (last.delivered / last.rate).min(1.0);
        curve.push(prober.probe((last.rate * factor.max(1.3)).min(prober.largest_rate()))?);
    }
}

/// Warns if newer writes replace many before they have spread. The keys then bound the backlog, whatever the replicas can carry.
fn few_keys(figures: &Figures) -> Option<String> {
    let replaced = figures.get(Figure::Replaced)?;
    let share = replaced / (replaced + figures.get(Figure::Replicated)?);
    (share > MANY_REPLACED).then(|| {
        "newer writes replace more than a tenth before they spread, which keeps the backlog short; the keys are those of the \
         file, and more of them (`--option workload.keys=N`) show what the replicas can carry"
            .to_owned()
    })
}

/// Choice of the rates to probe.
struct Search {
    /// The sustained probe with the highest rate.
    best: Probe,
    /// The overloaded probe with the lowest rate.
    above: Option<Probe>,
    /// Number of probes in a row with the outcome of the last one, and whether that was overloaded.
    streak: (u32, bool),
    largest_rate: f64,
    probes: usize,
}

impl Search {
    fn new(pilot: Probe, largest_rate: f64) -> Search {
        Search {
            best: pilot,
            above: None,
            streak: (0, false),
            largest_rate,
            probes: 0,
        }
    }

    fn add(&mut self, probe: Probe) {
        let is_overloaded = probe.overload.is_some();
        let (length, was_overloaded) = self.streak;
        let before = length * u32::from(is_overloaded == was_overloaded);
        self.streak = (before + 1, is_overloaded);
        self.probes += 1;
        match is_overloaded {
            true => self.above = Some(probe),
            false => self.best = probe,
        }
    }

    fn is_resolved(&self) -> bool {
        match &self.above {
            // Clients get less than they ask for, and asking for more gives no more.
            Some(above)
                if self.best.delivered < self.best.rate * 0.95
                    && (1.0..RESOLUTION).contains(
                        &(above.delivered.max(self.best.delivered)
                            / above.delivered.min(self.best.delivered)),
                    ) =>
            {
                true
            }
            // A step of exactly the resolution must count, however it is rounded.
            Some(above) => above.rate <= self.best.rate * self.resolution(above) * 1.001,
            None => self.best.rate >= self.largest_rate,
        }
    }

    fn resolution(&self, above: &Probe) -> f64 {
        match (1.0 / RESOLUTION..RESOLUTION).contains(&(above.delivered / self.best.rate)) {
            true => CONFIRMED_RESOLUTION,
            false => RESOLUTION,
        }
    }

    fn next_rate(&self) -> Option<f64> {
        if self.is_resolved() || self.probes == MOST_PROBES {
            return None;
        }
        let low = self.best.rate;
        let Some(above) = &self.above else {
            // A resource that would be full sooner saves the cost of a probe far beyond it.
            let busiest = self.best.limits.first().map_or(0.0, |it| it.busy);
            let factor = (1.1 / busiest).clamp(1.5, CLIMB);
            return Some((low * factor).min(self.largest_rate));
        };
        let middle = (low * above.rate).sqrt();
        let (length, is_overloaded) = self.streak;
        let step = (1..length.min(8)).fold(self.resolution(above), |step, _| step * step);
        if is_overloaded {
            // A system that collapses under overload delivers less than it has sustained.
            let guess = (above.delivered * 0.99).min(above.rate / step);
            let is_near = above.delivered > low * 0.97 && length == 1;
            return Some(match guess > low * RESOLUTION {
                true => guess,
                false if is_near => (low * step).min(middle),
                false => middle,
            });
        }
        let is_near = above.delivered > low * 0.9;
        Some(match is_near {
            true => (low * step).min(middle),
            false => middle,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Result and number of probes for a system that delivers a share of its capacity when it is overloaded.
    fn search(capacity: f64, share: f64) -> (f64, usize) {
        let probe = |rate: f64| Probe {
            rate,
            delivered: match rate > capacity {
                true => rate.min(capacity * share),
                false => rate,
            },
            overload: (rate > capacity).then_some(End::Backlog),
            figures: Figures::default(),
            limits: Vec::new(),
            clients: 1,
        };
        let mut search = Search::new(probe(20.0), 1e6);
        while let Some(rate) = search.next_rate() {
            search.add(probe(rate));
        }
        assert!(search.is_resolved(), "{capacity}, {share}");
        (search.best.rate, search.probes)
    }

    #[test]
    fn search_finds_the_capacity_whatever_an_overloaded_probe_delivers() {
        for capacity in [21.0, 333.0, 1_824.0, 6_080.0, 131_000.0] {
            for share in [0.0, 0.3, 0.8, 1.0, 1.2, 10.0] {
                let (found, _) = search(capacity, share);
                assert!((capacity / 1.051..=capacity).contains(&found), "{found}");
            }
        }
    }

    #[test]
    fn delivered_rate_ends_the_search_in_two_more_probes() {
        // 80, 320, 1280 and 5120 a second come first.
        assert_eq!(search(1_824.0, 1.0).1, 4 + 2);
    }

    #[test]
    fn system_without_a_limit_gets_the_largest_rate() {
        assert_eq!(search(f64::MAX, 1.0).0, 1e6);
    }
}
