//! Graceful shutdown: a node sends its pending changes before it stops.

use netsplit::{FlushId, Now, Outbox};

use super::ZoneSync;
use super::events::Event;
use super::message::Timer;
use super::node::Node;
use super::peer::Peer;
use super::peers::Peers;

/// Phase of a graceful shutdown.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ShutdownPhase {
    /// The node sends its pending changes, and accepts no more requests.
    Draining,
    /// All streams are closed. The node waits for the last flush of its state file.
    Flushing(FlushId),
}

impl Node {
    /// Starts the shutdown. After a timeout the node stops even if changes are pending.
    pub(super) fn on_quit(&mut self, now: Now, out: &mut Outbox<ZoneSync>) {
        if self.shutdown.is_some() {
            return;
        }
        self.shutdown = Some(ShutdownPhase::Draining);
        out.arm(Timer::ShutdownTimeout, self.config.options.timeout);
        self.replicate_to_all(now, out);
        self.stop_if_drained(out);
    }

    /// Closes all streams and flushes the state file, if the node is draining and every connected peer was sent everything.
    pub(super) fn stop_if_drained(&mut self, out: &mut Outbox<ZoneSync>) {
        if self.shutdown != Some(ShutdownPhase::Draining) {
            return;
        }
        let is_behind = |peer: &Peer| {
            let cursors = peer
                .replication()
                .into_iter()
                .flat_map(|peer| &peer.cursors);
            cursors.zip(&self.shared).any(|(cursor, shared)| {
                cursor.sent < shared.zone.last_version() || cursor.scan.is_some()
            })
        };
        if self.peers.values().any(is_behind) {
            return;
        }
        out.note(Event::Quits);
        let flush = out.flush();
        for peer in self.peers.values() {
            let streams = [peer.outgoing_stream(), peer.incoming_stream()];
            streams.into_iter().flatten().for_each(|id| out.close(id));
        }
        for (stream, _) in self.replaced_streams.drain(..) {
            out.close(stream);
        }
        self.closed_peers.0 = std::mem::replace(&mut self.peers, Peers::of(self.me));
        self.shutdown = Some(ShutdownPhase::Flushing(flush));
    }

    pub(super) fn on_flushed(&mut self, flush: FlushId, out: &mut Outbox<ZoneSync>) {
        if let Some(ShutdownPhase::Flushing(last)) = self.shutdown
            && flush >= last
        {
            out.stop("was asked to quit");
        }
    }

    pub(super) fn on_shutdown_timeout(&mut self, out: &mut Outbox<ZoneSync>) {
        out.note(Event::QuitsEarly);
        out.stop("was asked to quit, and has waited long enough");
    }
}
