//! Load: the workload of the clients, and phases in which it differs.

use netsplit::{Span, Time};
use netsplit_format::file::{LoadFile, MixFile, WorkloadFile};
use toml::Spanned;

use super::ScenarioError;
use super::resources::decimal;
use super::validator::Validator;
use crate::load::edges::ValueEdges;
use crate::load::{KeyLimit, LoadInterval, LoadPhase, WorkloadConfig};

/// Largest number of clients.
const MOST_CLIENTS: u32 = 10_000;
/// Largest number of keys.
const MOST_KEYS: u32 = 1_000_000;

impl Validator<'_> {
    pub(super) fn workload(
        &self,
        file: &WorkloadFile,
        phases: &[Spanned<LoadFile>],
        length: Span,
    ) -> Result<WorkloadConfig, ScenarioError> {
        if !file.is_written() {
            return self.no_workload(phases);
        }
        if !self.mode.has_clients {
            let message = format!("{} has no operations, and so no clients", self.mode.name);
            let error = self.at(file.clients.span(), message);
            return Err(error.help("leave [workload] out"));
        }
        let bounded = |number: &Spanned<u32>, most: u32, what: &str| {
            let value = *number.get_ref();
            if value == 0 || value > most {
                return Err(self
                    .at(number.span(), format!("{value} {what}"))
                    .help(format!("from 1 to {most}")));
            }
            Ok(value)
        };
        let clients = bounded(&file.clients, MOST_CLIENTS, "clients")?;
        let keys = bounded(&file.keys, MOST_KEYS, "keys")?;
        let operations = &self.mode.operations;
        let value_bytes = file
            .value
            .as_ref()
            .map_or(Ok(16), |value| self.bytes(value))?;
        let interval = self.interval(&file.rate, clients)?;
        let puts = file.puts_per_key.as_ref();
        let puts = puts.map(|puts| bounded(puts, MOST_KEYS, "puts for a key"));
        let delete = operations.iter().position(|it| it.name == "delete");
        Ok(WorkloadConfig {
            clients,
            readers: file.readers.min(clients - 1),
            interval,
            keys,
            key_limit: puts.transpose()?.map(|puts| KeyLimit { puts, delete }),
            kinds: operations.iter().map(|operation| operation.does).collect(),
            mix: self.mix(&file.mix)?,
            value_bytes,
            phases: self.load_phases(phases, clients, length)?,
        })
    }

    pub(super) fn value_edges(&self, file: &WorkloadFile) -> Result<ValueEdges, ScenarioError> {
        if let Some(share) = &file.equal_values
            && !self.mode.accepts_equal_values
        {
            let message = format!("{} needs each value to be written once", self.mode.name);
            let help =
                "leave this out; a mode that can do without sets `Mode::ACCEPTS_EQUAL_VALUES`";
            return Err(self.at(share.span(), message).help(help));
        }
        let sizes = file.other_values.iter().map(|size| self.bytes(size));
        Ok(ValueEdges {
            sizes: sizes.collect::<Result<_, _>>()?,
            equal: self.chance(file.equal_values.as_ref())?,
        })
    }

    /// The workload of a file without `[workload]`.
    fn no_workload(&self, phases: &[Spanned<LoadFile>]) -> Result<WorkloadConfig, ScenarioError> {
        if let Some(phase) = phases.first() {
            return Err(self.no_clients(phase.span()));
        }
        let operations = &self.mode.operations;
        Ok(WorkloadConfig {
            clients: 0,
            readers: 0,
            interval: Span::secs(1),
            keys: 0,
            key_limit: None,
            kinds: operations.iter().map(|operation| operation.does).collect(),
            mix: vec![0; operations.len()],
            value_bytes: 0,
            phases: Vec::new(),
        })
    }

    /// Weights of the operations, in the mode's order.
    fn mix(&self, file: &MixFile) -> Result<Vec<u32>, ScenarioError> {
        let known = self.mode.operation_names();
        let mut mix = vec![0; known.len()];
        for (name, weight) in file.get_ref() {
            mix[self.find(name.get_ref(), name.span(), "kind of operation", &known)?] = *weight;
        }
        if mix.iter().all(|weight| *weight == 0) {
            let message = "the mix is empty: clients would send nothing";
            let help = format!("weigh at least one of: {}", known.join(", "));
            return Err(self.at(file.span(), message).help(help));
        }
        Ok(mix)
    }

    /// Phases of load, in order.
    fn load_phases(
        &self,
        files: &[Spanned<LoadFile>],
        clients: u32,
        length: Span,
    ) -> Result<Vec<LoadPhase>, ScenarioError> {
        let mut phases: Vec<LoadPhase> = Vec::new();
        for file in files {
            let place = file.span();
            let file = file.get_ref();
            let at = *file.at.get_ref();
            let (from, until) = (
                Time::ZERO + at,
                Time::ZERO + (at + file.duration).min(length),
            );
            if at >= length {
                let message =
                    format!("load that begins at {at}, and the fault phase lasts {length}");
                let help = format!("begin before {length}, or make `duration` longer");
                return Err(self.at(file.at.span(), message).help(help));
            }
            if phases.last().is_some_and(|before| before.until > from) {
                let message = "this phase of load begins before the one above it ends";
                let help = "write the phases in the order of time, without an overlap";
                return Err(self.at(place, message).help(help));
            }
            let interval = match &file.rate {
                None => LoadInterval::Usual,
                Some(rate) if is_zero(rate.get_ref()) => LoadInterval::Quiet,
                Some(rate) => LoadInterval::Mean(self.interval(rate, clients)?),
            };
            let mix = file.mix.as_ref().map(|mix| self.mix(mix)).transpose()?;
            let phase = LoadPhase {
                from,
                until,
                interval,
                mix,
            };
            if let Some((message, help)) = ineffective(&phase) {
                self.warn(self.at(place, message).help(help));
            }
            phases.push(phase);
        }
        Ok(phases)
    }

    /// Time from one operation of a client to its next, from the rate over all clients.
    pub(super) fn interval(
        &self,
        rate: &Spanned<String>,
        clients: u32,
    ) -> Result<Span, ScenarioError> {
        let text = rate.get_ref();
        if is_zero(text) {
            let help =
                "write a rate such as \"200/s\"; for a silence, add a [[load]] with rate = \"0/s\"";
            return Err(self
                .at(rate.span(), "a workload without operations")
                .help(help));
        }
        let read = || {
            let ((digits, scale), seconds) = parse_rate(text)?;
            // Further decimal places could overflow.
            let excess = (scale / 1_000_000_000_000).max(1);
            let nanos = u128::from(clients) * seconds * 1_000_000_000 * (scale / excess);
            let interval = nanos.checked_div(digits / excess)?;
            let at_most = u128::from(clients) * 1000;
            u64::try_from(interval).ok().filter(|_| interval >= at_most)
        };
        read().map(Span::nanos).ok_or_else(|| {
            let help = "operations a second over all clients, up to a million: \"200/s\"; or a minute: \"30/min\"";
            self.at(rate.span(), format!("`{text}` is not a rate")).help(help)
        })
    }
}

/// Warning and help for a phase, if a part of it has no effect.
fn ineffective(phase: &LoadPhase) -> Option<(&'static str, &'static str)> {
    match (phase.interval, &phase.mix) {
        _ if phase.from == phase.until => {
            Some(("load that lasts no time has no effect", "make `for` longer"))
        }
        (LoadInterval::Usual, None) => Some((
            "this load is that of `[workload]`",
            "add a `rate` or a `mix`",
        )),
        (LoadInterval::Quiet, Some(_)) => Some((
            "`mix` has no effect at a rate of zero",
            "raise `rate`, or leave `mix` out",
        )),
        _ => None,
    }
}

/// Number of operations as a fraction, and the seconds in which they are sent.
fn parse_rate(rate: &str) -> Option<((u128, u128), u128)> {
    let (number, unit) = rate.split_once('/')?;
    let seconds = match unit.trim() {
        "s" | "sec" | "second" => 1,
        "m" | "min" | "minute" => 60,
        "h" | "hour" => 3600,
        _ => return None,
    };
    Some((decimal(number)?, seconds))
}

/// Whether a rate is zero, in any unit or without one.
fn is_zero(rate: &str) -> bool {
    matches!(parse_rate(rate), Some(((0, _), _))) || matches!(decimal(rate), Some((0, _)))
}
