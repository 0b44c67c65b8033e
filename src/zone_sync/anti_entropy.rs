//! Anti-entropy: a scan over all records of a zone, which sends a peer those that it lacks.
//!
//! A scan starts when a stream is opened, since it is unknown what the peer has; periodically, since a change log can lose
//! entries; when a restarted peer asks for it; and when a peer loses its connection from another node:
//!
//! ```text
//!  n1                                      n2
//!  |== digest: k0..k7 a1f0, k8..k15 77c2 ==>| the second differs
//!  |<= want: k8..k15 =======================|
//!  |== snapshot: k8, k9, ... ==============>| merges the newer records
//!  |== digest: k16..k23 ... ===============>|
//! ```
//!
//! Each digest covers a range of keys, so one frame covers a few thousand records. The scan goes on after the frame's last
//! key when the peer has the records that it wanted. With `digests = false` all records are sent, as the real system does.

use std::collections::VecDeque;

use netsplit::kv::Key;
use netsplit::{NodeId, Now, Outbox, SpanRange};

use super::ZoneSync;
use super::decode::Frame;
use super::encode::{EncodeError, push_or_skip, zone_frame};
use super::events::Event;
use super::frame::{EncodedFrame, FrameKind};
use super::hybrid_clock::wall_micros;
use super::message::Timer;
use super::module::{Module, SharedZone};
use super::node::Node;
use super::peer::{AntiEntropyScan, Peer, ScanPhase, ZoneCursor};
use super::range_digest::MAX_KEY;

/// Records for each digest. If one of them differs, all are sent. A digest takes 12 bytes.
pub const RECORDS_PER_DIGEST: usize = 8;

/// The next frame of a scan, unless the scan is complete or waits for the peer.
pub(super) fn next_frame(
    shared: &SharedZone,
    cursor: &mut ZoneCursor,
    peer: NodeId,
    size: usize,
    now: Now,
    out: &mut Outbox<ZoneSync>,
) -> Option<EncodedFrame> {
    let scan = cursor.scan.as_mut()?;
    loop {
        match &mut scan.phase {
            ScanPhase::AwaitWant(_) => return None,
            ScanPhase::SendDigests(after) => {
                let (frame, upto) = digest_frame(shared, *after, size, now);
                scan.phase = ScanPhase::AwaitWant(upto);
                return Some(frame);
            }
            ScanPhase::SendRecords(wanted, upto) => {
                let sent = &mut scan.records_sent;
                if let Some(frame) = snapshot_frame(shared, wanted, sent, size, now, out) {
                    return Some(frame);
                }
                if *upto < MAX_KEY {
                    scan.phase = ScanPhase::SendDigests(Some(*upto));
                    continue;
                }
                let (name, total) = (shared.module.zone(), shared.zone.total());
                out.note(Event::SentSnapshot(peer, name, scan.records_sent, total));
                // The peer would take the end of this scan for that of the one that it has asked for.
                if let Some(next) = scan.next.take() {
                    *scan = next;
                    continue;
                }
                cursor.scan = None;
                return Some(zone_frame(shared, size, FrameKind::SnapshotEnd).finish());
            }
        }
    }
}

/// A frame of digests of the keys after `after`, and the last key that it covers.
fn digest_frame(
    shared: &SharedZone,
    after: Option<Key>,
    size: usize,
    now: Now,
) -> (EncodedFrame, Key) {
    let mut frame = zone_frame(shared, size, FrameKind::Digest { after });
    let mut upto = after.unwrap_or(Key(0));
    let zone = &shared.zone;
    for range in zone.range_digests(after, RECORDS_PER_DIGEST, wall_micros(now)) {
        if frame.push_range(&range).is_err() {
            break;
        }
        upto = range.upto;
    }
    (frame.finish(), upto)
}

/// The next frame of the records that a peer wants; `None` if all are sent.
fn snapshot_frame(
    shared: &SharedZone,
    wanted: &mut VecDeque<(Option<Key>, Key)>,
    sent: &mut u64,
    size: usize,
    now: Now,
    out: &mut Outbox<ZoneSync>,
) -> Option<EncodedFrame> {
    let mut frame = zone_frame(shared, size, FrameKind::Snapshot);
    while let Some((after, upto)) = wanted.front_mut() {
        for record in shared.zone.records_in(*after, *upto) {
            if record.deadline() <= wall_micros(now) {
                continue;
            }
            if !push_or_skip(&mut frame, record, out) {
                return Some(frame.finish());
            }
            *after = Some(record.key);
            *sent += 1;
        }
        wanted.pop_front();
    }
    (!frame.is_empty()).then(|| frame.finish())
}

impl Node {
    /// Replies to the digests of a peer with the ranges in which this node differs.
    pub(super) fn on_digests(
        &mut self,
        from: NodeId,
        position: usize,
        mut after: Option<Key>,
        frame: &Frame<'_>,
        now: Now,
        out: &mut Outbox<ZoneSync>,
    ) {
        let shared = &self.shared[position];
        if shared.module == Module::Sticky
            && let Some(sync) = &mut self.session_sync
        {
            sync.awaits_digest.remove(&from);
        }
        let mut wanted: Vec<(Option<Key>, Key)> = Vec::new();
        for range in frame.ranges() {
            let zone = &shared.zone;
            if zone.range_digest(after, range.upto, wall_micros(now)) != range.digest {
                match wanted.last_mut() {
                    Some((_, upto)) if after == Some(*upto) => *upto = range.upto,
                    _ => wanted.push((after, range.upto)),
                }
            }
            after = Some(range.upto);
        }
        let mut reply = zone_frame(shared, self.config.options.buffer_size, FrameKind::Want);
        for (after, upto) in wanted {
            // The reply is at most as long as the digests. A range that still does not fit is compared again by a later
            // scan.
            if reply.push_wanted(after, upto) == Err(EncodeError::Full) {
                break;
            }
        }
        self.reply(from, reply.finish(), out);
    }

    /// Sends a peer the ranges that it wants, and goes on with the scan.
    pub(super) fn on_want(
        &mut self,
        from: NodeId,
        position: usize,
        frame: &Frame<'_>,
        now: Now,
        out: &mut Outbox<ZoneSync>,
    ) {
        let peer = self.peers.get_mut(&from).and_then(Peer::replication_mut);
        let Some(scan) = peer.and_then(|peer| peer.cursors[position].scan.as_mut()) else {
            return;
        };
        if let ScanPhase::AwaitWant(upto) = scan.phase {
            scan.phase = ScanPhase::SendRecords(frame.wanted().collect(), upto);
            if self.config.options.refill {
                self.replicate_to(from, now, out);
                self.stop_if_drained(out);
            }
        }
    }

    /// Starts a scan of one zone that a peer has asked for, after the one in progress.
    pub(super) fn on_rescan(
        &mut self,
        from: NodeId,
        position: usize,
        now: Now,
        out: &mut Outbox<ZoneSync>,
    ) {
        let Some(peer) = self.peers.get_mut(&from).and_then(Peer::replication_mut) else {
            return;
        };
        let new = Some(Box::new(AntiEntropyScan::new(self.config.options.digests)));
        match &mut peer.cursors[position].scan {
            Some(scan) => scan.next = new,
            none => *none = new,
        }
        if self.config.options.refill {
            self.replicate_to(from, now, out);
        }
    }

    /// Starts a scan for the next connected peer in turn.
    pub(super) fn on_anti_entropy(&mut self, now: Now, out: &mut Outbox<ZoneSync>) {
        self.arm_anti_entropy(out);
        let is_up = |(id, peer): (&NodeId, &Peer)| peer.replication().map(|_| *id);
        let connected: Vec<NodeId> = self.peers.iter().filter_map(is_up).collect();
        let next = connected.iter().find(|id| **id > self.last_compared);
        if let Some(id) = next.or(connected.first()).copied() {
            self.last_compared = id;
            self.comparisons.0 += 1;
            self.start_scans(id, now, out);
        }
    }

    pub(super) fn arm_anti_entropy(&self, out: &mut Outbox<ZoneSync>) {
        let interval = self.config.options.anti_entropy_interval;
        out.arm(Timer::AntiEntropy, SpanRange::new(interval / 2, interval));
    }

    /// Compares all records with a peer, if it is connected.
    pub(super) fn start_scans(&mut self, id: NodeId, now: Now, out: &mut Outbox<ZoneSync>) {
        if let Some(peer) = self.peers.get_mut(&id).and_then(Peer::replication_mut) {
            peer.start_scans(self.config.options.digests);
            self.replicate_to(id, now, out);
        }
    }
}
