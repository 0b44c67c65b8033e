//! State file, compared with the pairs that a node holds.

use netsplit::invariant::{Cluster, DiskView, InvariantViolation};
use netsplit::kv::Key;
use netsplit::process::Damage;
use netsplit::{NodeId, SortedMap, SortedSet, Span};

use super::super::ZoneSync;
use super::super::module::Module;
use super::super::node::Node;
use super::super::record::Record;
use super::super::storage::SavedChange;

type File = [Result<SavedChange, Damage>];

/// Time after which at least one change of a file is durable.
const PATIENCE: Span = Span::secs(10);

/// State file of a node since its start.
#[derive(Clone, Default)]
pub(super) struct SeenStateFile {
    /// Number of changes that the node counts and the disk has not: a torn one is removed when the node has read it.
    torn: usize,
    /// Number of changes at the start, until the file is rewritten.
    at_start: Option<usize>,
    /// Number of rewrites at the last interval.
    rewrites: u32,
    /// Number of intervals since the first change, or since the file was rewritten.
    intervals: u64,
    /// Generation of the disk at the last interval.
    generation: u32,
    /// Generation of the disk once those rewrites are durable. Until then, the disk has an earlier file.
    rewritten: u32,
    /// Records that the file from before has, and the node still held when it rewrote the file.
    kept: Vec<Record>,
}

impl SeenStateFile {
    /// File of a node that has just started.
    pub(super) fn at_start(disk: DiskView<'_, SavedChange>, node: &Node) -> SeenStateFile {
        let changes = node.state_file.changes();
        SeenStateFile {
            torn: changes.saturating_sub(disk.records.len()),
            at_start: Some(changes),
            generation: disk.generation,
            ..SeenStateFile::default()
        }
    }

    /// Generation of the disk once all rewrites of a node are durable. Several can wait for a slow disk.
    fn awaited_generation(&self, node: &Node) -> u32 {
        self.rewritten.max(self.generation) + (node.state_file.rewrites.0 - self.rewrites)
    }

    /// Notes the changes at an interval, and checks that it has flushed them.
    pub(super) fn on_interval(
        &mut self,
        disk: DiskView<'_, SavedChange>,
        (id, node): (NodeId, &Node),
        found: &mut Vec<InvariantViolation>,
    ) {
        if node.state_file.is_unflushed.0 {
            let evidence =
                format!("{id} has written its state file, and not flushed it at the interval");
            found.push(InvariantViolation::new("state_file_is_flushed", evidence));
        }
        let changes = node.state_file.changes();
        let (rewrites, rewritten) = (node.state_file.rewrites.0, self.awaited_generation(node));
        // Intervals go unnoticed while the wall clock is frozen, so the new file may be durable by now.
        let before = std::mem::replace(&mut self.generation, disk.generation);
        if before != disk.generation {
            check_rewritten(
                &std::mem::take(&mut self.kept),
                disk.records,
                (id, node),
                found,
            );
        }
        if rewrites > self.rewrites {
            let saved = last_changes(disk.records).into_values();
            let is_kept = |record: &Record| before == disk.generation && holds(node, record);
            *self = SeenStateFile {
                generation: disk.generation,
                rewrites,
                rewritten,
                kept: saved.filter(is_kept).collect(),
                ..SeenStateFile::default()
            };
        }
        let is_waiting = self.at_start.is_none_or(|at_start| at_start < changes);
        self.intervals += u64::from(is_waiting);
    }

    /// Checks at the end of a run that the file is flushed, and lacks no more pairs than changes wait for a flush.
    pub(super) fn check(
        &self,
        disk: DiskView<'_, SavedChange>,
        id: NodeId,
        node: &Node,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some(zone) = node.zone(Module::Keyval) else {
            return;
        };
        let options = &node.config.options;
        if !options.keyval.state {
            return;
        }
        let waits = options.interval * self.intervals;
        // A disk that lies reports a flush which makes nothing durable. The next one follows the next change, however late that is.
        let is_overdue = waits > PATIENCE && !node.state_file.is_confirmed.0;
        if disk.generation < self.awaited_generation(node) {
            if is_overdue {
                let evidence = format!(
                    "{id} has rewritten its state file {waits} ago, and that is not durable"
                );
                found.push(InvariantViolation::new("state_file_is_current", evidence).about(id));
            }
            return;
        }
        let durable = disk.records.len() + self.torn;
        let pending = node.state_file.changes().saturating_sub(durable);
        if self.at_start == Some(durable) && is_overdue {
            let evidence = format!(
                "{id} has appended to its state file for {waits}, and no change is durable ({pending} pending)"
            );
            found.push(InvariantViolation::new("state_file_is_current", evidence).about(id));
            return;
        }
        let saved = last_changes(disk.records);
        let differs = |record: &&Record| saved.get(&record.key) != Some(record);
        let missing = zone.iter().filter(differs).count();
        if let Some(first) = zone.iter().find(differs).filter(|_| missing > pending) {
            let evidence = format!(
                "{id} holds pairs that its state file lacks, such as {first} ({missing} missing, only {pending} waiting for a flush)"
            );
            found.push(InvariantViolation::new("state_file_is_current", evidence).about(id));
        }
    }
}

fn holds(node: &Node, record: &Record) -> bool {
    let zone = node.zone(Module::Keyval);
    zone.is_some_and(|zone| zone.stored(record.key) == Some(record))
}

/// Checks that a rewritten file has the records of the file before that the node still holds.
fn check_rewritten(
    kept: &[Record],
    file: &File,
    (id, node): (NodeId, &Node),
    found: &mut Vec<InvariantViolation>,
) {
    // A zone that overflows may have evicted a record, and received it again.
    if node.config.options.keyval.overflows || file.iter().any(Result::is_err) {
        return;
    }
    let keys = file.iter().flatten().map(|change| match change {
        SavedChange::Set(Record { key, .. }) | SavedChange::Removed(key) => *key,
    });
    let keys: SortedSet<Key> = keys.collect();
    let is_lost = |record: &&Record| holds(node, record) && !keys.contains(&record.key);
    if let Some(record) = kept.iter().find(is_lost) {
        let evidence = format!(
            "{id} holds {record}, which was in its state file, but is not in the rewritten one"
        );
        found.push(InvariantViolation::new("state_file_is_current", evidence).about(id));
    }
}

/// The record of each key after the last readable change.
fn last_changes(file: &File) -> SortedMap<Key, Record> {
    let mut records = SortedMap::new();
    for change in file.iter().flatten() {
        match change {
            SavedChange::Set(record) => records.insert(record.key, *record),
            SavedChange::Removed(key) => records.remove(key),
        };
    }
    records
}

/// Checks that a node which has just started holds the unexpired records of its state file, and no others.
pub(super) fn check_restart(
    cluster: &impl Cluster<ZoneSync>,
    id: NodeId,
    node: &Node,
    found: &mut Vec<InvariantViolation>,
) {
    let saved = last_changes(cluster.disk(id).records);
    let records = node.shared.iter().flat_map(|shared| shared.zone.iter());
    for record in records {
        if saved.get(&record.key) != Some(record) {
            let evidence =
                format!("{id} starts with {record}, which is not the last state in its state file");
            found.push(InvariantViolation::new("a_restart_keeps_stamps", evidence));
        }
    }
    let Some(zone) = node.zone(Module::Keyval) else {
        return;
    };
    let is_full = zone.total() >= zone.config().capacity;
    let is_lost = |record: &&Record| {
        record.deadline() > node.expired_until && zone.stored(record.key).is_none()
    };
    if let Some(record) = saved.values().find(is_lost).filter(|_| !is_full) {
        let evidence = format!("{id} starts without {record}, which is in its state file");
        found.push(InvariantViolation::new("a_restart_keeps_stamps", evidence));
    }
}
