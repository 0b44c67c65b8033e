//! Invariants of the decided log: the ready-made ones of a replicated log, and that a log is as long as its decided part.

use std::collections::BTreeMap;

use netsplit::replicated_log::{LogInvariants, ReplicatedLog};
use netsplit::{Cluster, Incarnation, InvariantViolation, Invariants, NodeId};

use crate::protocol::OmniPaxos;
use crate::server::{Server, pid};
use crate::storage::Command;

// Entries carry no ballot, and a ballot names its leader. So `log_matching` and `at_most_one_leader_per_term` cannot be violated.
netsplit::invariants! {
    decided_logs_agree as DECIDED_LOGS_AGREE: "all servers decide the same entry at the same index",
    decided_entries_stay as DECIDED_ENTRIES_STAY: "the log of a server is as long as its decided part",
    #[consequence] leader_completeness: "a leader has every entry that was decided in a lower ballot",
    #[consequence] committed_is_durable: "a newly decided entry is on the disks of a majority",
}

impl ReplicatedLog for Server {
    type Entry = Command;

    fn term(&self) -> u64 {
        let ballot = self.paxos.get_promise();
        u64::from(ballot.n) << 32 | ballot.pid
    }

    fn is_leader(&self) -> bool {
        self.paxos.get_current_leader() == Some((pid(self.me), true))
    }

    fn commit_index(&self) -> u64 {
        self.storage.read(|state| state.decided as u64)
    }

    fn last_index(&self) -> u64 {
        self.storage.read(|state| state.log.len() as u64)
    }

    fn entry(&self, index: u64) -> Option<Command> {
        self.storage
            .read(|state| state.log.get(index as usize - 1).copied())
    }

    fn term_at(&self, _: u64) -> Option<u64> {
        None
    }
}

/// The ready-made invariants, and what each server has decided.
#[derive(Default)]
pub(crate) struct DecidedLog {
    log: LogInvariants<Command>,
    servers: BTreeMap<NodeId, Progress>,
}

/// Progress in one incarnation of a server.
#[derive(Default)]
struct Progress {
    life: Incarnation,
    decided: u64,
    /// Number of times that the end of the log was replaced. Replaced entries are compared again.
    replacements: usize,
}

impl Invariants<OmniPaxos> for DecidedLog {
    const NAMES: &'static [&'static str] = NAMES;
    const DOCS: &'static [&'static str] = DOCS;

    fn after_step(
        &mut self,
        cluster: &impl Cluster<OmniPaxos>,
        id: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some(server) = cluster.server(id) else {
            return;
        };
        let life = cluster.life(id);
        let progress = self.servers.entry(id).or_default();
        if progress.life != life {
            *progress = Progress {
                life,
                ..Progress::default()
            };
        }
        let (decided, length) = (
            server.commit_index().max(progress.decided),
            server.last_index(),
        );
        if length < decided {
            let evidence =
                format!("{id} has decided {decided} entries, but its log ends after {length}");
            return found.push(InvariantViolation::new(DECIDED_ENTRIES_STAY, evidence));
        }
        progress.decided = decided;
        for kept in server.storage.replacements(progress.replacements) {
            progress.replacements += 1;
            self.log.read_again(id, kept as u64 + 1);
        }
        self.after_step_ready_made(cluster, id, found);
    }

    fn after_step_ready_made(
        &mut self,
        cluster: &impl Cluster<OmniPaxos>,
        id: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        self.log.after_step(cluster, id, found);
        // Scenarios expect it under the name that it has in Paxos.
        for violation in found
            .iter_mut()
            .filter(|it| it.invariant == "state_machine_safety")
        {
            violation.invariant = DECIDED_LOGS_AGREE;
        }
    }
}
