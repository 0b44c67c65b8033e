//! Invariants between clients and their session servers.

use std::ops::Bound;

use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::kv::Key;
use netsplit::{NodeId, SortedMap, StreamId};

use super::super::SessionData;
use super::super::client::Client;
use super::super::session::Session;

/// Spot checks: with each step of a session server, one registration and one subscription of one of its clients. All of
/// them at each step would take most of a run's time.
#[derive(Clone, Default)]
pub(super) struct SpotChecks(SortedMap<NodeId, Cursor>);

/// Position of the spot checks at one session server. It passes all clients for one service, and then the next service.
#[derive(Clone, Default)]
struct Cursor {
    connection: Option<StreamId>,
    service: u32,
    /// Whether some client has a registration or subscription under this service, or a later one.
    has_more: bool,
}

impl SpotChecks {
    pub(super) fn check(
        &mut self,
        cluster: &impl Cluster<SessionData>,
        clients: &[NodeId],
        (id, session): (NodeId, &Session),
        found: &mut Vec<InvariantViolation>,
    ) {
        // Without these, clocks and delayed requests decide what a session server holds.
        let rules = &session.config.options.rules;
        if !rules.order_by_connection || !rules.session_tombstones {
            return;
        }
        for client in clients.iter().filter_map(|id| cluster.client(*id)) {
            check_connection(client, found);
        }
        let cursor = self.0.entry(id).or_default();
        let start = cursor.connection.map_or(Bound::Unbounded, Bound::Excluded);
        let next = session
            .connections
            .clients
            .range((start, Bound::Unbounded))
            .next();
        cursor.connection = next.map(|(connection, _)| *connection);
        let Some(connection) = cursor.connection else {
            cursor.service = if cursor.has_more {
                cursor.service + 1
            } else {
                0
            };
            cursor.has_more = false;
            return;
        };
        let client = cluster.client(connection.opener);
        if let Some(client) = client.filter(|client| client.connection.up() == Some(connection)) {
            let service = Key(cursor.service);
            cursor.has_more |=
                check_registration((id, session), client, connection, service, found);
            cursor.has_more |=
                check_subscription((id, session), client, connection, service, found);
        }
    }
}

/// `acknowledged_registrations_kept`: a client relies on acknowledgements over its present connection only. The session server that
/// it is connected to knows nothing of earlier ones.
#[inline]
fn check_connection(client: &Client, found: &mut Vec<InvariantViolation>) {
    if let (Some(heard), Some(connection)) = (client.heard, client.connection.up())
        && heard != connection
    {
        let evidence = format!(
            "{} relies on an answer over {heard}, but is connected by {connection}",
            client.me
        );
        found.push(InvariantViolation::new(
            "acknowledged_registrations_kept",
            evidence,
        ));
    }
}

/// `acknowledged_registrations_kept`: a session server holds the state of a registration that it has acknowledged, for as
/// long as the client is connected. Checks the client's first service from `service` on; returns whether there is any.
fn check_registration(
    (id, session): (NodeId, &Session),
    client: &Client,
    connection: StreamId,
    service: Key,
    found: &mut Vec<InvariantViolation>,
) -> bool {
    let Some((service, publication)) = client.publications.range(service..).next() else {
        return false;
    };
    let register = client.id(*service);
    let held = session.publishers.get(register);
    let is_held = match publication.value {
        Some(value) => held.is_some_and(|held| {
            let state = (held.value, held.stamp.version, held.connection);
            state == (value, publication.version, connection)
        }),
        None => held.is_none(),
    };
    if publication.acknowledged && !is_held {
        let version = publication.version;
        let expected = publication
            .value
            .map_or("nothing".into(), |value| value.to_string());
        let held = held.map_or("nothing".into(), |held| {
            format!("{} {}", held.value, held.stamp)
        });
        let evidence = format!(
            "{id} acknowledged version {version} of {register}, {expected}, over {connection}, but holds {held}"
        );
        found.push(InvariantViolation::new(
            "acknowledged_registrations_kept",
            evidence,
        ));
    }
    true
}

/// `acknowledged_subscriptions_kept`: a session server knows the subscriptions that it has acknowledged, and no later version
/// of a service than the subscriber has received. Otherwise the subscriber would never be shown the next change, or this one.
fn check_subscription(
    (id, session): (NodeId, &Session),
    client: &Client,
    connection: StreamId,
    service: Key,
    found: &mut Vec<InvariantViolation>,
) -> bool {
    let Some((service, subscription)) = client.subscriptions.range(service..).next() else {
        return false;
    };
    let known = session.subscriptions.services.get(*service);
    let known = known.and_then(|known| known.subscribers.get(&connection));
    let received = subscription.datum.as_ref().map(|datum| datum.version);
    let evidence = match known {
        None if subscription.acknowledged => {
            format!(
                "{id} acknowledged a subscription of {connection} to {service}, but does not know it"
            )
        }
        Some(known) if *known > received => {
            let text = |version: Option<_>| {
                version.map_or("nothing".into(), |it: super::Version| it.to_string())
            };
            let (known, received) = (text(*known), text(received));
            format!(
                "{id} takes version {known} of {service} for received over {connection}, but the subscriber has {received}"
            )
        }
        _ => return true,
    };
    found.push(InvariantViolation::new(
        "acknowledged_subscriptions_kept",
        evidence,
    ));
    true
}
