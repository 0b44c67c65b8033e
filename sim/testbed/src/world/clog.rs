//! Clogged links: messages are held back, and all sent at once when the fault ends.

use netsplit::{SortedMap, Time};
use std::collections::VecDeque;

use tracing::{debug, trace};

use super::any_message::AnyMessage;
use super::environment::{Environment, Processes};
use super::network::HEADERS;

/// Messages that one link holds, oldest first, and their bytes with headers.
#[derive(Default)]
struct Clog {
    /// Each with the time at which it was sent.
    messages: VecDeque<(Time, AnyMessage)>,
    bytes: u64,
}

/// Messages held by all links, and their total number, which is needed for every event.
#[derive(Default)]
pub(super) struct Clogs {
    links: SortedMap<(usize, usize), Clog>,
    waiting: usize,
}

impl Clogs {
    /// Number of held messages.
    #[inline]
    pub(super) fn waiting(&self) -> usize {
        self.waiting
    }

    /// Drops the messages of a sender whose machine lost power.
    pub(super) fn forget(&mut self, sender: usize) {
        self.links.retain(|(from, _), _| *from != sender);
        self.waiting = self.links.values().map(|clog| clog.messages.len()).sum();
    }
}

impl Environment<'_> {
    /// Holds a message on a clogged link, or drops it if the link's queue is full.
    #[cold]
    pub(super) fn clog(&mut self, sent: Time, from: usize, to: usize, message: AnyMessage) {
        let clog = self.clogs.links.entry((from, to)).or_default();
        let bytes = u64::from(message.bytes) + HEADERS;
        if self.network.has_room(clog.bytes, bytes) {
            clog.bytes += bytes;
            clog.messages.push_back((sent, message));
            self.clogs.waiting += 1;
        } else {
            self.trace_release(sent);
            let (id, to) = (self.ids[from], self.ids[to]);
            debug!(target: "world", at = %self.now, node = %id, %to, kind = message.name(), says = %message, lost = "queue full", "-> {to}, queue full: {message}");
        }
    }

    /// Sends all messages whose link is no longer clogged, at once and in order.
    pub(super) fn unclog(&mut self, nodes: &mut dyn Processes) {
        for ((from, to), clog) in std::mem::take(&mut self.clogs).links {
            for (sent, message) in clog.messages {
                if self.network.is_clogged(from, to, message.kind as usize) {
                    self.clog(sent, from, to, message);
                } else {
                    self.trace_release(sent);
                    nodes.send_message(self, self.now, from, to, message);
                }
            }
        }
        self.continue_streams(nodes);
    }

    /// Tells the timeline that the next traced message is one that a clog has held. Transcripts leave it out.
    fn trace_release(&self, sent: Time) {
        trace!(target: "clog", at = %self.now, %sent);
    }
}
