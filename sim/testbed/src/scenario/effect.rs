//! Warnings for scenarios that cannot test what they say: faults that do not fit into the fault phase or affect nothing, and
//! systems that do not even work without faults.

use std::ops::Range;

use netsplit::{AnswerTimeout, Conditions, NodeId, Span, SpanRange};
use netsplit_format::fault_file::FaultFile;
use netsplit_format::file::NetworkFile;
use netsplit_format::options;
use toml::Spanned;

use super::mode_info::ModeInfo;
use super::validator::{FaultLimits, Validator};
use super::{ScenarioError, Setup};
use crate::faults::target::{Group, Target};
use crate::faults::{ClockFault, DnsFault, Fault, FaultSpec};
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
        let is_step = |fault: &FaultSpec| match &fault.kind {
            Fault::Step { action, .. } => action.operation.0 == index,
            _ => false,
        };
        of_phases.chain([&workload.mix]).any(|mix| mix[index] > 0)
            || setup.faults.iter().any(is_step)
    };
    let used = (0..mode.operations.len()).filter(|index| is_used(*index));
    let mut conditions = Conditions::default();
    conditions.operations = used.map(|index| mode.operations[index].name).collect();
    conditions.value_bytes = workload.value_bytes;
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
    /// Warns of wall clocks that get further apart than the mode survives.
    pub(super) fn check_clocks_apart(&self, place: Range<usize>, apart: Span) {
        if let Some(most) = self
            .within
            .fault_model
            .clocks_apart
            .filter(|most| apart > *most)
        {
            let message = format!(
                "wall clocks can be {apart} apart, and {} survives up to {most}",
                self.mode.name
            );
            let help = "a violation is then no bug: stay within that, or name it under [expect]: violated = \"...\"";
            self.warn(self.at(place, message).help(help).misconfiguration());
        }
    }

    /// Warns of a server's clock that stands still for too long, unless the offsets alone get that warning.
    ///
    /// The shortest of the `limits` ends a freeze. The error of a step does not depend on them: `faults` compares it with the fault model.
    pub(super) fn check_freeze<'a>(
        &self,
        at: SpanRange,
        limits: impl Iterator<Item = &'a Spanned<SpanRange>>,
        fault: &Fault,
    ) {
        let FaultLimits {
            apart,
            fault_model,
            length,
            ..
        } = self.within;
        let on = match fault {
            Fault::Clock { on, fault } => match fault {
                ClockFault::Freeze => on,
                ClockFault::Step(_) => return,
            },
            _ => return,
        };
        if fault_model.clocks_apart >= Some(apart)
            && !has_only_clients(on)
            && let Some(limit) = limits.min_by_key(|it| it.get_ref().max)
        {
            let lasts = limit.get_ref().max.min(length - at.min);
            self.check_clocks_apart(limit.span(), apart + lasts);
        }
    }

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
        if let Fault::RollingRestart { on, gap, .. } = fault {
            let earlier = self.certain_nodes(on).saturating_sub(1);
            let last = at.min + (lasts.min + gap.min) * earlier;
            if last >= length {
                let message = format!(
                    "the last node would go down at {last}, but the fault phase ends at {length}"
                );
                let help = format!(
                    "write duration = \"{}\", or shorten `for` or `pause_between`",
                    at.max + (lasts.max + gap.max) * earlier + lasts.max
                );
                return self.warn(self.at(place, message).help(help));
            }
        }
        // A node that goes down for no time still restarts.
        if lasts.max == Span::ZERO && fault.down().is_none() {
            let warning = self.at(place, "a fault that lasts no time has no effect");
            self.warn(warning.help("2s is usual"));
        }
    }

    /// Number of nodes that a group has in every run.
    fn certain_nodes(&self, group: &Group) -> u64 {
        let is_named = |id: &NodeId| {
            group.iter().any(|target| match target {
                Target::All => !id.is_client(),
                Target::Clients => id.is_client(),
                Target::Node(node) => node == id,
                Target::Class(letter, _) => id.letter() == *letter,
                _ => false,
            })
        };
        let clients = (1..=self.clients).map(NodeId::client);
        let nodes = self.servers.iter().copied().chain(clients);
        nodes.filter(is_named).count() as u64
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
            all.sort_unstable();
            all.get(answers.checked_sub(1)?).copied()
        };
        among.iter().filter_map(to_all).min()
    }

    /// Warns of links between clients, which send each other nothing.
    pub(super) fn check_links<'t>(
        &self,
        place: Range<usize>,
        sides: impl IntoIterator<Item = &'t Group>,
    ) {
        if sides.into_iter().all(has_only_clients) {
            let message = "clients have no links to each other, so the fault has no effect";
            self.warn(self.at(place, message).help("name a server on one side"));
        }
    }

    /// Positions of the answers `stale`, each with the index of its fault.
    pub(super) fn stale_answers(faults: &[Spanned<FaultFile>]) -> Vec<(usize, Range<usize>)> {
        let answer = |(number, fault): (usize, &Spanned<FaultFile>)| {
            let answer = &fault.get_ref().dns_fault.as_ref()?.answer;
            Some((number, answer.span()))
        };
        faults.iter().enumerate().filter_map(answer).collect()
    }

    /// Warns of a stale name service while the list of servers does not change: its answers would be right.
    pub(super) fn check_stale_answers(
        &self,
        faults: &[FaultSpec],
        answers: &[(usize, Range<usize>)],
    ) {
        let length = self.within.length;
        for (number, place) in answers {
            let stale = &faults[*number];
            let is_stale = matches!(
                stale.kind,
                Fault::Dns {
                    fault: DnsFault::Stale,
                    ..
                }
            );
            if !is_stale
                || faults
                    .iter()
                    .any(|other| changes_list(other, stale, length))
            {
                continue;
            }
            let message = "no server is removed or added while the name service is stale, so its answers are right";
            self.warn(self.at(place.clone(), message).help(
                "add a [[fault]] with dns_remove = \"any\" that starts or ends while this one lasts",
            ));
        }
    }
}

pub(super) fn has_only_clients(group: &Group) -> bool {
    group.iter().all(|target| match target {
        Target::Clients => true,
        Target::Node(node) => node.is_client(),
        _ => false,
    })
}

/// Whether a fault can change the list of servers while the name service is stale.
fn changes_list(fault: &FaultSpec, stale: &FaultSpec, length: Span) -> bool {
    let Fault::DnsRemove(on) = &fault.kind else {
        return false;
    };
    let until = |spec: &FaultSpec, latest: Span| match spec.every {
        None if spec.after.is_none() => latest,
        _ => length,
    };
    let during = (
        stale.at.min,
        until(stale, stale.at.max + stale.duration.max),
    );
    let waits = fault.after.is_some() || !on.iter().all(|target| matches!(target, Target::Node(_)));
    let latest = |latest| if waits { length } else { until(fault, latest) };
    let starts = (fault.at.min, latest(fault.at.max));
    let ends = (
        fault.at.min + fault.duration.min,
        latest(fault.at.max + fault.duration.max),
    );
    let overlaps = |(from, to): (Span, Span)| from <= during.1 && to >= during.0;
    overlaps(starts) || overlaps(ends) || fault.flap.is_some() && overlaps((starts.0, ends.1))
}
