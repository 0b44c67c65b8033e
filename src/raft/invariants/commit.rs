//! Commits: the commit index only grows, a leader counts only for its own term, and a quorum has the entries on disk.

use netsplit::NodeId;
use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::replicated_log::LogInvariants;

use super::super::inspect::{InspectReplica, RaftSystem};
use super::super::log::{Index, Position};
use super::super::membership::ServerSet;
use super::log_terms::has_entry;
use super::shown_log::ShownLog;
use super::{Observed, RaftInvariants, report};

impl RaftInvariants {
    /// Checks a new commit index. The committed log had `known` entries before this step.
    pub(super) fn check_commit<M: RaftSystem>(
        &mut self,
        cluster: &impl Cluster<M>,
        node: NodeId,
        server: &M::Server,
        known: usize,
        found: &mut Vec<InvariantViolation>,
    ) {
        let commit = server.commit();
        let before = std::mem::replace(&mut self.observed(node).commit, commit);
        if commit < before {
            let evidence = format!("{node} went back from commit index {before} to {commit}");
            report(found, "term_and_commit_never_decrease", evidence);
            return;
        }
        for new in &self.log.committed()[known..] {
            self.members.on_commit(Index(new.index), &new.entry);
        }
        let newest = server.durable().log.position(commit).unwrap_or_default();
        // Only the first server that commits an entry knows the quorum.
        let is_new = self.log.committed().len() > known;
        if is_new && !server.was_quorum(newest.index, self.holders(cluster, newest)) {
            // A server that crashed right after it sent its response has taken no step since, so its disk was not read yet.
            for id in cluster.servers() {
                self.read_disk(cluster, *id, found);
            }
            // By log matching, a disk with the newest entry has all earlier ones too.
            let holders = self.holders(cluster, newest);
            if let Some(committed) = self.log.committed_at(newest.index.0) {
                let (log, has) = (ShownLog(server), |id| holders.contains(id));
                LogInvariants::check_durable(committed, &log, cluster.servers(), has, found);
            }
        }
        let term = server.durable().term;
        if server.is_leader() && newest.term != term {
            let evidence = format!(
                "{node} is leader of term {term}, but commits entry {} of term {} by counting",
                newest.index, newest.term
            );
            report(found, "only_current_term_committed_by_counting", evidence);
        }
    }

    /// Servers with an entry on disk, as far as the disks were read. A server that lost its disk counts as well: it never votes
    /// again, so every quorum that can still form contains another one that has the entry.
    fn holders<M: RaftSystem>(&self, cluster: &impl Cluster<M>, entry: Position) -> ServerSet {
        let has_it = |id: &NodeId| {
            let observed = self.servers.get(id.number() as usize - 1);
            observed.is_some_and(|Observed { disk, .. }| disk.lost || has_entry(&disk.log, entry))
        };
        cluster.servers().iter().copied().filter(has_it).collect()
    }
}
