//! Messages: those of the crate between servers, and those of this project's own Raft between servers and clients.

use std::fmt;
use std::sync::Arc;

use ::raft::eraftpb::{self, MessageType};
use netsplit::plural::counted;
use netsplit::{Kinds, Size};
use netsplit_raft as raft;
use netsplit_raft::snapshot::Snapshot;

/// A message.
#[derive(Clone, Debug)]
pub(crate) enum Message {
    /// Between servers.
    Peer(PeerMessage),
    /// Between a server and a client.
    Client(raft::Message),
}

/// A message of the crate.
#[derive(Clone, Debug)]
pub(crate) struct PeerMessage {
    pub(crate) inner: eraftpb::Message,
    /// State machine of the snapshot that the message announces. TiKV sends it separately as well.
    pub(crate) snapshot: Option<Arc<Snapshot>>,
}

/// Name of a message. Faults select messages by the names of this project's own Raft, where a heartbeat is an append without
/// entries.
fn name(message: MessageType) -> &'static str {
    match message {
        MessageType::MsgRequestVote => "request_vote",
        MessageType::MsgRequestVoteResponse => "vote",
        MessageType::MsgRequestPreVote => "request_pre_vote",
        MessageType::MsgRequestPreVoteResponse => "pre_vote",
        MessageType::MsgAppend | MessageType::MsgHeartbeat => "append",
        MessageType::MsgSnapshot => "install_snapshot",
        MessageType::MsgTimeoutNow => "timeout_now",
        MessageType::MsgReadIndex => "read_index",
        MessageType::MsgReadIndexResp => "read_index_response",
        // Response to an append, a heartbeat or a snapshot. All other messages stay within a server.
        _ => "append_ok",
    }
}

impl Kinds for Message {
    const KINDS: &'static [&'static str] = raft::Message::KINDS;

    fn kind(&self) -> usize {
        match self {
            Message::Peer(message) => {
                let name = name(message.inner.get_msg_type());
                let place = Self::KINDS.iter().position(|kind| *kind == name);
                place.expect("Raft has a message with this name")
            }
            Message::Client(message) => message.kind(),
        }
    }
}

impl Size for Message {
    fn size(&self) -> usize {
        match self {
            Message::Peer(PeerMessage { inner, snapshot }) => {
                let entries = inner.entries.iter().map(|entry| 12 + entry.data.len());
                40 + entries.sum::<usize>()
                    + snapshot.as_ref().map_or(0, |snapshot| snapshot.size())
            }
            Message::Client(message) => message.size(),
        }
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Peer(message) => message.fmt(f),
            Message::Client(message) => message.fmt(f),
        }
    }
}

/// For example `MsgAppend term 3, 2 entries after 7@2, commit 6`.
impl fmt::Display for PeerMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let eraftpb::Message {
            msg_type,
            term,
            log_term,
            index,
            commit,
            entries,
            reject,
            ..
        } = &self.inner;
        write!(f, "{msg_type:?} term {term}, ")?;
        if !entries.is_empty() {
            write!(f, "{} after ", counted(entries.len(), "entry"))?;
        }
        write!(f, "{index}@{log_term}, commit {commit}")?;
        if *reject {
            f.write_str(", rejected")?;
        }
        match &self.snapshot {
            Some(snapshot) => write!(f, ", {snapshot}"),
            None => Ok(()),
        }
    }
}
