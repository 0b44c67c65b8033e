//! Injected bugs of stores, comparisons, batches and slot tables.

use std::sync::Arc;

use netsplit::injected_bug::Bug;
use netsplit::{Effect, Input, Now, Process};

use super::super::SessionData;
use super::super::data::{ChangeCause, ChangedRegistration, Data};
use super::super::ids::{Epoch, ProcessId, SlotId};
use super::super::message::{BatchItem, Message, SlotStatus, Timer};
use super::super::server::Server;
use super::super::slot_state::SlotReplica;
use super::super::slot_table::SlotTable;
use super::super::store::Registration;
use super::shared::{In, Out, data};

fn forgets(data: &mut Data, slot: SlotId, id: super::super::ids::RegisterId, cause: ChangeCause) {
    if let Some(replica) = data.slots.get_mut(&slot) {
        replica.store.forget(id);
        data.changed.push(ChangedRegistration { id, cause });
    }
}

pub(super) fn no_tombstone(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let batch = match &input {
        Input::Delivered(_, Message::Batch { address, items, .. }) => {
            Some((address.slot, Arc::clone(items)))
        }
        _ => None,
    };
    server.step(now, input, out);
    let (Some(data), Some((slot, items))) = (data(server), batch) else {
        return;
    };
    for item in items.iter() {
        if let BatchItem::Put(Registration {
            id, content: None, ..
        }) = item
        {
            forgets(data, slot, *id, ChangeCause::Batch);
        }
    }
}

pub(super) fn removes_newer_state(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let (Some(data), Input::Delivered(_, Message::Publishers { removed, .. })) =
        (data(server), &mut input)
    {
        let slots = data.config.options.slots;
        let newest = |(id, stamp): &(super::super::ids::RegisterId, super::super::ids::Stamp)| {
            let replica = data.slots.get(&SlotId::of(id.service, slots));
            let held = replica.and_then(|replica| replica.store.get(*id));
            (*id, held.map_or(*stamp, |held| held.stamp))
        };
        *removed = removed.iter().map(newest).collect();
    }
    server.step(now, input, out);
}

pub(super) fn removes_foreign_registrations(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let missing = match &input {
        Input::Delivered(
            _,
            Message::Publishers {
                process, removed, ..
            },
        ) => Some((*process, Arc::clone(removed))),
        _ => None,
    };
    server.step(now, input, out);
    let (Some(data), Some((asked, removed))) = (data(server), missing) else {
        return;
    };
    let slots = data.config.options.slots;
    for (id, stamp) in removed.iter() {
        let slot = SlotId::of(id.service, slots);
        let Some(replica) = data.slots.get_mut(&slot).filter(|replica| replica.leads()) else {
            continue;
        };
        let owner = replica.store.get(*id).map(|held| held.owner);
        if let Some(owner) = owner.filter(|owner| *owner != asked)
            && replica.store.remove(owner, *id, *stamp, now.mono)
        {
            let cause = ChangeCause::Comparison(asked);
            data.changed.push(ChangedRegistration { id: *id, cause });
            data.on_visible_change(now, slot, id.service, out);
        }
    }
}

pub(super) fn unbounded_reply(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Server::Session(session) = server {
        let config = Arc::make_mut(&mut session.config);
        config.options.data.reply_batch = usize::MAX;
    }
    server.step(now, input, out);
}

pub(super) fn serves_while_migrating(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let slot = match &input {
        Input::Delivered(_, Message::Fetch { address, .. }) => Some(address.slot),
        _ => None,
    };
    let is_migrating = |data: &mut Data| {
        let replica = data.slots.get(&slot?)?;
        (replica.leads() && !replica.serves()).then_some(())
    };
    let is_migrating = data(server).and_then(is_migrating).is_some();
    serve(server, slot, is_migrating, true);
    server.step(now, input, out);
    serve(server, slot, is_migrating, false);
}

fn serve(server: &mut Server, slot: Option<SlotId>, is_migrating: bool, serves: bool) {
    let replica = data(server)
        .zip(slot)
        .and_then(|(data, slot)| data.slots.get_mut(&slot));
    if let Some(progress) = replica
        .filter(|_| is_migrating)
        .and_then(SlotReplica::leader_progress)
    {
        progress.serves = serves;
    }
}

pub(super) fn assumes_batch_delivered(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    if !matches!(server, Server::Session(_)) {
        return;
    }
    let sent = out.effects().iter().find_map(|effect| match effect {
        Effect::Send {
            to,
            message: Message::Batch { call, .. },
            ..
        } => Some((*to, *call)),
        _ => None,
    });
    if let Some((to, call)) = sent {
        let done = Message::BatchAck(call, SlotStatus::Accept);
        server.step(now, Input::Delivered(to, done), out);
    }
}

pub(super) fn never_compares(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    if matches!(server, Server::Data(_)) {
        let is_compare = |effect: &Effect<SessionData>| {
            matches!(
                effect,
                Effect::Send {
                    message: Message::Compare { .. },
                    ..
                }
            )
        };
        out.effects_mut().retain(|effect| !is_compare(effect));
    }
}

pub(super) fn evicts_by_connection_only(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_check = matches!(input, Input::Fired(Timer::LeaseCheck));
    server.step(now, input, out);
    let Some(data) = data(server).filter(|_| is_check) else {
        return;
    };
    let connected: Vec<ProcessId> = data.connected.processes().collect();
    let mut gone = Vec::new();
    for (slot, replica) in &mut data.slots {
        let owners: Vec<ProcessId> = replica.store.owners().collect();
        for owner in owners.iter().filter(|owner| !connected.contains(owner)) {
            gone.extend(
                replica
                    .store
                    .remove_owner(*owner)
                    .into_iter()
                    .map(|id| (*slot, id)),
            );
        }
    }
    for (slot, id) in gone {
        let cause = ChangeCause::Lease;
        data.changed.push(ChangedRegistration { id, cause });
        data.on_visible_change(now, slot, id.service, out);
    }
}

pub(super) fn keeps_old_version(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let slot = match &input {
        Input::Delivered(_, Message::Batch { address, .. }) => Some(address.slot),
        _ => None,
    };
    let versions = |data: &mut Data| {
        let replica = data.slots.get(&slot?)?;
        let store = &replica.store;
        let of = |service| Some((service, store.group(service)?.version));
        Some(store.services().filter_map(of).collect::<Vec<_>>())
    };
    let before = data(server).and_then(versions);
    server.step(now, input, out);
    let replica = data(server)
        .zip(slot)
        .and_then(|(data, slot)| data.slots.get_mut(&slot));
    if let Some(replica) = replica {
        for (service, version) in before.into_iter().flatten() {
            replica.store.set_version(service, version);
        }
    }
}

pub(super) fn assumes_push_delivered(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    let Server::Session(session) = server else {
        return;
    };
    for effect in out.effects() {
        if let Effect::Send {
            message: Message::Push {
                connection, datum, ..
            },
            ..
        } = effect
            && let Some(service) = session.subscriptions.services.get_mut(datum.service)
            && let Some(taken) = service.subscribers.get_mut(connection)
        {
            *taken = Some(datum.version);
        }
    }
}

pub(super) fn misses_disconnect(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Server::Session(session) = server {
        if matches!(&input, Input::Closed(stream, _) if stream.opener.is_client()) {
            return;
        }
        session
            .connections
            .clients
            .values_mut()
            .for_each(|heard| *heard = now.mono);
    }
    server.step(now, input, out);
}

pub(super) fn reuses_slot_epoch(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    if !matches!(server, Server::Meta(_)) {
        return;
    }
    for effect in out.effects_mut() {
        if let Effect::Send {
            message: Message::HeartbeatAck {
                table: Some(table), ..
            },
            ..
        } = effect
        {
            let mut wrong: SlotTable = (**table).clone();
            for slot in &mut wrong.slots {
                slot.leader_epoch = Epoch { term: 1, count: 1 };
            }
            *table = Arc::new(wrong);
        }
    }
}

/// Keeps the first slot table that the data server received.
#[derive(Clone, Default)]
pub(super) struct AcceptsOldTables(Option<Arc<SlotTable>>);

impl Bug<Server> for AcceptsOldTables {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        let is_new = matches!(
            &input,
            Input::Delivered(_, Message::HeartbeatAck { table: Some(_), .. })
        );
        let is_beaten = matches!(&input, Input::Delivered(_, Message::HeartbeatAck { .. }));
        server.step(now, input, out);
        let Some(data) = data(server).filter(|_| is_beaten) else {
            return;
        };
        match &self.0 {
            Some(first) if !is_new => data.heartbeats.table = Arc::clone(first),
            Some(_) => {}
            None if is_new => self.0 = Some(Arc::clone(&data.heartbeats.table)),
            None => {}
        }
    }
}

pub(super) fn unbounded_queue(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Server::Session(session) = server {
        session.write_queue.unbound();
    }
    server.step(now, input, out);
}

/// The session server ignores new slot tables, so it sends each batch again under the first leader epoch.
pub(super) fn retries_with_old_epochs(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Server::Session(session) = server
        && session.heartbeats.table.epoch > Epoch::default()
    {
        session.compared.clear();
        if let Input::Delivered(_, Message::HeartbeatAck { table, .. }) = &mut input {
            *table = None;
        }
    }
    server.step(now, input, out);
}
