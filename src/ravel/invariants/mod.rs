//! Invariants of the protocol, checked after every step of a server.
//!
//! The replicas of a dissolved cluster delete their votes, and never vote in it again. The owner of each shard follows from the logs, in
//! the order in which their entries are first committed. The directory is checked whenever an admin learns a version of it.

mod directory;
mod placement;
mod replicas;
mod shard_owners;

use netsplit::invariant::{Cluster, InvariantViolation, Invariants};
use netsplit::kv::{Key, Revision, Value};
use netsplit::{Incarnation, NodeId, SortedMap};
use raft::log::{Command, Entry, Index, Session};
use raft::shard_ownership::{Epoch, Shard, ShardSet, ShardState};
use raft::snapshot::SnapshotItem;
use raft::{self, Raft, RaftInvariants, ServerInvariants};

use self::directory::DirectoryHistory;
use self::shard_owners::ShardOwners;
use super::Ravel;
pub use super::cluster_view::{ClusterView, DiskModel};
use super::convergence::newest_admin;
use super::placement::ClusterId;
use super::roles::ADMIN;
use super::server::Server;
use super::storage::Record;

netsplit::invariants! {
    clusters_satisfy_raft: "each cluster satisfies the invariants of a `raft` group, those up to `config_matches_log`, until it is dissolved",
    one_owner_per_shard: "no two clusters serve a shard",
    migration_is_complete: "a cluster that begins to serve a shard has all its data",
    no_data_of_foreign_shards: "when the recovery phase is over, no cluster has data of a shard that it does not serve",
    #[consequence] directory_is_consistent: "a version of the directory is the same at all admins, and its shards, clusters and members fit together",
    operator_requests_are_applied_once: "each change of the clusters belongs to a new request of an operator",
    acknowledged_changes_are_recorded: "the directory contains each creation or dissolution of a cluster that an operator knows to be done",
    #[consequence] served_shards_are_committed: "a cluster has committed that it serves a shard before the directory says so",
    shards_are_balanced: "once all migrations are finished, no cluster has more than its share of the load",
    only_dissolved_clusters_are_deleted: "a replica deletes only clusters that are dissolved",
    compaction_keeps_clusters: "a replica that compacts its disk keeps the records of all its clusters",
    #[consequence] migrated_requests_are_remembered: "a cluster that begins to serve a shard knows which requests of clients were executed before",
    migrations_are_necessary: "a shard migrates only if a cluster is new, full or to be dissolved",
    pending_migrations_are_logged: "a replica waits for the end of a migration only while it leads the cluster with the entry",
    replicas_know_members: "a replica that takes part in a cluster knows its members",
    replicas_satisfy_raft: "the members of each cluster satisfy the other invariants of `raft`, such as those of reads, sessions and snapshots",
}

/// The invariants, with the history that they need.
#[doc = invariant_table!()]
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RavelInvariants {
    clusters: SortedMap<ClusterId, ClusterHistory>,
    disks: SortedMap<NodeId, DiskModel>,
    owners: ShardOwners,
    /// Incarnation in which each replica was last seen down.
    down: SortedMap<NodeId, Incarnation>,
    /// Data that the source cluster of each migration had to hand over when it froze the shards.
    frozen: SortedMap<Epoch, Handoff>,
    directory: DirectoryHistory,
}

/// Revision and value of a key.
type LastWrite = (Revision, Option<Value>);

/// Data of shards that migrate.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Handoff {
    /// Keys of the shards, with their last writes.
    pairs: Vec<(Key, LastWrite)>,
    /// Last request of each session, as far as it was executed before the freeze.
    sessions: Vec<(Session, u64)>,
}

/// History of a cluster.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct ClusterHistory {
    raft: ServerInvariants,
    /// Highest commit index of any member.
    commit: Index,
    /// True if a disk records that the cluster is dissolved.
    is_dissolved: bool,
}

impl Invariants<Ravel> for RavelInvariants {
    const NAMES: &'static [&'static str] = NAMES;
    const DOCS: &'static [&'static str] = DOCS;

    fn after_step(
        &mut self,
        cluster: &impl Cluster<Ravel>,
        node: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        if node.letter() == ADMIN {
            if let Some(Server::Admin(admin)) = cluster.server(node) {
                let (directory, owners) = (&mut self.directory, &self.owners);
                directory.after_step(cluster, node, admin, owners, found);
            }
            return;
        }
        // A replica that crashed just after it sent a vote takes no further step, but its vote counts.
        let replicas = cluster.servers().iter().filter(|id| id.letter() != ADMIN);
        let down = replicas.filter(|id| cluster.server(**id).is_none());
        for id in down.chain([&node]) {
            self.read_disk(cluster, *id, found);
            self.note_crash(cluster, *id);
        }
        let Some(Server::Replica(replica)) = cluster.server(node) else {
            return;
        };
        replicas::check(node, replica, found);
        for (id, server) in &replica.clusters {
            let history = self.clusters.entry(*id).or_default();
            if !history.is_dissolved {
                let view = ClusterView::new(cluster, *id, &self.disks);
                let mut violations = Vec::new();
                history.raft.after_step(&view, node, &mut violations);
                found.extend(violations.iter().map(|violation| of_raft(*id, violation)));
            }
            let before = history.commit;
            if server.commit > before {
                history.commit = server.commit;
                self.owners.uncertain.remove(id);
                self.on_commit(*id, server, before, found);
            }
        }
    }

    fn after_calm(&mut self, cluster: &impl Cluster<Ravel>, found: &mut Vec<InvariantViolation>) {
        // Replicas that do not know yet that a cluster is dissolved may still have data of it.
        let existing = newest_admin(cluster).map(|admin| &admin.directory.clusters);
        let exists = |id: &ClusterId| existing.is_some_and(|clusters| clusters.contains_key(id));
        for (id, history) in self.clusters.iter_mut().filter(|(id, _)| exists(id)) {
            let view = ClusterView::new(cluster, *id, &self.disks);
            let mut violations = Vec::new();
            history.raft.after_calm(&view, &mut violations);
            found.extend(violations.iter().map(|violation| of_raft(*id, violation)));
            let Some(leader) = view.leader() else {
                continue;
            };
            let all: ShardSet = Shard::all().collect();
            let mut pairs = leader.state_machine.pairs_of(&all);
            let foreign = pairs.find_map(|item| match item {
                SnapshotItem::Pair(key, ..) if leader.state_machine.get(key).is_none() => Some(key),
                _ => None,
            });
            if let Some(key) = foreign {
                let evidence =
                    format!("{id} still has data of {key}, whose shard it does not serve");
                found.push(InvariantViolation::new(
                    "no_data_of_foreign_shards",
                    evidence,
                ));
            }
        }
    }
}

/// Reports a violation of a Raft invariant in a cluster.
fn of_raft(cluster: ClusterId, violation: &InvariantViolation) -> InvariantViolation {
    let InvariantViolation {
        invariant,
        evidence,
    } = violation;
    let text = format!("{cluster}, {invariant}: {evidence}");
    let name = match <RaftInvariants as Invariants<Raft>>::NAMES.contains(invariant) {
        true => "clusters_satisfy_raft",
        false => "replicas_satisfy_raft",
    };
    InvariantViolation::new(name, text).about(&evidence.nodes[..])
}

impl RavelInvariants {
    /// Notes the clusters of a replica that has crashed.
    fn note_crash(&mut self, cluster: &impl Cluster<Ravel>, node: NodeId) {
        let life = cluster.life(node);
        if cluster.server(node).is_none() && self.down.insert(node, life) != Some(life) {
            let disk = self.disks.get(&node);
            let clusters = disk.into_iter().flat_map(|disk| disk.clusters.keys());
            self.owners.uncertain.extend(clusters.copied());
        }
    }

    /// Reads the new records of a disk.
    fn read_disk(
        &mut self,
        cluster: &impl Cluster<Ravel>,
        node: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let view = cluster.disk(node);
        let disk = self.disks.entry(node).or_default();
        let mut replaced = None;
        if disk.generation != view.generation {
            let new = DiskModel {
                generation: view.generation,
                is_damaged: disk.is_damaged,
                ..DiskModel::default()
            };
            replaced = Some(std::mem::replace(disk, new));
        }
        for record in &view.records[disk.read..] {
            match record {
                Ok(Record::Raft(id, record)) => {
                    let records = disk.clusters.entry(*id).or_default();
                    records.push(Ok(record.clone()));
                }
                // A damaged record affects every Raft server of the replica.
                Err(damage) => {
                    disk.is_damaged = true;
                    let all = disk.clusters.values_mut();
                    all.for_each(|records| records.push(Err(*damage)));
                }
                Ok(Record::Dissolved(id)) => {
                    disk.dissolved.insert(*id);
                    self.clusters.entry(*id).or_default().is_dissolved = true;
                    if self.directory.has_cluster(*id) {
                        self.directory.read_disks(cluster, &self.owners, found);
                    }
                    if self.directory.has_cluster(*id) {
                        let evidence = format!("{node} has deleted {id}, which is not dissolved");
                        found.push(InvariantViolation::new(
                            "only_dissolved_clusters_are_deleted",
                            evidence,
                        ));
                    }
                }
                Ok(Record::Identity(_) | Record::Directory(_)) => {}
            }
        }
        disk.read = view.records.len();
        // A wiped disk has no identity.
        let is_compacted = matches!(view.records.first(), Some(Ok(Record::Identity(_))));
        if let Some(lost) = replaced.and_then(|before| disk.lost_cluster(&before))
            && is_compacted
            && !disk.is_damaged
            && cluster.is_sound(node)
        {
            let evidence = format!("{node} has compacted its disk, and lost its records of {lost}");
            found.push(InvariantViolation::new(
                "compaction_keeps_clusters",
                evidence,
            ));
        }
    }

    /// Checks shard ownership if entries that a cluster has committed for the first time may contain a migration step.
    fn on_commit(
        &mut self,
        id: ClusterId,
        server: &raft::Server,
        before: Index,
        found: &mut Vec<InvariantViolation>,
    ) {
        let log = &server.durable.log;
        let from = before.max(log.base().index);
        let new = log.slice(from.next(), (server.commit.0 - from.0) as usize);
        let is_migration = |entry: &Entry| matches!(entry.command, Command::Migration(..));
        // Entries that were committed and compacted in one step cannot be read any more.
        if from > before || new.iter().any(is_migration) {
            self.check_ownership(id, server, before, found);
        }
    }

    /// Compares the shards that a cluster serves with the known owners. `before` is the commit index at the last comparison.
    fn check_ownership(
        &mut self,
        id: ClusterId,
        server: &raft::Server,
        before: Index,
        found: &mut Vec<InvariantViolation>,
    ) {
        let mut gained: SortedMap<Epoch, Vec<Shard>> = SortedMap::new();
        let mut lost = gained.clone();
        for (shard, state) in server.state_machine.shards().iter() {
            let owner = self.owners.of(shard);
            let shards = match state.state {
                ShardState::Serving if *owner != Some(id) => &mut gained,
                ShardState::Frozen | ShardState::Dropped if *owner == Some(id) => {
                    *owner = None;
                    self.owners.handed_over.insert((id, shard), state.epoch);
                    &mut lost
                }
                _ => continue,
            };
            shards.entry(state.epoch).or_default().push(shard);
        }
        for (epoch, shards) in lost {
            let handoff = Handoff {
                pairs: last_writes(server, &shards.into_iter().collect()).collect(),
                sessions: sessions(server, before).collect(),
            };
            self.frozen.entry(epoch).or_insert(handoff);
        }
        for (epoch, shards) in gained {
            self.check_gained(id, server, epoch, &shards.into_iter().collect(), found);
        }
    }

    /// Checks shards that a cluster has begun to serve: no other cluster serves them, and all data has migrated.
    fn check_gained(
        &mut self,
        id: ClusterId,
        server: &raft::Server,
        epoch: Epoch,
        new: &ShardSet,
        found: &mut Vec<InvariantViolation>,
    ) {
        for shard in new.iter() {
            // A cluster that is uncertain may have frozen the shard. If it has not, that shows when it commits the freeze again.
            if let Some(other) = self.owners.of(shard).replace(id)
                && !self.owners.uncertain.contains(&other)
            {
                let evidence = format!("{other} and {id} both serve shard {}", shard.0);
                found.push(InvariantViolation::new("one_owner_per_shard", evidence));
            }
        }
        let Some(Handoff { pairs, sessions }) = self.frozen.get(&epoch) else {
            return;
        };
        let has: SortedMap<Key, LastWrite> = last_writes(server, new).collect();
        let missing = pairs.iter().find(|(key, write)| {
            let is_kept = |has: &LastWrite| has == write || has.0 > write.0;
            new.contains(Shard::of(*key)) && !has.get(key).is_some_and(is_kept)
        });
        if let Some((key, (revision, _))) = missing {
            let evidence = format!(
                "{id} serves {key} in migration {epoch}, but lacks the write with revision {revision}"
            );
            found.push(InvariantViolation::new("migration_is_complete", evidence));
        }
        let is_forgotten = |(session, seq): &&(Session, u64)| {
            let last = server.state_machine.session(*session);
            last.is_none_or(|last| last.seq < *seq)
        };
        if let Some((session, seq)) = sessions.iter().find(is_forgotten) {
            let evidence = format!(
                "{id} serves shards since migration {epoch}, but does not know that request {seq} of {} was executed before",
                session.client
            );
            found.push(InvariantViolation::new(
                "migrated_requests_are_remembered",
                evidence,
            ));
        }
    }
}

/// Keys of some shards at a server, each with its last write.
fn last_writes(server: &raft::Server, shards: &ShardSet) -> impl Iterator<Item = (Key, LastWrite)> {
    let pairs = server.state_machine.pairs_of(shards);
    pairs.filter_map(|item| match item {
        SnapshotItem::Pair(key, value, revision) => Some((key, (revision, value))),
        _ => None,
    })
}

/// Last request of each session at a server, if the index of its entry is at most `upto`.
fn sessions(server: &raft::Server, upto: Index) -> impl Iterator<Item = (Session, u64)> {
    let sessions = server.state_machine.sessions();
    sessions.filter_map(move |item| match item {
        SnapshotItem::Session(session, last) if last.index <= upto => Some((session, last.seq)),
        _ => None,
    })
}
