//! Convergence check: without faults, clients, session servers, data servers and subscribers end up with the same
//! registrations.

use netsplit::kv::{Key, Value};
use netsplit::lossy_queue::LossyQueue;
use netsplit::{Cluster, Divergence, NodeId, SortedMap, Span, divergence};

use super::SessionData;
use super::client::Client;
use super::connection::DataConnections;
use super::data::Data;
use super::heartbeat::Heartbeats;
use super::ids::{ProcessId, RegisterId, SlotId};
use super::meta::LeaderTerm;
use super::publisher_store::{ExpectedRegistrations, PublisherStore};
use super::server::Server;
use super::session::Session;
use super::slot_assignment::is_balanced;
use super::slot_state::SlotRole;
use super::v5;

/// Registrations at all session servers that must recover, of either version.
fn publisher_stores(
    cluster: &impl Cluster<SessionData>,
) -> impl Iterator<Item = (NodeId, &PublisherStore)> {
    let slots = sessions(cluster).map(|(id, session)| (id, &session.publishers));
    slots.chain(v5::convergence::publisher_stores(cluster))
}

/// Session servers that are up and must recover.
pub(super) fn sessions(
    cluster: &impl Cluster<SessionData>,
) -> impl Iterator<Item = (NodeId, &Session)> {
    let sound = cluster.up().filter(|(id, _)| cluster.is_sound(*id));
    sound.filter_map(|(id, server)| match server {
        Server::Session(session) => Some((id, session)),
        _ => None,
    })
}

/// Data servers that are up and must recover.
pub(super) fn data(cluster: &impl Cluster<SessionData>) -> impl Iterator<Item = (NodeId, &Data)> {
    let sound = cluster.up().filter(|(id, _)| cluster.is_sound(*id));
    sound.filter_map(|(id, server)| match server {
        Server::Data(data) => Some((id, data)),
        _ => None,
    })
}

/// Checks that all processes that must recover have converged.
///
/// # Errors
/// The first difference that is found.
pub(super) fn check_converged(cluster: &impl Cluster<SessionData>) -> Result<(), Divergence> {
    // Followers converge last and are the cheapest to check.
    followers(cluster)?;
    meta_leader(cluster)?;
    waiting_changes(cluster)?;
    let expected = clients_and_sessions(cluster)?;
    leaders(cluster, &expected)?;
    v5::convergence::owners(cluster, &expected)?;
    subscribers(cluster, &expected)
}

/// Process of a session or data server, with its heartbeats, and a session server's connections to data servers.
type Member<'a> = (ProcessId, &'a Heartbeats, Option<&'a DataConnections>);

pub(super) fn member(server: &Server) -> Option<Member<'_>> {
    match server {
        Server::Session(one) => Some((one.me, &one.heartbeats, Some(&one.connections.data))),
        Server::Data(one) => Some((one.me, &one.heartbeats, None)),
        Server::V5Session(one) => Some((one.me, &one.heartbeats, Some(&one.connections.data))),
        Server::V5Data(one) => Some((one.me, &one.heartbeats, None)),
        Server::Meta(_) => None,
    }
}

/// Newest term of the meta servers that must recover, with the option `meta.moves`.
fn newest_term(cluster: &impl Cluster<SessionData>) -> Option<(&LeaderTerm, u32)> {
    let sound = cluster.up().filter(|(id, _)| cluster.is_sound(*id));
    let terms = sound.filter_map(|(_, server)| match server {
        Server::Meta(meta) => Some((meta.leader_term.as_ref()?, meta.config.options.meta.moves)),
        _ => None,
    });
    terms.max_by_key(|(leader, _)| leader.term)
}

/// Measure of the rebalancing that is left, or 0. It is a sum of squares, so that every move of a slot lowers it.
pub(super) fn imbalance(cluster: &impl Cluster<SessionData>) -> u64 {
    let Some((leader, moves)) = newest_term(cluster) else {
        return 0;
    };
    let data: Vec<NodeId> = leader.server_list.data.keys().copied().collect();
    if moves == 0 || is_balanced(&leader.table, &data) {
        return 0;
    }
    let led = |node: NodeId| leader.table.led_by(node).count() as u64;
    data.iter().map(|node| led(*node).pow(2)).sum()
}

/// Checks that a meta leader lists every session and data server, that they have its slot table and list, and that session servers
/// are connected to all data servers. Otherwise nobody would make up for the next failure.
fn meta_leader(cluster: &impl Cluster<SessionData>) -> Result<(), Divergence> {
    let sound = || cluster.up().filter(|(id, _)| cluster.is_sound(*id));
    let Some((leader, moves)) = newest_term(cluster) else {
        return Err("no meta server leads".into());
    };
    let (table, list) = (&leader.table, &leader.server_list);
    let data: Vec<NodeId> = list.data.keys().copied().collect();
    if moves > 0 && !is_balanced(table, &data) {
        return Err(divergence!(
            [],
            "some data servers lead far more slots of {table} than others"
        ));
    }
    for (me, heartbeats, connections) in sound().filter_map(|(_, server)| member(server)) {
        let listed = list.sessions.get(&me.node).or(list.data.get(&me.node));
        if listed != Some(&me.incarnation) {
            return Err(divergence!([me.node], "{me} is not on {list}"));
        }
        if (heartbeats.table.epoch, heartbeats.server_list.epoch) != (table.epoch, list.epoch) {
            return Err(divergence!(
                [me.node],
                "{me} has not received {table} and {list}"
            ));
        }
        let mut data = list.data.keys().filter(|node| cluster.is_sound(**node));
        let is_missing = |node: &&NodeId| connections.is_some_and(|all| !all.is_up(**node));
        if let Some(node) = data.find(is_missing) {
            return Err(divergence!(
                [me.node, node],
                "{me} is not connected to {node}"
            ));
        }
    }
    Ok(())
}

/// Checks that no failed batch waits at a session server, and that its queue of changes counts what it holds. Otherwise it would be
/// full for ever.
fn waiting_changes(cluster: &impl Cluster<SessionData>) -> Result<(), Divergence> {
    for (id, session) in sessions(cluster) {
        let (counted, waiting) = (session.write_queue.waiting(), session.write_queue.items());
        let (waiting, failed) = (waiting.count(), session.retry_queue.waiting());
        if counted != waiting {
            return Err(divergence!(
                [id],
                "{id} miscounts its waiting changes ({counted} counted, {waiting} found)"
            ));
        }
        if failed > 0 {
            return Err(divergence!(
                [id],
                "a failed batch waits at {id} ({failed} in all)"
            ));
        }
    }
    v5::convergence::waiting_changes(cluster)
}

/// Registrations that are each to be found once. A recovery is checked many times, and a map would move its entries at each removal.
struct Checklist<V>(Vec<(RegisterId, Option<V>)>);

impl<V> Checklist<V> {
    /// A list of these registrations, which are in order.
    fn of(all: impl IntoIterator<Item = (RegisterId, V)>) -> Checklist<V> {
        Checklist(all.into_iter().map(|(id, it)| (id, Some(it))).collect())
    }

    /// Removes a registration.
    fn take(&mut self, id: RegisterId) -> Option<V> {
        let place = self.0.binary_search_by_key(&id, |(id, _)| *id).ok()?;
        self.0[place].1.take()
    }

    /// The first registration that was not removed.
    fn first_left(&self) -> Option<(RegisterId, &V)> {
        self.0.iter().find_map(|(id, it)| Some((*id, it.as_ref()?)))
    }
}

/// Checks that every client is connected, and that session servers hold exactly what clients want. Returns the
/// registrations.
fn clients_and_sessions(
    cluster: &impl Cluster<SessionData>,
) -> Result<ExpectedRegistrations, Divergence> {
    let mut wanted = Vec::new();
    for &id in cluster.clients() {
        let Some(client) = cluster.client(id).filter(|_| cluster.is_sound(id)) else {
            continue;
        };
        for (service, publication) in &client.publications {
            if let Some(value) = publication.value {
                wanted.push((client.id(*service), value));
            }
        }
        if let Some(service) = unacknowledged(client) {
            return Err(divergence!(
                [id, service],
                "the request of {id} for {service} is not acknowledged"
            ));
        }
    }
    wanted.sort_unstable_by_key(|(register, _)| *register);
    let mut wanted = Checklist::of(wanted);
    let mut expected = Vec::new();
    for (id, publishers) in publisher_stores(cluster) {
        for (register, entry) in publishers.iter() {
            match wanted.take(register) {
                Some(value) if value == entry.value => {
                    expected.push((register, (value, entry.stamp)));
                }
                Some(value) => {
                    return Err(divergence!(
                        [id, register.service],
                        "{id} holds {register}={}, but its client registered {value}",
                        entry.value
                    ));
                }
                None => {
                    return Err(divergence!(
                        [id, register.service],
                        "{id} holds {register}, which its client has not registered"
                    ));
                }
            }
        }
    }
    expected.sort_unstable_by_key(|(register, _)| *register);
    match wanted.first_left() {
        None => Ok(expected.into_iter().collect()),
        Some((register, value)) => Err(divergence!(
            [register.service],
            "no session server holds {register}={value}"
        )),
    }
}

/// Returns a service with an unacknowledged request.
fn unacknowledged(client: &Client) -> Option<Key> {
    let publication = client
        .publications
        .iter()
        .filter(|(_, publication)| !publication.acknowledged);
    let subscription = client
        .subscriptions
        .iter()
        .filter(|(_, subscription)| !subscription.acknowledged);
    let mut unacknowledged = publication
        .map(|(service, _)| service)
        .chain(subscription.map(|(service, _)| service));
    unacknowledged.next().copied()
}

/// Checks that one data server serves each slot, and that the leaders together hold exactly the expected registrations.
fn leaders(
    cluster: &impl Cluster<SessionData>,
    expected: &ExpectedRegistrations,
) -> Result<(), Divergence> {
    let mut missing = Checklist::of(expected.iter().map(|(id, state)| (*id, *state)));
    let mut served: SortedMap<SlotId, NodeId> = SortedMap::new();
    let mut slots = 0;
    for (id, data) in data(cluster) {
        slots = data.config.options.slots;
        for (slot, replica) in &data.slots {
            if !replica.serves() {
                continue;
            }
            if let Some(other) = served.insert(*slot, id) {
                return Err(divergence!(
                    [id, other],
                    "both {id} and {other} serve {slot}"
                ));
            }
            for one in replica.store.live() {
                let found = missing.take(one.id);
                if found.map(|(value, stamp)| (Some(value), stamp))
                    != Some((one.content, one.stamp))
                {
                    return Err(divergence!(
                        [id, one.id.service],
                        "{id} holds {one}, but no session server does"
                    ));
                }
            }
        }
    }
    if slots == 0 {
        // Only version 6 has slot leaders.
        return Ok(());
    }
    if (served.len() as u32) < slots {
        return Err(divergence!(
            [],
            "the number of served slots is {} (expected: {slots})",
            served.len()
        ));
    }
    match missing.first_left() {
        None => Ok(()),
        Some((register, (value, _))) => Err(divergence!(
            [register.service],
            "no data server holds {register}={value}"
        )),
    }
}

/// Followers that compare with their leader more seldom than this are not waited for. With the default of three minutes they would
/// make every run that long, long after clients and subscribers agree.
const SELDOM: Span = Span::secs(30);

/// Checks that every follower holds the same as its leader, if it compares with it often.
fn followers(cluster: &impl Cluster<SessionData>) -> Result<(), Divergence> {
    let all: SortedMap<NodeId, &Data> = data(cluster).collect();
    for (id, data) in &all {
        for (slot, replica) in &data.slots {
            let SlotRole::Follower { leader, .. } = &replica.role else {
                continue;
            };
            let leader_has = all.get(leader).and_then(|leader| leader.slots.get(slot));
            let Some(its) = leader_has.filter(|its| its.serves()) else {
                return Err(divergence!(
                    [id, leader],
                    "{id} follows {leader} in {slot}, but {leader} does not serve it"
                ));
            };
            let is_awaited = data.config.options.data.follower_compare_interval <= SELDOM;
            if is_awaited && !replica.store.totals().eq(its.store.totals()) {
                return Err(divergence!(
                    [id, leader],
                    "{id} and its leader {leader} hold different registrations of {slot}"
                ));
            }
        }
    }
    Ok(())
}

/// Checks that every subscriber was shown the expected registrations, and preserves no others.
fn subscribers(
    cluster: &impl Cluster<SessionData>,
    expected: &ExpectedRegistrations,
) -> Result<(), Divergence> {
    let mut services: SortedMap<Key, Vec<(RegisterId, Value)>> = SortedMap::new();
    for (register, (value, _)) in expected {
        services
            .entry(register.service)
            .or_default()
            .push((*register, *value));
    }
    for &id in cluster.clients() {
        let Some(client) = cluster.client(id).filter(|_| cluster.is_sound(id)) else {
            continue;
        };
        for (service, subscription) in &client.subscriptions {
            if let Some(register) = subscription.preserved.first() {
                return Err(divergence!(
                    [id, service],
                    "{id} still lists {register}, by `self_preservation`"
                ));
            }
            let registered = services.get(service).map_or(&[][..], Vec::as_slice);
            match &subscription.datum {
                None => return Err(divergence!([id, service], "{id} was never shown {service}")),
                Some(datum) if *datum.registered != *registered => {
                    return Err(divergence!(
                        [id, service],
                        "{id} was shown {datum}, which differs from the existing registrations ({} in all)",
                        registered.len()
                    ));
                }
                Some(_) => {}
            }
        }
    }
    Ok(())
}
