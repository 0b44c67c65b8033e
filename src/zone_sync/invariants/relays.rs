//! Relays between nodes that have lost their connection.

use netsplit::invariant::InvariantViolation;
use netsplit::{NodeId, SortedMap, SortedSet, Time};
use netsplit_common::node_list::node_list;

use super::super::node::Node;
use super::super::peer::Peer;
use super::super::record::Record;
use super::super::zone::Zone;

/// For each peer of a node, the nodes that it had reported as unreachable at the last check.
#[derive(Clone, Default)]
pub(super) struct SeenReports(SortedMap<NodeId, SortedSet<NodeId>>);

/// Peers that have reported unreachable nodes, with those.
fn reports(node: &Node) -> impl Iterator<Item = (&NodeId, &SortedSet<NodeId>)> {
    let all = node.peers.iter().map(|(id, peer)| (id, &peer.unreachable));
    all.filter(|(_, unreachable)| !unreachable.is_empty())
}

impl SeenReports {
    /// Checks that a node which alone can relay the records of a node to a peer begins to compare all records as soon as it
    /// learns of that.
    pub(super) fn check(&mut self, id: NodeId, node: &Node, found: &mut Vec<InvariantViolation>) {
        if !node.has_reports.0 && self.0.is_empty() {
            return;
        }
        if reports(node).eq(&self.0) {
            return;
        }
        let reports = reports(node).map(|(id, unreachable)| (*id, unreachable.clone()));
        let before = std::mem::replace(&mut self.0, reports.collect());
        let options = &node.config.options;
        if !options.relay || !options.digests {
            return;
        }
        for (to, peer) in node.peers.iter() {
            let is_new = |missing: &&NodeId| {
                let known = before.get(to);
                !known.is_some_and(|known| known.contains(*missing))
            };
            let mut new = peer.unreachable.iter().filter(is_new);
            let missing = new.find(|missing| is_only_relay(id, node, (*to, peer), **missing));
            let is_compared = peer
                .replication()
                .is_none_or(|peer| peer.cursors.iter().all(|cursor| cursor.scan.is_some()));
            if let Some(missing) = missing.filter(|_| !is_compared) {
                let evidence = format!(
                    "{to} has lost its connection from {missing}, and only {id} can relay, but does not compare its records with {to}"
                );
                found.push(InvariantViolation::new("only_relay_compares", evidence));
            }
        }
    }

    /// Checks that a node which has just received a record passes it on if a third node does not hear its writer.
    pub(super) fn check_relayed(
        &self,
        (id, node): (NodeId, &Node),
        zone: &Zone,
        record: &Record,
        found: &mut Vec<InvariantViolation>,
    ) {
        if self.0.is_empty() || !node.config.options.relay || zone.is_logged(record.key) {
            return;
        }
        let writer = record.stamp.writer;
        let depends = |(to, unreachable): &(&NodeId, &SortedSet<NodeId>)| {
            Some(**to) != node.last_sender.0 && **to != writer && unreachable.contains(&writer)
        };
        if let Some((to, _)) = self.0.iter().find(depends) {
            let evidence = format!(
                "{id} has received {record} and does not relay it, but {to} does not hear {writer}"
            );
            found.push(InvariantViolation::new("sent_records_arrive", evidence));
        }
    }
}

/// Credit that is enough for any report.
const REPORT_CREDIT: u32 = 512;

/// Nodes that a node does not hear, each with the time since then and the number of intervals.
#[derive(Clone, Default)]
pub(super) struct SeenSilence(SortedMap<NodeId, (Time, u64)>);

impl SeenSilence {
    /// Checks at an interval that the peers of a node were told which nodes it does not hear.
    pub(super) fn check(&mut self, id: NodeId, node: &Node, found: &mut Vec<InvariantViolation>) {
        let options = &node.config.options;
        if !options.relay {
            return;
        }
        let before = std::mem::take(&mut self.0);
        let is_silent = |peer: &Peer| peer.is_listed && peer.incoming.is_none();
        for (silent, peer) in node.peers.iter().filter(|(_, peer)| is_silent(peer)) {
            let seen = before.get(silent);
            let seen = seen.filter(|(since, _)| *since == peer.silent_since);
            let intervals = seen.map_or(0, |(_, intervals)| intervals + 1);
            self.0.insert(*silent, (peer.silent_since, intervals));
        }
        let grace = options.retry * 2 + options.interval * 2;
        for (to, peer) in node.peers.iter() {
            let Some(peer) = peer.replication() else {
                continue;
            };
            if peer.stream.credit < REPORT_CREDIT {
                continue;
            }
            let reported = &peer.reported_unreachable;
            let is_overdue = |(silent, (_, intervals)): &(&NodeId, &(Time, u64))| {
                options.interval * *intervals > grace && !reported.contains(*silent)
            };
            let overdue = self.0.iter().find(is_overdue).map(|(silent, _)| *silent);
            let outdated = reported.iter().find(|id| !self.0.contains_key(*id));
            if let Some(other) = overdue.or(outdated.copied()) {
                let evidence = format!(
                    "{id} has reported {} as unreachable to {to}, which is wrong or outdated for {other}",
                    node_list(reported)
                );
                found.push(InvariantViolation::new("sent_records_arrive", evidence));
            }
        }
    }
}

/// Whether no other node can relay the records of a missing node to a peer.
fn is_only_relay(id: NodeId, node: &Node, (to, peer): (NodeId, &Peer), missing: NodeId) -> bool {
    let can_relay = |(other, state): (&NodeId, &Peer)| {
        ![to, missing].contains(other)
            && state.incoming.is_some()
            && !peer.unreachable.contains(other)
    };
    missing != id && !peer.unreachable.contains(&id) && !node.peers.iter().any(can_relay)
}
