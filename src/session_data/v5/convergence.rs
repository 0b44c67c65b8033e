//! Convergence check of version 5: the first owner of each service holds exactly the registrations of session servers.
//! Other data servers may hold anything until they are cleaned up.

use netsplit::{Cluster, Divergence, NodeId, SortedMap, divergence};

use super::super::SessionData;
use super::super::publisher_store::{ExpectedRegistrations, PublisherStore};
use super::super::server::Server;
use super::data::V5Data;

/// Registrations at the session servers that must recover.
pub(in super::super) fn publisher_stores(
    cluster: &impl Cluster<SessionData>,
) -> impl Iterator<Item = (NodeId, &PublisherStore)> {
    let sound = cluster.up().filter(|(id, _)| cluster.is_sound(*id));
    sound.filter_map(|(id, server)| match server {
        Server::V5Session(session) => Some((id, &session.publishers)),
        _ => None,
    })
}

/// Checks that no change waits for a snapshot at a session server.
///
/// # Errors
/// The first connection with a pending snapshot.
pub(in super::super) fn waiting_changes(
    cluster: &impl Cluster<SessionData>,
) -> Result<(), Divergence> {
    let sound = cluster.up().filter(|(id, _)| cluster.is_sound(*id));
    for (id, server) in sound {
        if let Server::V5Session(session) = server
            && let Some((connection, _)) =
                session.acceptors.iter().find(|(_, one)| one.is_blocked())
        {
            return Err(divergence!(
                [id],
                "changes of {connection} wait for a snapshot at {id}"
            ));
        }
    }
    Ok(())
}

/// Checks that all data servers that must recover know each other, and that first owners hold exactly the expected
/// registrations.
///
/// # Errors
/// The first difference that is found.
pub(in super::super) fn owners(
    cluster: &impl Cluster<SessionData>,
    expected: &ExpectedRegistrations,
) -> Result<(), Divergence> {
    let sound = cluster.up().filter(|(id, _)| cluster.is_sound(*id));
    let all: SortedMap<NodeId, &V5Data> = sound
        .filter_map(|(id, server)| match server {
            Server::V5Data(data) => Some((id, data)),
            _ => None,
        })
        .collect();
    if all.is_empty() {
        return Ok(());
    }
    let mut missing = expected.clone();
    for (id, data) in &all {
        if !data.ring.servers().eq(all.keys().copied()) {
            return Err(divergence!([id], "{id} knows another list of data servers"));
        }
        if !data.accepts_writes {
            return Err(divergence!([id], "{id} does not accept writes yet"));
        }
        for (service, datum) in data.store.iter() {
            if !data.owns(service) {
                continue;
            }
            for one in datum.publishers.values() {
                let found = missing.remove(&one.id);
                if found != Some((one.value, one.stamp)) {
                    return Err(divergence!(
                        [id, one.id.service],
                        "{id} holds {one}, but no session server does"
                    ));
                }
            }
        }
    }
    match missing.first_key_value() {
        None => Ok(()),
        Some((register, (value, _))) => Err(divergence!(
            [register.service],
            "no owner holds {register}={value}"
        )),
    }
}
