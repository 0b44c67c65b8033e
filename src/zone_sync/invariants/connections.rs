//! Connections, change logs and traffic counters.

use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::{Incarnation, NodeId, Span, StreamId};

use super::super::node::Node;
use super::super::peer::{Outgoing, Peer};
use super::super::{TrafficCounters, ZoneSync};

/// Periodic comparisons of a node with its peers.
#[derive(Clone, Default)]
pub(super) struct SeenComparisons {
    /// Number of comparisons at the last interval.
    number: u64,
    /// A stream that has been open since then.
    stream: Option<StreamId>,
    /// Number of intervals since the last comparison or the opening of the stream.
    intervals: u64,
}

impl SeenComparisons {
    /// Checks at an interval that the next comparison is not overdue.
    pub(super) fn check(&mut self, id: NodeId, node: &Node, found: &mut Vec<InvariantViolation>) {
        let options = &node.config.options;
        let open = || node.peers.values().filter_map(Peer::replication);
        let is_open = |stream: StreamId| open().any(|peer| peer.stream.id == stream);
        let number = node.comparisons.0;
        if number != self.number || !self.stream.is_some_and(is_open) {
            *self = SeenComparisons {
                number,
                stream: open().next().map(|peer| peer.stream.id),
                intervals: 0,
            };
            return;
        }
        self.intervals += 1;
        let since = options.interval * self.intervals;
        let expected = options.anti_entropy_interval;
        if expected > Span::ZERO && since > expected + options.interval {
            let evidence = format!(
                "{id} has compared its records with no peer for {since}, though it is connected (expected: every {expected})"
            );
            found.push(InvariantViolation::new("comparisons_go_on", evidence));
        }
    }
}

/// Checks the peers of a node, and the change logs from which they are sent records.
pub(super) fn check(id: NodeId, node: &Node, found: &mut Vec<InvariantViolation>) {
    for (peer, state) in node.peers.iter() {
        if !state.is_listed && state.outgoing != Outgoing::Down {
            let evidence = format!("{id} has a stream to {peer}, which is not listed");
            found.push(InvariantViolation::new(
                "only_listed_peers_dialed",
                evidence,
            ));
        }
    }
    let is_left_over = |(_, peer): &(&NodeId, &Peer)| {
        !peer.is_listed && peer.outgoing == Outgoing::Down && peer.incoming.is_none()
    };
    if let Some((peer, _)) = node.peers.iter().find(is_left_over) {
        let evidence = format!("{id} keeps {peer}, which is not listed and has no stream");
        found.push(InvariantViolation::new(
            "only_listed_peers_dialed",
            evidence,
        ));
    }
    // Without `per_peer_progress`, a blocked node does not trim its logs.
    if !node.config.options.per_peer_progress {
        return;
    }
    for (position, shared) in node.shared.iter().enumerate() {
        let pending = shared.zone.pending(0);
        if pending == 0 {
            continue;
        }
        let peers = node.peers.values().filter_map(Peer::replication);
        let sent = peers.map(|peer| peer.cursors[position].sent).min();
        let left = sent.map_or(0, |sent| shared.zone.pending(sent));
        if pending > left {
            let zone = shared.module.zone();
            let evidence = format!(
                "{id} keeps changes in the log of {zone} that all connected peers were sent ({pending} kept, {left} still to send)"
            );
            found.push(InvariantViolation::new("change_log_trimmed", evidence));
        }
    }
}

/// A node goes on behind the peer with which it compared its records last.
pub(super) fn check_turn(node: &Node, before: NodeId, found: &mut Vec<InvariantViolation>) {
    let (id, now) = (node.me, node.last_compared);
    let turn = |peer: NodeId| (peer <= before, peer);
    let mut connected = node
        .peers
        .iter()
        .filter(|(_, it)| it.replication().is_some());
    let wrong = match connected.find(|(peer, _)| turn(**peer) < turn(now)) {
        _ if now == id => "begins with its first peer again".to_owned(),
        Some((skipped, _)) => {
            format!("goes on with {now}, but {skipped} is connected and comes first")
        }
        None => return,
    };
    let evidence = format!("{id} compared its records with {before} last, and {wrong}");
    found.push(InvariantViolation::new(
        "peers_are_compared_in_turn",
        evidence,
    ));
}

/// Compares the frames and bytes that all nodes received with those that they sent. Counters restart with their node, so
/// the check is skipped after any restart.
pub(super) fn check_counters(
    cluster: &impl Cluster<ZoneSync>,
    found: &mut Vec<InvariantViolation>,
) {
    let mut sum = TrafficCounters::default();
    for &id in cluster.servers() {
        let Some(node) = cluster.server(id) else {
            return;
        };
        if cluster.life(id) > Incarnation(0) {
            return;
        }
        sum.msgs_in += node.traffic.msgs_in;
        sum.msgs_out += node.traffic.msgs_out;
        sum.bytes_in += node.traffic.bytes_in;
        sum.bytes_out += node.traffic.bytes_out;
    }
    if sum.msgs_in > sum.msgs_out || sum.bytes_in > sum.bytes_out {
        let evidence = format!(
            "the nodes received more (frames: {}, bytes: {}) than they sent (frames: {}, bytes: {})",
            sum.msgs_in, sum.bytes_in, sum.msgs_out, sum.bytes_out
        );
        found.push(InvariantViolation::new("counters_add_up", evidence));
    }
}
