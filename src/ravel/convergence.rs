//! Convergence: after recovery, all servers agree with the directory, and keep nothing that it does not name.

use netsplit::{Cluster, Divergence, Mode, NodeId, SortedMap, divergence};
use netsplit_common::operation_deadline;
use raft::Raft;
use raft::membership::Members;
use raft::shard_ownership::{Shard, ShardSet, ShardState};

use super::Ravel;
use super::admin::{Admin, Leader};
use super::client::Client;
use super::cluster_view::ClusterView;
use super::directory::{ClusterSpec, Directory};
use super::placement::ClusterId;
use super::server::Server;

/// Checks that the admins have the same directory, in which nothing is left to do, and that the clusters and replicas are as it
/// wants them.
///
/// # Errors
/// The first difference.
pub(super) fn check(cluster: &impl Cluster<Ravel>) -> Result<(), Divergence> {
    let Some(newest) = newest_admin(cluster) else {
        return Err("no admin is up".into());
    };
    let directory = &newest.directory;
    check_directory(cluster, newest)?;
    for (id, spec) in &directory.clusters {
        check_cluster(cluster, *id, spec, directory)?;
    }
    check_replicas(cluster, directory)?;
    operation_deadline::check(cluster, |client: &Client| &client.deadline)
}

/// Admins that are up and must recover.
fn sound_admins(cluster: &impl Cluster<Ravel>) -> impl Iterator<Item = (NodeId, &Admin)> {
    cluster.up().filter_map(|(id, server)| match server {
        Server::Admin(admin) if cluster.is_sound(id) => Some((id, &**admin)),
        _ => None,
    })
}

/// The admin with the newest directory, if any admin is up.
pub(super) fn newest_admin(cluster: &impl Cluster<Ravel>) -> Option<&Admin> {
    let admins = sound_admins(cluster).map(|(_, admin)| admin);
    admins.max_by_key(|admin| admin.version)
}

/// Work left for migrations and replicas: planned migrations, shards in clusters that are being dissolved, and entries that
/// replicas lack. How many migrations it takes depends on the operators, whose requests can move a shard several times.
pub(super) fn backlog(cluster: &impl Cluster<Ravel>) -> u64 {
    let Some(directory) = newest_admin(cluster).map(|admin| &admin.directory) else {
        return 0;
    };
    let dissolving = |id: &&ClusterId| directory.clusters.get(*id).is_some_and(|it| it.dissolving);
    let to_move = directory.owners.iter().filter(dissolving).count();
    let disks = SortedMap::new();
    let views = directory.clusters.keys();
    let views = views.map(|id| ClusterView::new(cluster, *id, &disks));
    let (mut missing, mut received) = ((to_move + directory.migrations.len()) as u64, 0);
    for (view, spec) in views.zip(directory.clusters.values()) {
        missing += missing_entries(&view, spec);
        received += raft::convergence::received_items(&view);
    }
    raft::convergence::backlog(missing, received)
}

/// Entries that the members of a cluster lack. A removed replica keeps its log, and falls behind with each migration.
fn missing_entries(view: &impl Cluster<Raft>, spec: &ClusterSpec) -> u64 {
    let end = |server: &raft::Server| server.durable.log.last().index.0;
    let sound = || view.up().filter(|(id, _)| view.is_sound(*id));
    let longest = sound().map(|(_, it)| end(it)).max().unwrap_or_default();
    let members = sound().filter(|(id, _)| spec.members.contains(*id));
    members.map(|(_, server)| longest - end(server)).sum()
}

/// All admins have the same directory, and no migration is in progress or necessary.
fn check_directory(cluster: &impl Cluster<Ravel>, newest: &Admin) -> Result<(), Divergence> {
    let old = sound_admins(cluster).find(|(_, admin)| admin.version != newest.version);
    if let Some((id, admin)) = old {
        let (old, new) = (admin.version, newest.version);
        return Err(divergence!(
            [id],
            "{id} has version {old} of the directory, and the newest is {new}"
        ));
    }
    let directory = &newest.directory;
    if let Some((id, _)) = sound_admins(cluster).find(|(_, admin)| admin.directory != *directory) {
        return Err(divergence!(
            [id],
            "{id} has another directory than other admins under the same version"
        ));
    }
    if let Some(migration) = directory.migrations.first() {
        return Err(divergence!([], "{migration} is in progress"));
    }
    let mut clusters = directory.clusters.iter();
    if let Some((id, _)) = clusters.find(|(_, spec)| spec.dissolving) {
        return Err(divergence!([], "{id} is to be dissolved, and still exists"));
    }
    let planned = directory.advance(&SortedMap::new(), &newest.config.options);
    match planned.migrations.first() {
        Some(migration) => Err(divergence!([], "{migration} is necessary, and not planned")),
        None => Ok(()),
    }
}

/// A cluster has converged with the wanted members and shards, and the admins know its leader.
fn check_cluster(
    cluster: &impl Cluster<Ravel>,
    id: ClusterId,
    spec: &ClusterSpec,
    directory: &Directory,
) -> Result<(), Divergence> {
    let disks = SortedMap::new();
    let view = ClusterView::new(cluster, id, &disks);
    Raft::convergence(&view).map_err(|mut divergence| {
        divergence.text = format!("{id}: {divergence}");
        divergence
    })?;
    let can_change = spec.members.iter().all(|member| cluster.is_sound(member));
    let wanted = Members::of(spec.members.iter());
    let members = view.members();
    if can_change && members != wanted {
        return Err(divergence!(
            [],
            "{id} has members {members}, and should have {wanted}"
        ));
    }
    let Some(leader) = view.leader() else {
        return Err(divergence!([], "{id} has no leader"));
    };
    let shards = leader.state_machine.shards().iter();
    let served = shards.filter(|(_, record)| record.state == ShardState::Serving);
    let served: ShardSet = served.map(|(shard, _)| shard).collect();
    let mut shards = Shard::all().zip(&directory.owners);
    if let Some((shard, owner)) =
        shards.find(|(shard, owner)| (**owner == id) != served.contains(*shard))
    {
        let (shard, verb) = (
            shard.0,
            if *owner == id {
                "does not serve"
            } else {
                "serves"
            },
        );
        return Err(divergence!(
            [leader.me],
            "{id} {verb} shard {shard}, which belongs to {owner}"
        ));
    }
    let present = Leader {
        id: leader.me,
        term: leader.durable.term,
        members,
    };
    // If leaders announce themselves only once, an admin may stay behind. That counts only where operations fail for it.
    let is_behind = |admin: &Admin| {
        admin.config.options.repeated_notices && admin.leaders.get(&id) != Some(&present)
    };
    match sound_admins(cluster).find(|(_, admin)| is_behind(admin)) {
        Some((admin, _)) => {
            let Leader {
                id: leader, term, ..
            } = present;
            Err(divergence!(
                [admin, leader],
                "{admin} does not know that {leader} leads {id} in term {term}, with members {members}"
            ))
        }
        None => Ok(()),
    }
}

/// No replica keeps a cluster that is dissolved, or works on a migration that has ended.
fn check_replicas(cluster: &impl Cluster<Ravel>, directory: &Directory) -> Result<(), Divergence> {
    for (id, server) in cluster.up().filter(|(id, _)| cluster.is_sound(*id)) {
        let Server::Replica(replica) = server else {
            continue;
        };
        let mut clusters = replica.clusters.keys();
        if let Some(dissolved) = clusters.find(|cluster| directory.is_dissolved(**cluster)) {
            return Err(divergence!(
                [id],
                "{id} still has the data of {dissolved}, which is dissolved"
            ));
        }
        if let Some((command, _)) = replica.migration_commands.first() {
            return Err(divergence!(
                [id],
                "{id} still works on {command}, which has ended"
            ));
        }
    }
    Ok(())
}
