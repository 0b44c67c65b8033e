//! Replication and periodic work of a master.
//!
//! Every reply depends on the log up to some position. So replies and announcements go through `send_when_replicated`, and
//! wait there until the replica has the log up to that position, if replies wait for the replica.

use std::collections::VecDeque;
use std::sync::Arc;

use netsplit::recovery::majority;
use netsplit::sorted::sort_few;
use netsplit::{Incarnation, NodeId, Now, Outbox, SortedMap, SortedSet, Span, Time};
use netsplit_common::history_variable::HistoryVariable;

use super::StickySession;
use super::database::Database;
use super::delivery_window::DeliveryWindow;
use super::events::Event;
use super::ids::{ConnectionId, LogPosition, ProcessId, SERVER, SessionId};
use super::invalidations::PendingInvalidations;
use super::large_replies::{LargeReplies, ReplyId};
use super::log::Record;
use super::message::{Message, Reply, ResponseMeta};
use super::replica_status::ReplicaStatus;
use super::store::{Change, ClientOp, Entry};
use super::worker_ids::WorkerIds;

/// State that a master keeps for its epoch, in memory only.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct MasterState {
    /// The epoch.
    pub epoch: u32,
    /// Time until which the master trusts its lease.
    pub lease_until: Time,
    /// Millisecond up to which the master may lease ids.
    pub(super) ids_until: u64,
    /// The replica.
    pub replica: ReplicaStatus,
    /// Messages that wait for the replica, each with the position that it depends on.
    waiting: VecDeque<(LogPosition, NodeId, Message)>,
    /// Large replies, by server.
    pub(super) large_replies: SortedMap<NodeId, LargeReplies>,
    /// Last incarnation of each server, and when it was heard last.
    pub(super) servers: SortedMap<NodeId, (Incarnation, Time)>,
    /// Sessions without a connection, each with the time since when.
    disconnected: SortedMap<NodeId, (SessionId, Time)>,
    /// Time of the last step.
    pub(super) last_step: HistoryVariable<Time>,
    /// Work of the last step.
    pub(super) last_work: HistoryVariable<MasterWork>,
    /// Notifications in flight, by client.
    pub(super) deliveries: SortedMap<NodeId, DeliveryWindow>,
    pub(super) worker_ids: WorkerIds,
    /// Position of the newest snapshot at each backup store.
    backups: SortedMap<NodeId, LogPosition>,
    /// Invalidations that the caches have not acknowledged.
    pub(super) invalidations: Option<PendingInvalidations>,
}

/// Work of a master in one step, for invariants.
#[derive(Clone, Debug, Default)]
pub(super) struct MasterWork {
    /// Whether it did its periodic work.
    pub(super) is_periodic: bool,
    /// Server whose message it received.
    pub(super) heard: Option<ProcessId>,
    /// A server's list of connections that it compared with its own up to a position.
    pub(super) compared: Option<(ProcessId, LogPosition, Arc<[ConnectionId]>)>,
    /// Connections whose server it told to reset them.
    pub(super) reset: Vec<ConnectionId>,
    /// Operations that a client submitted.
    pub(super) submitted: Option<Arc<[ClientOp]>>,
    /// Data for the server in the acknowledgement of these operations.
    pub(super) acknowledged: Option<ResponseMeta>,
}

impl MasterState {
    /// Silence of a server at the last step, for invariants.
    pub(super) fn silence(&self, server: NodeId) -> Span {
        let heard = self.servers.get(&server);
        heard.map_or(Span::ZERO, |(_, heard)| self.last_step.0.since(*heard))
    }

    pub(super) fn new(
        epoch: u32,
        (now, lease_until): (Time, Time),
        (worker_ids, ids_until): (WorkerIds, u64),
        servers: impl Iterator<Item = NodeId>,
        invalidations: Option<PendingInvalidations>,
    ) -> MasterState {
        MasterState {
            epoch,
            lease_until,
            ids_until,
            replica: ReplicaStatus::default(),
            waiting: VecDeque::new(),
            large_replies: SortedMap::new(),
            servers: servers
                .map(|server| (server, (Incarnation(0), now)))
                .collect(),
            disconnected: SortedMap::new(),
            last_step: HistoryVariable(now),
            last_work: HistoryVariable::default(),
            deliveries: SortedMap::new(),
            worker_ids,
            backups: SortedMap::new(),
            invalidations,
        }
    }

    /// Returns whether a server process is dead: the server has restarted, or was not heard since `silent_since`.
    fn is_dead(&self, process: ProcessId, silent_since: Time) -> bool {
        let heard = self.servers.get(&process.node);
        heard.is_none_or(|(incarnation, last_heard)| {
            *incarnation > process.incarnation || *last_heard < silent_since
        })
    }
}

impl Database {
    pub(super) fn servers(&self) -> impl Iterator<Item = NodeId> + use<> {
        let servers = self.config.servers.clone();
        servers.into_iter().filter(|id| id.letter() == SERVER)
    }

    /// Appends a change to the log, and notifies clients of it.
    ///
    /// With synchronous commit the entry goes to a replica in sync at once, past the flush. If this database loses the entry before
    /// the flush, no client was told of it, and the log of the next master replaces it.
    pub(super) fn append(&mut self, now: Now, change: Change, out: &mut Outbox<StickySession>) {
        let options = &self.config.options.database;
        let Some(master) = &mut self.master else {
            return;
        };
        // The connection may end before the next periodic work sees it.
        if let Change::Connect { connection, .. } = &change {
            master.disconnected.remove(&connection.client());
        }
        let after = self.log.position;
        let entry = Entry {
            position: self.log.next_position(master.epoch),
            change,
        };
        master.replica.on_append(entry.position, now.mono);
        if let Some(invalidations) = &mut master.invalidations {
            invalidations.on_append(&entry);
        }
        if options.synchronous_commit && master.replica.is_alive(now.mono, options) {
            if master.replica.sync_from.is_none() && self.transfers.is_busy(self.peer) {
                // The replica is catching up, and the next backlog would send the entry a second time.
                self.transfers.is_backlog_due = true;
            } else {
                let entries = [entry.clone()].into();
                let to = master.replica.incarnation;
                out.send_past_flush(self.peer, Message::LogEntries { to, after, entries });
            }
        }
        let mut notified = Vec::new();
        out.write(Record::Entry(entry.clone()));
        self.log.append(entry, &mut notified);
        self.persist(out);
        for client in notified.into_iter().collect::<SortedSet<NodeId>>() {
            self.notify(now, client, out);
        }
    }

    /// Sends a message that depends on the whole log, as soon as the replica has it.
    pub(super) fn send_when_replicated(
        &mut self,
        now: Now,
        to: NodeId,
        message: Message,
        out: &mut Outbox<StickySession>,
    ) {
        if let Some(master) = &mut self.master {
            if let Message::ForwardResponse(_, Reply::SubmitAck(_), meta) = &message {
                master.last_work.0.acknowledged = Some(meta.clone());
            }
            master.waiting.push_back((self.log.position, to, message));
            self.send_replicated(now, out);
        }
    }

    /// Sends the waiting messages that the replica's position allows, unless the lease has run out.
    pub(super) fn send_replicated(&mut self, now: Now, out: &mut Outbox<StickySession>) {
        let options = &self.config.options;
        let Some(master) = &mut self.master else {
            return;
        };
        if options.rules.lease && master.lease_until <= now.mono {
            return;
        }
        let replica = &master.replica;
        let may_reply = |(position, ..): &mut (LogPosition, NodeId, Message)| {
            replica.may_reply(*position, now.mono, &options.database)
        };
        while let Some((_, to, message)) = master.waiting.pop_front_if(may_reply) {
            if let Some(id) = ReplyId::of(&message) {
                let replies = master.large_replies.entry(to).or_default();
                replies.push(id, message);
                replies.send(now.mono, to, &mut self.transfers, out);
            } else {
                out.send(to, message);
            }
        }
    }

    /// Records the replica's position, and sends it later entries if it asks for them.
    pub(super) fn on_replica_position(
        &mut self,
        now: Now,
        (incarnation, position, wants_more): (Incarnation, LogPosition, bool),
        out: &mut Outbox<StickySession>,
    ) {
        let Some(master) = &mut self.master else {
            return;
        };
        master.replica.on_report(incarnation, position, now.mono);
        if wants_more {
            self.send_backlog(incarnation, position, out);
        }
        self.send_replicated(now, out);
    }

    /// Records which snapshot a backup store has.
    pub(super) fn on_backup_stored(
        &mut self,
        now: Now,
        (store, position): (NodeId, LogPosition),
        out: &mut Outbox<StickySession>,
    ) {
        let needed = majority(self.backup_stores.len());
        let Some(master) = &mut self.master else {
            return;
        };
        let known = master.backups.entry(store).or_default();
        *known = position.max(*known);
        let mut positions: Vec<LogPosition> = master.backups.values().copied().collect();
        sort_few(&mut positions);
        if let Some(position) = positions.iter().rev().nth(needed - 1) {
            master.replica.on_backup(*position);
        }
        self.send_replicated(now, out);
    }

    /// Does the periodic work of a master.
    pub(super) fn tick(&mut self, now: Now, out: &mut Outbox<StickySession>) {
        let options = &self.config.options.database;
        let position = self.log.position;
        let Some(master) = &mut self.master else {
            return;
        };
        master.last_work.0.is_periodic = true;
        master.replica.resync(position, now.mono, options);
        self.back_up_inherited(out);
        self.disconnect_dead_servers(now, out);
        self.expire_sessions(now, out);
        self.log_acknowledgements(now, out);
        self.resend_notifications(now, out);
        self.send_replicated(now, out);
    }

    /// Sends a snapshot to the backup stores while replies wait for a second copy of the entries of earlier masters.
    pub(super) fn back_up_inherited(&mut self, out: &mut Outbox<StickySession>) {
        if let Some(master) = &self.master
            && self.config.options.database.restore
            && master.replica.has_only_copy_of_inherited()
        {
            let mut stores = self.backup_stores.clone();
            stores.retain(|store| {
                let lacks_them = master.backups.get(store) < Some(&master.replica.inherited);
                lacks_them && !self.transfers.is_busy(*store)
            });
            self.send_backup(&stores, out);
        }
    }

    /// Closes the connections of dead servers.
    fn disconnect_dead_servers(&mut self, now: Now, out: &mut Outbox<StickySession>) {
        let Some(master) = &self.master else {
            return;
        };
        let timeout = self.config.options.failure_timeout();
        let since = Time::ZERO + (now.mono.since(Time::ZERO) - timeout);
        let mut servers: Vec<ProcessId> = Vec::new();
        let mut closed: Vec<ConnectionId> = Vec::new();
        for (_, session, server) in self.log.state.connected() {
            if master.is_dead(server, since) {
                closed.push(session.connection);
                if !servers.contains(&server) {
                    servers.push(server);
                }
            }
        }
        let events = servers.into_iter().map(Event::ServerGone);
        events.for_each(|event| out.note(event));
        self.disconnect(now, closed, out);
    }

    /// Closes connections. Connections that are closed already are skipped.
    pub(super) fn disconnect(
        &mut self,
        now: Now,
        mut connections: Vec<ConnectionId>,
        out: &mut Outbox<StickySession>,
    ) {
        connections.retain(|connection| self.log.state.is_current(*connection));
        if !connections.is_empty() {
            self.append(now, Change::Disconnect(connections.into()), out);
        }
    }

    /// Ends the sessions that had no connection for too long.
    fn expire_sessions(&mut self, now: Now, out: &mut Outbox<StickySession>) {
        let Some(master) = &mut self.master else {
            return;
        };
        let timeout = self.config.options.session_timeout;
        let before = std::mem::take(&mut master.disconnected);
        let mut expired = Vec::new();
        for (client, session) in &self.log.state.sessions {
            if session.server.is_some() || session.is_expired {
                continue;
            }
            let id = session.connection.session;
            let since = before.get(client).filter(|(known, _)| *known == id);
            let since = since.map_or(now.mono, |(_, since)| *since);
            master.disconnected.insert(*client, (id, since));
            let silent = now.mono.since(since);
            if silent >= timeout {
                expired.push(id);
            }
        }
        if !expired.is_empty() {
            expired
                .iter()
                .for_each(|id| out.note(Event::SessionExpires(*id)));
            let change = if self.config.options.rules.session_tombstones {
                Change::ExpireSessions
            } else {
                Change::ForgetSessions
            };
            self.append(now, change(expired.into()), out);
        }
    }
}
