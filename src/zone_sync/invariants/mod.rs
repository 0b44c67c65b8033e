//! Invariants of the nodes' state, checked after every step.

mod connections;
mod limits;
mod records;
mod relays;
mod replication;
mod sessions;
mod shares;
mod state_file;
mod zone_history;

use netsplit::invariant::{Cluster, InvariantViolation, Invariants};
use netsplit::{Incarnation, NodeId, SortedMap, SortedSet};

use self::connections::SeenComparisons;
use self::limits::{SeenBuckets, SeenLevels};
use self::records::{SeenZone, WrittenRecords};
use self::relays::{SeenReports, SeenSilence};
use self::replication::Link;
use self::sessions::SessionsAtStart;
use self::shares::SeenShares;
use self::state_file::SeenStateFile;
use super::ZoneSync;
use super::module::{Module, SharedZone};
use super::node::Node;

netsplit::invariants! {
    stamps_never_go_back: "with the hybrid clock, a node replaces no unexpired record by one with an earlier time",
    records_have_a_writer: "every record was first held by the node that its stamp names",
    no_duplicate_merge: "a node does not store a record that it already has",
    expired_records_removed: "after each interval, a node holds no record that is expired by its own clock",
    a_restart_keeps_stamps: "a node starts with the last readable state of its state file, complete and unchanged",
    versions_do_not_mix: "a zone holds records of its own module version only",
    capacity_respected: "a zone holds no more records than its capacity, and its change log no more changes than records",
    counters_add_up: "at the end of a run without restarts, the nodes together received no more than they sent",
    clock_covers_stamps: "with the hybrid clock, a node's clock is not behind the stamps of its records",
    tombstones_outlive_pairs: "a tombstone lives longer than the pair that it deletes, by the difference between clocks",
    patch_needs_a_pair: "a patch never writes a key that is absent or deleted",
    sessions_keep_their_server: "the use of a known session does not change its value",
    admissions_only_grow: "a node counts each admission in its own counter, which never decreases",
    sessions_known_after_start: "the first synchronisation of a node ends in time, and then it holds the sessions that its peers held when it started",
    change_log_trimmed: "after each interval, no change log holds a change that all connected peers were sent",
    only_listed_peers_dialed: "a node has no stream to a peer that is not listed any more, and forgets it when that has none either",
    state_file_is_current: "a rewritten state file has the records of the one before, and at the end of a run all that the node has, except for what the next flush brings",
    #[consequence] peers_are_compared_in_turn: "a node compares its records with one peer after another, and does not begin again in between",
    state_file_is_flushed: "after each interval, no write to the state file waits to be flushed later",
    #[consequence] sent_records_arrive: "with at most 20 nodes, a peer that has received all frames of a node has held all records that the node had to send, relayed ones too, and knows which nodes that one does not hear",
    only_relay_compares: "if a peer has lost its connection from a node, and only one other node can relay, that one compares all records with the peer",
    zones_take_turns: "with at most 20 nodes, a zone with changes for a peer is not passed over again and again while other zones send theirs",
    quits_with_nothing_to_send: "a node that was asked to quit closes its streams when every connected peer was sent everything",
    #[consequence] no_writes_while_quitting: "a node that was asked to quit writes nothing for clients any more",
    idle_buckets_removed: "the bucket of a limit is removed when its requests have leaked, and not before",
    comparisons_go_on: "a connected node compares its records with a peer at least once in each `anti_entropy_interval`",
    #[consequence] leaked_requests_do_not_count: "a counter of another node fills a bucket only with requests that have not leaked yet",
    fair_share: "a node under lasting load admits at least half of its even share of a limit: the rate, divided by the nodes that were asked for the key",
}

/// Invariants, with the history that they compare with.
#[doc = invariant_table!()]
#[derive(Clone, Default)]
pub struct ZoneSyncInvariants {
    /// State of each node at the last check. A check takes it out while it reads that of the others.
    seen: ByNode<Option<Box<Seen>>>,
    written: WrittenRecords,
    shares: SeenShares,
    /// For each node those whose frames are on their way to it: their records are checked when all have arrived.
    due: ByNode<SortedSet<NodeId>>,
}

/// A value for each node, by its number.
#[derive(Clone, Default)]
struct ByNode<T>(Vec<T>);

impl<T: Default> ByNode<T> {
    fn get(&self, id: NodeId) -> Option<&T> {
        self.0.get(id.number() as usize - 1)
    }

    fn get_mut(&mut self, id: NodeId) -> &mut T {
        let number = id.number() as usize;
        if self.0.len() < number {
            self.0.resize_with(number, T::default);
        }
        &mut self.0[number - 1]
    }
}

/// State of a node at the last check.
#[derive(Clone, Default)]
struct Seen {
    incarnation: Option<Incarnation>,
    expired_until: u64,
    /// Peer with which it compared its records last; itself before the first. Then the number of comparisons.
    compared: Option<(NodeId, u64)>,
    /// The zones, in the order of the node's zones.
    zones: Vec<SeenZone>,
    state_file: SeenStateFile,
    /// Until the first synchronisation of sessions ends.
    sessions: Option<SessionsAtStart>,
    /// Number of its intervals.
    intervals: u64,
    /// Whether it has closed its streams to stop.
    is_stopping: bool,
    comparisons: SeenComparisons,
    buckets: SeenBuckets,
    levels: SeenLevels,
    reports: SeenReports,
    silence: SeenSilence,
    /// Streams to its peers at its last interval.
    links: SortedMap<NodeId, Link>,
}

impl Invariants<ZoneSync> for ZoneSyncInvariants {
    const NAMES: &'static [&'static str] = NAMES;
    const DOCS: &'static [&'static str] = DOCS;

    fn after_step(
        &mut self,
        cluster: &impl Cluster<ZoneSync>,
        id: NodeId,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Some(node) = cluster.server(id) else {
            return;
        };
        let mut seen = self.seen.get_mut(id).take().unwrap_or_default();
        let incarnation = Some(cluster.life(id));
        let has_started = seen.incarnation != incarnation;
        if has_started {
            *seen = Seen {
                incarnation,
                expired_until: node.expired_until,
                zones: node.shared.iter().map(|_| SeenZone::default()).collect(),
                state_file: SeenStateFile::at_start(cluster.disk(id), node),
                sessions: SessionsAtStart::of_peers(cluster, id, node),
                ..Seen::default()
            };
            state_file::check_restart(cluster, id, node, found);
        }
        // What an earlier incarnation wrote in the step in which it crashed is seen first when the next one has read it.
        let writes = (!has_started).then_some(cluster);
        for (shared, zone) in node.shared.iter().zip(&mut seen.zones) {
            if zone.is_outdated(shared) {
                let keys = zone.changed_keys(shared);
                check_versions(id, node, shared, found);
                let reports = writes.map(|cluster| (cluster, &seen.reports));
                self.check_records(reports, (id, node), shared, (zone, &keys), found);
                if shared.module == Module::Limit {
                    seen.levels.check((id, node), &shared.zone, &keys, found);
                }
                check_capacity(id, node, shared, found);
            }
        }
        seen.reports.check(id, node, found);
        self.shares.check((id, cluster.life(id)), node, found);
        if !node.closed_peers.0.is_empty() && !std::mem::replace(&mut seen.is_stopping, true) {
            replication::check_shutdown(id, node, found);
        }
        if seen.expired_until != node.expired_until {
            seen.expired_until = node.expired_until;
            seen.state_file
                .on_interval(cluster.disk(id), (id, node), found);
            seen.intervals += 1;
            sessions::check_duration(id, node, seen.intervals, found);
            check_expiry(id, node, found);
            connections::check(id, node, found);
            seen.comparisons.check(id, node, found);
            seen.buckets.check(id, node, found);
            seen.silence.check(id, node, found);
            seen.note_sent((id, node), &mut self.due, found);
        }
        let compared = (node.last_compared, node.comparisons.0);
        if let Some((before, _)) = seen.compared.replace(compared).filter(|it| *it != compared) {
            connections::check_turn(node, before, found);
        }
        if let Some(sessions) = &mut seen.sessions
            && sessions.check(cluster, id, node, found)
        {
            seen.sessions = None;
        }
        *self.seen.get_mut(id) = Some(seen);
        self.check_received(cluster, id, found);
    }

    fn after_calm(
        &mut self,
        cluster: &impl Cluster<ZoneSync>,
        found: &mut Vec<InvariantViolation>,
    ) {
        connections::check_counters(cluster, found);
        // The disk of a server that stays broken may flush nothing.
        for (id, node) in cluster.up().filter(|(id, _)| cluster.is_sound(*id)) {
            if let Some(Some(seen)) = self.seen.get(id) {
                seen.state_file.check(cluster.disk(id), id, node, found);
            }
        }
    }
}

fn check_expiry(id: NodeId, node: &Node, found: &mut Vec<InvariantViolation>) {
    let until = node.expired_until;
    let zones = node.shared.iter().map(|shared| &shared.zone);
    let overdue = zones.filter(|zone| zone.earliest_deadline().is_some_and(|first| first <= until));
    let records = overdue.flat_map(|zone| zone.iter());
    for record in records.filter(|record| record.deadline() <= until) {
        let deadline = record.deadline();
        let evidence =
            format!("{id} still holds {record} at {until}, but it expired at {deadline}");
        found.push(InvariantViolation::new("expired_records_removed", evidence));
    }
}

fn check_versions(
    id: NodeId,
    node: &Node,
    SharedZone {
        module,
        version,
        zone,
    }: &SharedZone,
    found: &mut Vec<InvariantViolation>,
) {
    let version_at = |writer: NodeId| module.version(&node.config.options, writer);
    let is_foreign = |writer: NodeId| version_at(writer) != *version;
    let has_versions = module.has_overrides(&node.config.options);
    if !has_versions || !node.config.servers.iter().any(|id| is_foreign(*id)) {
        return;
    }
    if let Some(record) = zone.iter().find(|record| is_foreign(record.stamp.writer)) {
        let (name, writer) = (module.zone(), record.stamp.writer);
        let evidence = format!(
            "{id} holds {record} in {name} of version {version}, but {writer} has version {}",
            version_at(writer)
        );
        found.push(InvariantViolation::new("versions_do_not_mix", evidence));
    }
}

fn check_capacity(
    id: NodeId,
    node: &Node,
    SharedZone { module, zone, .. }: &SharedZone,
    found: &mut Vec<InvariantViolation>,
) {
    let (name, pending, total) = (module.zone(), zone.pending(0), zone.total());
    let capacity = module.capacity(&node.config.options, id);
    if total > capacity || pending > total {
        let evidence = format!(
            "{id} has too many held or pending records in {name} ({total} held, {pending} pending, capacity {capacity})"
        );
        found.push(InvariantViolation::new("capacity_respected", evidence));
    }
}
