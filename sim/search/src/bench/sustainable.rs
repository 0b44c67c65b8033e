//! The sustainable rate of a scenario: the highest offered rate at which the backlog does not grow and clients get what they ask for.
//!
//! A pilot run at a light load shows when the cluster is ready, and how long latency and lag are without queues. These set the length
//! of the probes that follow. The rate rises until a probe is overloaded. What that probe has delivered is close to the capacity, so it
//! is the next guess. From there the search takes growing steps, and bisects once they overshoot.

mod probe;

use netsplit::plural::counted;
use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::scenario::document::Document;
use netsplit_testbed::scenario::{ScenarioError, Source};

use self::probe::{Probe, Prober};
use crate::figures::{Figure, Figures};

/// Usual limit of the operations in one probe. Each takes some hundred bytes until the probe ends.
pub const MOST_OPERATIONS: u64 = 1_000_000;

/// Keys of a scenario that the search sets itself or leaves out, as paths.
pub const IGNORED_KEYS: [&[&str]; 6] = [
    &["workload", "rate"],
    &["duration"],
    &["fault"],
    &["step"],
    &["load"],
    &["expect"],
];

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
    /// Requests queue.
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
            End::Latency => "at a higher rate, requests queue and clients fall behind",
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
    /// Figures at the sustainable rate. If even the lightest load is too much, the rates are zero and the rest is missing.
    pub figures: Figures,
    /// What keeps the rate from being higher.
    pub end: End,
    /// Limits of the resources that the scenario bounds, the lowest first.
    pub limits: Vec<Limit>,
    /// Clients at the sustainable rate.
    pub clients: u64,
    /// Number of probes after the pilot.
    pub probes: usize,
    /// What a reader must know to interpret the figures.
    pub notes: Vec<String>,
}

/// Finds the sustainable rate of a scenario under one seed, with at most `most_operations` in a probe.
pub fn find(
    modes: &[&dyn AnyMode],
    source: &Source,
    seed: u64,
    most_operations: u64,
) -> Result<Sustainable, ScenarioError> {
    let (prober, pilot) = Prober::start(modes, source, seed, most_operations)?;
    let mut notes = Vec::from_iter(left_out(&Document::read(source)?));
    if let Some(end) = pilot.overload {
        notes.push(format!(
            "even {:.2} operations a second are not sustained",
            pilot.rate
        ));
        let mut figures = Figures::default();
        for rate in [Figure::Offered, Figure::Ok, Figure::Replicated] {
            figures.set(rate, pilot.figures.get(rate).map(|_| 0.0));
        }
        return Ok(Sustainable {
            figures,
            end,
            limits: Vec::new(),
            clients: pilot.clients,
            probes: 0,
            notes,
        });
    }
    let mut search = Search::new(pilot, prober.largest_rate());
    while let Some(rate) = search.next_rate() {
        search.add(prober.probe(rate)?);
    }
    let Search { best, above, .. } = &search;
    if let Some(above) = above.as_ref().filter(|_| !search.is_resolved()) {
        notes.push(format!(
            "the search stopped after {MOST_PROBES} probes; the limit is between {:.0}/s and {:.0}/s",
            best.rate, above.rate
        ));
    }
    notes.extend(few_keys(&best.figures));
    let end = above.as_ref().and_then(|it| it.overload);
    Ok(Sustainable {
        figures: best.figures,
        end: end.unwrap_or(End::LargestRate),
        limits: best.limits.clone(),
        clients: best.clients,
        probes: search.probes,
        notes,
    })
}

/// Names the parts of a file that would make the load or the system change during a probe.
fn left_out(document: &Document) -> Option<String> {
    let count = |key| Some(document.at(&[key])?.as_array()?.len()).filter(|count| *count > 0);
    let parts = [("fault", "fault"), ("step", "step"), ("load", "load phase")];
    let parts = parts.map(|(key, noun)| Some(counted(count(key)?, noun)));
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    (!parts.is_empty()).then(|| {
        format!(
            "the search needs a steady state, so it leaves out {}; `run` measures the file as it is",
            parts.join(", ")
        )
    })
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
            delivered: rate.min(capacity * share),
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
