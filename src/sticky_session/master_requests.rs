//! Requests that a master serves: sessions, operations, queries, notifications, and the status of servers.

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::{NodeId, Now, OpId, Outbox, SortedSet, Time};

use super::StickySession;
use super::database::Database;
use super::delivery_window::DeliveryWindow;
use super::events::Event;
use super::ids::{ConnectionId, LogPosition, ProcessId, SessionId};
use super::message::{ClientMessage, ConnectionDigest, Message, Query, Reply, ResponseMeta};
use super::options::OnWrite;
use super::request::ResponseBody;
use super::store::{Change, ClientOp, Notification, ResumeResult};

impl Database {
    /// Handles a message for the master. A replica ignores it.
    pub(super) fn on_master_message(
        &mut self,
        now: Now,
        from: NodeId,
        message: Message,
        out: &mut Outbox<StickySession>,
    ) {
        let Some(master) = &mut self.master else {
            return;
        };
        let process = |incarnation| ProcessId {
            node: from,
            incarnation,
        };
        if let Message::Forward(incarnation, ..) | Message::ServerStatus { incarnation, .. } =
            &message
        {
            master.last_work.0.heard = Some(process(*incarnation));
        }
        match message {
            Message::Forward(incarnation, connection, message) => {
                let server = process(incarnation);
                self.on_server_heard(now, server);
                self.on_client_message(now, (server, connection), message, out);
            }
            Message::ServerStatus {
                incarnation,
                connections,
                epoch,
                worker_id,
                sent_at,
            } => {
                let server = process(incarnation);
                self.on_server_heard(now, server);
                self.on_server_status(now, server, (connections, epoch, worker_id, sent_at), out);
            }
            Message::Connections {
                up_to,
                incarnation,
                connections,
            } => {
                let server = process(incarnation);
                master.last_work.0.compared = Some((server, up_to, Arc::clone(&connections)));
                self.on_connections(now, server, up_to, &connections, out);
            }
            Message::ConnectionsClosed(connections) => {
                // A late packet can open a connection at a server that the client has left since.
                let sessions = &self.log.state.sessions;
                let is_there = |connection: &&ConnectionId| {
                    let session = sessions.get(&connection.client());
                    let server = session.and_then(|session| session.server);
                    server.is_some_and(|server| server.node == from)
                };
                let closed = connections.iter().filter(is_there).copied().collect();
                self.disconnect(now, closed, out);
            }
            Message::ReplicaPosition {
                incarnation,
                position,
                wants_more,
            } => self.on_replica_position(now, (incarnation, position, wants_more), out),
            Message::BackupStored(position) => self.on_backup_stored(now, (from, position), out),
            Message::GetInvalidations { after, asked } => {
                self.on_get_invalidations(now, (from, after), asked, out);
            }
            _ => {}
        }
    }

    fn on_server_heard(&mut self, now: Now, server: ProcessId) {
        if let Some(master) = &mut self.master {
            let known = master.servers.entry(server.node);
            let known = known.or_insert((server.incarnation, now.mono));
            if known.0 <= server.incarnation {
                *known = (server.incarnation, now.mono);
            }
        }
    }

    fn on_client_message(
        &mut self,
        now: Now,
        (server, connection): (ProcessId, ConnectionId),
        message: ClientMessage,
        out: &mut Outbox<StickySession>,
    ) {
        if let ClientMessage::Hello { timeline, notified } = message {
            return self.on_hello(now, (server, connection), (timeline, notified), out);
        }
        let stored = self.log.state.sessions.get(&connection.client());
        let is_accepted = self.log.state.is_current(connection)
            || !self.config.options.rules.one_connection
                && stored
                    .is_some_and(|it| it.connection.session.client == connection.session.client);
        if !is_accepted {
            out.note(Event::StaleConnection(connection));
            return self.reply(now, (server, connection), Reply::Reset, out);
        }
        match message {
            ClientMessage::Submit { known, after, ops } => {
                self.on_submit(now, (server, connection), (known, after), &ops, out);
                if let Some(master) = &mut self.master {
                    master.last_work.0.submitted = Some(ops);
                }
            }
            ClientMessage::Query { op, query } => {
                self.on_query(now, (server, connection), op, query, out);
            }
            ClientMessage::NotificationsAck(up_to) => {
                self.on_notifications_ack(now, connection, up_to, out);
            }
            ClientMessage::Hello { .. } | ClientMessage::Heartbeat => {}
        }
    }

    /// Resumes a session on another connection.
    fn on_hello(
        &mut self,
        now: Now,
        (server, connection): (ProcessId, ConnectionId),
        (timeline, notified): (u32, u64),
        out: &mut Outbox<StickySession>,
    ) {
        match self.log.state.resume(connection, server) {
            // This may be a late duplicate, whose client still uses the connection in its old timeline.
            ResumeResult::Accepted if timeline < self.log.state.timeline => {
                let (timeline, done) = self.progress(connection);
                let refusal = Reply::NewTimeline { timeline, done };
                return self.reply(now, (server, connection), refusal, out);
            }
            ResumeResult::Accepted => {
                // Each timeline numbers its notifications from 1.
                let is_same = timeline == self.log.state.timeline;
                let connect = Change::Connect {
                    connection,
                    server,
                    notified: if is_same { notified } else { 0 },
                };
                self.append(now, connect, out);
            }
            ResumeResult::Duplicate => {}
            ResumeResult::Expired => {
                let (timeline, done) = self.progress(connection);
                let expired = Reply::SessionExpired { timeline, done };
                return self.reply(now, (server, connection), expired, out);
            }
            ResumeResult::Stale => return out.note(Event::StaleConnection(connection)),
        }
        let (timeline, done) = self.progress(connection);
        let welcome = Reply::Welcome { timeline, done };
        self.reply(now, (server, connection), welcome, out);
        if let Some(master) = &mut self.master {
            master.deliveries.remove(&connection.client());
        }
        self.notify(now, connection.client(), out);
    }

    /// The timeline, and the number of the client's operations that are executed.
    fn progress(&self, connection: ConnectionId) -> (u32, u64) {
        // The stored session may still be that of the client's previous process.
        let done = self.log.state.done(connection.session.client);
        (self.log.state.timeline, done)
    }

    /// Executes the operations of a client that are new, and acknowledges all of them.
    fn on_submit(
        &mut self,
        now: Now,
        (server, connection): (ProcessId, ConnectionId),
        (known, after): (u64, u64),
        ops: &[ClientOp],
        out: &mut Outbox<StickySession>,
    ) {
        let client = connection.client();
        let (_, done) = self.progress(connection);
        if known > done {
            return;
        }
        let deduplicate = self.config.options.rules.deduplicate;
        let repeated = if deduplicate {
            done.saturating_sub(after) as usize
        } else {
            0
        };
        if repeated > 0 {
            out.note(Event::DuplicateRequest(client));
        }
        if let Some(new) = ops.get(repeated..).filter(|new| !new.is_empty()) {
            let execute = Change::Execute {
                client,
                after: after + repeated as u64,
                ops: new.into(),
            };
            self.append(now, execute, out);
        }
        let (_, done) = self.progress(connection);
        let rooms: SortedSet<Key> = ops.iter().filter_map(ClientOp::posts_in).collect();
        // A room has every post since the beginning, so it is sent only if it is stored in the cache.
        let stores_rooms = self.config.options.cache.on_write == OnWrite::Set;
        let posts = |room: Key| (room, stores_rooms.then(|| self.log.state.posts(room)));
        let meta = ResponseMeta {
            changed: rooms.into_iter().map(posts).collect(),
            ..self.response_meta()
        };
        let ack = Message::ForwardResponse(connection, Reply::SubmitAck(done), meta);
        self.send_when_replicated(now, server.node, ack, out);
    }

    fn on_query(
        &mut self,
        now: Now,
        (server, connection): (ProcessId, ConnectionId),
        op: OpId,
        query: Query,
        out: &mut Outbox<StickySession>,
    ) {
        let state = &self.log.state;
        let body = match query {
            Query::Read(room) | Query::Fill(room, _) => ResponseBody::Room(state.posts(room)),
            Query::Who => {
                let connected = state.connected();
                let connected = connected.map(|(client, _, server)| (*client, server.node));
                ResponseBody::Connected(connected.collect())
            }
            Query::Peek(_) | Query::Id => return,
        };
        let meta = ResponseMeta {
            fill: match query {
                Query::Fill(room, lease) => Some((room, lease)),
                _ => None,
            },
            ..self.response_meta()
        };
        let result = Reply::QueryResult(op, state.timeline, body);
        let response = Message::ForwardResponse(connection, result, meta);
        self.send_when_replicated(now, server.node, response, out);
    }

    fn response_meta(&self) -> ResponseMeta {
        ResponseMeta {
            epoch: self.master.as_ref().map_or(0, |master| master.epoch),
            timeline: self.log.state.timeline,
            ..ResponseMeta::default()
        }
    }

    #[track_caller]
    fn reply(
        &mut self,
        now: Now,
        (server, connection): (ProcessId, ConnectionId),
        reply: Reply,
        out: &mut Outbox<StickySession>,
    ) {
        if let (Some(master), Reply::Reset) = (&mut self.master, &reply) {
            master.last_work.0.reset.push(connection);
        }
        let response = Message::ForwardResponse(connection, reply, self.response_meta());
        self.send_when_replicated(now, server.node, response, out);
    }

    /// Sends a client the notifications that were not sent yet, as many as fit into its window.
    pub(super) fn notify(&mut self, now: Now, client: NodeId, out: &mut Outbox<StickySession>) {
        let options = &self.config.options;
        let Some(session) = self.log.state.sessions.get(&client) else {
            return;
        };
        let (Some(master), Some(server)) = (&mut self.master, session.server) else {
            return;
        };
        let window = master.deliveries.entry(client);
        let resend = options.client.resend;
        let window = window.or_insert(DeliveryWindow::new(session.notified, now.mono, resend));
        let first = window.sent.max(session.notified);
        let last = window.acked.max(session.notified) + options.client.window as u64;
        let skip = (first - session.notified) as usize;
        let most = last.saturating_sub(first) as usize;
        let notifications = session.notifications.iter().skip(skip).take(most);
        let notifications: Arc<[Notification]> = notifications.cloned().collect();
        if notifications.is_empty() {
            return;
        }
        let up_to = first + notifications.len() as u64;
        window.send(up_to, now.mono);
        if !options.rules.retain_notifications {
            window.ack(up_to, now.mono, resend);
        }
        let connection = session.connection;
        let reply = Reply::Notifications(first + 1, notifications);
        self.reply(now, (server, connection), reply, out);
    }

    /// Records an acknowledgement in memory. [`Database::log_acknowledgements`] writes the acknowledgements of all clients
    /// together.
    fn on_notifications_ack(
        &mut self,
        now: Now,
        connection: ConnectionId,
        up_to: u64,
        out: &mut Outbox<StickySession>,
    ) {
        let client = connection.client();
        let wait = self.config.options.client.resend;
        let window = self
            .master
            .as_mut()
            .and_then(|master| master.deliveries.get_mut(&client));
        if window.is_some_and(|window| window.ack(up_to, now.mono, wait)) {
            self.notify(now, client, out);
        }
    }

    /// Sends notifications again that were not acknowledged in time.
    pub(super) fn resend_notifications(&mut self, now: Now, out: &mut Outbox<StickySession>) {
        let longest = self.config.options.client.resend_max;
        let Some(master) = &mut self.master else {
            return;
        };
        let due = |(client, window): (&NodeId, &mut DeliveryWindow)| {
            window.is_due(now.mono, longest).then_some(*client)
        };
        let due: Vec<NodeId> = master.deliveries.iter_mut().filter_map(due).collect();
        for client in due {
            out.note(Event::ResendsNotification(client));
            self.notify(now, client, out);
        }
    }

    /// Appends the acknowledgements of notifications to the log, so that the databases drop these notifications.
    pub(super) fn log_acknowledgements(&mut self, now: Now, out: &mut Outbox<StickySession>) {
        let Some(master) = &mut self.master else {
            return;
        };
        let sessions = &self.log.state.sessions;
        let ack = |(client, window): (&NodeId, &DeliveryWindow)| -> Option<(SessionId, u64)> {
            let session = sessions.get(client)?;
            (window.acked > session.notified).then_some((session.connection.session, window.acked))
        };
        let acks: Vec<(SessionId, u64)> = master.deliveries.iter().filter_map(ack).collect();
        let deliveries = &mut master.deliveries;
        deliveries.retain(|_, window| window.sent > window.acked);
        if !acks.is_empty() {
            self.append(now, Change::AckNotifications(acks.into()), out);
        }
    }

    /// Replies to a server's heartbeat with a worker id. If the digests of its connections differ, asks for the list.
    fn on_server_status(
        &mut self,
        now: Now,
        server: ProcessId,
        (connections, epoch, worker_id, sent_at): (ConnectionDigest, u32, Option<u16>, Time),
        out: &mut Outbox<StickySession>,
    ) {
        let Some(master) = &mut self.master else {
            return;
        };
        let ids = &self.config.options.ids;
        let known = master.servers.get(&server.node);
        let has_restarted = known.is_some_and(|(newest, _)| *newest > server.incarnation);
        // A worker id that a server has named before this epoch may have changed hands since.
        let lease = if has_restarted || worker_id.is_some() && epoch < master.epoch {
            None
        } else {
            master.worker_ids.lease(
                (server, worker_id),
                (now.mono, ids.worker_id_lease),
                ids.worker_ids,
                (ids.millisecond(now), master.ids_until),
            )
        };
        let announce = Message::MasterAnnounce {
            epoch: master.epoch,
            timeline: self.log.state.timeline,
            lease: lease.map(|lease| (lease, server.incarnation, sent_at)),
        };
        self.send_when_replicated(now, server.node, announce, out);
        let connected = self.log.state.connected();
        let own = connected.filter(|(_, _, at)| *at == server);
        let known: ConnectionDigest = own.map(|(_, session, _)| session.connection).collect();
        if known != connections && self.config.options.rules.reconcile_connections {
            out.note(Event::ConnectionsMismatch(server));
            let up_to = self.log.position;
            out.send(server.node, Message::ListConnections { up_to });
        }
    }

    /// Compares a server's connections with those in the log up to a position. Later ones may have crossed the list.
    fn on_connections(
        &mut self,
        now: Now,
        server: ProcessId,
        up_to: LogPosition,
        connections: &[ConnectionId],
        out: &mut Outbox<StickySession>,
    ) {
        let state = &self.log.state;
        let is_missing = |connection: &ConnectionId| connections.binary_search(connection).is_err();
        let own = state.connected();
        let own = own.filter(|(_, session, at)| *at == server && session.connected_at <= up_to);
        let own = own.map(|(_, session, _)| session.connection);
        let closed: Vec<ConnectionId> = own.filter(is_missing).collect();
        let is_stale = |connection: &&ConnectionId| {
            let session = state.sessions.get(&connection.client());
            let newest = session.map(|session| session.connection);
            newest.is_some_and(|newest| newest >= **connection) && !state.is_current(**connection)
        };
        let stale: Vec<ConnectionId> = connections.iter().filter(is_stale).copied().collect();
        self.disconnect(now, closed, out);
        for connection in stale {
            self.reply(now, (server, connection), Reply::Reset, out);
        }
    }

    /// Announces this master to all servers.
    pub(super) fn announce_master(&mut self, now: Now, out: &mut Outbox<StickySession>) {
        let Some(epoch) = self.master.as_ref().map(|master| master.epoch) else {
            return;
        };
        for server in self.servers() {
            let announce = Message::MasterAnnounce {
                epoch,
                timeline: self.log.state.timeline,
                lease: None,
            };
            self.send_when_replicated(now, server, announce, out);
        }
    }
}
