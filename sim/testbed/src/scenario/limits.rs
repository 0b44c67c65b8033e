//! Limits on what the values of a scenario imply together. Each value can be legal, and the run still exhaust the memory.

use netsplit::{Span, SpanRange};
use netsplit_format::file::{LoadFile, WorkloadFile};
use toml::Spanned;

use super::ScenarioError;
use super::validator::Validator;
use crate::faults::FaultSpec;
use crate::load::{LoadInterval, WorkloadConfig};
use crate::setup::latency::Latency;
use crate::setup::resources::CpuSetup;

/// Largest number of operations in a run. The history holds them all.
const MOST_OPERATIONS: u128 = 10_000_000;
/// Largest number of servers times keys in use.
const MOST_COPIES: u128 = 50_000_000;
/// Largest number of times that faults and steps begin in a run. The fault log holds them all.
const MOST_STARTS: u128 = 5_000_000;

impl Validator<'_> {
    /// Refuses a workload that a run cannot hold.
    pub(super) fn check_volume(
        &self,
        (file, loads): (&WorkloadFile, &[Spanned<LoadFile>]),
        workload: &WorkloadConfig,
        (client_latency, cpu): (Latency, CpuSetup),
    ) -> Result<(), ScenarioError> {
        let length = self.within.length;
        // A client waits for each response, so a rate that only means "without a pause" is no reason to refuse.
        let round_trip = typical(client_latency) * 2;
        let count = |span: Span, interval: Span| {
            let asked = u128::from(workload.clients) * times(span, interval.max(round_trip));
            // Some server receives each request, and sends its response.
            asked.min(self.servers.len() as u128 * times(span, cpu.message * 2))
        };
        let (mut usual, mut parts) = (length, Vec::new());
        for (phase, written) in workload.phases.iter().zip(loads) {
            let span = phase.until.since(phase.from);
            if let (LoadInterval::Mean(interval), Some(rate)) =
                (phase.interval, &written.get_ref().rate)
            {
                parts.push((count(span, interval), rate.span()));
            }
            if phase.interval != LoadInterval::Usual {
                usual = Span::nanos(usual.as_nanos().saturating_sub(span.as_nanos()));
            }
        }
        parts.push((count(usual, workload.interval), file.rate.span()));
        let operations: u128 = parts.iter().map(|(count, _)| count).sum();
        if operations > MOST_OPERATIONS
            && let Some((_, place)) = parts.into_iter().max_by_key(|(count, _)| *count)
        {
            let message = format!(
                "a run of {length} would have about {operations} operations, and the limit is {MOST_OPERATIONS}"
            );
            let help =
                "lower `rate`, `clients` or `duration`; more seeds test more than a longer run";
            return Err(self.at(place, message).help(help));
        }
        let (servers, keys) = (self.servers.len(), operations.min(workload.keys.into()));
        if servers as u128 * keys > MOST_COPIES {
            let message = format!(
                "{servers} servers could each hold {keys} keys, and the limit is {MOST_COPIES} in all"
            );
            return Err(self
                .at(file.keys.span(), message)
                .help("lower `keys` or `nodes`"));
        }
        Ok(())
    }

    /// Refuses faults and steps that begin too often together.
    pub(super) fn check_starts(&self, faults: &[FaultSpec]) -> Result<(), ScenarioError> {
        let length = self.within.length;
        let starts = |fault: &FaultSpec| {
            let repeats = fault
                .every
                .map_or(1, |every| times(length, middle(every)).max(1));
            let flaps = |flap| times(middle(fault.duration).min(length), middle(flap) * 2);
            repeats * fault.flap.map_or(1, flaps).max(1)
        };
        let all: u128 = faults.iter().map(starts).sum();
        let Some(worst) = faults
            .iter()
            .max_by_key(|it| starts(it))
            .filter(|_| all > MOST_STARTS)
        else {
            return Ok(());
        };
        let before = self
            .source
            .text
            .split_inclusive('\n')
            .take(worst.line.saturating_sub(1));
        let at: usize = before.map(str::len).sum();
        let line = self.source.text[at..].lines().next().unwrap_or_default();
        let message = format!(
            "faults and steps would begin about {all} times in a run, and the limit is {MOST_STARTS}"
        );
        Err(self
            .at(at..at + line.len(), message)
            .help("make `every` or `flap` longer, or `duration` shorter"))
    }
}

fn times(span: Span, interval: Span) -> u128 {
    (span.as_nanos() / interval.as_nanos().max(1)).into()
}

fn middle(range: SpanRange) -> Span {
    Span::nanos(range.min.as_nanos().midpoint(range.max.as_nanos()))
}

fn typical(latency: Latency) -> Span {
    match latency {
        Latency::Uniform(usual) | Latency::Bimodal { usual, .. } => middle(usual),
        Latency::Exponential { least, mean } => least + mean,
    }
}
