//! Injected bugs: faulty nodes, each of which a checker or an invariant must detect.

mod limits;
pub(super) mod real;
mod records;
mod replication;
mod responses;
mod sessions;
mod shared;
mod state_file;

use limits::{
    RefusesBelowTheLimit, RestartsItsCounter, admits_everyone, counts_old_admissions,
    empties_its_buckets, keeps_idle_buckets,
};
use netsplit::injected_bug::{Bug, InjectedBug, RespondsToRetries};
use netsplit::{Effect, Now, Process};
use records::{
    deletes_only_known_pairs, full_zone_refuses_updates, ignores_received_stamps, ignores_versions,
    invents_a_value, overfills_its_zone, patches_deleted_pairs, reinserts_expired,
    shortens_tombstones, takes_older, takes_the_same_again, ttl_from_arrival,
};
use replication::{
    begins_with_the_first_zone, compares_with_one_peer, connect_timeout_stays_armed, counts_twice,
    ends_comparisons_early, keeps_sent_changes, loses_credit_for_replies, never_replicates,
    quits_during_comparisons, quits_without_telling, relays_no_snapshots, serves_while_quitting,
    skips_the_snapshot, skips_what_does_not_fit, starts_no_comparison_for_relays,
    stays_with_removed_peers, stops_comparing_when_alone, trims_for_the_fastest_peer,
    wants_one_range,
};
use responses::{
    AcknowledgesWithoutWriting, AnswersFromMemory, ServesExpired, answers_what_nobody_wrote,
};
use sessions::{
    ForgetsSessions, MovesKnownSessions, renews_no_sessions, takes_any_snapshot_for_sessions,
    waits_for_one_peer,
};
use state_file::{
    ForgetsStampsAtRestart, LoadsTheFirstChange, RestampsWhatItLoads, StopsLoadingAtDamage,
    flushes_no_rewritten_file, never_flushes, rewrites_without_tombstones, saves_no_deletes,
    saves_no_received_pairs,
};

use self::shared::{In, Out, after_merge};
use super::message::Message;
use super::node::Node;
use super::record::Record;
use super::zone::Zone;

/// All injected bugs.
pub(super) static ALL: &[InjectedBug<Node>] = &[
    InjectedBug::new(
        "takes_older",
        "a node stores each value that it receives, even if it has a newer one",
        || Box::new(AfterMerge(takes_older)),
    ),
    InjectedBug::new(
        "takes_the_same_again",
        "a node stores a value that it receives a second time as a new write",
        || Box::new(AfterMerge(takes_the_same_again)),
    ),
    InjectedBug::new(
        "invents_a_value",
        "a node replaces each value that it receives by another one",
        || Box::new(AfterMerge(invents_a_value)),
    ),
    InjectedBug::new(
        "ttl_from_arrival",
        "a node counts the TTL of a record from its arrival",
        || Box::new(ttl_from_arrival),
    ),
    InjectedBug::new(
        "skips_the_snapshot",
        "a node ignores the snapshot that a peer sends when it connects",
        || Box::new(skips_the_snapshot),
    ),
    InjectedBug::new(
        "never_replicates",
        "a node sends its changes to no peer",
        || Box::new(EachMessage(never_replicates)),
    ),
    InjectedBug::new(
        "admits_everyone",
        "a node admits requests above the limit",
        || Box::new(EachMessage(admits_everyone)),
    ),
    InjectedBug::new(
        "counts_old_admissions",
        "a node that has restarted counts all admissions of its peers as if they were new",
        || Box::new(counts_old_admissions),
    ),
    InjectedBug::new(
        "refuses_below_the_limit",
        "a node refuses every tenth request that it should admit",
        || Box::new(RefusesBelowTheLimit::default()),
    ),
    InjectedBug::new(
        "forgets_sessions",
        "a node forgets the session of every twentieth use just before it",
        || Box::new(ForgetsSessions::default()),
    ),
    InjectedBug::new(
        "answers_what_nobody_wrote",
        "a node responds to a read with a value that no client wrote",
        || Box::new(EachMessage(answers_what_nobody_wrote)),
    ),
    InjectedBug::new(
        "acknowledges_without_writing",
        "a node acknowledges every third write without storing it",
        || Box::new(AcknowledgesWithoutWriting::default()),
    ),
    InjectedBug::new(
        "answers_from_memory",
        "a node responds to every third read with its first response for the key",
        || Box::new(AnswersFromMemory::default()),
    ),
    InjectedBug::new(
        "serves_expired",
        "a node responds to reads with expired values",
        || Box::new(ServesExpired::default()),
    ),
    InjectedBug::new(
        "reinserts_expired",
        "a node stores each expired record again after it removed it",
        || Box::new(reinserts_expired),
    ),
    InjectedBug::new(
        "restamps_what_it_loads",
        "a node changes the stamps of the records in its state file when it starts",
        || Box::new(RestampsWhatItLoads),
    ),
    InjectedBug::new(
        "overfills_its_zone",
        "a node stores more records than the capacity of its zone",
        || Box::new(overfills_its_zone),
    ),
    InjectedBug::new(
        "ignores_versions",
        "a node merges records of another version of the module",
        || Box::new(ignores_versions),
    ),
    InjectedBug::new(
        "quits_without_telling",
        "a node that is asked to quit stops before it sends its pending changes",
        || Box::new(quits_without_telling),
    ),
    InjectedBug::new(
        "counts_twice",
        "a node counts each frame that it receives twice",
        || Box::new(counts_twice),
    ),
    InjectedBug::new(
        "never_flushes",
        "a node appends changes to its state file, and never flushes them",
        || Box::new(never_flushes),
    ),
    InjectedBug::new(
        "saves_no_received_pairs",
        "a node saves only the pairs that its own clients wrote",
        || Box::new(saves_no_received_pairs),
    ),
    InjectedBug::new(
        "saves_no_deletes",
        "a node does not save deletes, so a deleted pair is back after a restart",
        || Box::new(saves_no_deletes),
    ),
    InjectedBug::new(
        "loads_the_first_change",
        "a node that starts takes the first change of each key in its state file, not the last",
        || Box::new(LoadsTheFirstChange),
    ),
    InjectedBug::new(
        "stops_loading_at_damage",
        "a node that starts ignores its state file from the first unreadable change on",
        || Box::new(StopsLoadingAtDamage),
    ),
    InjectedBug::new(
        "forgets_stamps_at_restart",
        "a restarted node writes with its wall clock, which can be behind the pairs that it loaded",
        || Box::new(ForgetsStampsAtRestart::default()),
    ),
    InjectedBug::new(
        "ignores_received_stamps",
        "a node does not advance its clock to the stamps that it receives",
        || Box::new(ignores_received_stamps),
    ),
    InjectedBug::new(
        "deletes_only_known_pairs",
        "a node acknowledges the delete of a pair that it has not received yet, and writes no tombstone",
        || Box::new(deletes_only_known_pairs),
    ),
    InjectedBug::new(
        "shortens_tombstones",
        "a node keeps tombstones for a shorter time than the pairs that they delete",
        || Box::new(shortens_tombstones),
    ),
    InjectedBug::new(
        "patches_deleted_pairs",
        "a node patches a pair that is deleted, and so creates it anew",
        || Box::new(patches_deleted_pairs),
    ),
    InjectedBug::new(
        "renews_no_sessions",
        "the use of a session does not renew its TTL",
        || Box::new(renews_no_sessions),
    ),
    InjectedBug::new(
        "takes_any_snapshot_for_sessions",
        "a restarted node takes the snapshot of any zone for that of the sessions",
        || Box::new(takes_any_snapshot_for_sessions),
    ),
    InjectedBug::new(
        "waits_for_one_peer",
        "a restarted node creates sessions as soon as one peer has sent its own",
        || Box::new(waits_for_one_peer),
    ),
    InjectedBug::new(
        "moves_known_sessions",
        "a node gives every twentieth use of a session to the server that the request proposes",
        || Box::new(MovesKnownSessions::default()),
    ),
    InjectedBug::new(
        "empties_its_buckets",
        "a node forgets at each interval how many requests it has admitted lately",
        || Box::new(empties_its_buckets),
    ),
    InjectedBug::new(
        "restarts_its_counter",
        "a node counts its admissions from 0 again after every hundredth",
        || Box::new(RestartsItsCounter::default()),
    ),
    InjectedBug::new(
        "skips_what_does_not_fit",
        "a change that does not fit into a full frame is not sent in the next one either",
        || Box::new(skips_what_does_not_fit),
    ),
    InjectedBug::new(
        "trims_for_the_fastest_peer",
        "a node removes a change from its log when the first peer was sent it",
        || Box::new(trims_for_the_fastest_peer),
    ),
    InjectedBug::new(
        "keeps_sent_changes",
        "a node keeps a change in its log that all peers were sent",
        || Box::new(keeps_sent_changes),
    ),
    InjectedBug::new(
        "compares_with_one_peer",
        "a node compares its records with the same peer at every time",
        || Box::new(compares_with_one_peer),
    ),
    InjectedBug::new(
        "wants_one_range",
        "a node requests only the first of the ranges in which it differs from a peer",
        || Box::new(wants_one_range),
    ),
    InjectedBug::new(
        "serves_while_quitting",
        "a node that is asked to quit accepts writes after it has sent its last changes",
        || Box::new(serves_while_quitting),
    ),
    InjectedBug::new(
        "stays_with_removed_peers",
        "a node keeps its stream to a peer that is not listed any more",
        || Box::new(stays_with_removed_peers),
    ),
    InjectedBug::new(
        "loses_credit_for_replies",
        "a node ignores the credit for its replies, and falls silent when the first window is used up",
        || Box::new(loses_credit_for_replies),
    ),
    InjectedBug::new(
        "connect_timeout_stays_armed",
        "a node closes each connection after the time limit for its establishment",
        || Box::new(connect_timeout_stays_armed),
    ),
    InjectedBug::new(
        "ends_comparisons_early",
        "a node ends a comparison at the first frame of digests in which nothing differs",
        || Box::new(ends_comparisons_early),
    ),
    InjectedBug::new(
        "starts_no_comparison_for_relays",
        "a node relays later changes to a peer that has lost a connection, and none that the peer has missed",
        || Box::new(starts_no_comparison_for_relays),
    ),
    InjectedBug::new(
        "begins_with_the_first_zone",
        "a node serves the same zone first, also if the last one found no credit",
        || Box::new(begins_with_the_first_zone),
    ),
    InjectedBug::new(
        "quits_during_comparisons",
        "a node that is asked to quit stops while it still compares its records with peers",
        || Box::new(quits_during_comparisons),
    ),
    InjectedBug::new(
        "stops_comparing_when_alone",
        "a node that is alone when it should compare its records never does so again",
        || Box::new(stops_comparing_when_alone),
    ),
    InjectedBug::new(
        "keeps_idle_buckets",
        "a node never removes the bucket of a key under a limit",
        || Box::new(keeps_idle_buckets),
    ),
    InjectedBug::new(
        "flushes_no_rewritten_file",
        "a node that rewrites its state file does not flush it",
        || Box::new(flushes_no_rewritten_file),
    ),
    InjectedBug::new(
        "rewrites_without_tombstones",
        "a node that rewrites its state file leaves out the tombstones",
        || Box::new(rewrites_without_tombstones),
    ),
    InjectedBug::new(
        "relays_no_snapshots",
        "a node relays changes, but not the records that a comparison brings",
        || Box::new(relays_no_snapshots),
    ),
    InjectedBug::responds_to_retries(|| {
        Box::new(RespondsToRetries::new(|message| {
            matches!(message, Message::Response { .. })
        }))
    }),
    InjectedBug::new(
        "full_zone_refuses_updates",
        "a full zone refuses newer records also for the keys that it holds",
        || Box::new(full_zone_refuses_updates),
    ),
];

/// A bug in how received records are merged.
struct AfterMerge(fn(&mut Zone, Record));

impl Bug<Node> for AfterMerge {
    fn step(&mut self, node: &mut Node, now: Now, input: In, out: &mut Out) {
        after_merge(node, now, input, out, self.0);
    }
}

/// A bug in the messages that a node sends. The function changes a message, and returns false to drop it.
struct EachMessage(fn(&mut Message) -> bool);

impl Bug<Node> for EachMessage {
    fn step(&mut self, node: &mut Node, now: Now, input: In, out: &mut Out) {
        node.step(now, input, out);
        out.effects_mut().retain_mut(|effect| match effect {
            Effect::Send { message, .. } | Effect::Push { message, .. } => (self.0)(message),
            _ => true,
        });
    }
}
