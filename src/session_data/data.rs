//! Data server: leads some slots, follows others, and notifies session servers of changes in the slots that it leads.

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::lossy_queue::LossyQueue;
use netsplit::process::{Config, Input};
use netsplit::{Incarnation, NodeId, Now, Outbox, SortedMap, Time};

use super::SessionData;
use super::anti_entropy::request::PendingComparison;
use super::change_notifier::{Notification, NotifyQueue};
use super::heartbeat::Heartbeats;
use super::ids::{CallId, ProcessId, RegisterId, SlotId, Stamp};
use super::message::{BatchItem, Datum, Message, SlotAddress, SlotStatus, Timer};
use super::pending_calls::PendingCalls;
use super::server_connections::DataServerConnections;
use super::slot_state::SlotReplica;
use super::store::{PutResult, Registration};

/// Data server of version 6.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Data {
    pub(super) me: ProcessId,
    pub(super) config: Arc<Config<SessionData>>,
    pub(super) heartbeats: Heartbeats,
    /// Replicas of slots.
    pub slots: SortedMap<SlotId, SlotReplica>,
    /// Pending comparisons.
    pub(super) calls: PendingCalls<PendingComparison>,
    /// When the last comparison of all slots with each session server began.
    pub(super) compared: SortedMap<NodeId, Time>,
    pub(super) connected: DataServerConnections,
    /// Last sign of life of each session process.
    pub(super) leases: SortedMap<ProcessId, Time>,
    /// Last call of each session process at the last comparison of all slots.
    pub(super) last_calls: SortedMap<ProcessId, CallId>,
    /// First process of each session server that has proved to be alive since this server's start: it has opened a connection, or
    /// responded to a comparison.
    first_alive: SortedMap<NodeId, Incarnation>,
    pub(super) notify_queue: NotifyQueue,
    pub(super) notifications: SortedMap<CallId, Notification>,
    /// Milliseconds of the last version that came from the wall clock.
    pub(super) clock: u64,
    /// Registrations that the last step changed. Invariants read it.
    pub(super) changed: Vec<ChangedRegistration>,
    /// Slots that the last step started to serve. Invariants read it.
    pub(super) started_serving: Vec<SlotId>,
    /// Number of registrations in the last step's comparison request and response. Invariants read it.
    pub(super) batch_sizes: (usize, usize),
    /// Batch that the last step applied: its slot, the session process and the call. Invariants read it.
    pub(super) applied: Option<(SlotId, ProcessId, CallId)>,
    /// Notifications that the last step sent. Invariants read it.
    pub(super) notified: Vec<CallId>,
}

/// Registration whose stored state has changed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct ChangedRegistration {
    /// Id of the registration.
    pub id: RegisterId,
    /// Cause of the change.
    pub cause: ChangeCause,
}

/// Cause of a change in a store.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum ChangeCause {
    /// A batch of a session server.
    Batch,
    /// A closed client connection that held the registration in this state. Reported even if nothing was stored.
    ClientOff(Stamp),
    /// A comparison with this process.
    Comparison(ProcessId),
    /// The lease of the owning session process expired.
    Lease,
    /// An old tombstone was removed.
    Compaction,
}

impl Data {
    pub(super) fn boot(
        config: &Arc<Config<SessionData>>,
        me: ProcessId,
        out: &mut Outbox<SessionData>,
    ) -> Data {
        let options = &config.options;
        let mut data = Data {
            me,
            config: Arc::clone(config),
            heartbeats: Heartbeats::new(me, config),
            slots: SortedMap::new(),
            calls: PendingCalls::new(me.incarnation),
            compared: SortedMap::new(),
            connected: DataServerConnections::default(),
            leases: SortedMap::new(),
            last_calls: SortedMap::new(),
            first_alive: SortedMap::new(),
            notify_queue: NotifyQueue::new(options.data.notify_queue),
            notifications: SortedMap::new(),
            clock: 0,
            changed: Vec::new(),
            started_serving: Vec::new(),
            batch_sizes: (0, 0),
            applied: None,
            notified: Vec::new(),
        };
        data.heartbeats.send(0, options, out);
        out.arm(Timer::Tick, options.data.tick);
        out.arm(Timer::LeaseCheck, options.data.lease_check);
        data
    }

    pub(super) fn step(
        &mut self,
        now: Now,
        input: Input<SessionData>,
        out: &mut Outbox<SessionData>,
    ) {
        self.changed.clear();
        self.started_serving.clear();
        self.batch_sizes = (0, 0);
        self.applied = None;
        self.notified.clear();
        match input {
            Input::Delivered(from, message) => self.on_message(now, from, message, out),
            Input::Fired(timer) => self.on_timer(now, timer, out),
            Input::Opened { stream, .. } => self.connected.on_opened(now, stream),
            Input::Arrived(stream, message) => {
                if self.connected.on_keep_alive(now, stream, &message, out)
                    && let Message::Hello(sender) = message
                {
                    self.record_alive(sender);
                }
            }
            Input::Closed(stream, _) => {
                self.connected.remove(stream);
            }
            Input::Quit => self.on_quit(out),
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
            Message::Batch {
                call,
                process,
                address,
                items,
            } => {
                self.leases.insert(process, now.mono);
                let status = self.on_batch(now, (process, call), address, &items, out);
                out.send(from, Message::BatchAck(call, status));
            }
            Message::Fetch {
                call,
                address,
                service,
            } => {
                let datum = self.on_fetch(now, address, service, out);
                out.send(from, Message::Fetched(call, datum));
            }
            Message::Scan {
                call,
                address,
                known,
            } => {
                let versions = self.on_scan(now, address, &known, out);
                out.send(from, Message::Scanned(call, versions));
            }
            Message::SlotVersions { call, slots, sum } => {
                let versions = self.newer_slots(&slots, sum);
                out.send(from, Message::NewerSlots(call, versions));
            }
            Message::ChangedAck(call) => self.on_changed_ack(call, out),
            Message::HeartbeatAck {
                to,
                term,
                table,
                server_list,
            } if to == self.me.incarnation => {
                let updates = self.heartbeats.on_ack(term, table, server_list);
                if updates.table {
                    self.on_table(now, out);
                }
                if updates.table || updates.server_list {
                    self.start_due_comparisons(now, out);
                    self.serve_compared_slots(now, out);
                }
                self.stop_without_slots(out);
            }
            Message::Leader(leader) => self.heartbeats.on_leader(leader, &self.config.options, out),
            Message::TableChanged(epoch) if epoch > self.heartbeats.table.epoch => {
                self.send_heartbeat(out)
            }
            _ => self.on_comparison(now, from, message, out),
        }
    }

    fn on_timer(&mut self, now: Now, timer: Timer, out: &mut Outbox<SessionData>) {
        match timer {
            Timer::Heartbeat => self.send_heartbeat(out),
            Timer::Tick => {
                out.arm(Timer::Tick, self.config.options.data.tick);
                self.start_due_comparisons(now, out);
                self.serve_compared_slots(now, out);
            }
            Timer::LeaseCheck => self.on_lease_check(now, out),
            Timer::ShutdownTimeout => out.stop("was asked to quit, and still holds slots"),
            Timer::Notify => self.notify(out),
            Timer::Retry(call) => self.retry_notification(call, out),
            Timer::CallTimeout(call) => {
                let options = &self.config.options;
                // An older reply could undo a withdrawal whose tombstone has expired.
                let longest = Some(options.data.tombstones);
                let is_extended = options.rules.wait_for_slow_replies
                    && self
                        .calls
                        .extend(now.mono, call, options.data.timeout, longest, out);
                if !is_extended && let Some((from, pending)) = self.calls.expire(call) {
                    self.comparison_failed(from, &pending);
                }
            }
            _ => {}
        }
    }

    /// Asks the meta leader to give this server's slots to others, which takes a moment, and serves them until then.
    fn on_quit(&mut self, out: &mut Outbox<SessionData>) {
        let options = &self.config.options.meta;
        if !options.graceful_shutdown {
            return out.stop("was asked to quit");
        }
        out.arm(Timer::ShutdownTimeout, options.shutdown_wait);
        self.heartbeats.is_stopping = true;
        self.send_heartbeat(out);
        self.stop_without_slots(out);
    }

    /// Stops if it was asked to, and others hold its slots.
    fn stop_without_slots(&self, out: &mut Outbox<SessionData>) {
        if self.heartbeats.is_stopping && self.slots.is_empty() {
            out.stop("was asked to quit");
        }
    }

    fn send_heartbeat(&mut self, out: &mut Outbox<SessionData>) {
        let is_migrating = |replica: &&SlotReplica| replica.leads() && !replica.serves();
        let migrating = self.slots.values().filter(is_migrating).count();
        self.heartbeats
            .send(migrating as u32, &self.config.options, out);
    }

    /// Records that a session process has been alive since this server's start.
    pub(super) fn record_alive(&mut self, process: ProcessId) {
        self.first_alive
            .entry(process.node)
            .or_insert(process.incarnation);
    }

    /// Whether a session process may have sent batches before this server restarted. Their leader epoch is still valid, and only a
    /// comparison tells them from new ones. The real system loses such batches with their connection.
    ///
    /// Without periodic comparisons a process may never be compared, so a sign of life has to be enough.
    fn may_predate_restart(&self, process: ProcessId) -> bool {
        let is_compared = self.config.options.rules.compare_sessions;
        let predates = |first: &Incarnation| match is_compared {
            true => process.incarnation <= *first,
            false => process.incarnation < *first,
        };
        self.me.incarnation > Incarnation(0)
            && self.first_alive.get(&process.node).is_none_or(predates)
    }

    /// Applies a batch in order, before it is acknowledged. A leader accepts batches whether or not it serves reads yet.
    fn on_batch(
        &mut self,
        now: Now,
        (process, call): (ProcessId, CallId),
        address: SlotAddress,
        items: &[BatchItem],
        out: &mut Outbox<SessionData>,
    ) -> SlotStatus {
        let status = self.slot_status(address);
        if matches!(status, SlotStatus::Moved | SlotStatus::MisMatch) {
            return status;
        }
        let may_predate_restart = self.may_predate_restart(process);
        if let Some(replica) = self.slots.get_mut(&address.slot) {
            let last = replica
                .batches
                .get(&process)
                .max(self.last_calls.get(&process));
            let may_be_late = last.map_or(may_predate_restart, |last| call < *last);
            if may_be_late && self.config.options.rules.in_order {
                // The session server has sent these changes again since, or will, or its first comparison brings them.
                return SlotStatus::MisMatch;
            }
            replica.record_calls(process, call);
            self.applied = Some((address.slot, process, call));
        }
        for item in items {
            match item {
                BatchItem::Put(registration) => {
                    self.put(now, (address.slot, ChangeCause::Batch), registration, out);
                }
                BatchItem::ClientOff(gone) => {
                    for (id, stamp) in gone.iter() {
                        self.client_off(now, address.slot, (process, *id), *stamp, out);
                    }
                }
            }
        }
        status
    }

    /// Stores a registration and reports the change.
    pub(super) fn put(
        &mut self,
        now: Now,
        (slot, cause): (SlotId, ChangeCause),
        registration: &Registration,
        out: &mut Outbox<SessionData>,
    ) -> PutResult {
        let Some(replica) = self.slots.get_mut(&slot) else {
            return PutResult::Stale;
        };
        let put = replica.store.put(registration, now.mono);
        if matches!(put, PutResult::VisibleChange | PutResult::HiddenChange) {
            let id = registration.id;
            self.changed.push(ChangedRegistration { id, cause });
        }
        if put == PutResult::VisibleChange {
            self.on_visible_change(now, slot, registration.id.service, out);
        }
        put
    }

    /// Removes a registration of a closed client connection. The tombstone is set even for an unknown registration, which
    /// may still arrive.
    fn client_off(
        &mut self,
        now: Now,
        slot: SlotId,
        (process, id): (ProcessId, RegisterId),
        stamp: Stamp,
        out: &mut Outbox<SessionData>,
    ) {
        let replica = self.slots.get(&slot);
        let is_known = replica.is_some_and(|replica| replica.store.get(id).is_some());
        if is_known || self.config.options.rules.tombstone_unknown {
            let gone = Registration {
                id,
                content: None,
                stamp: stamp.tombstone(),
                owner: process,
            };
            self.put(now, (slot, ChangeCause::Batch), &gone, out);
        }
        let cause = ChangeCause::ClientOff(stamp);
        self.changed.push(ChangedRegistration { id, cause });
    }

    /// Returns the content of a service, if this server serves it.
    fn on_fetch(
        &mut self,
        now: Now,
        address: SlotAddress,
        service: Key,
        out: &mut Outbox<SessionData>,
    ) -> Result<Arc<Datum>, SlotStatus> {
        match self.slot_status(address) {
            SlotStatus::Accept => {}
            refused => return Err(refused),
        }
        let version = self.version(now, address.slot, service, out);
        let group = self
            .slots
            .get(&address.slot)
            .and_then(|replica| replica.store.group(service));
        let registered = group.map(|group| {
            let live = group.live();
            live.filter_map(|one| Some((one.id, one.content?)))
                .collect()
        });
        let versions = group.filter(|_| self.config.options.preserves());
        let versions = versions.map(|group| group.live().map(|one| one.stamp.version).collect());
        Ok(Arc::new(Datum {
            service,
            version,
            registered: registered.unwrap_or_default(),
            client_versions: versions.unwrap_or_default(),
        }))
    }

    pub(super) fn queues(&mut self) -> Vec<(&'static str, &mut dyn LossyQueue)> {
        vec![("changes", &mut self.notify_queue)]
    }

    pub(super) fn gauges(&self) -> Vec<(&'static str, u64)> {
        let held = self.slots.values().map(|replica| replica.store.len());
        let (live, gone) = held.fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
        let led = self.slots.values().filter(|replica| replica.leads());
        let served = self.slots.values().filter(|replica| replica.serves());
        vec![
            ("led", led.count() as u64),
            ("served", served.count() as u64),
            ("registrations", live as u64),
            ("tombstones", gone as u64),
            ("connections", self.connected.len() as u64),
        ]
    }
}
