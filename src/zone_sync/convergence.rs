//! Convergence: after the recovery phase, all nodes are connected and hold the same records.

use netsplit::invariant::Cluster;
use netsplit::{Divergence, NodeId, SortedMap, divergence};

use super::ZoneSync;
use super::module::{Module, SharedZone};
use super::node::Node;
use super::peer::Peer;
use super::record::Record;
use super::zone::Zone;

/// Checks that all nodes which must recover are connected with each other, and hold the same records in the zones that they
/// share.
///
/// # Errors
/// The first difference between two nodes, a missing connection, or a node that is down.
pub(super) fn converged(cluster: &impl Cluster<ZoneSync>) -> Result<(), Divergence> {
    let must_recover = cluster.servers().iter().filter(|id| cluster.is_sound(**id));
    let process = |&id: &NodeId| {
        let node = cluster
            .server(id)
            .ok_or_else(|| divergence!([id], "{id} is down"))?;
        Ok((id, node))
    };
    let nodes = must_recover
        .map(process)
        .collect::<Result<Vec<_>, Divergence>>()?;
    check_connections(&nodes)?;
    let mut references: SortedMap<(Module, u16), ZoneCopy<'_>> = SortedMap::new();
    for (id, node) in nodes {
        let overflows = node.config.options.keyval.overflows;
        for SharedZone {
            module,
            version,
            zone,
        } in &node.shared
        {
            // Which pairs an overfull zone holds depends on the node.
            if *module == Module::Keyval && overflows {
                continue;
            }
            let copy = ZoneCopy { id, node, zone };
            let reference = *references.entry((*module, *version)).or_insert(copy);
            if reference.id != id {
                compare(*module, reference, copy)?;
            }
        }
    }
    Ok(())
}

/// Zone of a node.
#[derive(Clone, Copy)]
struct ZoneCopy<'a> {
    id: NodeId,
    node: &'a Node,
    zone: &'a Zone,
}

/// Checks that each node replicates to all others. Relays can hide a missing connection for long.
fn check_connections(nodes: &[(NodeId, &Node)]) -> Result<(), Divergence> {
    for (id, node) in nodes {
        let is_missing = |other: &&(NodeId, &Node)| {
            let peer = node.peers.get(&other.0);
            other.0 != *id && peer.and_then(Peer::replication).is_none()
        };
        if let Some((other, _)) = nodes.iter().find(is_missing) {
            return Err(divergence!(
                [id, other],
                "{id} has no connection to {other}"
            ));
        }
    }
    Ok(())
}

/// Explanation of a difference by a full zone, which drops the records of its peers; empty if there is room.
fn lack_of_room(module: Module, copies: [ZoneCopy<'_>; 2]) -> String {
    let is_full = |copy: &&ZoneCopy<'_>| copy.zone.total() >= copy.zone.config().capacity;
    let Some(ZoneCopy { id, zone, .. }) = copies.iter().find(is_full) else {
        return String::new();
    };
    let option = match module {
        Module::Keyval => "`keyval.capacity`, or set `keyval.overflows`",
        Module::Sticky => "`sticky.capacity`",
        Module::Limit => "`limit.capacity`",
    };
    let total = zone.total();
    format!("; the zone of {id} is full at a record count of {total}: raise {option}")
}

impl ZoneCopy<'_> {
    /// Whether this copy refuses a record for a newer one, which has expired at `expired_until` but not yet by its own clock.
    fn hides(&self, record: &Record, expired_until: u64) -> bool {
        self.zone.stored(record.key).is_some_and(|own| {
            let is_expiring =
                (self.node.expired_until + 1..=expired_until).contains(&own.deadline());
            is_expiring && own.stamp > record.stamp
        })
    }
}

/// Compares two copies of a zone. Records that are expired by one of the clocks do not count: the other node still has them
/// until its own clock is as far. Nor do the older records that they hide for so long.
fn compare(module: Module, reference: ZoneCopy<'_>, copy: ZoneCopy<'_>) -> Result<(), Divergence> {
    let expired_until = copy.node.expired_until.max(reference.node.expired_until);
    let is_live = |record: &&Record| record.deadline() > expired_until;
    let mut records = copy.zone.iter().filter(is_live);
    let mut expected = reference.zone.iter().filter(is_live);
    let (mut record, mut theirs) = (records.next(), expected.next());
    while record.is_some() || theirs.is_some() {
        let is_same = |(a, b): (&Record, &Record)| {
            a.key == b.key && a.stamp == b.stamp && a.content == b.content
        };
        if record.zip(theirs).is_some_and(is_same) {
            (record, theirs) = (records.next(), expected.next());
        } else if record.is_some_and(|record| reference.hides(record, expired_until)) {
            record = records.next();
        } else if theirs.is_some_and(|theirs| copy.hides(theirs, expired_until)) {
            theirs = expected.next();
        } else {
            let key = record.into_iter().chain(theirs).map(|it| it.key).min();
            let shown = |record: Option<&Record>| {
                let of_key = record.filter(|it| Some(it.key) == key);
                of_key.map_or("missing".into(), Record::to_string)
            };
            return Err(divergence!(
                [copy.id, reference.id, key],
                "{}: the first record that differs is {} at {}, and {} at {}{}",
                module.zone(),
                shown(record),
                copy.id,
                shown(theirs),
                reference.id,
                lack_of_room(module, [copy, reference])
            ));
        }
    }
    Ok(())
}
