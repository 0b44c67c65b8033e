use netsplit::{OpId, Span};

use super::*;
use crate::message::{FillLease, QueryId};

pub(super) fn get(op: u32, epoch: u32) -> Message {
    let connection = connection(C1, 1);
    let op = OpId(op);
    Message::Get(QueryId { connection, op }, ROOM, epoch)
}

pub(super) fn fill(names: &[u64], epoch: u32, lease: Option<u64>) -> Message {
    Message::Fill {
        room: ROOM,
        epoch,
        timeline: 0,
        posts: names.iter().copied().map(value).collect(),
        lease: lease.map(FillLease),
    }
}

#[test]
fn cache_leases_a_missing_room_to_one_server_at_a_time() {
    let mut cache = boot(M1, |_| {});
    cache
        .deliver(S1, get(1, 1))
        .assert_effects("send s1: miss k1 for c1.0/1#1#1, lease 1");
    cache
        .deliver(S2, get(2, 1))
        .assert_effects("send s2: miss k1 for c1.0/1#1#2");
    cache.deliver(S1, fill(&[7], 1, Some(1))).assert_effects("");
    cache
        .deliver(S2, get(3, 1))
        .assert_effects("send s2: hit for c1.0/1#1#3, 1 post");
}

#[test]
fn cache_refuses_a_fill_after_a_delete() {
    let mut cache = boot(M1, |_| {});
    cache.deliver(S1, get(1, 1));
    cache
        .deliver(S2, Message::Delete(ROOM, 1))
        .assert_effects("");
    cache
        .deliver(S1, fill(&[7], 1, Some(1)))
        .assert_effects("note fill refused: k1");
    cache
        .deliver(S1, get(2, 1))
        .assert_effects("send s1: miss k1 for c1.0/1#1#2, lease 2");
}

#[test]
fn cache_refuses_a_fill_after_its_lease_has_ended() {
    for (millis, effects) in [(1_999, ""), (2_000, "note fill refused: k1")] {
        let mut cache = boot(M1, |_| {});
        cache.deliver(S1, get(1, 1));
        cache.advance(Span::millis(millis));
        cache
            .deliver(S1, fill(&[7], 1, Some(1)))
            .assert_effects(effects);
    }
}

#[test]
fn cache_drops_a_room_after_its_ttl() {
    let mut cache = boot(M1, |_| {});
    cache.deliver(S1, get(1, 1));
    cache.deliver(S1, fill(&[7], 1, Some(1)));
    cache
        .advance(Span::millis(9_999))
        .deliver(S1, get(2, 1))
        .assert_effects("send s1: hit for c1.0/1#1#2, 1 post");
    cache
        .advance(Span::millis(1))
        .deliver(S1, get(3, 1))
        .assert_effects("send s1: miss k1 for c1.0/1#1#3, lease 2");
}

#[test]
fn cache_drops_rooms_and_refuses_fills_of_an_earlier_epoch() {
    let mut cache = boot(M1, |_| {});
    cache.deliver(S1, get(1, 1));
    cache.deliver(S1, fill(&[7], 1, Some(1)));
    cache
        .deliver(S1, get(2, 2))
        .assert_effects("send s1: miss k1 for c1.0/1#1#2, lease 2");
    cache
        .deliver(S2, fill(&[7], 1, Some(2)))
        .assert_effects("note fill refused: k1");
}
