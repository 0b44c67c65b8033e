//! Lines of the trace about messages, disks, timers and operations. They stand here so that they are compiled once, and not for each protocol.

use std::fmt::{Debug, Display};

use netsplit::OpId;
use netsplit::plural::counted;
use tracing::{debug, trace};

use crate::world::environment::Environment;
use crate::world::net::network::Delivery;

impl Environment<'_> {
    /// Traces the delivery or loss of a message when it is sent.
    #[cold]
    pub(super) fn trace_delivery(
        &self,
        from: usize,
        to: usize,
        kind: &str,
        message: &dyn Display,
        delivery: Delivery,
    ) {
        let (node, to) = (self.ids[from], self.ids[to]);
        match delivery {
            Delivery::Arrives(at, again) => {
                trace!(target: "world", at = %self.now, %node, %to, kind, says = %message, arrives = %at, "-> {to}: {message}");
                if let Some(again) = again {
                    trace!(target: "world", at = %self.now, %node, %to, kind, says = %message, arrives = %again, "-> {to}, duplicate: {message}");
                }
            }
            Delivery::Corrupt(at) => {
                trace!(target: "world", at = %self.now, %node, %to, kind, says = %message, arrives = %at, lost = "corrupt", "-> {to}: {message}");
            }
            Delivery::Clogged => {
                trace!(target: "world", at = %self.now, %node, %to, kind, says = %message, lost = "clogged", "-> {to}, clogged: {message}");
            }
            Delivery::QueueFull => {
                debug!(target: "world", at = %self.now, %node, %to, kind, says = %message, lost = "queue full", "-> {to}, queue full: {message}");
            }
            Delivery::Cut => {
                debug!(target: "world", at = %self.now, %node, %to, kind, says = %message, lost = "link cut", "-> {to}, link cut: {message}");
            }
            Delivery::Lost => {
                debug!(target: "world", at = %self.now, %node, %to, kind, says = %message, lost = "lost", "-> {to}, lost: {message}");
            }
        }
    }

    /// Traces a message that arrives at a host.
    #[cold]
    pub(super) fn trace_arrival(&self, from: usize, to: usize, cut: bool, message: &dyn Display) {
        let (sender, node) = (self.ids[from], self.ids[to]);
        if cut {
            debug!(target: "world", at = %self.now, %node, from = %sender, lost = "link cut", says = %message, "<- {sender}, link cut: {message}");
        } else if self.machines[to].up {
            trace!(target: "world", at = %self.now, %node, from = %sender, "<- {sender}: {message}");
        } else {
            trace!(target: "world", at = %self.now, %node, from = %sender, lost = "down", says = %message, "<- {sender}, node is down: {message}");
        }
    }

    /// Whether the records on a disk are what the process has written. Those of a program only stand for its files, of which it tells itself.
    pub(super) fn shows_records(&self) -> bool {
        self.setup.program.is_none()
    }

    /// A write of one record.
    #[cold]
    pub(super) fn trace_write(&self, slot: usize, record: &dyn Display) {
        if !self.shows_records() {
            return;
        }
        trace!(target: "world", at = %self.now, node = %self.ids[slot], part = "disk", wrote = true, "writes {record}");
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
        if !self.shows_records() {
            return;
        }
        trace!(target: "world", at = %self.now, node = %self.ids[slot], part = "disk", unflushed = unflushed as u64, "flushed, {}", match unflushed {
            1 => "1 write waits".to_owned(),
            writes => format!("{writes} writes wait"),
        });
    }

    #[cold]
    pub(super) fn trace_failed_flush(&self, slot: usize, unflushed: usize) {
        debug!(target: "world", at = %self.now, node = %self.ids[slot], part = "disk", unflushed = unflushed as u64, "a flush fails");
    }

    #[cold]
    pub(super) fn trace_repeated_flush(&self, slot: usize) {
        trace!(target: "world", at = %self.now, node = %self.ids[slot], part = "disk", "the previous flush is reported again");
    }

    #[cold]
    pub(super) fn trace_timer(&self, slot: usize, timer: &dyn Debug) {
        trace!(target: "world", at = %self.now, node = %self.ids[slot], part = "timer", "fires {timer:?}");
    }

    #[cold]
    pub(super) fn trace_stop_request(&self, slot: usize) {
        debug!(target: "world", at = %self.now, node = %self.ids[slot], "is asked to stop");
    }

    #[cold]
    pub(super) fn trace_invocation(&self, slot: usize, op: OpId, request: &dyn Display) {
        debug!(target: "world", at = %self.now, node = %self.ids[slot], invokes = op.0, %request, "invokes {op}: {request}");
    }

    #[cold]
    pub(super) fn trace_completion(&self, slot: usize, op: OpId, outcome: &dyn Display) {
        debug!(target: "world", at = %self.now, node = %self.ids[slot], completes = op.0, %outcome, "completes {op}: {outcome}");
    }
}
