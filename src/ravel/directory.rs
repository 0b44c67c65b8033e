//! The directory (cluster map): clusters with their members, the cluster that serves each shard, and migrations in progress.
//!
//! The directory is the wanted configuration. Admins keep it in a register, so each change of it is atomic, and bring the
//! clusters in line with it by commands that can be repeated.

use std::fmt;

use netsplit::kv::Key;
use netsplit::plural::counted;
use netsplit::process::Size;
use netsplit::{Incarnation, NodeId, SortedMap};
use raft::membership::{MAX_VOTERS, ServerSet};
use raft::shard_ownership::{Epoch, Shard, ShardSet, ShardState};

use super::options::Options;
use super::placement::{ClusterId, place};
use super::request::{OperatorError, OperatorRequest, RequestId, Response};

/// The wanted configuration of the store.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Directory {
    /// Number of the last migration that was planned.
    pub epoch: Epoch,
    /// Number of clusters that were ever created.
    pub created: u32,
    /// Clusters that exist.
    pub clusters: SortedMap<ClusterId, ClusterSpec>,
    /// Cluster that receives requests for each shard, by shard number.
    pub owners: Vec<ClusterId>,
    /// Migrations in progress.
    pub migrations: Vec<Migration>,
    /// Last request of each operator that was applied or refused, for deduplication.
    pub operator_requests: SortedMap<NodeId, (Incarnation, u64)>,
    /// Reason for each of these requests that was refused.
    pub refusals: SortedMap<NodeId, OperatorError>,
}

/// Wanted state of a cluster.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct ClusterSpec {
    /// Members with which the cluster was created.
    pub initial_members: ServerSet,
    /// Members that it should have.
    pub members: ServerSet,
    /// True if the cluster is to be dissolved once its shards have migrated to other clusters.
    pub dissolving: bool,
}

/// Migration of shards from one cluster to another.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Migration {
    /// Number of the migration.
    pub epoch: Epoch,
    /// Source cluster; none for the first assignment of the shards in a new store.
    pub from: Option<ClusterId>,
    /// Target cluster.
    pub to: ClusterId,
    /// Shards that migrate.
    pub shards: ShardSet,
    /// True once the target cluster serves the shards. The source cluster has only to drop them then.
    pub served: bool,
}

impl Directory {
    /// Directory of a new store: the replicas form clusters in the order of their numbers, as many as the options ask for and
    /// the replicas suffice for. Remaining replicas are spares.
    pub fn initial(replicas: &[NodeId], options: &Options) -> Directory {
        let size = options.cluster_size(replicas.len());
        let most = replicas.len() / size;
        let count = match options.clusters as usize {
            0 => most,
            some => some.min(most),
        };
        let mut directory = Directory {
            epoch: Epoch(0),
            created: 0,
            clusters: SortedMap::new(),
            owners: Vec::new(),
            migrations: Vec::new(),
            operator_requests: SortedMap::new(),
            refusals: SortedMap::new(),
        };
        for members in replicas.chunks(size).take(count) {
            directory.create_cluster(members.iter().copied().collect());
        }
        directory.owners = directory.placement(options);
        let mut shards: SortedMap<ClusterId, Vec<Shard>> = SortedMap::new();
        for (shard, owner) in Shard::all().zip(&directory.owners) {
            shards.entry(*owner).or_default().push(shard);
        }
        for (to, shards) in shards {
            directory.add_migration(None, to, shards.into_iter().collect());
        }
        directory
    }

    /// Cluster that receives requests for a key.
    pub fn owner(&self, key: Key) -> ClusterId {
        self.owners[usize::from(Shard::of(key).0)]
    }

    /// Returns true if the cluster existed and has been dissolved.
    pub fn is_dissolved(&self, cluster: ClusterId) -> bool {
        cluster.0 <= self.created && !self.clusters.contains_key(&cluster)
    }

    /// Recorded response to this request of an operator, or to a later one.
    pub(crate) fn response_to(&self, (operator, life, seq): RequestId) -> Option<Response> {
        let is_recorded = self.operator_requests.get(&operator) >= Some(&(life, seq));
        let refusal = self.refusals.get(&operator).copied();
        is_recorded.then(|| refusal.map_or(Response::Done, Response::Refused))
    }

    pub(crate) fn record_response(&mut self, (operator, life, seq): RequestId, response: Response) {
        self.operator_requests.insert(operator, (life, seq));
        match response {
            Response::Refused(error) => self.refusals.insert(operator, error),
            _ => self.refusals.remove(&operator),
        };
    }

    /// Applies an operator's request. Returns none if the directory fulfils it already.
    ///
    /// # Errors
    /// The reason why the request is refused.
    pub fn apply(
        &self,
        request: OperatorRequest,
        replicas: &[NodeId],
        options: &Options,
    ) -> Result<Option<Directory>, OperatorError> {
        let size = options.cluster_size(replicas.len());
        let mut next = self.clone();
        match request {
            OperatorRequest::Join(node) => {
                let mut specs = self.clusters.values();
                if specs.any(|spec| spec.members.contains(node)) {
                    return Ok(None);
                }
                let open = next.clusters.values_mut().filter(|spec| !spec.dissolving);
                let smallest = open.min_by_key(|spec| spec.members.len());
                let spec = smallest.ok_or(OperatorError::ClusterSize)?;
                if spec.members.len() == MAX_VOTERS {
                    return Err(OperatorError::ClusterSize);
                }
                spec.members = spec.members.with(node);
            }
            OperatorRequest::Leave(node) => {
                let mut specs = next.clusters.values_mut();
                let Some(spec) = specs.find(|spec| spec.members.contains(node)) else {
                    return Ok(None);
                };
                if spec.members.len() <= size {
                    return Err(OperatorError::ClusterSize);
                }
                spec.members = spec.members.without(node);
            }
            OperatorRequest::Create => {
                let members: ServerSet = self.spares(replicas).take(size).collect();
                if members.len() < size {
                    return Err(OperatorError::TooFewSpares);
                }
                next.create_cluster(members);
            }
            OperatorRequest::CreateOf(members) => {
                let spares = self.spares(replicas).filter(|it| members.contains(*it));
                if !(size..=MAX_VOTERS).contains(&members.len()) {
                    return Err(OperatorError::ClusterSize);
                } else if spares.count() < members.len() {
                    return Err(OperatorError::TooFewSpares);
                }
                next.create_cluster(members);
            }
            OperatorRequest::Dissolve(number) => next.dissolve(number as usize)?,
            OperatorRequest::DissolveOf(node) => {
                let mut open = self.clusters.values().filter(|spec| !spec.dissolving);
                let Some(index) = open.position(|spec| spec.members.contains(node)) else {
                    return Ok(None);
                };
                next.dissolve(index)?;
            }
        }
        Ok(Some(next))
    }

    /// Those of the replicas that belong to no cluster.
    fn spares(&self, replicas: &[NodeId]) -> impl Iterator<Item = NodeId> {
        let all = self.clusters.values().map(|spec| spec.members);
        let busy = all.fold(ServerSet::default(), ServerSet::union);
        let replicas = replicas.iter().copied();
        replicas.filter(move |node| !busy.contains(*node))
    }

    /// Begins to dissolve one of the clusters that are not dissolving, by its index modulo their count.
    fn dissolve(&mut self, index: usize) -> Result<(), OperatorError> {
        let open = self.clusters.values_mut().filter(|spec| !spec.dissolving);
        let mut open: Vec<&mut ClusterSpec> = open.collect();
        if open.len() < 2 {
            return Err(OperatorError::LastCluster);
        }
        let index = index % open.len();
        open[index].dissolving = true;
        Ok(())
    }

    /// Records the progress of migrations. Once all are finished, it plans the next ones, or removes the clusters that are to
    /// be dissolved if no shard has to migrate.
    #[must_use]
    pub fn advance(&self, progress: &SortedMap<Epoch, ShardState>, options: &Options) -> Directory {
        let mut next = self.clone();
        for migration in &mut next.migrations {
            let stage = progress.get(&migration.epoch);
            if !migration.served && stage.is_some_and(|stage| *stage >= ShardState::Serving) {
                migration.served = true;
                for shard in migration.shards.iter() {
                    next.owners[usize::from(shard.0)] = migration.to;
                }
            }
        }
        next.migrations.retain(|migration| {
            let dropped = progress.get(&migration.epoch) == Some(&ShardState::Dropped);
            !migration.served || migration.from.is_some() && !dropped
        });
        if next.migrations.is_empty() {
            next.plan_migrations(options);
        }
        next
    }

    fn plan_migrations(&mut self, options: &Options) {
        let mut shards: SortedMap<(ClusterId, ClusterId), Vec<Shard>> = SortedMap::new();
        let wanted = self.placement(options);
        for (shard, (from, to)) in Shard::all().zip(self.owners.iter().zip(&wanted)) {
            if from != to {
                shards.entry((*from, *to)).or_default().push(shard);
            }
        }
        if shards.is_empty() {
            self.clusters.retain(|_, spec| !spec.dissolving);
        }
        for ((from, to), shards) in shards {
            for part in shards.chunks(options.max_concurrent_moves as usize) {
                self.add_migration(Some(from), to, part.iter().copied().collect());
            }
        }
    }

    /// Migrations to work on now. Between two clusters only one migration at a time hands shards over.
    pub fn active_migrations(&self) -> impl Iterator<Item = &Migration> {
        let waits = |index: usize| {
            let Migration { from, to, .. } = self.migrations[index];
            let earlier = self.migrations[..index].iter();
            let mut earlier = earlier.filter(|other| (other.from, other.to) == (from, to));
            earlier.any(|other| !other.served)
        };
        let migrations = self.migrations.iter().enumerate();
        migrations
            .filter(move |(index, migration)| migration.served || !waits(*index))
            .map(|(_, migration)| migration)
    }

    /// Wanted cluster of each shard.
    fn placement(&self, options: &Options) -> Vec<ClusterId> {
        let open = self.clusters.iter().filter(|(_, spec)| !spec.dissolving);
        let open: Vec<ClusterId> = open.map(|(cluster, _)| *cluster).collect();
        place(&open, options.virtual_nodes, options.max_load_percent)
    }

    fn create_cluster(&mut self, initial_members: ServerSet) {
        self.created += 1;
        let spec = ClusterSpec {
            initial_members,
            members: initial_members,
            dissolving: false,
        };
        self.clusters.insert(ClusterId(self.created), spec);
    }

    fn add_migration(&mut self, from: Option<ClusterId>, to: ClusterId, shards: ShardSet) {
        self.epoch.0 += 1;
        self.migrations.push(Migration {
            epoch: self.epoch,
            from,
            to,
            shards,
            served: false,
        });
    }
}

impl Size for Directory {
    fn size(&self) -> usize {
        let (clusters, owners) = (21 * self.clusters.len(), 4 * self.owners.len());
        let requests = 16 * self.operator_requests.len() + self.refusals.len();
        8 + clusters + owners + 53 * self.migrations.len() + requests
    }
}

/// `cluster 1: n1 n2 n3; cluster 2: n4 n5 n6, dissolving; migration 5: 90 shards from cluster 2 to cluster 1`.
impl fmt::Display for Directory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let clusters = self.clusters.iter().map(|(cluster, spec)| {
            let dissolving = if spec.dissolving { ", dissolving" } else { "" };
            format!("{cluster}: {}{dissolving}", spec.members)
        });
        f.write_str(&clusters.collect::<Vec<_>>().join("; "))?;
        if let Some(first) = self.migrations.first() {
            write!(f, "; {first}")?;
        }
        match self.migrations.len() {
            0 | 1 => Ok(()),
            count => write!(f, ", and {} more", count - 1),
        }
    }
}

impl fmt::Display for Migration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "migration {}: {}",
            self.epoch,
            counted(self.shards.len(), "shard")
        )?;
        if let Some(from) = self.from {
            write!(f, " from {from}")?;
        }
        let served = if self.served { ", served there" } else { "" };
        write!(f, " to {}{served}", self.to)
    }
}
