//! Bugs of application servers and caches.

use netsplit::{Input, Now, Process, Time};
use netsplit_common::history_variable::HistoryVariable;

use super::super::app_server::ClientConnection;
use super::super::message::{ClientMessage, Message};
use super::super::options::OnWrite;
use super::super::server::Server;
use super::super::snowflake::Generator;
use super::shared::{In, Out, app_server, options};

pub(super) fn accepts_late_hello(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let (
        Some(server),
        Input::Delivered(_, Message::Upstream(connection, _, ClientMessage::Hello { .. })),
    ) = (app_server(server), &input)
        && let Some(known) = server.connections.get_mut(&connection.client())
        && known.id > *connection
    {
        *known = ClientConnection {
            id: *connection,
            is_confirmed: false,
            last_heard: now.mono,
            replaced: HistoryVariable(Some(known.id)),
        };
    }
    server.step(now, input, out);
}

pub(super) fn ignores_client_heartbeats(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let client = match &input {
        Input::Delivered(_, Message::Upstream(connection, _, ClientMessage::Heartbeat)) => {
            Some(connection.client())
        }
        _ => None,
    };
    let heard = |server: &mut Server| -> Option<Time> {
        let known = app_server(server)?.connections.get(&client?)?;
        Some(known.last_heard)
    };
    let before = heard(server);
    server.step(now, input, out);
    if let (Some(server), Some(client), Some(before)) = (app_server(server), client, before)
        && let Some(known) = server.connections.get_mut(&client)
    {
        known.last_heard = before;
    }
}

pub(super) fn renewal_restarts_ids(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_renewed = matches!(
        &input,
        Input::Delivered(_, Message::MasterAnnounce { lease: Some(_), .. })
    );
    server.step(now, input, out);
    if is_renewed && let Some((ids, _)) = app_server(server).and_then(|server| server.ids.as_mut())
    {
        *ids = Generator::new(ids.lease());
    }
}

pub(super) fn delete_keeps_fill_lease(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let kept = match (&*server, &input) {
        (Server::Cache(cache), Input::Delivered(_, Message::Delete(room, _))) => {
            let lease = cache.leases.get(room);
            lease.map(|lease| (*room, *lease))
        }
        _ => None,
    };
    server.step(now, input, out);
    if let (Server::Cache(cache), Some((room, lease))) = (server, kept) {
        cache.leases.insert(room, lease);
    }
}

pub(super) fn serves_expired_rooms(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Server::Cache(cache) = server {
        let rooms = cache.rooms.values_mut();
        rooms.for_each(|room| room.expires = Time::NEVER);
    }
    server.step(now, input, out);
}

pub(super) fn accepts_earlier_id_lease(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    if let (
        Some(server),
        Input::Delivered(
            _,
            Message::MasterAnnounce {
                lease: Some((_, incarnation, _)),
                ..
            },
        ),
    ) = (app_server(server), &mut input)
    {
        *incarnation = server.me.incarnation;
    }
    server.step(now, input, out);
}

/// Makes ids of any millisecond that its clock shows, under a worker id of its own. It does not know after a restart which
/// milliseconds it has used.
pub(super) fn makes_ids_without_lease(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Some(server) = app_server(server)
        && server.config.options.rules.grants
    {
        options(&mut server.config).rules.grants = false;
        server.use_unleased_worker_id();
    }
    server.step(now, input, out);
}

pub(super) fn reads_extend_cache_ttl(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let read = match &input {
        Input::Delivered(_, Message::Get(_, room, _)) => Some(*room),
        _ => None,
    };
    server.step(now, input, out);
    if let (Server::Cache(cache), Some(room)) = (server, read) {
        let ttl = cache.config.options.cache.ttl;
        if let Some(cached) = cache.rooms.get_mut(&room) {
            cached.expires = now.mono + ttl;
        }
    }
}

pub(super) fn passes_health_checks_without_master(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    if let (Some(server), Input::Delivered(_, Message::Probe)) = (app_server(server), &input)
        && server.master.is_some()
    {
        server.master_heard = Some(now.mono);
    }
    server.step(now, input, out);
}

pub(super) fn fills_after_the_lease(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let (Server::Cache(cache), Input::Delivered(_, Message::Fill { room, lease, .. })) =
        (&mut *server, &input)
        && let Some((_, until)) = cache.leases.get_mut(room).filter(|it| Some(it.0) == *lease)
    {
        *until = Time::NEVER;
    }
    server.step(now, input, out);
}

pub(super) fn never_invalidates_cache(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let Some(server) = app_server(server) else {
        return server.step(now, input, out);
    };
    let cache = &mut options(&mut server.config).cache;
    let on_write = std::mem::replace(&mut cache.on_write, OnWrite::Nothing);
    server.step(now, input, out);
    options(&mut server.config).cache.on_write = on_write;
}
