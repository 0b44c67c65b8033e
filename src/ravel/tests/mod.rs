//! Step tests of admins, replicas and clients, and tests of the directory.

mod admin;
mod client;
mod directory;
mod properties;

use std::sync::Arc;

use netsplit::kv::{self, Key, Value};
use netsplit::process::{Config, Kinds};
use netsplit::test_node::TestNode;
use netsplit::{Effect, Incarnation, Mode, NodeId};
use raft::log::Term;
use raft::membership::{Members, ServerSet};
use raft::shard_ownership::{Epoch, Shard, ShardSet, ShardState};

use super::events::Event;
use super::message::{Message, MigrationCommand, Timer, TransferId};
use super::options::Options;
use super::placement::ClusterId;
use super::storage::Record;
use super::{Ravel, Server};

const ONE: ClusterId = ClusterId(1);

fn a(number: u32) -> NodeId {
    NodeId::new('a', number)
}

fn n(number: u32) -> NodeId {
    NodeId::server(number)
}

fn config(admins: u32, replicas: u32) -> Config<Ravel> {
    Config {
        servers: (1..=admins).map(a).chain((1..=replicas).map(n)).collect(),
        options: Options::default(),
    }
}

fn boot(config: Config<Ravel>, me: NodeId) -> TestNode<Server> {
    let disk: Vec<_> = <Server as netsplit::Process>::format(&config, me);
    let disk: Vec<_> = disk.into_iter().map(Ok).collect();
    TestNode::boot_among(config, me, &disk).0
}

fn client_request(seq: u64, request: kv::Request) -> Message {
    let life = Incarnation(0);
    Message::ClientRequest { life, seq, request }
}

fn forward(seq: u64, request: kv::Request) -> Message {
    Message::Forward {
        cluster: ONE,
        client: NodeId::client(1),
        life: Incarnation(0),
        seq,
        request,
    }
}

fn leader_announce(term: u64) -> Message {
    Message::LeaderAnnounce {
        cluster: ONE,
        term: Term(term),
        members: Members::of([n(1), n(2), n(3)]),
    }
}

#[test]
fn admin_forwards_to_leader_with_highest_term() {
    let mut admin = boot(config(3, 3), a(2));
    let get = || client_request(1, kv::Request::Get(Key(7)));
    admin
        .deliver(NodeId::client(1), get())
        .assert_effects("send c1 past flush: wait 1");
    admin.deliver(n(2), leader_announce(5)).assert_effects("");
    admin.deliver(n(1), leader_announce(4)).assert_effects("");
    admin
        .deliver(NodeId::client(1), get())
        .assert_effects("send n2 past flush: cluster 1: forward c1/1 get k7");
}

/// The only replica, which leads the only cluster.
fn single_replica() -> TestNode<Server> {
    let mut replica = boot(config(1, 1), n(1));
    replica.fire(Timer::Raft(ONE, raft::Timer::Election));
    replica.flushed(99);
    replica.flushed(99);
    replica
}

fn migrate(epoch: u32, stage: ShardState) -> Message {
    let command = MigrationCommand {
        cluster: ONE,
        epoch: Epoch(epoch),
        stage,
        shards: ShardSet::from_iter([Shard::of(Key(7))]),
    };
    let items = Arc::default();
    Message::Migrate {
        command,
        items,
        probe: None,
    }
}

#[test]
fn cluster_serves_shard_from_import_until_freeze() {
    let mut replica = single_replica();
    let value = Value { name: 3, bytes: 8 };
    let put = kv::Request::Put(Key(7), value);
    let get = kv::Request::Get(Key(7));
    replica
        .deliver(a(1), forward(1, put))
        .assert_effects("send c1 past flush: wait 1");
    replica.deliver(a(1), migrate(1, ShardState::Serving));
    replica.flushed(99).assert_effects(
        "note migrates shards: cluster 1: migration 1, serve 1 shard
         send a1 past flush: cluster 1: migration 1, serve 1 shard: done",
    );
    replica.deliver(a(1), forward(1, put));
    replica
        .flushed(99)
        .assert_effects("send c1 past flush: cluster 1: response 1: written @4294967299");
    replica.deliver(a(1), migrate(2, ShardState::Frozen));
    replica.flushed(99).assert_effects(
        "note migrates shards: cluster 1: migration 2, freeze 1 shard
         send a1 past flush: cluster 1: migration 2, freeze 1 shard: done, with 2 items",
    );
    replica
        .deliver(a(1), forward(2, get))
        .assert_effects("send c1 past flush: cluster 1: not_served_here 2");
    // A repeated command is answered without another log entry.
    replica
        .deliver(a(1), migrate(2, ShardState::Frozen))
        .assert_effects(
            "note migrates shards: cluster 1: migration 2, freeze 1 shard
         send a1 past flush: cluster 1: migration 2, freeze 1 shard: done, with 2 items",
        );
    // A command of an earlier migration has no effect.
    replica
        .deliver(a(1), migrate(1, ShardState::Serving))
        .assert_effects(
            "note migrates shards: cluster 1: migration 1, serve 1 shard
         send a1 past flush: cluster 1: migration 1, serve 1 shard: done",
        );
    replica
        .deliver(a(1), forward(2, get))
        .assert_effects("send c1 past flush: cluster 1: not_served_here 2");
}

fn as_probe(mut command: Message) -> Message {
    if let Message::Migrate { probe, .. } = &mut command {
        *probe = Some(TransferId(1));
    }
    command
}

#[test]
fn frozen_data_above_16_kib_is_not_sent_for_a_probe() {
    // Size of the data without the value: a pair and a session.
    const OVERHEAD: u32 = 45;
    for (bytes, is_large) in [(16_384 - OVERHEAD, false), (16_385 - OVERHEAD, true)] {
        let mut replica = single_replica();
        let put = kv::Request::Put(Key(7), Value { name: 3, bytes });
        let freeze = || migrate(2, ShardState::Frozen);
        for message in [migrate(1, ShardState::Serving), forward(1, put), freeze()] {
            replica.deliver(a(1), message);
            replica.flushed(99);
        }
        let response = replica.deliver(a(1), as_probe(freeze())).answer();
        assert_eq!(matches!(response, Message::MigrationProbed(_)), is_large);
    }
}

#[test]
fn probe_for_a_freeze_that_never_arrived_freezes_the_shard() {
    let mut replica = single_replica();
    let value = Value {
        name: 3,
        bytes: 20_000,
    };
    for message in [
        migrate(1, ShardState::Serving),
        forward(1, kv::Request::Put(Key(7), value)),
        as_probe(migrate(2, ShardState::Frozen)),
    ] {
        replica.deliver(a(1), message);
        replica.flushed(99);
    }
    replica
        .deliver(a(1), forward(2, kv::Request::Get(Key(7))))
        .assert_effects("send c1 past flush: cluster 1: not_served_here 2");
}

/// Deduplication records never expire: one that came with a shard has an unknown age.
#[test]
fn retry_is_deduplicated_after_any_number_of_other_requests() {
    let mut replica = single_replica();
    replica.deliver(a(1), migrate(1, ShardState::Serving));
    replica.flushed(99);
    let put = |name| kv::Request::Put(Key(7), Value { name, bytes: 8 });
    replica.deliver(a(1), forward(1, put(1)));
    let first = replica.flushed(u64::MAX).answer();
    for seq in 1..=140_000 {
        let client = NodeId::client(2);
        let mut other = forward(seq, put(2));
        if let Message::Forward { client: by, .. } = &mut other {
            *by = client;
        }
        replica.deliver(a(1), other);
        replica.flushed(u64::MAX);
    }
    assert_eq!(replica.deliver(a(1), forward(1, put(1))).answer(), first);
}

#[test]
fn replica_leaves_dissolved_cluster_for_good() {
    let mut replica = single_replica();
    replica
        .deliver(a(1), Message::ClusterDissolved(ONE))
        .assert_effects(
            "note leaves cluster 1, which is dissolved
         disarm Raft(ClusterId(1), Election)
         disarm Raft(ClusterId(1), Heartbeat)
         disarm Raft(ClusterId(1), CheckQuorum)
         disarm Raft(ClusterId(1), Transfer)
         rewrite with 2 records
         flush",
        );
    replica.deliver(a(1), assign(ONE)).assert_effects("");
}

/// Assigns `n1` to a cluster, as its only initial member.
fn assign(cluster: ClusterId) -> Message {
    Message::AssignCluster {
        cluster,
        initial_members: ServerSet::from_iter([n(1)]),
    }
}

#[test]
fn replica_that_crashed_while_joining_can_join_again() {
    let (cluster, me) = (ClusterId(9), n(1));
    let half = [Ok(Record::Raft(cluster, raft::Record::Identity(me)))];
    let (mut replica, _) = TestNode::<Server>::boot_among(config(1, 1), me, &half);
    let output = replica.deliver(a(1), assign(cluster));
    let joins = Effect::Note(Event::JoinsCluster(cluster));
    assert_eq!(output.effects().first(), Some(&joins));
}

#[test]
fn own_kinds_follow_those_of_raft() {
    let events = [Event::JoinsCluster(ONE), Event::LeavesCluster(ONE)];
    let names = events.map(|event| Event::KINDS[event.kind()]);
    assert_eq!(names, ["joins cluster", "leaves cluster"]);
    let messages = [Message::ClusterDissolved(ONE), Message::FindCluster(ONE)];
    let names = messages.map(|message| Message::KINDS[message.kind()]);
    assert_eq!(names, ["cluster_dissolved", "find_cluster"]);
}

#[test]
fn coverage_goals_name_existing_events() {
    for (goal, steps) in Ravel::GENERATOR.goals {
        for step in *steps {
            assert!(Event::KINDS.contains(step), "{goal}: no event is {step:?}");
        }
    }
}

#[test]
fn replica_asks_every_admin_about_every_cluster_without_leader() {
    let config = config(3, 3);
    let mut disk = vec![Ok(Record::Identity(n(1)))];
    for cluster in (1..=3).map(ClusterId) {
        let members = Members::of([n(1), n(2), n(3)]);
        let base = raft::Record::Base(Default::default(), members);
        let records = [raft::Record::Identity(n(1)), base];
        disk.extend(records.map(|record| Ok(Record::Raft(cluster, record))));
    }
    let mut replica = TestNode::<Server>::boot_among(config, n(1), &disk).0;
    let mut asked: Vec<(ClusterId, NodeId)> = Vec::new();
    for _ in 0..3 {
        let output = replica.fire(Timer::AnnounceLeader);
        asked.extend(output.messages().filter_map(|(to, message)| match message {
            Message::FindCluster(cluster) => Some((*cluster, to)),
            _ => None,
        }));
    }
    asked.sort_unstable();
    asked.dedup();
    assert_eq!(asked.len(), 9, "{asked:?}");
}

#[test]
fn quitting_replica_stops_when_its_last_transfer_ends() {
    let mut replica = boot(config(1, 3), n(1));
    let (cluster, initial_members) = (ClusterId(2), ServerSet::from_iter([n(1), n(2), n(3)]));
    replica.deliver(
        a(1),
        Message::AssignCluster {
            cluster,
            initial_members,
        },
    );
    for cluster in [ONE, cluster] {
        replica.fire(Timer::Raft(cluster, raft::Timer::Election));
        let (term, granted) = (Term(1), true);
        for vote in [
            raft::Message::PreVote { term, granted },
            raft::Message::Vote { term, granted },
        ] {
            replica.deliver(n(2), Message::Raft(cluster, vote));
            replica.flushed(99);
        }
    }
    let stops = |replica: &mut TestNode<Server>, input| {
        let output = replica.step(input);
        output
            .effects()
            .iter()
            .any(|it| matches!(it, Effect::Stop(_)))
    };
    let timeout = |cluster| netsplit::Input::Fired(Timer::Raft(cluster, raft::Timer::Transfer));
    assert!(!stops(&mut replica, netsplit::Input::Quit));
    assert!(!stops(&mut replica, timeout(ONE)));
    assert!(stops(&mut replica.clone(), timeout(cluster)));
    let dissolved = netsplit::Input::Delivered(a(1), Message::ClusterDissolved(cluster));
    assert!(stops(&mut replica, dissolved));
}

#[test]
fn replica_asks_each_admin_in_turn_about_an_unknown_cluster() {
    let mut replica = boot(config(3, 3), n(1));
    for admin in [3, 1, 2] {
        let message = raft::Message::TimeoutNow { term: Term(1) };
        let output = replica.deliver(n(2), Message::Raft(ClusterId(9), message));
        let sent: Vec<_> = output.messages().collect();
        assert_eq!(sent, [(a(admin), &Message::FindCluster(ClusterId(9)))]);
    }
}

#[test]
fn load_limit_is_at_least_the_average() {
    for (max_load_percent, is_valid) in [(99, false), (100, true)] {
        let options = Options {
            max_load_percent,
            ..Options::default()
        };
        assert_eq!(options.validate().is_ok(), is_valid);
    }
}
