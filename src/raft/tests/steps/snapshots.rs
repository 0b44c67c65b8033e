//! Snapshots: taken, sent in chunks and installed.

use std::sync::Arc;

use netsplit::Span;

use super::super::super::shard_ownership::{Epoch, Shard, ShardRecord, ShardState};
use super::super::super::snapshot::{Snapshot, SnapshotChunk, SnapshotItem, SnapshotReceiver};
use super::*;

/// A snapshot after every fourth entry, and chunks of one item.
fn small() -> Options {
    Options {
        snapshot_interval: 4,
        catch_up_entries: 1,
        batch_bytes: 1,
        window: 2,
        ..plain()
    }
}

/// `n1`, leader of two servers in term 1. It has applied three puts and compacted its log up to 3.
fn compacted_leader() -> TestNode<Server> {
    let mut leader = settled_leader_with(2, small());
    for key in 1..=3 {
        leader.deliver(c(1), request(key, put(key as u32, key)));
        leader.flushed(2 + key);
    }
    leader.deliver(n(2), append_ok(1, 4, 1));
    leader
}

/// `n1`, leader of term 1. `n2` is no member yet.
fn only_voter() -> TestNode<Server> {
    let options = Options {
        initial_voters: 1,
        ..small()
    };
    let (server, _) = TestNode::boot(n(1), 2, options, &[]);
    let mut leader = elect(server, 1, 1);
    leader.flushed(2);
    leader
}

fn install(chunk: Arc<SnapshotChunk>) -> Message {
    Message::InstallSnapshot {
        term: Term(1),
        chunk,
        round: 1,
    }
}

fn snapshot_ack(received: usize) -> Message {
    Message::SnapshotAck {
        term: Term(1),
        last: at(4, 1),
        received,
        round: 1,
    }
}

#[test]
fn server_takes_snapshot_and_compacts_log() {
    let mut leader = settled_leader_with(2, small());
    for seq in 1..=3 {
        leader.deliver(c(1), request(seq, put(1, seq)));
        leader.flushed(2 + seq);
    }
    leader.deliver(n(2), append_ok(1, 4, 1)).assert_effects(
        "send c1 past flush: response 1: written @2
         send c1 past flush: response 2: written @3
         send c1 past flush: response 3: written @4
         note takes a snapshot at 4@1
         rewrite with 5 records",
    );
    let log = &leader.process.durable.log;
    assert_eq!((log.base(), log.last()), (at(3, 1), at(4, 1)));
}

#[test]
fn restarted_server_recovers_from_snapshot() {
    let leader = compacted_leader();
    let records = leader.process.durable.records(n(1));
    let disk: Vec<_> = records[1..].iter().cloned().map(Ok).collect();
    let (server, _) = TestNode::<Server>::boot(n(1), 2, small(), &disk);
    assert_eq!(server.process.durable, leader.process.durable);
    assert_eq!(server.process.state_machine, leader.process.state_machine);
    assert_eq!(server.commit(), 4);
}

#[test]
fn leader_sends_snapshot_chunks_to_follower_behind_log() {
    let mut leader = compacted_leader();
    leader
        .deliver(n(2), append_rejected(1, 4, at(0, 0), 1))
        .assert_effects("");
    // The follower has acknowledged up to 4, so the rejection is outdated. A new member has no entries.
    let mut leader = only_voter();
    for key in 1..=3 {
        leader.deliver(c(1), request(key, put(key as u32, key)));
        leader.flushed(2 + key);
    }
    let both = admin_request(9, AdminRequest::ChangeVoters(set(&[1, 2])));
    leader.deliver(c(1), both).assert_effects(
        "note changes members: n1, learners n2
         write entries from 5: members n1, learners n2 of term 1
         flush
         send n2 past flush: append term 1, after 4@1: members n1, learners n2, commit 4, round 2",
    );
    leader.deliver(n(2), append_rejected(1, 4, at(0, 0), 2)).assert_effects(
        "note sends a snapshot at 4@1 to n2
         send n2 past flush: install_snapshot term 1, snapshot at 4@1, 0 of 4 items from offset 0, round 2",
    );
    leader.deliver(n(2), snapshot_ack(0)).assert_effects(
        "send n2 past flush: install_snapshot term 1, snapshot at 4@1, 1 of 4 items from offset 0, round 2
         send n2 past flush: install_snapshot term 1, snapshot at 4@1, 1 of 4 items from offset 1, round 2",
    );
    // The follower may have more items than this transfer has sent.
    leader.clone().deliver(n(2), snapshot_ack(3)).assert_effects(
        "send n2 past flush: install_snapshot term 1, snapshot at 4@1, 1 of 4 items from offset 3, round 2",
    );
    leader
        .deliver(n(2), snapshot_ack(1))
        .assert_effects("send n2 past flush: install_snapshot term 1, snapshot at 4@1, 1 of 4 items from offset 2, round 2");
    // Without an acknowledgement the chunks may still be in transit.
    leader.advance(Span::millis(300)).fire(Timer::Heartbeat).assert_effects(
        "arm Heartbeat within 50ms
         send n2 past flush: install_snapshot term 1, snapshot at 4@1, 0 of 4 items from offset 3, round 3",
    );
    leader.fire(Timer::Heartbeat);
    // An acknowledgement of a later round shows that the chunks of earlier rounds are lost.
    let mut late = snapshot_ack(1);
    if let Message::SnapshotAck { round, .. } = &mut late {
        *round = 5;
    }
    leader.deliver(n(2), late).assert_effects(
        "send n2 past flush: install_snapshot term 1, snapshot at 4@1, 1 of 4 items from offset 1, round 4
         send n2 past flush: install_snapshot term 1, snapshot at 4@1, 1 of 4 items from offset 2, round 4",
    );
    leader.deliver(n(2), append_ok(1, 4, 4)).assert_effects(
        "send n2 past flush: append term 1, after 4@1: members n1, learners n2, commit 4, round 4",
    );
}

#[test]
fn follower_receives_chunks_in_order_and_installs_snapshot() {
    let leader = compacted_leader();
    let snapshot = leader.process.durable.snapshot.as_deref().unwrap();
    let chunk = |offset| Arc::new(snapshot.chunk(offset, 1));
    let mut follower = server(2, 1, &[1]);
    follower.deliver(n(2), install(chunk(0))).assert_effects(
        "arm Election within 150ms..300ms
         note receives a snapshot at 4@1
         send n2 past flush: snapshot_ack term 1, 1 item of 4@1, round 1",
    );
    // Chunks out of order and duplicates are ignored.
    for (offset, has) in [(2, 1), (0, 1), (1, 2), (2, 3)] {
        let response = follower.deliver(n(2), install(chunk(offset))).answer();
        assert_eq!(response, snapshot_ack(has), "{offset}");
    }
    follower.deliver(n(2), install(chunk(3))).assert_effects(
        "arm Election within 150ms..300ms
         note installs a snapshot at 4@1
         rewrite with 4 records
         flush
         send n2: append_ok term 1, matched 4, round 1",
    );
    assert_eq!(follower.process.state_machine, leader.process.state_machine);
    assert_eq!(follower.commit(), 4);
    // A duplicate of the last chunk gets the same response.
    follower.deliver(n(2), install(chunk(3))).assert_effects(
        "arm Election within 150ms..300ms
         send n2: append_ok term 1, matched 4, round 1",
    );
}

#[test]
fn follower_discards_snapshot_with_wrong_checksum() {
    let leader = compacted_leader();
    let snapshot = leader.process.durable.snapshot.as_deref().unwrap();
    let mut whole = snapshot.chunk(0, 1 << 20);
    whole.items.swap(0, 1);
    let mut follower = server(2, 1, &[1]);
    follower
        .deliver(n(2), install(whole.into()))
        .assert_effects(
            "arm Election within 150ms..300ms
         note receives a snapshot at 4@1
         note snapshot damaged at 4@1
         send n2 past flush: snapshot_ack term 1, 0 items of 4@1, round 1",
        );
    assert_eq!(follower.commit(), 0);
}

/// etcd-io/raft, TestRestoreIgnoreSnapshot.
#[test]
fn follower_with_last_entry_of_snapshot_only_commits() {
    let empty = Snapshot::of(&Default::default(), at(2, 1), Members::of([n(1), n(2)]));
    let mut follower = server(2, 1, &[1, 1, 1]);
    let chunk = Arc::new(empty.chunk(0, 1));
    follower.deliver(n(2), install(chunk)).assert_effects(
        "arm Election within 150ms..300ms
         send n2: append_ok term 1, matched 2, round 1",
    );
    assert_eq!((follower.log(), follower.commit()), (vec![1, 1, 1], 2));
}

#[test]
fn leader_replaces_snapshot_whose_next_entries_are_compacted() {
    let mut leader = only_voter();
    let both = admin_request(1, AdminRequest::ChangeVoters(set(&[1, 2])));
    let write = |leader: &mut TestNode<Server>, from: u64, to: u64| {
        for seq in from..=to {
            leader.deliver(c(1), request(seq, put(1, seq)));
            leader.flushed(2 + seq);
        }
    };
    write(&mut leader, 1, 3);
    leader.deliver(c(2), both);
    leader.deliver(n(2), append_rejected(1, 4, at(0, 0), 2));
    // The learner does not respond, and the entries after the snapshot at 4 are compacted away.
    write(&mut leader, 4, 12);
    leader.advance(Span::millis(300));
    let output = leader.fire(Timer::Heartbeat);
    let newest = leader.process.durable.snapshot.as_ref().unwrap().last;
    assert!(newest > at(4, 1));
    let sent = format!("snapshot at {newest}, 0 of ");
    assert!(output.to_string().contains(&sent), "{output}");
}

#[test]
fn receiver_counts_only_items_of_its_own_snapshot() {
    let snapshot = compacted_leader().process.durable.snapshot.unwrap();
    let mut receiver = SnapshotReceiver::new(&snapshot.chunk(0, 1));
    for offset in 0..2 {
        receiver.receive(&snapshot.chunk(offset, 1));
    }
    assert_eq!(receiver.received(at(4, 1)), 2);
    assert_eq!(receiver.received(at(8, 1)), 0);
}

#[test]
fn follower_drops_partial_snapshot_on_chunk_of_newer_snapshot() {
    let snapshot = compacted_leader().process.durable.snapshot.unwrap();
    let mut follower = server(2, 1, &[1]);
    follower.deliver(n(2), install(snapshot.chunk(0, 1).into()));
    let newer = SnapshotChunk {
        last: at(8, 1),
        ..snapshot.chunk(1, 1)
    };
    follower
        .deliver(n(2), install(newer.into()))
        .assert_effects(
            "arm Election within 150ms..300ms
         note receives a snapshot at 8@1
         send n2 past flush: snapshot_ack term 1, 0 items of 8@1, round 1",
        );
}

/// A shard's item has a 16-bit number, a 32-bit number and an enum, which the checksum reads in different ways.
#[test]
fn checksum_changes_with_any_bit_of_shard_item() {
    let checksum = |shard, epoch, state| {
        let epoch = Epoch(epoch);
        let items = [SnapshotItem::Shard(
            Shard(shard),
            ShardRecord { epoch, state },
        )];
        Snapshot::of(&items.iter().collect(), at(1, 1), Members::default()).checksum
    };
    let intact = checksum(0, 0, ShardState::Serving);
    assert_ne!(checksum(0, 0, ShardState::Frozen), intact);
    for bit in 0..9 {
        assert_ne!(checksum(1 << bit, 0, ShardState::Serving), intact, "{bit}");
    }
    for bit in 0..32 {
        assert_ne!(checksum(0, 1 << bit, ShardState::Serving), intact, "{bit}");
    }
}
