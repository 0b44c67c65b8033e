//! Injected bugs: faulty nodes, each of which a checker or an invariant must detect.

mod limits;
pub(super) mod real;
mod records;
mod replication;
mod responses;
mod sessions;
mod shared;
mod state_file;

use netsplit::injected_bug::{Bug, Cloneable, InjectedBug};
use netsplit::{Effect, Now, Process};

use self::shared::{In, Out, after_merge};
use super::message::Message;
use super::node::Node;
use super::record::Record;
use super::zone::Zone;

/// All injected bugs.
pub(super) static ALL: &[InjectedBug<Node>] = netsplit::bugs! {
    takes_older: "a node stores each value that it receives, even if it has a newer one" => Cloneable(AfterMerge(records::takes_older)),
    takes_the_same_again: "a node stores a value that it receives a second time as a new write" => Cloneable(AfterMerge(records::takes_the_same_again)),
    invents_a_value: "a node replaces each value that it receives by another one" => Cloneable(AfterMerge(records::invents_a_value)),
    records::ttl_from_arrival: "a node counts the TTL of a record from its arrival",
    replication::skips_the_snapshot: "a node ignores the snapshot that a peer sends when it connects",
    never_replicates: "a node sends its changes to no peer" => Cloneable(EachMessage(replication::never_replicates)),
    admits_everyone: "a node admits requests above the limit" => Cloneable(EachMessage(limits::admits_everyone)),
    limits::counts_old_admissions: "a node that has restarted counts all admissions of its peers as if they were new",
    refuses_below_the_limit: "a node refuses every tenth request that it should admit" => Cloneable(limits::RefusesBelowTheLimit::default()),
    forgets_sessions: "a node forgets the session of every twentieth use just before it" => Cloneable(sessions::ForgetsSessions::default()),
    answers_what_nobody_wrote: "a node responds to a read with a value that no client wrote" => Cloneable(EachMessage(responses::answers_what_nobody_wrote)),
    acknowledges_without_writing: "a node acknowledges every third write without storing it" => Cloneable(responses::AcknowledgesWithoutWriting::default()),
    answers_from_memory: "a node responds to every third read with its first response for the key" => Cloneable(responses::AnswersFromMemory::default()),
    serves_expired: "a node responds to reads with expired values" => Cloneable(responses::ServesExpired::default()),
    records::reinserts_expired: "a node stores each expired record again after it removed it",
    restamps_what_it_loads: "a node changes the stamps of the records in its state file when it starts" => state_file::RestampsWhatItLoads,
    records::overfills_its_zone: "a node stores more records than the capacity of its zone",
    records::ignores_versions: "a node merges records of another version of the module",
    replication::quits_without_telling: "a node that is asked to quit stops before it sends its pending changes",
    replication::counts_twice: "a node counts each frame that it receives twice",
    state_file::never_flushes: "a node appends changes to its state file, and never flushes them",
    state_file::saves_no_received_pairs: "a node saves only the pairs that its own clients wrote",
    state_file::saves_no_deletes: "a node does not save deletes, so a deleted pair is back after a restart",
    loads_the_first_change: "a node that starts takes the first change of each key in its state file, not the last" => state_file::LoadsTheFirstChange,
    stops_loading_at_damage: "a node that starts ignores its state file from the first unreadable change on" => state_file::StopsLoadingAtDamage,
    forgets_stamps_at_restart: "a restarted node writes with its wall clock, which can be behind the pairs that it loaded" => Cloneable(state_file::ForgetsStampsAtRestart::default()),
    records::ignores_received_stamps: "a node does not advance its clock to the stamps that it receives",
    records::deletes_only_known_pairs: "a node acknowledges the delete of a pair that it has not received yet, and writes no tombstone",
    records::shortens_tombstones: "a node keeps tombstones for a shorter time than the pairs that they delete",
    records::patches_deleted_pairs: "a node patches a pair that is deleted, and so creates it anew",
    sessions::renews_no_sessions: "the use of a session does not renew its TTL",
    sessions::takes_any_snapshot_for_sessions: "a restarted node takes the snapshot of any zone for that of the sessions",
    sessions::waits_for_one_peer: "a restarted node creates sessions as soon as one peer has sent its own",
    moves_known_sessions: "a node gives every twentieth use of a session to the server that the request proposes" => Cloneable(sessions::MovesKnownSessions::default()),
    limits::empties_its_buckets: "a node forgets at each interval how many requests it has admitted lately",
    restarts_its_counter: "a node counts its admissions from 0 again after every hundredth" => Cloneable(limits::RestartsItsCounter::default()),
    replication::skips_what_does_not_fit: "a change that does not fit into a full frame is not sent in the next one either",
    replication::trims_for_the_fastest_peer: "a node removes a change from its log when the first peer was sent it",
    replication::keeps_sent_changes: "a node keeps a change in its log that all peers were sent",
    replication::compares_with_one_peer: "a node compares its records with the same peer at every time",
    replication::wants_one_range: "a node requests only the first of the ranges in which it differs from a peer",
    replication::serves_while_quitting: "a node that is asked to quit accepts writes after it has sent its last changes",
    replication::stays_with_removed_peers: "a node keeps its stream to a peer that is not listed any more",
    replication::loses_credit_for_replies: "a node ignores the credit for its replies, and falls silent when the first window is used up",
    replication::connect_timeout_stays_armed: "a node closes each connection after the time limit for its establishment",
    replication::ends_comparisons_early: "a node ends a comparison at the first frame of digests in which nothing differs",
    replication::starts_no_comparison_for_relays: "a node relays later changes to a peer that has lost a connection, and none that the peer has missed",
    replication::begins_with_the_first_zone: "a node serves the same zone first, also if the last one found no credit",
    replication::quits_during_comparisons: "a node that is asked to quit stops while it still compares its records with peers",
    replication::stops_comparing_when_alone: "a node that is alone when it should compare its records never does so again",
    limits::keeps_idle_buckets: "a node never removes the bucket of a key under a limit",
    state_file::flushes_no_rewritten_file: "a node that rewrites its state file does not flush it",
    state_file::rewrites_without_tombstones: "a node that rewrites its state file leaves out the tombstones",
    replication::relays_no_snapshots: "a node relays changes, but not the records that a comparison brings",
    responds_to_retries => |message| matches!(message, Message::Response { .. }),
    records::full_zone_refuses_updates: "a full zone refuses newer records also for the keys that it holds",
};

/// A bug in how received records are merged.
#[derive(Clone)]
struct AfterMerge(fn(&mut Zone, Record));

impl Bug<Node> for AfterMerge {
    fn step(&mut self, node: &mut Node, now: Now, input: In, out: &mut Out) {
        after_merge(node, now, input, out, self.0);
    }
}

/// A bug in the messages that a node sends. The function changes a message, and returns false to drop it.
#[derive(Clone)]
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
