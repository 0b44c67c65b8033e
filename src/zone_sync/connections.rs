//! Connections: a node opens a stream to each listed peer, and accepts the streams that peers open.
//!
//! Each node sends its records and digests over the stream that it opened. Replies come back on the same stream.

use std::collections::VecDeque;

use netsplit::process::CloseReason;
use netsplit::{NodeId, Now, Outbox, StreamId};

use super::ZoneSync;
use super::events::Event;
use super::frame::EncodedFrame;
use super::message::Timer;
use super::node::Node;
use super::peer::{Incoming, Outgoing, Peer, PeerReplication, SendStream};

impl Node {
    pub(super) fn on_dial(&mut self, id: NodeId, out: &mut Outbox<ZoneSync>) {
        if let Some(peer) = self.peers.get_mut(&id)
            && peer.is_listed
            && peer.outgoing == Outgoing::Down
            && self.shutdown.is_none()
        {
            peer.outgoing = Outgoing::Dialing(out.open(id));
            let timeout = self.config.options.connect_timeout;
            out.arm(Timer::ConnectTimeout(id), timeout);
        }
    }

    pub(super) fn on_opened(&mut self, stream: SendStream, now: Now, out: &mut Outbox<ZoneSync>) {
        if stream.id.opener == self.me {
            self.on_outgoing_opened(stream, now, out);
        } else {
            self.on_incoming_opened(stream, now, out);
        }
    }

    /// Starts replication to a peer with a scan over all records.
    fn on_outgoing_opened(&mut self, stream: SendStream, now: Now, out: &mut Outbox<ZoneSync>) {
        let id = stream.id.to;
        let Some(peer) = self.peers.get_mut(&id) else {
            return;
        };
        if peer.outgoing != Outgoing::Dialing(stream.id) {
            return;
        }
        let last_versions = self.shared.iter().map(|shared| shared.zone.last_version());
        let digests = self.config.options.digests;
        let replication = PeerReplication::new(stream, last_versions, digests, now.mono);
        peer.outgoing = Outgoing::Up(replication);
        out.note(Event::Connects(id));
        out.disarm(Timer::ConnectTimeout(id));
        self.restart_timeout(stream.id, out);
        self.replicate_to(id, now, out);
    }

    /// Accepts a stream, also from a node that is not listed, or not yet.
    fn on_incoming_opened(&mut self, stream: SendStream, now: Now, out: &mut Outbox<ZoneSync>) {
        let new = || Peer::new(false, now.mono);
        let peer = self.peers.get_or_add(stream.id.opener, new);
        // A peer whose stream broke unnoticed here opens another: only the newest one is in use.
        if let Some(before) = peer.incoming.replace(Incoming::new(stream)) {
            if before.stream.id < stream.id {
                // A peer that quits and restarts at once can connect before its last changes arrive.
                let until = now.mono + self.config.options.timeout;
                self.replaced_streams.push((before.stream.id, until));
            } else {
                out.close(before.stream.id);
            }
            // The peer reports unreachable nodes again on the new stream.
            peer.unreachable.clear();
        }
        self.restart_timeout(stream.id, out);
    }

    pub(super) fn on_credit(
        &mut self,
        stream: StreamId,
        bytes: u32,
        now: Now,
        out: &mut Outbox<ZoneSync>,
    ) {
        let Some(id) = self.peer_of(stream) else {
            return;
        };
        let Some(peer) = self.peers.get_mut(&id) else {
            return;
        };
        if let Some(incoming) = &mut peer.incoming
            && incoming.stream.id == stream
        {
            incoming.stream.credit += bytes;
            self.push_replies(id, out);
            return;
        }
        if let Some(peer) = peer.replication_mut() {
            peer.stream.credit += bytes;
            // New credit proves that the peer is alive, even if there was none for a keepalive.
            self.restart_timeout(stream, out);
        }
        if self.config.options.refill {
            self.replicate_to(id, now, out);
            self.trim_logs();
            self.stop_if_drained(out);
        }
    }

    pub(super) fn on_closed(
        &mut self,
        stream: StreamId,
        reason: CloseReason,
        now: Now,
        out: &mut Outbox<ZoneSync>,
    ) {
        let Some(id) = self.peer_of(stream) else {
            return self.replaced_streams.retain(|(id, _)| *id != stream);
        };
        if stream.opener == self.me {
            out.note(Event::Disconnects(id, reason));
            self.on_outgoing_closed(id, out);
            self.stop_if_drained(out);
        } else {
            self.on_incoming_closed(id, now, out);
        }
    }

    /// Closes the replaced streams whose time is over.
    pub(super) fn close_replaced_streams(&mut self, now: Now, out: &mut Outbox<ZoneSync>) {
        let replaced = &mut self.replaced_streams;
        for (stream, _) in replaced.extract_if(.., |(_, until)| *until <= now.mono) {
            out.close(stream);
        }
    }

    /// Closes the stream of a peer that sent nothing for too long. The peer will open another.
    pub(super) fn on_read_timeout(&mut self, id: NodeId, now: Now, out: &mut Outbox<ZoneSync>) {
        if let Some(stream) = self.peers.get(&id).and_then(Peer::incoming_stream) {
            out.note(Event::ReadTimeout(id));
            out.close(stream);
            self.on_incoming_closed(id, now, out);
        }
    }

    /// Closes the stream to a peer, and connects again later.
    pub(super) fn disconnect(&mut self, id: NodeId, out: &mut Outbox<ZoneSync>) {
        if let Some(stream) = self.peers.get(&id).and_then(Peer::outgoing_stream) {
            out.close(stream);
            self.on_outgoing_closed(id, out);
        }
    }

    /// Stops replication to a peer, and schedules the next attempt to connect if it is listed.
    fn on_outgoing_closed(&mut self, id: NodeId, out: &mut Outbox<ZoneSync>) {
        let Some(peer) = self.peers.get_mut(&id) else {
            return;
        };
        peer.outgoing = Outgoing::Down;
        out.disarm(Timer::ConnectTimeout(id));
        out.disarm(Timer::WriteTimeout(id));
        if peer.is_listed && self.shutdown.is_none() {
            out.arm(Timer::Dial(id), self.config.options.retry);
        }
    }

    /// Forgets the stream that a peer opened, and the peer itself if nothing else is left of it.
    pub(super) fn on_incoming_closed(&mut self, id: NodeId, now: Now, out: &mut Outbox<ZoneSync>) {
        out.disarm(Timer::ReadTimeout(id));
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.incoming = None;
            peer.silent_since = now.mono;
            // The peer reports unreachable nodes again on its next stream.
            peer.unreachable.clear();
            if !peer.is_listed && peer.outgoing == Outgoing::Down {
                self.peers.remove(&id);
            }
        }
    }

    /// Restarts the timeout of a stream after a sign of life from the peer.
    pub(super) fn restart_timeout(&self, stream: StreamId, out: &mut Outbox<ZoneSync>) {
        let id = stream.other(self.me);
        let timer = if stream.opener == self.me {
            Timer::WriteTimeout(id)
        } else {
            Timer::ReadTimeout(id)
        };
        out.arm(timer, self.config.options.timeout);
    }

    /// Restarts the timeout of a stream after a write, if no keepalives test the peer.
    pub(super) fn after_push(&self, stream: StreamId, out: &mut Outbox<ZoneSync>) {
        if !self.config.options.keepalive {
            self.restart_timeout(stream, out);
        }
    }

    /// The peer at the other end of a stream; `None` if the stream is not in use any more.
    pub(super) fn peer_of(&self, stream: StreamId) -> Option<NodeId> {
        let id = stream.other(self.me);
        let peer = self.peers.get(&id)?;
        let in_use = [peer.outgoing_stream(), peer.incoming_stream()];
        in_use.contains(&Some(stream)).then_some(id)
    }

    /// Replies to a peer on the stream that it opened, as soon as there is credit.
    #[track_caller]
    pub(super) fn reply(&mut self, id: NodeId, frame: EncodedFrame, out: &mut Outbox<ZoneSync>) {
        let peer = self.peers.get_mut(&id);
        let Some(incoming) = peer.and_then(Peer::incoming_mut) else {
            return;
        };
        if incoming.replies.is_empty() && incoming.stream.has_credit(frame.size()) {
            incoming.stream.push(frame, &mut self.traffic, out);
        } else {
            incoming.replies.push_back(frame);
            self.push_replies(id, out);
        }
    }

    /// Sends the waiting replies for which there is credit.
    fn push_replies(&mut self, id: NodeId, out: &mut Outbox<ZoneSync>) {
        let peer = self.peers.get_mut(&id);
        let Some(Incoming {
            stream, replies, ..
        }) = peer.and_then(Peer::incoming_mut)
        else {
            return;
        };
        while let Some(frame) = replies.pop_front_if(|frame| stream.has_credit(frame.size())) {
            stream.push(frame, &mut self.traffic, out);
        }
        if replies.is_empty() {
            // Its buffer would stay for each of the many peers.
            *replies = VecDeque::new();
        }
    }
}
