//! The invariants that need no disk, and the history of the run that all five need.

#![expect(clippy::allow_attributes, reason = "`invariants!` has them")]

use std::convert::identity;
use std::fmt::Display;
use std::hash::{Hash, Hasher};

use super::appended::{Appended, after};
use super::durability::Disks;
use super::{Committed, ReplicatedLog};
use crate::{Cluster, Incarnation, InvariantViolation, Invariants, Mode, NodeId, SortedMap};

crate::invariants! {
    at_most_one_leader_per_term as ONE_LEADER: "a term has one leader at most",
    log_matching as LOG_MATCHING: "logs with an entry of the same index and term are equal up to there",
    leader_completeness as LEADER_COMPLETENESS: "a leader has every entry that was committed in an earlier term",
    state_machine_safety as STATE_MACHINE_SAFETY: "all servers apply the same entry at the same index",
    committed_is_durable as COMMITTED_IS_DURABLE: "a newly committed entry is on the disks of a quorum",
}

/// Invariants of a log with entries of type `E`, for any mode whose server is a [`ReplicatedLog`].
///
/// A mode with invariants of its own keeps it in a field, and forwards [`Invariants::after_step`] and [`Invariants::after_calm`].
/// A mode that reads its disks itself calls [`Self::check`] and [`Self::check_durable`] instead.
#[doc = invariant_table!()]
#[derive(Clone, Debug)]
pub struct LogInvariants<E> {
    servers: SortedMap<NodeId, Seen>,
    leaders: SortedMap<u64, NodeId>,
    committed: Vec<Committed<E>>,
    appended: Appended<E>,
    /// Leaders that were elected before an older leader's last commit, and have not been compared with it.
    overtaking: Vec<NodeId>,
    disks: Disks,
}

/// State of a server at its last check.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
struct Seen {
    life: Incarnation,
    /// Its term, if it is the leader.
    leads: Option<u64>,
    /// Index up to which its log was compared with the committed one.
    commit: u64,
    /// Index of the last compacted entry.
    base: u64,
    last: u64,
    last_term: Option<u64>,
}

impl Seen {
    #[inline]
    fn of(life: Incarnation, log: &impl ReplicatedLog) -> Seen {
        let last = log.last_index();
        Seen {
            life,
            leads: log.is_leader().then(|| log.term()),
            commit: log.commit_index().min(last),
            base: log.first_index().saturating_sub(1),
            last,
            last_term: term_at(log, last),
        }
    }
}

/// Term of an entry. The place before the first entry has term 0.
#[inline]
fn term_at(log: &impl ReplicatedLog, index: u64) -> Option<u64> {
    if index == 0 {
        Some(0)
    } else {
        log.term_at(index)
    }
}

impl<E> LogInvariants<E> {
    /// The committed entries, in order. One is missing only if it was compacted before any check saw it.
    #[inline]
    pub fn committed(&self) -> &[Committed<E>] {
        &self.committed
    }

    /// The committed entry at an index.
    #[inline]
    pub fn committed_at(&self, index: u64) -> Option<&Committed<E>> {
        let without_gaps = self.committed.get((index as usize).checked_sub(1)?);
        let found = without_gaps.filter(|it| it.index == index);
        found.or_else(|| {
            self.committed_from(index)
                .first()
                .filter(|it| it.index == index)
        })
    }

    /// The leader of each term that has had one.
    pub fn leaders(&self) -> &SortedMap<u64, NodeId> {
        &self.leaders
    }

    /// Makes the next check of a server read its log again from an index on. A check notices a replaced entry by its term or by the
    /// length of the log, so a log without terms needs this if it replaces entries that it has committed.
    pub fn read_again(&mut self, node: NodeId, from: u64) {
        if let Some(seen) = self.servers.get_mut(&node) {
            seen.commit = seen.commit.min(from.saturating_sub(1));
            seen.last_term = None;
        }
    }

    fn committed_from(&self, index: u64) -> &[Committed<E>] {
        &self.committed[self.committed.partition_point(|it| it.index < index)..]
    }

    #[inline]
    fn last_committed(&self) -> u64 {
        self.committed.last().map_or(0, |last| last.index)
    }
}

impl<E: Clone + PartialEq + Display> LogInvariants<E> {
    /// Checks a server after its start or step, for all invariants but `committed_is_durable`. New entries of [`Self::committed`]
    /// are those that this server is the first to commit.
    #[inline]
    pub fn check(
        &mut self,
        node: NodeId,
        life: Incarnation,
        log: &impl ReplicatedLog<Entry = E>,
        found: &mut Vec<InvariantViolation>,
    ) {
        self.check_state(node, Seen::of(life, log), log, found);
    }

    /// Checks a server for all five invariants, as [`Invariants::after_step`] does, if its log is another type than its process.
    /// `log_of` makes the log of a process that [has booted from a disk](Cluster::boot_from_disk).
    ///
    /// Beyond [`Self::check`], it takes a compacted entry for a committed one, and expects that a running server keeps the last
    /// entry that it has committed.
    pub fn check_all<M: Mode, L: ReplicatedLog<Entry = E>>(
        &mut self,
        cluster: &impl Cluster<M>,
        node: NodeId,
        log: &impl ReplicatedLog<Entry = E>,
        log_of: impl Fn(M::Server) -> L,
        found: &mut Vec<InvariantViolation>,
    ) {
        let mut now = Seen::of(cluster.life(node), log);
        now.commit = now.commit.max(now.base);
        self.disks
            .after_step(node, cluster.disk(node), (now.last, now.last_term));
        let before = self
            .servers
            .get(&node)
            .filter(|it| **it != now && it.life == now.life);
        if let Some(applied) = before.and_then(|before| self.committed_at(before.commit))
            && applied.index <= log.commit_index()
            && !applied.is_in(log)
        {
            let (name, entry) = (applied.name(), &applied.entry);
            let evidence =
                format!("{node} has committed {name} ({entry}), but its log no longer has it");
            found.push(InvariantViolation::new(STATE_MACHINE_SAFETY, evidence));
        }
        let known = self.committed.len();
        self.check_state(node, now, log, found);
        // By log matching, a disk with the newest entry has all earlier ones too.
        if let Some(newest) = self.committed[known..].last()
            && let Some(holders) = self.disks.holders(cluster, newest, log, log_of)
        {
            Self::check_durable(
                newest,
                log,
                cluster.servers(),
                |id| holders.contains(&id),
                found,
            );
        }
    }

    /// Checks `committed_is_durable` for an entry that the server with this `log` has just committed. `has` says whether a server
    /// has the entry on its disk. It should be true for one that has lost its disk, and may have acknowledged the entry before.
    #[inline]
    pub fn check_durable(
        committed: &Committed<E>,
        log: &impl ReplicatedLog<Entry = E>,
        servers: &[NodeId],
        has: impl Fn(NodeId) -> bool,
        found: &mut Vec<InvariantViolation>,
    ) {
        if !log.is_quorum(committed.index, servers, &has) {
            let holders: Vec<NodeId> = servers.iter().copied().filter(|id| has(*id)).collect();
            let evidence = format!(
                "{} commits {}, but it is on disk at {}",
                committed.by,
                committed.name(),
                log.describe_holders(servers, &holders)
            );
            found.push(InvariantViolation::new(COMMITTED_IS_DURABLE, evidence));
        }
    }

    #[inline]
    fn check_state(
        &mut self,
        node: NodeId,
        now: Seen,
        log: &impl ReplicatedLog<Entry = E>,
        found: &mut Vec<InvariantViolation>,
    ) {
        let before = std::mem::replace(self.servers.entry(node).or_default(), now);
        let is_overtaking = self.overtaking.contains(&node);
        if before == now && !is_overtaking {
            return;
        }
        let has_restarted = before.life != now.life;
        // A snapshot from another server can replace the entries before an unchanged end.
        let has_only_grown = !has_restarted
            && (now.base == before.base || now.base <= before.commit)
            && term_at(log, before.last) == before.last_term;
        let unchanged = if has_only_grown {
            before.last
        } else {
            before.commit
        };
        if now.last_term.is_some() {
            self.check_matching(node, log, unchanged.max(now.base), now.last, found);
        }
        if is_overtaking {
            self.overtaking.retain(|id| *id != node);
        }
        if let Some(term) = now.leads
            && (has_restarted || is_overtaking || before.leads != now.leads)
        {
            self.check_leader(node, term, log, found);
        }
        let compared = if has_restarted { 0 } else { before.commit };
        let known = self.committed.len();
        if (1..=now.commit).contains(&now.base) && (compared < now.base || before.base != now.base)
        {
            self.check_snapshot(node, log, now.base, found);
        }
        for index in compared.max(now.base) + 1..=now.commit {
            self.check_commit(node, log, index, found);
        }
        if self.committed.len() > known {
            self.note_newer_leaders(log.term());
        }
    }

    /// Checks `log_matching` for the entries after `unchanged`.
    #[inline]
    fn check_matching(
        &mut self,
        node: NodeId,
        log: &impl ReplicatedLog<Entry = E>,
        unchanged: u64,
        last: u64,
        found: &mut Vec<InvariantViolation>,
    ) {
        for index in unchanged + 1..=last {
            let (Some(term), Some(entry)) = (log.term_at(index), log.entry(index)) else {
                continue;
            };
            let term_before = term_at(log, index - 1);
            if let Err(conflict) = self
                .appended
                .record((index, term), term_before, entry.clone())
            {
                let evidence = format!(
                    "entry {index} of term {term} in the log of {node} is {entry}{}, but {conflict}",
                    after(term_before)
                );
                found.push(InvariantViolation::new(LOG_MATCHING, evidence));
            }
        }
    }

    fn check_leader(
        &mut self,
        node: NodeId,
        term: u64,
        log: &impl ReplicatedLog<Entry = E>,
        found: &mut Vec<InvariantViolation>,
    ) {
        let other = *self.leaders.entry(term).or_insert(node);
        if other != node {
            let evidence = format!("{other} and {node} are both leader of term {term}");
            found.push(InvariantViolation::new(ONE_LEADER, evidence));
        }
        // Only entries that were committed in earlier terms. A server can win an older term late, after a newer leader has
        // committed entries. It lacks them, and can commit nothing.
        let mut kept = self
            .committed_from(log.first_index().saturating_sub(1))
            .iter();
        if let Some(missing) = kept.find(|it| it.term < term && !it.is_in(log)) {
            let evidence = format!(
                "{node} is leader of term {term}, but its log lacks {} ({}), which {} has committed",
                missing.name(),
                missing.entry,
                missing.by
            );
            found.push(InvariantViolation::new(LEADER_COMPLETENESS, evidence));
        }
    }

    /// Notes the leaders of later terms than that of a commit. They must have the entry, although their election came first.
    #[inline]
    fn note_newer_leaders(&mut self, term: u64) {
        let newer = self.leaders.iter().rev();
        for (_, leader) in newer.take_while(|(other, _)| **other > term) {
            if !self.overtaking.contains(leader) {
                self.overtaking.push(*leader);
            }
        }
    }

    /// Records an entry that a server commits, or compares it with the one that another server has committed.
    #[inline]
    fn check_commit(
        &mut self,
        node: NodeId,
        log: &impl ReplicatedLog<Entry = E>,
        index: u64,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some(entry) = log.entry(index) else {
            return;
        };
        let entry_term = log.term_at(index);
        let own = Committed {
            index,
            entry,
            entry_term,
            by: node,
            term: log.term(),
        };
        if index > self.last_committed() {
            self.committed.push(own);
        } else if let Some(first) = self.committed_at(index)
            && (first.entry != own.entry || first.entry_term != entry_term)
        {
            let evidence = format!(
                "{} applied {} ({}), but {node} applies {} ({})",
                first.by,
                first.name(),
                first.entry,
                own.name(),
                own.entry
            );
            found.push(InvariantViolation::new(STATE_MACHINE_SAFETY, evidence));
        }
    }

    /// Checks a snapshot by the term of its last entry. If the server has compacted entries in the step that committed them, it
    /// records them: by log matching, the last one determines the others.
    fn check_snapshot(
        &mut self,
        node: NodeId,
        log: &impl ReplicatedLog<Entry = E>,
        base: u64,
        found: &mut Vec<InvariantViolation>,
    ) {
        let (mut index, mut entry_term) = (base, log.term_at(base));
        let mut new = Vec::new();
        while index > self.last_committed()
            && let Some((entry, before)) =
                entry_term.and_then(|term| self.appended.get(index, term))
        {
            let (entry, term) = (entry.clone(), log.term());
            new.push(Committed {
                index,
                entry,
                entry_term,
                by: node,
                term,
            });
            (index, entry_term) = (index - 1, before);
        }
        if let (Some(first), Some(term)) = (self.committed_at(index), entry_term)
            && first.entry_term.is_some_and(|other| other != term)
        {
            let evidence = format!(
                "{} applied {} ({}), but the snapshot of {node} covers an entry of term {term} at this index",
                first.by,
                first.name(),
                first.entry
            );
            found.push(InvariantViolation::new(STATE_MACHINE_SAFETY, evidence));
        }
        self.committed.extend(new.into_iter().rev());
    }
}

impl<M, E> Invariants<M> for LogInvariants<E>
where
    M: Mode<Server: ReplicatedLog<Entry = E>>,
    E: Clone + PartialEq + Display,
{
    const NAMES: &'static [&'static str] = NAMES;
    const DOCS: &'static [&'static str] = DOCS;

    fn after_step(
        &mut self,
        cluster: &impl Cluster<M>,
        server: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        if let Some(log) = cluster.server(server) {
            self.check_all(cluster, server, log, identity, found);
        }
    }

    fn after_step_ready_made(
        &mut self,
        cluster: &impl Cluster<M>,
        server: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        self.after_step(cluster, server, found);
    }

    /// Reads all logs once more, for entries that have changed in place.
    fn after_calm(&mut self, cluster: &impl Cluster<M>, found: &mut Vec<InvariantViolation>) {
        for (id, log) in cluster.up() {
            self.read_again(id, 1);
            self.check(id, cluster.life(id), log, found);
        }
    }
}

impl<E> Default for LogInvariants<E> {
    fn default() -> LogInvariants<E> {
        LogInvariants {
            servers: SortedMap::new(),
            leaders: SortedMap::new(),
            committed: Vec::new(),
            appended: Appended::default(),
            overtaking: Vec::new(),
            disks: Disks::default(),
        }
    }
}

/// Compares the history, which distinguishes states in the model checker. The other fields only schedule checks.
impl<E: PartialEq> PartialEq for LogInvariants<E> {
    fn eq(&self, other: &Self) -> bool {
        self.servers == other.servers
            && self.leaders == other.leaders
            && self.committed == other.committed
            && self.appended == other.appended
    }
}

impl<E: Eq> Eq for LogInvariants<E> {}

impl<E: Hash> Hash for LogInvariants<E> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (
            &self.servers,
            &self.leaders,
            &self.committed,
            &self.appended,
        )
            .hash(state);
    }
}
