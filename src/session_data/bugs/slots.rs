//! Injected bugs of data servers that take over slots or compare them, and of the meta leader that assigns them.

use std::sync::Arc;

use netsplit::injected_bug::{Bug, Found};
use netsplit::kv::Key;
use netsplit::{Input, Now, Process};

use super::super::digest::Sum;
use super::super::ids::{DATA, Epoch, ProcessId, RegisterId, SlotId, Stamp, Version};
use super::super::lock::Record;
use super::super::message::{BatchItem, Message};
use super::super::server::Server;
use super::super::slot_state::SlotReplica;
use super::shared::{In, Out, data, drop_messages};

pub(super) fn serves_after_first_session(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Some(data) = data(server) {
        let all = data.sessions();
        let replicas = data.slots.values_mut();
        for progress in replicas.filter_map(SlotReplica::leader_progress) {
            if !progress.serves && !progress.compared.is_empty() {
                progress.compared.extend(all.iter().copied());
            }
        }
    }
    server.step(now, input, out);
}

pub(super) fn stops_after_first_reply(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let (Server::Data(_), Input::Delivered(_, Message::Publishers { more, .. })) =
        (&*server, &mut input)
    {
        *more = None;
    }
    server.step(now, input, out);
}

pub(super) fn follower_never_compares(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    if matches!(server, Server::Data(_)) {
        drop_messages(out, |to, message| {
            to.letter() == DATA && matches!(message, Message::Digests { .. })
        });
    }
}

/// A data server that leads a slot again serves the versions that it gave the first time.
pub(super) fn serves_former_versions(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let mut former: Vec<(SlotId, Key, Version)> = Vec::new();
    if let Some(data) = data(server) {
        for (slot, replica) in data.slots.iter().filter(|(_, replica)| !replica.serves()) {
            let version = |service| Some(replica.store.group(service)?.version);
            let services = replica.store.services();
            let versions = services.filter_map(|service| Some((*slot, service, version(service)?)));
            former.extend(versions.filter(|(.., version)| *version > Version::default()));
        }
    }
    server.step(now, input, out);
    if let Some(data) = data(server) {
        for (slot, service, version) in former {
            if data.started_serving.contains(&slot)
                && let Some(replica) = data.slots.get_mut(&slot)
            {
                replica.store.set_version(service, version);
            }
        }
    }
}

/// The digest of an owner's registrations still contains the state that a batch has replaced.
pub(super) fn keeps_replaced_digests(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let mut before: Vec<(SlotId, ProcessId, RegisterId, Stamp)> = Vec::new();
    if let (Some(data), Input::Delivered(_, Message::Batch { address, items, .. })) =
        (data(server), &input)
        && let Some(replica) = data.slots.get(&address.slot)
    {
        for item in items.iter() {
            if let BatchItem::Put(put) = item
                && let Some(held) = replica.store.get(put.id)
                && held.content.is_some()
            {
                before.push((address.slot, held.owner, put.id, held.stamp));
            }
        }
    }
    server.step(now, input, out);
    let Some(data) = data(server) else {
        return;
    };
    let digest = data.config.options.rules.digest;
    for (slot, owner, id, stamp) in before {
        if let Some(replica) = data.slots.get_mut(&slot)
            && replica.store.get(id).is_some_and(|held| held.stamp > stamp)
        {
            replica.store.add_to_sum(owner, Sum::of(digest, id, stamp));
        }
    }
}

pub(super) fn forgets_slot_table(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    if let Input::Delivered(_, Message::Heartbeat(heartbeat)) = &mut input {
        heartbeat.known = None;
        heartbeat.table = Epoch::default();
    }
    server.step(now, input, out);
}

pub(super) fn repeats_term(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let led = matches!(server, Server::Meta(meta) if meta.leader_term.is_some());
    server.step(now, input, out);
    if let Server::Meta(meta) = server
        && let Some(leader) = meta.leader_term.as_mut().filter(|_| !led)
    {
        leader.term = (leader.term - 1).max(1);
    }
}

/// The first table of a meta leader has new leader epochs only for slots that move.
pub(super) fn keeps_leader_epochs(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let before = match server {
        Server::Meta(meta) => meta.leader_term.as_ref().map(|it| Arc::clone(&it.table)),
        _ => None,
    };
    server.step(now, input, out);
    if let (Server::Meta(meta), Some(before)) = (server, before)
        && let Some(leader) = &mut meta.leader_term
        && before.epoch.term < leader.term
        && leader.table.epoch.term == leader.term
    {
        let slots = Arc::make_mut(&mut leader.table).slots.iter_mut();
        for (new, old) in slots.zip(&before.slots) {
            if new.leader == old.leader {
                new.leader_epoch = old.leader_epoch;
            }
        }
    }
}

pub(super) fn leads_after_lease(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Server::Meta(meta) = server {
        let lease = meta.config.options.meta.leader_lease;
        if let Some(leader) = &mut meta.leader_term {
            leader.lease_until = now.mono + lease;
        }
    }
    server.step(now, input, out);
}

/// A meta server has forgotten its promises and what it accepted, when it starts again.
pub(super) struct ForgetsPromises;

impl Bug<Server> for ForgetsPromises {
    fn boot(&mut self, disk: &mut Found<Server>) {
        disk.retain(|record| !matches!(record, Ok(Record::Lock(_))));
    }
}
