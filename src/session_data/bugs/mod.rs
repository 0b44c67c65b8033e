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

use netsplit::injected_bug::{Cloneable, InjectedBug};

use super::message::Message;
use super::server::Server;

/// All injected bugs.
pub(super) static ALL: &[InjectedBug<Server>] = netsplit::bugs! {
    stores::no_tombstone: "a data server removes withdrawn registrations without a tombstone",
    stores::removes_newer_state: "a data server removes a registration that its session server lacked, although it has changed since",
    stores::removes_foreign_registrations: "a data server removes a registration that a session server lacks, although another process owns it",
    stores::unbounded_reply: "a session server responds to a comparison with all registrations in one message",
    stores::serves_while_migrating: "a data server serves reads of a slot before it has compared with session servers",
    stores::assumes_batch_delivered: "a session server treats a batch as acknowledged as soon as it is sent",
    stores::never_compares: "a data server does not compare the slots that it serves",
    stores::evicts_by_connection_only: "a data server removes the registrations of a session process without a connection, although it is on the list",
    stores::keeps_old_version: "a data server applies changes without a new version of the service",
    stores::assumes_push_delivered: "a session server treats a push as acknowledged as soon as it is sent",
    stores::misses_disconnect: "a session server ignores closed client connections",
    stores::reuses_slot_epoch: "a meta leader assigns a slot to another data server without a new leader epoch",
    accepts_old_tables: "a data server goes back to the first slot table that it received" => Cloneable(stores::AcceptsOldTables::default()),
    stores::unbounded_queue: "a session server's write queue has no bound",
    stores::retries_with_old_epochs: "a session server sends failed batches again to the previous leader",
    stops_comparing: "a data server never compares again with a session server that left a comparison unanswered" => Cloneable(subscribers::StopsComparing::default()),
    subscribers::never_scans: "a session server does not compare versions, so a lost notification is never made up for",
    subscribers::refuses_registrations: "a session server refuses registrations beyond the fifth, though its queue has room",
    subscribers::closes_live_connections: "a session server closes client connections after half the interval of their keep-alives",
    subscribers::pushes_late: "a session server pushes changes once a minute",
    subscribers::lists_twice: "a data server lists a service's first registration twice",
    subscribers::starves_subscribers: "a session server pushes changes to the first subscriber of a service only",
    options::answers_former_leaders: "a session server still compares with the previous leader of a slot after the new one",
    options::applies_late_batches: "a data server applies a batch although the session server has compared or sent newer ones since",
    options::keeps_dead_copies: "a new leader serves the copies of registrations whose session process is gone",
    options::keeps_outdated_registrations: "a session server is not told that its registration is outdated, and that the client is connected elsewhere",
    options::forgets_withdrawals: "a session server keeps no tombstone of a withdrawn registration",
    options::ignores_unknown_clients: "a data server sets no tombstones for registrations of a closed client connection that it never received",
    options::keeps_tombstones: "session and data servers never remove tombstones",
    options::never_evicts: "a meta leader does not evict servers without heartbeats",
    options::assigns_no_followers: "a meta leader assigns a leader to each slot, and no followers",
    registrations::acknowledges_refused_changes: "a session server acknowledges changes that did not fit into its queue",
    registrations::applies_old_withdrawals: "a session server applies a withdrawal that arrives after a newer registration",
    registrations::removes_renewed_registrations: "a session server removes all registrations of a client when its previous connection closes",
    registrations::unsubscribes_others: "a session server removes a second subscriber with each closed connection",
    registrations::keeps_subscribers: "a session server keeps the subscriptions of closed connections",
    records_newest_version: "a session server takes the newest version for received when the push of an older one is acknowledged" => Cloneable(registrations::RecordsNewestVersion::default()),
    slots::serves_after_first_session: "a new leader serves a slot after it has compared with a single session server",
    slots::stops_after_first_reply: "a data server ends a comparison after the first reply, although more follow",
    slots::follower_never_compares: "a follower does not copy what its leader holds",
    slots::serves_former_versions: "a data server that leads a slot again serves it with the versions of its former time as the leader",
    slots::keeps_replaced_digests: "a data server does not subtract a replaced registration from its digest",
    slots::forgets_slot_table: "a new meta leader ignores the slot table that servers report, and assigns all slots anew",
    slots::repeats_term: "a new meta leader takes the term of the previous one",
    slots::leads_after_lease: "a meta leader goes on although it could not renew its lease",
    options::skips_warm_up: "a new meta leader publishes a list of servers before it has heard from all of them",
    forgets_promises: "a restarted meta server does not know what it has promised and accepted for the leader lock" => slots::ForgetsPromises,
    propagation::drops_failed_batches: "a session server does not send failed batches again",
    propagation::never_fetches_again: "a session server does not fetch a service again after it has failed once",
    propagation::notifies_first_session: "a data server notifies a single session server of changes",
    delivery::forgets_new_leaders: "a session server follows its slot table, although a later leader has compared with it",
    delivery::keeps_superseded_changes: "a session server sends a batch again although a comparison has shown newer states",
    delivery::outranks_next_connection: "the tombstones of a closed client connection are newer than its registrations over the next one",
    delivery::notifies_without_end: "a data server sends an unanswered notification again and again",
    delivery::keeps_connect_timeout: "a session server closes a connection to a data server when the timeout of connecting has passed",
    delivery::lists_former_processes: "a meta leader does not renew the list when a restarted server sends heartbeats",
    v5::expires_reconnected_sessions: "version 5: a data server removes the registrations of a session server that has reconnected",
    v5::drops_copies: "version 5: a data server drops the services that it only holds copies of",
    delivery::skips_scanned_services: "a session server does not fetch the changed services that a version scan finds",
    slots::keeps_leader_epochs: "a new meta leader keeps the leader epochs of the table that it has recovered",
    responds_to_retries => |message| matches!(message, Message::Registered { .. }),
};
