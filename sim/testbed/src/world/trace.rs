//! What the world writes into the [`journal`]. It stands here so that it is compiled once, and not for each protocol.

use std::fmt::{self, Debug, Display};

use netsplit::plural::counted;
use netsplit::{NodeId, OpId};

use crate::journal::{self, Fate, Level, Loss, Message, MessageId, Observation, Observed};
use crate::world::environment::Environment;
use crate::world::net::network::Delivery;

/// What a world remembers for its journal.
#[derive(Clone, Default)]
pub(crate) struct JournalState {
    /// The id of the last message.
    pub(crate) last_message: MessageId,
    /// The last role of each node that an observer has seen, by slot.
    pub(super) roles: Vec<Option<usize>>,
}

impl Environment<'_> {
    /// Records what happens at the node in a slot.
    #[inline]
    pub(crate) fn record(&self, slot: usize, what: Observed<'_>, text: fmt::Arguments<'_>) {
        if self.traced {
            self.add_observation(Some(self.ids[slot]), what, text);
        }
    }

    /// Records what affects no single node.
    #[inline]
    pub(crate) fn announce(&self, what: Observed<'_>, text: fmt::Arguments<'_>) {
        if self.traced {
            self.add_observation(None, what, text);
        }
    }

    /// Records a line that every trace shows.
    #[inline]
    pub(crate) fn info(&self, slot: usize, text: fmt::Arguments<'_>) {
        self.record(slot, Observed::Other(Level::INFO), text);
    }

    /// Records a line that `world=debug` shows.
    #[inline]
    pub(crate) fn debug(&self, slot: usize, text: fmt::Arguments<'_>) {
        self.record(slot, Observed::Other(Level::DEBUG), text);
    }

    /// Records a line that `world=trace` shows.
    #[inline]
    pub(crate) fn trace(&self, slot: usize, text: fmt::Arguments<'_>) {
        self.record(slot, Observed::Other(Level::TRACE), text);
    }

    #[cold]
    fn add_observation(&self, node: Option<NodeId>, what: Observed<'_>, text: fmt::Arguments<'_>) {
        let at = self.now;
        journal::record(&Observation {
            at,
            node,
            what,
            text,
        });
    }

    /// Records a datagram when it is sent, with its delivery or loss. A duplicate has the id after that of the last message.
    #[cold]
    pub(super) fn trace_delivery(
        &self,
        (from, to): (usize, usize),
        (id, kind, bytes): (MessageId, &str, u64),
        content: &dyn Display,
        delivery: Delivery,
    ) {
        let peer = self.ids[to];
        let send = |id, fate, remark: &str| {
            let message = Message { id, peer, content };
            let what = Observed::Send {
                message,
                kind,
                bytes,
                fate,
            };
            self.record(from, what, format_args!("-> {peer}{remark}: {content}"));
        };
        match delivery {
            Delivery::Arrives(at, again) => {
                send(id, Fate::Arrives(at), "");
                if let Some(again) = again {
                    let duplicate = { self.journal.last_message }.advance();
                    send(duplicate, Fate::Arrives(again), ", duplicate");
                }
            }
            Delivery::Corrupt(at) => send(id, Fate::Corrupt(at), ""),
            Delivery::Clogged => send(id, Fate::Clogged, ", clogged"),
            Delivery::QueueFull => send(id, Fate::Lost(Loss::QueueFull), ", queue full"),
            Delivery::Cut => send(id, Fate::Lost(Loss::Cut), ", link cut"),
            Delivery::Lost => send(id, Fate::Lost(Loss::Dropped), ", lost"),
        }
    }

    /// Records a datagram that arrives at a host.
    #[cold]
    pub(super) fn trace_arrival(
        &self,
        (from, to): (usize, usize),
        id: MessageId,
        content: &dyn Display,
        is_cut: bool,
    ) {
        let (loss, remark) = match (is_cut, self.machines[to].up) {
            (true, _) => (Some(Loss::Cut), ", link cut"),
            (false, false) => (Some(Loss::Down), ", node is down"),
            (false, true) => (None, ""),
        };
        let peer = self.ids[from];
        let message = Message { id, peer, content };
        let text = format_args!("<- {peer}{remark}: {content}");
        self.record(to, Observed::Arrival { message, loss }, text);
    }

    /// Whether the records on a disk are what the process has written. Those of a program only stand for its files, of which it tells itself.
    pub(super) fn shows_records(&self) -> bool {
        self.setup.program.is_none()
    }

    /// A write of one record.
    #[cold]
    pub(super) fn trace_write(&self, slot: usize, record: &dyn Display) {
        if self.shows_records() {
            self.record(slot, Observed::Write, format_args!("writes {record}"));
        }
    }

    /// A write of so many records in place of all.
    #[cold]
    pub(super) fn trace_rewrite(&self, slot: usize, records: usize) {
        self.trace_write(
            slot,
            &format_args!("{} in place of all", counted(records, "record")),
        );
    }

    /// The end of a flush, after which so many writes wait.
    #[cold]
    pub(super) fn trace_flush(&self, slot: usize, unflushed: usize) {
        if self.shows_records() {
            let (level, writes) = (Level::TRACE, counted(unflushed, "write"));
            let wait = if unflushed == 1 { "waits" } else { "wait" };
            let what = Observed::FlushEnd { unflushed, level };
            self.record(slot, what, format_args!("flushed, {writes} {wait}"));
        }
    }

    #[cold]
    pub(super) fn trace_failed_flush(&self, slot: usize, unflushed: usize) {
        let level = Level::DEBUG;
        let what = Observed::FlushEnd { unflushed, level };
        self.record(slot, what, format_args!("a flush fails"));
    }

    #[cold]
    pub(super) fn trace_repeated_flush(&self, slot: usize) {
        let text = format_args!("the previous flush is reported again");
        self.record(slot, Observed::Disk(Level::TRACE), text);
    }

    #[cold]
    pub(super) fn trace_timer(&self, slot: usize, timer: &dyn Debug) {
        self.record(slot, Observed::Timer, format_args!("fires {timer:?}"));
    }

    #[cold]
    pub(super) fn trace_stop_request(&self, slot: usize) {
        self.debug(slot, format_args!("is asked to stop"));
    }

    #[cold]
    pub(super) fn trace_invocation(&self, slot: usize, op: OpId, request: &dyn Display) {
        let what = Observed::Invocation(op, request);
        self.record(slot, what, format_args!("invokes {op}: {request}"));
    }

    #[cold]
    pub(super) fn trace_completion(&self, slot: usize, op: OpId, outcome: &dyn Display) {
        let what = Observed::Completion(op, outcome);
        self.record(slot, what, format_args!("completes {op}: {outcome}"));
    }
}
