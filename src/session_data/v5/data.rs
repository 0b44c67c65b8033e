//! Data server of version 5: acknowledges a change before it applies it, and computes ownership from its own list of
//! servers.

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::lossy_queue::LossyQueue;
use netsplit::process::{Config, Input};
use netsplit::{NodeId, Now, Outbox, Queue, SortedMap, SortedSet, StreamId, Time};

use super::super::SessionData;
use super::super::digest::{Digest, Sum};
use super::super::events::Event;
use super::super::heartbeat::Heartbeats;
use super::super::ids::{CallId, DATA, Epoch, ProcessId, Version};
use super::super::message::{ChangedServices, Datum, Message, SlotAddress, SlotStatus, Timer};
use super::super::pending_calls::PendingCalls;
use super::super::server_connections::DataServerConnections;
use super::consistent_hash::ConsistentHash;
use super::message::{Answer, Publisher, Unpublish, V5Message, V5Timer};
use super::replication::ListReports;
use super::store::Store;

/// Data server of version 5.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct V5Data {
    pub(in super::super) me: ProcessId,
    pub(in super::super) config: Arc<Config<SessionData>>,
    pub(in super::super) heartbeats: Heartbeats,
    /// Owners by the current list of servers, and by the previous one.
    pub(in super::super) ring: ConsistentHash,
    pub(super) previous_ring: ConsistentHash,
    /// Whether it accepts writes: all other data servers have reported the services that it owns now.
    pub accepts_writes: bool,
    /// Whether it accepts renewals and evicts connections that are not renewed.
    pub(super) accepts_renewals: bool,
    /// Registrations, also of services that it does not own.
    pub store: Store,
    /// Changes that are acknowledged and not applied yet.
    pub(super) events: Queue<QueuedChange>,
    /// Whether the timer to apply them is set.
    pub(super) merge_scheduled: bool,
    /// Client connections that were reported closed, with the time of the last report.
    pub(super) closed_connections: SortedMap<StreamId, u64>,
    /// Last renewal of each client connection, on the monotonic clock.
    pub leases: SortedMap<StreamId, Time>,
    /// Client connections of each session process.
    pub(super) connections_of: SortedMap<ProcessId, SortedSet<StreamId>>,
    pub(in super::super) connected: DataServerConnections,
    /// Session processes without a connection, and since when by the wall clock.
    pub(in super::super) disconnected: SortedMap<ProcessId, u64>,
    pub(super) calls: PendingCalls<PendingCall>,
    /// Services that the other owners have to be notified of.
    pub(super) changed_services: SortedSet<Key>,
    pub(super) reports: ListReports,
    /// Last version that was given out.
    pub(super) clock: u64,
}

/// Change that is acknowledged and not applied yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum QueuedChange {
    /// Registration.
    Publish(Publisher),
    /// Withdrawal.
    Unpublish(Unpublish),
    /// A closed client connection: ends its registrations as of this time.
    ConnectionClosed(StreamId, u64),
    /// All registrations of a client connection.
    Snapshot(StreamId, Arc<[Publisher]>),
}

/// Call of a data server that waits for a response.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum PendingCall {
    /// Notification of a session server, with the number of retries.
    Notification(Arc<[(Key, Version)]>, u32),
    /// Notification of another owner, with the number of retries.
    Newer(Arc<[(Key, Version)]>, u32),
    /// Fetch of the changes of a service since this version.
    Pull(Key, Version),
    /// Fetch of a service on behalf of a session server.
    Forward(NodeId, CallId),
}

impl V5Data {
    pub(in super::super) fn boot(
        config: &Arc<Config<SessionData>>,
        me: ProcessId,
        out: &mut Outbox<SessionData>,
    ) -> V5Data {
        let options = &config.options;
        let mut data = V5Data {
            me,
            config: Arc::clone(config),
            heartbeats: Heartbeats::new(me, config),
            ring: ConsistentHash::default(),
            previous_ring: ConsistentHash::default(),
            accepts_writes: false,
            accepts_renewals: false,
            store: Store::default(),
            events: Queue::new(match options.ring.events {
                0 => usize::MAX,
                capacity => capacity,
            }),
            merge_scheduled: false,
            closed_connections: SortedMap::new(),
            leases: SortedMap::new(),
            connections_of: SortedMap::new(),
            connected: DataServerConnections::default(),
            disconnected: SortedMap::new(),
            calls: PendingCalls::new(me.incarnation),
            changed_services: SortedSet::new(),
            reports: ListReports::default(),
            clock: 0,
        };
        data.heartbeats.send(0, options, out);
        out.arm(Timer::LeaseCheck, options.data.lease_check);
        data
    }

    pub(in super::super) fn step(
        &mut self,
        now: Now,
        input: Input<SessionData>,
        out: &mut Outbox<SessionData>,
    ) {
        match input {
            Input::Delivered(from, message) => self.on_message(now, from, message, out),
            Input::Fired(timer) => self.on_timer(now, timer, out),
            Input::Opened { stream, .. } => self.connected.on_opened(now, stream),
            Input::Arrived(stream, message) => self.on_keep_alive(now, stream, message, out),
            Input::Closed(stream, _) => self.on_closed(now, stream, out),
            Input::Quit => out.stop("was asked to quit"),
            // Keep-alives are few and small, so credit never runs out; and a data server writes nothing to disk.
            Input::Credit(..) | Input::Flushed(_) | Input::Failed(_) => {}
            Input::Resolved(_) | Input::Requested(..) => {}
        }
    }

    fn on_message(
        &mut self,
        now: Now,
        from: NodeId,
        message: Message,
        out: &mut Outbox<SessionData>,
    ) {
        match message {
            Message::V5(message) => self.on_v5_message(now, from, message, out),
            Message::Fetch {
                call,
                address,
                service,
            } => {
                self.on_fetch((from, call), address, service, out);
            }
            Message::Fetched(call, datum) => {
                if let Some(PendingCall::Forward(to, call)) = self.calls.complete(call, from, out) {
                    out.send(to, Message::Fetched(call, datum));
                }
            }
            Message::Scan { call, known, .. } => {
                let versions = self.on_scan(now, &known, out);
                out.send(from, Message::Scanned(call, versions));
            }
            Message::ChangedAck(call) => {
                self.calls.complete(call, from, out);
            }
            Message::HeartbeatAck {
                to,
                term,
                table,
                server_list,
            } if to == self.me.incarnation => {
                let updates = self.heartbeats.on_ack(term, table, server_list);
                self.on_updates(updates, out);
            }
            Message::Leader(leader) => self.heartbeats.on_leader(leader, &self.config.options, out),
            _ => {}
        }
    }

    fn on_v5_message(
        &mut self,
        now: Now,
        from: NodeId,
        message: V5Message,
        out: &mut Outbox<SessionData>,
    ) {
        match message {
            V5Message::Publish(call, process, publisher) => {
                let what = (process, publisher.connection);
                self.on_write(
                    now,
                    (call, from),
                    what,
                    QueuedChange::Publish(publisher),
                    out,
                );
            }
            V5Message::Unpublish(call, process, unpublish) => {
                let what = (process, unpublish.connection);
                self.on_write(
                    now,
                    (call, from),
                    what,
                    QueuedChange::Unpublish(unpublish),
                    out,
                );
            }
            V5Message::Snapshot {
                call,
                process,
                connection,
                publishers,
            } => {
                let change = QueuedChange::Snapshot(connection, publishers);
                self.on_write(now, (call, from), (process, connection), change, out);
            }
            V5Message::Renew {
                call,
                process,
                connection,
                sum,
            } => {
                let answer = self.on_renew(now, (process, connection), sum);
                out.send(from, Message::V5(V5Message::Answer(call, answer)));
            }
            V5Message::ClientOff {
                call,
                connection,
                time,
            } => {
                self.on_client_off(connection, time, out);
                out.send(from, Message::V5(V5Message::Answer(call, Answer::Done)));
            }
            _ => self.on_peer(from, message, out),
        }
    }

    fn on_timer(&mut self, now: Now, timer: Timer, out: &mut Outbox<SessionData>) {
        match timer {
            Timer::Heartbeat => self.heartbeats.send(0, &self.config.options, out),
            Timer::LeaseCheck => self.on_lease_check(now, out),
            Timer::CallTimeout(call) => self.on_timeout(call, out),
            Timer::V5(V5Timer::Merge) => self.merge(now, out),
            Timer::V5(V5Timer::ClientOff(connection)) => {
                if let Some(time) = self.closed_connections.remove(&connection) {
                    self.enqueue(QueuedChange::ConnectionClosed(connection, time), out);
                }
            }
            Timer::V5(V5Timer::Disconnect(process)) => self.on_disconnect(process, out),
            Timer::V5(V5Timer::NotifyOwners) => self.notify_owners(out),
            Timer::V5(V5Timer::Report(node)) => self.retry_report(node, out),
            Timer::V5(V5Timer::Enable) => self.accepts_renewals = true,
            Timer::V5(V5Timer::Sweep) => self.sweep(now, out),
            Timer::V5(V5Timer::Clean) => self.clean(out),
            _ => {}
        }
    }

    /// Handles a write of a session server. It is accepted whether or not this server owns the service, and acknowledged
    /// before it is applied, so a crash can lose it.
    fn on_write(
        &mut self,
        now: Now,
        (call, from): (CallId, NodeId),
        (process, connection): (ProcessId, StreamId),
        change: QueuedChange,
        out: &mut Outbox<SessionData>,
    ) {
        let answer = if self.accepts_writes {
            self.renew_lease(now, process, connection);
            self.enqueue(change, out);
            Answer::Done
        } else {
            Answer::NotReady
        };
        out.send(from, Message::V5(V5Message::Answer(call, answer)));
    }

    pub(super) fn enqueue(&mut self, change: QueuedChange, out: &mut Outbox<SessionData>) {
        // If the queue is full, the change is lost although it is acknowledged, as in the real system.
        let _ = self.events.push(change);
        if !self.merge_scheduled {
            self.merge_scheduled = true;
            out.arm(Timer::V5(V5Timer::Merge), self.config.options.ring.merge);
        }
    }

    /// Compares a session server's digest of a connection with the registrations that this server owns.
    fn on_renew(
        &mut self,
        now: Now,
        (process, connection): (ProcessId, StreamId),
        sum: Sum,
    ) -> Answer {
        if !self.accepts_writes || !self.accepts_renewals {
            return Answer::NotReady;
        }
        self.renew_lease(now, process, connection);
        let digest = Digest::Plain;
        let mut mine = Sum::default();
        for one in self.owned(connection) {
            mine.add(Sum::of(digest, one.id, one.stamp));
        }
        if mine == sum {
            Answer::Done
        } else {
            Answer::Differs
        }
    }

    pub(super) fn owns(&self, service: Key) -> bool {
        self.ring.owner(service) == Some(self.me.node)
    }

    /// Registrations of a connection under the services that this server owns first.
    pub(super) fn owned(&self, connection: StreamId) -> impl Iterator<Item = &Publisher> {
        let registrations = self.store.of_connection(connection);
        registrations.filter(|one| self.owns(one.id.service))
    }

    /// Notifies every connected session server of changed services.
    pub(super) fn notify(&mut self, changes: &[(Key, Version)], out: &mut Outbox<SessionData>) {
        let sessions = self.connected.servers();
        for changes in changes.chunks(self.config.options.data.notify_batch) {
            for to in &sessions {
                self.send_notification(*to, changes.into(), 0, out);
            }
        }
    }

    fn send_notification(
        &mut self,
        to: NodeId,
        changes: Arc<[(Key, Version)]>,
        tries: u32,
        out: &mut Outbox<SessionData>,
    ) {
        let interval = self.config.options.data.notify;
        let pending = PendingCall::Notification(Arc::clone(&changes), tries);
        let call = self.calls.start(to, pending, interval, out);
        out.send(to, Message::Changed(call, changes));
    }

    /// Handles a call that was not answered in time. A failed pull is repeated with the next change of its service.
    fn on_timeout(&mut self, call: CallId, out: &mut Outbox<SessionData>) {
        match self.calls.expire(call) {
            Some((to, PendingCall::Notification(changes, tries))) => {
                if tries < self.config.options.data.notice_retries {
                    self.send_notification(to, changes, tries + 1, out);
                } else {
                    out.note(Event::NotificationFailed(to));
                }
            }
            Some((to, PendingCall::Newer(changes, tries))) => {
                if tries < self.config.options.ring.copy_retries {
                    self.send_newer(to, changes, tries + 1, out);
                }
            }
            Some((_, PendingCall::Pull(..) | PendingCall::Forward(..))) | None => {}
        }
    }

    /// Returns the content of a service. Before this server accepts writes, it forwards the request to another owner.
    fn on_fetch(
        &mut self,
        (from, call): (NodeId, CallId),
        address: SlotAddress,
        service: Key,
        out: &mut Outbox<SessionData>,
    ) {
        if self.accepts_writes {
            let datum = Ok(self.datum(service));
            return out.send(from, Message::Fetched(call, datum));
        }
        let owners = self
            .ring
            .owners(service, self.config.options.ring.store_nodes);
        let other = owners.into_iter().find(|node| *node != self.me.node);
        let other = other.filter(|_| from.letter() != DATA);
        let Some(other) = other else {
            return out.send(from, Message::Fetched(call, Err(SlotStatus::Migrating)));
        };
        let timeout = self.config.options.data.timeout;
        let pending = PendingCall::Forward(from, call);
        let call = self.calls.start(other, pending, timeout, out);
        out.send(
            other,
            Message::Fetch {
                call,
                address,
                service,
            },
        );
    }

    fn datum(&self, service: Key) -> Arc<Datum> {
        let held = self.store.get(service);
        let publishers = || held.iter().flat_map(|held| held.publishers.values());
        let options = &self.config.options;
        let has_versions = options.rules.keep_newest_seen || options.preserves();
        let versions = publishers().map(|one| one.stamp.version);
        Arc::new(Datum {
            service,
            version: self.store.version(service),
            registered: publishers().map(|one| (one.id, one.value)).collect(),
            client_versions: if has_versions {
                versions.collect()
            } else {
                Vec::new()
            },
        })
    }

    /// Returns the services with a newer version than the known one. A service that is known in a newer version was shown by a
    /// former owner with changes that this one lacks, or with a clock that was ahead: its version is advanced beyond the known one.
    fn on_scan(
        &mut self,
        now: Now,
        known: &[(Key, Version)],
        out: &mut Outbox<SessionData>,
    ) -> Result<ChangedServices, SlotStatus> {
        if !self.accepts_writes {
            return Err(SlotStatus::Migrating);
        }
        let monotonic = self.config.options.rules.monotonic_versions;
        for (service, theirs) in known.iter().filter(|_| monotonic) {
            if *theirs > self.store.version(*service) && self.owns(*service) {
                self.advance_version(now, *service, *theirs, Vec::new(), out);
            }
        }
        let mine = known
            .iter()
            .map(|(key, its)| (*key, *its, self.store.version(*key)));
        let newer = mine.filter(|(_, its, mine)| mine > its);
        Ok(ChangedServices {
            versions: newer.map(|(key, _, mine)| (key, mine)).collect(),
            // Version 5 has no slots.
            slot_version: Version::default(),
        })
    }

    /// Epoch of the current list of servers.
    pub(super) fn list(&self) -> Epoch {
        self.heartbeats.server_list.epoch
    }

    pub(in super::super) fn queues(&mut self) -> Vec<(&'static str, &mut dyn LossyQueue)> {
        vec![("events", &mut self.events)]
    }

    pub(in super::super) fn gauges(&self) -> Vec<(&'static str, u64)> {
        let owned = self.store.iter().filter(|(service, _)| self.owns(*service));
        vec![
            ("owned", owned.count() as u64),
            ("registrations", self.store.len() as u64),
            ("leases", self.leases.len() as u64),
            ("events", self.events.len() as u64),
            ("connections", self.connected.len() as u64),
        ]
    }
}
