//! Defects of replicas: what they keep of their clusters, and when they report a migration.

use std::sync::Arc;

use netsplit::{Effect, FlushId, Input, Now, Process};
use raft::membership::ServerSet;
use raft::shard_ownership::ShardState;
use raft::snapshot::SnapshotItem;

use super::shared::{In, Out, leader_of};
use crate::message::Message;
use crate::replica::is_leader;
use crate::server::Server;
use crate::storage::Record;

/// Changes the records that a replica writes when it compacts its disk.
fn change_compaction(out: &mut Out, keep: impl Fn(&[Record], &Record) -> bool) {
    for effect in out.effects_mut() {
        if let Effect::Rewrite(records) = effect {
            let all = records.clone();
            records.retain(|record| keep(&all, record));
        }
    }
}

/// Compacts its disk without the records of dissolved clusters.
pub(super) fn compaction_without_dissolved_clusters(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    server.step(now, input, out);
    change_compaction(out, |_, record| !matches!(record, Record::Dissolved(_)));
}

/// Compacts its disk without the clusters that it has left, whose votes it must remember.
pub(super) fn compaction_without_left_clusters(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    server.step(now, input, out);
    let number = |record: &Record| match record {
        Record::Raft(cluster, _) => Some(*cluster),
        _ => None,
    };
    change_compaction(out, |all, record| {
        let newest = all.iter().filter_map(number).max();
        number(record).is_none() || number(record) == newest
    });
}

/// Reports a migration to a stage as soon as its leader has logged it.
fn reports_logged_migration(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
    reported: ShardState,
) {
    let command = match &input {
        Input::Delivered(admin, Message::Migrate { command, .. }) if command.stage == reported => {
            Some((*admin, *command))
        }
        _ => None,
    };
    server.step(now, input, out);
    if let Some((admin, command)) = command
        && let Some(leader) = leader_of(server, command.cluster)
    {
        let machine = &leader.state_machine;
        let items: Arc<[SnapshotItem]> = match reported {
            ShardState::Frozen => machine
                .pairs_of(&command.shards)
                .chain(machine.sessions())
                .collect(),
            _ => Arc::default(),
        };
        out.send(admin, Message::Migrated { command, items });
    }
}

/// Reports that it serves shards before a majority has the entry.
pub(super) fn serves_before_commit(server: &mut Server, now: Now, input: In, out: &mut Out) {
    reports_logged_migration(server, now, input, out, ShardState::Serving);
}

/// Hands shards over while writes that precede the freeze in the log are not applied yet.
pub(super) fn hands_over_before_freeze(server: &mut Server, now: Now, input: In, out: &mut Out) {
    reports_logged_migration(server, now, input, out, ShardState::Frozen);
}

/// Takes the flush of one cluster for that of the next one, which shares its disk.
pub(super) fn confuses_flushes(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let (Server::Replica(_), Input::Flushed(FlushId(flush))) = (&*server, &mut input) {
        *flush += 1;
    }
    server.step(now, input, out);
}

/// Keeps its migration commands when it loses the leadership. If it leads again, it takes repeated ones for known.
pub(super) fn keeps_migrations_when_deposed(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let mut kept = match server {
        Server::Replica(replica) => replica.migration_commands.clone(),
        Server::Admin(_) => Vec::new(),
    };
    server.step(now, input, out);
    if let Server::Replica(replica) = server {
        kept.retain(|pending| {
            let raft = replica.clusters.get(&pending.0.cluster);
            let is_deposed = raft.is_some_and(|raft| !is_leader(raft));
            is_deposed && !replica.migration_commands.contains(pending)
        });
        replica.migration_commands.append(&mut kept);
    }
}

/// Joins a cluster without its initial members.
pub(super) fn joins_without_members(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Input::Delivered(
        _,
        Message::AssignCluster {
            initial_members, ..
        },
    ) = &mut input
    {
        *initial_members = ServerSet::default();
    }
    server.step(now, input, out);
}

/// Ignores that a cluster is dissolved.
pub(super) fn keeps_dissolved_clusters(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if !matches!(input, Input::Delivered(_, Message::ClusterDissolved(_))) {
        server.step(now, input, out);
    }
}
