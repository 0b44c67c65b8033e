//! Names of release 0.1.0, each with the present name.

/// Messages, events, invariants and injected bugs.
pub(super) const NAMES: &[(&str, &str)] = &[
    // Messages
    ("misses", "unreachable"),
    ("ask", "request"),
    ("answer", "response"),
    // Events
    ("loses", "disconnects"),
    ("stands still", "write timeout"),
    ("hears nothing", "read timeout"),
    ("tie", "equal stamps"),
    ("garbage", "undecodable frame"),
    ("loads", "state loaded"),
    ("forgets", "peer removed"),
    ("learns", "new session"),
    ("gives up", "client timeout"),
    // Invariants
    ("nothing_is_invented_inside", "records_have_a_writer"),
    ("nothing_is_taken_twice", "no_duplicate_merge"),
    ("the_dead_are_buried", "expired_records_removed"),
    ("a_zone_keeps_to_its_size", "capacity_respected"),
    // Injected bugs
    ("begins_lives_anew", "ttl_from_arrival"),
    ("tells_nobody", "never_replicates"),
    ("serves_the_dead", "serves_expired"),
    ("keeps_the_dead", "reinserts_expired"),
];

/// Options.
pub(super) const OPTIONS: &[(&str, &str)] = &[
    ("life_from_stamp", "ttl_from_stamp"),
    ("own_pace", "per_peer_progress"),
    ("repair", "anti_entropy_interval"),
    ("roam", "new_node_per_request"),
    ("ask_again", "request_timeout"),
    ("give_up", "operation_timeout"),
    ("keyval.life", "keyval.ttl"),
    ("keyval.brief", "keyval.short_ttl"),
    ("keyval.skew", "keyval.tombstone_margin"),
    ("keyval.odd", "keyval.overrides"),
    ("sticky.life", "sticky.ttl"),
    ("sticky.odd", "sticky.overrides"),
    ("limit.life", "limit.ttl"),
    ("limit.shares", "limit.per_node_counters"),
    ("limit.odd", "limit.overrides"),
];
