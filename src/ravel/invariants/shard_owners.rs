//! Shard ownership, as the committed entries of the clusters determine it.

use netsplit::{SortedMap, SortedSet};
use raft::shard_ownership::{Epoch, SHARDS, Shard};

use crate::placement::ClusterId;

/// Owner of each shard, according to the logs of the clusters.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct ShardOwners {
    /// Cluster that serves each shard, by its number.
    pub(super) by_shard: Vec<Option<ClusterId>>,
    /// Last migration in which a cluster has stopped serving a shard.
    pub(super) handed_over: SortedMap<(ClusterId, Shard), Epoch>,
    /// Clusters of which a replica has crashed since the last known commit. It may have committed more in the step in which it
    /// crashed, which the invariants see only when the entry is committed again.
    pub(super) uncertain: SortedSet<ClusterId>,
}

impl Default for ShardOwners {
    fn default() -> ShardOwners {
        ShardOwners {
            by_shard: vec![None; SHARDS.into()],
            handed_over: SortedMap::new(),
            uncertain: SortedSet::default(),
        }
    }
}

impl ShardOwners {
    /// Cluster that serves a shard.
    pub(super) fn of(&mut self, shard: Shard) -> &mut Option<ClusterId> {
        &mut self.by_shard[usize::from(shard.0)]
    }

    /// Whether a cluster may have served a shard since a migration. The next migration can begin before the invariants see the
    /// directory that ends this one: its admin may go down in the step in which it learns it.
    pub(super) fn may_have_served(&self, cluster: ClusterId, shard: Shard, since: Epoch) -> bool {
        self.by_shard[usize::from(shard.0)] == Some(cluster)
            || self.handed_over.get(&(cluster, shard)) > Some(&since)
            || self.uncertain.contains(&cluster)
    }
}
