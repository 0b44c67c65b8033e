//! Size and text form of messages.

use std::fmt;

use netsplit::plural::counted;
use netsplit::process::{Kinds, Size};

use super::log::{Entry, Index};
use super::message::Message;
use super::request::Response;

impl Size for Message {
    #[inline]
    fn size(&self) -> usize {
        match self {
            Message::RequestVote { .. } => 25,
            Message::RequestPreVote { .. } => 24,
            Message::Vote { .. } | Message::PreVote { .. } => 9,
            Message::TimeoutNow { .. } => 8,
            Message::Append { entries, .. } => 40 + entries.iter().map(Size::size).sum::<usize>(),
            Message::AppendOk { .. } => 24,
            Message::AppendRejected { .. } => 40,
            Message::InstallSnapshot { chunk, .. } => 16 + chunk.size(),
            Message::SnapshotAck { .. } => 40,
            Message::ReadIndex { .. } => 12,
            Message::ReadIndexResponse { .. } => 20,
            Message::Request { request, .. } => 20 + request.size(),
            Message::Response { response, .. } => 12 + response.size(),
            Message::Redirect { .. } => 16,
            Message::SessionExpired { .. } | Message::AdminRequest { .. } => 20,
            Message::AdminResponse { .. } => 29,
            Message::NotServedHere { .. } => 12,
        }
    }
}

/// The kind, then the fields, in one line.
impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Message::KINDS[self.kind()])?;
        match self {
            Message::RequestVote {
                term,
                last,
                transfer,
            } => {
                let transfer = if *transfer {
                    ", leadership transfer"
                } else {
                    ""
                };
                write!(f, " term {term}, log ends {last}{transfer}")
            }
            Message::RequestPreVote { term, last } => write!(f, " term {term}, log ends {last}"),
            Message::Vote { term, granted } | Message::PreVote { term, granted } => {
                let granted = if *granted { "granted" } else { "refused" };
                write!(f, " term {term} {granted}")
            }
            Message::TimeoutNow { term } => write!(f, " term {term}"),
            Message::Append {
                term,
                prev,
                entries,
                commit,
                round,
            } => {
                let entries = commands(entries);
                write!(
                    f,
                    " term {term}, after {prev}: {entries}, commit {commit}, round {round}"
                )
            }
            Message::AppendOk {
                term,
                matched,
                round,
            } => write!(f, " term {term}, matched {matched}, round {round}"),
            Message::AppendRejected {
                term,
                prev,
                hint,
                round,
            } => write!(
                f,
                " term {term}, no match at {prev}, hint {hint}, round {round}"
            ),
            Message::InstallSnapshot { term, chunk, round } => {
                write!(f, " term {term}, {chunk}, round {round}")
            }
            Message::SnapshotAck {
                term,
                last,
                received,
                round,
            } => write!(
                f,
                " term {term}, {} of {last}, round {round}",
                counted(received, "item")
            ),
            Message::ReadIndex { read, .. } => write!(f, " for read {read}"),
            Message::ReadIndexResponse { read, index, .. } => {
                write!(f, " {index} for read {read}")
            }
            _ => client_fields(self, f),
        }
    }
}

/// The fields of messages between clients and servers.
fn client_fields(message: &Message, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match message {
        Message::Request {
            seq,
            after: Index(0),
            request,
            ..
        } => write!(f, " {seq}: {request}"),
        Message::Request {
            seq,
            after,
            request,
            ..
        } => write!(f, " {seq} after {after}: {request}"),
        Message::Response { seq, response, .. } => write!(f, " {seq}: {response}"),
        Message::Redirect { seq, leader, .. } => match leader {
            Some(leader) => write!(f, " {seq} to {leader}"),
            None => write!(f, " {seq}, no leader known"),
        },
        Message::NotServedHere { seq, .. } => write!(f, " {seq}"),
        Message::SessionExpired { seq, index, .. } => write!(f, " {seq}, commit {index}"),
        Message::AdminRequest { seq, request, .. } => write!(f, " {seq}: {request}"),
        Message::AdminResponse {
            seq,
            committed,
            error,
            ..
        } => {
            let response = error.map_or(Response::Done, Response::Refused);
            write!(f, " {seq}: {response}, commit {committed}")
        }
        // `Display` prints all others itself.
        _ => Ok(()),
    }
}

/// The commands of entries.
fn commands(entries: &[Entry]) -> String {
    if entries.is_empty() {
        return "no entries".to_owned();
    }
    let commands = entries.iter().map(|entry| entry.command.to_string());
    commands.collect::<Vec<_>>().join("; ")
}
