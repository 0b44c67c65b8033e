use netsplit::{Span, Time};

use super::cache::{fill, get};
use super::master::{forward, with_client};
use super::*;
use crate::invalidations::MAX_PENDING;
use crate::message::Timer;
use crate::options::OnWrite;

const HIT: &str = "send s1: hit for c1.0/1#1#2, 1 post";
const MISS_WITHOUT_LEASE: &str = "send s1: miss k1 for c1.0/1#1#2";

fn repeats(options: &mut Options) {
    options.cache.repeat_invalidations = true;
    options.cache.ttl = Span::secs(600);
}

fn request(after: LogPosition) -> Message {
    let asked = (Incarnation(0), Time::ZERO);
    Message::GetInvalidations { after, asked }
}

/// Lets the cache send a request, and returns the master's response to it.
fn poll(cache: &mut TestNode<Server>, up_to: LogPosition, rooms: Option<&[Key]>) -> Message {
    let output = cache.fire(Timer::Heartbeat);
    let Some((_, Message::GetInvalidations { asked, .. })) = output.messages().next() else {
        panic!("the cache asks for invalidations");
    };
    Message::Invalidations {
        up_to,
        rooms: rooms.map(Arc::from),
        asked: *asked,
    }
}

/// A cache that has followed the master up to 1:2, and holds the room.
fn filled_cache() -> TestNode<Server> {
    let mut cache = boot(M1, repeats);
    let response = poll(&mut cache, position(2), None);
    cache.deliver(D1, response);
    cache.deliver(S1, get(1, 1));
    cache.deliver(S1, fill(&[7], 1, Some(1)));
    cache
}

#[test]
fn master_repeats_an_invalidation_until_it_is_acknowledged() {
    let mut master = with_client(repeats);
    master.deliver(S1, forward(connection(C1, 1), submit(0, &[7, 8])));
    for _ in 0..2 {
        master
            .deliver(M1, request(position(2)))
            .assert_effects("send m1: invalidations up to 1:3, 1 room");
    }
    master
        .deliver(M1, request(position(3)))
        .assert_effects("send m1: invalidations up to 1:3, 0 rooms");
}

#[test]
fn acknowledgement_does_not_cover_a_later_post_in_the_room() {
    let mut master = with_client(repeats);
    master.deliver(S1, forward(connection(C1, 1), submit(0, &[7])));
    master.deliver(S1, forward(connection(C1, 1), submit(1, &[8])));
    master
        .deliver(M1, request(position(3)))
        .assert_effects("send m1: invalidations up to 1:4, 1 room");
}

#[test]
fn new_master_invalidates_all_rooms() {
    let of_an_earlier_master = LogPosition { epoch: 0, index: 9 };
    with_client(repeats)
        .deliver(M1, request(of_an_earlier_master))
        .assert_effects("send m1: invalidations up to 1:2, all rooms");
}

#[test]
fn master_invalidates_all_rooms_in_place_of_too_many() {
    for (count, rooms) in [(MAX_PENDING, "1024 rooms"), (MAX_PENDING + 1, "all rooms")] {
        let mut master = with_client(repeats);
        let post = |room: u32| ClientOp::Post(Key(room), value(room.into()));
        let posts = ClientMessage::Submit {
            known: 0,
            after: 0,
            ops: (0..count as u32).map(post).collect(),
        };
        master.deliver(S1, forward(connection(C1, 1), posts));
        master
            .deliver(M1, request(position(2)))
            .assert_effects(&format!("send m1: invalidations up to 1:3, {rooms}"));
        master
            .deliver(M1, request(position(3)))
            .assert_effects("send m1: invalidations up to 1:3, 0 rooms");
    }
}

#[test]
fn master_sends_no_invalidations_after_its_lease() {
    with_client(repeats)
        .advance(Span::secs(5))
        .deliver(M1, request(position(2)))
        .assert_effects("");
}

#[test]
fn cache_deletes_invalidated_rooms_and_acknowledges_them() {
    for rooms in [Some(&[ROOM][..]), None] {
        let mut cache = filled_cache();
        let response = poll(&mut cache, position(3), rooms);
        cache.deliver(D1, response).assert_effects("");
        cache
            .deliver(S1, get(2, 1))
            .assert_effects("send s1: miss k1 for c1.0/1#1#2, lease 2");
        cache.fire(Timer::Heartbeat).assert_effects(
            "arm Heartbeat within 1s
             send d1: get_invalidations after 1:3
             send d2: get_invalidations after 1:3",
        );
    }
}

#[test]
fn invalidation_makes_a_lease_void() {
    for rooms in [Some(&[ROOM][..]), None] {
        let mut cache = filled_cache();
        cache.deliver(S1, Message::Delete(ROOM, 1));
        cache.deliver(S1, get(2, 1));
        let response = poll(&mut cache, position(3), rooms);
        cache.deliver(D1, response);
        cache
            .deliver(S1, fill(&[7], 1, Some(2)))
            .assert_effects("note fill refused: k1");
    }
}

#[test]
fn cache_gives_hits_for_a_time_from_its_request_and_not_from_the_response() {
    let mut cache = filled_cache();
    cache.advance(Span::secs(1));
    let response = poll(&mut cache, position(3), Some(&[Key(2)]));
    cache.advance(Span::millis(4_999)).deliver(D1, response);
    cache.deliver(S1, get(2, 1)).assert_effects(HIT);
    cache
        .advance(Span::millis(1))
        .deliver(S1, get(2, 1))
        .assert_effects(MISS_WITHOUT_LEASE);
    // Rooms without a post outlast the outage.
    let response = poll(&mut cache, position(3), Some(&[]));
    cache.deliver(D1, response);
    cache.deliver(S1, get(2, 1)).assert_effects(HIT);
}

#[test]
fn cache_ignores_a_deposed_master_and_responses_to_another_incarnation() {
    for (epoch, incarnation) in [(2, 0), (1, 1)] {
        let mut cache = boot(M1, repeats);
        cache.deliver(S1, get(1, epoch));
        let mut response = poll(&mut cache, position(2), None);
        if let Message::Invalidations { asked, .. } = &mut response {
            asked.0 = Incarnation(incarnation);
        }
        cache.deliver(D1, response);
        cache
            .deliver(S1, get(2, epoch))
            .assert_effects(MISS_WITHOUT_LEASE);
    }
}

#[test]
fn repeated_invalidations_refuse_options_that_defeat_them() {
    let refused = |change: fn(&mut Options)| {
        let mut options = config(repeats).options;
        change(&mut options);
        options.check().err().map(|(key, _)| key)
    };
    assert_eq!(refused(|_| {}), None);
    assert_eq!(
        refused(|it| it.cache.on_write = OnWrite::Set),
        Some("cache.on_write")
    );
    assert_eq!(
        refused(|it| it.cache.max_staleness = it.cache.poll),
        Some("cache.max_staleness")
    );
    assert_eq!(refused(|it| it.cache.poll = Span::ZERO), Some("cache.poll"));
}
