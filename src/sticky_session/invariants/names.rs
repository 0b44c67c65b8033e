//! Names of the invariants.

pub(super) const ONE_MASTER: &str = "at_most_one_master_per_epoch";
pub(super) const LOG_MATCHING: &str = "log_matching";
pub(super) const MASTER_COMPLETENESS: &str = "master_completeness";
pub(super) const STICKY: &str = "connections_are_sticky";
pub(super) const NO_NEEDLESS_MOVE: &str = "clients_stay_at_live_servers";
pub(super) const ID_RANGES_DISJOINT: &str = "id_ranges_disjoint";
pub(super) const NO_EARLY_EXPIRY: &str = "no_early_session_expiry";
pub(super) const NO_EARLY_DETECTION: &str = "no_early_failure_detection";
pub(super) const STATE_MATCHES_LOG: &str = "state_matches_log";
pub(super) const UNREAD_KEPT: &str = "unread_notifications_are_kept";
pub(super) const OPEN_KEPT: &str = "open_connections_are_kept";
pub(super) const PROMISES_KEPT: &str = "lease_promises_are_kept";
pub(super) const DURABLE: &str = "replicated_entries_are_durable";
pub(super) const REPLICA_COMPLETENESS: &str = "replica_completeness";
pub(super) const LEASE_GROWS: &str = "master_lease_never_decreases";
pub(super) const NO_OVERLAP: &str = "master_leases_do_not_overlap";
pub(super) const IDS_GROW: &str = "id_generators_never_go_back";
pub(super) const NEWEST_CONNECTION: &str = "servers_keep_the_newest_connection";
pub(super) const CLIENT_COUNTS: &str = "client_counts_match_connections";
pub(super) const VOID_LEASES: &str = "void_leases_fill_no_cache";
pub(super) const LEASE_FROM_REQUEST: &str = "master_lease_runs_from_its_request";
pub(super) const IDS_LEASED: &str = "ids_are_leased";
pub(super) const NOTHING_OVERDUE: &str = "periodic_work_is_complete";
pub(super) const NOTIFICATIONS_SENT: &str = "notifications_are_sent";
pub(super) const LISTS_AGREE: &str = "connection_lists_are_reconciled";
pub(super) const REPLICA_DROPPED: &str = "deaf_replicas_are_dropped";
pub(super) const HEALTH: &str = "health_checks_follow_the_master";
pub(super) const PACKETS_FORWARDED: &str = "packets_reach_a_server";
pub(super) const CACHE_EXPIRES: &str = "cached_rooms_expire";
pub(super) const CACHE_UPDATED: &str = "posts_update_the_cache";

pub(super) const ALL: &[&str] = &[
    ONE_MASTER,
    LOG_MATCHING,
    MASTER_COMPLETENESS,
    STICKY,
    ID_RANGES_DISJOINT,
    NO_EARLY_DETECTION,
    NO_NEEDLESS_MOVE,
    NO_EARLY_EXPIRY,
    STATE_MATCHES_LOG,
    UNREAD_KEPT,
    OPEN_KEPT,
    PROMISES_KEPT,
    DURABLE,
    REPLICA_COMPLETENESS,
    LEASE_GROWS,
    NO_OVERLAP,
    IDS_GROW,
    NEWEST_CONNECTION,
    CLIENT_COUNTS,
    VOID_LEASES,
    LEASE_FROM_REQUEST,
    IDS_LEASED,
    NOTHING_OVERDUE,
    NOTIFICATIONS_SENT,
    LISTS_AGREE,
    REPLICA_DROPPED,
    HEALTH,
    PACKETS_FORWARDED,
    CACHE_EXPIRES,
    CACHE_UPDATED,
];
