//! Placement of shards on clusters: consistent hashing with bounded loads.
//!
//! Every cluster has many points on a hash ring. A shard belongs to the first cluster after its own point that is not full
//! (Mirrokni, Thorup and Zadimoghaddam, "Consistent Hashing with Bounded Loads", 2016). This balances the load, and adding or
//! removing a cluster moves few other shards.

use std::fmt;

use netsplit::hash::mix;
use raft::shard_ownership::{SHARDS, Shard};

/// Number of a cluster: from 1, in the order of creation. Numbers are never used again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ClusterId(pub u32);

/// Bit that keeps the hash inputs of shards apart from those of clusters.
const SHARD: u64 = 1 << 63;

/// Cluster of every shard, in order. The list is empty if there is no cluster.
///
/// Each cluster has `points` points on the ring, and at most `max_load` percent of the average load, rounded up.
pub fn place(clusters: &[ClusterId], points: u32, max_load: u32) -> Vec<ClusterId> {
    // Each point with the index of its cluster in `clusters`.
    let mut ring: Vec<(u64, usize)> = Vec::with_capacity(clusters.len() * points as usize);
    for (index, cluster) in clusters.iter().enumerate() {
        let seed = mix(u64::from(cluster.0));
        ring.extend((0..points).map(|number| (mix(seed ^ u64::from(number)), index)));
    }
    ring.sort_unstable();
    let all = (clusters.len() as u64 * 100).max(1);
    let most = (u64::from(SHARDS) * u64::from(max_load)).div_ceil(all);
    let mut loads = vec![0; clusters.len()];
    let owner = |shard: Shard| {
        let at = mix(SHARD | u64::from(shard.0));
        let (before, behind) = ring.split_at(ring.partition_point(|(point, _)| *point < at));
        let mut around = behind.iter().chain(before).map(|(_, index)| *index);
        let owner = around.find(|index| loads[*index] < most)?;
        loads[owner] += 1;
        Some(clusters[owner])
    };
    Shard::all().filter_map(owner).collect()
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cluster {}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn placed(clusters: u32) -> Vec<ClusterId> {
        let clusters: Vec<ClusterId> = (1..=clusters).map(ClusterId).collect();
        place(&clusters, 40, 120)
    }

    #[test]
    fn every_shard_has_a_cluster_within_the_load_limit() {
        for clusters in 1..=20 {
            let owners = placed(clusters);
            assert_eq!(owners.len(), usize::from(SHARDS));
            let most = (271 * 120_usize).div_ceil(clusters as usize * 100);
            for cluster in (1..=clusters).map(ClusterId) {
                let load = owners.iter().filter(|owner| **owner == cluster).count();
                assert!(load <= most, "{cluster} of {clusters} has {load} of {most}");
            }
        }
        assert_eq!(placed(0), []);
    }

    #[test]
    fn new_cluster_moves_few_other_shards() {
        for clusters in 2..=10 {
            let (before, after) = (placed(clusters), placed(clusters + 1));
            let moved = before.iter().zip(&after).filter(|(old, new)| old != new);
            let moved = moved.count();
            let part = usize::from(SHARDS) / clusters as usize;
            assert!(
                moved <= part * 2,
                "{moved} move for the part of one, {part}"
            );
        }
    }
}
