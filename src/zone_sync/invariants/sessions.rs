//! Sessions of a node that has started, compared with those that its peers held at that time.

use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::kv::Key;
use netsplit::{Incarnation, NodeId};

use super::super::ZoneSync;
use super::super::module::Module;
use super::super::node::Node;
use super::super::options::Options;
use super::super::record::Record;
use super::super::zone::Zone;

/// Sessions that the peers of a node held when it started.
#[derive(Clone)]
pub(super) struct SessionsAtStart {
    peers: Vec<(NodeId, Incarnation, Vec<Key>)>,
    /// Frames that the node had received at the last check.
    frames: u64,
}

impl SessionsAtStart {
    /// Sessions of all other nodes, if this one is to receive them.
    pub(super) fn of_peers(
        cluster: &impl Cluster<ZoneSync>,
        id: NodeId,
        node: &Node,
    ) -> Option<SessionsAtStart> {
        node.session_sync.as_ref()?;
        let options = &node.config.options.sticky;
        let is_alike = |id: &NodeId| !options.overrides.on.contains(id);
        let sessions = |(peer, node): (NodeId, &Node)| {
            let zone = node.zone(Module::Sticky)?;
            let keys: Vec<Key> = zone.iter().map(|record| record.key).collect();
            (!keys.is_empty()).then(|| (peer, cluster.life(peer), keys))
        };
        let peers = cluster.up().filter(|(peer, _)| *peer != id);
        let peers = peers.filter(|(peer, _)| is_alike(peer) && is_alike(&id));
        Some(SessionsAtStart {
            peers: peers.filter_map(sessions).collect(),
            frames: 0,
        })
    }

    /// Checks the sessions if the node has just received the last of them. Returns true if the synchronisation is over.
    ///
    /// It also ends after a time limit, but not with a frame.
    pub(super) fn check(
        &mut self,
        cluster: &impl Cluster<ZoneSync>,
        id: NodeId,
        node: &Node,
        found: &mut Vec<InvariantViolation>,
    ) -> bool {
        let frames = std::mem::replace(&mut self.frames, node.traffic.msgs_in);
        if node.session_sync.is_some() {
            return false;
        }
        let zone = node.zone(Module::Sticky);
        let Some(zone) = zone.filter(|zone| zone.total() < zone.config().capacity) else {
            return true;
        };
        if frames == node.traffic.msgs_in {
            return true;
        }
        for (peer, incarnation, keys) in &self.peers {
            let is_listed = node.peers.get(peer).is_some_and(|peer| peer.is_listed);
            let Some(other) = cluster.server(*peer) else {
                continue;
            };
            if !is_listed || cluster.life(*peer) != *incarnation {
                continue;
            }
            let missing = other.zone(Module::Sticky).and_then(|known| {
                let expired_until = node.expired_until.max(other.expired_until);
                missing_session(keys, known, zone, node, expired_until)
            });
            if let Some(record) = missing {
                let evidence = format!(
                    "{id} has received all sessions since its start, but lacks {record}, which {peer} has held all the time"
                );
                found.push(InvariantViolation::new(
                    "sessions_known_after_start",
                    evidence,
                ));
            }
        }
        true
    }
}

/// Checks that a node does not wait for the sessions of its peers any more when all of them have had time to connect.
pub(super) fn check_duration(
    id: NodeId,
    node: &Node,
    intervals: u64,
    found: &mut Vec<InvariantViolation>,
) {
    let options = &node.config.options;
    let since = options.interval * intervals;
    if node.session_sync.is_some() && since > options.recovery() + options.interval {
        let evidence = format!(
            "{id} has started {since} ago, and still leaves unknown sessions to other nodes (expected: for {})",
            options.recovery()
        );
        found.push(InvariantViolation::new(
            "sessions_known_after_start",
            evidence,
        ));
    }
}

/// The first of these sessions that is known elsewhere, not here, and valid by all clocks.
fn missing_session(
    keys: &[Key],
    known: &Zone,
    zone: &Zone,
    node: &Node,
    expired_until: u64,
) -> Option<Record> {
    let apart = Options::in_micros(node.config.options.keyval.tombstone_margin);
    let is_valid = |record: &&Record| record.deadline() > expired_until + apart;
    let missing = keys.iter().filter(|key| zone.stored(**key).is_none());
    missing
        .filter_map(|key| known.stored(*key))
        .find(is_valid)
        .copied()
}
