//! Injected bugs that clients notice although no server fails: they are refused, moved, served late, unfairly or never.

use std::sync::Arc;

use netsplit::injected_bug::Bug;
use netsplit::{Effect, Input, NodeId, Now, Process, SortedMap, SortedSet, Span};

use super::super::ids::{CallId, RegisterId};
use super::super::message::{ClientRequest, Datum, Message, Timer};
use super::super::server::Server;
use super::shared::{In, Out, drop_messages, session};

/// The comparison that timed out counts as pending for ever, as in Nacos (alibaba/nacos#1665).
#[derive(Clone, Default)]
pub(super) struct StopsComparing {
    pending: SortedMap<CallId, NodeId>,
    abandoned: SortedSet<NodeId>,
}

impl Bug<Server> for StopsComparing {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        match &input {
            Input::Delivered(_, Message::Compared { call, .. }) => {
                self.pending.remove(call);
            }
            Input::Fired(Timer::CallTimeout(call)) => {
                self.abandoned.extend(self.pending.remove(call));
            }
            _ => {}
        }
        server.step(now, input, out);
        drop_messages(out, |to, message| {
            matches!(message, Message::Compare { .. }) && self.abandoned.contains(&to)
        });
        for effect in out.effects() {
            if let Effect::Send {
                to,
                message: Message::Compare { call, .. },
                ..
            } = effect
            {
                self.pending.insert(*call, *to);
            }
        }
    }
}

pub(super) fn never_scans(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    drop_messages(out, |_, message| {
        matches!(message, Message::Scan { .. } | Message::SlotVersions { .. })
    });
}

pub(super) fn refuses_registrations(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let (
        Some(session),
        Input::Delivered(
            client,
            Message::Register {
                incarnation,
                requests,
                ..
            },
        ),
    ) = (session(server), &input)
    {
        let is_new = |request: &ClientRequest| {
            let id = RegisterId {
                service: request.service(),
                client: *client,
                incarnation: *incarnation,
            };
            matches!(request, ClientRequest::Publish(..)) && session.publishers.get(id).is_none()
        };
        if session.publishers.len().0 >= 5 && requests.iter().any(is_new) {
            return;
        }
    }
    server.step(now, input, out);
}

pub(super) fn closes_live_connections(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Some(session) = session(server) {
        let options = &mut Arc::make_mut(&mut session.config).options;
        options.session.idle = options.client.ping / 2;
    }
    server.step(now, input, out);
}

pub(super) fn pushes_late(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    for effect in out.effects_mut() {
        if let Effect::Arm(Timer::Push, within) = effect {
            *within = Span::secs(60).into();
        }
    }
}

pub(super) fn lists_twice(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    for effect in out.effects_mut() {
        if let Effect::Send {
            message: Message::Fetched(_, Ok(datum)),
            ..
        } = effect
        {
            let registered = datum.registered.first().into_iter();
            let registered = registered.chain(datum.registered.iter()).copied();
            *datum = Arc::new(Datum {
                registered: registered.collect(),
                ..Datum::clone(datum)
            });
        }
    }
}

pub(super) fn starves_subscribers(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    let Some(session) = session(server) else {
        return;
    };
    drop_messages(out, |_, message| {
        let Message::Push {
            connection, datum, ..
        } = message
        else {
            return false;
        };
        let service = session.subscriptions.services.get(datum.service);
        service.is_some_and(|service| {
            let is_first = service.subscribers.keys().next() == Some(connection);
            let has_seen_any = service.subscribers.get(connection).copied().flatten();
            !is_first && has_seen_any.is_some()
        })
    });
}
