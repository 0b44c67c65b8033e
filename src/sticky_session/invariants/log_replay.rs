//! Replay of the databases' logs, apart from their own: what sessions and rooms must be after each entry.
//!
//! It counts posts and notifications where a database has them all, so it costs little after each entry, and shares no code with
//! [`State::apply`].

use std::fmt;

use netsplit::kv::{Key, Value};
use netsplit::{Incarnation, NodeId, SortedMap, SortedSet};

use super::super::ids::{ConnectionId, LogPosition, ProcessId, SessionId};
use super::super::log::Log;
use super::super::store::{Change, ClientOp, Entry, Room, Session, State};

/// Sessions and rooms as the log of one database has made them.
#[derive(Clone, Debug, Default)]
pub(in super::super) struct LogReplay {
    incarnation: Incarnation,
    position: LogPosition,
    timeline: u32,
    sessions: SortedMap<NodeId, ReplayedSession>,
    rooms: SortedMap<Key, ReplayedRoom>,
    /// Clients and rooms that the last entries have changed.
    changed: (Vec<NodeId>, Vec<Key>),
}

/// A session, with counts in place of its notifications.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct ReplayedSession {
    connection: ConnectionId,
    server: Option<ProcessId>,
    is_expired: bool,
    done: u64,
    /// Number of acknowledged notifications.
    acked: u64,
    /// Number of all notifications.
    sent: u64,
}

/// A room, with a count in place of its posts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct ReplayedRoom {
    posts: usize,
    last: Option<Value>,
    members: SortedSet<NodeId>,
}

impl LogReplay {
    /// Takes over the state of a database whose entries are not known.
    fn of(incarnation: Incarnation, log: &Log) -> LogReplay {
        let State {
            timeline,
            sessions,
            rooms,
        } = &log.state;
        let sessions = sessions.iter();
        let rooms = rooms.iter();
        LogReplay {
            incarnation,
            position: log.position,
            timeline: *timeline,
            sessions: sessions
                .map(|(client, session)| (*client, ReplayedSession::of(session)))
                .collect(),
            rooms: rooms
                .map(|(key, room)| (*key, ReplayedRoom::of(room)))
                .collect(),
            changed: Default::default(),
        }
    }

    /// Position up to which the log was replayed.
    pub(super) fn position(&self) -> LogPosition {
        self.position
    }

    /// Follows a database. Returns what its state should be, and what it is, if they differ.
    ///
    /// After a restart, and after it has installed a whole state, the database is compared with `others`, as far as one of them
    /// is at the same position.
    pub(in super::super) fn follow<'a>(
        &mut self,
        incarnation: Incarnation,
        log: &Log,
        mut others: impl Iterator<Item = &'a LogReplay>,
    ) -> Option<String> {
        if self.incarnation == incarnation {
            if self.position == log.position {
                return None;
            }
            if let Some(entries) = log.after(self.position) {
                let refused = entries.iter().find_map(|entry| self.apply(entry));
                return refused.or_else(|| self.difference(&log.state));
            }
        } else if self.position == log.position {
            self.incarnation = incarnation;
            return self.full_difference(&log.state);
        }
        let same = others.find(|other| other.position == log.position);
        let difference = same.and_then(|other| other.full_difference(&log.state));
        *self = LogReplay::of(incarnation, log);
        difference
    }

    /// Whether it has followed this incarnation to the end of its log.
    pub(super) fn is_current(&self, incarnation: Incarnation, log: &Log) -> bool {
        self.incarnation == incarnation && self.position == log.position
    }

    /// Applies an entry. Returns why the master must not have appended it, if so.
    fn apply(&mut self, entry: &Entry) -> Option<String> {
        self.position = entry.position;
        match &entry.change {
            Change::NewMaster { timeline } if *timeline == self.timeline => {}
            Change::NewMaster { timeline } => self.begin_timeline(*timeline),
            Change::Connect {
                connection,
                server,
                notified,
            } => return self.connect(*connection, *server, *notified),
            Change::Execute { client, after, ops } => {
                if let Some(session) = self.sessions.get_mut(client) {
                    session.done = session.done.max(after + ops.len() as u64);
                    self.changed.0.push(*client);
                    ops.iter().for_each(|op| self.execute(*client, *op));
                }
            }
            Change::AckNotifications(acks) => {
                for (id, up_to) in acks.iter() {
                    if let Some(session) = self.session(*id) {
                        session.acked = session.acked.max((*up_to).min(session.sent));
                    }
                }
            }
            Change::Disconnect(connections) => {
                for connection in connections.iter() {
                    if let Some(session) = self.session(connection.session)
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
        None
    }

    /// The session of this id, if it is the last one of its client.
    fn session(&mut self, id: SessionId) -> Option<&mut ReplayedSession> {
        let client = id.client.node;
        let session = self.sessions.get_mut(&client);
        let session = session.filter(|session| session.connection.session == id)?;
        self.changed.0.push(client);
        Some(session)
    }

    fn begin_timeline(&mut self, timeline: u32) {
        self.timeline = timeline;
        for session in self.sessions.values_mut() {
            (session.server, session.acked, session.sent) = (None, 0, 0);
        }
        for room in self.rooms.values_mut() {
            room.members = SortedSet::new();
        }
        self.changed.0.extend(self.sessions.keys().copied());
        self.changed.1.extend(self.rooms.keys().copied());
    }

    fn connect(
        &mut self,
        connection: ConnectionId,
        server: ProcessId,
        notified: u64,
    ) -> Option<String> {
        let client = connection.client();
        self.changed.0.push(client);
        let before = self.sessions.get(&client).copied();
        let mut refused = None;
        if let Some(before) = before {
            let last = before.connection;
            if connection < last {
                refused = Some(format!(
                    "{connection} was opened, but {client} has the newer connection {last}"
                ));
            } else if before.is_expired && last.session == connection.session {
                refused = Some(format!(
                    "{connection} was opened, but its session has expired"
                ));
            }
        }
        let is_same = |before: &ReplayedSession| before.connection.session == connection.session;
        let session = match before.filter(is_same) {
            Some(session) => session,
            None => {
                self.leave_rooms(client);
                let process = connection.session.client;
                let done = before.filter(|before| before.connection.session.client == process);
                ReplayedSession {
                    connection,
                    server: None,
                    is_expired: false,
                    done: done.map_or(0, |before| before.done),
                    acked: 0,
                    sent: 0,
                }
            }
        };
        let session = ReplayedSession {
            connection,
            server: Some(server),
            acked: session.acked.max(notified.min(session.sent)),
            ..session
        };
        self.sessions.insert(client, session);
        refused
    }

    fn execute(&mut self, client: NodeId, op: ClientOp) {
        let (ClientOp::Join(key) | ClientOp::Post(key, _)) = op;
        let room = self.rooms.entry(key).or_default();
        self.changed.1.push(key);
        match op {
            ClientOp::Join(_) => {
                room.members.insert(client);
                if let Some(session) = self.sessions.get_mut(&client) {
                    session.sent += 1;
                }
            }
            ClientOp::Post(_, post) => {
                room.posts += 1;
                room.last = Some(post);
                for member in &room.members {
                    if let Some(session) = self.sessions.get_mut(member) {
                        session.sent += 1;
                        self.changed.0.push(*member);
                    }
                }
            }
        }
    }

    fn expire(&mut self, id: SessionId) {
        if let Some(session) = self.session(id) {
            session.server = None;
            session.is_expired = true;
            session.sent = session.acked;
            self.leave_rooms(id.client.node);
        }
    }

    fn leave_rooms(&mut self, client: NodeId) {
        for (key, room) in &mut self.rooms {
            if room.members.remove(&client) {
                self.changed.1.push(*key);
            }
        }
    }

    /// Compares what the last entries have changed.
    fn difference(&mut self, state: &State) -> Option<String> {
        let (mut clients, mut rooms) = std::mem::take(&mut self.changed);
        let differs = clients
            .iter()
            .find_map(|client| self.session_difference(*client, state.sessions.get(client)));
        let differs = differs.or_else(|| {
            let mut rooms = rooms.iter();
            rooms.find_map(|key| self.room_difference(*key, state.rooms.get(key)))
        });
        // The allocations stay.
        clients.clear();
        rooms.clear();
        self.changed = (clients, rooms);
        differs.or_else(|| self.timeline_difference(state))
    }

    /// Compares everything.
    pub(super) fn full_difference(&self, state: &State) -> Option<String> {
        let clients: SortedSet<NodeId> = self
            .sessions
            .keys()
            .chain(state.sessions.keys())
            .copied()
            .collect();
        let rooms: SortedSet<Key> = self
            .rooms
            .keys()
            .chain(state.rooms.keys())
            .copied()
            .collect();
        let sessions = clients
            .iter()
            .find_map(|client| self.session_difference(*client, state.sessions.get(client)));
        let rooms = || {
            let mut rooms = rooms.iter();
            rooms.find_map(|key| self.room_difference(*key, state.rooms.get(key)))
        };
        sessions
            .or_else(rooms)
            .or_else(|| self.timeline_difference(state))
    }

    fn timeline_difference(&self, state: &State) -> Option<String> {
        let (known, found) = (self.timeline, state.timeline);
        (known != found).then(|| format!("timeline {found}, and not {known}"))
    }

    fn session_difference(&self, client: NodeId, found: Option<&Session>) -> Option<String> {
        let (known, found) = (self.sessions.get(&client), found.map(ReplayedSession::of));
        if known == found.as_ref() {
            return None;
        }
        let none = || format!("no session of {client}");
        let known = known.map_or_else(none, ReplayedSession::to_string);
        let found = found.map_or_else(none, |found| found.to_string());
        Some(format!("{found}, and not {known}"))
    }

    fn room_difference(&self, key: Key, found: Option<&Room>) -> Option<String> {
        let known = self.rooms.get(&key);
        let is_same = match (known, found) {
            (Some(known), Some(found)) => {
                known.posts == found.posts.len()
                    && known.last.as_ref() == found.posts.last()
                    && known.members == found.members
            }
            (known, found) => known.is_some() == found.is_some(),
        };
        if is_same {
            return None;
        }
        let known = known.cloned().unwrap_or_default();
        let found = found.map(ReplayedRoom::of).unwrap_or_default();
        Some(format!("{key} with {found}, and not with {known}"))
    }
}

impl ReplayedSession {
    fn of(session: &Session) -> ReplayedSession {
        ReplayedSession {
            connection: session.connection,
            server: session.server,
            is_expired: session.is_expired,
            done: session.done,
            acked: session.notified,
            sent: session.notified + session.notifications.len() as u64,
        }
    }
}

impl ReplayedRoom {
    fn of(room: &Room) -> ReplayedRoom {
        ReplayedRoom {
            posts: room.posts.len(),
            last: room.posts.last().copied(),
            members: room.members.clone(),
        }
    }
}

/// As in `c1.0/1#2 at s3.0 after operation 4 and notification 3 (2 acknowledged)`.
impl fmt::Display for ReplayedSession {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.connection)?;
        match self.server {
            Some(server) => write!(f, " at {server}")?,
            None if self.is_expired => f.write_str(" (expired)")?,
            None => f.write_str(" (closed)")?,
        }
        let ReplayedSession {
            done, acked, sent, ..
        } = self;
        write!(
            f,
            " after operation {done} and notification {sent} ({acked} acknowledged)"
        )
    }
}

/// As in `12 posts to v7 and members c1 c2`.
impl fmt::Display for ReplayedRoom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let posts = if self.posts == 1 { "post" } else { "posts" };
        write!(f, "{} {posts}", self.posts)?;
        if let Some(last) = self.last {
            write!(f, " to {last}")?;
        }
        f.write_str(" and members")?;
        super::super::store::write_list(f, self.members.iter())
    }
}
