//! Operations that clients are asked for, their responses, and how checkers see them.

use std::fmt;
use std::sync::Arc;

use netsplit::NodeId;
use netsplit::kv::{self, Key, KvCall, Value, ValueList};
use netsplit::mode::{GeneratedId, LogCall, LogOp, PresenceCall, ReadFrom};
use netsplit::plural::counted;

use super::snowflake::Id;

/// An operation of a client. A room is a list of posts, one for each key.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Request {
    /// Append a post to a room.
    Post(Key, Value),
    /// Read a room from the master database.
    Read(Key),
    /// Read a room from the cache, if it is there.
    Peek(Key),
    /// Return the posts of a room that the client was notified of. The first look joins the room.
    Look(Key),
    /// List the connected clients, each with its server.
    Who,
    /// Make an id at the client's server.
    Where,
}

impl Request {
    /// The room that it concerns, if any.
    pub(super) fn room(&self) -> Option<Key> {
        match self {
            Request::Post(room, _)
            | Request::Read(room)
            | Request::Peek(room)
            | Request::Look(room) => Some(*room),
            Request::Who | Request::Where => None,
        }
    }
}

/// Any operation as the checkers of availability and promptness see it: a read, as all are answered alike.
pub fn any_call(_: &Request, _: Option<&Response>) -> Option<KvCall> {
    Some(KvCall::new(kv::Request::Get(Key(0)), None))
}

/// Response to an operation.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Response {
    /// Timeline of the data. It grows when a failover loses acknowledged writes.
    pub timeline: u32,
    /// Server that the client was connected to.
    pub server: NodeId,
    /// Acknowledged posts of this client that a failover has lost. Each is reported once, with a response about a room.
    pub lost: Arc<[Value]>,
    /// The result.
    pub body: ResponseBody,
}

/// Result of an operation.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum ResponseBody {
    /// The post is in the room.
    Posted,
    /// Posts of a room, the oldest first.
    Room(ValueList),
    /// Connected clients, each with its server.
    Connected(Arc<[(NodeId, NodeId)]>),
    /// A new unique id.
    NewId(Id),
}

/// An operation as the checkers of logs see it.
pub fn log_call(request: &Request, response: Option<&Response>) -> Option<LogCall> {
    let values = response.and_then(|response| match &response.body {
        ResponseBody::Room(posts) => Some(posts.clone()),
        _ => None,
    });
    let reads = |from| LogOp::Reads { from, values };
    let (key, deed) = match *request {
        Request::Post(room, post) => (room, LogOp::Appends(post)),
        Request::Read(room) => (room, reads(ReadFrom::Source)),
        Request::Peek(room) => (room, reads(ReadFrom::Cache)),
        Request::Look(room) => (room, reads(ReadFrom::Own)),
        Request::Who | Request::Where => return None,
    };
    Some(LogCall {
        key,
        deed,
        era: response.map(|response| response.timeline),
        lost: response.map_or_else(Arc::default, |response| Arc::clone(&response.lost)),
    })
}

/// An operation as the presence checker sees it.
pub fn presence_call(_: &Request, response: Option<&Response>) -> Option<PresenceCall> {
    let response = response?;
    let shown = match &response.body {
        ResponseBody::Connected(all) => Some(Arc::clone(all)),
        ResponseBody::NewId(_) => None,
        ResponseBody::Posted | ResponseBody::Room(_) => return None,
    };
    Some(PresenceCall {
        at: response.server,
        shown,
    })
}

/// An operation as the checker of unique ids sees it.
pub fn generated_id(_: &Request, response: Option<&Response>) -> Option<GeneratedId> {
    match response?.body {
        ResponseBody::NewId(id) => Some(GeneratedId {
            id: id.0,
            maker: id.worker_id().into(),
        }),
        _ => None,
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Post(room, post) => write!(f, "post {room}+{post}"),
            Request::Read(room) => write!(f, "read {room}"),
            Request::Peek(room) => write!(f, "peek {room}"),
            Request::Look(room) => write!(f, "look {room}"),
            Request::Who => f.write_str("who"),
            Request::Where => f.write_str("where"),
        }
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.body)?;
        if self.timeline > 0 {
            write!(f, ", timeline {}", self.timeline)?;
        }
        for (index, post) in self.lost.iter().enumerate() {
            write!(f, "{}{post}", if index == 0 { ", lost: " } else { " " })?;
        }
        Ok(())
    }
}

impl fmt::Display for ResponseBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ResponseBody::Posted => f.write_str("posted"),
            ResponseBody::Room(posts) => {
                write!(f, "{}", counted(posts.len(), "post"))?;
                match posts.last() {
                    Some(last) => write!(f, " to {last}"),
                    None => Ok(()),
                }
            }
            ResponseBody::Connected(all) => write!(f, "{} connected", all.len()),
            ResponseBody::NewId(id) => write!(f, "id {id}"),
        }
    }
}
