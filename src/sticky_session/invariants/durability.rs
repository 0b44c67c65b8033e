//! Comparison of acknowledgements with the disks: positions of the log, and promises for the master's lease.

use netsplit::recovery::majority;
use netsplit::{Cluster, Incarnation, NodeId, SortedMap};
use netsplit_common::register::{self, Ballot};

use super::super::StickySession;
use super::super::backup::BackupStore;
use super::super::database::Database;
use super::super::ids::LogPosition;
use super::super::log::Record;

/// Positions that were compared last, by master.
#[derive(Clone, Debug, Default)]
pub(super) struct StoredPositions {
    checked: SortedMap<NodeId, Checked>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Checked {
    replica: (Incarnation, LogPosition),
    backups: LogPosition,
}

/// Newest position on a node's disk.
pub(super) fn durable_position(cluster: &impl Cluster<StickySession>, node: NodeId) -> LogPosition {
    let records = cluster.disk(node).records.iter().rev().flatten();
    let mut positions = records.filter_map(|record| match record {
        Record::Entry(entry) => Some(entry.position),
        Record::Snapshot(position, _) => Some(*position),
        Record::Identity(_) | Record::LeaseRegister(_) => None,
    });
    positions.next().unwrap_or_default()
}

impl StoredPositions {
    /// Returns a position that a master counts as stored, and that is not on the disks.
    pub(super) fn check(
        &mut self,
        cluster: &impl Cluster<StickySession>,
        me: NodeId,
        database: &Database,
    ) -> Option<String> {
        let replica = &database.master.as_ref()?.replica;
        let new = Checked {
            replica: (replica.incarnation, replica.position),
            backups: replica.backed_up_to,
        };
        let before = self.checked.insert(me, new).unwrap_or_default();
        if before == new {
            return None;
        }
        let (incarnation, counted) = new.replica;
        let peer = database.peer;
        // A replica that has crashed since may have lost its disk.
        if before.replica != new.replica
            && cluster.server(peer).is_some()
            && cluster.life(peer) == incarnation
        {
            let durable = durable_position(cluster, peer);
            if durable < counted {
                return Some(format!(
                    "{me} counts the log of {peer} up to {counted} as durable, but its disk has it up to {durable}"
                ));
            }
        }
        if before.backups != new.backups {
            return missing_backup(cluster, me, (&database.backup_stores, new.backups));
        }
        None
    }
}

/// Returns a snapshot that is on the disk of a backup store, and newer than the one that the store serves.
pub(super) fn unloaded_backup(
    cluster: &impl Cluster<StickySession>,
    me: NodeId,
    store: &BackupStore,
) -> Option<String> {
    let durable = durable_position(cluster, me);
    let served = store.newest.as_ref().map(|(position, _)| *position);
    (served.unwrap_or_default() < durable).then(|| {
        let served = served.map_or("none".into(), |position| format!("that of {position}"));
        format!("{me} has the snapshot of {durable} on disk, but starts with {served}")
    })
}

/// A majority of the backup stores has a snapshot at or behind a position. One that is down may have lost its disk.
fn missing_backup(
    cluster: &impl Cluster<StickySession>,
    me: NodeId,
    (stores, counted): (&[NodeId], LogPosition),
) -> Option<String> {
    let has = |store: &&NodeId| {
        cluster.server(**store).is_none() || durable_position(cluster, **store) >= counted
    };
    let (having, needed) = (stores.iter().filter(has).count(), majority(stores.len()));
    (having < needed).then(|| {
        format!(
            "{me} counts the backup of {counted} as durable, but too few backup stores have it on disk ({having} of {}, {needed} needed)",
            stores.len()
        )
    })
}

/// Ballots on the disks of the backup stores.
#[derive(Clone, Debug, Default)]
pub(super) struct LeasePromises(SortedMap<NodeId, DurableBallot>);

/// The highest ballot on a disk, and the records that were read for it.
#[derive(Clone, Copy, Debug, Default)]
struct DurableBallot {
    generation: u32,
    records: usize,
    highest: Option<Ballot>,
}

impl LeasePromises {
    /// Returns what a backup store has forgotten of its promises for the master's lease, if anything.
    pub(super) fn check(
        &mut self,
        cluster: &impl Cluster<StickySession>,
        me: NodeId,
    ) -> Option<String> {
        let disk = cluster.disk(me);
        let known = self.0.entry(me).or_default();
        let is_appended =
            known.generation == disk.generation && known.records <= disk.records.len();
        if is_appended && known.records == disk.records.len() {
            return None;
        }
        let first = if is_appended { known.records } else { 0 };
        let ballots = disk.records[first..].iter().flatten();
        let highest = ballots.filter_map(|record| match record {
            Record::LeaseRegister(
                register::Record::Promised(ballot) | register::Record::Accepted(ballot, _),
            ) => Some(*ballot),
            _ => None,
        });
        let before = known.highest;
        let highest = highest.max().max(before.filter(|_| is_appended));
        *known = DurableBallot {
            generation: disk.generation,
            records: disk.records.len(),
            highest,
        };
        (highest < before).then(|| {
            let text = |ballot: Option<Ballot>| ballot.map_or("none".into(), |it| it.to_string());
            let (before, highest) = (text(before), text(highest));
            format!("the disk of {me} had the promise of ballot {before}, and now has {highest}")
        })
    }
}
