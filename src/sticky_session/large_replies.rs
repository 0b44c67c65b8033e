//! Large replies of a master to one server: rooms, as query results or notifications.
//!
//! A marker follows each of them, as in `transfers`. A client's last reply is not repeated while it may be on its way to the server.
//! A repetition is a sign of a slow link: replies then go in batches, which start at one and double while they arrive within
//! `client.resend`, until the backlog is gone or the link proves fast. A full queue drops the end of a batch, so the reply that was
//! sent most often goes first.
//! To the rest of the protocol, a reply that is dropped or held here is a lost or late datagram.

use std::cmp::Reverse;
use std::collections::VecDeque;

use netsplit::process::Size;
use netsplit::sorted::SharedSort;
use netsplit::{NodeId, OpId, Outbox, SortedMap, Span, Time};

use super::StickySession;
use super::ids::ConnectionId;
use super::message::{Message, Reply};
use super::transfers::{SMALL_BYTES, Transfers};

/// What a reply has in common with its repetitions.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct ReplyId(ConnectionId, Subject);

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Subject {
    Query(OpId),
    NotificationsFrom(u64),
}

impl ReplyId {
    /// The id of a message, if it is a large reply.
    pub(super) fn of(message: &Message) -> Option<ReplyId> {
        let Message::ForwardResponse(connection, reply, _) = message else {
            return None;
        };
        let subject = match reply {
            Reply::QueryResult(op, ..) => Subject::Query(*op),
            Reply::Notifications(first, _) => Subject::NotificationsFrom(*first),
            _ => return None,
        };
        (message.size() > SMALL_BYTES).then_some(ReplyId(*connection, subject))
    }

    /// A client waits for one query result and one next notification at a time.
    fn slot(self) -> (NodeId, bool) {
        (self.0.client(), self.is_query())
    }

    fn is_query(self) -> bool {
        matches!(self.1, Subject::Query(_))
    }

    /// Whether the client needs this reply rather than the other: the result of a later query, or earlier notifications.
    fn is_needed_before(self, other: ReplyId) -> bool {
        self.0 == other.0
            && match (self.1, other.1) {
                (Subject::Query(this), Subject::Query(other)) => this > other,
                (Subject::NotificationsFrom(this), Subject::NotificationsFrom(other)) => {
                    this < other
                }
                _ => false,
            }
    }
}

/// A reply that was sent.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct SentReply {
    id: ReplyId,
    /// Marker behind its last copy.
    marker: u64,
    copies: u32,
}

/// Large replies to one server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct LargeReplies {
    /// The last reply that was sent in each slot.
    sent: SortedMap<(NodeId, bool), SentReply>,
    last_sent: Time,
    /// Highest acknowledged marker. Replies up to it have arrived or are lost.
    acknowledged: u64,
    /// Whether replies go in batches.
    is_slow: bool,
    /// Doublings of the batch. They outlast `is_slow`, or the retries that one backlog has caused would start the next.
    doublings: u32,
    /// Replies that wait for the link, at most one for each slot.
    held: VecDeque<(ReplyId, Message)>,
}

impl LargeReplies {
    /// Takes a reply. Of two that wait in one slot, the one that the client needs next stays.
    pub(super) fn push(&mut self, id: ReplyId, message: Message) {
        if let Some(last) = self.sent.get(&id.slot())
            && (id == last.id || !id.is_query() && id.is_needed_before(last.id))
        {
            self.is_slow = true;
            if id == last.id && last.marker > self.acknowledged {
                return;
            }
        }
        match self.held.iter_mut().find(|(it, _)| it.slot() == id.slot()) {
            Some((held, waiting)) if held.is_needed_before(id) => {
                append_notifications(waiting, &message)
            }
            Some(held) => *held = (id, message),
            None => self.held.push_back((id, message)),
        }
    }

    pub(super) fn on_marker_ack(&mut self, marker: u64) {
        self.acknowledged = self.acknowledged.max(marker);
    }

    /// Sizes the next batch, once all replies that were sent have arrived or are lost.
    pub(super) fn on_link_idle(&mut self, now: Time, resend: Span) {
        let took = now.since(self.last_sent);
        if took >= resend {
            self.doublings = 0;
        } else if self.held.len() >= 1 << self.doublings {
            self.doublings += 1;
        }
        self.is_slow = took > resend / 4 && self.held.len() >= 1 << self.doublings;
    }

    /// Sends the replies that the link allows.
    pub(super) fn send(
        &mut self,
        now: Time,
        server: NodeId,
        transfers: &mut Transfers,
        out: &mut Outbox<StickySession>,
    ) {
        if self.is_slow && transfers.is_busy(server) {
            return;
        }
        let batch = if self.is_slow {
            1 << self.doublings
        } else {
            usize::MAX
        };
        let count = self.held.len().min(batch);
        let mut replies: Vec<_> = self.held.drain(..count).collect();
        replies.shared_sort_by_key(|(id, _)| Reverse(self.copies(*id)));
        for (id, message) in replies {
            out.send(server, message);
            out.send(server, transfers.mark(server));
            let (marker, copies) = (transfers.markers, self.copies(id) + 1);
            self.sent
                .insert(id.slot(), SentReply { id, marker, copies });
            self.last_sent = now;
        }
    }

    /// Number of times that a reply was sent.
    fn copies(&self, id: ReplyId) -> u32 {
        let last = self.sent.get(&id.slot());
        last.filter(|it| it.id == id).map_or(0, |it| it.copies)
    }
}

/// Appends notifications to those that wait, if they follow without a gap.
fn append_notifications(waiting: &mut Message, later: &Message) {
    if let Message::ForwardResponse(_, Reply::Notifications(first, old), _) = waiting
        && let Message::ForwardResponse(_, Reply::Notifications(next, new), _) = later
        && *first + old.len() as u64 == *next
    {
        *old = old.iter().chain(new.iter()).cloned().collect();
    }
}
