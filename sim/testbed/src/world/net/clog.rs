//! Clogged links: messages are held back, and all sent at once when the fault ends.

use netsplit::{SortedMap, Time};
use std::collections::VecDeque;

use super::network::{Delivery, HEADERS};
use crate::world::environment::{Environment, Processes};
use crate::world::nodes::any_message::AnyMessage;

/// Message on a clogged link.
#[derive(Clone)]
pub(crate) struct HeldMessage {
    /// Time at which it leaves the sender's processor, which can be after the end of the clog.
    pub(crate) sent_at: Time,
    pub(crate) message: AnyMessage,
}

/// Messages that one link holds, oldest first, and their bytes with headers.
#[derive(Clone, Default)]
struct Clog {
    messages: VecDeque<HeldMessage>,
    bytes: u64,
}

/// Messages held by all links, and their total number, which is needed for every event.
#[derive(Clone, Default)]
pub(crate) struct Clogs {
    links: SortedMap<(usize, usize), Clog>,
    waiting: usize,
}

impl Clogs {
    /// Number of held messages.
    #[inline]
    pub(crate) fn waiting(&self) -> usize {
        self.waiting
    }

    /// Messages that are held on the links to a receiver.
    pub(crate) fn held_for(&self, receiver: usize) -> impl Iterator<Item = &AnyMessage> {
        let links = self
            .links
            .iter()
            .filter(move |((_, to), _)| *to == receiver);
        links.flat_map(|(_, clog)| clog.messages.iter().map(|held| &held.message))
    }

    /// Drops the messages of a sender whose machine lost power.
    pub(crate) fn forget(&mut self, sender: usize) {
        self.links.retain(|(from, _), _| *from != sender);
        self.waiting = self.links.values().map(|clog| clog.messages.len()).sum();
    }
}

impl Environment<'_> {
    /// Holds a message on a clogged link, or drops it if the link's queue is full.
    #[cold]
    pub(crate) fn clog(&mut self, from: usize, to: usize, held: HeldMessage) {
        let message = &held.message;
        let clog = self.clogs.links.entry((from, to)).or_default();
        let bytes = u64::from(message.bytes) + HEADERS;
        if self.network.has_room(clog.bytes, bytes) {
            clog.bytes += bytes;
            clog.messages.push_back(held);
            self.clogs.waiting += 1;
        } else {
            let about = (message.id(), message.name(), message.bytes.into());
            self.trace_delivery((from, to), about, message, Delivery::QueueFull);
        }
    }

    /// Sends all messages whose link is no longer clogged, at once and in order.
    pub(crate) fn unclog(&mut self, nodes: &mut dyn Processes) {
        for ((from, to), clog) in std::mem::take(&mut self.clogs).links {
            for held in clog.messages {
                if self
                    .network
                    .is_clogged(from, to, held.message.kind as usize)
                {
                    self.clog(from, to, held);
                } else {
                    nodes.send_message(self, self.now.max(held.sent_at), from, to, held.message);
                }
            }
        }
        self.continue_streams(nodes);
    }
}
