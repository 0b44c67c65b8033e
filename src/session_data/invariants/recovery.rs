//! Invariants at the end of a run, when nothing moves: state that nothing needs any more must be gone.

use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::{NodeId, Span, Time};

use super::super::SessionData;
use super::super::convergence::{data, sessions};
use super::super::data::Data;
use super::super::publisher_store::SlotPublishers;
use super::super::session::Session;
use super::super::store::Store;

pub(super) fn check(cluster: &impl Cluster<SessionData>, found: &mut Vec<InvariantViolation>) {
    for (id, session) in sessions(cluster) {
        closed_connections_are_forgotten(id, session, found);
        let options = &session.config.options.session;
        let oldest = session.publishers.oldest_tombstone();
        let now = session.connections.clients.values().max().copied();
        let keep = options.tombstones + options.sweep * 2;
        tombstones_expire(id, (oldest, now), keep, found);
        for (server, data) in data(cluster) {
            digests_agree((id, session), (server, data), found);
        }
    }
    for (id, data) in data(cluster) {
        let options = &data.config.options.data;
        let stores = data.slots.values().map(|replica| &replica.store);
        let oldest = stores.filter_map(Store::oldest_tombstone).min();
        // Every lease check renews the leases of live processes.
        let now = data.leases.values().max().copied();
        let keep = options.tombstones + options.lease_check * 2;
        tombstones_expire(id, (oldest, now), keep, found);
    }
}

/// `closed_connections_are_forgotten`: a session server has no registrations or subscribers without a connection. They would use
/// memory, be shown, and be sent pushes for ever.
fn closed_connections_are_forgotten(
    id: NodeId,
    session: &Session,
    found: &mut Vec<InvariantViolation>,
) {
    let mut connections = session.publishers.connections();
    if let Some(gone) = connections.find(|one| !session.connections.clients.contains_key(one)) {
        let evidence =
            format!("{id} still has registrations of {gone}, but the connection is closed");
        found.push(InvariantViolation::new("closed_connections_are_forgotten", evidence).about(id));
    }
    for (key, service) in session.subscriptions.services.iter() {
        let mut subscribers = service.subscribers.keys();
        if let Some(gone) = subscribers.find(|one| !session.connections.clients.contains_key(*one))
        {
            let evidence = format!(
                "{id} still has {gone} as a subscriber of {key}, but the connection is closed"
            );
            found.push(
                InvariantViolation::new("closed_connections_are_forgotten", evidence).about(id),
            );
        }
    }
}

/// `tombstones_expire`: no server keeps tombstones for longer than its options say.
fn tombstones_expire(
    id: NodeId,
    (oldest, now): (Option<Time>, Option<Time>),
    keep: Span,
    found: &mut Vec<InvariantViolation>,
) {
    if let (Some(oldest), Some(now)) = (oldest, now)
        && now.since(oldest) > keep
    {
        let age = now.since(oldest);
        let evidence = format!("{id} has a tombstone that is {age} old ({keep} allowed)");
        found.push(InvariantViolation::new("tombstones_expire", evidence).about(id));
    }
}

/// `digests_agree`: a session server and the leader of a slot, which hold the same registrations by now, have the same
/// digest of them. Otherwise they would compare them for ever.
fn digests_agree(
    (id, session): (NodeId, &Session),
    (server, data): (NodeId, &Data),
    found: &mut Vec<InvariantViolation>,
) {
    for (slot, replica) in &data.slots {
        let held = session.publishers.in_slot(*slot).map(SlotPublishers::sum);
        let (held, stored) = (held.unwrap_or_default(), replica.store.sum(session.me));
        if replica.serves() && held != stored {
            let evidence = format!(
                "{id} and {server} hold the same registrations of {slot}, but their digests are {held} and {stored}"
            );
            found.push(InvariantViolation::new("digests_agree", evidence).about([id, server]));
        }
    }
}
