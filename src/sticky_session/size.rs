//! Sizes of messages on the wire, in bytes. A connection id has 20, a log position 12, an operation id 4.

use netsplit::kv::ValueList;
use netsplit::process::Size;

use super::message::{ClientMessage, Message, Query, Reply};
use super::request::ResponseBody;
use super::store::total_size;

impl Size for Message {
    fn size(&self) -> usize {
        match self {
            Message::Upstream(_, _, message) => 28 + message.size(),
            Message::Forward(_, _, message) => 24 + message.size(),
            Message::Downstream(_, reply) => 20 + reply.size(),
            Message::ForwardResponse(_, reply, meta) => {
                let rooms = meta.changed.iter();
                let bytes = |posts: &ValueList| posts.bytes() as usize;
                let changed = rooms.map(|(_, posts)| 4 + posts.as_ref().map_or(0, bytes));
                28 + reply.size() + changed.sum::<usize>()
            }
            Message::Probe | Message::ProbeAck | Message::GetBackup => 1,
            Message::ServerStatus { .. } => 22,
            Message::MasterAnnounce { .. } => 26,
            Message::ListConnections { .. } | Message::BackupStored(_) => 12,
            Message::Connections { connections, .. } => 16 + 20 * connections.len(),
            Message::ConnectionsClosed(connections) => 20 * connections.len(),
            Message::Get(..) => 32,
            Message::Hit(_, _, posts) => 28 + posts.bytes() as usize,
            Message::Miss(..) => 33,
            Message::Fill { posts, .. } => 21 + posts.bytes() as usize,
            Message::Delete(..) => 8,
            Message::GetInvalidations { .. } => 24,
            Message::Invalidations { rooms, .. } => {
                25 + 4 * rooms.as_ref().map_or(0, |it| it.len())
            }
            Message::Marker(_) | Message::MarkerAck(_) => 8,
            Message::ReplicaPosition { .. } => 17,
            Message::LogEntries { entries, .. } => 16 + total_size(entries),
            Message::FullState { state, .. } => 16 + state.size(),
            Message::StoreBackup(_, state) => 12 + state.size(),
            Message::Backup(backup) => {
                1 + backup.as_ref().map_or(0, |(_, state)| 12 + state.size())
            }
            Message::LeaseRequest(..) | Message::LeaseResult { .. } => 48,
            Message::LeaseRegister(message) => message.size(),
        }
    }
}

impl Size for ClientMessage {
    fn size(&self) -> usize {
        match self {
            ClientMessage::Hello { .. } => 12,
            ClientMessage::Submit { ops, .. } => 16 + total_size(ops),
            ClientMessage::Query { query, .. } => 4 + query.size(),
            ClientMessage::NotificationsAck(_) => 8,
            ClientMessage::Heartbeat => 1,
        }
    }
}

impl Size for Query {
    fn size(&self) -> usize {
        match self {
            Query::Read(_) | Query::Peek(_) => 5,
            Query::Fill(..) => 13,
            Query::Who | Query::Id => 1,
        }
    }
}

impl Size for Reply {
    fn size(&self) -> usize {
        match self {
            Reply::Welcome { .. } | Reply::SessionExpired { .. } | Reply::NewTimeline { .. } => 12,
            Reply::Reset | Reply::HeartbeatAck => 1,
            Reply::SubmitAck(_) => 8,
            Reply::Notifications(_, notifications) => 8 + total_size(notifications),
            Reply::QueryResult(_, _, body) => 8 + body.size(),
        }
    }
}

impl Size for ResponseBody {
    fn size(&self) -> usize {
        match self {
            ResponseBody::Posted => 1,
            ResponseBody::Room(posts) => posts.bytes() as usize,
            ResponseBody::Connected(all) => 8 * all.len(),
            ResponseBody::NewId(_) => 8,
        }
    }
}
