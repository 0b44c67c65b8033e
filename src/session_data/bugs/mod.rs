//! Injected bugs of the servers.

mod delivery;
mod options;
mod propagation;
pub(super) mod real;
mod registrations;
mod shared;
mod slots;
mod stores;
mod subscribers;
mod v5;

use netsplit::injected_bug::{InjectedBug, RespondsToRetries};

use self::registrations::RecordsNewestVersion;
use self::slots::ForgetsPromises;
use self::stores::AcceptsOldTables;
use self::subscribers::StopsComparing;
use super::message::Message;
use super::server::Server;

/// All injected bugs.
pub(super) static ALL: &[InjectedBug<Server>] = &[
    InjectedBug::new(
        "no_tombstone",
        "a data server removes withdrawn registrations without a tombstone",
        || Box::new(stores::no_tombstone),
    ),
    InjectedBug::new(
        "removes_newer_state",
        "a data server removes a registration that its session server lacked, although it has changed since",
        || Box::new(stores::removes_newer_state),
    ),
    InjectedBug::new(
        "removes_foreign_registrations",
        "a data server removes a registration that a session server lacks, although another process owns it",
        || Box::new(stores::removes_foreign_registrations),
    ),
    InjectedBug::new(
        "unbounded_reply",
        "a session server responds to a comparison with all registrations in one message",
        || Box::new(stores::unbounded_reply),
    ),
    InjectedBug::new(
        "serves_while_migrating",
        "a data server serves reads of a slot before it has compared with session servers",
        || Box::new(stores::serves_while_migrating),
    ),
    InjectedBug::new(
        "assumes_batch_delivered",
        "a session server treats a batch as acknowledged as soon as it is sent",
        || Box::new(stores::assumes_batch_delivered),
    ),
    InjectedBug::new(
        "never_compares",
        "a data server does not compare the slots that it serves",
        || Box::new(stores::never_compares),
    ),
    InjectedBug::new(
        "evicts_by_connection_only",
        "a data server removes the registrations of a session process without a connection, although it is on the list",
        || Box::new(stores::evicts_by_connection_only),
    ),
    InjectedBug::new(
        "keeps_old_version",
        "a data server applies changes without a new version of the service",
        || Box::new(stores::keeps_old_version),
    ),
    InjectedBug::new(
        "assumes_push_delivered",
        "a session server treats a push as acknowledged as soon as it is sent",
        || Box::new(stores::assumes_push_delivered),
    ),
    InjectedBug::new(
        "misses_disconnect",
        "a session server ignores closed client connections",
        || Box::new(stores::misses_disconnect),
    ),
    InjectedBug::new(
        "reuses_slot_epoch",
        "a meta leader assigns a slot to another data server without a new leader epoch",
        || Box::new(stores::reuses_slot_epoch),
    ),
    InjectedBug::new(
        "accepts_old_tables",
        "a data server goes back to the first slot table that it received",
        || Box::new(AcceptsOldTables::default()),
    ),
    InjectedBug::new(
        "unbounded_queue",
        "a session server's write queue has no bound",
        || Box::new(stores::unbounded_queue),
    ),
    InjectedBug::new(
        "retries_with_old_epochs",
        "a session server sends failed batches again to the previous leader",
        || Box::new(stores::retries_with_old_epochs),
    ),
    InjectedBug::new(
        "stops_comparing",
        "a data server never compares again with a session server that left a comparison unanswered",
        || Box::new(StopsComparing::default()),
    ),
    InjectedBug::new(
        "never_scans",
        "a session server does not compare versions, so a lost notification is never made up for",
        || Box::new(subscribers::never_scans),
    ),
    InjectedBug::new(
        "refuses_registrations",
        "a session server refuses registrations beyond the fifth, though its queue has room",
        || Box::new(subscribers::refuses_registrations),
    ),
    InjectedBug::new(
        "closes_live_connections",
        "a session server closes client connections after half the interval of their keep-alives",
        || Box::new(subscribers::closes_live_connections),
    ),
    InjectedBug::new(
        "pushes_late",
        "a session server pushes changes once a minute",
        || Box::new(subscribers::pushes_late),
    ),
    InjectedBug::new(
        "lists_twice",
        "a data server lists a service's first registration twice",
        || Box::new(subscribers::lists_twice),
    ),
    InjectedBug::new(
        "starves_subscribers",
        "a session server pushes changes to the first subscriber of a service only",
        || Box::new(subscribers::starves_subscribers),
    ),
    InjectedBug::new(
        "answers_former_leaders",
        "a session server still compares with the previous leader of a slot after the new one",
        || Box::new(options::answers_former_leaders),
    ),
    InjectedBug::new(
        "applies_late_batches",
        "a data server applies a batch although the session server has compared or sent newer ones since",
        || Box::new(options::applies_late_batches),
    ),
    InjectedBug::new(
        "keeps_dead_copies",
        "a new leader serves the copies of registrations whose session process is gone",
        || Box::new(options::keeps_dead_copies),
    ),
    InjectedBug::new(
        "keeps_outdated_registrations",
        "a session server is not told that its registration is outdated, and that the client is connected elsewhere",
        || Box::new(options::keeps_outdated_registrations),
    ),
    InjectedBug::new(
        "forgets_withdrawals",
        "a session server keeps no tombstone of a withdrawn registration",
        || Box::new(options::forgets_withdrawals),
    ),
    InjectedBug::new(
        "ignores_unknown_clients",
        "a data server sets no tombstones for registrations of a closed client connection that it never received",
        || Box::new(options::ignores_unknown_clients),
    ),
    InjectedBug::new(
        "keeps_tombstones",
        "session and data servers never remove tombstones",
        || Box::new(options::keeps_tombstones),
    ),
    InjectedBug::new(
        "never_evicts",
        "a meta leader does not evict servers without heartbeats",
        || Box::new(options::never_evicts),
    ),
    InjectedBug::new(
        "assigns_no_followers",
        "a meta leader assigns a leader to each slot, and no followers",
        || Box::new(options::assigns_no_followers),
    ),
    InjectedBug::new(
        "acknowledges_refused_changes",
        "a session server acknowledges changes that did not fit into its queue",
        || Box::new(registrations::acknowledges_refused_changes),
    ),
    InjectedBug::new(
        "applies_old_withdrawals",
        "a session server applies a withdrawal that arrives after a newer registration",
        || Box::new(registrations::applies_old_withdrawals),
    ),
    InjectedBug::new(
        "removes_renewed_registrations",
        "a session server removes all registrations of a client when its previous connection closes",
        || Box::new(registrations::removes_renewed_registrations),
    ),
    InjectedBug::new(
        "unsubscribes_others",
        "a session server removes a second subscriber with each closed connection",
        || Box::new(registrations::unsubscribes_others),
    ),
    InjectedBug::new(
        "keeps_subscribers",
        "a session server keeps the subscriptions of closed connections",
        || Box::new(registrations::keeps_subscribers),
    ),
    InjectedBug::new(
        "records_newest_version",
        "a session server takes the newest version for received when the push of an older one is acknowledged",
        || Box::new(RecordsNewestVersion::default()),
    ),
    InjectedBug::new(
        "serves_after_first_session",
        "a new leader serves a slot after it has compared with a single session server",
        || Box::new(slots::serves_after_first_session),
    ),
    InjectedBug::new(
        "stops_after_first_reply",
        "a data server ends a comparison after the first reply, although more follow",
        || Box::new(slots::stops_after_first_reply),
    ),
    InjectedBug::new(
        "follower_never_compares",
        "a follower does not copy what its leader holds",
        || Box::new(slots::follower_never_compares),
    ),
    InjectedBug::new(
        "serves_former_versions",
        "a data server that leads a slot again serves it with the versions of its former time as the leader",
        || Box::new(slots::serves_former_versions),
    ),
    InjectedBug::new(
        "keeps_replaced_digests",
        "a data server does not subtract a replaced registration from its digest",
        || Box::new(slots::keeps_replaced_digests),
    ),
    InjectedBug::new(
        "forgets_slot_table",
        "a new meta leader ignores the slot table that servers report, and assigns all slots anew",
        || Box::new(slots::forgets_slot_table),
    ),
    InjectedBug::new(
        "repeats_term",
        "a new meta leader takes the term of the previous one",
        || Box::new(slots::repeats_term),
    ),
    InjectedBug::new(
        "leads_after_lease",
        "a meta leader goes on although it could not renew its lease",
        || Box::new(slots::leads_after_lease),
    ),
    InjectedBug::new(
        "skips_warm_up",
        "a new meta leader publishes a list of servers before it has heard from all of them",
        || Box::new(options::skips_warm_up),
    ),
    InjectedBug::new(
        "forgets_promises",
        "a restarted meta server does not know what it has promised and accepted for the leader lock",
        || Box::new(ForgetsPromises),
    ),
    InjectedBug::new(
        "drops_failed_batches",
        "a session server does not send failed batches again",
        || Box::new(propagation::drops_failed_batches),
    ),
    InjectedBug::new(
        "never_fetches_again",
        "a session server does not fetch a service again after it has failed once",
        || Box::new(propagation::never_fetches_again),
    ),
    InjectedBug::new(
        "notifies_first_session",
        "a data server notifies a single session server of changes",
        || Box::new(propagation::notifies_first_session),
    ),
    InjectedBug::new(
        "forgets_new_leaders",
        "a session server follows its slot table, although a later leader has compared with it",
        || Box::new(delivery::forgets_new_leaders),
    ),
    InjectedBug::new(
        "keeps_superseded_changes",
        "a session server sends a batch again although a comparison has shown newer states",
        || Box::new(delivery::keeps_superseded_changes),
    ),
    InjectedBug::new(
        "outranks_next_connection",
        "the tombstones of a closed client connection are newer than its registrations over the next one",
        || Box::new(delivery::outranks_next_connection),
    ),
    InjectedBug::new(
        "notifies_without_end",
        "a data server sends an unanswered notification again and again",
        || Box::new(delivery::notifies_without_end),
    ),
    InjectedBug::new(
        "keeps_connect_timeout",
        "a session server closes a connection to a data server when the timeout of connecting has passed",
        || Box::new(delivery::keeps_connect_timeout),
    ),
    InjectedBug::new(
        "lists_former_processes",
        "a meta leader does not renew the list when a restarted server sends heartbeats",
        || Box::new(delivery::lists_former_processes),
    ),
    InjectedBug::new(
        "expires_reconnected_sessions",
        "version 5: a data server removes the registrations of a session server that has reconnected",
        || Box::new(v5::expires_reconnected_sessions),
    ),
    InjectedBug::new(
        "drops_copies",
        "version 5: a data server drops the services that it only holds copies of",
        || Box::new(v5::drops_copies),
    ),
    InjectedBug::new(
        "skips_scanned_services",
        "a session server does not fetch the changed services that a version scan finds",
        || Box::new(delivery::skips_scanned_services),
    ),
    InjectedBug::new(
        "keeps_leader_epochs",
        "a new meta leader keeps the leader epochs of the table that it has recovered",
        || Box::new(slots::keeps_leader_epochs),
    ),
    InjectedBug::responds_to_retries(|| {
        Box::new(RespondsToRetries::new(|message| {
            matches!(message, Message::Registered { .. })
        }))
    }),
];
