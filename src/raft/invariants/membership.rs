//! Memberships: the newest one of a server is that of its log entry, and those at the start of its log and in its snapshot are
//! committed.
//!
//! The entries of the latter are compacted away, so the server's own log cannot show whether they are right. The committed log
//! of all servers can.

use netsplit::invariant::InvariantViolation;
use netsplit::recovery::majority;
use netsplit::{Incarnation, NodeId};

use super::super::inspect::InspectReplica;
use super::super::log::{Command, Entry, Index, Log};
use super::super::membership::{Members, ServerSet};
use super::super::storage::PersistentState;

/// The committed memberships, and what was last checked at each server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct CommittedMembers {
    /// The initial membership at index 0, then those in the committed log, each with the index of its entry.
    all: Vec<(Index, Members)>,
    /// By the number of the server.
    checked: Vec<Option<Checked>>,
}

/// State of a server when its memberships were last checked. They cannot change without it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Checked {
    life: Incarnation,
    /// The last compacted entry.
    base: Index,
    /// The last entry that the snapshot covers. A snapshot never changes.
    snapshot: Index,
}

impl CommittedMembers {
    /// Records the membership that a log begins with. The first one at index 0 is the initial membership of the group.
    pub(super) fn on_base(&mut self, index: Index, members: Members) {
        if index == Index(0) && self.all.is_empty() {
            self.all.push((index, members));
        }
    }

    /// Records an entry that is committed for the first time.
    pub(super) fn on_commit(&mut self, index: Index, entry: &Entry) {
        if let Command::ConfChange(members) = entry.command {
            self.all.push((index, members));
        }
    }

    /// Whether a committed membership after an index has this server as a voter.
    pub(super) fn has_voter_after(&self, index: Index, node: NodeId) -> bool {
        let mut later = self.all.iter().rev().take_while(|(at, _)| *at > index);
        later.any(|(_, members)| members.all_voters().contains(node))
    }

    /// Whether the committed membership at an index has this server, as a voter or learner.
    pub(super) fn has_member_at(&self, index: Index, node: NodeId) -> bool {
        let mut until_there = self.all.iter().rev().filter(|(at, _)| *at <= index);
        let at_index = until_there.next();
        at_index.is_some_and(|(_, members)| members.all().contains(node))
    }

    /// Checks a server, if anything has changed there. Its commit index must have been read before.
    pub(super) fn check(
        &mut self,
        (node, life): (NodeId, Incarnation),
        server: &impl InspectReplica,
        found: &mut Vec<InvariantViolation>,
    ) {
        let PersistentState { log, snapshot, .. } = server.durable();
        let base = log.base().index;
        let covered = snapshot.as_ref().map_or(Index(0), |one| one.last.index);
        let number = node.number() as usize;
        if self.checked.len() < number {
            self.checked.resize(number, None);
        }
        let now = Some(Checked {
            life,
            base,
            snapshot: covered,
        });
        let before = std::mem::replace(&mut self.checked[number - 1], now);
        if before == now {
            return;
        }
        self.compare(node, "its log begins", (base, log.members_at(base)), found);
        if let Some(snapshot) = snapshot {
            self.compare(
                node,
                "its snapshot ends",
                (covered, snapshot.members),
                found,
            );
        }
    }

    /// Compares a server's membership at an index with the committed one.
    fn compare(
        &self,
        node: NodeId,
        place: &str,
        (index, members): (Index, Members),
        found: &mut Vec<InvariantViolation>,
    ) {
        let mut until_there = self.all.iter().rev().filter(|(at, _)| *at <= index);
        if let Some((at, committed)) = until_there.next()
            && *committed != members
        {
            let source = match at {
                Index(0) => "the initial membership".into(),
                _ => format!("that of the committed entry {at}"),
            };
            let evidence = format!(
                "{node} has the membership {members} at index {index}, where {place}, but {source} is {committed}"
            );
            found.push(InvariantViolation::new("config_matches_log", evidence));
        }
    }
}

/// Checks that the newest membership in a log is that of the entry at its index.
pub(super) fn check_newest(node: NodeId, log: &Log, found: &mut Vec<InvariantViolation>) {
    if !log.members_match_entry() {
        let (at, members) = log.members();
        let evidence = format!(
            "{node} uses the membership {members}, but entry {at} of its log contains another one"
        );
        found.push(InvariantViolation::new("config_matches_log", evidence));
    }
}

/// `n1 only (1 of 5 voters, 3 needed)`. A joint membership has two such counts.
pub(super) fn count_voters(members: &Members, servers: ServerSet) -> String {
    let new = if members.outgoing.is_empty() {
        ""
    } else {
        "new "
    };
    let halves = [(members.voters, new), (members.outgoing, "old ")];
    let halves = halves.iter().filter(|(half, _)| !half.is_empty());
    let counts = halves.map(|(half, which)| {
        let (all, missing) = (half.len(), half.difference(servers).len());
        let needed = majority(all);
        let voters = if all == 1 { "voter" } else { "voters" };
        format!(
            "{} of {all} {which}{voters}, {needed} needed",
            all - missing
        )
    });
    let counts = counts.collect::<Vec<_>>().join("; ");
    if servers.is_empty() {
        format!("no server ({counts})")
    } else {
        format!("{servers} only ({counts})")
    }
}
