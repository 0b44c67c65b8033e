//! Changes of a directory.

use netsplit::SortedMap;
use raft::membership::MAX_VOTERS;

use super::super::directory::Directory;
use super::super::request::{OperatorError, OperatorRequest};
use super::*;

/// Directory with one cluster of three replicas, which serves all shards, and the remaining replicas as spares.
fn one_cluster(replicas: u32) -> (Directory, Vec<NodeId>, Options) {
    let replicas: Vec<NodeId> = (1..=replicas).map(n).collect();
    let options = Options {
        clusters: 1,
        ..Options::default()
    };
    let directory = Directory::initial(&replicas, &options);
    let epochs = directory.migrations.iter().map(|migration| migration.epoch);
    let served: SortedMap<Epoch, ShardState> =
        epochs.map(|epoch| (epoch, ShardState::Serving)).collect();
    (directory.advance(&served, &options), replicas, options)
}

#[test]
fn cluster_is_created_with_three_spares_but_not_with_two() {
    let (directory, replicas, options) = one_cluster(5);
    let refused = directory.apply(OperatorRequest::Create, &replicas, &options);
    assert_eq!(refused, Err(OperatorError::TooFewSpares));
    let (directory, replicas, options) = one_cluster(6);
    let next = directory.apply(OperatorRequest::Create, &replicas, &options);
    assert_eq!(next.unwrap().unwrap().clusters.len(), 2);
}

#[test]
fn last_cluster_cannot_be_dissolved() {
    let (directory, replicas, options) = one_cluster(6);
    let dissolve = OperatorRequest::Dissolve(0);
    let refused = directory.apply(dissolve, &replicas, &options);
    assert_eq!(refused, Err(OperatorError::LastCluster));
    let two = directory.apply(OperatorRequest::Create, &replicas, &options);
    let two = two.unwrap().unwrap();
    assert!(two.apply(dissolve, &replicas, &options).is_ok());
}

#[test]
fn migration_ends_when_source_cluster_has_dropped_the_shards() {
    let (directory, replicas, options) = one_cluster(6);
    assert!(directory.migrations.is_empty());
    let two = directory.apply(OperatorRequest::Create, &replicas, &options);
    let planned = two.unwrap().unwrap().advance(&SortedMap::new(), &options);
    let epoch = planned.migrations[0].epoch;
    let is_open = |stage| {
        let next = planned.advance(&[(epoch, stage)].into(), &options);
        next.migrations.iter().any(|one| one.epoch == epoch)
    };
    assert!(is_open(ShardState::Frozen));
    assert!(is_open(ShardState::Serving));
    assert!(!is_open(ShardState::Dropped));
}

/// Directory with as many clusters of three as the replicas suffice for.
fn all_clusters(replicas: u32) -> (Directory, Vec<NodeId>, Options) {
    let replicas: Vec<NodeId> = (1..=replicas).map(n).collect();
    let options = Options {
        clusters: 0,
        ..Options::default()
    };
    (Directory::initial(&replicas, &options), replicas, options)
}

#[test]
fn initial_directory_has_only_complete_clusters() {
    assert_eq!(all_clusters(8).0.clusters.len(), 2);
    assert_eq!(all_clusters(9).0.clusters.len(), 3);
}

#[test]
fn cluster_is_dissolved_only_if_it_has_existed() {
    let (mut directory, ..) = all_clusters(6);
    directory.clusters.remove(&ClusterId(2));
    let dissolved = [1, 2, 3].map(|id| directory.is_dissolved(ClusterId(id)));
    assert_eq!(dissolved, [false, true, false]);
}

#[test]
fn replica_joins_no_cluster_that_is_dissolving() {
    let (mut directory, replicas, options) = all_clusters(7);
    for request in [OperatorRequest::Dissolve(0), OperatorRequest::Join(n(7))] {
        let next = directory.apply(request, &replicas, &options);
        directory = next.unwrap().unwrap();
    }
    assert!(directory.clusters[&ClusterId(2)].members.contains(n(7)));
}

#[test]
fn replicas_join_until_the_cluster_has_the_most_voters() {
    let (mut directory, replicas, options) = one_cluster(MAX_VOTERS as u32 + 1);
    let join = |directory: &Directory, index: usize| {
        directory.apply(OperatorRequest::Join(replicas[index]), &replicas, &options)
    };
    for index in 3..MAX_VOTERS {
        directory = join(&directory, index).unwrap().unwrap();
    }
    assert_eq!(
        join(&directory, MAX_VOTERS),
        Err(OperatorError::ClusterSize)
    );
}

#[test]
fn migration_waits_until_the_earlier_one_between_its_clusters_is_served() {
    let active = |directory: &Directory| -> Vec<u32> {
        let active = directory.active_migrations();
        active.map(|migration| migration.epoch.0).collect()
    };
    assert_eq!(active(&all_clusters(6).0), [1, 2]);
    let (directory, replicas, options) = one_cluster(6);
    let two = directory.apply(OperatorRequest::Create, &replicas, &options);
    let planned = two.unwrap().unwrap().advance(&SortedMap::new(), &options);
    assert_eq!(active(&planned), [2]);
    let served = planned.advance(&[(Epoch(2), ShardState::Serving)].into(), &options);
    assert_eq!(active(&served), [2, 3]);
}
