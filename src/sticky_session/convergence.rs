//! Convergence check: once faults are over, the databases agree, and all clients are connected and notified.

use netsplit::{Cluster, Divergence, NodeId, divergence};

use super::StickySession;
use super::database::Database;
use super::server::Server;

/// The databases that are up and must recover.
fn databases(cluster: &impl Cluster<StickySession>) -> impl Iterator<Item = (NodeId, &Database)> {
    cluster.up().filter_map(|(id, server)| match server {
        Server::Database(database) if cluster.is_sound(id) => Some((id, &**database)),
        _ => None,
    })
}

/// The master with the newest epoch.
fn master(cluster: &impl Cluster<StickySession>) -> Option<(NodeId, &Database)> {
    let masters = databases(cluster).filter(|(_, database)| database.master.is_some());
    masters.max_by_key(|(_, database)| database.master.as_ref().map(|master| master.epoch))
}

/// Returns whether a database can be the master from now on, in whichever way the other one fails.
pub(super) fn can_serve_alone(cluster: &impl Cluster<StickySession>, survivor: NodeId) -> bool {
    let Some((id, master)) = master(cluster) else {
        return false;
    };
    let Some((_, replica)) = databases(cluster).find(|(other, _)| *other != id) else {
        return false;
    };
    let (Some(ours), Some(theirs)) = (master.lease, replica.lease) else {
        return false;
    };
    if survivor == id {
        // A takeover from an older version of the lease fails.
        theirs.version < ours.version
    } else {
        !replica.lost_disk
            && ours.lease.epoch == theirs.lease.epoch
            && master.keeps_replica_complete()
    }
}

/// Checks that each load balancer knows which servers are up.
fn check_balancers(cluster: &impl Cluster<StickySession>) -> Result<(), Divergence> {
    for (id, server) in cluster.up().filter(|(id, _)| cluster.is_sound(*id)) {
        let Server::Balancer(balancer) = server else {
            continue;
        };
        let servers = balancer.servers.iter();
        let mut servers = servers.filter(|(server, _)| cluster.is_sound(**server));
        if let Some((server, _)) = servers.find(|(_, health)| health.down_after.is_some()) {
            return Err(divergence!(
                [id, server],
                "{id} takes {server} for dead, which is up"
            ));
        }
    }
    Ok(())
}

/// Checks that the system has converged.
///
/// # Errors
/// The first difference.
pub(super) fn check(cluster: &impl Cluster<StickySession>) -> Result<(), Divergence> {
    let (master, database) = master(cluster).ok_or("no database is the master")?;
    for (replica, other) in databases(cluster) {
        if other.log.position != database.log.position {
            let (here, there) = (other.log.position, database.log.position);
            return Err(divergence!(
                [replica, master],
                "the log of {replica} ends at {here}, that of the master {master} at {there}"
            ));
        }
    }
    let lease = database.lease.map(|seen| seen.lease);
    if databases(cluster).count() > 1 && !lease.is_some_and(|lease| lease.replica_complete) {
        return Err(divergence!(
            [master],
            "the lease of the master {master} does not call the replica complete"
        ));
    }
    let state = &database.log.state;
    for id in cluster.clients() {
        let Some(client) = cluster.client(*id) else {
            continue;
        };
        let connected = client.connected();
        let (connection, server) =
            connected.ok_or_else(|| divergence!([id], "{id} is not connected"))?;
        let known = state.sessions.get(id).filter(|session| {
            let at = session.server.map(|server| server.node);
            session.connection == connection && at == Some(server)
        });
        if known.is_none() {
            return Err(divergence!(
                [master, server, id],
                "{id} is connected to {server}, but the master {master} does not have this connection"
            ));
        }
        if !client.is_idle() {
            return Err(divergence!([id], "{id} has unacknowledged operations"));
        }
        for (room, posts) in client.rooms() {
            let expected = state.posts(*room);
            if *posts != expected {
                let (has, expected) = (posts.len(), expected.len());
                return Err(divergence!(
                    [id, master, room],
                    "{id} was notified of other posts than {room} has ({has} notified, {expected} posted)"
                ));
            }
        }
    }
    let (connected, clients) = (state.connected().count(), cluster.clients());
    let up = clients.iter().filter(|id| cluster.client(**id).is_some());
    let up = up.count();
    if connected != up {
        return Err(divergence!(
            [master],
            "the master {master} has a wrong number of clients ({connected} connected, {up} up)"
        ));
    }
    check_balancers(cluster)
}
