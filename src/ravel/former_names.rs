//! Names that scenario files of release 0.1.0 use, each with the present one.

use netsplit::Mode;
use netsplit_common::concat::concat;
use raft::Raft;

pub(super) const NAMES: &[(&str, &str)] =
    &concat::<_, { Raft::FORMER_NAMES.len() + OWN.len() }>(Raft::FORMER_NAMES, OWN);

/// Names that are not Raft's.
const OWN: &[(&str, &str)] = &[
    // Messages.
    ("ask_admin", "client_request"),
    ("pass", "forward"),
    ("govern_admin", "operator_request"),
    ("governed_by_admin", "operator_response"),
    ("leads", "leader_announce"),
    ("seeks", "find_cluster"),
    ("enlist", "assign_cluster"),
    ("ended", "cluster_dissolved"),
    ("move", "migrate"),
    ("moved", "migrated"),
    ("news", "directory_updated"),
    // Events.
    ("decides", "changes directory"),
    ("enlists", "joins cluster"),
    ("leaves a cluster", "leaves cluster"),
    ("moves shares", "migrates shards"),
    ("stops waiting", "client timeout"),
    ("request timeout", "client timeout"),
    // Invariants.
    ("clusters_are_raft_groups", "clusters_satisfy_raft"),
    ("one_cluster_serves_a_share", "one_owner_per_shard"),
    ("what_moves_arrives_whole", "migration_is_complete"),
    ("nothing_is_left_behind", "no_data_of_foreign_shards"),
    // Injected bugs.
    ("hands_over_all_but_one", "handoff_without_one_key"),
    ("hands_over_no_sessions", "handoff_without_dedup"),
    ("hands_over_and_goes_on", "serves_after_handoff"),
    ("forgets_too_soon", "drops_shard_early"),
    ("never_forgets", "never_drops_shard"),
    ("shows_what_it_yielded", "reads_after_handoff"),
    ("founds_alone", "bootstraps_alone"),
];

pub(super) const OPTIONS: &[(&str, &str)] = &[
    ("size", "replication_factor"),
    ("load", "max_load_percent"),
    ("moved", "max_concurrent_moves"),
    ("report", "leader_announce_interval"),
    ("watch", "reconcile_interval"),
    ("patience", "takeover_delay"),
    ("sealed_moves", "freeze_before_handoff"),
    ("snapshot", "snapshot_interval"),
    ("trail", "catch_up_entries"),
    ("give_up", "operation_timeout"),
];
