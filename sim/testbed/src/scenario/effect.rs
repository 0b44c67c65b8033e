//! Warnings for scenarios that cannot test what they say: faults that do not fit into the fault phase or affect nothing, and
//! systems that do not even work without faults.

use netsplit::sorted::SharedSort;
use netsplit::{AnswerTimeout, Conditions, NodeId, Span, SpanRange};
use netsplit_format::file::NetworkFile;
use netsplit_format::options;
use toml::Spanned;

use super::mode_info::ModeInfo;
use super::validator::Validator;
use super::{ScenarioError, Setup};
use crate::faults::{Fault, FaultAction, FaultSpec};
use crate::setup::resources::NetworkSetup;

/// Duration of a fault, cut to what fits into a fault phase of this length. The run stays the same, since every fault ends
/// with the fault phase.
pub fn cut_to_phase(lasts: SpanRange, at: SpanRange, length: Span) -> SpanRange {
    let room = length - at.min;
    if lasts.min > room {
        SpanRange::exactly(room)
    } else {
        lasts
    }
}

/// Workload and network of a scenario, as its mode sees them.
pub(super) fn conditions(setup: &Setup, mode: &ModeInfo) -> Conditions {
    let workload = &setup.workload;
    let is_used = |index: usize| {
        let of_phases = workload.phases.iter().flat_map(|phase| &phase.mix);
        let is_step = |fault: &FaultSpec| matches!(fault.kind.behavior().action(), FaultAction::Invoke(it) if it.operation.0 == index);
        of_phases.chain([&workload.mix]).any(|mix| mix[index] > 0)
            || setup.faults.iter().any(is_step)
    };
    let used = (0..mode.operations.len()).filter(|index| is_used(*index));
    // A mode knows only its own operations.
    let constant = |index: usize| match mode.operations[index].name {
        super::Name::Borrowed(name) => Some(name),
        super::Name::Owned(_) => None,
    };
    let mut conditions = Conditions::default();
    conditions.operations = used.filter_map(constant).collect();
    let sizes = setup.value_edges.sizes.iter().copied();
    conditions.value_bytes = sizes.fold(workload.value_bytes, u32::max);
    // Clients can be in zones too.
    let between = setup
        .network
        .between
        .iter()
        .map(|(.., latency)| latency.min());
    conditions.client_round_trip = between.fold(setup.network.client_latency.min(), Span::min) * 2;
    conditions.stream_window = setup.network.window;
    conditions
}

/// Adds the warnings of a mode for its options, unless the scenario expects a violation.
pub(super) fn warn_of_options(
    setup: &mut Setup,
    table: Option<&options::Table<'_>>,
    warnings: Vec<(&str, String)>,
) {
    if !setup.expect.violated.is_empty() {
        return;
    }
    for (option, help) in warnings {
        let place = table.map(|table| table.place_of(option));
        let message = format!("the option `{option}` does not fit this scenario");
        let warning = ScenarioError::new(&setup.source, place, message);
        setup.warnings.push(warning.help(help).misconfiguration());
    }
}

impl Validator<'_> {
    /// Warns of a duration that even a fault with the earliest start cannot reach.
    pub(super) fn check_duration(&self, at: SpanRange, lasts: &Spanned<SpanRange>, fault: &Fault) {
        let (place, lasts) = (lasts.span(), *lasts.get_ref());
        let length = self.within.length;
        let fits = cut_to_phase(lasts, at, length);
        if fits != lasts {
            let message = format!(
                "a fault that starts at {} cannot last {}: the fault phase ends at {length}",
                at.min, lasts.min
            );
            self.warn(self.at(place, message).help(format!(
                "write duration = \"{}\" to let it last so long, or for = \"{}\" to end it with the fault phase",
                at.max + lasts.max,
                fits.min
            )));
            return;
        }
        // A node that goes down for no time still restarts.
        if lasts.max == Span::ZERO && fault.down().is_none() {
            let warning = self.at(place, "a fault that lasts no time has no effect");
            self.warn(warning.help("2s is usual"));
        }
    }

    /// Warns of a limit for the recovery that is longer than the mode's timeout, which it cannot raise.
    pub(super) fn check_recovery_limit(&self, limit: Option<&Spanned<Span>>, timeout: Span) {
        if let Some(limit) = limit.filter(|limit| *limit.get_ref() > timeout) {
            let message = format!(
                "{} has to recover within {timeout}, and `recovers_within` can only shorten that",
                self.mode.name
            );
            let help = "leave it out: then replicas that are still catching up get more time";
            self.warn(self.at(limit.span(), message).help(help));
        }
    }

    /// Warns of a network in which servers cannot answer in time even if every message is as fast as possible: the failure
    /// would look like one of the protocol.
    pub(super) fn check_round_trips(
        &self,
        file: &NetworkFile,
        network: &NetworkSetup,
        timeouts: &[AnswerTimeout],
    ) {
        for timeout in timeouts {
            let Some(fastest) = self.fastest_answers(network, timeout) else {
                continue;
            };
            if fastest < timeout.round_trip {
                continue;
            }
            let (name, round_trip) = (self.mode.name, timeout.round_trip);
            let message = format!(
                "a round trip between servers takes {fastest} or more, and {name} may make little or no progress from {round_trip} on"
            );
            let remedy = match timeout.option {
                Some(option) => format!("raise `{option}` under [options], or lower the latency"),
                None => "lower the latency".into(),
            };
            let help = format!(
                "{remedy}; or name under [expect] what it violates: violated = \"recovers\""
            );
            let entries = file.between.iter().flat_map(|between| between.values());
            let slow = entries
                .zip(&network.between)
                .find(|(_, (.., latency))| latency.min() * 2 >= round_trip);
            let cause = slow.map(|(entry, _)| entry).or(file.latency.as_ref());
            self.warn(
                self.at(cause.map(Spanned::span).unwrap_or_default(), message)
                    .help(help)
                    .misconfiguration(),
            );
            return;
        }
    }

    /// Shortest time in which any server can have the answers that it needs; `None` if it needs none.
    fn fastest_answers(&self, network: &NetworkSetup, timeout: &AnswerTimeout) -> Option<Span> {
        let AnswerTimeout { answers, among, .. } = timeout;
        let to_all = |one: &NodeId| {
            let others = among.iter().filter(|other| *other != one);
            let zone = self.zones.of(*one);
            let round_trip =
                |other: &NodeId| network.between_zones(zone, self.zones.of(*other)).min() * 2;
            let mut all: Vec<Span> = others.map(round_trip).collect();
            all.shared_sort();
            all.get(answers.checked_sub(1)?).copied()
        };
        among.iter().filter_map(to_all).min()
    }
}
