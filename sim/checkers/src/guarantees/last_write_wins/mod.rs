//! Last write wins, for a store without revisions: the order in which each server shows and acknowledges the values of a key says which
//! are newer. [`newest_wins`](super::newest_wins) is the checker for a store that names its revisions.
//!
//! # The rule
//!
//! The *versions* of a key are its initial absence, which is the oldest, and each write that has not certainly failed. A read shows a
//! version with its result, whose write was invoked before the read returned. A compare-and-swap that writes has read its old value, and
//! is newer than that. A history is valid if there is a total order of the versions, and a version for each read, such that:
//!
//! 1. Of two operations that one server has answered in one life, one after the other, a later read shows no older version than the
//!    earlier operation has, and a later write is newer.
//! 2. A read of a [comparison](netsplit::ClientOperation::comparison) shows no older version than any write that was acknowledged
//!    before it, unless that write is excused.
//!
//! Nothing else orders the writes of different servers or lives. So neither a wrong clock nor a lost conflict is a violation. A delete
//! of an absent key may do nothing: it then takes its place just above the absence that it has met.
//!
//! A write is excused if its server has since lost synced data, or is down or broken for good during the read. Without `durable_writes`,
//! each crash of its server excuses it too. A write that names no server is excused if that holds of any server.
//!
//! A write that names no server, or whose request the network has duplicated, may have been done again. It has further versions, whose
//! outcome is unknown. A key whose values expire is not judged.
//!
//! | module | holds |
//! |---|---|
//! | `constraints` | what the rule demands of one key, as a graph |
//! | `graph` | a graph without cycles that grows and shrinks, and the search for paths in it |
//! | `search` | the choice of a version for each read that several can explain |
//! | `evidence` | a violation in words |

mod constraints;
mod evidence;
mod graph;
mod search;
#[cfg(test)]
mod tests;

use netsplit::{NodeId, OpId};

use self::constraints::{Constraints, Fact};
use self::graph::Graph;
use self::search::Failure;
use super::prelude::*;
use crate::history::kv_calls::by_key;

pub(super) struct LastWriteWins {
    pub(super) view: AnyView<KvCall>,
    pub(super) durable_writes: bool,
}

impl LastWriteWins {
    /// Calls a function with the rule and the calls of a history.
    fn apply<T>(
        &self,
        histories: &mut CheckerHistories<'_>,
        faults: &FaultLog,
        function: impl FnOnce(Rule<'_>, &[Call]) -> T,
    ) -> T {
        let history = histories.history;
        let rule = Rule {
            faults,
            durable_writes: self.durable_writes,
            is_compared: &|op| history.comparison_of(op).is_some(),
        };
        function(rule, histories.calls(&self.view))
    }
}

impl Checker for LastWriteWins {
    fn profile(&self) -> CheckerProfile {
        let properties = &[
            NeedsServers,
            NeedsUnansweredWrites,
            ComparesValues,
            ShowsPrefixOnly,
        ];
        CheckerProfile::of_reads(&self.view, properties)
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        self.apply(histories, faults, |rule, calls| rule.check(calls, BUDGET))
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged {
        self.apply(histories, run.faults, |rule, calls| rule.judged(calls))
    }

    fn shows_loss(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> bool {
        self.check(histories, faults).lost().next().is_some()
    }

    /// Erased disks excuse every write.
    fn controls(&self) -> &'static [NegativeControl] {
        &[NegativeControl::Separate]
    }
}

/// A server, and the number of its crashes so far.
type Life = (NodeId, usize);

/// What the rule needs to know beside the calls.
#[derive(Clone, Copy)]
struct Rule<'a> {
    /// The faults of the run.
    faults: &'a FaultLog,
    /// Whether an acknowledged write must survive a crash of its server.
    durable_writes: bool,
    /// Whether a read belongs to a comparison of the replicas.
    is_compared: &'a dyn Fn(OpId) -> bool,
}

impl Rule<'_> {
    /// Checks calls, which are in the order of their invocation. The search of each key may visit `budget` states.
    fn check(self, calls: &[Call], budget: u64) -> Findings {
        let mut findings = Findings::default();
        for calls in judged_keys(calls) {
            match self.check_key(&calls, budget) {
                of_key if of_key.is_violated() => return of_key,
                of_key => findings.unknown = findings.unknown.or(of_key.unknown),
            }
        }
        findings
    }

    fn check_key(self, calls: &[&Call], budget: u64) -> Findings {
        let constraints = Constraints::of(calls, self);
        if let Some(read) = constraints.phantom {
            return evidence::of_phantom(read);
        }
        let graph = match Graph::of(&constraints) {
            Ok(graph) => graph,
            Err(cycle) => return evidence::of_cycle(self, calls, cycle),
        };
        match search::choose_versions(&constraints, graph, budget) {
            Ok(()) => Findings::default(),
            Err(Failure::Refuted(proof)) => evidence::of_reads(self, &constraints, &proof),
            Err(Failure::OutOfBudget) => Findings::undecided(format!(
                "the search for an order of the writes of {} gave up after {budget} states: raise `keys`, or lower `rate`",
                calls[0].request.key()
            )),
        }
    }

    /// Counts the reads, and those that had to show more than the initial absence.
    fn judged(self, calls: &[Call]) -> Judged {
        let (mut judged, mut has_compared) = (Judged::default(), false);
        for calls in judged_keys(calls) {
            let constraints = Constraints::of(&calls, self);
            let reads = calls.iter().filter(|call| call.shown().is_some());
            judged.concerned += reads.count() as u64;
            judged.judged += constraints.bounded_reads;
            has_compared |= constraints.has_compared_write;
        }
        judged.or_lacks(|| (!has_compared).then_some(Requirement::ComparedWrite))
    }

    /// The life of the server that has answered a call, if that is certain.
    fn life(self, call: &Call) -> Option<Life> {
        let server = call.server?;
        let number = (self.faults).incarnation(server, call.invoked_at, call.returned_at?)?;
        Some((server, number))
    }

    /// The servers that may have acknowledged a write.
    fn writers<'b>(&'b self, write: &'b Call) -> &'b [NodeId] {
        match &write.server {
            Some(server) => std::slice::from_ref(server),
            None => self.faults.servers(),
        }
    }

    /// Whether a comparison must show an acknowledged write, or a newer one, in this read.
    fn is_due(self, write: &Call, read: &Call) -> bool {
        let (faults, until) = (self.faults, read.returned_at.unwrap_or(read.invoked_at));
        let excuses = |&server: &NodeId| {
            faults.has_lost_disk(server, write.invoked_at, until)
                || !self.durable_writes && faults.has_crashed(server, write.invoked_at, until)
                || faults.was_absent(server, read.invoked_at, until)
        };
        !self.writers(write).iter().any(excuses)
    }

    /// Whether a call is a read of a comparison.
    fn compares(self, call: &Call) -> bool {
        call.read_revision().is_some() && (self.is_compared)(call.op)
    }

    /// What the rule says of two calls by themselves.
    fn fact<'b>(self, earlier: &'b Call, later: &'b Call) -> Option<Fact<'b>> {
        let is_in_one_life = self.life(earlier).is_some() && self.life(earlier) == self.life(later);
        let is_due =
            || earlier.has_written() && self.compares(later) && self.is_due(earlier, later);
        (earlier.returned < later.invoked && (is_in_one_life || is_due())).then_some(Fact {
            earlier,
            later,
            is_comparison: !is_in_one_life,
        })
    }
}

/// The calls of each key whose values do not expire.
fn judged_keys(calls: &[Call]) -> impl Iterator<Item = Vec<&Call>> {
    let keys = by_key(calls).into_iter().map(|(_, key)| key.calls);
    keys.filter(|calls| calls.iter().all(|call| call.life.is_none()))
}
