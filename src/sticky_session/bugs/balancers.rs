//! Bugs of load balancers.

use netsplit::{Effect, Input, NodeId, Now, Process};

use super::super::balancer::ServerHealth;
use super::super::message::{ClientMessage, Message, Reply, Route};
use super::super::options::Routing;
use super::super::routing::mix;
use super::super::server::Server;
use super::shared::{In, Out, options};

pub(super) fn routes_to_dead_server(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let cookie = match &input {
        Input::Delivered(_, Message::Upstream(_, route, ClientMessage::Hello { .. })) => {
            route.cookie
        }
        _ => None,
    };
    server.step(now, input, out);
    if let (Server::Balancer(_), Some(cookie)) = (server, cookie) {
        for effect in out.effects_mut() {
            if let Effect::Send {
                to,
                message: Message::Upstream(..),
                ..
            } = effect
            {
                *to = cookie;
            }
        }
    }
}

pub(super) fn rehashes_all_addresses(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let packet = match (&*server, &input) {
        (
            Server::Balancer(balancer),
            Input::Delivered(client, Message::Upstream(connection, route, message)),
        ) if balancer.config.options.routing == Routing::Address => {
            let known = balancer.connections.get(client);
            let is_first = matches!(message, ClientMessage::Hello { .. });
            let is_new = known.is_none_or(|known| known.connection != *connection);
            is_new.then_some((*client, (*connection, !is_first), route.address))
        }
        _ => None,
    };
    server.step(now, input, out);
    let (Server::Balancer(balancer), Some((client, connection, address))) = (server, packet) else {
        return;
    };
    let all = balancer.servers.keys().copied();
    let up: Vec<NodeId> = all.filter(|id| balancer.is_available(*id)).collect();
    let chosen = up[(mix(address) % up.len() as u64) as usize];
    for effect in out.effects_mut() {
        if let Effect::Send {
            to,
            message: Message::Upstream(..),
            ..
        } = effect
        {
            *to = chosen;
            // It is a new connection, and not one that moves.
            balancer.remove(client);
            balancer.remember(now.mono, client, connection, chosen);
        }
    }
}

pub(super) fn ignores_cookies(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let (
        Server::Balancer(_),
        Input::Delivered(_, Message::Upstream(_, route, ClientMessage::Hello { .. })),
    ) = (&*server, &mut input)
    {
        route.cookie = None;
    }
    server.step(now, input, out);
}

pub(super) fn timeout_off_by_one(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let change = |server: &mut Server, by: fn(&mut u32)| {
        if let Server::Balancer(balancer) = server {
            by(&mut options(&mut balancer.config).heartbeat.misses);
        }
    };
    change(server, |misses| *misses -= 1);
    server.step(now, input, out);
    change(server, |misses| *misses += 1);
}

pub(super) fn never_marks_up(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let (Server::Balancer(balancer), Input::Delivered(from, Message::ProbeAck)) =
        (&*server, &input)
    {
        let health = balancer.servers.get(from);
        if health.is_some_and(|health| health.down_after.is_some()) {
            return;
        }
    }
    server.step(now, input, out);
}

pub(super) fn leaks_client_counts(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let counts = |server: &Server| -> Vec<(NodeId, u32)> {
        let Server::Balancer(balancer) = server else {
            return Vec::new();
        };
        let count = |(id, health): (&NodeId, &ServerHealth)| (*id, health.clients);
        balancer.servers.iter().map(count).collect()
    };
    let before = counts(server);
    server.step(now, input, out);
    if let Server::Balancer(balancer) = server {
        for (id, clients) in before {
            if let Some(health) = balancer.servers.get_mut(&id) {
                health.clients = health.clients.max(clients);
            }
        }
    }
}

pub(super) fn reroutes_open_connections(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    if let (
        Server::Balancer(balancer),
        Input::Delivered(client, Message::Upstream(connection, route, message)),
    ) = (&*server, &mut input)
        && !matches!(message, ClientMessage::Hello { .. })
        && balancer
            .connections
            .get(client)
            .is_none_or(|known| known.connection != *connection)
    {
        let unknown = Route {
            cookie: None,
            ..*route
        };
        route.cookie = balancer.choose(unknown);
    }
    server.step(now, input, out);
}

pub(super) fn refuses_clients_without_healthy_servers(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let connection = match &input {
        Input::Delivered(_, Message::Upstream(connection, ..)) => Some(*connection),
        _ => None,
    };
    server.step(now, input, out);
    if let (Server::Balancer(balancer), Some(connection)) = (server, connection)
        && balancer
            .servers
            .values()
            .all(|health| health.down_after.is_some())
    {
        let client = connection.client();
        balancer.remove(client);
        out.effects_mut().clear();
        out.send(client, Message::Downstream(connection, Reply::Reset));
    }
}

pub(super) fn forgets_busy_connections(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let before = match (&*server, &input) {
        (Server::Balancer(balancer), Input::Delivered(client, _)) => {
            balancer.connections.get(client).copied()
        }
        _ => None,
    };
    server.step(now, input, out);
    if let (Server::Balancer(balancer), Some(before)) = (server, before)
        && let Some(entry) = balancer.connections.get_mut(&before.connection.client())
        && entry.connection == before.connection
    {
        entry.last_used = before.last_used;
    }
}
