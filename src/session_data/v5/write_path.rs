//! Write path of a session server of version 5: each write is sent at once, retried twice and then dropped. Periodic
//! renewals detect dropped writes.

use netsplit::kv::Value;
use netsplit::{NodeId, Now, Outbox, Queue, SortedMap, SortedSet, Span, SpanRange, StreamId, Time};

use super::super::SessionData;
use super::super::digest::{Digest, Sum};
use super::super::events::Event;
use super::super::ids::{CallId, RegisterId, Stamp};
use super::super::message::{Message, Timer};
use super::super::publisher_store::Entry;
use super::super::session::calls::PendingCall;
pub use super::super::session::calls::{Write, WriteTask};
use super::super::session::push::SubscriptionServer;
use super::message::{Answer, Publisher, Unpublish, V5Message, V5Timer};
use super::session::V5Session;

/// Writes of one client connection (SOFARegistry's `WriteDataAcceptor`).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct WriteAcceptor {
    /// Monotonic time of the last write to each data server.
    last_write: SortedMap<NodeId, Time>,
    /// Data servers with a pending snapshot.
    snapshots: SortedSet<NodeId>,
    /// Writes that wait until the snapshot is complete.
    queue: Queue<Write>,
}

impl WriteAcceptor {
    pub(super) fn new(capacity: usize) -> WriteAcceptor {
        WriteAcceptor {
            last_write: SortedMap::new(),
            snapshots: SortedSet::new(),
            queue: Queue::new(capacity),
        }
    }

    /// Whether writes wait for a snapshot, or would. Convergence checks read it.
    pub(in super::super) fn is_blocked(&self) -> bool {
        !self.snapshots.is_empty()
    }

    /// Whether a recent write to a data server may not have been applied yet.
    fn recently_written(&self, now: Now, node: NodeId, silence: Span) -> bool {
        let last = self.last_write.get(&node);
        last.is_some_and(|last| now.mono.since(*last) < silence)
    }
}

impl V5Session {
    /// Stores a change and sends it to the first owner, unless a newer one is stored.
    pub(super) fn change(
        &mut self,
        now: Now,
        connection: StreamId,
        (id, version, value): (RegisterId, u64, Option<Value>),
        out: &mut Outbox<SessionData>,
    ) {
        let held = self.publishers.get(id);
        if held.is_some_and(|held| held.stamp.version > version) {
            out.note(Event::Conflict(id));
            return;
        }
        let is_same = |held: &Entry| (held.stamp.version, held.connection) == (version, connection);
        if value.is_some() && held.is_some_and(is_same) {
            return;
        }
        let time = now.wall.as_nanos();
        self.publishers.remove(id, None);
        let write = match value {
            Some(value) => {
                let stamp = Stamp {
                    version,
                    connection: 0,
                    time,
                };
                let entry = Entry {
                    value,
                    stamp,
                    connection,
                };
                self.publishers.put(id, entry);
                Write::Publish(Publisher {
                    id,
                    value,
                    stamp,
                    connection,
                })
            }
            None => Write::Unpublish(Unpublish {
                id,
                time,
                connection,
            }),
        };
        self.send_or_queue(now, connection, write, out);
    }

    /// Sends a write, or queues it while a snapshot of the connection is pending.
    fn send_or_queue(
        &mut self,
        now: Now,
        connection: StreamId,
        write: Write,
        out: &mut Outbox<SessionData>,
    ) {
        let owner = self.target(write);
        let Some(acceptor) = self.acceptors.get_mut(&connection) else {
            return;
        };
        if let Some(owner) = owner {
            acceptor.last_write.insert(owner, now.mono);
        }
        if acceptor.snapshots.is_empty() {
            self.start_write(now, write, out);
        } else if acceptor.queue.push(write).is_err()
            && let Some(owner) = owner
        {
            out.note(Event::V5WriteDropped(owner));
        }
    }

    /// Data server that a write is for, by the current list.
    fn target(&self, write: Write) -> Option<NodeId> {
        match write {
            Write::Publish(publisher) => self.ring.owner(publisher.id.service),
            Write::Unpublish(unpublish) => self.ring.owner(unpublish.id.service),
            Write::ClientOff(_, node) | Write::Renew(_, node) | Write::Snapshot(_, node) => {
                Some(node)
            }
        }
    }

    pub(super) fn start_write(&mut self, now: Now, write: Write, out: &mut Outbox<SessionData>) {
        let task = WriteTask { write, tries: 0 };
        self.send_write(now, task, out);
    }

    /// Sends a write if the data server is connected.
    pub(super) fn send_write(
        &mut self,
        now: Now,
        mut task: WriteTask,
        out: &mut Outbox<SessionData>,
    ) {
        task.tries += 1;
        let target = self.target(task.write);
        let is_up = |node: &NodeId| self.connections.data.is_up(*node);
        let Some(node) = target.filter(is_up) else {
            return self.retry_or_drop(now, task, out);
        };
        let timeout = self.config.options.session.timeout;
        let write = task.write;
        let call = self.calls.start(node, PendingCall::V5(task), timeout, out);
        let process = self.me;
        let message = match write {
            Write::Publish(publisher) => V5Message::Publish(call, process, publisher),
            Write::Unpublish(unpublish) => V5Message::Unpublish(call, process, unpublish),
            Write::ClientOff(connection, _) => V5Message::ClientOff {
                call,
                connection,
                time: now.wall.as_nanos(),
            },
            Write::Renew(connection, node) => V5Message::Renew {
                call,
                process,
                connection,
                sum: self.sum(connection, node),
            },
            Write::Snapshot(connection, node) => V5Message::Snapshot {
                call,
                process,
                connection,
                publishers: self.owned(connection, node).collect(),
            },
        };
        out.send(node, Message::V5(message));
    }

    /// Registrations of a connection whose first owner is this data server.
    fn owned(&self, connection: StreamId, node: NodeId) -> impl Iterator<Item = Publisher> {
        let registrations = self.publishers.of_connection(connection);
        let of = move |(id, entry): (RegisterId, &Entry)| Publisher {
            id,
            value: entry.value,
            stamp: entry.stamp,
            connection,
        };
        registrations
            .filter(move |(id, _)| self.ring.owner(id.service) == Some(node))
            .map(of)
    }

    fn sum(&self, connection: StreamId, node: NodeId) -> Sum {
        let digest = Digest::Plain;
        let mut sum = Sum::default();
        for one in self.owned(connection, node) {
            sum.add(Sum::of(digest, one.id, one.stamp));
        }
        sum
    }

    /// Schedules the next attempt of a write that has just failed, or drops it after the last one.
    fn retry_or_drop(&mut self, now: Now, task: WriteTask, out: &mut Outbox<SessionData>) {
        let ring = &self.config.options.ring;
        let retries = match task.write {
            Write::Publish(_) | Write::Unpublish(_) => &ring.publish_retries,
            Write::ClientOff(..) => &ring.client_off_retries,
            Write::Renew(..) => &ring.renew_retries,
            Write::Snapshot(..) => &ring.snapshot_retries,
        };
        let next = usize::try_from(task.tries).ok();
        let next = next.and_then(|tries| retries.get(tries.checked_sub(1)?));
        let Some(delay) = next.copied() else {
            return self.drop_write(now, task.write, out);
        };
        let call = self.calls.next_id();
        out.arm(Timer::Retry(call), delay);
        self.retries.insert(call, task);
    }

    /// Whether a write still says what this server stores. If not, a newer one has followed it.
    pub(super) fn is_newest(&self, write: Write) -> bool {
        let is_newest = match write {
            Write::Publish(one) => self
                .publishers
                .get(one.id)
                .is_some_and(|held| (held.stamp, held.connection) == (one.stamp, one.connection)),
            Write::Unpublish(one) => self.publishers.get(one.id).is_none(),
            Write::ClientOff(..) | Write::Renew(..) | Write::Snapshot(..) => true,
        };
        is_newest || !self.config.options.rules.repeat_newest_only
    }

    fn drop_write(&mut self, now: Now, write: Write, out: &mut Outbox<SessionData>) {
        if let Some(node) = self.target(write) {
            out.note(Event::V5WriteDropped(node));
        }
        self.complete_write(now, write, out);
    }

    /// Completes a write. After a snapshot, sends the writes that have waited for it.
    fn complete_write(&mut self, now: Now, write: Write, out: &mut Outbox<SessionData>) {
        let Write::Snapshot(connection, node) = write else {
            return;
        };
        let Some(acceptor) = self.acceptors.get_mut(&connection) else {
            return;
        };
        acceptor.snapshots.remove(&node);
        if !acceptor.snapshots.is_empty() {
            return;
        }
        let mut waited = Vec::new();
        while let Some(write) = acceptor.queue.pop() {
            waited.push(write);
        }
        for write in waited {
            self.start_write(now, write, out);
        }
    }

    pub(super) fn on_answer(
        &mut self,
        now: Now,
        (call, from): (CallId, NodeId),
        answer: Answer,
        out: &mut Outbox<SessionData>,
    ) {
        let Some(PendingCall::V5(task)) = self.calls.complete(call, from, out) else {
            return;
        };
        match (answer, task.write) {
            (Answer::Done, write) => self.complete_write(now, write, out),
            // The real system retries writes that time out, but not refused ones.
            (Answer::NotReady, write) => self.drop_write(now, write, out),
            (Answer::Differs, Write::Renew(connection, node)) => {
                out.note(Event::RenewalDiffers(connection, node));
                self.snapshot(now, connection, node, out);
            }
            (Answer::Differs, _) => {}
        }
    }

    /// Handles a call that was not answered in time.
    pub(super) fn on_timeout(&mut self, now: Now, call: CallId, out: &mut Outbox<SessionData>) {
        match self.calls.expire(call) {
            Some((_, PendingCall::V5(task))) => self.retry_or_drop(now, task, out),
            Some((_, PendingCall::Fetch(service))) => self.schedule_fetch(service, out),
            Some((_, PendingCall::Push(waiting, _))) => self.retry_push(waiting, out),
            Some((
                _,
                PendingCall::Scan(_) | PendingCall::SlotVersions | PendingCall::Batch(..),
            ))
            | None => {}
        }
    }

    /// Schedules the next renewal of a connection; the first one comes earlier.
    pub(super) fn schedule_renewal(
        &self,
        connection: StreamId,
        is_new: bool,
        out: &mut Outbox<SessionData>,
    ) {
        let ring = &self.config.options.ring;
        let within = if is_new {
            SpanRange::new(ring.first_renew_from, ring.first_renew_to)
        } else {
            SpanRange::from(ring.renew)
        };
        if ring.renews {
            out.arm(Timer::V5(V5Timer::Renew(connection)), within);
        }
    }

    /// Compares the registrations of a connection with all of their first owners.
    pub(super) fn renew(&mut self, now: Now, connection: StreamId, out: &mut Outbox<SessionData>) {
        let silence = self.config.options.ring.silence;
        let Some(acceptor) = self.acceptors.get(&connection) else {
            return;
        };
        self.schedule_renewal(connection, false, out);
        let ids = self.publishers.of_connection(connection);
        let owners = ids.filter_map(|(id, _)| self.ring.owner(id.service));
        let owners: SortedSet<NodeId> = owners
            .filter(|node| !acceptor.recently_written(now, *node, silence))
            .filter(|node| !acceptor.snapshots.contains(node))
            .collect();
        for node in owners {
            self.start_write(now, Write::Renew(connection, node), out);
        }
    }

    /// Sends all registrations of a connection to an owner whose digest differs.
    fn snapshot(
        &mut self,
        now: Now,
        connection: StreamId,
        node: NodeId,
        out: &mut Outbox<SessionData>,
    ) {
        let ring = &self.config.options.ring;
        let Some(acceptor) = self.acceptors.get_mut(&connection) else {
            return;
        };
        if !ring.snapshots || acceptor.recently_written(now, node, ring.silence) {
            return;
        }
        if acceptor.snapshots.insert(node) {
            self.start_write(now, Write::Snapshot(connection, node), out);
        }
    }
}
