//! Commits: all servers apply the same entries, and a quorum has them on disk.

use netsplit::NodeId;
use netsplit::invariant::{Cluster, InvariantViolation};

use super::super::inspect::{InspectReplica, RaftSystem};
use super::super::log::{Entry, Index, Position};
use super::super::membership::ServerSet;
use super::log_terms::{Committed, has_entry};
use super::membership::count_voters;
use super::{Observed, RaftInvariants, report};

impl RaftInvariants {
    /// Records the entries that a server commits, and compares them with those of the others.
    pub(super) fn check_commit<M: RaftSystem>(
        &mut self,
        cluster: &impl Cluster<M>,
        node: NodeId,
        server: &M::Server,
        found: &mut Vec<InvariantViolation>,
    ) {
        let commit = server.commit();
        let before = std::mem::replace(&mut self.observed(node).commit, commit);
        if commit < before {
            let evidence = format!("{node} went back from commit index {before} to {commit}");
            report(found, "term_and_commit_never_decrease", evidence);
            return;
        }
        let known = self.committed.len();
        let (mut checked, base) = (before.0, server.durable().log.base().index.0);
        if checked < base {
            // Of the entries in a snapshot only the terms are known. By log matching, those of equal terms are equal.
            let log = &mut self.servers[node.number() as usize - 1].log;
            checked = (log.committed_prefix(&self.committed) as u64).clamp(checked, base);
        }
        for index in (checked + 1)..=commit.0 {
            // The common case, without a copy of the entry.
            let present = server.durable().log.get(Index(index));
            if present.is_some() && present == self.committed(Index(index)) {
                continue;
            }
            // An entry that is compacted away and was never observed was committed by another server before.
            let Some(entry) = self.entry(node, server, Index(index)) else {
                continue;
            };
            match self.committed.get(index as usize - 1) {
                None => {
                    self.members.on_commit(Index(index), &entry);
                    self.committed.push(Committed {
                        entry,
                        by: node,
                        term: server.durable().term,
                    });
                }
                Some(first) if first.entry == entry => {}
                Some(Committed {
                    entry: first, by, ..
                }) => {
                    let evidence = format!(
                        "at index {index}, {by} applied {first}, but {node} applies {entry}"
                    );
                    report(found, "state_machine_safety", evidence);
                }
            }
        }
        let newest = server.durable().log.position(commit).unwrap_or_default();
        // Only the first server that commits an entry knows the quorum.
        let is_new = self.committed.len() > known;
        if is_new && !server.was_quorum(newest.index, self.holders(cluster, newest)) {
            // A server that crashed right after it sent its response has taken no step since, so its disk was not read yet.
            for id in cluster.servers() {
                self.read_disk(cluster, *id, found);
            }
            self.check_durability(cluster, node, server, newest, found);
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

    /// The entry at an index of a server's log. It may have been compacted in the step that committed it.
    fn entry(&self, node: NodeId, server: &impl InspectReplica, index: Index) -> Option<Entry> {
        let present = server.durable().log.get(index).copied();
        present.or_else(|| {
            let observed = &self.servers[node.number() as usize - 1];
            let appended = self.appended.get(observed.log.get(index.0 as usize - 1)?)?;
            let place = index.0.checked_sub(appended.first.0)?;
            let (_, entry) = appended.entries.get(place as usize)?;
            Some(*entry)
        })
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

    /// Checks that a quorum has the newest committed entry on disk. By log matching, it has all earlier ones too.
    fn check_durability<M: RaftSystem>(
        &self,
        cluster: &impl Cluster<M>,
        node: NodeId,
        server: &M::Server,
        newest: Position,
        found: &mut Vec<InvariantViolation>,
    ) {
        let holders = self.holders(cluster, newest);
        if !server.was_quorum(newest.index, holders) {
            let evidence = format!(
                "{node} commits entry {} of term {}, but it is on disk at {}",
                newest.index,
                newest.term,
                count_voters(&server.members(), holders)
            );
            report(found, "committed_is_durable", evidence);
        }
    }
}
