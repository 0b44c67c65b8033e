//! Names that scenario files of release 0.1.0 use, each with the present one.

pub(super) const NAMES: &[(&str, &str)] = &[
    // Messages.
    ("accepted", "append_ok"),
    ("rejected", "append_rejected"),
    ("ask", "request"),
    ("answer", "response"),
    ("snapshot_taken", "snapshot_ack"),
    ("read_up_to", "read_index_response"),
    ("forgotten", "session_expired"),
    ("govern", "admin_request"),
    ("governed", "admin_response"),
    ("elsewhere", "not_served_here"),
    // Events.
    ("leads", "becomes leader"),
    ("finds rot", "corrupt record"),
    ("finds itself wiped", "disk is empty"),
    ("gives up", "client timeout"),
    ("finds no support", "loses pre-vote"),
    ("hands over", "transfers leadership"),
    ("keeps leading", "transfer failed"),
    ("leaves office", "steps down after removal"),
    ("backlog full", "uncommitted limit reached"),
    ("refuses a forgotten session", "refuses an expired session"),
    // Invariants.
    ("leaders_open_their_term", "leader_appends_noop"),
    ("members_are_those_of_the_log", "config_matches_log"),
    (
        "only_own_terms_are_committed_by_counting",
        "only_current_term_committed_by_counting",
    ),
    ("replicas_are_equal_after_the_calm", "replicas_converge"),
    (
        "only_what_is_committed_is_compacted",
        "only_committed_entries_are_compacted",
    ),
    // Injected bugs.
    ("skips_the_opening", "no_noop_on_election"),
    ("executes_another", "applies_wrong_value"),
    ("follows_commit_blindly", "commit_goes_back"),
    ("passes_everything_on", "forwards_to_everyone"),
    ("matches_by_a_hint", "match_from_reject_hint"),
    ("reads_before_the_opening", "reads_before_first_commit"),
    ("keeps_its_heir", "stale_transfer_target"),
    ("keeps_what_is_open", "ignores_client_after_reelection"),
    (
        "waits_anew_at_any_word",
        "any_message_resets_election_timer",
    ),
    ("spins", "livelock"),
];

pub(super) const OPTIONS: &[(&str, &str)] = &[
    ("founders", "initial_voters"),
    ("backlog", "max_uncommitted_bytes"),
    ("reads", "max_pending_reads"),
    ("joint", "joint_consensus"),
    ("own_term_first", "conf_change_after_own_commit"),
    ("snapshot", "snapshot_interval"),
    ("trail", "catch_up_entries"),
    ("sessions", "session_ttl_entries"),
];
