//! An application server: it stands between its clients and the master database.
//!
//! It has no durable state. Clients and the master retransmit until the other side has acknowledged, so a server that dies
//! loses nothing. It knows its connections, and makes ids.

use std::sync::Arc;

use netsplit::kv::{Key, ValueList};
use netsplit::process::{Config, Input};
use netsplit::{NodeId, Now, Outbox, SortedMap, Time};
use netsplit_common::history_variable::HistoryVariable;

use super::StickySession;
use super::events::Event;
use super::ids::{CACHE, ConnectionId, DATABASE, ProcessId};
use super::message::{
    ClientMessage, ConnectionDigest, FillLease, Message, Query, QueryId, Reply, ResponseMeta, Timer,
};
use super::options::OnWrite;
use super::request::ResponseBody;
use super::routing::{by_address, mix};
use super::snowflake::{END, Generator, Id, WORKER_IDS, WorkerIdLease};

/// An application server.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct AppServer {
    pub(super) config: Arc<Config<StickySession>>,
    pub(super) me: ProcessId,
    databases: Vec<NodeId>,
    caches: Vec<NodeId>,
    /// The master, its epoch, and the timeline of its data.
    pub(super) master: Option<(NodeId, u32, u32)>,
    /// When a master was heard last.
    pub(super) master_heard: Option<Time>,
    /// The connection of each client.
    pub(super) connections: SortedMap<NodeId, ClientConnection>,
    /// Generator of ids, and the end of its lease; none before the first lease. It is kept when the lease ends, because it
    /// knows which ids were made.
    pub(super) ids: Option<(Generator, Time)>,
    /// Connection of the last packet, and its time unless it was a `hello`.
    pub(super) last_packet: HistoryVariable<Option<(ConnectionId, Option<Time>)>>,
    /// When the present master, or a newer one, has sent its last message, for invariants.
    pub(super) last_announced: HistoryVariable<Option<Time>>,
    /// Time of the last step, if that closed connections of silent clients.
    pub(super) last_cleanup: HistoryVariable<Option<Time>>,
    /// The connections that it has last reported to the master as closed.
    pub(super) last_closed: HistoryVariable<Arc<[ConnectionId]>>,
    /// Time and result of the last health check.
    pub(super) last_probe: HistoryVariable<Option<(Time, bool)>>,
    /// Rooms that the master has reported as changed in the last step, and of which no cache was told.
    pub(super) stale_rooms: HistoryVariable<Vec<Key>>,
}

/// A connection at its server.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct ClientConnection {
    /// Its id.
    pub id: ConnectionId,
    /// Whether the master has confirmed it.
    pub is_confirmed: bool,
    /// When the client was heard last.
    pub(super) last_heard: Time,
    /// Open connection of the same client that it has replaced.
    pub(super) replaced: HistoryVariable<Option<ConnectionId>>,
}

impl AppServer {
    pub(super) fn boot(
        config: &Arc<Config<StickySession>>,
        me: ProcessId,
        now: Now,
        out: &mut Outbox<StickySession>,
    ) -> AppServer {
        let of = |letter| {
            let servers = config.servers.iter().copied();
            servers.filter(|id| id.letter() == letter).collect()
        };
        let mut server = AppServer {
            config: Arc::clone(config),
            me,
            databases: of(DATABASE),
            caches: of(CACHE),
            master: None,
            master_heard: None,
            connections: SortedMap::new(),
            ids: None,
            last_packet: HistoryVariable::default(),
            last_announced: HistoryVariable::default(),
            last_cleanup: HistoryVariable::default(),
            last_closed: HistoryVariable::default(),
            last_probe: HistoryVariable::default(),
            stale_rooms: HistoryVariable::default(),
        };
        if !config.options.rules.grants {
            server.use_unleased_worker_id();
        }
        server.on_heartbeat(now, out);
        out.arm(Timer::ClientTimeouts, config.options.heartbeat.answer);
        server
    }

    pub(super) fn step(
        &mut self,
        now: Now,
        input: Input<StickySession>,
        out: &mut Outbox<StickySession>,
    ) {
        let is_cleanup = matches!(&input, Input::Fired(Timer::ClientTimeouts));
        self.last_cleanup = HistoryVariable(is_cleanup.then_some(now.mono));
        self.stale_rooms.0.clear();
        if let Input::Delivered(_, Message::ForwardResponse(.., meta)) = &input
            && !self.caches.is_empty()
        {
            let rooms = meta.changed.iter().map(|(room, _)| *room);
            self.stale_rooms.0.extend(rooms);
        }
        match input {
            Input::Delivered(from, message) => self.on_message(now, from, message, out),
            Input::Fired(Timer::Heartbeat) => self.on_heartbeat(now, out),
            Input::Fired(Timer::ClientTimeouts) => self.close_silent_connections(now.mono, out),
            Input::Quit => out.stop("was asked to quit"),
            // An application server has no stream and writes nothing.
            _ => {}
        }
    }

    fn on_message(
        &mut self,
        now: Now,
        from: NodeId,
        message: Message,
        out: &mut Outbox<StickySession>,
    ) {
        match message {
            Message::Upstream(connection, _, message) => {
                self.on_client_message(now, connection, message, out);
            }
            Message::Probe => {
                let is_healthy = self.has_master(now.mono);
                self.last_probe = HistoryVariable(Some((now.mono, is_healthy)));
                if is_healthy {
                    out.send(from, Message::ProbeAck);
                }
            }
            Message::ForwardResponse(connection, reply, meta) => {
                self.follow_master(now, from, (meta.epoch, meta.timeline), out);
                self.on_forward_response(connection, reply, meta, out);
            }
            Message::MasterAnnounce {
                epoch,
                timeline,
                lease,
            } => {
                self.follow_master(now, from, (epoch, timeline), out);
                // An earlier incarnation may have used the ids that it was leased.
                if let Some((lease, incarnation, asked)) = lease
                    && incarnation == self.me.incarnation
                    && self.config.options.rules.grants
                {
                    self.on_worker_id_lease(now.mono, (lease, asked), out);
                }
            }
            Message::ListConnections { up_to } => {
                let list = Message::Connections {
                    up_to,
                    incarnation: self.me.incarnation,
                    connections: self.connections.values().map(|it| it.id).collect(),
                };
                out.send(from, list);
            }
            Message::Marker(marker) => out.send(from, Message::MarkerAck(marker)),
            Message::Hit(query, timeline, posts) => {
                let result = Reply::QueryResult(query.op, timeline, ResponseBody::Room(posts));
                self.reply(query.connection, result, out);
            }
            Message::Miss(id, room, lease) => {
                // The master has the room. The holder of the lease stores it in the cache.
                let read = Query::Read(room);
                let query = lease.map_or(read, |lease| Query::Fill(room, lease));
                self.forward_query(id, query, out);
            }
            _ => {}
        }
    }

    /// Handles a message of a client. An unknown connection is reset: the client has to open another.
    fn on_client_message(
        &mut self,
        now: Now,
        connection: ConnectionId,
        message: ClientMessage,
        out: &mut Outbox<StickySession>,
    ) {
        let client = connection.client();
        let known = self.connections.get_mut(&client);
        let is_first = matches!(message, ClientMessage::Hello { .. });
        self.last_packet = HistoryVariable(Some((connection, (!is_first).then_some(now.mono))));
        if is_first {
            let replaced = known.map(|known| known.id);
            if replaced.is_none_or(|replaced| replaced < connection) {
                let new = ClientConnection {
                    id: connection,
                    is_confirmed: false,
                    last_heard: now.mono,
                    replaced: HistoryVariable(replaced),
                };
                self.connections.insert(client, new);
            }
            return self.forward(connection, message, out);
        }
        match known.filter(|known| known.id == connection) {
            // A client sends more only after a welcome, so a late hello has opened this connection again.
            Some(known) if !known.is_confirmed => {
                self.connections.remove(&client);
                return self.reply(connection, Reply::Reset, out);
            }
            Some(known) => known.last_heard = now.mono,
            None => return out.send(client, Message::Downstream(connection, Reply::Reset)),
        }
        match message {
            ClientMessage::Heartbeat => self.reply(connection, Reply::HeartbeatAck, out),
            ClientMessage::Query { op, query } => {
                self.on_query(now, QueryId { connection, op }, query, out);
            }
            ClientMessage::Hello { .. }
            | ClientMessage::Submit { .. }
            | ClientMessage::NotificationsAck(_) => self.forward(connection, message, out),
        }
    }

    fn on_query(&mut self, now: Now, id: QueryId, query: Query, out: &mut Outbox<StickySession>) {
        match (query, self.master) {
            (Query::Id, Some((_, _, timeline))) => match self.make_id(now) {
                Some(new) => {
                    let result = Reply::QueryResult(id.op, timeline, ResponseBody::NewId(new));
                    self.reply(id.connection, result, out);
                }
                None => out.note(Event::NoWorkerId),
            },
            (Query::Peek(room), Some((_, epoch, _))) if !self.caches.is_empty() => {
                out.send(self.cache_of(room), Message::Get(id, room, epoch));
            }
            (Query::Peek(room), _) => self.forward_query(id, Query::Read(room), out),
            (query, _) => self.forward_query(id, query, out),
        }
    }

    fn forward_query(&self, id: QueryId, query: Query, out: &mut Outbox<StickySession>) {
        let op = id.op;
        self.forward(id.connection, ClientMessage::Query { op, query }, out);
    }

    /// Forwards a message to the master. Without a master it is dropped, and the client sends it again.
    fn forward(
        &self,
        connection: ConnectionId,
        message: ClientMessage,
        out: &mut Outbox<StickySession>,
    ) {
        if let Some((master, ..)) = self.master {
            let forward = Message::Forward(self.me.incarnation, connection, message);
            out.send(master, forward);
        }
    }

    #[track_caller]
    fn reply(&self, connection: ConnectionId, reply: Reply, out: &mut Outbox<StickySession>) {
        out.send(connection.client(), Message::Downstream(connection, reply));
    }

    /// Returns whether a master was heard lately. Without one the server fails its health checks, since it can serve no client.
    fn has_master(&self, now: Time) -> bool {
        let heartbeat = &self.config.options.heartbeat;
        let is_recent = |heard| now.since(heard) <= heartbeat.every + heartbeat.answer;
        self.master_heard.is_some_and(is_recent)
    }

    /// Follows the master with the newest epoch. A new timeline resets all connections, because the master may lack
    /// acknowledged writes.
    fn follow_master(
        &mut self,
        now: Now,
        from: NodeId,
        (epoch, timeline): (u32, u32),
        out: &mut Outbox<StickySession>,
    ) {
        let before = self.master;
        if before.is_some_and(|(_, known, _)| known > epoch) {
            return;
        }
        self.last_announced = HistoryVariable(Some(now.mono));
        self.master_heard = Some(now.mono);
        if before.is_some_and(|(_, known, _)| known == epoch) {
            return;
        }
        self.master = Some((from, epoch, timeline));
        if before.is_some_and(|(_, _, known)| known != timeline) {
            for (client, connection) in std::mem::take(&mut self.connections) {
                out.send(client, Message::Downstream(connection.id, Reply::Reset));
            }
        }
        // Asks for the lease of a worker id now, and not only with the next heartbeat.
        self.send_status(now.mono, out);
    }

    /// Forwards the master's reply to its client, and updates the cache.
    fn on_forward_response(
        &mut self,
        connection: ConnectionId,
        reply: Reply,
        meta: ResponseMeta,
        out: &mut Outbox<StickySession>,
    ) {
        for (room, posts) in meta.changed.iter() {
            self.on_room_changed(*room, posts.as_ref(), &meta, out);
        }
        if let (Some((room, lease)), Reply::QueryResult(_, timeline, ResponseBody::Room(posts))) =
            (meta.fill, &reply)
        {
            let posts = posts.clone();
            self.fill(room, (meta.epoch, *timeline, posts), Some(lease), out);
        }
        let client = connection.client();
        let known = self.connections.get_mut(&client);
        let Some(known) = known.filter(|known| known.id == connection) else {
            return;
        };
        match reply {
            // The present master may know nothing of this connection.
            Reply::Welcome { timeline, .. }
                if self.master.is_some_and(|(.., present)| timeline < present) =>
            {
                return;
            }
            Reply::Welcome { .. } => known.is_confirmed = true,
            Reply::SessionExpired { .. } | Reply::NewTimeline { .. } | Reply::Reset => {
                self.connections.remove(&client);
            }
            _ => {}
        }
        self.reply(connection, reply, out);
    }

    /// Updates the cache after a post in a room.
    fn on_room_changed(
        &mut self,
        room: Key,
        posts: Option<&ValueList>,
        meta: &ResponseMeta,
        out: &mut Outbox<StickySession>,
    ) {
        if self.caches.is_empty() {
            return;
        }
        match (self.config.options.cache.on_write, posts) {
            (OnWrite::Set, Some(posts)) => {
                let posts = posts.clone();
                self.fill(room, (meta.epoch, meta.timeline, posts), None, out);
            }
            (OnWrite::Set | OnWrite::Delete, _) => self.invalidate(room, out),
            (OnWrite::Nothing, _) => {}
        }
    }

    /// Deletes a room from its cache.
    pub(super) fn invalidate(&mut self, room: Key, out: &mut Outbox<StickySession>) {
        let epoch = self.master.map_or(0, |(_, epoch, _)| epoch);
        self.update_cache(room, Message::Delete(room, epoch), out);
    }

    fn fill(
        &mut self,
        room: Key,
        (epoch, timeline, posts): (u32, u32, ValueList),
        lease: Option<FillLease>,
        out: &mut Outbox<StickySession>,
    ) {
        let fill = Message::Fill {
            room,
            epoch,
            timeline,
            posts,
            lease,
        };
        self.update_cache(room, fill, out);
    }

    fn update_cache(&mut self, room: Key, update: Message, out: &mut Outbox<StickySession>) {
        self.stale_rooms.0.retain(|stale| *stale != room);
        out.send(self.cache_of(room), update);
    }

    fn cache_of(&self, room: Key) -> NodeId {
        let cache = by_address(room.0.into(), self.caches.iter().copied());
        cache.expect("callers check that there are caches")
    }

    fn on_heartbeat(&mut self, now: Now, out: &mut Outbox<StickySession>) {
        out.arm(Timer::Heartbeat, self.config.options.heartbeat.every);
        self.send_status(now.mono, out);
    }

    /// Sends a heartbeat to both databases. The master replies with a worker id.
    fn send_status(&self, now: Time, out: &mut Outbox<StickySession>) {
        let confirmed = self.connections.values().filter(|it| it.is_confirmed);
        let connections: ConnectionDigest = confirmed.map(|it| it.id).collect();
        for database in &self.databases {
            let status = Message::ServerStatus {
                epoch: self.master.map_or(0, |(_, epoch, _)| epoch),
                incarnation: self.me.incarnation,
                connections,
                worker_id: self.worker_id(now),
                sent_at: now,
            };
            out.send(*database, status);
        }
    }

    /// Closes the connections of clients that were silent for too long, and tells the master.
    fn close_silent_connections(&mut self, now: Time, out: &mut Outbox<StickySession>) {
        let options = &self.config.options;
        out.arm(Timer::ClientTimeouts, options.heartbeat.answer);
        let timeout = options.failure_timeout();
        let mut closed = Vec::new();
        self.connections.retain(|_, connection| {
            let is_alive = now.since(connection.last_heard) < timeout;
            if !is_alive {
                closed.push(connection.id);
            }
            is_alive
        });
        if let Some((master, ..)) = self.master.filter(|_| !closed.is_empty()) {
            let gone = closed.iter().copied().map(Event::ClientGone);
            gone.for_each(|gone| out.note(gone));
            let closed: Arc<[ConnectionId]> = closed.into();
            self.last_closed = HistoryVariable(Arc::clone(&closed));
            out.send(master, Message::ConnectionsClosed(closed));
        }
    }

    /// The worker id, while its lease is valid.
    fn worker_id(&self, now: Time) -> Option<u16> {
        let (ids, until) = self.ids.as_ref()?;
        (now < *until).then(|| ids.worker_id())
    }

    /// Takes a leased worker id. The lease counts from when it was asked for, since another server may get the worker id
    /// later. A lease that ends earlier than the present one is late, and ignored.
    fn on_worker_id_lease(
        &mut self,
        now: Time,
        (lease, asked): (WorkerIdLease, Time),
        out: &mut Outbox<StickySession>,
    ) {
        let until = asked + self.config.options.ids.worker_id_lease;
        if until <= now {
            return;
        }
        if self.worker_id(now).is_none() {
            out.note(Event::WorkerIdGranted(lease.worker_id));
        }
        match &mut self.ids {
            Some((ids, valid)) if *valid <= until => {
                ids.extend(lease);
                *valid = until;
            }
            Some(_) => {}
            None => self.ids = Some((Generator::new(lease), until)),
        }
    }

    fn make_id(&mut self, now: Now) -> Option<Id> {
        let millisecond = self.config.options.ids.millisecond(now);
        let (ids, until) = self.ids.as_mut()?;
        if now.mono >= *until {
            return None;
        }
        ids.make(millisecond)
    }

    /// Generates ids as the source does, without a lease: with a hash of the server's number as worker id.
    pub(super) fn use_unleased_worker_id(&mut self) {
        let hash = mix(self.me.node.number().into());
        let lease = WorkerIdLease {
            worker_id: (hash % u64::from(WORKER_IDS)) as u16,
            from: 0,
            until: END,
        };
        self.ids = Some((Generator::new(lease), Time::NEVER));
    }
}
