//! Replication as a measured quantity: a write is replicated once every member of the cluster that serves its key has it.
//!
//! In the cluster that acknowledged it, the log shows that, as in [`raft::replication`]. If the shard migrates first, the members of the
//! new cluster count. A migration carries only the last write of each key, so it replaces the others.

use netsplit::replication::{Holding, Replicas, TrackedWrite};
use raft::replication::GroupWrite;
use raft::shard_ownership::Epoch;

use super::Ravel;
use super::placement::ClusterId;
use super::request::{Request, Response};
use super::server::Server;

pub(super) fn track(
    replicas: &Replicas<'_, Ravel>,
    request: &Request,
    response: &Response,
) -> Option<TrackedWrite<Ravel>> {
    let (Request::Store(request), Response::Store(response)) = (request, response) else {
        return None;
    };
    let mut write = GroupWrite::of(request, response)?;
    let mut owner = newest_owner(replicas, &write);
    if let Some((_, cluster)) = owner.filter(|(epoch, _)| *epoch == write.epoch()) {
        write.locate(servers_of(replicas, cluster));
    }
    Some(TrackedWrite::new(move |replicas| {
        let holding = owner.map_or(Holding::Lacks, |it| at_owner(replicas, &mut write, it));
        if holding != Holding::Lacks {
            return holding;
        }
        let newest = newest_owner(replicas, &write);
        let Some(newer) = newest.filter(|_| newest > owner) else {
            return Holding::Lacks;
        };
        owner = newest;
        at_owner(replicas, &mut write, newer)
    }))
}

/// Cluster that serves a key, after the epoch of the migration that brought it there.
type Owner = (Epoch, ClusterId);

/// The last cluster that has begun to serve the key of a write, by the servers that are up.
fn newest_owner(replicas: &Replicas<'_, Ravel>, write: &GroupWrite) -> Option<Owner> {
    let all = replicas.up().filter_map(|(_, server)| match server {
        Server::Replica(replica) => Some(replica.clusters.iter()),
        Server::Admin(_) => None,
    });
    let owners = all.flatten().filter_map(|(cluster, server)| {
        let shards = server.state_machine.shards();
        let epoch = shards.serves(write.key())?;
        (!shards.is_unassigned() && epoch >= write.epoch()).then_some((epoch, *cluster))
    });
    owners.max()
}

fn at_owner(
    replicas: &Replicas<'_, Ravel>,
    write: &mut GroupWrite,
    (epoch, cluster): Owner,
) -> Holding {
    let is_home = epoch == write.epoch();
    let servers = servers_of(replicas, cluster);
    let newest = match is_home {
        true => write.newest_of(servers),
        false => servers.max_by_key(|server| server.durable.log.last()),
    };
    let members = newest.map(raft::Server::members).unwrap_or_default();
    replicas.all(members.all().iter(), |server| {
        match raft_server(server, cluster) {
            Some(server) if is_home => write.at(server),
            Some(server) => write.in_state_machine(server),
            None => Holding::Lacks,
        }
    })
}

/// Raft servers of a cluster that are up, those of former members too.
fn servers_of<'a>(
    replicas: &Replicas<'a, Ravel>,
    cluster: ClusterId,
) -> impl Iterator<Item = &'a raft::Server> {
    let up = replicas.up();
    up.filter_map(move |(_, server)| raft_server(server, cluster))
}

fn raft_server(server: &Server, cluster: ClusterId) -> Option<&raft::Server> {
    match server {
        Server::Replica(replica) => replica.clusters.get(&cluster),
        Server::Admin(_) => None,
    }
}
