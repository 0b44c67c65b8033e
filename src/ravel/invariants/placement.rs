//! Invariants of the placement of shards on clusters: it is balanced, and moves as little as possible.

use raft::shard_ownership::{SHARDS, Shard};

use crate::directory::Directory;
use crate::placement::ClusterId;

/// Number of shards of each cluster, by the number of the cluster.
#[derive(Default)]
pub(super) struct Loads(Vec<u64>);

impl Loads {
    pub(super) fn of(owners: &[ClusterId]) -> Loads {
        let mut loads = Loads::default();
        owners.iter().for_each(|owner| loads.add(*owner));
        loads
    }

    /// Clusters that have shards, each with its load.
    pub(super) fn iter(&self) -> impl Iterator<Item = (ClusterId, u64)> {
        let all = (0..).map(ClusterId).zip(self.0.iter().copied());
        all.filter(|(_, load)| *load > 0)
    }

    fn add(&mut self, cluster: ClusterId) {
        let number = cluster.0 as usize;
        if self.0.len() <= number {
            self.0.resize(number + 1, 0);
        }
        self.0[number] += 1;
    }

    fn get(&self, cluster: ClusterId) -> u64 {
        self.0.get(cluster.0 as usize).copied().unwrap_or(0)
    }

    fn most(&self) -> u64 {
        self.0.iter().copied().max().unwrap_or(0)
    }
}

/// Once all migrations are finished, each cluster has at most its share of the load.
pub(super) fn check_loads(directory: &Directory, max_load_percent: u32) -> Result<(), String> {
    let open = directory.clusters.values().filter(|spec| !spec.dissolving);
    let all = (open.count() as u64 * 100).max(1);
    let most = (u64::from(SHARDS) * u64::from(max_load_percent)).div_ceil(all);
    let loads = Loads::of(&directory.owners);
    match loads.iter().find(|(_, load)| *load > most) {
        Some((cluster, load)) => Err(format!(
            "{cluster} has a shard count of {load} (expected: at most {most})"
        )),
        None => Ok(()),
    }
}

/// Migrations that were just planned bring shards to new clusters, and away from those that are to be dissolved. Between two
/// other clusters a shard migrates only because of the load limit.
///
/// Consistent hashing with bounded loads assigns one shard after another. The order in which a shard tries the clusters does not
/// depend on the other clusters. So if it migrates, either its old cluster is full this time, or its new one was full the last
/// time. A full cluster has as many shards as any.
pub(super) fn check_plan(directory: &Directory) -> Result<(), String> {
    let before = &directory.owners;
    let mut after = before.clone();
    for migration in &directory.migrations {
        for shard in migration.shards.iter() {
            after[usize::from(shard.0)] = migration.to;
        }
    }
    let had = Loads::of(before);
    let (most_before, most_after) = (had.most(), Loads::of(&after).most());
    // Loads by the shards up to the present one.
    let (mut old, mut new) = (Loads::default(), Loads::default());
    for (shard, (from, to)) in Shard::all().zip(before.iter().zip(&after)) {
        let remains = |cluster| {
            let spec = directory.clusters.get(cluster);
            spec.is_some_and(|spec| !spec.dissolving)
        };
        let is_full = old.get(*to) >= most_before || new.get(*from) >= most_after;
        if from != to && remains(from) && had.get(*to) > 0 && !is_full {
            return Err(format!(
                "shard {} migrates from {from} to {to}, although neither is new, full or to be dissolved",
                shard.0
            ));
        }
        old.add(*from);
        new.add(*to);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use netsplit::{NodeId, SortedMap};
    use proptest::prelude::*;

    use super::*;
    use crate::options::Options;
    use crate::request::OperatorRequest;

    proptest! {
        /// Replicas of one come and go as clusters, each time until all shards have migrated.
        #[test]
        fn planned_migrations_are_necessary(
            requests in prop::collection::vec((any::<bool>(), any::<u32>()), 1..20),
            virtual_nodes in 1_u32..50,
            max_load_percent in prop_oneof![Just(100_u32), 100_u32..150, 100_u32..1000],
        ) {
            let replicas: Vec<NodeId> = (1..=9).map(NodeId::server).collect();
            let options = Options {
                clusters: 3,
                replication_factor: 1,
                virtual_nodes,
                max_load_percent,
                ..Options::default()
            };
            let mut directory = Directory::initial(&replicas, &options);
            directory.migrations.clear();
            for (creates, number) in requests {
                let request = match creates {
                    true => OperatorRequest::Create,
                    false => OperatorRequest::Dissolve(number),
                };
                if let Ok(Some(next)) = directory.apply(request, &replicas, &options) {
                    directory = next;
                }
                // Every second request finds the migrations of the one before it still in progress.
                if number % 2 == 0 {
                    directory = directory.advance(&SortedMap::new(), &options);
                    prop_assert_eq!(check_plan(&directory), Ok(()));
                    for migration in std::mem::take(&mut directory.migrations) {
                        for shard in migration.shards.iter() {
                            directory.owners[usize::from(shard.0)] = migration.to;
                        }
                    }
                    prop_assert_eq!(check_loads(&directory, max_load_percent), Ok(()));
                }
            }
        }
    }
}
