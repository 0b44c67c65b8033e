//! Names of release 0.1.0, each with the present name.

/// Messages, events, invariants and injected bugs.
pub(super) const NAMES: &[(&str, &str)] = &[
    // Messages.
    ("repeat", "register_again"),
    ("pushed", "push_ack"),
    ("done", "batch_ack"),
    ("noted", "changed_ack"),
    ("not_mine", "not_leader"),
    ("beat", "heartbeat"),
    ("beaten", "heartbeat_ack"),
    ("news", "table_changed"),
    ("level", "slot_versions"),
    ("leveled", "newer_slots"),
    // Events.
    ("full", "write queue full"),
    ("drops", "write dropped"),
    ("fails", "batch failed"),
    ("push fails", "push failed"),
    ("client differs", "client mismatch"),
    ("forces", "serves without last session"),
    ("leaves", "drops a slot"),
    ("cleans", "session lease expired"),
    ("notice fails", "notification failed"),
    ("no version", "clock went back"),
    ("reigns", "becomes meta leader"),
    ("yields", "loses meta leadership"),
    ("arranges", "rebalances"),
    ("gives up", "client timeout"),
    ("finds rot", "corrupt record"),
    ("finds itself wiped", "disk is empty"),
    ("drops a write", "v5 write dropped"),
    ("works", "serves writes"),
    ("disconnects", "session disconnected"),
    // Invariants.
    ("what_is_held_is_not_removed", "live_registrations_kept"),
    ("who_is_asked_removes_its_own", "only_owner_removes"),
    ("what_is_gone_stays_gone", "no_resurrection"),
    (
        "one_server_serves_a_leadership",
        "one_leader_per_slot_epoch",
    ),
    ("shown_is_served", "pushed_was_served"),
    ("a_version_shows_one_thing", "version_identifies_content"),
    ("acknowledged_is_held", "acknowledged_is_stored"),
    // Injected bugs.
    ("withdraws_without_a_trace", "no_tombstone"),
    ("removes_what_is_newer", "removes_newer_state"),
    (
        "removes_what_others_answer_for",
        "removes_foreign_registrations",
    ),
    ("answers_without_end", "unbounded_reply"),
    ("shows_while_migrating", "serves_while_migrating"),
    ("counts_what_is_under_way", "assumes_batch_delivered"),
    ("cleans_by_connection_alone", "evicts_by_connection_only"),
    ("forgets_to_raise_the_version", "keeps_old_version"),
    ("takes_a_push_for_taken", "assumes_push_delivered"),
    ("keeps_who_is_gone", "misses_disconnect"),
    ("gives_a_leadership_twice", "reuses_slot_epoch"),
    ("believes_older_tables", "accepts_old_tables"),
    ("queues_without_end", "unbounded_queue"),
];

/// Options.
pub(super) const OPTIONS: &[(&str, &str)] = &[
    ("meta.arrange", "meta.rebalance_interval"),
    ("meta.lock", "meta.lock_ttl"),
    ("meta.trust", "meta.leader_lease"),
    ("session.writes", "session.write_queue"),
    ("session.retrying", "session.retry_queue"),
    ("data.compare", "data.session_compare_interval"),
    ("data.follow", "data.follower_compare_interval"),
    ("data.asked", "data.compare_batch"),
    ("data.answered", "data.reply_batch"),
    ("data.notices", "data.notify_batch"),
    ("data.changed", "data.notify_queue"),
    ("rules.bury_unknown", "rules.tombstone_unknown"),
    ("rules.steady_versions", "rules.monotonic_versions"),
    ("rules.sum_first", "rules.digest_first"),
    ("rules.force", "rules.serve_without_last_session"),
];

#[cfg(test)]
mod tests {
    use crate::options::Options;

    #[test]
    fn former_options_stand_for_current_ones() {
        let options = format!("{:?}", Options::default());
        let is_option = |name: &str| {
            let field = name.rsplit('.').next().unwrap_or(name);
            options.contains(&format!(" {field}: "))
        };
        for (old, today) in super::OPTIONS {
            assert!(is_option(today) && !is_option(old), "{old}");
        }
    }
}
