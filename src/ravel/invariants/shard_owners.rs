//! Shard ownership, as the committed entries of the clusters determine it.

use netsplit::SortedSet;
use raft::shard_ownership::{SHARDS, Shard};

use crate::placement::ClusterId;

/// Owner of each shard, according to the logs of the clusters.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct ShardOwners {
    /// Cluster that serves each shard, by its number.
    pub(super) by_shard: Vec<Option<ClusterId>>,
    /// Clusters of which a replica has crashed since the last known commit. It may have committed more in the step in which it
    /// crashed, which the invariants see only when the entry is committed again.
    pub(super) uncertain: SortedSet<ClusterId>,
}

impl Default for ShardOwners {
    fn default() -> ShardOwners {
        ShardOwners {
            by_shard: vec![None; SHARDS.into()],
            uncertain: SortedSet::default(),
        }
    }
}

impl ShardOwners {
    /// Cluster that serves a shard.
    pub(super) fn of(&mut self, shard: Shard) -> &mut Option<ClusterId> {
        &mut self.by_shard[usize::from(shard.0)]
    }

    /// Whether a cluster may serve a shard.
    pub(super) fn may_serve(&self, cluster: ClusterId, shard: Shard) -> bool {
        self.by_shard[usize::from(shard.0)] == Some(cluster) || self.uncertain.contains(&cluster)
    }
}
