//! A client: it keeps a session over changing connections and servers.
//!
//! It sends each operation until the master acknowledges it, and takes each notification once.

use std::sync::Arc;

use netsplit::kv::{Key, ValueList};
use netsplit::process::{Config, Damage, Input, Outcome, Process};
use netsplit::{Incarnation, NodeId, Now, OpId, Outbox, SortedMap, Span, SpanRange, Time};

use super::StickySession;
use super::client_queue::ClientQueue;
use super::events::Event;
use super::ids::{BALANCER, ConnectionId, ProcessId, SessionId};
use super::log::Record;
use super::message::{ClientMessage, Message, Query, Reply, Route, Timer};
use super::request::{Request, Response, ResponseBody};
use super::store::{ClientOp, Notification};

/// A client.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    config: Arc<Config<StickySession>>,
    me: ProcessId,
    balancers: Vec<NodeId>,
    /// The session and its newest connection, open or not.
    pub(super) connection: ConnectionId,
    /// When the server was heard last; none while there is no open connection.
    last_heard: Option<Time>,
    /// The server of the last open connection: the client's cookie.
    server: Option<NodeId>,
    /// Timeline of everything that the client knows.
    timeline: u32,
    queue: ClientQueue,
    /// Number of notifications that were received.
    notified: u64,
    /// Rooms that the client has joined, with the posts that it was notified of.
    rooms: SortedMap<Key, ValueList>,
    /// Timeline and number of posts in the last response about each room.
    shown: SortedMap<Key, (u32, usize)>,
    /// The operation in progress.
    current: Option<(OpId, Request)>,
    /// Timeline in which that operation began.
    current_timeline: u32,
    /// Attempts to connect or to get an answer, since the last success.
    attempts: u32,
}

impl Process for Client {
    type Protocol = StickySession;

    fn boot(
        config: &Arc<Config<StickySession>>,
        node: NodeId,
        incarnation: Incarnation,
        _: Now,
        _: &[Result<Record, Damage>],
        out: &mut Outbox<StickySession>,
    ) -> Client {
        let me = ProcessId { node, incarnation };
        let balancers = config.servers.iter().copied();
        // A random delay keeps the clients of a system from connecting all at once.
        let soon = SpanRange::new(Span::ZERO, config.options.client.resend);
        out.arm(Timer::Resend, soon);
        Client {
            config: Arc::clone(config),
            me,
            balancers: balancers.filter(|id| id.letter() == BALANCER).collect(),
            connection: ConnectionId {
                session: SessionId {
                    client: me,
                    number: 1,
                },
                number: 0,
            },
            last_heard: None,
            server: None,
            timeline: 0,
            // Twice the window, because clocks may run at different rates.
            queue: ClientQueue::new(config.options.loss_window() * 2),
            notified: 0,
            rooms: SortedMap::new(),
            shown: SortedMap::new(),
            current: None,
            current_timeline: 0,
            attempts: 0,
        }
    }

    fn step(&mut self, now: Now, input: Input<StickySession>, out: &mut Outbox<StickySession>) {
        match input {
            Input::Delivered(from, Message::Downstream(connection, reply))
                if connection == self.connection =>
            {
                self.on_reply(now.mono, from, reply, out);
            }
            Input::Requested(op, request) => self.on_request(now.mono, (op, request), out),
            Input::Fired(timer) => self.on_timer(now.mono, timer, out),
            Input::Quit => out.stop("was asked to quit"),
            // A client has no stream and no disk.
            _ => {}
        }
    }
}

impl Client {
    /// The open connection and its server.
    pub(super) fn connected(&self) -> Option<(ConnectionId, NodeId)> {
        self.last_heard.and(Some((self.connection, self.server?)))
    }

    /// The client's process, its timeline, and the number of its acknowledged operations.
    pub(super) fn acknowledged(&self) -> (ProcessId, u32, u64) {
        (self.me, self.timeline, self.queue.done())
    }

    /// The client's session, its timeline, and the number of notifications that it has received.
    pub(super) fn received(&self) -> (SessionId, u32, u64) {
        (self.connection.session, self.timeline, self.notified)
    }

    /// Timeline and number of posts in the last response about each room.
    pub(super) fn shown(&self) -> &SortedMap<Key, (u32, usize)> {
        &self.shown
    }

    /// Rooms that the client has joined, with the posts that it was notified of.
    pub(super) fn rooms(&self) -> &SortedMap<Key, ValueList> {
        &self.rooms
    }

    /// Returns whether all operations are acknowledged.
    pub(super) fn is_idle(&self) -> bool {
        self.queue.is_idle()
    }

    fn on_request(
        &mut self,
        now: Time,
        (op, request): (OpId, Request),
        out: &mut Outbox<StickySession>,
    ) {
        self.current = Some((op, request));
        self.current_timeline = self.timeline;
        self.attempts = 0;
        out.arm(Timer::OperationTimeout, self.config.options.client.give_up);
        match request {
            Request::Post(room, post) => self.queue.push(ClientOp::Post(room, post), now),
            Request::Look(_) => {
                self.complete_look(out);
                self.join(now);
            }
            Request::Read(_) | Request::Peek(_) | Request::Who | Request::Where => {}
        }
        self.send_unacked(out);
    }

    fn on_timer(&mut self, now: Time, timer: Timer, out: &mut Outbox<StickySession>) {
        match timer {
            Timer::Resend if self.last_heard.is_none() => self.connect(out),
            Timer::Resend => {
                self.attempts += 1;
                self.send_unacked(out);
            }
            Timer::OperationTimeout => self.on_operation_timeout(out),
            Timer::Heartbeat if self.last_heard.is_some() => {
                self.send(ClientMessage::Heartbeat, out);
                out.arm(Timer::Heartbeat, self.config.options.heartbeat.every);
            }
            Timer::ServerTimeout => self.on_server_timeout(now, out),
            _ => {}
        }
    }

    /// Disconnects if the server was silent for too long.
    fn on_server_timeout(&mut self, now: Time, out: &mut Outbox<StickySession>) {
        let Some(last_heard) = self.last_heard else {
            return;
        };
        let timeout = self.config.options.failure_timeout();
        let silent = now.since(last_heard);
        if silent < timeout {
            return out.arm(Timer::ServerTimeout, timeout - silent);
        }
        self.reconnect(out);
    }

    /// Gives up the connection and opens another.
    fn reconnect(&mut self, out: &mut Outbox<StickySession>) {
        if self.last_heard.take().is_some() {
            out.note(Event::Disconnected(self.server.unwrap_or(self.me.node)));
            out.disarm(Timer::Heartbeat);
            out.disarm(Timer::ServerTimeout);
            self.attempts = 0;
        }
        self.connect(out);
    }

    /// Asks for a connection. Each attempt has a new id, so that a reply to an earlier one can be ignored.
    fn connect(&mut self, out: &mut Outbox<StickySession>) {
        self.connection.number += 1;
        let (timeline, notified) = (self.timeline, self.notified);
        self.send(ClientMessage::Hello { timeline, notified }, out);
        self.arm_resend(out);
        self.attempts += 1;
    }

    /// Sets the resend timer, with exponential backoff. The random part spreads clients that were cut off at once.
    fn arm_resend(&self, out: &mut Outbox<StickySession>) {
        let options = &self.config.options.client;
        let wait = (options.resend * (1 << self.attempts.min(16))).min(options.resend_max);
        out.arm(Timer::Resend, SpanRange::new(wait * 3 / 4, wait));
    }

    /// Sends a message through a load balancer: the same for a connection, another for the next.
    fn send(&self, message: ClientMessage, out: &mut Outbox<StickySession>) {
        let node = u64::from(self.me.node.number());
        let number = u64::from(self.connection.number);
        let balancer = self.balancers[(node + number) as usize % self.balancers.len()];
        let address = if self.config.options.client.changes_address {
            node << 32 | number
        } else {
            node
        };
        let route = Route {
            cookie: self.server,
            address,
        };
        out.send(balancer, Message::Upstream(self.connection, route, message));
    }

    /// Sends all unacknowledged operations and the current query, and sets the resend timer for them.
    fn send_unacked(&mut self, out: &mut Outbox<StickySession>) {
        if self.last_heard.is_none() {
            return;
        }
        let mut waits = false;
        if !self.queue.is_idle() {
            let (after, ops) = self.queue.unacked(self.config.options.client.window);
            let known = self.queue.done();
            self.send(ClientMessage::Submit { known, after, ops }, out);
            waits = true;
        }
        if let Some((op, query)) = self.query() {
            self.send(ClientMessage::Query { op, query }, out);
            waits = true;
        }
        if waits {
            self.arm_resend(out);
        } else {
            out.disarm(Timer::Resend);
        }
    }

    /// The query of the current operation. Only the first attempt reads the cache: it may be unreachable or stale.
    fn query(&self) -> Option<(OpId, Query)> {
        let (op, request) = self.current?;
        let query = match request {
            Request::Peek(room) if self.attempts == 0 => Query::Peek(room),
            Request::Read(room) | Request::Peek(room) => Query::Read(room),
            Request::Who => Query::Who,
            Request::Where => Query::Id,
            Request::Post(..) | Request::Look(_) => return None,
        };
        Some((op, query))
    }

    fn on_reply(&mut self, now: Time, from: NodeId, reply: Reply, out: &mut Outbox<StickySession>) {
        if let Some(last_heard) = &mut self.last_heard {
            *last_heard = now;
        }
        match reply {
            Reply::Welcome { timeline, done } if self.last_heard.is_none() => {
                self.on_welcome(now, (from, timeline, done), out);
            }
            Reply::SessionExpired { timeline, done } if self.last_heard.is_none() => {
                self.on_session_expired(now, timeline, done, out);
            }
            Reply::NewTimeline { timeline, done } => {
                self.reconcile(now, timeline, done, out);
                self.complete_post(out);
                self.attempts = 0;
                self.reconnect(out);
            }
            Reply::Reset => self.reconnect(out),
            Reply::SubmitAck(done) if self.last_heard.is_some() => {
                let before = self.queue.backlog();
                self.queue.ack(done, now);
                self.complete_post(out);
                // Operations behind the window have not been sent yet.
                if before > self.config.options.client.window && self.queue.backlog() < before {
                    self.send_unacked(out);
                }
            }
            Reply::Notifications(first, notifications) if self.last_heard.is_some() => {
                self.on_notifications(first, &notifications, out);
            }
            Reply::QueryResult(op, timeline, body) => {
                self.on_query_result(op, timeline, body, out);
            }
            Reply::Welcome { .. } | Reply::SessionExpired { .. } => {}
            Reply::SubmitAck(_) | Reply::Notifications(..) | Reply::HeartbeatAck => {}
        }
    }

    /// The connection is open, and the session goes on.
    fn on_welcome(
        &mut self,
        now: Time,
        (server, timeline, done): (NodeId, u32, u64),
        out: &mut Outbox<StickySession>,
    ) {
        out.note(Event::Connected(server));
        (self.last_heard, self.server, self.attempts) = (Some(now), Some(server), 0);
        out.arm(Timer::Heartbeat, self.config.options.heartbeat.every);
        out.arm(Timer::ServerTimeout, self.config.options.failure_timeout());
        self.reconcile(now, timeline, done, out);
        self.complete_post(out);
        self.join(now);
        self.send_unacked(out);
    }

    /// Begins another session. Operations that the expired one has not executed have failed for good. In another timeline they may have
    /// been executed, and seen by others, before a failover has lost them.
    fn on_session_expired(
        &mut self,
        now: Time,
        timeline: u32,
        done: u64,
        out: &mut Outbox<StickySession>,
    ) {
        out.note(Event::SessionRejected(self.connection.session));
        let outcome = if timeline == self.current_timeline {
            Outcome::Failed
        } else {
            Outcome::Unknown
        };
        self.reconcile(now, timeline, done, out);
        self.complete_post(out);
        if let Some((op, Request::Post(..))) = self.current {
            self.respond(op, outcome, out);
        }
        self.queue.clear();
        self.forget_rooms();
        self.connection.session.number += 1;
        self.attempts = 0;
        self.connect(out);
    }

    /// Compares the acknowledged operations with the number that the databases have executed: a failover may have lost some.
    fn reconcile(&mut self, now: Time, timeline: u32, done: u64, out: &mut Outbox<StickySession>) {
        let lost = self.queue.reconcile(done, now);
        if self.config.options.rules.tell_losses {
            lost.iter()
                .for_each(|post| out.note(Event::WriteLost(*post)));
        } else {
            self.queue.take_lost();
        }
        if timeline != self.timeline {
            self.timeline = timeline;
            self.forget_rooms();
        }
    }

    fn forget_rooms(&mut self) {
        self.notified = 0;
        self.rooms.clear();
    }

    /// Joins the room of the current look, if that is not done or under way.
    fn join(&mut self, now: Time) {
        if let Some((_, Request::Look(room))) = self.current
            && !self.rooms.contains_key(&room)
            && !self.queue.is_pending(ClientOp::Join(room))
        {
            self.queue.push(ClientOp::Join(room), now);
        }
    }

    /// Takes new notifications and acknowledges them. Notifications behind a gap are ignored: the master sends them again.
    fn on_notifications(
        &mut self,
        first: u64,
        notifications: &[Notification],
        out: &mut Outbox<StickySession>,
    ) {
        let accepts_gaps = !self.config.options.rules.retain_notifications;
        if first > self.notified + 1 && !accepts_gaps {
            return;
        }
        for (number, notification) in (first..).zip(notifications) {
            if number <= self.notified {
                continue;
            }
            self.notified = number;
            match notification {
                Notification::Joined(room, posts) => {
                    self.rooms.insert(*room, posts.clone());
                }
                Notification::Posted(room, post) => {
                    if let Some(posts) = self.rooms.get_mut(room) {
                        posts.push(*post);
                    }
                }
            }
        }
        self.send(ClientMessage::NotificationsAck(self.notified), out);
        self.complete_look(out);
    }

    /// Ends the current operation if it is an acknowledged post.
    fn complete_post(&mut self, out: &mut Outbox<StickySession>) {
        if let Some((op, Request::Post(room, post))) = self.current
            && !self.queue.is_pending(ClientOp::Post(room, post))
        {
            self.complete(op, self.timeline, ResponseBody::Posted, out);
        }
    }

    /// Ends the current operation if it is a look at a joined room, and the client has not shown more of that room before.
    fn complete_look(&mut self, out: &mut Outbox<StickySession>) {
        if let Some((op, Request::Look(room))) = self.current
            && let Some(posts) = self.rooms.get(&room)
            && !self.is_stale(room, self.timeline, posts.len())
        {
            let posts = posts.clone();
            self.complete(op, self.timeline, ResponseBody::Room(posts), out);
        }
    }

    /// Ends the current query. If the result is stale or of an unknown timeline, the client asks the master instead.
    fn on_query_result(
        &mut self,
        op: OpId,
        timeline: u32,
        body: ResponseBody,
        out: &mut Outbox<StickySession>,
    ) {
        let Some((op, request)) = self.current.filter(|(current, _)| *current == op) else {
            return;
        };
        if let (ResponseBody::Room(posts), Request::Read(room) | Request::Peek(room)) =
            (&body, request)
            && self.is_stale(room, timeline, posts.len())
        {
            self.attempts = self.attempts.max(1);
            return self.send_unacked(out);
        }
        self.complete(op, timeline, body, out);
    }

    fn is_stale(&self, room: Key, timeline: u32, posts: usize) -> bool {
        let shown = self.shown.get(&room).copied().unwrap_or_default();
        self.config.options.rules.monotonic_reads
            && (timeline != self.timeline || (timeline, posts) < shown)
    }

    fn complete(
        &mut self,
        op: OpId,
        timeline: u32,
        body: ResponseBody,
        out: &mut Outbox<StickySession>,
    ) {
        let room = self.current.and_then(|(_, request)| request.room());
        if let (ResponseBody::Room(posts), Some(room)) = (&body, room) {
            self.shown.insert(room, (timeline, posts.len()));
        }
        // Only responses about a room report lost posts.
        let lost = room.map(|_| self.queue.take_lost());
        let response = Response {
            timeline,
            server: self.server.unwrap_or(self.me.node),
            lost: lost.unwrap_or_default().into(),
            body,
        };
        self.respond(op, Outcome::Ok(response), out);
    }

    fn respond(&mut self, op: OpId, outcome: Outcome<Response>, out: &mut Outbox<StickySession>) {
        self.current = None;
        out.disarm(Timer::OperationTimeout);
        out.respond(op, outcome);
    }

    /// Ends the current operation without a result. The client goes on sending a post, which may still be executed.
    fn on_operation_timeout(&mut self, out: &mut Outbox<StickySession>) {
        let Some((op, request)) = self.current else {
            return;
        };
        out.note(Event::ClientTimeout(request));
        let outcome = match request {
            Request::Post(..) => Outcome::Unknown,
            _ => Outcome::Failed,
        };
        self.respond(op, outcome, out);
    }
}
