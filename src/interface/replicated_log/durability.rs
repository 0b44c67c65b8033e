//! Which disks have a committed entry, for a mode that says nothing about its records.
//!
//! The server's own boot reads the disk. A boot costs as much as the log is long, so not every commit can have one. Each step earns
//! a budget instead, and the boots of a run cost a fixed multiple of its steps. Commits that are likely to be wrong have budgets of
//! their own, so that ordinary ones cannot use them up.

use super::{Committed, ReplicatedLog};
use crate::sorted::SharedSort;
use crate::{Cluster, Damage, DiskView, Mode, NodeId, SortedMap};

/// Records and entries that boots may read for each step of a server, in each budget.
const BUDGET_PER_STEP: u64 = 8;
/// Budget at the start of a run. It pays for all commits of a short one.
const INITIAL_BUDGET: u64 = 20_000;
/// Cost of a boot from an empty disk, in records.
const BOOT_COST: u64 = 32;

/// Reason to check a commit. Each has a budget.
#[derive(Clone, Copy)]
enum Reason {
    /// Too few servers have the entry in memory, and have changed their disks since they got it.
    Suspicious,
    /// It is the first commit in a term, where the leader's counts are new.
    FirstOfTerm,
    Sample,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Disks {
    servers: SortedMap<NodeId, Disk>,
    steps: u64,
    /// By [`Reason`].
    spent: [u64; 3],
    /// Term of the last commit.
    term: Option<u64>,
    /// The highest index that any log has had.
    longest: u64,
}

/// A server's disk and the end of its log in memory, after its last step.
#[derive(Clone, Debug, Default)]
struct Disk {
    generation: u32,
    records: usize,
    last: (u64, Option<u64>),
    /// Length of the log when the disk last changed. Later entries are in memory only.
    written: u64,
    /// Entries up to this index may have been on it when it was wiped or corrupted.
    lost: u64,
}

impl Disk {
    #[inline]
    fn read<R>(&mut self, view: DiskView<'_, R>, longest: u64) {
        if (self.generation, self.records) == (view.generation, view.records.len()) {
            return;
        }
        if self.generation != view.generation && is_damaged(&view) {
            self.lost = longest;
        }
        (self.generation, self.records) = (view.generation, view.records.len());
        self.written = self.last.0;
    }

    /// An estimate that needs no boot.
    fn may_have<E>(&self, entry: &Committed<E>) -> bool {
        let terms = self.last.1.zip(entry.entry_term);
        let is_written =
            entry.index <= self.written && terms.is_none_or(|(last, term)| last >= term);
        is_written || entry.index <= self.lost
    }
}

/// Whether a disk of a new generation was wiped or corrupted.
fn is_damaged<R>(view: &DiskView<'_, R>) -> bool {
    let mut records = view.records.iter();
    view.records.is_empty() || records.any(|record| matches!(record, Err(Damage::Rotten)))
}

impl Disks {
    /// Notes a step of a server, with the index and term of its last entry.
    #[inline]
    pub(super) fn after_step<R>(
        &mut self,
        node: NodeId,
        view: DiskView<'_, R>,
        last: (u64, Option<u64>),
    ) {
        self.steps += 1;
        self.longest = self.longest.max(last.0);
        let disk = self.servers.entry(node).or_default();
        disk.read(view, self.longest);
        disk.last = last;
        disk.written = disk.written.min(last.0);
    }

    /// Servers that have a newly committed entry on disk: a quorum, or else all of them. `None` if the budget allows no check.
    ///
    /// A server counts if it has lost a disk that may have had the entry: its acknowledgement was true when it was sent. One that
    /// cannot boot counts too, since nothing is known of it.
    pub(super) fn holders<M: Mode, E: PartialEq, L: ReplicatedLog<Entry = E>>(
        &mut self,
        cluster: &impl Cluster<M>,
        entry: &Committed<E>,
        log: &impl ReplicatedLog<Entry = E>,
        log_of: impl Fn(M::Server) -> L,
    ) -> Option<Vec<NodeId>> {
        let servers = cluster.servers();
        for id in servers {
            let disk = self.servers.entry(*id).or_default();
            disk.read(cluster.disk(*id), self.longest);
        }
        let is_first = self.term.replace(entry.term) != Some(entry.term);
        let may_have = |id: NodeId| self.servers[&id].may_have(entry);
        let reasons = [
            (
                Reason::Suspicious,
                !log.is_quorum(entry.index, servers, may_have),
            ),
            (Reason::FirstOfTerm, is_first),
            (Reason::Sample, true),
        ];
        let budget = INITIAL_BUDGET + self.steps * BUDGET_PER_STEP;
        let is_paid =
            |(reason, applies): &(Reason, bool)| *applies && self.spent[*reason as usize] <= budget;
        let (reason, _) = reasons.into_iter().find(is_paid)?;

        let mut likely_first = servers.to_vec();
        likely_first.shared_sort_by_key(|id| !may_have(*id));
        let mut holders = Vec::new();
        for id in likely_first {
            let disk = &self.servers[&id];
            let booted = (entry.index > disk.lost).then(|| cluster.boot_from_disk(id));
            let booted = booted.flatten().map(&log_of);
            let entries = booted
                .as_ref()
                .map_or(0, |it| it.last_index().saturating_sub(it.first_index()));
            self.spent[reason as usize] += BOOT_COST + disk.records as u64 + entries;
            if booted.is_none_or(|booted| entry.is_in(&booted)) {
                holders.push(id);
            }
            if log.is_quorum(entry.index, servers, |id| holders.contains(&id)) {
                break;
            }
        }
        Some(holders)
    }
}
