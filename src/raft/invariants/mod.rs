//! Invariants of a Raft group, checked after every step of a server.
//!
//! Durable state is read from the disks, not from the servers' memory. The committed log is recorded from the first server that
//! commits each entry. Each check looks only at what has changed, so that a step without changes costs a few comparisons.
//!
//! Sources: the Raft paper, figure 3 (election safety, log matching, leader completeness, state machine safety), and
//! the TLA+ specifications of Raft for the rest. A voter's log need not be a prefix of its candidate's log, so that is not checked.
//!
//! [`ServerInvariants`] adds those of the fields of [`super::Server`].

mod applied;
mod bounds;
mod catch_up;
mod changes;
mod commit;
mod disk;
mod election;
mod leader;
mod log_terms;
mod membership;
mod reads;
mod rejoin;
mod server;
mod timeouts;

use self::changes::{Changed, Changes};
use self::log_terms::{Committed, LogTerms, has_entry};
use self::membership::{CommittedMembers, count_voters};
pub(crate) use self::server::ALL_CONSEQUENCES;
pub use self::server::ServerInvariants;
use super::convergence::leader;
use super::inspect::{InspectReplica, RaftSystem};
use super::log::{Entry, Index, Position, Term};
use super::membership::ServerSet;
use super::state_machine::StateMachine;
use super::storage::Record;
use netsplit::invariant::{Cluster, InvariantViolation, Invariants};
use netsplit::process::Damage;
use netsplit::{Incarnation, NodeId, SortedMap};

netsplit::invariants! {
    at_most_one_leader_per_term: "a term has one leader at most",
    one_vote_per_term: "a server votes for one candidate in a term, also after a restart",
    leaders_hold_durable_votes: "the votes for a new leader are on the disks of a quorum, and each that a candidate counts is on disk",
    leader_appends_noop: "the log of a new leader ends with an entry of its own term",
    log_matching: "logs with an entry of the same index and term are equal up to there",
    only_committed_entries_are_compacted: "the last entry that a server has compacted is committed",
    leader_completeness: "a new leader has every entry that was committed in an earlier term",
    state_machine_safety: "all servers apply the same entry at the same index",
    committed_is_durable: "a newly committed entry is on the disks of a quorum",
    only_current_term_committed_by_counting: "a leader commits by counting only entries of its own term",
    term_and_commit_never_decrease: "the term of a server never decreases, nor does its commit index between restarts",
    replicas_converge: "when the recovery phase is over, all servers have the same state",
    #[consequence] config_matches_log: "the membership that a server uses is in its log or its snapshot, and committed if it was compacted",
}

/// The invariants, with the history of the run that they need.
#[doc = invariant_table!()]
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct RaftInvariants {
    changes: Changes,
    /// The last observed state of each server, by its number.
    servers: Vec<Observed>,
    leaders: SortedMap<Term, NodeId>,
    /// The committed log.
    committed: Vec<Committed>,
    members: CommittedMembers,
    /// Every entry ever observed in a log. The entries of one term have consecutive indexes, as one leader appends them.
    appended: SortedMap<Term, TermEntries>,
}

/// Entries of one term.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct TermEntries {
    first: Index,
    /// Each entry, with the term of the one before it.
    entries: Vec<(Term, Entry)>,
}

/// Last observed state of a server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Observed {
    life: Incarnation,
    term: Term,
    commit: Index,
    is_leader: bool,
    /// The terms of the entries in its log. For compacted ones, those of the committed log.
    log: LogTerms,
    disk: ObservedDisk,
}

/// Durable state of a server, updated record by record.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct ObservedDisk {
    generation: u32,
    /// Number of records read.
    read: usize,
    /// Whether it was wiped, or a record is corrupt. Its server never votes or acknowledges again, unless as a new member.
    lost: bool,
    /// Whether it is empty since it was wiped.
    wiped: bool,
    /// If its server has lost an earlier disk: the last committed entry when it was removed, and whether it is a voter again.
    new_member: Option<(Position, bool)>,
    /// The newest committed term when its server came back as a new member. Leaders of earlier terms count on the old disk.
    rejoined: Term,
    /// The newest term on disk.
    term: Term,
    /// Every vote that was ever durable.
    votes: SortedMap<Term, NodeId>,
    /// The terms of the entries in the durable log.
    log: LogTerms,
}

impl<M: RaftSystem> Invariants<M> for RaftInvariants {
    const NAMES: &'static [&'static str] = NAMES;

    fn after_step(
        &mut self,
        cluster: &impl Cluster<M>,
        node: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let changed = self.changes.of(cluster, node);
        self.check_changes(cluster, node, changed, found);
    }

    fn after_calm(&mut self, cluster: &impl Cluster<M>, found: &mut Vec<InvariantViolation>) {
        let members =
            leader(cluster).map_or(ServerSet::default(), |(_, server)| server.members().all());
        let mut first: Option<(NodeId, &StateMachine)> = None;
        for (id, server) in cluster.up() {
            self.check_whole_log(id, server, found);
            if !cluster.is_sound(id) || !members.contains(id) {
                continue;
            }
            match first {
                None => first = Some((id, server.state_machine())),
                Some((other, state_machine)) if state_machine != server.state_machine() => {
                    let evidence = format!(
                        "{id} and {other} have applied the same log, but their state machines differ"
                    );
                    report(found, "replicas_converge", evidence);
                }
                Some(_) => {}
            }
        }
    }
}

impl RaftInvariants {
    /// The committed entry at an index, if there is one.
    pub(super) fn committed(&self, index: Index) -> Option<&Entry> {
        let place = (index.0 as usize).checked_sub(1)?;
        let committed = self.committed.get(place)?;
        Some(&committed.entry)
    }

    /// Checks a server that has changed.
    fn check_changes<M: RaftSystem>(
        &mut self,
        cluster: &impl Cluster<M>,
        node: NodeId,
        changed: Changed,
        found: &mut Vec<InvariantViolation>,
    ) {
        if changed.disk {
            self.read_disk(cluster, node, found);
        }
        let Some(server) = cluster.server(node) else {
            return;
        };
        if !changed.election && !changed.log {
            return;
        }
        let (life, observed) = (cluster.life(node), self.observed(node));
        if observed.life != life {
            // A restart keeps only durable state.
            let disk = std::mem::take(&mut observed.disk);
            let (term, log) = (disk.term, std::mem::take(&mut observed.log));
            *observed = Observed {
                life,
                term,
                log,
                disk,
                ..Observed::default()
            };
        }
        self.check_term(node, server, found);
        self.check_log(node, server, found);
        let is_leader = server.is_leader();
        let was_leader = std::mem::replace(&mut self.observed(node).is_leader, is_leader);
        if is_leader && !was_leader {
            self.check_new_leader(cluster, node, server, found);
        }
        if server.commit() != self.observed(node).commit {
            self.check_commit(cluster, node, server, found);
        }
        self.check_compaction(node, server, found);
        self.members.check((node, life), server, found);
    }

    fn observed(&mut self, node: NodeId) -> &mut Observed {
        &mut self.servers[node.number() as usize - 1]
    }

    /// Reads new records from a server's disk, and checks that it votes at most once per term.
    fn read_disk<M: RaftSystem>(
        &mut self,
        cluster: &impl Cluster<M>,
        node: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let number = node.number() as usize;
        if self.servers.len() < number {
            self.servers.resize_with(number, Observed::default);
        }
        let view = cluster.disk(node);
        let disk = &mut self.servers[number - 1].disk;
        if (disk.generation, disk.read) == (view.generation, view.records.len()) {
            return;
        }
        let had_records = disk.read > 0;
        let mut former = LogTerms::default();
        if disk.generation != view.generation {
            (disk.generation, disk.read) = (view.generation, 0);
            former = std::mem::take(&mut disk.log);
            disk.new_member = None;
        }
        for record in view.records[disk.read..].iter() {
            let Ok(record) = record else {
                disk.lost |= *record == Err(Damage::Rotten);
                continue;
            };
            match record {
                Record::HardState { term, vote } => {
                    disk.term = disk.term.max(*term);
                    let Some(vote) = vote else { continue };
                    let before = *disk.votes.entry(*term).or_insert(*vote);
                    if before != *vote {
                        let evidence =
                            format!("{node} voted for {before} and for {vote} in term {term}");
                        report(found, "one_vote_per_term", evidence);
                    }
                }
                Record::Identity(_) if disk.wiped => {
                    // Nobody counts on what the former self of a new member has promised.
                    (disk.wiped, disk.lost) = (false, false);
                    disk.votes.clear();
                    disk.rejoined = self.committed.last().map_or(Term(0), |last| last.term);
                }
                Record::NewMember { since, is_voter } => {
                    disk.new_member = Some((*since, *is_voter));
                }
                Record::Identity(_) | Record::Snapshot(_) => {}
                Record::Base(base, members) => {
                    self.members.on_base(base.index, *members);
                    disk.log = std::mem::take(&mut former);
                    disk.log.reset_to(*base, &self.committed);
                }
                // After a gap, which a lost flush has left: recovery never reads these.
                Record::Entries { first, .. } if first.before().0 > disk.log.len() as u64 => {}
                Record::Entries { first, entries } => {
                    disk.log.truncate(first.before().0 as usize);
                    entries.iter().for_each(|entry| disk.log.push(entry.term));
                }
            }
        }
        if had_records && view.records.is_empty() {
            // The disk was wiped. A server that takes part all the same starts at term 0. That alone is no violation here: the
            // other checks must find the consequences.
            (disk.lost, disk.wiped, disk.term) = (true, true, Term::default());
        }
        disk.read = view.records.len();
    }

    fn check_term(
        &mut self,
        node: NodeId,
        server: &impl InspectReplica,
        found: &mut Vec<InvariantViolation>,
    ) {
        let observed = self.observed(node);
        let before = std::mem::replace(&mut observed.term, server.durable().term);
        if observed.term < before {
            let evidence = format!(
                "{node} went back from term {before} to term {}",
                observed.term
            );
            report(found, "term_and_commit_never_decrease", evidence);
        }
    }

    /// Checks that the last compacted entry is committed, since compacted entries can never be replaced.
    fn check_compaction(
        &self,
        node: NodeId,
        server: &impl InspectReplica,
        found: &mut Vec<InvariantViolation>,
    ) {
        let base = server.durable().log.base();
        let Some(place) = (base.index.0 as usize).checked_sub(1) else {
            return;
        };
        let committed = self.committed.get(place);
        if committed.is_none_or(|committed| committed.entry.term != base.term) {
            let evidence = format!(
                "{node} has compacted its log up to {base}, but no server has committed that entry"
            );
            report(found, "only_committed_entries_are_compacted", evidence);
        }
    }

    /// Checks that logs with an entry of the same index and term are equal up to there.
    fn check_log(
        &mut self,
        node: NodeId,
        server: &impl InspectReplica,
        found: &mut Vec<InvariantViolation>,
    ) {
        let log = &server.durable().log;
        let observed = &mut self.servers[node.number() as usize - 1];
        let known = Position {
            term: observed.log.last().copied().unwrap_or_default(),
            index: Index(observed.log.len() as u64),
        };
        let base = log.base();
        // Entries that stay behind an installed snapshot can end where the log ended before.
        let has_base = has_entry(&observed.log, base);
        if log.last() == known && has_base {
            return;
        }
        if !has_base {
            // The server has installed a snapshot, or has compacted entries that were appended in the same step.
            observed.log.reset_to(base, &self.committed);
        }
        // Find the last entry that has not changed. By this invariant, those before it have not changed either.
        observed.log.truncate(log.last().index.0 as usize);
        let mut unchanged = Index(observed.log.len() as u64);
        while unchanged > base.index
            && log.term_at(unchanged) != Some(observed.log[unchanged.0 as usize - 1])
        {
            unchanged = unchanged.before();
        }
        observed.log.truncate(unchanged.0 as usize);
        let mut term_before = log.term_at(unchanged).unwrap_or_default();
        for entry in log.slice(unchanged.next(), usize::MAX) {
            let index = Index(observed.log.len() as u64 + 1);
            if let Some(conflict) = record_entry(&mut self.appended, index, term_before, entry) {
                let evidence = format!(
                    "entry {index} of term {} in the log of {node} is {}, after an entry of term {term_before}, but {conflict}",
                    entry.term, entry.command
                );
                report(found, "log_matching", evidence);
            }
            observed.log.push(entry.term);
            term_before = entry.term;
        }
        membership::check_newest(node, log, found);
    }

    fn check_whole_log(
        &mut self,
        node: NodeId,
        server: &impl InspectReplica,
        found: &mut Vec<InvariantViolation>,
    ) {
        self.observed(node).log.truncate(0);
        self.check_log(node, server, found);
    }

    fn check_new_leader<M: RaftSystem>(
        &mut self,
        cluster: &impl Cluster<M>,
        node: NodeId,
        server: &M::Server,
        found: &mut Vec<InvariantViolation>,
    ) {
        let term = server.durable().term;
        let other = *self.leaders.entry(term).or_insert(node);
        if other != node {
            let evidence = format!("{other} and {node} are both leader of term {term}");
            report(found, "at_most_one_leader_per_term", evidence);
        }

        // A voter that crashed right after it sent its vote has taken no step since, so its disk was not read yet.
        let servers = cluster.servers();
        for id in servers {
            self.read_disk(cluster, *id, found);
        }
        let voted = |id: &NodeId| {
            let observed = self.servers.get(id.number() as usize - 1);
            observed.is_some_and(|observed| observed.disk.votes.get(&term) == Some(&node))
        };
        let voters: ServerSet = servers.iter().copied().filter(voted).collect();
        let members = server.members();
        if !members.is_quorum(voters) {
            let evidence = format!(
                "{node} is leader of term {term}, but votes for it are on disk at {}",
                count_voters(&members, voters)
            );
            report(found, "leaders_hold_durable_votes", evidence);
        }

        let log = &server.durable().log;
        if log.last().term != term {
            let evidence = format!(
                "{node} is leader of term {term}, but its log ends at {}: without an entry of its own term it cannot commit earlier ones",
                log.last()
            );
            report(found, "leader_appends_noop", evidence);
        }

        // Only entries that were committed in earlier terms. A server can win an older term late, after a newer leader has
        // committed entries. It lacks them, and can commit nothing.
        let compacted = log.base().index.before().0;
        let mut kept = self
            .committed
            .iter()
            .skip(compacted as usize)
            .zip(compacted + 1..);
        let missing = kept.find(|(committed, index)| {
            committed.term < term && log.term_at(Index(*index)) != Some(committed.entry.term)
        });
        if let Some((Committed { entry, by, .. }, index)) = missing {
            let evidence = format!(
                "{node} is leader of term {term}, but its log lacks entry {index} of term {} ({}), which {by} has committed",
                entry.term, entry.command
            );
            report(found, "leader_completeness", evidence);
        }
    }
}

fn report(found: &mut Vec<InvariantViolation>, invariant: &'static str, evidence: String) {
    found.push(InvariantViolation::new(invariant, evidence));
}

/// Records an entry of a log. Returns a description of the conflict if another log has a different entry in its place.
#[inline]
fn record_entry(
    appended: &mut SortedMap<Term, TermEntries>,
    index: Index,
    term_before: Term,
    entry: &Entry,
) -> Option<String> {
    let of_term = appended.entry(entry.term).or_insert_with(|| TermEntries {
        first: index,
        entries: Vec::new(),
    });
    let place = index.0.checked_sub(of_term.first.0);
    match place.map(|place| place as usize) {
        Some(place) if place < of_term.entries.len() => {
            let (other_before, other) = &of_term.entries[place];
            let differs = *other_before != term_before || other != entry;
            differs.then(|| {
                let command = other.command;
                format!("in another log it is {command}, after an entry of term {other_before}")
            })
        }
        Some(place) if place == of_term.entries.len() => {
            of_term.entries.push((term_before, *entry));
            None
        }
        _ => Some(format!(
            "other entries of term {} start at index {}, with a gap",
            entry.term, of_term.first
        )),
    }
}
