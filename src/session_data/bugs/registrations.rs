//! Injected bugs of session servers towards their clients: acknowledged registrations and subscriptions that are lost.

use std::sync::Arc;

use netsplit::injected_bug::Bug;
use netsplit::kv::Key;
use netsplit::{Effect, Input, Now, Process, SortedMap, StreamId};

use super::super::ids::{CallId, RegisterId, Version};
use super::super::message::{ClientRequest, Message, Timer};
use super::super::server::Server;
use super::super::session::Session;
use super::shared::{In, Out, drop_messages, session};

pub(super) fn acknowledges_refused_changes(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let all = match &input {
        Input::Delivered(
            client,
            Message::Register {
                connection,
                requests,
                ..
            },
        ) => Some((*client, *connection, Arc::clone(requests))),
        _ => None,
    };
    server.step(now, input, out);
    if let (Some(session), Some((client, connection, requests))) = (session(server), all)
        && session.connections.clients.contains_key(&connection)
    {
        drop_messages(out, |_, message| {
            matches!(message, Message::Registered { .. })
        });
        out.send(
            client,
            Message::Registered {
                connection,
                requests,
            },
        );
    }
}

pub(super) fn applies_old_withdrawals(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let mut withdrawn = Vec::new();
    if let Input::Delivered(
        client,
        Message::Register {
            incarnation,
            requests,
            ..
        },
    ) = &input
    {
        for request in requests.iter() {
            if let ClientRequest::Withdraw(service, _) = request {
                withdrawn.push(RegisterId {
                    service: *service,
                    client: *client,
                    incarnation: *incarnation,
                });
            }
        }
    }
    server.step(now, input, out);
    if let Some(session) = session(server) {
        for id in withdrawn {
            session.publishers.remove(id, None);
        }
    }
}

/// Removes all registrations of the client, and not only those that came over the closed connection.
pub(super) fn removes_renewed_registrations(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let connected = session(server).map(|session| session.connections.clients.clone());
    server.step(now, input, out);
    let (Some(session), Some(mut closed)) = (session(server), connected) else {
        return;
    };
    closed.retain(|connection, _| !session.connections.clients.contains_key(connection));
    for connection in closed.keys() {
        let held = session.publishers.iter().map(|(id, _)| id);
        let held: Vec<RegisterId> = held.filter(|id| id.client == connection.opener).collect();
        for id in held {
            session.publishers.remove(id, None);
        }
    }
}

/// Services that a connection subscribes to, each with the version that it has acknowledged.
fn subscribed(session: &Session, connection: StreamId) -> Vec<(Key, Option<Version>)> {
    let services = session.subscriptions.services.iter();
    let of = |(key, service): (Key, &super::super::session::push::SubscribedService)| {
        Some((key, *service.subscribers.get(&connection)?))
    };
    services.filter_map(of).collect()
}

pub(super) fn unsubscribes_others(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let closed = match (session(server), &input) {
        (Some(session), Input::Closed(stream, _)) => subscribed(session, *stream),
        _ => Vec::new(),
    };
    server.step(now, input, out);
    if let Some(session) = session(server) {
        for (key, _) in closed {
            if let Some(service) = session.subscriptions.services.get_mut(key) {
                service.subscribers.pop_first();
            }
        }
    }
}

pub(super) fn keeps_subscribers(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let closed = match (session(server), &input) {
        (Some(session), Input::Closed(stream, _)) => Some((*stream, subscribed(session, *stream))),
        _ => None,
    };
    server.step(now, input, out);
    if let (Some(session), Some((stream, subscribed))) = (session(server), closed) {
        for (key, version) in subscribed {
            if let Some(service) = session.subscriptions.services.get_mut(key) {
                service.subscribers.insert(stream, version);
            }
        }
    }
}

/// Records the newest version of a service as received when a push is acknowledged, and not the version that was pushed.
#[derive(Clone, Default)]
pub(super) struct RecordsNewestVersion(SortedMap<CallId, (StreamId, Key)>);

impl Bug<Server> for RecordsNewestVersion {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        let acknowledged = match &input {
            Input::Delivered(_, Message::PushAck(call)) => self.0.remove(call),
            Input::Fired(Timer::CallTimeout(call)) => {
                self.0.remove(call);
                None
            }
            _ => None,
        };
        server.step(now, input, out);
        if let Some(session) = session(server)
            && let Some((connection, key)) = acknowledged
            && let Some(service) = session.subscriptions.services.get_mut(key)
        {
            let newest = service.version();
            if let Some(received) = service.subscribers.get_mut(&connection) {
                *received = newest;
            }
        }
        for effect in out.effects() {
            if let Effect::Send {
                message:
                    Message::Push {
                        call,
                        connection,
                        datum,
                    },
                ..
            } = effect
            {
                self.0.insert(*call, (*connection, datum.service));
            }
        }
    }
}
