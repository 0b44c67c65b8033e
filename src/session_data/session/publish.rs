//! Write path of a session server: accepts changes of clients, and sends them to the leaders of their slots.

use std::sync::Arc;

use netsplit::{Incarnation, NodeId, Now, Outbox, SortedMap, StreamId};

use super::super::SessionData;
use super::super::events::Event;
use super::super::ids::{CallId, Epoch, RegisterId, SlotId, Stamp};
use super::super::message::{BatchItem, ClientRequest, Message, SlotAddress, Timer};
use super::super::publisher_store::{Entry, PublisherStore};
use super::super::store::Registration;
use super::super::write_queue::{FailedBatch, retain_items};
use super::Session;
use super::calls::PendingCall;
use super::push::SubscriptionServer;

impl Session {
    /// Handles requests of a client. A change that does not fit into the write queue is not acknowledged, so the client
    /// repeats it.
    pub(super) fn on_register(
        &mut self,
        now: Now,
        (client, incarnation): (NodeId, Incarnation),
        connection: StreamId,
        requests: &[ClientRequest],
        out: &mut Outbox<SessionData>,
    ) {
        if !self.connections.hear_client(now, connection) {
            let held = None;
            return out.send(client, Message::RegisterAgain { connection, held });
        }
        let is_accepted = |request: &&ClientRequest| match **request {
            ClientRequest::Subscribe(service, version) => {
                self.subscribe((connection, version), service, out);
                true
            }
            ClientRequest::Publish(service, version, value) => {
                let id = RegisterId {
                    service,
                    client,
                    incarnation,
                };
                self.change(now, id, (connection, version), Some(value), out)
            }
            ClientRequest::Withdraw(service, version) => {
                let id = RegisterId {
                    service,
                    client,
                    incarnation,
                };
                self.change(now, id, (connection, version), None, out)
            }
        };
        let requests: Arc<[ClientRequest]> = requests.iter().filter(is_accepted).copied().collect();
        if !requests.is_empty() {
            out.send(
                client,
                Message::Registered {
                    connection,
                    requests,
                },
            );
        }
        self.send_batches(out);
    }

    /// Stores a change and queues it for the slot's leader. Returns false if the queue is full.
    fn change(
        &mut self,
        now: Now,
        id: RegisterId,
        (connection, version): (StreamId, u64),
        value: Option<netsplit::kv::Value>,
        out: &mut Outbox<SessionData>,
    ) -> bool {
        let rules = &self.config.options.rules;
        let stamp = Stamp {
            version,
            connection: if rules.order_by_connection {
                connection.number
            } else {
                0
            },
            time: now.wall.as_nanos(),
        };
        let is_repetition = self.publishers.get(id).is_some_and(|entry| {
            (entry.stamp.version, entry.connection) == (version, connection) && value.is_some()
        });
        if is_repetition {
            return true;
        }
        if !self.write_queue.has_room() {
            out.note(Event::WriteQueueFull(id.service));
            return false;
        }
        match value {
            Some(value) => {
                let entry = Entry {
                    value,
                    stamp,
                    connection,
                };
                if !self.publishers.put(id, entry) {
                    out.note(Event::Conflict(id));
                    return true;
                }
            }
            None if self
                .publishers
                .newest_stamp(id)
                .is_some_and(|known| known.version > version) =>
            {
                return true;
            }
            None => {
                let tombstone = rules.session_tombstones.then_some((stamp, now.mono));
                self.publishers.remove(id, tombstone);
            }
        }
        let slot = self.publishers.slot(id.service);
        let registration = Registration {
            id,
            content: value,
            stamp,
            owner: self.me,
        };
        self.write_queue.push(slot, BatchItem::Put(registration))
    }

    /// Removes a closed client connection with its registrations and subscriptions.
    pub(super) fn client_off(
        &mut self,
        now: Now,
        connection: StreamId,
        out: &mut Outbox<SessionData>,
    ) {
        if self.connections.clients.remove(&connection).is_none() {
            return;
        }
        self.unsubscribe(connection);
        let gone = self.publishers.disconnect(connection);
        out.note(Event::ClientOff(connection, gone.len()));
        let mut by_slot: SortedMap<SlotId, Vec<(RegisterId, Stamp)>> = SortedMap::new();
        for (id, stamp) in gone {
            if self.config.options.rules.session_tombstones {
                self.publishers
                    .remove(id, Some((stamp.tombstone(), now.mono)));
            }
            let slot = self.publishers.slot(id.service);
            by_slot.entry(slot).or_default().push((id, stamp));
        }
        for (slot, gone) in by_slot {
            let number = gone.len();
            if !self
                .write_queue
                .push(slot, BatchItem::ClientOff(gone.into()))
            {
                out.note(Event::WriteDropped(slot, number));
            }
        }
        self.send_batches(out);
    }

    /// Returns the leader of a slot: the one with the highest leader epoch, by the slot table or by a comparison.
    pub(in super::super) fn address(&self, slot: SlotId) -> Option<(NodeId, SlotAddress)> {
        let table = &self.heartbeats.table;
        let listed = table.slot(slot);
        let listed = listed.and_then(|slot| Some((slot.leader_epoch, slot.leader?)));
        let compared = self.compared.get(&slot).copied();
        let (leader_epoch, leader) = listed.max(compared)?;
        let address = SlotAddress {
            table: table.epoch,
            slot,
            leader_epoch,
        };
        Some((leader, address))
    }

    /// Whether a data server may compare a slot. The previous leader may not, once another leader has compared: it could
    /// otherwise serve newer content than the new leader starts with.
    pub(super) fn may_compare(&self, from: NodeId, slot: SlotId) -> bool {
        let leader = self.address(slot).map(|(leader, _)| leader);
        leader.map_or(!self.table_wait.is_active(), |leader| leader == from)
            || !self.config.options.rules.fence
    }

    /// Records that a leader compares a slot. Returns false if a leader of a higher epoch has done so already.
    pub(super) fn accept_leader(
        &mut self,
        from: NodeId,
        slot: SlotId,
        leader_epoch: Epoch,
    ) -> bool {
        let fence = self.config.options.rules.fence;
        // Its former incarnation may have compared with a later leader.
        if fence && self.table_wait.is_active() {
            return false;
        }
        let compared = self.compared.get(&slot);
        if fence && compared.is_some_and(|(known, _)| *known > leader_epoch) {
            return false;
        }
        if fence {
            self.compared.insert(slot, (leader_epoch, from));
        }
        true
    }

    /// Sends queued changes, one batch of each slot at a time.
    pub(super) fn send_batches(&mut self, out: &mut Outbox<SessionData>) {
        if self.heartbeats.table.slots.is_empty() && self.compared.is_empty() {
            // No slot has a leader yet.
            return;
        }
        let mut pending: Vec<SlotId> = self.calls.iter().filter_map(PendingCall::batch).collect();
        pending.sort_unstable();
        let slots: Vec<SlotId> = self
            .write_queue
            .slots()
            .filter(|slot| pending.binary_search(slot).is_err())
            .collect();
        for slot in slots {
            if self.address(slot).is_some() {
                let items = self
                    .write_queue
                    .take(slot, self.config.options.session.batch);
                self.send_batch((slot, items, 1), out);
            }
        }
    }

    /// Removes registrations that are not delivered yet and were replaced or withdrawn since.
    ///
    /// A leader that compares learns the newer state. Once it has removed a tombstone, it would take the old registration for a
    /// new one.
    pub(super) fn drop_superseded(&mut self) {
        let publishers = &self.publishers;
        let is_current = |item: &BatchItem| is_current(publishers, item);
        self.write_queue.retain(is_current);
        self.retry_queue.retain(is_current);
        for call in self.calls.iter_mut() {
            if let PendingCall::Batch(_, items, _) = call {
                retain_items(items, is_current);
            }
        }
    }

    fn send_batch(
        &mut self,
        (slot, items, tries): (SlotId, Arc<[BatchItem]>, u32),
        out: &mut Outbox<SessionData>,
    ) {
        let Some((leader, address)) = self.address(slot) else {
            let call = self.calls.next_id();
            return self.on_batch_failed(call, (slot, items, tries), out);
        };
        let pending = PendingCall::Batch(slot, Arc::clone(&items), tries);
        let timeout = self.config.options.session.timeout;
        let call = self.calls.start(leader, pending, timeout, out);
        let process = self.me;
        out.send(
            leader,
            Message::Batch {
                call,
                process,
                address,
                items,
            },
        );
    }

    /// Handles a failed batch: queues it again for a number of attempts, then leaves it to the next comparison.
    pub(super) fn on_batch_failed(
        &mut self,
        call: CallId,
        (slot, items, tries): (SlotId, Arc<[BatchItem]>, u32),
        out: &mut Outbox<SessionData>,
    ) {
        out.note(Event::BatchFailed(slot));
        if items.is_empty() {
            return;
        }
        let options = &self.config.options.session;
        if tries > options.retries {
            out.note(Event::WriteDropped(slot, items.len()));
            return;
        }
        let failed = FailedBatch {
            slot,
            items,
            tries: tries + 1,
        };
        out.arm(Timer::Retry(call), options.backoff);
        if let Some(oldest) = self.retry_queue.push(call, failed) {
            out.note(Event::WriteDropped(oldest.slot, oldest.items.len()));
        }
    }

    /// Sends a failed batch again, to the slot's current leader.
    pub(super) fn retry_batch(&mut self, call: CallId, out: &mut Outbox<SessionData>) {
        let Some(FailedBatch {
            slot,
            mut items,
            tries,
        }) = self.retry_queue.take(call)
        else {
            return;
        };
        // The retry gets a newer call id than the batch that has replaced a registration.
        let rules = &self.config.options.rules;
        if rules.in_order && rules.tombstone_unknown {
            retain_items(&mut items, |item| is_current(&self.publishers, item));
        }
        if !items.is_empty() {
            self.send_batch((slot, items, tries), out);
        }
    }
}

/// Returns false for a registration that was replaced or withdrawn since.
fn is_current(publishers: &PublisherStore, item: &BatchItem) -> bool {
    match item {
        BatchItem::Put(one) if one.content.is_some() => {
            let newest = publishers.newest_stamp(one.id);
            newest.is_none_or(|newest| newest <= one.stamp)
        }
        BatchItem::Put(_) | BatchItem::ClientOff(_) => true,
    }
}
