//! State of the databases: rooms, and a session for each client.
//!
//! Only entries of the log change it, so databases with the same log have the same state.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use netsplit::kv::{Key, Value, ValueList};
use netsplit::plural::counted;
use netsplit::process::Size;
use netsplit::{NodeId, SortedMap, SortedSet};

use super::ids::{ConnectionId, LogPosition, ProcessId, SessionId};

/// An operation of a client that is executed exactly once.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ClientOp {
    /// Append a post to a room.
    Post(Key, Value),
    /// Join a room: the client is notified of its posts, those so far included.
    Join(Key),
}

impl ClientOp {
    /// The room that it posts in, if it is a post.
    pub(super) fn posts_in(&self) -> Option<Key> {
        match self {
            ClientOp::Post(room, _) => Some(*room),
            ClientOp::Join(_) => None,
        }
    }
}

/// A notification of a client, delivered once and in order.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Notification {
    /// The client has joined this room, which has these posts.
    Joined(Key, ValueList),
    /// A room that the client has joined got this post.
    Posted(Key, Value),
}

/// A change of the state, as the log records it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Change {
    /// Another master begins. If it may lack acknowledged writes, it begins a new timeline, which closes all connections and
    /// drops all notifications.
    NewMaster {
        /// Its timeline.
        timeline: u32,
    },
    /// A session is resumed on another connection.
    Connect {
        /// The connection.
        connection: ConnectionId,
        /// The server at its other end.
        server: ProcessId,
        /// Number of notifications that the client has received.
        notified: u64,
    },
    /// Operations of a client are executed.
    Execute {
        /// The client.
        client: NodeId,
        /// Number of its operations before these.
        after: u64,
        /// The operations.
        ops: Arc<[ClientOp]>,
    },
    /// Clients have acknowledged all notifications up to these numbers.
    AckNotifications(Arc<[(SessionId, u64)]>),
    /// These connections are closed.
    Disconnect(Arc<[ConnectionId]>),
    /// These sessions expire.
    ExpireSessions(Arc<[SessionId]>),
    /// These sessions expire, and are forgotten.
    ForgetSessions(Arc<[SessionId]>),
}

/// An entry of the log.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Entry {
    /// Its position.
    pub position: LogPosition,
    /// The change.
    pub change: Change,
}

impl Entry {
    /// Bytes of the posts in it.
    pub(super) fn post_bytes(&self) -> usize {
        let Change::Execute { ops, .. } = &self.change else {
            return 0;
        };
        let bytes = |op: &ClientOp| match op {
            ClientOp::Post(_, post) => post.bytes as usize,
            ClientOp::Join(_) => 0,
        };
        ops.iter().map(bytes).sum()
    }
}

/// The last session of a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Session {
    /// Its newest connection. Messages of older ones are refused.
    pub connection: ConnectionId,
    /// Server at the other end; none if the connection is closed.
    pub server: Option<ProcessId>,
    /// Log position of the entry that opened the connection.
    pub connected_at: LogPosition,
    /// Whether the session has expired. It is kept, so that a client that comes back late learns of it.
    pub is_expired: bool,
    /// Number of the client's operations that are executed, in all sessions of its incarnation.
    pub done: u64,
    /// Notifications that the client has not acknowledged, the oldest first.
    pub notifications: VecDeque<Notification>,
    /// Number of notifications that the client has acknowledged.
    pub notified: u64,
}

/// A room.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Room {
    /// Its posts, the oldest first.
    pub posts: ValueList,
    /// Clients that are notified of posts.
    pub members: SortedSet<NodeId>,
}

/// State of a database.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct State {
    /// Epoch of the last master that may have lacked acknowledged writes; 0 if there was none.
    pub timeline: u32,
    /// Sessions by client.
    pub sessions: SortedMap<NodeId, Session>,
    /// Rooms by key.
    pub rooms: SortedMap<Key, Room>,
}

/// Result of resuming a session on a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ResumeResult {
    /// The session moves to this connection.
    Accepted,
    /// The session is on this connection already, at the same server.
    Duplicate,
    /// The client has a newer connection, or has this one at another server.
    Stale,
    /// The session has expired.
    Expired,
}

impl State {
    /// Decides whether a session can be resumed on a connection to a server.
    pub fn resume(&self, connection: ConnectionId, server: ProcessId) -> ResumeResult {
        let Some(session) = self.sessions.get(&connection.client()) else {
            return ResumeResult::Accepted;
        };
        if session.is_expired && session.connection.session == connection.session {
            return ResumeResult::Expired;
        }
        if connection > session.connection {
            return ResumeResult::Accepted;
        }
        if connection == session.connection && session.server == Some(server) {
            return ResumeResult::Duplicate;
        }
        ResumeResult::Stale
    }

    /// Returns whether a connection is open, and the newest of its client.
    pub fn is_current(&self, connection: ConnectionId) -> bool {
        let session = self.sessions.get(&connection.client());
        session.is_some_and(|session| session.connection == connection && session.server.is_some())
    }

    /// Connected clients, each with its session and server.
    pub fn connected(&self) -> impl Iterator<Item = (&NodeId, &Session, ProcessId)> {
        let sessions = self.sessions.iter();
        sessions.filter_map(|(client, session)| Some((client, session, session.server?)))
    }

    /// Number of operations of a client process that are executed.
    pub(super) fn done(&self, client: ProcessId) -> u64 {
        let session = self.sessions.get(&client.node);
        let session = session.filter(|session| session.connection.session.client == client);
        session.map_or(0, |session| session.done)
    }

    /// Posts of a room.
    pub fn posts(&self, room: Key) -> ValueList {
        let room = self.rooms.get(&room);
        room.map(|room| room.posts.clone()).unwrap_or_default()
    }

    /// Bytes of the posts of all rooms.
    pub(super) fn post_bytes(&self) -> usize {
        let rooms = self.rooms.values();
        rooms.map(|room| room.posts.bytes() as usize).sum()
    }

    /// Applies an entry. Adds the clients that get notifications to `notified`.
    pub fn apply(&mut self, entry: &Entry, notified: &mut Vec<NodeId>) {
        match &entry.change {
            Change::NewMaster { timeline } if *timeline == self.timeline => {}
            Change::NewMaster { timeline } => self.begin_timeline(*timeline),
            Change::Connect {
                connection,
                server,
                notified,
            } => self.connect(*connection, *server, *notified, entry.position),
            Change::Execute { client, after, ops } => {
                for (number, op) in (after + 1..).zip(ops.iter()) {
                    self.execute(*client, (number, *op), notified);
                }
            }
            Change::AckNotifications(acks) => {
                for (session, up_to) in acks.iter() {
                    self.acknowledge(*session, *up_to);
                }
            }
            Change::Disconnect(connections) => {
                for connection in connections.iter() {
                    if let Some(session) = self.sessions.get_mut(&connection.client())
                        && session.connection == *connection
                    {
                        session.server = None;
                    }
                }
            }
            Change::ExpireSessions(sessions) => sessions.iter().for_each(|id| self.expire(*id)),
            Change::ForgetSessions(sessions) => {
                for id in sessions.iter() {
                    self.expire(*id);
                    self.sessions.remove(&id.client.node);
                }
            }
        }
    }

    fn begin_timeline(&mut self, timeline: u32) {
        self.timeline = timeline;
        for session in self.sessions.values_mut() {
            session.server = None;
            session.notifications.clear();
            session.notified = 0;
        }
        let rooms = self.rooms.values_mut();
        rooms.for_each(|room| room.members.clear());
    }

    fn connect(
        &mut self,
        connection: ConnectionId,
        server: ProcessId,
        notified: u64,
        position: LogPosition,
    ) {
        let client = connection.client();
        let before = self.sessions.get(&client);
        if before.is_none_or(|before| before.connection.session != connection.session) {
            // Operations are counted over all sessions of an incarnation.
            let is_same_client =
                |before: &&Session| before.connection.session.client == connection.session.client;
            let done = before
                .filter(is_same_client)
                .map_or(0, |before| before.done);
            self.leave_rooms(client);
            let session = Session {
                connection,
                server: None,
                connected_at: position,
                is_expired: false,
                done,
                notifications: VecDeque::new(),
                notified: 0,
            };
            self.sessions.insert(client, session);
        }
        if let Some(session) = self.sessions.get_mut(&client) {
            session.connection = connection;
            session.server = Some(server);
            session.connected_at = position;
        }
        self.acknowledge(connection.session, notified);
    }

    fn leave_rooms(&mut self, client: NodeId) {
        for room in self.rooms.values_mut() {
            room.members.remove(&client);
        }
    }

    fn execute(
        &mut self,
        client: NodeId,
        (number, op): (u64, ClientOp),
        notified: &mut Vec<NodeId>,
    ) {
        let Some(session) = self.sessions.get_mut(&client) else {
            return;
        };
        session.done = session.done.max(number);
        match op {
            ClientOp::Join(key) => {
                let room = self.rooms.entry(key).or_default();
                room.members.insert(client);
                let joined = Notification::Joined(key, room.posts.clone());
                session.notifications.push_back(joined);
                notified.push(client);
            }
            ClientOp::Post(key, post) => {
                let room = self.rooms.entry(key).or_default();
                room.posts.push(post);
                for member in &room.members {
                    if let Some(session) = self.sessions.get_mut(member) {
                        let posted = Notification::Posted(key, post);
                        session.notifications.push_back(posted);
                        notified.push(*member);
                    }
                }
            }
        }
    }

    fn acknowledge(&mut self, id: SessionId, up_to: u64) {
        if let Some(session) = self.sessions.get_mut(&id.client.node)
            && session.connection.session == id
        {
            while session.notified < up_to && session.notifications.pop_front().is_some() {
                session.notified += 1;
            }
        }
    }

    fn expire(&mut self, id: SessionId) {
        if let Some(session) = self.sessions.get_mut(&id.client.node)
            && session.connection.session == id
        {
            session.server = None;
            session.is_expired = true;
            session.notifications.clear();
            self.leave_rooms(id.client.node);
        }
    }
}

/// Total size of several items.
pub(super) fn total_size<T: Size>(items: &[T]) -> usize {
    items.iter().map(Size::size).sum()
}

impl Size for ClientOp {
    fn size(&self) -> usize {
        match self {
            ClientOp::Post(_, post) => 5 + post.bytes as usize,
            ClientOp::Join(_) => 5,
        }
    }
}

impl Size for Notification {
    fn size(&self) -> usize {
        match self {
            Notification::Joined(_, posts) => 5 + posts.bytes() as usize,
            Notification::Posted(_, post) => 5 + post.bytes as usize,
        }
    }
}

impl Size for Entry {
    fn size(&self) -> usize {
        let change = match &self.change {
            Change::NewMaster { .. } => 4,
            Change::Connect { .. } => 40,
            Change::Execute { ops, .. } => 16 + total_size(ops),
            Change::AckNotifications(acks) => 24 * acks.len(),
            Change::Disconnect(connections) => 20 * connections.len(),
            Change::ExpireSessions(sessions) | Change::ForgetSessions(sessions) => {
                16 * sessions.len()
            }
        };
        12 + change
    }
}

impl Size for State {
    fn size(&self) -> usize {
        let rooms = self.rooms.values();
        let rooms = rooms.map(|room| 8 + room.posts.bytes() as usize + 4 * room.members.len());
        64 * self.sessions.len() + rooms.sum::<usize>()
    }
}

impl fmt::Display for ClientOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClientOp::Post(room, post) => write!(f, "{room}+{post}"),
            ClientOp::Join(room) => write!(f, "join {room}"),
        }
    }
}

impl fmt::Display for Notification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Notification::Joined(room, posts) => {
                write!(f, "{room} with {}", counted(posts.len(), "post"))
            }
            Notification::Posted(room, post) => write!(f, "{room}+{post}"),
        }
    }
}

/// Writes items, each behind a space.
pub(super) fn write_list<T: fmt::Display>(
    f: &mut fmt::Formatter<'_>,
    items: impl IntoIterator<Item = T>,
) -> fmt::Result {
    items.into_iter().try_for_each(|item| write!(f, " {item}"))
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.position)?;
        match &self.change {
            Change::NewMaster { timeline } => write!(f, " new master, timeline {timeline}"),
            Change::Connect {
                connection, server, ..
            } => write!(f, " connect {connection} to {server}"),
            Change::Execute { client, after, ops } => {
                write!(f, " {client} after {after}:")?;
                write_list(f, ops.iter())
            }
            Change::AckNotifications(acks) => {
                write!(f, " notifications_ack of {}", counted(acks.len(), "client"))
            }
            Change::Disconnect(connections) => {
                f.write_str(" disconnect")?;
                write_list(f, connections.iter())
            }
            Change::ExpireSessions(sessions) => {
                f.write_str(" expire")?;
                write_list(f, sessions.iter())
            }
            Change::ForgetSessions(sessions) => {
                f.write_str(" forget")?;
                write_list(f, sessions.iter())
            }
        }
    }
}
