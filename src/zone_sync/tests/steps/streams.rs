//! Streams, and the frames that arrive on them.

use super::*;

#[test]
fn node_dials_a_peer_once_at_a_time() {
    let mut node = isolated(2, Options::default());
    node.fire(Timer::Dial(n(2))).assert_effects(
        "open n1/1 to n2
         arm ConnectTimeout(n2) within 5s",
    );
    node.fire(Timer::Dial(n(2))).assert_effects("");
}

#[test]
fn connect_timeout_closes_the_stream_and_dials_again() {
    let mut node = isolated(2, Options::default());
    node.fire(Timer::Dial(n(2)));
    node.fire(Timer::ConnectTimeout(n(2)))
        .assert_effects(&["note connect timeout: n2", ABANDONED].concat());
    node.fire(Timer::Dial(n(2))).assert_effects(
        "open n1/2 to n2
         arm ConnectTimeout(n2) within 5s",
    );
}

#[test]
fn refused_connection_is_dialed_again() {
    let mut node = isolated(2, Options::default());
    node.fire(Timer::Dial(n(2)));
    node.close_stream(to(2), CloseReason::Refused)
        .assert_effects(
            "note disconnects: n2, refused
         disarm ConnectTimeout(n2)
         disarm WriteTimeout(n2)
         arm Dial(n2) within 1s",
        );
}

#[test]
fn connected_node_sends_digests() {
    let mut node = isolated(2, Options::default());
    node.fire(Timer::Dial(n(2)));
    node.open_stream(to(2), WINDOW).assert_effects(
        "note connects: n2
         disarm ConnectTimeout(n2)
         arm WriteTimeout(n2) within 5s
         push n1/1 past flush: digest of 28 bytes: all keys of kv, 1 range
         push n1/1 past flush: digest of 34 bytes: all keys of sessions, 1 range
         push n1/1 past flush: digest of 32 bytes: all keys of limits, 1 range",
    );
}

#[test]
fn inputs_of_an_abandoned_stream_are_ignored() {
    let mut node = isolated(2, Options::default());
    node.fire(Timer::Dial(n(2)));
    node.fire(Timer::ConnectTimeout(n(2)));
    node.open_stream(to(2), WINDOW).assert_effects("");
    node.fire(Timer::Dial(n(2)));
    node.open_stream(to(2), WINDOW).assert_effects("");
    node.close_stream(to(2), CloseReason::Reset)
        .assert_effects("");
    node.add_credit(to(2), 1).assert_effects("");
    node.deliver_on(to(2), want(Module::Keyval, &[]))
        .assert_effects("");
}

#[test]
fn write_timeout_closes_the_stream_and_dials_again() {
    let mut node = connected(2);
    node.fire(Timer::WriteTimeout(n(2)))
        .assert_effects(&["note write timeout: n2", ABANDONED].concat());
}

#[test]
fn read_timeout_closes_the_stream() {
    let mut node = connected(2);
    node.fire(Timer::ReadTimeout(n(2))).assert_effects(
        "note read timeout: n2
         close n2/1
         disarm ReadTimeout(n2)",
    );
    node.fire(Timer::ReadTimeout(n(2))).assert_effects("");
    node.deliver_on(from(2), live(&[pair(7, 70)]))
        .assert_effects("");
}

#[test]
fn every_frame_restarts_the_timeout() {
    let mut node = connected(2);
    for message in [live(&[]), unreachable(&[]), want(Module::Keyval, &[])] {
        node.deliver_on(from(2), message.clone())
            .assert_effects("arm ReadTimeout(n2) within 5s");
        node.deliver_on(to(2), message)
            .assert_effects("arm WriteTimeout(n2) within 5s");
    }
}

#[test]
fn keepalive_is_answered_on_its_stream() {
    let mut node = connected(2);
    node.deliver_on(from(2), keepalive()).assert_effects(
        "arm ReadTimeout(n2) within 5s
         push n2/1 past flush: keepalive of 13 bytes",
    );
    let mut node = isolated(2, Options::default());
    node.open_stream(from(2), WINDOW);
    node.deliver_on(from(2), keepalive()).assert_effects(
        "arm ReadTimeout(n2) within 5s
         push n2/1 past flush: keepalive of 13 bytes",
    );
}

#[test]
fn node_without_keepalive_still_answers_keepalives() {
    let options = Options {
        keepalive: false,
        ..Options::default()
    };
    let mut node = connected_with(2, options);
    node.deliver_on(from(2), keepalive())
        .assert_frames("n2/1: keepalive");
}

#[test]
fn keepalive_reply_waits_behind_other_replies() {
    let mut node = isolated(2, Options::default());
    node.open_stream(from(2), 14);
    node.deliver_on(from(2), digest(&[]));
    node.deliver_on(from(2), keepalive())
        .assert_effects("arm ReadTimeout(n2) within 5s");
    node.add_credit(from(2), 13).assert_frames("n2/1 kv: want");
    node.add_credit(from(2), 1).assert_frames("n2/1: keepalive");
}

#[test]
fn node_without_zones_sends_keepalives_and_reports() {
    let mut options = Options::default();
    let Options {
        keyval,
        sticky,
        limit,
        ..
    } = &mut options;
    for overrides in [
        &mut keyval.overrides,
        &mut sticky.overrides,
        &mut limit.overrides,
    ] {
        overrides.on = vec![n(1)];
        overrides.absent = true;
    }
    let mut node = connected_with(2, options);
    node.deliver_on(from(2), keepalive())
        .assert_frames("n2/1: keepalive");
    node.close_stream(from(2), CloseReason::Reset);
    node.set_time(Span::secs(9))
        .fire(Timer::Interval)
        .assert_frames(
            "n1/1: unreachable, n2
         n1/1: keepalive",
        );
}

#[test]
fn keepalive_reply_is_not_answered() {
    connected(2)
        .deliver_on(to(2), keepalive())
        .assert_effects("arm WriteTimeout(n2) within 5s");
}

#[test]
fn closed_incoming_stream_can_be_opened_again() {
    let mut node = connected(2);
    node.close_stream(from(2), CloseReason::Finished)
        .assert_effects("disarm ReadTimeout(n2)");
    node.open_stream(stream((2, 1), 2), WINDOW)
        .assert_effects("arm ReadTimeout(n2) within 5s");
}

#[test]
fn new_incoming_stream_replaces_the_old_one() {
    let mut node = connected(2);
    node.open_stream(stream((2, 1), 2), WINDOW)
        .assert_effects("arm ReadTimeout(n2) within 5s");
    node.deliver_on(from(2), live(&[pair(7, 70)]))
        .assert_effects("write k7=v70 9000000@n2 +600000000");
    node.deliver_on(stream((2, 1), 2), live(&[pair(8, 80)]))
        .assert_effects(
            "arm ReadTimeout(n2) within 5s
         write k8=v80 9000000@n2 +600000000",
        );
    node.close_stream(from(2), CloseReason::Reset)
        .assert_effects("");
}

#[test]
fn replaced_stream_is_closed_after_the_timeout_or_at_once_if_it_is_the_newer_one() {
    let mut node = connected(2);
    node.set_time(Span::secs(20));
    node.open_stream(stream((2, 1), 3), WINDOW);
    for (millis, is_closed) in [(24_999, false), (25_000, true)] {
        let output = node.set_time(Span::millis(millis)).fire(Timer::Interval);
        assert_eq!(output.to_string().contains("close n2/1"), is_closed);
    }
    node.deliver_on(from(2), live(&[pair(7, 70)]))
        .assert_effects("");
    node.open_stream(stream((2, 1), 2), WINDOW).assert_effects(
        "close n2/3
         arm ReadTimeout(n2) within 5s",
    );
}

/// A frame with two valid records and a surplus byte.
fn invalid_frame() -> Message {
    let Message::Frame(mut frame) = live(&[pair(7, 70), pair(8, 80)]) else {
        unreachable!()
    };
    let mut bytes = frame.bytes().to_vec();
    bytes.push(0);
    let length = bytes.len() as u32;
    bytes[..4].copy_from_slice(&length.to_le_bytes());
    frame.bytes = bytes.into();
    Message::Frame(frame)
}

#[test]
fn invalid_frame_closes_the_incoming_stream() {
    let mut node = connected(2);
    node.deliver_on(from(2), invalid_frame()).assert_effects(
        "arm ReadTimeout(n2) within 5s
         note undecodable frame: n2
         close n2/1
         disarm ReadTimeout(n2)",
    );
    assert_eq!(node.records(Module::Keyval), [""; 0]);
}

#[test]
fn invalid_reply_closes_the_outgoing_stream() {
    let mut node = connected(2);
    node.deliver_on(to(2), invalid_frame()).assert_effects(
        &[
            "arm WriteTimeout(n2) within 5s\nnote undecodable frame: n2",
            ABANDONED,
        ]
        .concat(),
    );
    assert_eq!(node.records(Module::Keyval), [""; 0]);
}

/// A live frame with this header.
fn live_with_header(zone: &str, tag: u16, version: u16) -> Message {
    let kind = FrameKind::Live;
    let header = Header {
        zone,
        tag,
        version,
        kind,
    };
    let mut frame = FrameWriter::new(4096, &header);
    frame.push(&pair(7, 70)).unwrap();
    Message::Frame(frame.finish())
}

#[test]
fn frame_needs_name_tag_and_version_of_a_zone() {
    let mut node = connected(2);
    for (zone, tag, version) in [("kw", 1, 1), ("kv", 2, 1), ("kv", 1, 2)] {
        node.deliver_on(from(2), live_with_header(zone, tag, version))
            .assert_effects(
                "arm ReadTimeout(n2) within 5s
             note unknown zone: n2",
            );
    }
    assert_eq!(node.records(Module::Keyval), [""; 0]);
    node.deliver_on(from(2), live_with_header("kv", 1, 1))
        .assert_effects(
            "arm ReadTimeout(n2) within 5s
         write k7=v70 9000000@n2 +600000000",
        );
}

#[test]
fn node_with_another_version_ignores_frames_of_the_usual_one() {
    let mut options = Options::default();
    options.keyval.overrides.on = vec![n(1)];
    options.keyval.overrides.version = true;
    let mut node = connected_with(2, options);
    node.deliver_on(from(2), live(&[pair(7, 70)]))
        .assert_effects(
            "arm ReadTimeout(n2) within 5s
         note unknown zone: n2",
        );
    node.deliver_on(from(2), live_with_header("kv", 1, 2))
        .assert_effects(
            "arm ReadTimeout(n2) within 5s
         write k7=v70 9000000@n2 +600000000",
        );
}

#[test]
fn node_without_the_zone_ignores_its_frames() {
    let mut node = connected_with(2, without_keyval());
    node.deliver_on(from(2), live(&[pair(7, 70)]))
        .assert_effects(
            "arm ReadTimeout(n2) within 5s
         note unknown zone: n2",
        );
}

#[test]
fn older_record_is_ignored_with_an_event() {
    let mut node = connected(2);
    let newer = Record {
        stamp: at(9_000_001, 2),
        ..pair(7, 71)
    };
    node.deliver_on(from(2), live(&[pair(7, 70), newer]))
        .assert_effects(
            "arm ReadTimeout(n2) within 5s
         write k7=v70 9000000@n2 +600000000
         write k7=v71 9000001@n2 +600000000",
        );
    node.deliver_on(from(2), live(&[newer]))
        .assert_effects("arm ReadTimeout(n2) within 5s");
    node.deliver_on(from(2), live(&[pair(7, 70)]))
        .assert_effects(
            "arm ReadTimeout(n2) within 5s
         note ignores older: k7 from n2",
        );
}

#[test]
fn records_with_equal_times_need_the_tie_break() {
    let [mine, theirs] = [1, 2].map(|writer| Record {
        stamp: at(9_000_000, writer),
        ..pair(7, writer.into())
    });
    let mut node = connected(2);
    node.deliver_on(from(2), live(&[mine, theirs]))
        .assert_effects(
            "arm ReadTimeout(n2) within 5s
         write k7=v1 9000000@n1 +600000000
         write k7=v2 9000000@n2 +600000000",
        );
    let mut node = connected_with(
        2,
        Options {
            tie_break: false,
            ..Options::default()
        },
    );
    node.deliver_on(from(2), live(&[mine, theirs]))
        .assert_effects(
            "arm ReadTimeout(n2) within 5s
         write k7=v1 9000000@n1 +600000000
         note equal stamps: k7 from n2",
        );
}

#[test]
fn expired_record_is_ignored_on_arrival() {
    let mut node = connected(2);
    let with_ttl = |ttl| Record { ttl, ..pair(7, 70) };
    node.deliver_on(from(2), live(&[with_ttl(1_000_000)]))
        .assert_effects("arm ReadTimeout(n2) within 5s");
    node.deliver_on(from(2), live(&[with_ttl(1_000_001)]))
        .assert_effects(
            "arm ReadTimeout(n2) within 5s
         write k7=v70 9000000@n2 +1000001",
        );
}

#[test]
fn ttl_from_arrival_extends_an_expired_record() {
    let mut node = connected_with(
        2,
        Options {
            ttl_from_stamp: false,
            ..Options::default()
        },
    );
    let expired = Record {
        ttl: 1_000,
        ..pair(7, 70)
    };
    node.deliver_on(from(2), live(&[expired])).assert_effects(
        "arm ReadTimeout(n2) within 5s
         write k7=v70 9000000@n2 +1001000",
    );
}

#[test]
fn record_without_room_is_dropped_with_an_event() {
    let mut options = Options::default();
    options.keyval.capacity = 1;
    let mut node = connected_with(2, options);
    node.deliver_on(from(2), live(&[pair(7, 70), pair(8, 80)]))
        .assert_effects(
            "arm ReadTimeout(n2) within 5s
             write k7=v70 9000000@n2 +600000000
             note no room: k8 from n2",
        );
}
