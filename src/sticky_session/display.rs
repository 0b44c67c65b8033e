//! One-line formats of messages.

use std::fmt::{self, Display, Formatter};

use netsplit::plural::counted;
use netsplit::process::Kinds;

use super::message::{ClientMessage, FillLease, Message, Query, QueryId, Reply};
use super::store::write_list;

impl Display for Message {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let name = Message::KINDS[self.kind()];
        match self {
            Message::Upstream(connection, _, message) => write!(f, "{connection} {message}"),
            Message::Downstream(connection, reply) => write!(f, "{connection} {reply}"),
            Message::Forward(_, connection, message) => write!(f, "{name} {connection} {message}"),
            Message::ForwardResponse(connection, reply, meta) => {
                write!(f, "{name} {connection} {reply}, epoch {}", meta.epoch)?;
                for (room, posts) in meta.changed.iter() {
                    if let Some(posts) = posts {
                        write!(f, ", {room} with {}", counted(posts.len(), "post"))?;
                    }
                }
                Ok(())
            }
            Message::ServerStatus {
                incarnation,
                connections,
                ..
            } => write!(
                f,
                "{name}, incarnation {}, {}",
                incarnation.0,
                counted(connections.count, "connection")
            ),
            Message::MasterAnnounce {
                epoch,
                timeline,
                lease,
            } => {
                write!(f, "{name}, epoch {epoch}, timeline {timeline}")?;
                match lease {
                    Some((lease, ..)) => write!(f, ", worker id {lease}"),
                    None => Ok(()),
                }
            }
            Message::ListConnections { up_to } => write!(f, "{name} up to {up_to}"),
            Message::Connections {
                up_to, connections, ..
            } => {
                write!(f, "{name} up to {up_to}:")?;
                write_list(f, connections.iter())
            }
            Message::ConnectionsClosed(connections) => {
                write!(f, "{name}:")?;
                write_list(f, connections.iter())
            }
            Message::LeaseRegister(message) => message.fmt(f),
            _ => self.fmt_storage(name, f),
        }
    }
}

impl Message {
    /// Formats messages of caches, databases and backup stores.
    fn fmt_storage(&self, name: &str, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Message::Get(query, room, epoch) => {
                write!(f, "{name} {room} for {query}, epoch {epoch}")
            }
            Message::Hit(query, _, posts) => {
                write!(f, "{name} for {query}, {}", counted(posts.len(), "post"))
            }
            Message::Miss(query, room, Some(lease)) => {
                write!(f, "{name} {room} for {query}, {lease}")
            }
            Message::Miss(query, room, None) => write!(f, "{name} {room} for {query}"),
            Message::Fill {
                room, epoch, posts, ..
            } => write!(
                f,
                "{name} {room} with {}, epoch {epoch}",
                counted(posts.len(), "post")
            ),
            Message::Delete(room, epoch) => write!(f, "{name} {room}, epoch {epoch}"),
            Message::GetInvalidations { after, .. } => write!(f, "{name} after {after}"),
            Message::Invalidations { up_to, rooms, .. } => match rooms {
                Some(rooms) => write!(f, "{name} up to {up_to}, {}", counted(rooms.len(), "room")),
                None => write!(f, "{name} up to {up_to}, all rooms"),
            },
            Message::ReplicaPosition {
                position,
                wants_more,
                ..
            } => {
                let more = if *wants_more { ", wants more" } else { "" };
                write!(f, "{name} {position}{more}")
            }
            Message::LogEntries { after, entries, .. } => {
                write!(f, "{name} after {after}:")?;
                write_list(f, entries.iter())
            }
            Message::FullState { position, .. } | Message::StoreBackup(position, _) => {
                write!(f, "{name} at {position}")
            }
            Message::LeaseRequest(id, change) => write!(f, "{name} {id}: {change}"),
            Message::LeaseResult {
                id,
                made,
                version,
                lease,
            } => {
                let made = if *made { "made" } else { "not made" };
                write!(f, "{name} {id}: {made}, {lease} {version}")
            }
            Message::BackupStored(position) => write!(f, "{name} {position}"),
            Message::Marker(marker) | Message::MarkerAck(marker) => write!(f, "{name} {marker}"),
            Message::Backup(Some((position, _))) => write!(f, "{name} at {position}"),
            Message::Backup(None) => write!(f, "{name}: none"),
            _ => f.write_str(name),
        }
    }
}

impl Display for ClientMessage {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            ClientMessage::Hello { timeline, notified } => {
                write!(
                    f,
                    "hello, timeline {timeline}, {}",
                    counted(notified, "notification")
                )
            }
            ClientMessage::Submit { after, ops, .. } => {
                write!(f, "submit after {after}:")?;
                write_list(f, ops.iter())
            }
            ClientMessage::Query { op, query } => write!(f, "query {op} {query}"),
            ClientMessage::NotificationsAck(up_to) => write!(f, "notifications_ack {up_to}"),
            ClientMessage::Heartbeat => f.write_str("heartbeat"),
        }
    }
}

impl Display for Query {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Query::Read(room) => write!(f, "read {room}"),
            Query::Peek(room) => write!(f, "peek {room}"),
            Query::Fill(room, lease) => write!(f, "read {room}, {lease}"),
            Query::Who => f.write_str("who"),
            Query::Id => f.write_str("id"),
        }
    }
}

impl Display for Reply {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Welcome { timeline, done } => {
                write!(f, "welcome, timeline {timeline}, {done} done")
            }
            Reply::SessionExpired { timeline, done } => {
                write!(f, "session_expired, timeline {timeline}, {done} done")
            }
            Reply::NewTimeline { timeline, done } => {
                write!(f, "new_timeline, timeline {timeline}, {done} done")
            }
            Reply::Reset => f.write_str("reset"),
            Reply::SubmitAck(done) => write!(f, "submit_ack {done}"),
            Reply::Notifications(first, notifications) => {
                write!(f, "notifications from {first}:")?;
                write_list(f, notifications.iter())
            }
            Reply::QueryResult(op, _, body) => write!(f, "query_result {op}: {body}"),
            Reply::HeartbeatAck => f.write_str("heartbeat_ack"),
        }
    }
}

impl Display for QueryId {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.connection, self.op)
    }
}

impl Display for FillLease {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "lease {}", self.0)
    }
}
