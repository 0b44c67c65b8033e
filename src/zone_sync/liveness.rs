//! Liveness of connections: keepalives with replies, and reports of unreachable nodes.

use netsplit::{NodeId, Now, Outbox, SortedSet};

use super::ZoneSync;
use super::encode::frame_without_zone;
use super::frame::FrameKind;
use super::node::Node;
use super::peer::{Outgoing, Peer};

impl Node {
    /// Sends each connected peer a keepalive, three times in each timeout, or in each interval if that is long.
    ///
    /// The reply proves that the peer is alive. Successful writes do not: a window takes a lot of data before it is full,
    /// and the network retransmits unacknowledged data at growing intervals.
    pub(super) fn send_keepalives(&mut self, now: Now, out: &mut Outbox<ZoneSync>) {
        let options = &self.config.options;
        if !options.keepalive {
            return;
        }
        let keepalive = &self.keepalive.0;
        for peer in self.peers.values_mut() {
            let Outgoing::Up(peer) = &mut peer.outgoing else {
                continue;
            };
            let idle = now.mono.since(peer.last_keepalive);
            // With a long interval the next chance may be too late.
            let is_due =
                idle * 3 >= options.timeout || idle + options.interval * 2 >= options.timeout;
            if is_due && peer.stream.has_credit(keepalive.size()) {
                peer.last_keepalive = now.mono;
                peer.stream.push(keepalive.clone(), &mut self.traffic, out);
            }
        }
    }

    /// Replies to the keepalive of a peer.
    pub(super) fn on_keepalive(&mut self, from: NodeId, out: &mut Outbox<ZoneSync>) {
        self.reply(from, self.keepalive.0.clone(), out);
    }

    /// Reports to the peers from which nodes this one has no connection, so that they relay the records of those.
    ///
    /// A node is reported only after a grace period, since most connections are soon restored.
    pub(super) fn report_unreachable(&mut self, now: Now, out: &mut Outbox<ZoneSync>) {
        let options = &self.config.options;
        if !options.relay {
            return;
        }
        let grace = options.retry * 2 + options.interval;
        let is_unreachable = |(id, peer): (&NodeId, &Peer)| {
            let is_silent = peer.is_listed && peer.incoming.is_none();
            (is_silent && now.mono.since(peer.silent_since) > grace).then_some(*id)
        };
        let unreachable: SortedSet<NodeId> = self.peers.iter().filter_map(is_unreachable).collect();
        let is_outdated = |(id, peer): (&NodeId, &Peer)| {
            let reported = &peer.replication()?.reported_unreachable;
            (*reported != unreachable).then_some(*id)
        };
        let outdated: Vec<NodeId> = self.peers.iter().filter_map(is_outdated).collect();
        if outdated.is_empty() {
            return;
        }
        let mut frame = frame_without_zone(options, FrameKind::Unreachable);
        for id in &unreachable {
            // Nodes that do not fit into the frame are not relayed. Their records arrive later, by anti-entropy.
            if frame.push_unreachable(*id).is_err() {
                break;
            }
        }
        let frame = frame.finish();
        for id in outdated {
            let peer = self.peers.get_mut(&id).and_then(Peer::replication_mut);
            if let Some(peer) = peer.filter(|peer| peer.stream.has_credit(frame.size())) {
                peer.reported_unreachable = unreachable.clone();
                peer.stream.push(frame.clone(), &mut self.traffic, out);
                let stream = peer.stream.id;
                self.after_push(stream, out);
            }
        }
    }

    /// Records which nodes a peer cannot reach, and relays their records from now on.
    ///
    /// The first relay between two nodes also starts a scan, for the records since they lost their connection. If another
    /// node has been the first and loses its connection too, this node may have to take over.
    pub(super) fn on_unreachable(
        &mut self,
        from: NodeId,
        unreachable: SortedSet<NodeId>,
        now: Now,
        out: &mut Outbox<ZoneSync>,
    ) {
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        let new: Vec<NodeId> = unreachable.difference(&peer.unreachable).copied().collect();
        peer.unreachable = unreachable;
        self.has_reports.0 = true;
        if !self.config.options.relay {
            return;
        }
        // The missing node may have been lost here since the last report, with records that the peers lack.
        let is_lost = |id: &NodeId| self.peers.get(id).is_none_or(|it| it.incoming.is_none());
        let may_become_first_relay = from < self.me || new.iter().any(is_lost);
        let takes_over = |id: NodeId| id == from || may_become_first_relay;
        let needs_scan = |(id, peer): (&NodeId, &Peer)| {
            let mut missing = new.iter().filter(|id| peer.unreachable.contains(*id));
            let is_first = missing.any(|missing| self.is_first_relay(*id, peer, *missing));
            is_first.then_some(*id)
        };
        let peers = self.peers.iter().filter(|(id, _)| takes_over(**id));
        let peers: Vec<NodeId> = peers.filter_map(needs_scan).collect();
        for id in peers {
            if let Some(peer) = self.peers.get_mut(&id).and_then(Peer::replication_mut) {
                peer.repeat_scans(self.config.options.digests);
            }
            self.start_scans(id, now, out);
        }
    }

    /// Returns true if this node is the first of those that can relay the records of a missing node to a peer. Nodes that
    /// are connected to the missing one go before those that only hold its earlier records. A node that does not list
    /// the missing one never reports it, and only seems connected. So the lowest relay always counts as first too.
    fn is_first_relay(&self, id: NodeId, peer: &Peer, missing: NodeId) -> bool {
        if missing == self.me || peer.unreachable.contains(&self.me) {
            return false;
        }
        let is_connected = self
            .peers
            .get(&missing)
            .is_some_and(|it| it.incoming.is_some());
        let is_before = |(other, state): (&NodeId, &Peer)| {
            let is_relay = *other != id && *other != missing && state.incoming.is_some();
            is_relay
                && !peer.unreachable.contains(other)
                && *other < self.me
                && !(is_connected && state.unreachable.contains(&missing))
        };
        !self.peers.iter().any(is_before)
    }
}
