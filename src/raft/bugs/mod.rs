//! Injected bugs of Raft servers.

mod election;
mod membership;
mod persistence;
mod reads;
pub(super) mod real;
mod replication;
mod shared;

use election::{
    AppendsInNewerTerm, ForgetsItsTerm, ForgetsThatItWasWiped, ForgetsVote, StaleTransferTarget,
    campaigns_without_pre_vote, forgets_vote_at_step_down, leads_without_quorum, loses_vote_flush,
    never_campaigns, prefers_the_longer_log, reuses_a_term, takes_refusals_for_votes,
    votes_for_anyone,
};
use membership::{
    CountsUnsortedServers, DeletesLogWhenRemoved, KeepsATruncatedMembership,
    RestartsBeforeItIsAdded, any_message_resets_election_timer, asks_new_voters_only,
    conf_change_before_own_commit, counts_a_vote_twice, counts_itself_when_removed,
    counts_responses_of_a_lost_disk, counts_votes_of_older_terms, elected_by_new_voters_only,
    hides_admin_results, ignores_members_in_a_snapshot, keeps_inherited_joint_membership,
    newest_members_in_snapshot, removes_server_on_late_request, reports_conf_change_early,
};
use netsplit::injected_bug::{InjectedBug, RespondsToRetries};
use persistence::{
    RestartsWithInitialMembers, acknowledges_ignored_entries, compaction_forgets_lost_disk,
    compacts_before_snapshot, compares_last_terms_only, counts_flush_reports,
    first_flush_covers_all, keeps_conflicting_entry_at_snapshot, keeps_entries_after_snapshot,
    keeps_log_for_slow_followers, no_flush_of_term, no_vote_after_compaction,
    takes_snapshot_items_for_durable,
};
use reads::{
    VotesRightAfterRestart, lease_after_failed_transfer, lease_during_transfer,
    one_response_confirms_round, read_index_for_later_reads, read_joins_sent_round,
    reads_wait_for_heartbeats,
};
use replication::{
    IgnoresClientAfterReelection, StarvesClients, answers_early, applies_wrong_value,
    commit_goes_back, commits_beyond_append, commits_old_terms, compacts_too_much,
    counts_itself_before_flush, executes_retries, executes_retry_of_expired_session,
    follower_ignores_cas_condition, forgets_sessions, forwards_to_everyone, ignores_failed_flushes,
    leaks_uncommitted_bytes, livelock, loses_append_flush, match_from_reject_hint,
    no_noop_on_election, no_sessions_in_snapshot, no_snapshot_from_empty_log,
    reads_before_first_commit, rejects_entries_before_its_snapshot, rewrites_an_entry,
    sends_entries_with_heartbeats, serves_stale_read, truncates_at_every_append,
    truncates_what_is_committed,
};

use super::message::Message;
use super::server::Server;

/// All injected bugs.
pub(super) static ALL: &[InjectedBug<Server>] = &[
    InjectedBug::new(
        "loses_append_flush",
        "a follower acknowledges entries that it did not flush",
        || Box::new(loses_append_flush),
    ),
    InjectedBug::new(
        "loses_vote_flush",
        "a voter grants a vote that it did not flush",
        || Box::new(loses_vote_flush),
    ),
    InjectedBug::new(
        "forgets_vote",
        "a restarted server does not remember its vote",
        || Box::new(ForgetsVote),
    ),
    InjectedBug::new(
        "answers_early",
        "a leader acknowledges a write before it is committed",
        || Box::new(answers_early),
    ),
    InjectedBug::new(
        "reuses_a_term",
        "a server lowers its term at an election timeout, and so campaigns in the same term again",
        || Box::new(reuses_a_term),
    ),
    InjectedBug::new(
        "serves_stale_read",
        "a leader answers a read without confirming that it still leads",
        || Box::new(serves_stale_read),
    ),
    InjectedBug::new("votes_for_anyone", "a voter does not compare logs", || {
        Box::new(votes_for_anyone)
    }),
    InjectedBug::new(
        "takes_refusals_for_votes",
        "a candidate counts every response as a vote for it",
        || Box::new(takes_refusals_for_votes),
    ),
    InjectedBug::new(
        "no_noop_on_election",
        "a new leader appends no no-op entry",
        || Box::new(no_noop_on_election),
    ),
    InjectedBug::new(
        "commits_old_terms",
        "a leader commits entries of older terms by counting",
        || Box::new(commits_old_terms),
    ),
    InjectedBug::new(
        "rewrites_an_entry",
        "a follower appends another value than the leader sent",
        || Box::new(rewrites_an_entry),
    ),
    InjectedBug::new(
        "applies_wrong_value",
        "a follower applies another value than it appended",
        || Box::new(applies_wrong_value),
    ),
    InjectedBug::new(
        "commit_goes_back",
        "a follower adopts the leader's commit index even if it is lower than its own",
        || Box::new(commit_goes_back),
    ),
    InjectedBug::new(
        "forgets_sessions",
        "a follower loses the sessions, so that it executes retries again",
        || Box::new(forgets_sessions),
    ),
    InjectedBug::new(
        "never_campaigns",
        "servers stop campaigning after the first elections",
        || Box::new(never_campaigns),
    ),
    InjectedBug::new(
        "truncates_what_is_committed",
        "a follower removes entries that it knows to be committed",
        || Box::new(truncates_what_is_committed),
    ),
    InjectedBug::new(
        "compacts_too_much",
        "a leader compacts entries that are not committed",
        || Box::new(compacts_too_much),
    ),
    InjectedBug::new(
        "forwards_to_everyone",
        "a server forwards every client request to all servers",
        || Box::new(forwards_to_everyone),
    ),
    InjectedBug::new(
        "forgets_that_it_was_wiped",
        "a server with an empty disk takes part again under its old id",
        || Box::new(ForgetsThatItWasWiped::default()),
    ),
    InjectedBug::new(
        "ignores_failed_flushes",
        "a server does not stop after a failed flush, and trusts the next one",
        || Box::new(ignores_failed_flushes),
    ),
    InjectedBug::new(
        "match_from_reject_hint",
        "a leader takes the hint in a rejection for a matching entry",
        || Box::new(match_from_reject_hint),
    ),
    InjectedBug::new(
        "truncates_at_every_append",
        "a follower removes all entries after those of an append, even if it is delayed, and the leader repeats each rejected probe",
        || Box::new(truncates_at_every_append),
    ),
    InjectedBug::new(
        "reads_before_first_commit",
        "a leader answers a read before it has committed an entry of its term",
        || Box::new(reads_before_first_commit),
    ),
    InjectedBug::new(
        "stale_transfer_target",
        "a leader that is elected again still waits for the target of its last leadership transfer",
        || Box::new(StaleTransferTarget(None)),
    ),
    InjectedBug::new(
        "forgets_its_term",
        "a restarted server does not remember its term",
        || Box::new(ForgetsItsTerm),
    ),
    InjectedBug::new(
        "prefers_the_longer_log",
        "a voter compares the lengths of logs before their last terms",
        || Box::new(prefers_the_longer_log),
    ),
    InjectedBug::new(
        "counts_a_vote_twice",
        "a candidate wins with half of the votes",
        || Box::new(counts_a_vote_twice),
    ),
    InjectedBug::new(
        "counts_votes_of_older_terms",
        "a candidate counts votes from an earlier election",
        || Box::new(counts_votes_of_older_terms),
    ),
    InjectedBug::new(
        "counts_itself_when_removed",
        "a leader that is removed from the voters still counts itself when it commits",
        || Box::new(counts_itself_when_removed),
    ),
    InjectedBug::new(
        "keeps_a_truncated_membership",
        "a server uses a membership that is truncated from its log",
        || Box::new(KeepsATruncatedMembership::default()),
    ),
    InjectedBug::new(
        "ignores_members_in_a_snapshot",
        "a server that installs a snapshot keeps its old membership",
        || Box::new(ignores_members_in_a_snapshot),
    ),
    InjectedBug::new(
        "ignores_client_after_reelection",
        "a leader that is elected again ignores clients whose requests were pending when it stepped down",
        || Box::new(IgnoresClientAfterReelection::default()),
    ),
    InjectedBug::new(
        "any_message_resets_election_timer",
        "a follower resets its election timer at every message, also from other servers than the leader",
        || Box::new(any_message_resets_election_timer),
    ),
    InjectedBug::new(
        "forgets_vote_at_step_down",
        "a server forgets its vote when it hears the leader of the same term",
        || Box::new(forgets_vote_at_step_down),
    ),
    InjectedBug::new(
        "counts_itself_before_flush",
        "a leader counts itself for entries that it has not flushed yet",
        || Box::new(counts_itself_before_flush),
    ),
    InjectedBug::new(
        "rejects_entries_before_its_snapshot",
        "a follower rejects entries that its snapshot covers, although their acknowledgement was lost",
        || Box::new(rejects_entries_before_its_snapshot),
    ),
    InjectedBug::new(
        "deletes_log_when_removed",
        "a removed server deletes its log, and can be added again in the same term",
        || Box::new(DeletesLogWhenRemoved::default()),
    ),
    InjectedBug::new(
        "counts_responses_of_a_lost_disk",
        "a leader counts late responses of a server that has come back with an empty disk since",
        || Box::new(counts_responses_of_a_lost_disk),
    ),
    InjectedBug::new(
        "removes_server_on_late_request",
        "a leader removes a server that has lost its disk once more when its request arrives again",
        || Box::new(removes_server_on_late_request),
    ),
    InjectedBug::new(
        "starves_clients",
        "a leader ignores clients while one with a lower id is active",
        || Box::new(StarvesClients::default()),
    ),
    InjectedBug::new(
        "executes_retries",
        "all servers lose the sessions at each step, so that they execute retries again",
        || Box::new(executes_retries),
    ),
    InjectedBug::new(
        "hides_admin_results",
        "a leader does not tell the operator that his request is done",
        || Box::new(hides_admin_results),
    ),
    InjectedBug::new(
        "livelock",
        "a follower sets a timer that fires at once, again and again",
        || Box::new(livelock),
    ),
    InjectedBug::new(
        "no_vote_after_compaction",
        "the log's new file after compaction lacks the server's vote",
        || Box::new(no_vote_after_compaction),
    ),
    InjectedBug::new(
        "compacts_before_snapshot",
        "a server removes entries from its disk before the snapshot that covers them is durable",
        || Box::new(compacts_before_snapshot),
    ),
    InjectedBug::new(
        "keeps_entries_after_snapshot",
        "a server that installs a snapshot keeps its entries after it, which may conflict with it",
        || Box::new(keeps_entries_after_snapshot),
    ),
    InjectedBug::new(
        "restarts_with_initial_members",
        "a restarted server uses the initial members if the newest ones are compacted away",
        || Box::new(RestartsWithInitialMembers::default()),
    ),
    InjectedBug::new(
        "no_flush_of_term",
        "a follower acknowledges an append without entries before the new term is on disk",
        || Box::new(no_flush_of_term),
    ),
    InjectedBug::new(
        "acknowledges_ignored_entries",
        "a follower acknowledges a whole append of which it has ignored the entries after its commit index",
        || Box::new(acknowledges_ignored_entries),
    ),
    InjectedBug::new(
        "first_flush_covers_all",
        "a leader takes the end of one flush for that of all its flushes",
        || Box::new(first_flush_covers_all),
    ),
    InjectedBug::new(
        "counts_flush_reports",
        "a leader takes each report of a flush for that of its oldest one in progress",
        || Box::new(counts_flush_reports),
    ),
    InjectedBug::new(
        "compares_last_terms_only",
        "a voter compares the terms of the last entries, but not their indexes",
        || Box::new(compares_last_terms_only),
    ),
    InjectedBug::new(
        "read_joins_sent_round",
        "a read waits for a confirmation round that started before it arrived",
        || Box::new(read_joins_sent_round),
    ),
    InjectedBug::new(
        "one_response_confirms_round",
        "a leader takes one response for the confirmation of a round",
        || Box::new(one_response_confirms_round),
    ),
    InjectedBug::new(
        "lease_during_transfer",
        "a leader answers reads by lease while it transfers leadership",
        || Box::new(lease_during_transfer),
    ),
    InjectedBug::new(
        "votes_right_after_restart",
        "a restarted server votes although the leader that it heard before may hold a lease",
        || Box::new(VotesRightAfterRestart::default()),
    ),
    InjectedBug::new(
        "read_index_for_later_reads",
        "a follower uses a read index for reads that arrived after it was requested",
        || Box::new(read_index_for_later_reads),
    ),
    InjectedBug::new(
        "conf_change_before_own_commit",
        "a leader changes the membership before it has committed an entry of its term",
        || Box::new(conf_change_before_own_commit),
    ),
    InjectedBug::new(
        "reports_conf_change_early",
        "a leader reports a membership change as done before it is committed",
        || Box::new(reports_conf_change_early),
    ),
    InjectedBug::new(
        "elected_by_new_voters_only",
        "a candidate counts only the new voters of a joint membership",
        || Box::new(elected_by_new_voters_only),
    ),
    InjectedBug::new(
        "newest_members_in_snapshot",
        "a snapshot contains the newest membership instead of that at its last entry",
        || Box::new(newest_members_in_snapshot),
    ),
    InjectedBug::new(
        "commits_beyond_append",
        "a follower commits entries after those that the leader's append has checked",
        || Box::new(commits_beyond_append),
    ),
    InjectedBug::new(
        "no_sessions_in_snapshot",
        "a server that installs a snapshot has no client sessions",
        || Box::new(no_sessions_in_snapshot),
    ),
    InjectedBug::new(
        "executes_retry_of_expired_session",
        "a leader executes a retry whose session has expired",
        || Box::new(executes_retry_of_expired_session),
    ),
    InjectedBug::new(
        "leaks_uncommitted_bytes",
        "a leader goes on counting the bytes of committed entries as uncommitted",
        || Box::new(leaks_uncommitted_bytes),
    ),
    InjectedBug::new(
        "follower_ignores_cas_condition",
        "a follower applies a compare-and-set without comparing",
        || Box::new(follower_ignores_cas_condition),
    ),
    InjectedBug::new(
        "counts_unsorted_servers",
        "a leader counts a quorum in a sorted list, and does not sort it again for a server that was ahead already",
        || Box::new(CountsUnsortedServers::default()),
    ),
    InjectedBug::new(
        "appends_in_newer_term",
        "a leader that a heartbeat has deposed appends one more write, as an entry of the newer term",
        || Box::new(AppendsInNewerTerm::default()),
    ),
    InjectedBug::new(
        "no_snapshot_from_empty_log",
        "a leader whose log is empty sends no snapshot to followers that lack entries",
        || Box::new(no_snapshot_from_empty_log),
    ),
    InjectedBug::new(
        "keeps_conflicting_entry_at_snapshot",
        "a server that installs a snapshot keeps its own entry at the last index that it covers",
        || Box::new(keeps_conflicting_entry_at_snapshot),
    ),
    InjectedBug::new(
        "leads_without_quorum",
        "a leader counts followers as active that have long stopped responding",
        || Box::new(leads_without_quorum),
    ),
    InjectedBug::new(
        "asks_new_voters_only",
        "a candidate in a joint membership asks only the new voters for their votes",
        || Box::new(asks_new_voters_only),
    ),
    InjectedBug::new(
        "keeps_inherited_joint_membership",
        "a leader does not end a joint membership that another one has begun",
        || Box::new(keeps_inherited_joint_membership),
    ),
    InjectedBug::new(
        "restarts_before_it_is_added",
        "a server that has lost its disk, and restarts before it is a voter again, no longer asks to be added",
        || Box::new(RestartsBeforeItIsAdded),
    ),
    InjectedBug::new(
        "keeps_log_for_slow_followers",
        "a leader compacts its log only up to the entries that every follower has",
        || Box::new(keeps_log_for_slow_followers),
    ),
    InjectedBug::new(
        "takes_snapshot_items_for_durable",
        "a leader does not send items of a snapshot again that a follower has lost in a restart",
        || Box::new(takes_snapshot_items_for_durable),
    ),
    InjectedBug::new(
        "sends_entries_with_heartbeats",
        "a leader sends a client's write to its followers only with the next heartbeat",
        || Box::new(sends_entries_with_heartbeats),
    ),
    InjectedBug::new(
        "campaigns_without_pre_vote",
        "a server that hears no leader raises its term at once, and deposes the leader when it is connected again",
        || Box::new(campaigns_without_pre_vote),
    ),
    InjectedBug::new(
        "reads_wait_for_heartbeats",
        "a leader confirms its leadership for a read only with the next heartbeat",
        || Box::new(reads_wait_for_heartbeats),
    ),
    InjectedBug::new(
        "lease_after_failed_transfer",
        "a leader answers reads by lease again when its leadership transfer has timed out",
        || Box::new(lease_after_failed_transfer),
    ),
    InjectedBug::new(
        "compaction_forgets_lost_disk",
        "the log's new file does not say that the server has lost an earlier disk",
        || Box::new(compaction_forgets_lost_disk),
    ),
    InjectedBug::responds_to_retries(|| {
        Box::new(RespondsToRetries::new(|message| {
            matches!(message, Message::Response { .. })
        }))
    }),
];
