//! Connections at application servers and load balancers, and leases of caches.

use netsplit::kv::Key;
use netsplit::{InvariantViolation, NodeId, SortedMap, Time};

use super::super::app_server::AppServer;
use super::super::balancer::Balancer;
use super::super::cache::{Cache, CacheChange};
use super::super::ids::{ConnectionId, ProcessId};
use super::super::message::FillLease;
use super::super::options::OnWrite;
use super::{
    CACHE_EXPIRES, CACHE_UPDATED, CLIENT_COUNTS, NEWEST_CONNECTION, NO_EARLY_DETECTION,
    NOTHING_OVERDUE, VOID_LEASES,
};

/// A server takes each packet for a sign of life, and replaces a connection only by a newer one.
pub(super) fn check_client_connections(
    me: ProcessId,
    server: &AppServer,
    found: &mut Vec<InvariantViolation>,
) {
    let Some((connection, at)) = server.last_packet.0 else {
        return;
    };
    let Some(known) = server.connections.get(&connection.client()) else {
        return;
    };
    if known.id == connection
        && let Some(at) = at.filter(|at| known.last_heard != *at)
    {
        let evidence = format!(
            "{me} heard {connection} at {at} by its clock, but counts its silence from {}",
            known.last_heard
        );
        found.push(InvariantViolation::new(NO_EARLY_DETECTION, evidence));
    }
    let replaced = known.replaced.0;
    if let Some(newer) = replaced.filter(|replaced| *replaced > known.id) {
        let evidence = format!("{me} replaced {newer} by the older {}", known.id);
        found.push(InvariantViolation::new(NEWEST_CONNECTION, evidence));
    }
}

/// A server that looks for silent clients keeps no connection of one.
pub(super) fn check_silent_clients(
    me: ProcessId,
    server: &AppServer,
    found: &mut Vec<InvariantViolation>,
) {
    let Some(now) = server.last_cleanup.0 else {
        return;
    };
    let timeout = server.config.options.failure_timeout();
    let mut connections = server.connections.values();
    if let Some(known) = connections.find(|known| now.since(known.last_heard) >= timeout) {
        let (connection, silent) = (known.id, now.since(known.last_heard));
        let evidence = format!("{me} keeps {connection} after {silent} of silence");
        found.push(InvariantViolation::new(NOTHING_OVERDUE, evidence));
    }
}

/// The connections that an application server has closed in its last step, and reported.
pub(super) fn closed_connections(server: &AppServer) -> impl Iterator<Item = ConnectionId> {
    let is_gone = |id: &ConnectionId| {
        let known = server.connections.get(&id.client());
        known.is_none_or(|known| known.id != *id)
    };
    let reported = server.last_cleanup.0.map(|_| server.last_closed.0.iter());
    reported.into_iter().flatten().copied().filter(is_gone)
}

/// A load balancer counts the connections to each server: new clients are sent to the one with the fewest.
pub(super) fn check_client_counts(
    me: NodeId,
    balancer: &Balancer,
    found: &mut Vec<InvariantViolation>,
) {
    for (server, health) in &balancer.servers {
        let connections = balancer.connections.values();
        let connections = connections.filter(|entry| entry.server == *server).count();
        if health.clients as usize != connections {
            let evidence = format!(
                "{me} has a client count of {} for {server}, but sends packets of {connections} there",
                health.clients
            );
            found.push(InvariantViolation::new(CLIENT_COUNTS, evidence));
        }
    }
}

/// Leases to store a room, for each cache and room.
#[derive(Clone, Debug, Default)]
pub(super) struct VoidLeases {
    /// The newest lease that a delete has made void.
    void: SortedMap<(NodeId, Key), u64>,
    /// The last lease, and when it was given.
    given: SortedMap<(NodeId, Key), (FillLease, Time)>,
}

impl VoidLeases {
    /// A room that was read before a delete is not stored after it. Since a delete can be lost, it is not stored late either.
    pub(super) fn check(&mut self, me: NodeId, cache: &Cache, found: &mut Vec<InvariantViolation>) {
        match cache.last_change.0 {
            Some(CacheChange::Deleted(room)) => {
                self.void.insert((me, room), cache.last_lease);
            }
            Some(CacheChange::Leased(room, lease, at)) => {
                self.given.insert((me, room), (lease, at));
            }
            Some(CacheChange::Filled(room, lease)) if cache.config.options.rules.cache_leases => {
                let void = self.void.get(&(me, room)).copied().unwrap_or_default();
                if lease.0 <= void {
                    let evidence =
                        format!("{me} stored {room} with {lease}, which a delete had made void");
                    found.push(InvariantViolation::new(VOID_LEASES, evidence));
                }
                let length = cache.config.options.cache.lease;
                if let Some((_, given)) = self.given.get(&(me, room)).filter(|it| it.0 == lease)
                    && let Some(age) = cache.rooms.get(&room).map(|it| it.stored.0.since(*given))
                    && age >= length
                {
                    let evidence = format!(
                        "{me} stored {room} with {lease} after {age}, but it was valid for {length}"
                    );
                    found.push(InvariantViolation::new(VOID_LEASES, evidence));
                }
            }
            _ => {}
        }
    }
}

/// A cache shows a room only for its time to live, however often it is read.
pub(super) fn check_hit(me: NodeId, cache: &Cache, found: &mut Vec<InvariantViolation>) {
    let Some((room, at)) = cache.last_hit.0 else {
        return;
    };
    let ttl = cache.config.options.cache.ttl;
    let age = cache.rooms.get(&room).map(|room| at.since(room.stored.0));
    if let Some(age) = age.filter(|age| *age >= ttl) {
        let evidence =
            format!("{me} showed {room} {age} after it was stored, and not only for {ttl}");
        found.push(InvariantViolation::new(CACHE_EXPIRES, evidence));
    }
}

/// A server tells the cache of each room that has changed. The guarantees allow a stale room for its time to live, since that
/// message can be lost.
pub(super) fn check_cache_updates(
    me: ProcessId,
    server: &AppServer,
    found: &mut Vec<InvariantViolation>,
) {
    if let Some(room) = server.stale_rooms.0.first()
        && server.config.options.cache.on_write != OnWrite::Nothing
    {
        let evidence = format!("{me} has learned of a post in {room}, but does not tell the cache");
        found.push(InvariantViolation::new(CACHE_UPDATED, evidence));
    }
}
