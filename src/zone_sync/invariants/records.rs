//! Records of a zone, compared with those at the last check, and with what their writers held.

use netsplit::NodeId;
use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::kv::Key;
use netsplit_common::key_map::KeyMap;

use super::super::ZoneSync;
use super::super::hybrid_clock::wall_micros;
use super::super::module::{Module, SharedZone};
use super::super::node::Node;
use super::super::options::Options;
use super::super::record::{Content, Record, Stamp};
use super::super::request::Request;
use super::ZoneSyncInvariants;
use super::relays::SeenReports;
use super::zone_history::ZoneHistory;

/// Records as their writers held them, by module and key, in the order of their stamps. One stamp can have several: a node that lost
/// its latest stamps in a crash may issue them again.
#[derive(Clone, Default)]
pub(super) struct WrittenRecords([KeyMap<Vec<Written>>; Module::ALL.len()]);

/// Stamp, content and TTL of a record.
type Written = (Stamp, Content, u64);

/// Zone at the last check.
#[derive(Clone, Default)]
pub(super) struct SeenZone {
    /// Number of its mutations.
    mutations: u64,
    records: KeyMap<Record>,
    /// Number of `records`.
    total: usize,
    pub(super) history: ZoneHistory,
}

impl SeenZone {
    /// Whether the zone was mutated since the last check.
    #[inline]
    pub(super) fn is_outdated(&self, shared: &SharedZone) -> bool {
        self.mutations != shared.zone.mutations()
    }

    /// Returns the keys that may have changed since the last call, in order.
    pub(super) fn changed_keys(&mut self, shared: &SharedZone) -> Vec<Key> {
        let zone = &shared.zone;
        let before = std::mem::replace(&mut self.mutations, zone.mutations());
        let mutated = zone.mutated_since(before).map(Iterator::collect);
        let mut keys: Vec<Key> = mutated.unwrap_or_default();
        keys.sort();
        keys.dedup();
        // Too many mutations, or another zone in place of this one.
        let is_stored = |key: &&Key| zone.stored(**key).is_some();
        let was_stored = |key: &&Key| self.records.get(**key).is_some();
        let added = keys.iter().filter(is_stored).count();
        let removed = keys.iter().filter(was_stored).count();
        if keys.is_empty() || self.total + added != zone.total() + removed {
            let stored = zone.iter().map(|record| record.key);
            keys = stored.chain(self.records.keys()).collect();
            keys.sort();
            keys.dedup();
        }
        self.total = zone.total();
        keys
    }
}

impl ZoneSyncInvariants {
    /// Checks the records of these keys that are new since the last check, and also those that the node has written or received, if
    /// the cluster and the reports of its peers are given.
    pub(super) fn check_records(
        &mut self,
        context: Option<(&impl Cluster<ZoneSync>, &SeenReports)>,
        (id, node): (NodeId, &Node),
        shared: &SharedZone,
        (seen, keys): (&mut SeenZone, &[Key]),
        found: &mut Vec<InvariantViolation>,
    ) {
        let SharedZone { module, zone, .. } = shared;
        let mut has_changed = false;
        seen.history.was_full |= zone.total() >= zone.config().capacity;
        for key in keys {
            let Some(record) = zone.stored(*key) else {
                has_changed |= seen.records.remove(*key).is_some();
                seen.history.on_removed(*key);
                continue;
            };
            let old = seen.records.insert(*key, *record);
            if old.as_ref() == Some(record) {
                // Without a hybrid clock, two deletes within one unit write the same tombstone.
                has_changed |= !node.config.options.hybrid_clock && record.stamp.writer == id;
                continue;
            }
            has_changed = true;
            let is_write = self.check_writer((id, node), *module, record, found);
            let write = context.map(|(cluster, _)| cluster).filter(|_| is_write);
            seen.history.on_stored(record, write.is_some());
            if let Some((_, reports)) = context.filter(|_| !is_write) {
                reports.check_relayed((id, node), zone, record, found);
            }
            if write.is_some() && node.shutdown.is_some() {
                let evidence = format!("{id} was asked to quit, and has written {record} since");
                found.push(InvariantViolation::new(
                    "no_writes_while_quitting",
                    evidence,
                ));
            }
            let broken = broken_rule(write, (id, node), *module, old.as_ref(), record);
            found.extend(broken.map(|(name, evidence)| InvariantViolation::new(name, evidence)));
        }
        if !has_changed {
            let zone = module.zone();
            let evidence = format!("{id} stored a record in {zone} that was there already");
            found.push(InvariantViolation::new("no_duplicate_merge", evidence));
        }
    }

    /// Checks that the writer of a record held it first. Returns true if the record has just been written.
    fn check_writer(
        &mut self,
        (id, node): (NodeId, &Node),
        module: Module,
        record: &Record,
        found: &mut Vec<InvariantViolation>,
    ) -> bool {
        let written = self.written.0[module as usize].get_or_insert_with(record.key, Vec::new);
        // If the TTL counts from the arrival, it differs from node to node.
        let ttl = if node.config.options.ttl_from_stamp {
            record.ttl
        } else {
            0
        };
        let this = (record.stamp, record.content, ttl);
        let place = written.partition_point(|(stamp, ..)| *stamp < record.stamp);
        let mut of_stamp = written[place..]
            .iter()
            .take_while(|(stamp, ..)| *stamp == record.stamp);
        if of_stamp.any(|known| *known == this) {
            return false;
        }
        let writer = record.stamp.writer;
        if writer == id {
            written.insert(place, this);
        } else {
            let evidence = format!("{id} holds {record}, but {writer} never wrote that");
            found.push(InvariantViolation::new("records_have_a_writer", evidence));
        }
        writer == id
    }
}

/// The invariant that a new record violates, given the record that it replaced. `write` is the cluster if the node has just
/// written the record itself.
fn broken_rule(
    write: Option<&impl Cluster<ZoneSync>>,
    (id, node): (NodeId, &Node),
    module: Module,
    old: Option<&Record>,
    record: &Record,
) -> Option<(&'static str, String)> {
    let (options, time) = (&node.config.options, record.stamp.time);
    // Without the hybrid clock, wall clocks may step back. Clients see the effect, so the guarantees cover it.
    if options.hybrid_clock {
        // A full zone removes expired records between two merges of one step.
        let is_kept = |old: &Record| write.is_some() || old.deadline() > wall_micros(node.now.0);
        if let Some(old) = old.filter(|old| old.stamp.time > time && is_kept(old)) {
            let evidence = format!("{id} replaced {old} by {record}, which is older");
            return Some(("stamps_never_go_back", evidence));
        }
        let clock = node.clock.latest();
        if clock < time {
            let evidence = format!("{id} holds {record}, but its clock is at {clock}");
            return Some(("clock_covers_stamps", evidence));
        }
    }
    let cluster = write?;
    match module {
        Module::Keyval if record.content == Content::Tombstone => {
            short_tombstone(id, options, old?, record)
        }
        Module::Keyval if old.is_some_and(|old| old.content.value().is_some()) => None,
        Module::Keyval => {
            let client = patching_client(cluster, record)?;
            let evidence =
                format!("{client} patched a pair that {id} did not have, and {id} wrote {record}");
            Some(("patch_needs_a_pair", evidence))
        }
        Module::Sticky | Module::Limit => {
            // The stamp is not before the wall clock, which it rounds down. So the old record was valid.
            let unit = Options::in_micros(options.unit);
            let known = old.filter(|old| old.deadline() > time + unit)?;
            broken_use(id, options, known, record)
        }
    }
}

/// The invariant that a tombstone violates, given the record that it deletes.
fn short_tombstone(
    id: NodeId,
    options: &Options,
    old: &Record,
    tombstone: &Record,
) -> Option<(&'static str, String)> {
    let margin = options.keyval.tombstone_margin;
    let longest = options.keyval.ttl.max(options.keyval.short_ttl);
    let is_usual = options.ttl_from_stamp && old.ttl <= Options::in_micros(longest);
    if !is_usual || tombstone.ttl >= old.ttl + Options::in_micros(margin) {
        return None;
    }
    let evidence = format!(
        "{id} replaced {old} with the tombstone {tombstone}, which must live longer by {margin}, the difference between clocks"
    );
    Some(("tombstones_outlive_pairs", evidence))
}

/// The invariant that the use of a session or limit violates, given the valid record before it.
fn broken_use(
    id: NodeId,
    options: &Options,
    known: &Record,
    record: &Record,
) -> Option<(&'static str, String)> {
    match (known.content, record.content) {
        (Content::Value(before), Content::Value(after)) if before != after => {
            let evidence = format!("{id} held {known}, and replaced it by {record} at its use");
            Some(("sessions_keep_their_server", evidence))
        }
        (Content::Usage(before), Content::Usage(after))
            if after.total <= before.total && options.limit.per_node_counters =>
        {
            let evidence =
                format!("{id} held {known}, and replaced it by {record} at an admission");
            Some(("admissions_only_grow", evidence))
        }
        _ => None,
    }
}

/// The client whose patch wrote this record, if it still waits for the response.
fn patching_client(cluster: &impl Cluster<ZoneSync>, record: &Record) -> Option<NodeId> {
    let value = record.content.value()?;
    let has_patched = |id: &&NodeId| {
        let request = cluster
            .client(**id)
            .and_then(|client| client.pending_request());
        matches!(request, Some(Request::Patch(key, patch, _)) if (*key, *patch) == (record.key, value))
    };
    cluster.clients().iter().find(has_patched).copied()
}
