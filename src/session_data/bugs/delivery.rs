//! Injected bugs in the messages between session, data and meta servers: their order, their repetition, and what one server takes
//! for known about another.

use std::sync::Arc;

use netsplit::{Effect, Input, Now, Process};

use super::super::SessionData;
use super::super::message::{BatchItem, ChangedServices, Message, Timer};
use super::super::server::Server;
use super::super::session::calls::PendingCall;
use super::shared::{In, Out, data, session};

/// The slot table alone decides which data server leads a slot.
pub(super) fn forgets_new_leaders(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Some(session) = session(server) {
        session.compared.clear();
    }
    server.step(now, input, out);
}

/// Batches that wait for their response keep their changes, whatever a comparison has shown.
pub(super) fn keeps_superseded_changes(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let compares = matches!(
        &input,
        Input::Delivered(_, Message::Compare { .. } | Message::Digests { .. })
    );
    let pending = session(server).map(|session| session.calls.clone());
    server.step(now, input, out);
    let (Some(session), Some(pending)) = (session(server).filter(|_| compares), pending) else {
        return;
    };
    for (after, before) in session.calls.iter_mut().zip(pending.iter()) {
        if let (PendingCall::Batch(_, items, _), PendingCall::Batch(_, all, _)) = (after, before) {
            *items = Arc::clone(all);
        }
    }
}

/// The slot counts as known up to its newest version, but its changed services are not fetched.
pub(super) fn skips_scanned_services(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Input::Delivered(_, Message::Scanned(_, Ok(changed))) = &mut input {
        *changed = ChangedServices {
            versions: Arc::default(),
            slot_version: changed.slot_version,
        };
    }
    server.step(now, input, out);
}

/// The tombstones of a closed client connection count as states of the next one.
pub(super) fn outranks_next_connection(
    server: &mut Server,
    now: Now,
    mut input: In,
    out: &mut Out,
) {
    if let (Server::Data(_), Input::Delivered(_, Message::Batch { items, .. })) =
        (&*server, &mut input)
    {
        let later = |item: &BatchItem| match item {
            BatchItem::ClientOff(gone) => {
                let mut gone = gone.to_vec();
                gone.iter_mut().for_each(|(_, stamp)| stamp.connection += 1);
                BatchItem::ClientOff(gone.into())
            }
            put @ BatchItem::Put(_) => put.clone(),
        };
        *items = items.iter().map(later).collect();
    }
    server.step(now, input, out);
}

pub(super) fn notifies_without_end(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Some(data) = data(server) {
        let notifications = data.notifications.values_mut();
        notifications.for_each(|notification| notification.tries = 0);
    }
    server.step(now, input, out);
}

/// The timeout of connecting to a data server fires although the connection is established.
pub(super) fn keeps_connect_timeout(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    let is_kept =
        |effect: &Effect<SessionData>| matches!(effect, Effect::Disarm(Timer::ConnectTimeout(_)));
    out.effects_mut().retain(|effect| !is_kept(effect));
}

/// The list keeps the former process of a server that was restarted before its lease expired.
pub(super) fn lists_former_processes(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let list = |server: &Server| match server {
        Server::Meta(meta) => {
            let leader = meta.leader_term.as_ref()?;
            Some((leader.term, Arc::clone(&leader.server_list)))
        }
        _ => None,
    };
    let before = list(server);
    server.step(now, input, out);
    if let (Some((term, before)), Server::Meta(meta)) = (before, server)
        && let Some(leader) = meta.leader_term.as_mut().filter(|one| one.term == term)
        && leader.server_list.data.keys().eq(before.data.keys())
        && leader
            .server_list
            .sessions
            .keys()
            .eq(before.sessions.keys())
    {
        leader.server_list = before;
    }
}
