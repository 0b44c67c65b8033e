//! Points: what servers do, in the terms in which a fault can wait for it.

use netsplit::{NodeId, Time};

/// What a server does at a point.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Verb {
    /// It sends a message.
    Sends,
    /// It writes bytes to a file, or a record.
    Writes,
    /// It creates, removes or resizes a file.
    Changes,
    /// It gives a file a new name.
    Renames,
    /// It begins a sync.
    Syncs,
}

/// The kind of a reply has this before the kind of its request.
pub(crate) const REPLY: &str = "reply to ";

impl Verb {
    /// Its key in a scenario file.
    pub fn key(self) -> &'static str {
        ["sends", "writes", "changes", "renames", "syncs"][self as usize]
    }
}

/// One time that a server has reached a point.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reached {
    /// The time.
    pub at: Time,
    /// The server.
    pub node: NodeId,
    /// What it has done.
    pub verb: Verb,
    /// The kind of the message or the record, or the path of the file.
    pub object: String,
    /// The receiver of a message.
    pub peer: Option<NodeId>,
    /// The port to which its connection or the datagram goes; 0 if it has none.
    pub port: u16,
    /// The node that has opened the stream of the message, if it is on one.
    pub opener: Option<NodeId>,
}

impl Reached {
    /// What the server has done, as the predicate of a sentence.
    pub(crate) fn predicate(&self) -> String {
        let object = &self.object;
        match (self.verb, self.peer, object.strip_prefix(REPLY)) {
            (_, Some(peer), Some(request)) => format!("answered {request} from {peer}"),
            (_, Some(peer), None) => format!("sent {object} to {peer}"),
            (Verb::Changes, ..) => format!("created, removed or resized {object}"),
            (Verb::Renames, ..) => format!("renamed a file to {object}"),
            (Verb::Syncs, ..) => format!("began to sync {object}"),
            _ => format!("wrote {object}"),
        }
    }
}
