//! Context in which the values of a scenario file are validated.

use std::cell::RefCell;
use std::ops::Range;

use netsplit::{FaultModel, GeneratorConfig, NodeId, Span};
use netsplit_format::migrate;
use netsplit_format::source::{ScenarioError, Source};
use toml::Spanned;

use super::{Read, link_rule::PacketFaults, target::Zones};
use crate::name::{Class, Name};
use crate::random::Chance;
use crate::services::Services;

/// Constants of a mode on which faults depend.
#[derive(Clone)]
pub struct ModeFacts {
    pub(crate) name: &'static str,
    pub(crate) servers: Vec<Class>,
    pub(crate) services: Services,
    pub(crate) roles: Vec<Name>,
    pub(crate) queues: Vec<&'static str>,
    pub(crate) has_clients: bool,
    /// Whether some of its servers count among the clients.
    pub(crate) has_drivers: bool,
    /// Whether its processes open streams.
    pub(crate) streams: bool,
    /// Whether its clients do.
    pub(crate) client_streams: bool,
    /// Whether its clients can give up an operation when a fault wants that.
    pub(crate) clients_abandon: bool,
    /// Whether late reports of flushes do no harm.
    pub(crate) compares_flushes: bool,
    /// Kinds of messages.
    pub(crate) messages: &'static [&'static str],
    /// Keys of faults that it does not survive.
    pub(crate) excluded_faults: Vec<&'static str>,
    pub(crate) generator: &'static GeneratorConfig,
    /// Whether its servers are the programs of a swept file. Generated faults then lose no message of a client, and know no kinds
    /// of messages.
    pub(crate) runs_programs: bool,
    /// Whether they are real servers, on machines that operators reach.
    pub(crate) hosts_programs: bool,
    /// Whether its processes have sockets and files.
    pub(crate) has_kernel: bool,
    /// The role that one server has while nothing fails, if that was measured.
    pub(crate) chief: Option<Name>,
    /// The time of a failover, if that was measured.
    pub(crate) failover: Option<Span>,
    /// The only server whose power generated faults cut, if there is such a limit.
    pub(crate) only_without_power: Option<NodeId>,
    /// The only server whose data generated faults damage, in a swept file.
    pub(crate) loses_data: Option<NodeId>,
}

/// Limits of faults in this scenario.
#[derive(Default)]
pub(crate) struct FaultLimits {
    /// Whether processing takes time.
    pub(crate) costs: bool,
    /// Faults that the mode survives; all in a scenario that expects a violation, or goes beyond them on purpose.
    pub(crate) fault_model: FaultModel,
    /// Duration of the fault phase.
    pub(crate) length: Span,
    /// Whether processes use the name service.
    pub(crate) uses_dns: bool,
    /// Largest difference between wall clocks without faults.
    pub(crate) apart: Span,
}

/// Options that keep a mode from surviving a fault.
pub(crate) struct Remedy {
    /// Their values, as a clause.
    pub(crate) cause: String,
    /// Sentences that say what to write instead, each behind a space.
    pub(crate) advice: String,
}

/// Search for the options with which the fault model passes a test.
pub(crate) type FindsRemedy<'a> = &'a dyn Fn(&dyn Fn(&FaultModel) -> bool) -> Option<Remedy>;

/// The ways to run a scenario that goes beyond the fault model.
pub(super) const ON_PURPOSE: &str = "To test it all the same, write under [expect] `beyond_fault_model = true`, or what it violates: `violated = \"...\"`.";

/// File, mode and nodes of the scenario that is being read.
pub(crate) struct Reader<'a> {
    pub(crate) source: &'a Source,
    pub(crate) mode: &'a ModeFacts,
    pub(crate) servers: Vec<NodeId>,
    pub(crate) clients: u32,
    pub(crate) zones: Zones,
    pub(crate) within: FaultLimits,
    pub(crate) remedy: FindsRemedy<'a>,
    /// Parts of the file that test less than they say.
    pub(crate) warnings: RefCell<Vec<ScenarioError>>,
}

impl Reader<'_> {
    /// Calls `read`, whose parameters get their types in this way.
    pub(super) fn value<T>(&self, value: &T, read: fn(&Reader, &T) -> Read) -> Read {
        read(self, value)
    }

    /// Reports a part of the file that tests less than it says. The scenario can run all the same.
    pub(crate) fn warn(&self, warning: ScenarioError) {
        self.warnings.borrow_mut().push(warning);
    }

    pub(crate) fn at(&self, place: Range<usize>, message: impl Into<String>) -> ScenarioError {
        let place = (!place.is_empty()).then_some(place);
        ScenarioError::new(self.source, place, message)
    }

    /// Index of a name among those that are known at a position; names of earlier releases count too.
    pub(crate) fn find(
        &self,
        name: &str,
        place: Range<usize>,
        what: &str,
        known: &[&str],
    ) -> Result<usize, ScenarioError> {
        let found = self.position(name, known);
        let known = known.iter().copied();
        found.ok_or_else(|| ScenarioError::unknown(self.source, Some(place), what, name, known))
    }

    /// Position of a present or former name among the known ones.
    pub(crate) fn position(&self, name: &str, known: &[&str]) -> Option<usize> {
        migrate::position(self.mode.name, name, known)
    }

    /// Value of a word.
    pub(crate) fn one_of<T: Copy>(
        &self,
        word: &Spanned<String>,
        what: &str,
        known: &[(&str, T)],
    ) -> Result<T, ScenarioError> {
        let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
        let found = self.find(word.get_ref(), word.span(), what, &names)?;
        Ok(known[found].1)
    }

    pub(crate) fn chance(&self, chance: Option<&Spanned<f64>>) -> Result<Chance, ScenarioError> {
        let Some(chance) = chance else {
            return Ok(Chance(0));
        };
        let value = *chance.get_ref();
        if !(0.0..=1.0).contains(&value) {
            let message = format!("{value} is not a probability");
            return Err(self
                .at(chance.span(), message)
                .help("a probability is a number from 0 to 1, as in 0.05"));
        }
        if value > 0.0 && value < 1e-6 {
            let warning = self.at(chance.span(), "a probability is a multiple of 0.000001");
            self.warn(warning.help("this one is rounded up: write 0.000001"));
            return Ok(Chance(1));
        }
        Ok(Chance((value * 1e6).round() as u32))
    }

    /// Probabilities of packet faults, in the order of [`PacketFaults`].
    pub(crate) fn packet_faults(
        &self,
        chances: [&Option<Spanned<f64>>; 5],
    ) -> Result<PacketFaults, ScenarioError> {
        let [loss, duplicate, late_duplicate, reorder, corrupt] =
            chances.map(|chance| self.chance(chance.as_ref()));
        Ok(PacketFaults {
            loss: loss?,
            duplicate: duplicate?,
            late_duplicate: late_duplicate?,
            reorder: reorder?,
            corrupt: corrupt?,
        })
    }

    /// Refusal of a fault that only a fault model which `permits` it survives. `limit` is a sentence on what the mode survives, or empty.
    pub(crate) fn beyond_fault_model(
        &self,
        place: Range<usize>,
        (what, limit): (&str, &str),
        permits: &dyn Fn(&FaultModel) -> bool,
    ) -> ScenarioError {
        let (since, advice) = match (self.remedy)(permits) {
            Some(it) => (format!(", since {}", it.cause), it.advice),
            None => Default::default(),
        };
        let message = format!("{} does not survive {what}{since}", self.mode.name);
        let help = format!("{limit}{advice} {ON_PURPOSE}");
        self.at(place, message).help(help.trim_start())
    }

    /// A kind of message: its index and name.
    pub(crate) fn kind(
        &self,
        message: &Spanned<String>,
    ) -> Result<(usize, &'static str), ScenarioError> {
        let known = self.mode.messages;
        let kind = self.find(message.get_ref(), message.span(), "kind of message", known)?;
        Ok((kind, known[kind]))
    }

    pub(crate) fn factor(&self, factor: &Spanned<u32>) -> Result<u32, ScenarioError> {
        let at = |message| {
            self.at(factor.span(), message)
                .help("20 makes it take 20 times as long")
        };
        match *factor.get_ref() {
            0 => return Err(at("a factor of 0")),
            1 => self.warn(at("a factor of 1 slows nothing down")),
            _ => {}
        }
        Ok(*factor.get_ref())
    }
}

/// A probability in percent, as [`Reader::chance`] reads it.
pub(crate) fn percent(share: u32) -> toml::Value {
    toml::Value::Float(f64::from(share) / 100.0)
}
