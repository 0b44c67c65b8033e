//! Invariants of the directory: each version continues the one before it, and agrees with what the clusters have committed.

use std::collections::VecDeque;

use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::recovery::{majority, readable};
use netsplit::{Incarnation, NodeId, SortedMap};
use netsplit_common::register::{self, Ballot, Version};
use netsplit_common::round_robin::RoundRobin;

use super::placement::{Loads, check_loads, check_plan};
use super::shard_owners::ShardOwners;
use crate::Ravel;
use crate::admin::Admin;
use crate::directory::{ClusterSpec, Directory, Migration};
use crate::placement::ClusterId;
use crate::roles::{ADMIN, replicas};
use crate::storage::Record;

/// Directories that admins have learned, and what was checked against them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct DirectoryHistory {
    versions: SortedMap<Version, Directory>,
    /// Version that each admin had after its last step.
    known: SortedMap<NodeId, (Incarnation, Version)>,
    /// Directories that each admin has learned, in order, while they may not be on the disks of a majority. Nothing that depends
    /// on them has left the admin, and a crash may undo them.
    unflushed: SortedMap<NodeId, VecDeque<Learned>>,
    /// Last operator request of each client whose response was checked.
    acknowledged: SortedMap<NodeId, (Incarnation, u64)>,
    clients: RoundRobin,
}

/// A directory that an admin has learned.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Learned {
    version: Version,
    directory: Directory,
    /// Ballot that has chosen it, or a lower one if another admin has sent it.
    ballot: Ballot,
    /// Smallest allowed number of members in a cluster.
    cluster_size: usize,
    max_load_percent: u32,
}

impl Learned {
    /// Returns true if a majority of the admins' disks holds this version or a later one. A lost disk may have held it.
    ///
    /// A copy from an earlier ballot does not count: a ballot between both may have proposed another directory, and can still win.
    fn is_durable(&self, cluster: &impl Cluster<Ravel>) -> bool {
        majority_holds(cluster, |held| match held {
            None => self.version == Version(0),
            Some((ballot, held)) => {
                held.version > self.version
                    || ballot >= self.ballot
                        && held.version == self.version
                        && held.value == self.directory
            }
        })
    }
}

/// Whether the last accepted directory fulfils a condition on a majority of the admins' disks. Lost disks count as if it did.
fn majority_holds(
    cluster: &impl Cluster<Ravel>,
    condition: impl Fn(Option<(Ballot, &register::RegisterState<Directory>)>) -> bool,
) -> bool {
    let holds = |node: &NodeId| {
        let mut records = cluster.disk(*node).records.iter().rev();
        condition(records.find_map(|record| match record {
            Ok(Record::Directory(register::Record::Accepted(ballot, held))) => {
                Some((*ballot, &**held))
            }
            _ => None,
        }))
    };
    let is_admin = |id: &&NodeId| id.letter() == ADMIN;
    let admins = cluster.servers().iter().filter(is_admin);
    let all = admins.clone().count();
    // An admin counts as sound until it has started from its lost disk.
    let is_lost = |node: NodeId| {
        let is_identity = |record: &Record| matches!(record, Record::Identity(_));
        let mut records = cluster.disk(node).records;
        if cluster.server(node).is_some() {
            // It has read all others when it started.
            records = &records[..records.len().min(1)];
        }
        !cluster.is_sound(node) || readable(records, is_identity).is_err()
    };
    admins.clone().filter(|id| holds(id)).count() >= majority(all)
        || admins.filter(|id| holds(id) || is_lost(**id)).count() >= majority(all)
}

impl DirectoryHistory {
    /// Returns true if the newest directory contains the cluster.
    pub(super) fn has_cluster(&self, cluster: ClusterId) -> bool {
        let newest = self.versions.iter().next_back();
        newest.is_some_and(|(_, directory)| directory.clusters.contains_key(&cluster))
    }

    /// Checks what an admin has learned in its last step. `owners` are the clusters that serve the shards by their logs.
    pub(super) fn after_step(
        &mut self,
        cluster: &impl Cluster<Ravel>,
        node: NodeId,
        admin: &Admin,
        owners: &ShardOwners,
        found: &mut Vec<InvariantViolation>,
    ) {
        let present = (cluster.life(node), admin.version);
        let before = self.known.insert(node, present);
        if before != Some(present) {
            self.on_flushed(cluster, node, owners, found);
            let options = &admin.config.options;
            let learned = Learned {
                version: admin.version,
                directory: admin.directory.clone(),
                ballot: admin.chosen_ballot.0,
                cluster_size: options.cluster_size(replicas(&admin.config).len()),
                max_load_percent: options.max_load_percent,
            };
            let unflushed = self.unflushed.entry(node).or_default();
            if before.is_some_and(|(life, _)| life != present.0) {
                unflushed.clear();
            }
            unflushed.push_back(learned);
        }
        self.on_flushed(cluster, node, owners, found);
        for client in self.clients.next(cluster.clients()) {
            self.check_acknowledged(cluster, *client, owners, found);
        }
    }

    /// Checks the directories that an admin has learned, once the disks of a majority hold them.
    fn on_flushed(
        &mut self,
        cluster: &impl Cluster<Ravel>,
        node: NodeId,
        owners: &ShardOwners,
        found: &mut Vec<InvariantViolation>,
    ) {
        while let Some(unflushed) = self.unflushed.get_mut(&node)
            && let Some(first) = unflushed.front()
            && first.is_durable(cluster)
            && let Some(learned) = unflushed.pop_front()
        {
            self.on_version(node, learned, owners, found);
        }
    }

    /// Checks what admins have learned as of now: one that was paused or crashed just after a flush has taken no further step.
    pub(super) fn read_disks(
        &mut self,
        cluster: &impl Cluster<Ravel>,
        owners: &ShardOwners,
        found: &mut Vec<InvariantViolation>,
    ) {
        for node in cluster.servers() {
            self.on_flushed(cluster, *node, owners, found);
        }
    }

    fn on_version(
        &mut self,
        node: NodeId,
        learned: Learned,
        owners: &ShardOwners,
        found: &mut Vec<InvariantViolation>,
    ) {
        let Learned {
            version,
            directory,
            cluster_size,
            max_load_percent,
            ..
        } = learned;
        let mut violated = |invariant, evidence| {
            let evidence = format!("version {version} of the directory: {evidence}");
            found.push(InvariantViolation::new(invariant, evidence));
        };
        if let Some(known) = self.versions.get(&version) {
            if directory != *known {
                let evidence = format!("{node} has {directory}, and others had {known}");
                violated("directory_is_consistent", evidence);
            }
            return;
        }
        if let Some((newest_version, newest)) = self.versions.iter().next_back() {
            // An admin that was behind learns an older version late.
            if version < *newest_version {
                self.versions.insert(version, directory);
                return;
            }
            if let Err(evidence) = check_requests(newest, &directory) {
                violated("operator_requests_are_applied_once", evidence);
            }
            if let Err(evidence) = check_numbers(newest, &directory) {
                violated("directory_is_consistent", evidence);
            }
            if let Err(evidence) = check_served(newest, &directory, owners) {
                violated("served_shards_are_committed", evidence);
            }
            let is_next = version == newest_version.next();
            if is_next
                && !newest.migrations.is_empty()
                && directory.migrations.is_empty()
                && let Err(evidence) = check_loads(&directory, max_load_percent)
            {
                violated("shards_are_balanced", evidence);
            }
            if is_next
                && directory.epoch > newest.epoch
                && let Err(evidence) = check_plan(&directory)
            {
                violated("migrations_are_necessary", evidence);
            }
        }
        if let Err(evidence) = check_consistency(&directory, cluster_size) {
            violated("directory_is_consistent", evidence);
        }
        self.versions.insert(version, directory);
    }

    /// The directory records each request to create or dissolve a cluster that an operator knows to be done.
    fn check_acknowledged(
        &mut self,
        cluster: &impl Cluster<Ravel>,
        client: NodeId,
        owners: &ShardOwners,
        found: &mut Vec<InvariantViolation>,
    ) {
        let done = cluster.client(client).and_then(|client| client.last_done.0);
        let Some(done) = done.filter(|done| self.acknowledged.get(&client) != Some(done)) else {
            return;
        };
        self.acknowledged.insert(client, done);
        self.read_disks(cluster, owners, found);
        let newest = self.versions.iter().next_back();
        let recorded = newest.and_then(|(_, newest)| newest.operator_requests.get(&client));
        // An admin that went down in the step in which it learned a directory was not seen with it.
        let has_gone_down = |(admin, (life, _)): (&NodeId, &(Incarnation, Version))| {
            cluster.server(*admin).is_none() || *life != Incarnation::default()
        };
        let is_on_disks = || {
            majority_holds(cluster, |held| {
                held.and_then(|(_, held)| held.value.operator_requests.get(&client)) >= Some(&done)
            })
        };
        if recorded < Some(&done) && !(self.known.iter().any(has_gone_down) && is_on_disks()) {
            let evidence = format!(
                "{client} knows that its request {} is done, but the directory does not contain it",
                done.1
            );
            found.push(InvariantViolation::new(
                "acknowledged_changes_are_recorded",
                evidence,
            ));
        }
    }
}

/// Each change of the clusters belongs to a new request of an operator. Requests are recorded in order.
fn check_requests(before: &Directory, after: &Directory) -> Result<(), String> {
    for (operator, request) in &before.operator_requests {
        if after.operator_requests.get(operator) < Some(request) {
            return Err(format!("request {} of {operator} is forgotten", request.1));
        }
    }
    let wanted = |spec: &ClusterSpec| (spec.members, spec.dissolving);
    let is_changed = |(cluster, spec): (&ClusterId, &ClusterSpec)| {
        let then = before.clusters.get(cluster);
        then.map(wanted) != Some(wanted(spec))
    };
    if after.operator_requests == before.operator_requests
        && let Some((cluster, _)) = after.clusters.iter().find(|entry| is_changed(*entry))
    {
        return Err(format!(
            "{cluster} has changed, but no new request is recorded"
        ));
    }
    Ok(())
}

/// Numbers of clusters and migrations are never used again: replicas remember dissolved clusters, and shards their epoch.
fn check_numbers(before: &Directory, after: &Directory) -> Result<(), String> {
    let mut clusters = after.clusters.keys();
    let is_reused = |id: &&ClusterId| id.0 <= before.created && !before.clusters.contains_key(*id);
    if let Some(cluster) = clusters.find(is_reused) {
        return Err(format!("the number of {cluster}, dissolved, is used again"));
    }
    if after.epoch < before.epoch || after.created < before.created {
        return Err(format!(
            "migrations are numbered to {} and clusters to {}, and were to {} and {}",
            after.epoch, after.created, before.epoch, before.created
        ));
    }
    Ok(())
}

/// A cluster has committed that it serves the shards of a migration, before the directory records it.
fn check_served(before: &Directory, after: &Directory, owners: &ShardOwners) -> Result<(), String> {
    let is_served = |migration: &&Migration| {
        let mut later = after.migrations.iter();
        let later = later.find(|later| later.epoch == migration.epoch);
        !migration.served && later.is_none_or(|later| later.served)
    };
    for migration in before.migrations.iter().filter(is_served) {
        let mut shards = migration.shards.iter();
        if let Some(shard) =
            shards.find(|shard| !owners.may_have_served(migration.to, *shard, migration.epoch))
        {
            return Err(format!(
                "{migration} is recorded as served, but the log of {} does not show it for shard {}",
                migration.to, shard.0
            ));
        }
    }
    Ok(())
}

/// Shards belong to clusters that exist, each replica to one cluster at most, and no cluster is too small.
fn check_consistency(directory: &Directory, size: usize) -> Result<(), String> {
    let clusters = &directory.clusters;
    let migrations = directory.migrations.iter();
    let parties = migrations.flat_map(|migration| migration.from.into_iter().chain([migration.to]));
    let loads = Loads::of(&directory.owners);
    let mut needed = loads.iter().map(|(owner, _)| owner).chain(parties);
    if let Some(missing) = needed.find(|cluster| !clusters.contains_key(cluster)) {
        return Err(format!("shards belong to {missing}, which does not exist"));
    }
    let mut members: SortedMap<NodeId, ClusterId> = SortedMap::new();
    for (cluster, spec) in clusters {
        if spec.members.len() < size {
            let members = spec.members;
            return Err(format!(
                "{cluster} has too few members: {members} ({size} needed)"
            ));
        }
        for member in spec.members.iter() {
            if let Some(other) = members.insert(member, *cluster) {
                return Err(format!("{member} belongs to {other} and to {cluster}"));
            }
        }
    }
    Ok(())
}
