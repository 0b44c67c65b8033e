//! Durable state: a new file of the log has what the old one had, and a restarted server has what its disk has.

use netsplit::NodeId;
use netsplit::invariant::{DiskView, InvariantViolation};

use super::super::log::{Index, Position, Term};
use super::super::server::Server;
use super::super::storage::Record;
use super::{ObservedDisk, RaftInvariants, report};

/// Last observed state of a server's disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct DiskHistory {
    generation: u32,
    /// Number of records that were there at the last check.
    read: usize,
    /// The last committed entry that was seen on it. Later it must have that entry still.
    committed: Index,
    /// Its note that the server has lost an earlier disk: see [`Record::NewMember`].
    new_member: Option<(Position, bool)>,
}

impl DiskHistory {
    /// Checks a disk that [`RaftInvariants`] has read. A server that lost its disk never takes part again.
    pub(super) fn check(
        &mut self,
        group: &RaftInvariants,
        view: DiskView<'_, Record>,
        node: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let disk = disk_of(group, node);
        let is_known = (self.generation, self.read) == (view.generation, view.records.len());
        if disk.lost {
            (self.committed, self.new_member) = (Index(0), None);
        }
        if is_known || disk.lost {
            return;
        }
        self.read = view.records.len();
        if self.generation != view.generation {
            self.generation = view.generation;
            check_new_file(disk, view, node, found);
        }
        let noted = std::mem::replace(&mut self.new_member, disk.new_member);
        if let (Some((since, _)), None) = (noted, disk.new_member) {
            let evidence = format!(
                "{node} had noted on disk that it is a new member since {since}, but its new file has no such note"
            );
            report(found, "compaction_keeps_durable_state", evidence);
        }
        let (has, all) = (&disk.log, group.log.committed());
        let is_there = |index: usize| {
            let place = index.checked_sub(1);
            place.is_none_or(|place| has.get(place) == Some(&all[place].entry.term))
        };
        let known = self.committed.0 as usize;
        if !is_there(known) {
            let evidence = format!(
                "{node} had the committed entry {known} on disk, but now its log there lacks it, and ends at {}",
                has.len()
            );
            report(found, "compaction_keeps_durable_state", evidence);
        }
        let upto = has.len().min(all.len());
        // Until the disk has the term of the commit, the leader of an earlier term may still replace the entry (Raft, figure 8).
        if upto > known && is_there(upto) && all[upto - 1].term <= disk.term.0 {
            self.committed = Index(upto as u64);
        }
    }

    /// Checks that a server has started with the state on its disk.
    pub(super) fn check_restart(
        self,
        group: &RaftInvariants,
        node: NodeId,
        server: &Server,
        found: &mut Vec<InvariantViolation>,
    ) {
        let disk = disk_of(group, node);
        if disk.lost {
            return;
        }
        let durable = &server.durable;
        let last = durable.log.last();
        let vote = disk.votes.get(&disk.term).copied();
        if (durable.term, durable.vote) != (disk.term, vote) {
            let has = describe(durable.term, durable.vote);
            let evidence = format!(
                "{node} restarts with {has}, but {} is on its disk",
                describe(disk.term, vote)
            );
            report(found, "restart_keeps_durable_state", evidence);
        }
        let term = disk.log.last().copied().unwrap_or_default();
        if (last.index.0 as usize, last.term) != (disk.log.len(), term) {
            let evidence = format!(
                "{node} restarts with a log that ends at {last}, but on its disk it ends at {}@{term}",
                disk.log.len()
            );
            report(found, "restart_keeps_durable_state", evidence);
        }
    }
}

fn disk_of(group: &RaftInvariants, node: NodeId) -> &ObservedDisk {
    &group.servers[node.number() as usize - 1].disk
}

/// Checks that a file which has replaced the one before has the newest term, the vote in it, and a snapshot of all entries that
/// it lacks.
fn check_new_file(
    disk: &ObservedDisk,
    view: DiskView<'_, Record>,
    node: NodeId,
    found: &mut Vec<InvariantViolation>,
) {
    let (mut state, mut base, mut covered) = ((Term(0), None), Index(0), Index(0));
    for record in view.records.iter().flatten() {
        match record {
            Record::HardState { term, vote } => state = (*term, *vote),
            Record::Base(last, _) => base = last.index,
            Record::Snapshot(snapshot) => covered = snapshot.last.index,
            Record::Identity(_) | Record::Entries { .. } | Record::NewMember { .. } => {}
        }
    }
    let vote = disk.votes.get(&disk.term).copied();
    if state != (disk.term, vote) {
        let evidence = format!(
            "the new file of {node} has {}, but {} was on its disk",
            describe(state.0, state.1),
            describe(disk.term, vote)
        );
        report(found, "compaction_keeps_durable_state", evidence);
    }
    if covered < base {
        let evidence = format!(
            "the new file of {node} begins after entry {base}, but its snapshot covers entries up to {covered} only"
        );
        report(found, "compaction_keeps_durable_state", evidence);
    }
}

fn describe(term: Term, vote: Option<NodeId>) -> String {
    match vote {
        Some(vote) => format!("term {term} and a vote for {vote}"),
        None => format!("term {term} and no vote"),
    }
}
