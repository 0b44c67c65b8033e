//! Lines of the trace about a datagram: when it is sent, and when it arrives.

use std::fmt::Display;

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
}
