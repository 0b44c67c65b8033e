//! Injected bugs, by the role that they are in.

use netsplit::injected_bug::{Cloneable, InjectedBug};

use super::message::{Message, Payload};
use super::server::Server;

mod backup;
mod controller;
mod membership;
mod primary;
pub(super) mod real;
mod recovery;
mod shared;

/// All injected bugs.
pub(super) static ALL: &[InjectedBug<Server>] = netsplit::bugs! {
    primary::answers_before_the_quorum: "a primary responds to an update before a quorum of its backups has confirmed it",
    primary::counts_half: "a primary accepts what half of its backups have confirmed, rounded down",
    counts_older_oks: "a primary counts confirmations that it received in an earlier epoch" => Cloneable(primary::CountsOlderOks::default()),
    primary::counts_itself_early: "a primary counts its own copy before the flush is done",
    primary::commits_old_epochs_by_counting: "a primary accepts entries of earlier epochs when a quorum has them",
    primary::counts_while_syncing: "a primary counts a joining node before its copy is complete",
    primary::changes_members_first: "a primary applies a membership change before the controllers have recorded it",
    primary::serves_without_lease: "a primary responds to reads without a lease",
    primary::steps_down_on_silent_backup: "a primary steps down when one of its backups does not confirm in time",
    primary::ignores_retries: "a primary does not respond to a client that asks again for the result of its update",
    backup::loses_append_flush: "a backup confirms entries without a flush",
    backup::loses_fence_flush: "a backup responds to a fence without flushing the promised epoch",
    backup::loses_copy_flush: "a joining node reports that it is active without flushing its copy",
    backup::accepts_old_primary: "a backup takes entries from a primary older than the promised epoch",
    backup::promotes_unrecorded_copy: "a node whose copy is not recorded responds to fences, and can be promoted",
    promotes_before_replay_ends: "a joining node that has not replayed all updates responds to fences, and can be promoted" => Cloneable(backup::PromotesBeforeReplayEnds::default()),
    backup::truncates_on_stale_append: "a backup truncates its log behind the last received entry, even if the message is a delayed one",
    backup::accepts_log_gap: "a backup appends entries that do not follow its log",
    backup::keeps_its_tail: "a backup keeps entries that conflict with those of the primary",
    backup::rewrites_an_entry: "a backup logs another value than it received",
    backup::executes_another: "a backup changes a value in its log before it executes it",
    backup::executes_what_it_logs: "a backup executes entries that are not accepted",
    backup::replays_what_it_has: "a joining node replays updates that its copy contains already",
    backup::shows_unaccepted: "a backup responds to reads with updates that are not accepted",
    backup::ignores_read_tokens: "a backup ignores the read tokens of clients",
    backup::invents_a_value: "a backup responds to reads with a value that no client has written",
    backup::forgets_answers: "a backup does not remember the responses to executed updates",
    backup::executes_retries_again: "no node remembers the responses to executed updates",
    forgets_its_fence: "a restarted node forgets an epoch that it has promised but has no entry of" => recovery::ForgetsItsFence,
    forgets_its_log: "a restarted node forgets its last log record" => recovery::ForgetsItsLog,
    reuses_epoch_after_restart: "a restarted node forgets that it was the primary of its epoch" => recovery::ReusesEpochAfterRestart,
    forgets_that_it_was_wiped: "a server with an empty disk starts as if it was new" => recovery::ForgetsThatItWasWiped,
    recovery::ignores_failed_flushes: "a server continues after a failed flush",
    controller::asks_too_few: "a controller promotes the first node that responds to its fence",
    controller::promotes_the_first: "a controller does not compare the logs of the fenced nodes",
    controller::longest_log_wins: "a controller promotes the node with the longest log, and not the one with the newest epoch",
    controller::never_fails_over: "a controller does not replace a primary that is silent",
    controller::reuses_an_epoch: "a controller starts a failover without a new epoch",
    controller::does_not_wait_for_the_lease: "a controller starts a failover before the primary's lease has expired",
    controller::lease_without_quorum: "a controller renews a lease without the other controllers",
    forgets_what_was_decided: "a restarted controller forgets the recorded configuration" => recovery::ForgetsWhatWasDecided,
    primary::replicates_before_epoch_flush: "a primary sends entries before it has recorded on disk that it is the primary",
    primary::lease_runs_from_its_grant: "a primary's lease runs from the controller's response, and not from its own request",
    primary::reads_before_noop: "a new primary responds to reads before its no-op entry is accepted",
    primary::forgets_subscribers: "a primary does not notify subscribers of an update that a confirmation makes accepted",
    primary::counts_unflushed_entries: "a primary counts its whole log as durable when any flush is done",
    primary::asks_one_controller: "a primary asks the same controller for its lease, whether that responds or not",
    membership::forgets_requested_change: "a primary gives up a membership change that the controllers may have recorded",
    membership::ignores_new_quorum: "a primary accepts updates by the old backups alone while the members change",
    membership::waits_for_failed_transfer: "a joining node waits for the rest of a state transfer whose primary has failed",
    membership::transfers_no_responses: "a state transfer lacks the responses to executed updates",
    membership::skips_first_replayed_update: "a joining node skips the first update of each replay",
    backup::forgets_epoch_of_new_primary: "a backup does not record the epoch of which it learns by the new primary's entries",
    backup::discards_entries_at_fence: "a fenced backup removes the entries that it does not know to be accepted",
    backup::reports_accepted_log: "a backup reports the end of its accepted entries to a fence, and not that of its log",
    backup::confirms_whole_log: "a backup confirms its whole log, also behind the entries that it was sent",
    backup::accepts_unmatched_entries: "a backup executes accepted positions of its log that may differ from the primary's",
    backup::sends_no_read_token: "responses do not tell the client which state it has seen",
    takes_corrupt_for_torn: "a restarted server continues with the records before a corrupt one" => recovery::TakesCorruptForTorn,
    ignores_client_restarts: "a server takes a request of a restarted client for an earlier one with the same number" => Cloneable(recovery::IgnoresClientRestarts::default()),
    controller::keeps_older_last_primary: "a controller starts a failover with the last primary of the failover before",
    controller::records_older_copies: "a controller records new members with the copies of the former ones",
    controller::replaces_renewed_primary: "a controller reads the configuration again before it opens an epoch, and does not notice that the lease was renewed",
    controller::takes_older_step_down: "a controller replaces a primary that has stepped down in an earlier epoch",
    controller::counts_older_fences: "a controller counts responses to the fence of an earlier epoch",
    controller::takes_over_once: "a controller that has waited for another one's failover does not wait for a later one, and never takes over",
    controller::hands_over_to_one_controller: "a controller hands a group over to the first controller of the new primary's location only",
    starves_clients: "a primary ignores clients while one with a lower id is active" => Cloneable(primary::StarvesClients::default()),
    primary::hears_backups: "a primary takes confirmations of its backups for a sign that it hears the controllers",
    primary::forgets_failed_updates: "a node does not remember the response to a compare-and-set that has changed nothing",
    keeps_finished_removals: "a primary removes a backup again that was removed and added since" => Cloneable(membership::KeepsFinishedRemovals::default()),
    keeps_first_copy_id: "a restarted node takes the first copy that its disk had for the present one" => recovery::KeepsFirstCopyId,
    primary::reads_before_first_lease: "a new primary responds to reads before it has its first lease",
    responds_to_retries => |message: &Message| matches!(message.payload, Payload::Response { .. }),
    controller::grants_unrecorded_leases: "a controller grants a renewal of the lease before it is recorded",
};
