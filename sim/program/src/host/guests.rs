//! What the guests of one run have in common, and what they leave behind when they end.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::rc::Rc;

use netsplit::{
    Cluster, Counterexample, InvariantViolation, Invariants, Mode, NodeId, counterexample,
};
use netsplit_testbed::run::Run;
use rustc_hash::FxHasher;

use super::node::Remains;
use super::recording::Recordings;
use crate::harness::assertions::{ASSERTION, Assertions, Reported};
use crate::supervised::Reports;
use crate::system::mode::KEEPS_RUNNING;

/// Costs of an event, and of a stop of a guest for its supervisor, in events of a protocol that is a state machine.
const EVENT_COST: u64 = 40;
const STOP_COST: u64 = 25;
/// Cost of the start and the end of a node, which is all that a short run costs.
const START_COST: u64 = 10_000;

#[derive(Default)]
pub(crate) struct Guests {
    /// The seed of guests that start now.
    pub(crate) seed: u64,
    /// Whether they run under plain ptrace.
    pub(crate) is_plain: bool,
    pub(crate) recordings: Option<Rc<Recordings>>,
    /// The only violations that end the run, if it is a control. Any other run ends at its first violation.
    pub(crate) decisive: Option<&'static [&'static str]>,
    /// How many guests each node has started.
    pub(crate) starts: BTreeMap<NodeId, u32>,
    /// The nodes that have a guest now.
    pub(crate) running: BTreeSet<NodeId>,
    /// How often the guests of each node have stopped for their supervisor.
    pub(crate) stops: BTreeMap<NodeId, u64>,
    /// Digest of all output with its times, and of the paths of system calls.
    pub(crate) digest: FxHasher,
    pub(crate) assertions: Assertions,
    pub(crate) reports: Reports,
    /// What has gone wrong first.
    pub(crate) failure: Option<InvariantViolation>,
    /// What has gone wrong on this machine, in the supervisor or in the scenario, through no fault of the programs.
    pub(crate) trouble: Option<String>,
    /// The node on which a thread was first interrupted in real time.
    pub(crate) interrupted: Option<NodeId>,
}

impl Guests {
    /// Ends the run with a violation, unless it is a control that goes on until each check has had its turn.
    pub(crate) fn fail(&mut self, invariant: &'static str, evidence: Counterexample) {
        let is_decisive = self.decisive.is_none_or(|names| names.contains(&invariant));
        if is_decisive || self.trouble.is_some() {
            self.failure.get_or_insert(InvariantViolation {
                invariant,
                evidence,
            });
        }
    }

    /// Ends the run for a reason that lies with this machine, with a limit of netsplit or with the scenario.
    pub(crate) fn give_up(&mut self, reason: String) {
        self.trouble.get_or_insert(reason.clone());
        self.fail(KEEPS_RUNNING, counterexample!(Crash, [], "{reason}"));
    }

    /// Takes what a guest has asserted, or written of a history. A false assertion fails the run, and all else is returned.
    pub(crate) fn take_reports(
        &mut self,
        node: NodeId,
        is_driver: bool,
        reports: [Vec<u8>; 2],
    ) -> Vec<Reported> {
        if reports.iter().all(Vec::is_empty) {
            return Vec::new();
        }
        reports.hash(&mut self.digest);
        // A driver is not at fault for what it finds, and a node that the evidence names would be accused.
        let accused = (!is_driver).then_some(node);
        let place = accused.map_or("a driver".to_owned(), |node| node.to_string());
        let mut others = Vec::new();
        for reported in self.assertions.take((node, &place), reports) {
            match reported {
                Reported::Failure(text) => {
                    self.fail(ASSERTION, counterexample!(FailedTest, [accused], "{text}"));
                }
                other => others.push(other),
            }
        }
        others
    }

    /// Takes what a guest that runs no more has left.
    pub(super) fn end_life(&mut self, node: NodeId, remains: Remains) {
        self.running.remove(&node);
        self.assertions.end_life(node);
        self.digest.write_u64(remains.path_digest);
        self.reports.add(node, remains.report, remains.has_ended);
        *self.stops.entry(node).or_default() += remains.stops;
    }

    /// Adds the digest, the gauges and the cost of the guests to the result of their run.
    pub(crate) fn add_figures(&self, run: &mut Run, servers: usize) {
        run.digest = netsplit::hash::mix(run.digest ^ self.digest.finish());
        let gauges = self.stops.iter().map(|(node, stops)| {
            let starts = self.starts.get(node).copied().unwrap_or(0).into();
            (*node, vec![("system_calls", *stops), ("starts", starts)])
        });
        run.gauges = gauges.collect();
        let stops: u64 = self.stops.values().sum();
        run.cost = EVENT_COST * run.events + STOP_COST * stops + START_COST * servers as u64;
    }

    /// Makes a result UNKNOWN if the fault may lie with this machine or with the supervisor.
    pub(crate) fn qualify(&self, run: &mut Run) {
        (self.reports).qualify(run, self.trouble.as_deref(), self.interrupted);
    }
}

/// A mode whose processes notice a violation themselves, and leave it in the [`Guests`] of their run.
pub(crate) trait Supervised: Mode {
    /// See [`Invariants::NAMES`] and [`Invariants::DOCS`].
    const INVARIANTS: &'static [&'static str];
    const INVARIANT_DOCS: &'static [&'static str];

    /// [`Guests::failure`], which any server of the run can reach.
    fn failure(server: &Self::Server) -> Option<InvariantViolation>;

    /// The violation that explains why the cluster has not settled in time, if one does.
    fn after_timeout(_cluster: &impl Cluster<Self>) -> Option<InvariantViolation> {
        None
    }
}

/// The invariants of such a mode. They hand its first failure to the world.
#[derive(Default)]
pub(crate) struct Failures {
    /// All nodes start in one event, so steps can follow the first failure.
    is_reported: bool,
}

fn failure<M: Supervised>(cluster: &impl Cluster<M>) -> Option<InvariantViolation> {
    M::failure(cluster.up().next()?.1)
}

impl<M: Supervised> Invariants<M> for Failures {
    const NAMES: &'static [&'static str] = M::INVARIANTS;
    const DOCS: &'static [&'static str] = M::INVARIANT_DOCS;

    fn after_step(
        &mut self,
        cluster: &impl Cluster<M>,
        _: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        found.extend(failure(cluster).filter(|_| !std::mem::replace(&mut self.is_reported, true)));
    }

    fn after_calm(&mut self, cluster: &impl Cluster<M>, found: &mut Vec<InvariantViolation>) {
        found.extend(failure(cluster));
    }

    fn after_timeout(&mut self, cluster: &impl Cluster<M>, found: &mut Vec<InvariantViolation>) {
        found.extend(M::after_timeout(cluster));
    }
}
