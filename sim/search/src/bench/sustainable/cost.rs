//! What a write costs, and how long it takes: the figures that a protocol decides, more than its machines.

use netsplit::{Span, SpanRange, Time};
use netsplit_testbed::performance::percentile;
use netsplit_testbed::scenario::ScenarioError;

use super::probe::{Prober, is_lasting};

/// The cost of a write at a light load.
#[derive(Clone, Copy, Debug)]
pub struct Cost {
    /// Writes a second. Heartbeats and batches are shared among them.
    pub rate: f64,
    /// Messages between servers for each write.
    pub messages: f64,
    /// Their bytes, with headers.
    pub bytes: f64,
    /// Flushes on all servers.
    pub flushes: f64,
    /// The median latency.
    pub latency: Option<Span>,
    /// The median time from the request until the last replica has the write. If servers flush, that includes their flushes. If replicas
    /// are read from outside, it ends when each returns the write. None if most writes do not get there within the run.
    pub everywhere: Option<Span>,
    /// The time from the end of the file's last fault until every replica has what was acknowledged before. The outer `None` says that
    /// no fault ends, or no write was waiting; the inner one that some write is still missing at the end of the file's duration.
    pub catch_up: Option<Option<Span>>,
}

impl Prober<'_> {
    /// Measures the cost at the rate of the file, or at half of the most that the system sustains if that is less.
    pub(super) fn cost(&self, most: f64) -> Result<Option<Cost>, ScenarioError> {
        let rate = self.file.1.min(most / 2.0);
        let (run, _) = self.steady(rate, self.usual_window())?;
        let Some(writes) = run.acknowledged().filter(|it| *it > 0) else {
            return Ok(None);
        };
        // Later ones have had too little time.
        let early = run.window.start..run.window.start + run.duration() / 2;
        let followed = run
            .followed()
            .into_iter()
            .flatten()
            .filter(|it| early.contains(&it.acked));
        let mut times = Vec::from_iter(followed.map(|it| {
            it.durable
                .or(it.spread)
                .unwrap_or(Time::NEVER)
                .since(it.invoked)
        }));
        times.sort_unstable();
        let each = |count: u64| count as f64 / writes as f64;
        Ok(Some(Cost {
            rate: run.per_second(writes),
            messages: each(run.server_messages),
            bytes: each(run.server_bytes),
            flushes: each(run.flushes),
            latency: percentile(&run.latencies(), 50),
            everywhere: percentile(&times, 50).filter(|it| *it <= run.duration()),
            catch_up: self.catch_up(rate)?,
        }))
    }

    fn catch_up(&self, rate: f64) -> Result<Option<Option<Span>>, ScenarioError> {
        let file = self.file.0.with(&["expect"], None);
        let time = |table: &toml::Table, key| {
            Some(table.get(key)?.as_str()?.parse::<SpanRange>().ok()?.max)
        };
        let (length, faults) = (time(&file.0, "duration").unwrap_or_default(), file.faults());
        let passing = faults.iter().filter(|it| !is_lasting(it, length));
        // A fault that repeats or waits has no end that is known beforehand.
        let end_of = |fault: &toml::Table| {
            (!fault.contains_key("every") && !fault.contains_key("after"))
                .then(|| Some(time(fault, "at")? + time(fault, "for")?))?
        };
        let ends: Option<Vec<Span>> = passing.map(end_of).collect();
        let Some(end) = ends.into_iter().flatten().max().filter(|it| *it < length) else {
            return Ok(None);
        };
        let file = file.with(&["expect", "beyond_fault_model"], Some(true.into()));
        let run = self.run_document(file, (rate, self.clients_for(rate)), Span::ZERO)?;
        Ok(Some(run.catch_up(Time::ZERO + end)).filter(|time| *time != Some(Span::ZERO)))
    }
}
