//! Replication of changes to the connected peers.

use netsplit::{NodeId, Now, Outbox, SortedSet};

use super::ZoneSync;
use super::anti_entropy;
use super::change_log::Origin;
use super::encode::{push_or_skip, zone_frame};
use super::events::Event;
use super::frame::{EncodedFrame, FrameKind};
use super::module::SharedZone;
use super::node::Node;
use super::peer::{Outgoing, Peer, PeerReplication, ZoneCursor};
use super::record::Record;

impl Node {
    /// Returns true if a stalled peer blocks replication to all peers, as without `per_peer_progress`.
    fn is_blocked(&self) -> bool {
        let size = self.config.options.buffer_size;
        let mut peers = self.peers.values().filter_map(Peer::replication);
        let is_stalled = |peer: &PeerReplication| !peer.stream.has_credit(peer.frame_size(size));
        !self.config.options.per_peer_progress && peers.any(is_stalled)
    }

    /// Sends each peer its pending frames, as far as the buffers and the streams allow.
    pub(super) fn replicate_to_all(&mut self, now: Now, out: &mut Outbox<ZoneSync>) {
        if self.is_blocked() {
            return;
        }
        let ids: Vec<NodeId> = self.peers.keys().copied().collect();
        ids.into_iter().for_each(|id| self.send_to(id, now, out));
        self.trim_logs();
    }

    /// Sends one peer its pending frames, unless another peer blocks replication.
    pub(super) fn replicate_to(&mut self, id: NodeId, now: Now, out: &mut Outbox<ZoneSync>) {
        if !self.is_blocked() {
            self.send_to(id, now, out);
        }
    }

    /// Fills the stream to a peer, zone by zone, beginning with the zone that found no credit the last time.
    ///
    /// In each zone, changes go before the scan. So the scan makes no progress while more records change than the peer
    /// takes.
    fn send_to(&mut self, id: NodeId, now: Now, out: &mut Outbox<ZoneSync>) {
        let Some(Peer {
            unreachable,
            outgoing: Outgoing::Up(peer),
            ..
        }) = self.peers.get_mut(&id)
        else {
            return;
        };
        let options = &self.config.options;
        let (size, before) = (peer.frame_size(options.buffer_size), peer.stream);
        'rounds: loop {
            let (round, first) = (peer.stream, peer.next_zone);
            for position in (first..self.shared.len()).chain(0..first) {
                let (shared, cursor) = (&self.shared[position], &mut peer.cursors[position]);
                for buffer in 0..options.buffers {
                    if !peer.stream.has_credit(size) {
                        if buffer > 0 {
                            break;
                        }
                        peer.next_zone = position;
                        break 'rounds;
                    }
                    let frame = live_frame(shared, cursor, (self.me, id), unreachable, size, out)
                        .or_else(|| anti_entropy::next_frame(shared, cursor, id, size, now, out));
                    let Some(frame) = frame else {
                        break;
                    };
                    peer.stream.push(frame, &mut self.traffic, out);
                }
            }
            // With `refill`, the zones take turns until the stream is full or everything is sent.
            if !options.refill || peer.stream == round {
                break;
            }
        }
        if peer.stream != before {
            self.after_push(before.id, out);
        }
    }

    /// Removes the changes that all connected peers were sent from the logs. A peer that connects later compares all
    /// records instead.
    pub(super) fn trim_logs(&mut self) {
        for (position, shared) in self.shared.iter_mut().enumerate() {
            if shared.zone.pending(0) == 0 {
                continue;
            }
            let peers = self.peers.values().filter_map(Peer::replication);
            let sent = peers.map(|peer| peer.cursors[position].sent).min();
            let last_version = shared.zone.last_version();
            shared.zone.trim_log(sent.unwrap_or(last_version));
        }
    }
}

/// The next frame of changes for a peer, if any: local writes, and [relayed](Origin) records.
fn live_frame(
    shared: &SharedZone,
    cursor: &mut ZoneCursor,
    (me, peer): (NodeId, NodeId),
    unreachable: &SortedSet<NodeId>,
    size: usize,
    out: &mut Outbox<ZoneSync>,
) -> Option<EncodedFrame> {
    let zone = &shared.zone;
    if cursor.sent == zone.last_version() {
        return None;
    }
    let is_for_peer = |record: &Record, origin: Origin| {
        let writer = record.stamp.writer;
        let is_unknown = origin.from() != Some(peer) && writer != peer;
        match origin {
            Origin::Local => true,
            Origin::RemoteOverPending(_) => is_unknown,
            Origin::Remote(_) => is_unknown && unreachable.contains(&writer),
        }
    };
    let mut frame = zone_frame(shared, size, FrameKind::Live);
    for (version, record) in zone.changes_since(cursor.sent, is_for_peer) {
        if !push_or_skip(&mut frame, record, out) {
            return Some(frame.finish());
        }
        if record.stamp.writer != me {
            out.note(Event::Relays(record.key, peer));
        }
        cursor.sent = version;
    }
    // The remaining changes are not for this peer.
    cursor.sent = zone.last_version();
    (!frame.is_empty()).then(|| frame.finish())
}
