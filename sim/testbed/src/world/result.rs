//! What a world leaves behind.

use netsplit::{Mode, NodeId, Span, Time, Violation};
use netsplit_checkers::fault_log::FaultLog;
use netsplit_checkers::history::History;

use super::environment::Environment;
use super::{FaultCount, FaultRecord, Gauges, GracefulStops, StoppedProcess, Traffic, event_pairs};

/// Result of a run.
pub struct RunResult<M: Mode> {
    /// Operations of clients, and their outcomes.
    pub history: History<M>,
    /// All else.
    pub facts: RunFacts,
}

impl<M: Mode> std::ops::Deref for RunResult<M> {
    type Target = RunFacts;

    fn deref(&self) -> &RunFacts {
        &self.facts
    }
}

/// The part of a [`RunResult`] that has no type of the mode.
pub struct RunFacts {
    /// Hash of all events and of the final state of processes and clients. Equal runs have equal digests.
    pub digest: u64,
    /// Violated guarantees and invariants.
    pub violations: Vec<Violation>,
    /// Cause of the violation, for guarantees that can fail in several ways: the location of a panic, or the part of the
    /// recovery that is missing.
    pub cause: String,
    /// The times at which machines have lost power.
    pub power_losses: Vec<Time>,
    /// The acknowledged writes that the checkers have found lost.
    pub lost: Vec<netsplit::OpId>,
    /// Faults that never took effect, so that the run shows less than intended.
    pub unknown: Vec<String>,
    /// The mistake of a test that has ended the run.
    pub(crate) mistake: Option<String>,
    /// How often each fault and step was due, and struck.
    pub fault_counts: Vec<FaultCount>,
    /// End of the fault phase. The code of a test ends it before the `duration` of its scenario.
    pub(crate) phase_end: Time,
    /// First violation of each invariant that did not end the run, since the scenario expects another violation.
    pub also_violated: Vec<Violation>,
    /// Lines of the `[[fault]]`s that affected nothing: no message, disk access or lookup that they apply to occurred.
    pub idle_faults: Vec<usize>,
    /// Number of faults and steps that were due, but had not taken effect when the run ended.
    pub blocked_faults: usize,
    /// Servers without which the system has recovered, since they stopped by themselves.
    pub stopped_servers: Vec<StoppedProcess>,
    /// First stop of a process by itself, with no fault since its start.
    pub unprovoked_stop: Option<StoppedProcess>,
    /// Outcomes of the graceful stops of servers.
    pub graceful_stops: GracefulStops,
    /// Fault log for the checkers.
    pub log: FaultLog,
    /// Time from the end of the fault phase to complete recovery; none if the system did not recover.
    pub converged: Option<Span>,
    /// The longest time that the replicas have taken to agree after a fault or a write, if that was measured.
    pub agreed_after: Option<Span>,
    /// Traffic by kind of message.
    pub messages: Vec<Traffic>,
    /// Number of messages of code written for madsim. Their kinds and sizes are unknown.
    pub guest_messages: u64,
    /// Number of simulation events: the cost of the run.
    pub events: u64,
    /// Number of delivered messages.
    pub delivered: u64,
    /// Protocol events by kind.
    pub notes: Vec<u64>,
    /// Kind, time and node of the first protocol event of each kind.
    pub first_notes: Vec<(usize, Time, NodeId)>,
    /// Protocol events since the first fault, by kind. All events, if there was no fault.
    pub notes_under_faults: Vec<u64>,
    /// Number of steps that the run has reached of each goal of the mode ([`netsplit::GeneratorConfig::goals`]).
    pub goals: Vec<usize>,
    /// Pairs of protocol events that happened close together.
    pub event_pairs: event_pairs::EventPairs,
    /// Metrics of the servers that are up at the end; empty if the protocol has none.
    pub gauges: Vec<(NodeId, Gauges)>,
    /// Faults that happened.
    pub faults: Vec<FaultRecord>,
    /// Time from which the times of the scenario have counted.
    pub origin: Time,
    /// Time at which a process has said that the system is set up.
    pub set_up: Option<Time>,
    /// End of the run.
    pub ended: Time,
}

impl Environment<'_> {
    /// Ends the faults that are still active, in the schedule and in the log.
    pub(super) fn close_log(&mut self) {
        if !self.schedule.over {
            self.observe_active_faults();
        }
        self.schedule.trim_turns(&self.setup.faults, self.now);
        self.log_clocks();
        self.log.run_ended(self.now);
    }

    /// The result of a run that is over, with what only its processes know. Its mode has so many `goals`.
    pub(super) fn result(
        self,
        (digest, gauges): (u64, Vec<(NodeId, Gauges)>),
        guest_messages: u64,
        goals: usize,
    ) -> RunFacts {
        // A run that ended early may have had no time for all faults.
        let needs_all_faults = self.violations.is_empty() && !self.setup.expect.has_optional_faults;
        let (stopped_servers, notes_under_faults) =
            (self.stopped_servers(), self.notes_under_faults());
        RunFacts {
            digest,
            violations: self.violations,
            cause: self.cause,
            power_losses: self.power_losses,
            lost: Vec::new(),
            unknown: if needs_all_faults {
                self.schedule.without_effect()
            } else {
                Vec::new()
            },
            mistake: self.mistake,
            fault_counts: self.schedule.counts(self.setup),
            phase_end: self.schedule.ended.min(self.origin + self.setup.length),
            also_violated: self.also_violated,
            idle_faults: self.schedule.idle(),
            blocked_faults: self.schedule.blocked(),
            stopped_servers,
            unprovoked_stop: self.stats.unprovoked_stop,
            graceful_stops: self.stats.graceful_stops,
            log: self.log,
            converged: self.clients.converged,
            agreed_after: self.clients.comparisons.longest,
            messages: self.stats.messages,
            guest_messages,
            events: self.steps,
            delivered: self.stats.delivered,
            notes_under_faults,
            notes: self.stats.notes,
            first_notes: self.stats.first_notes,
            goals: self.stats.goals.finish(goals),
            event_pairs: self.stats.event_pairs.finish(),
            gauges,
            faults: self.schedule.records,
            origin: self.origin,
            set_up: self.set_up,
            ended: self.now,
        }
    }

    fn notes_under_faults(&self) -> Vec<u64> {
        let counts = self.stats.notes.iter().zip(&self.stats.notes_before_faults);
        counts.map(|(all, before)| all - before).collect()
    }
}
