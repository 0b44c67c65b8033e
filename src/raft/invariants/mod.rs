//! Invariants of a Raft group, checked after every step of a server.
//!
//! Durable state is read from the disks, not from the servers' memory. The committed log is recorded from the first server that
//! commits each entry. Each check looks only at what has changed, so that a step without changes costs a few comparisons.
//!
//! [`LogInvariants`] checks those of the Raft paper's figure 3, and `committed_is_durable`. The rest are from the TLA+
//! specifications of Raft. A voter's log need not be a prefix of its candidate's log, so that is not checked.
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
mod shown_log;
mod timeouts;

use self::changes::{Changed, Changes};
use self::log_terms::LogTerms;
use self::membership::{CommittedMembers, count_voters};
pub(crate) use self::server::ALL_CONSEQUENCES;
pub use self::server::ServerInvariants;
use self::shown_log::ShownLog;
use super::convergence::leader;
use super::inspect::{InspectReplica, RaftSystem};
use super::log::{Entry, Index, Position, Term};
use super::membership::ServerSet;
use super::state_machine::StateMachine;
use super::storage::Record;
use netsplit::invariant::{Cluster, InvariantViolation, Invariants};
use netsplit::process::Damage;
use netsplit::replicated_log::LogInvariants;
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
    /// The ready-made invariants, with the leaders and the committed log.
    log: LogInvariants<Entry>,
    members: CommittedMembers,
}

/// Last observed state of a server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Observed {
    life: Incarnation,
    term: Term,
    commit: Index,
    is_leader: bool,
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

    fn after_step_ready_made(
        &mut self,
        cluster: &impl Cluster<M>,
        node: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        if let Some(server) = cluster.server(node) {
            let log_of = |booted| ShownLog(Box::new(booted));
            self.log
                .check_all(cluster, node, &ShownLog(server), log_of, found);
        }
    }

    fn after_calm(&mut self, cluster: &impl Cluster<M>, found: &mut Vec<InvariantViolation>) {
        let members =
            leader(cluster).map_or(ServerSet::default(), |(_, server)| server.members().all());
        let mut first: Option<(NodeId, &StateMachine)> = None;
        for (id, server) in cluster.up() {
            self.log.read_again(id, 1);
            self.log
                .check(id, cluster.life(id), &ShownLog(server), found);
            membership::check_newest(id, &server.durable().log, found);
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
        Some(&self.log.committed_at(index.0)?.entry)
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
            let term = disk.term;
            *observed = Observed {
                life,
                term,
                disk,
                ..Observed::default()
            };
        }
        self.check_term(node, server, found);
        let known = self.log.committed().len();
        self.log.check(node, life, &ShownLog(server), found);
        membership::check_newest(node, &server.durable().log, found);
        let is_leader = server.is_leader();
        let was_leader = std::mem::replace(&mut self.observed(node).is_leader, is_leader);
        if is_leader && !was_leader {
            self.check_new_leader(cluster, node, server, found);
        }
        if server.commit() != self.observed(node).commit {
            self.check_commit(cluster, node, server, known, found);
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
                    disk.rejoined = Term(self.log.committed().last().map_or(0, |last| last.term));
                }
                Record::NewMember { since, is_voter } => {
                    disk.new_member = Some((*since, *is_voter));
                }
                Record::Identity(_) | Record::Snapshot(_) => {}
                Record::Base(base, members) => {
                    self.members.on_base(base.index, *members);
                    disk.log = std::mem::take(&mut former);
                    disk.log
                        .reset_to(*base, self.log.committed(), |it| it.entry.term);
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
        if base.index > Index(0)
            && self
                .committed(base.index)
                .is_none_or(|entry| entry.term != base.term)
        {
            let evidence = format!(
                "{node} has compacted its log up to {base}, but no server has committed that entry"
            );
            report(found, "only_committed_entries_are_compacted", evidence);
        }
    }

    fn check_new_leader<M: RaftSystem>(
        &mut self,
        cluster: &impl Cluster<M>,
        node: NodeId,
        server: &M::Server,
        found: &mut Vec<InvariantViolation>,
    ) {
        let term = server.durable().term;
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
    }
}

fn report(found: &mut Vec<InvariantViolation>, invariant: &'static str, evidence: String) {
    found.push(InvariantViolation::new(invariant, evidence));
}
