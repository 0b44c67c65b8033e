//! Session server: holds the registrations of its clients and sends changes to data servers.

pub(super) mod calls;
mod publish;
pub mod push;
mod table_wait;

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::lossy_queue::LossyQueue;
use netsplit::process::{Config, Input};
use netsplit::{NodeId, Now, Outbox, SortedMap, StreamId};

pub use self::calls::PendingCall;
use self::push::{SubscriptionServer, Subscriptions};
use self::table_wait::TableWait;
use super::SessionData;
use super::anti_entropy::respond::{
    DiffRequest, SessionSlot, SlotContents, diff, differing_services,
};
use super::digest::Sum;
use super::heartbeat::Heartbeats;
use super::ids::{CallId, Epoch, ProcessId, RegisterId, SlotId, Stamp};
use super::message::{BatchItem, Message, SlotAddress, SlotStatus, Timer};
use super::options::Options;
use super::pending_calls::PendingCalls;
use super::publisher_store::{PublisherStore, SlotPublishers};
use super::server_connections::SessionServerConnections;
use super::version_scan::VersionScan;
use super::write_queue::{RetryQueue, WriteQueue};

/// Session server of version 6.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Session {
    pub(super) me: ProcessId,
    pub(super) config: Arc<Config<SessionData>>,
    pub(super) heartbeats: Heartbeats,
    table_wait: TableWait,
    /// Registrations of the connected clients.
    pub publishers: PublisherStore,
    pub(super) connections: SessionServerConnections,
    /// For each slot, the highest leader epoch that compared it, and that leader.
    pub(super) compared: SortedMap<SlotId, (Epoch, NodeId)>,
    pub(super) write_queue: WriteQueue,
    pub(super) retry_queue: RetryQueue,
    pub(super) calls: PendingCalls<PendingCall>,
    pub(super) subscriptions: Subscriptions,
    /// Batch that the last step saw acknowledged, and by which data server. Invariants read it.
    pub(super) acknowledged: Option<(NodeId, Arc<[BatchItem]>)>,
    /// Comparison that the last step answered. Invariants read it.
    pub(super) answered: Option<AnsweredComparison>,
}

/// Comparison of a data server with a session server.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum AnsweredComparison {
    /// Of all slots that the data server serves.
    All,
    /// Of one slot, by its leader in this leader epoch.
    Slot(SlotId, Epoch),
}

impl SubscriptionServer for Session {
    fn parts(&mut self) -> (&mut Subscriptions, &mut PendingCalls<PendingCall>, &Options) {
        (
            &mut self.subscriptions,
            &mut self.calls,
            &self.config.options,
        )
    }

    fn serves(&self, service: Key) -> Option<(NodeId, SlotAddress)> {
        self.address(self.publishers.slot(service))
    }
}

impl Session {
    pub(super) fn boot(
        config: &Arc<Config<SessionData>>,
        me: ProcessId,
        out: &mut Outbox<SessionData>,
    ) -> Session {
        let options = &config.options;
        let mut session = Session {
            me,
            config: Arc::clone(config),
            heartbeats: Heartbeats::new(me, config),
            table_wait: TableWait::begin(&config.options, out),
            publishers: PublisherStore::new(options.rules.digest, options.slots),
            connections: SessionServerConnections::default(),
            compared: SortedMap::new(),
            write_queue: WriteQueue::new(options.session.write_queue),
            retry_queue: RetryQueue::new(options.session.retry_queue),
            calls: PendingCalls::new(me.incarnation),
            subscriptions: Subscriptions::new(options.slots, options.session.pushes),
            acknowledged: None,
            answered: None,
        };
        session.heartbeats.send(0, options, out);
        out.arm(Timer::Scan, options.session.scan);
        out.arm(Timer::Sweep, options.session.sweep);
        session
    }

    pub(super) fn step(
        &mut self,
        now: Now,
        input: Input<SessionData>,
        out: &mut Outbox<SessionData>,
    ) {
        self.acknowledged = None;
        self.answered = None;
        self.subscriptions.last_fetched = None;
        match input {
            Input::Delivered(from, message) => self.on_message(now, from, message, out),
            Input::Fired(timer) => self.on_timer(now, timer, out),
            Input::Opened { stream, .. } => {
                self.connections
                    .on_opened(now, (self.me, stream), &self.config.options, out);
            }
            Input::Arrived(stream, message) => {
                let (publishers, options) = (&self.publishers, &self.config.options);
                self.connections
                    .on_keep_alive(now, (stream, &message), publishers, options, out);
            }
            Input::Closed(stream, _) => self.on_closed(now, stream, out),
            Input::Quit => self.on_quit(out),
            // Keep-alives are few and small, so credit never runs out; and a session server writes nothing to disk.
            Input::Credit(..) | Input::Flushed(_) | Input::Failed(_) => {}
            Input::Resolved(_) | Input::Requested(..) => {}
        }
    }

    /// Leaves the list and stops. Clients connect to other session servers as soon as their connections close.
    fn on_quit(&mut self, out: &mut Outbox<SessionData>) {
        let options = &self.config.options;
        if options.meta.graceful_shutdown {
            self.heartbeats.is_stopping = true;
            self.heartbeats.send(0, options, out);
        }
        out.stop("was asked to quit");
    }

    fn on_message(
        &mut self,
        now: Now,
        from: NodeId,
        message: Message,
        out: &mut Outbox<SessionData>,
    ) {
        match message {
            Message::Register {
                connection,
                incarnation,
                requests,
            } => self.on_register(now, (from, incarnation), connection, &requests, out),
            Message::PushAck(call) => self.on_push_ack(call, from, out),
            Message::BatchAck(call, status) => self.on_batch_ack(call, from, status, out),
            Message::Fetched(call, datum) => self.on_fetched(call, from, datum, out),
            Message::Scanned(call, others) => self.on_scanned(call, from, others, out),
            Message::NewerSlots(call, slot_versions) => {
                self.on_newer_slots(call, from, &slot_versions, out)
            }
            Message::Changed(call, changes) => {
                out.send(from, Message::ChangedAck(call));
                for (service, version) in changes.iter() {
                    self.on_version(*service, *version, out);
                }
            }
            Message::HeartbeatAck {
                to,
                term,
                table,
                server_list,
            } if to == self.me.incarnation => {
                // The table that a meta leader recovers in its warm-up may be older than that of the former incarnation.
                let is_first =
                    self.config.options.rules.fence && self.heartbeats.table.slots.is_empty();
                let table = table.filter(|table| !is_first || table.epoch.term == term);
                let updates = self.heartbeats.on_ack(term, table, server_list);
                if self.heartbeats.table.slots.is_empty() {
                    self.table_wait.prolong(term, &self.config.options, out);
                } else {
                    self.table_wait = TableWait::Ended;
                }
                if updates.server_list {
                    let data = &self.heartbeats.server_list.data;
                    self.connections
                        .data
                        .on_list(data, &self.config.options.client, out);
                }
                if updates.table {
                    self.send_batches(out);
                }
            }
            Message::Leader(leader) => self.heartbeats.on_leader(leader, &self.config.options, out),
            Message::TableChanged(epoch) if epoch > self.heartbeats.table.epoch => {
                self.heartbeats.send(0, &self.config.options, out);
            }
            _ => self.on_comparison_request(from, message, out),
        }
    }

    /// Handles a comparison request of a data server.
    fn on_comparison_request(
        &mut self,
        from: NodeId,
        message: Message,
        out: &mut Outbox<SessionData>,
    ) {
        let is_accepted = self.accepts_request(from, &message);
        if self.config.options.rules.in_order {
            self.drop_superseded();
        }
        let (me, publishers, last) = (self.me, &self.publishers, self.calls.last_id());
        match message {
            Message::Digests { call, .. } | Message::Summaries { call, .. } if !is_accepted => {
                out.send(from, Message::NotLeader(call));
            }
            Message::Compare { call, slots, sum } => {
                self.answered = Some(AnsweredComparison::All);
                let sums = self.differing_slots(from, &slots, sum).into();
                out.send(
                    from,
                    Message::Compared {
                        call,
                        process: me,
                        last,
                        sums,
                    },
                );
            }
            Message::Digests {
                call,
                slot,
                leader_epoch,
                with_tombstones,
                service_sums,
            } => {
                self.answered = Some(AnsweredComparison::Slot(slot, leader_epoch));
                let mine = SessionSlot {
                    me,
                    publishers,
                    slot,
                }
                .sums();
                let services = differing_services(&mine, &service_sums);
                let gone = publishers.tombstones(slot).filter(|_| with_tombstones);
                out.send(
                    from,
                    Message::Differing {
                        call,
                        process: me,
                        last,
                        services: services.into(),
                        tombstones: gone.collect(),
                    },
                );
            }
            Message::Summaries {
                call,
                slot,
                services,
                after,
                up_to,
                known,
                with_tombstones,
            } => {
                let request = DiffRequest {
                    services: &services,
                    after,
                    up_to,
                    known: &known,
                };
                self.send_publishers(from, (call, slot), &request, with_tombstones, out);
            }
            Message::Outdated { process, items } if process == me => self.remove_outdated(&items),
            _ => {}
        }
    }

    /// Sends the publishers of a slot that differ from those of a data server.
    fn send_publishers(
        &self,
        from: NodeId,
        (call, slot): (CallId, SlotId),
        request: &DiffRequest<'_>,
        with_tombstones: bool,
        out: &mut Outbox<SessionData>,
    ) {
        let most = self.config.options.data.reply_batch;
        let (me, publishers) = (self.me, &self.publishers);
        let mine = SessionSlot {
            me,
            publishers,
            slot,
        };
        let diff = diff(&mine, request, most);
        let is_compared = |(id, _): &(RegisterId, Stamp)| {
            request.services.binary_search(&id.service).is_ok()
                && request.after < Some(*id)
                && diff.more.or(request.up_to).is_none_or(|last| *id <= last)
        };
        let tombstones =
            with_tombstones.then(|| publishers.tombstones(slot).filter(is_compared).collect());
        out.send(
            from,
            Message::Publishers {
                call,
                process: me,
                last: self.calls.last_id(),
                updated: diff.updated.into(),
                removed: diff.removed.into(),
                tombstones: tombstones.unwrap_or_default(),
                more: diff.more,
            },
        );
    }

    /// Whether this server answers a comparison request of `from`.
    fn accepts_request(&mut self, from: NodeId, message: &Message) -> bool {
        match message {
            Message::Digests {
                slot, leader_epoch, ..
            } => self.accept_leader(from, *slot, *leader_epoch),
            Message::Summaries { slot, .. } => self.may_compare(from, *slot),
            _ => true,
        }
    }

    /// Digests of the slots that `from` may compare; empty if they add up to `sum`.
    fn differing_slots(&self, from: NodeId, slots: &[SlotId], sum: Sum) -> Vec<(SlotId, Sum)> {
        let digest = |slot: SlotId| self.publishers.in_slot(slot).map(SlotPublishers::sum);
        let slots = slots.iter().filter(|slot| self.may_compare(from, **slot));
        let sums = slots.map(|slot| (*slot, digest(*slot).unwrap_or_default()));
        let sums: Vec<(SlotId, Sum)> = sums.collect();
        let mut all = Sum::default();
        sums.iter().for_each(|(_, sum)| all.add(*sum));
        if all == sum { Vec::new() } else { sums }
    }

    /// Removes registrations of which newer ones exist: their clients are connected elsewhere.
    fn remove_outdated(&mut self, items: &[(RegisterId, Stamp)]) {
        for (id, stamp) in items {
            if self
                .publishers
                .get(*id)
                .is_some_and(|entry| entry.stamp == *stamp)
            {
                self.publishers.remove(*id, None);
            }
        }
    }

    fn on_timer(&mut self, now: Now, timer: Timer, out: &mut Outbox<SessionData>) {
        let options = Arc::clone(&self.config);
        let options = &options.options;
        match timer {
            Timer::TableWait => self.table_wait = TableWait::Ended,
            Timer::Heartbeat => self.heartbeats.send(0, options, out),
            Timer::Sweep => self.sweep(now, out),
            Timer::Scan => self.scan(out),
            Timer::CallTimeout(call) => {
                if !self.extend_call(now, call, out) {
                    self.on_timeout(call, out);
                }
            }
            Timer::Retry(call) => self.retry_batch(call, out),
            Timer::Fetch(service) => self.fetch(service, out),
            Timer::Push => self.push_all(out),
            _ => self.connections.data.on_timer(timer, &options.client, out),
        }
    }

    fn on_closed(&mut self, now: Now, stream: StreamId, out: &mut Outbox<SessionData>) {
        let options = &self.config.options.client;
        if !self.connections.data.on_closed(stream, options, out) {
            self.client_off(now, stream, out);
        }
    }

    /// Closes client connections that were silent for too long, and removes old tombstones.
    fn sweep(&mut self, now: Now, out: &mut Outbox<SessionData>) {
        let options = &self.config.options.session;
        out.arm(Timer::Sweep, options.sweep);
        self.publishers.compact(now.mono, options.tombstones);
        for stream in self.connections.silent_clients(now, &self.config.options) {
            out.close(stream);
            self.client_off(now, stream, out);
        }
    }

    /// Extends a fetch, push or batch over a slow link. Such a batch holds up later changes of its slot. Scans are periodic.
    fn extend_call(&mut self, now: Now, call: CallId, out: &mut Outbox<SessionData>) -> bool {
        let options = &self.config.options;
        let (timeout, longest) = match self.calls.get(call) {
            Some(PendingCall::Fetch(_)) => (options.session.timeout, None),
            Some(PendingCall::Push(..)) => (options.session.push_timeout, None),
            // Its last retry must not outlive the tombstones.
            Some(PendingCall::Batch(..)) => {
                let tries = u64::from(options.session.retries) + 1;
                (
                    options.session.timeout,
                    Some(options.data.tombstones / (tries + 1)),
                )
            }
            _ => return false,
        };
        options.rules.wait_for_slow_replies
            && self.calls.extend(now.mono, call, timeout, longest, out)
    }

    /// Handles a call that was not answered in time. Changes that waited for a batch are sent, while the batch waits for its retry.
    fn on_timeout(&mut self, call: CallId, out: &mut Outbox<SessionData>) {
        match self.calls.expire(call) {
            Some((_, PendingCall::Batch(slot, items, tries))) => {
                self.on_batch_failed(call, (slot, items, tries), out);
                self.send_batches(out);
            }
            Some((_, PendingCall::Fetch(service))) => self.schedule_fetch(service, out),
            Some((_, PendingCall::Push(waiting, _))) => self.retry_push(waiting, out),
            Some((_, PendingCall::Scan(_) | PendingCall::SlotVersions | PendingCall::V5(_)))
            | None => {}
        }
    }

    fn on_batch_ack(
        &mut self,
        call: CallId,
        from: NodeId,
        status: SlotStatus,
        out: &mut Outbox<SessionData>,
    ) {
        let Some(PendingCall::Batch(slot, items, tries)) = self.calls.complete(call, from, out)
        else {
            return;
        };
        match status {
            SlotStatus::Accept | SlotStatus::Migrating => self.acknowledged = Some((from, items)),
            SlotStatus::Moved | SlotStatus::MisMatch => {
                self.on_batch_failed(call, (slot, items, tries), out)
            }
        }
        self.send_batches(out);
    }

    pub(super) fn queues(&mut self) -> Vec<(&'static str, &mut dyn LossyQueue)> {
        vec![
            ("writes", &mut self.write_queue),
            ("retries", &mut self.retry_queue),
            ("pushes", &mut self.subscriptions.queue),
        ]
    }

    pub(super) fn gauges(&self) -> Vec<(&'static str, u64)> {
        let (live, gone) = self.publishers.len();
        let subscribed = self.subscriptions.services.iter();
        let subscribed = subscribed.map(|(_, service)| service.subscribers.len() as u64);
        vec![
            ("clients", self.connections.clients.len() as u64),
            ("registrations", live as u64),
            ("subscriptions", subscribed.sum()),
            ("tombstones", gone as u64),
            ("writes", self.write_queue.waiting() as u64),
            ("retries", self.retry_queue.waiting() as u64),
            ("calls", self.calls.len() as u64),
        ]
    }
}
