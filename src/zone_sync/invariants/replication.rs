//! Records that a peer holds, compared with those that a node has sent it.
//!
//! Streams lose nothing while they are open. So a peer that has received all frames of a node holds each record that the node
//! wrote before its last interval, or has held a newer one: nothing else will send it, until all records are compared again. A
//! client notices a missing record only if it happens to read it in that time.

use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::{NodeId, SortedSet, StreamId};
use netsplit_common::node_list::node_list;

use super::super::ZoneSync;
use super::super::encode::{EncodeError, zone_frame};
use super::super::frame::FrameKind;
use super::super::module::SharedZone;
use super::super::node::Node;
use super::super::peer::{Peer, PeerReplication};
use super::super::record::Record;
use super::zone_history::ZoneHistory;
use super::{ByNode, Seen, SeenZone, ZoneSyncInvariants};

/// Largest system whose nodes are compared: the number of pairs grows with the square.
const MAX_NODES: usize = 20;

/// Replication from a node to a peer over one stream, as of the last interval of the node.
#[derive(Clone)]
pub(super) struct Link {
    stream: StreamId,
    zones: Vec<LinkProgress>,
}

/// Progress in one zone. Changes are counted by [`ZoneHistory`].
#[derive(Clone, Default)]
struct LinkProgress {
    /// Changes whose writes were checked.
    checked: u64,
    /// Changes before the next comparison of all records, at least.
    before_comparison: u64,
    /// Whether a comparison has begun that is not checked yet.
    is_compared: bool,
    /// Changes that the peer was sent; `None` if the node has more to send.
    sent: Option<u64>,
    /// Version of the change log up to which the peer was sent changes.
    version: u64,
    /// Number of intervals in which other zones made progress, and this one had changes to send and sent none.
    skipped: u32,
}

/// Number of intervals after which it is the turn of each zone, whichever sent something in the first of them.
const TURNS: u32 = 3;

/// Checks that a node which has closed its streams to stop had nothing left to send.
pub(super) fn check_shutdown(id: NodeId, node: &Node, found: &mut Vec<InvariantViolation>) {
    for (peer, state) in node.closed_peers.0.iter() {
        let cursors = state.replication().into_iter().flat_map(|it| &it.cursors);
        for (cursor, shared) in cursors.zip(&node.shared) {
            let pending = shared.zone.pending(cursor.sent);
            if cursor.scan.is_some() || pending > 0 {
                let zone = shared.module.zone();
                let left = match pending {
                    0 => format!("its comparison of {zone} with {peer} is in progress"),
                    _ => format!("its queue of {zone} for {peer} has length {pending}"),
                };
                let evidence = format!("{id} has closed its streams to stop, but {left}");
                found.push(InvariantViolation::new(
                    "quits_with_nothing_to_send",
                    evidence,
                ));
            }
        }
    }
}

impl Seen {
    /// Notes at an interval what the peers of a node were sent, and checks that zones take turns. Adds the node to `due` of each
    /// peer that can be checked as soon as all has arrived.
    pub(super) fn note_sent(
        &mut self,
        (id, node): (NodeId, &Node),
        due: &mut ByNode<SortedSet<NodeId>>,
        found: &mut Vec<InvariantViolation>,
    ) {
        if node.config.servers.len() > MAX_NODES {
            return;
        }
        self.links.retain(|to, link| {
            let peer = node.peers.get(to).and_then(Peer::replication);
            peer.is_some_and(|peer| peer.stream.id == link.stream)
        });
        for (to, peer) in node.peers.iter() {
            let Some(peer) = peer.replication() else {
                continue;
            };
            let new = || Link::new(&self.zones, peer);
            let link = self.links.entry(*to).or_insert_with(new);
            if let Some(position) = link.skipped_zone(node, peer) {
                let zone = node.shared[position].module.zone();
                let evidence = format!(
                    "{id} has sent {to} changes of other zones in each of the last {TURNS} intervals, and none of {zone}, though some are pending"
                );
                found.push(InvariantViolation::new("zones_take_turns", evidence));
            }
            for (position, progress) in link.zones.iter_mut().enumerate() {
                let history = &self.zones[position].history;
                progress.on_interval(history, &node.shared[position], peer, position);
            }
            if link.zones.iter().any(|progress| progress.sent.is_some()) {
                due.get_mut(*to).insert(id);
            }
        }
        for (position, shared) in node.shared.iter().enumerate() {
            let history = &mut self.zones[position].history;
            history.losses = shared.zone.losses.0;
            history.at_interval = history.changes;
            let checked = self.links.values().map(|link| link.zones[position].checked);
            let checked = checked.min().unwrap_or(history.changes);
            while history
                .writes
                .pop_front_if(|(change, ..)| *change <= checked)
                .is_some()
            {}
        }
    }
}

impl Link {
    /// A stream that was opened since the last interval. It begins with a comparison of all records.
    fn new(zones: &[SeenZone], peer: &PeerReplication) -> Link {
        let progress = |zone: &SeenZone| LinkProgress {
            checked: zone.history.at_interval,
            before_comparison: zone.history.at_interval,
            is_compared: true,
            ..LinkProgress::default()
        };
        Link {
            stream: peer.stream.id,
            zones: zones.iter().map(progress).collect(),
        }
    }

    /// A zone that had changes to send in several intervals, in which only others sent theirs.
    fn skipped_zone(&mut self, node: &Node, peer: &PeerReplication) -> Option<usize> {
        let mut zones = self.zones.iter().zip(&peer.cursors);
        let is_progress = zones.any(|(zone, cursor)| cursor.sent > zone.version);
        for ((progress, cursor), shared) in
            self.zones.iter_mut().zip(&peer.cursors).zip(&node.shared)
        {
            let is_waiting = shared.zone.pending(cursor.sent) > 0;
            let before = std::mem::replace(&mut progress.version, cursor.sent);
            progress.skipped = if is_waiting && is_progress && before == cursor.sent {
                progress.skipped + 1
            } else {
                0
            };
        }
        self.zones.iter().position(|zone| zone.skipped > TURNS)
    }
}

impl LinkProgress {
    fn on_interval(
        &mut self,
        history: &ZoneHistory,
        shared: &SharedZone,
        peer: &PeerReplication,
        position: usize,
    ) {
        let cursor = &peer.cursors[position];
        if history.losses != shared.zone.losses.0 {
            self.checked = history.changes;
        }
        self.sent = None;
        if cursor.scan.is_some() {
            self.is_compared = true;
        } else if cursor.sent == shared.zone.last_version() {
            self.sent = Some(history.changes);
        }
        if !self.is_compared {
            self.before_comparison = history.changes;
        }
    }
}

impl ZoneSyncInvariants {
    /// Checks the nodes whose frames have all arrived at this one.
    pub(super) fn check_received(
        &mut self,
        cluster: &impl Cluster<ZoneSync>,
        id: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some(receiver) = cluster.server(id) else {
            return;
        };
        if self.due.get(id).is_none_or(SortedSet::is_empty) {
            return;
        }
        let mut due = std::mem::take(self.due.get_mut(id));
        due.retain(|&from| {
            let Some(sender) = cluster.server(from) else {
                return false;
            };
            let peer = sender.peers.get(&id).and_then(Peer::replication);
            let state = receiver.peers.get(&from);
            let incoming = state.and_then(|state| state.incoming.as_ref());
            let (Some(peer), Some(state), Some(incoming)) = (peer, state, incoming) else {
                return false;
            };
            if peer.stream.id != incoming.stream.id {
                return false;
            }
            if peer.stream.pushed.0 != incoming.received.0 {
                return true;
            }
            let (reported, known) = (&peer.reported_unreachable, &state.unreachable);
            if reported != known {
                let evidence = format!(
                    "{from} has reported {} as unreachable to {id}, which knows of {}",
                    node_list(reported),
                    node_list(known)
                );
                found.push(InvariantViolation::new("sent_records_arrive", evidence));
            }
            let missing = self.missing_record((from, sender), (id, receiver), peer);
            if let Some((zone, record)) = missing {
                let evidence = format!(
                    "{from} has nothing more to send to {id} in {zone}, and all its frames have arrived, but {id} has never held {record} or a newer record"
                );
                found.push(InvariantViolation::new("sent_records_arrive", evidence));
            }
            false
        });
        *self.due.get_mut(id) = due;
    }

    /// A record that a node was to send to a peer, and that has not arrived.
    fn missing_record(
        &mut self,
        (from, sender): (NodeId, &Node),
        (to, receiver): (NodeId, &Node),
        peer: &PeerReplication,
    ) -> Option<(&'static str, Record)> {
        let mut seen = self.seen.get_mut(from).take()?;
        let of_receiver = self.seen.get(to).and_then(Option::as_deref);
        let mut missing = None;
        let link = seen.links.get_mut(&to);
        let link = link.filter(|link| link.stream == peer.stream.id);
        for (position, progress) in link
            .into_iter()
            .flat_map(|it| it.zones.iter_mut().enumerate())
        {
            let Some(sent) = progress.sent.take() else {
                continue;
            };
            if sent <= progress.checked && !progress.is_compared {
                continue;
            }
            let (shared, history) = (&sender.shared[position], &seen.zones[position].history);
            let received = Received::new(of_receiver, receiver, shared);
            let is_missing = |record: &&Record| {
                received.as_ref().is_some_and(|received| {
                    received.lacks(record, sender) && is_sendable(record, shared, sender, peer)
                })
            };
            if std::mem::take(&mut progress.is_compared) {
                let before = progress.before_comparison;
                let is_older = |record: &&Record| {
                    let history = history.keys.get(record.key);
                    history.is_some_and(|history| history.changed <= before)
                };
                let lost = shared.zone.iter().filter(is_older).find(is_missing);
                missing = missing.or(lost.map(|record| (shared.module.zone(), *record)));
            }
            let from = history
                .writes
                .partition_point(|(change, ..)| *change <= progress.checked);
            let writes = history.writes.range(from..);
            let writes = writes.take_while(|(change, ..)| *change <= sent);
            let records = writes.filter_map(|(_, key, stamp)| {
                let record = shared.zone.stored(*key);
                record.filter(|record| record.stamp == *stamp)
            });
            let lost = records.into_iter().find(is_missing);
            missing = missing.or(lost.map(|record| (shared.module.zone(), *record)));
            progress.checked = progress.checked.max(sent);
        }
        *self.seen.get_mut(from) = Some(seen);
        missing
    }
}

/// A zone of the peer, with all that it has held.
struct Received<'a> {
    node: &'a Node,
    history: &'a ZoneHistory,
}

impl<'a> Received<'a> {
    /// The zone that a node shares with the peer, if any.
    fn new(seen: Option<&'a Seen>, node: &'a Node, shared: &SharedZone) -> Option<Received<'a>> {
        let is_shared =
            |other: &SharedZone| (other.module, other.version) == (shared.module, shared.version);
        let position = node.shared.iter().position(is_shared)?;
        let history = &seen?.zones.get(position)?.history;
        Some(Received { node, history })
    }

    /// Whether the peer has never held this record or a newer one, though it had room, and both clocks have always been before its
    /// deadline.
    fn lacks(&self, record: &Record, sender: &Node) -> bool {
        let newest = self.history.keys.get(record.key);
        if self.history.was_full && !newest.is_some_and(|history| history.always_had_room) {
            return false;
        }
        let has_held = newest.is_some_and(|history| {
            if self.node.config.options.tie_break {
                history.newest >= record.stamp
            } else {
                history.newest.time >= record.stamp.time
            }
        });
        let latest = self.node.latest_time.0.max(sender.latest_time.0);
        !has_held && record.deadline() > latest
    }
}

/// Whether the record fits into a frame for the peer.
fn is_sendable(record: &Record, shared: &SharedZone, node: &Node, peer: &PeerReplication) -> bool {
    let size = peer.frame_size(node.config.options.buffer_size);
    let mut frame = zone_frame(shared, size, FrameKind::Live);
    frame.push(record) != Err(EncodeError::TooLarge)
}
