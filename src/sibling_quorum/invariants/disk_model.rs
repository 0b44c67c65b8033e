//! Model of the disks, with which the invariants compare the state of the processes.

use netsplit::process::Damage;
use netsplit::{Cluster, DiskView, Incarnation, NodeId, SortedMap};
use netsplit_common::register::{self, Ballot, RegisterState, Version};

use crate::SiblingQuorum;
use crate::group_config::{CopyId, GroupConfig, is_controller, location};
use crate::log::{Epoch, Log, Position, Seq};
use crate::message::GroupId;
use crate::replica::Replica;
use crate::storage::{DurableState, Record};

/// Model of all disks, up to the records that were read.
#[derive(Clone, Default)]
pub(super) struct DiskModel {
    /// Generation of each disk, and the number of records that were read, in the order of the servers.
    read: Vec<(u32, usize)>,
    replicas: SortedMap<(NodeId, GroupId), ReplicaOnDisk>,
    /// Controllers that have accepted each ballot, from the chosen one on. A ballot is chosen once a majority has accepted it, also
    /// if the first of them has accepted a higher one before the last has it on disk.
    acceptors: SortedMap<(GroupId, Ballot), Vec<NodeId>>,
    /// Highest ballots that each controller has promised and accepted, also on a disk that it has lost.
    ballots: SortedMap<(GroupId, NodeId), (Ballot, Ballot)>,
    /// Newest chosen configuration of each group: a majority of a location's controllers has had it on disk. Before it its epoch,
    /// rank and version, by which configurations are ordered.
    chosen: SortedMap<GroupId, ((Epoch, u8, Version), GroupConfig)>,
    /// Newest epoch of each group whose primary has recorded that it is the primary.
    led: SortedMap<GroupId, Epoch>,
    /// Recorded configurations that have changed, each with the one before. Renewals of a lease do not count.
    pub(super) reconfigured: Vec<(GroupId, GroupConfig)>,
    /// Entries that were removed from logs since the last check: the first position of each truncation.
    pub(super) truncated: Vec<(NodeId, GroupId, Position)>,
    empty: ReplicaOnDisk,
}

/// Durable state of one group at a managing node.
#[derive(Clone, Default)]
pub(super) struct ReplicaOnDisk {
    pub(super) promised: Epoch,
    /// Highest epoch that the node has promised while it had a copy, also on a disk that it has lost.
    pub(super) promised_with_copy: Epoch,
    pub(super) last_led: Epoch,
    pub(super) copy: Option<CopyId>,
    pub(super) log: Log,
    /// True if the node had a copy, and lost it by a wiped disk or a corrupt record. It confirms and promises nothing then,
    /// so the invariants do not count it against a quorum.
    pub(super) is_lost: bool,
}

impl ReplicaOnDisk {
    /// True if this is what a node with this disk recovers: nothing if it has lost the disk.
    pub(super) fn is_recovered_as(&self, durable: &DurableState) -> bool {
        if self.is_lost {
            return durable.copy.is_none();
        }
        (self.promised, self.last_led, self.copy)
            == (durable.promised, durable.last_led, durable.copy)
            && self.log == durable.log
    }

    /// True if the log has an accepted entry, or has been compacted beyond it.
    pub(super) fn has_accepted(&self, entry: Position) -> bool {
        self.log.base().seq > entry.seq || self.log.contains(entry)
    }

    /// True if the node has this copy, which is the recorded one, and responds to fences.
    pub(super) fn may_be_promoted(&self, recorded: CopyId) -> bool {
        !self.is_lost && self.copy == Some(recorded)
    }
}

/// Input of the invariants: a replica after a step of its node, and the disks of all nodes.
pub(super) struct Step<'a> {
    pub(super) disks: &'a DiskModel,
    pub(super) incarnation: Incarnation,
    pub(super) replica: &'a Replica,
}

impl DiskModel {
    /// Reads the new records on a server's disk.
    pub(super) fn read(&mut self, cluster: &impl Cluster<SiblingQuorum>, server: NodeId) {
        if let Some(place) = cluster.servers().iter().position(|id| *id == server) {
            self.read_if_changed(cluster, place, server);
        }
    }

    /// Reads all disks: a node that crashed right after it has sent a message has taken no step since, so its disk was not read.
    pub(super) fn read_all(&mut self, cluster: &impl Cluster<SiblingQuorum>) {
        for (place, server) in cluster.servers().iter().enumerate() {
            self.read_if_changed(cluster, place, *server);
        }
    }

    #[inline]
    fn read_if_changed(
        &mut self,
        cluster: &impl Cluster<SiblingQuorum>,
        place: usize,
        server: NodeId,
    ) {
        let disk = cluster.disk(server);
        let present = (disk.generation, disk.records.len());
        if self.read.get(place) != Some(&present) || disk.records.is_empty() {
            self.read_new_records(cluster, place, server);
        }
    }

    #[inline(never)]
    fn read_new_records(
        &mut self,
        cluster: &impl Cluster<SiblingQuorum>,
        place: usize,
        server: NodeId,
    ) {
        let DiskView {
            generation,
            records,
        } = cluster.disk(server);
        self.read.resize(cluster.servers().len(), (0, 0));
        let (known, mut read) = self.read[place];
        if known != generation {
            read = 0;
            for replica in self.replicas_of(server) {
                let is_lost = replica.is_lost || replica.copy.is_some();
                *replica = ReplicaOnDisk {
                    is_lost,
                    promised_with_copy: replica.promised_with_copy,
                    ..ReplicaOnDisk::default()
                };
            }
        }
        let (mut is_corrupt, truncated) = (false, self.truncated.len());
        for record in &records[read..] {
            match record {
                Ok(record) => self.apply(cluster, server, record),
                Err(Damage::Rotten) => is_corrupt = true,
                Err(Damage::Torn) => {}
            }
        }
        if read == 0 {
            // A file that is read again repeats what was removed long ago, when it may not have been accepted yet.
            self.truncated.truncate(truncated);
        }
        if is_corrupt {
            // The node does not read past a corrupt record.
            self.replicas_of(server)
                .for_each(|replica| replica.is_lost = true);
        }
        self.read[place] = (generation, records.len());
    }

    fn replicas_of(&mut self, server: NodeId) -> impl Iterator<Item = &mut ReplicaOnDisk> {
        let replicas = self.replicas.iter_mut();
        let replicas = replicas.filter(move |((node, _), _)| *node == server);
        replicas.map(|(_, replica)| replica)
    }

    fn apply(&mut self, cluster: &impl Cluster<SiblingQuorum>, server: NodeId, record: &Record) {
        match record {
            Record::Identity(_) => {}
            Record::Promise {
                group,
                promised,
                last_led,
                copy,
            } => {
                let replica = self.replicas.entry((server, *group)).or_default();
                (replica.promised, replica.last_led) = (*promised, *last_led);
                replica.copy = *copy;
                if copy.is_some() {
                    replica.is_lost = false;
                    replica.promised_with_copy = replica.promised_with_copy.max(*promised);
                }
                let led = self.led.entry(*group).or_default();
                *led = (*led).max(*last_led);
            }
            Record::Base { group, at, .. } => {
                let replica = self.replicas.entry((server, *group)).or_default();
                replica.log = Log::starting_after(*at);
            }
            Record::Entries {
                group,
                first,
                entries,
            } => {
                let log = &mut self.replicas.entry((server, *group)).or_default().log;
                // A node does not recover entries behind a gap or before the base.
                if *first <= log.last().seq.next() && *first > log.base().seq {
                    let new = entries.first().map(|entry| entry.epoch);
                    let old = log.position(*first);
                    if let Some(old) = old.filter(|old| Some(old.epoch) != new) {
                        self.truncated.push((server, *group, old));
                    }
                    log.truncate_after(first.before());
                    log.append(first.before(), entries, Seq(0));
                }
            }
            Record::Register(group, register::Record::Accepted(ballot, held)) => {
                let acceptors = self.acceptors.entry((*group, *ballot)).or_default();
                if !acceptors.contains(&server) {
                    acceptors.push(server);
                }
                let (promised, accepted) = self.ballots_of(*group, server);
                (*promised, *accepted) = ((*promised).max(*ballot), (*accepted).max(*ballot));
                self.update_chosen(cluster, *group, *ballot, held);
            }
            Record::Register(group, register::Record::Promised(ballot)) => {
                let (promised, _) = self.ballots_of(*group, server);
                *promised = (*promised).max(*ballot);
            }
        }
    }

    fn ballots_of(&mut self, group: GroupId, server: NodeId) -> &mut (Ballot, Ballot) {
        let none = (Ballot::ZERO, Ballot::ZERO);
        self.ballots.entry((group, server)).or_insert(none)
    }

    /// Updates the chosen configuration if a majority of the controllers that share the register has accepted this ballot.
    fn update_chosen(
        &mut self,
        cluster: &impl Cluster<SiblingQuorum>,
        group: GroupId,
        ballot: Ballot,
        held: &RegisterState<GroupConfig>,
    ) {
        let count = self.acceptors.get(&(group, ballot)).map_or(0, Vec::len);
        let locations = Self::locations(cluster);
        let shared_by = location(ballot.node, locations);
        let is_member =
            |id: &&NodeId| is_controller(**id) && location(**id, locations) == shared_by;
        let members = cluster.servers().iter().filter(is_member).count();
        if 2 * count <= members {
            return;
        }
        self.acceptors.retain(|(of, other), _| {
            *of != group || *other >= ballot || location(other.node, locations) != shared_by
        });
        let newer = (held.value.epoch, held.value.rank(shared_by), held.version);
        let known = self.chosen.get(&group);
        if known.is_none_or(|(known, _)| *known < newer) {
            let chosen = (newer, held.value.clone());
            let members = |config: &GroupConfig| (config.primary, config.members_version);
            let new = members(&held.value);
            if let Some((_, before)) = self.chosen.insert(group, chosen)
                && members(&before) != new
            {
                self.reconfigured.push((group, before));
            }
        }
    }

    /// Number of locations, from the configuration of any server that is up.
    fn locations(cluster: &impl Cluster<SiblingQuorum>) -> u32 {
        let mut up = cluster.up();
        up.next().map_or(1, |(_, server)| server.locations())
    }

    /// Durable state of a group at a node.
    pub(super) fn replica(&self, node: NodeId, group: GroupId) -> &ReplicaOnDisk {
        self.replicas.get(&(node, group)).unwrap_or(&self.empty)
    }

    /// Highest ballots that a controller has ever promised and accepted on disk.
    pub(super) fn register(&self, group: GroupId, controller: NodeId) -> (Ballot, Ballot) {
        let known = self.ballots.get(&(group, controller)).copied();
        known.unwrap_or((Ballot::ZERO, Ballot::ZERO))
    }

    /// Newest epoch whose primary has recorded that it is the primary.
    pub(super) fn led(&self, group: GroupId) -> Epoch {
        self.led.get(&group).copied().unwrap_or_default()
    }

    /// Newest chosen configuration of a group; none before the first change.
    pub(super) fn group_config(&self, group: GroupId) -> Option<&GroupConfig> {
        self.chosen.get(&group).map(|(_, config)| config)
    }
}
