//! Layout of frames, and errors of the decoder.

use super::decode::DecodeErrorKind;
use super::frame::PROTOCOL;
use super::*;

const HEADER: Header<'_> = Header {
    zone: "keys",
    tag: 0x0605,
    version: 7,
    kind: FrameKind::Live,
};

/// Offset of the first record.
const BODY: usize = 17;

fn frame(kind: FrameKind, records: &[Record]) -> Vec<u8> {
    let mut writer = FrameWriter::new(4096, &Header { kind, ..HEADER });
    for record in records {
        writer.push(record).unwrap();
    }
    writer.finish().bytes().to_vec()
}

/// A live frame with one value of 10 bytes.
fn sample_frame() -> Vec<u8> {
    let content = Content::Value(Value {
        name: 0x0a09,
        bytes: 10,
    });
    let record = Record {
        content,
        ..value(2, 0, at(3, 1))
    };
    frame(FrameKind::Live, &[record])
}

/// The error of a frame after its bytes from `at` on are replaced.
fn decode_error(mut bytes: Vec<u8>, at: usize, with: &[u8]) -> String {
    bytes[at..at + with.len()].copy_from_slice(with);
    decode(&bytes).unwrap_err().to_string()
}

#[test]
fn frame_has_the_documented_layout() {
    let bytes = sample_frame();
    assert_eq!(
        bytes,
        [
            &[56, 0, 0, 0][..],          // total length
            &[1, 0],                     // protocol
            &[4, 0],                     // length of the zone's name
            &[5, 6],                     // tag
            &[7, 0],                     // version
            b"keys",                     // name
            &[0],                        // live
            &[2, 0, 0, 0],               // key
            &[3, 0, 0, 0, 0, 0, 0, 0],   // time
            &[1, 0, 0, b'n'],            // writer
            &[100, 0, 0, 0, 0, 0, 0, 0], // TTL
            &[0],                        // kind: value
            &[10, 0, 0, 0],              // payload length
            &[9, 10, 0, 0, 0, 0, 0, 0],  // the value's name
            &[0, 0],                     // padding
        ]
        .concat()
    );
    assert_eq!(HEADER.size(), BODY);
}

#[test]
fn session_record_takes_53_bytes() {
    assert_eq!(value(1, 1, at(1, 1)).size_on_wire(), 53);
}

#[test]
fn value_smaller_than_its_name_round_trips() {
    let content = Content::Value(Value {
        name: u64::MAX,
        bytes: 3,
    });
    let small = Record {
        content,
        ..value(1, 0, at(1, 1))
    };
    let bytes = frame(FrameKind::Snapshot, &[small]);
    assert_eq!(
        decode(&bytes).unwrap().records().collect::<Vec<_>>(),
        [small]
    );
}

#[test]
fn record_is_too_large_one_byte_above_the_frame_size() {
    let record = value(1, 1, at(1, 1));
    let size = HEADER.size() + record.size_on_wire();
    assert_eq!(FrameWriter::new(size, &HEADER).push(&record), Ok(()));
    let mut writer = FrameWriter::new(size - 1, &HEADER);
    assert_eq!(writer.push(&record), Err(EncodeError::TooLarge));
    assert!(writer.is_empty());
}

#[test]
fn full_frame_rejects_records() {
    let record = value(1, 1, at(1, 1));
    let size = HEADER.size() + 2 * record.size_on_wire();
    let mut writer = FrameWriter::new(size + 52, &HEADER);
    assert_eq!(
        [(); 3].map(|()| writer.push(&record)),
        [Ok(()), Ok(()), Err(EncodeError::Full)]
    );
    assert_eq!(writer.len(), size);
    let frame = writer.finish();
    assert_eq!((frame.size(), frame.bytes().len()), (size, size));
    assert_eq!(decode(frame.bytes()).unwrap().records().count(), 2);
}

fn range(upto: u32, digest: u64) -> RangeDigest {
    let upto = Key(upto);
    RangeDigest { upto, digest }
}

#[test]
fn digest_ranges_round_trip() {
    for (after, start) in [(None, 1), (Some(Key(6)), 5)] {
        let kind = FrameKind::Digest { after };
        let header = Header { kind, ..HEADER };
        assert_eq!(header.size(), BODY + start);
        let mut writer = FrameWriter::new(BODY + start + 24, &header);
        let ranges = [range(7, u64::MAX), range(u32::MAX, 1)];
        assert_eq!(ranges.map(|range| writer.push_range(&range)), [Ok(()); 2]);
        let encoded = writer.finish();
        let frame = decode(encoded.bytes()).unwrap();
        assert_eq!((frame.header.kind, encoded.kind()), (kind, kind));
        assert_eq!(frame.ranges().collect::<Vec<_>>(), ranges);
        assert_eq!((frame.records().count(), frame.wanted().count()), (0, 0));
        let mut writer = FrameWriter::new(BODY + start + 24, &header);
        writer.push_range(&ranges[0]).unwrap();
        writer.push_range(&range(8, 2)).unwrap();
        assert_eq!(writer.push_range(&ranges[1]), Err(EncodeError::Full));
    }
}

#[test]
fn descending_ranges_are_not_decoded() {
    let kind = FrameKind::Digest {
        after: Some(Key(6)),
    };
    let mut writer = FrameWriter::new(64, &Header { kind, ..HEADER });
    writer.push_range(&range(7, 3)).unwrap();
    writer.push_range(&range(8, 4)).unwrap();
    let bytes = writer.finish().bytes().to_vec();
    let cases: [(usize, u8, &str); 4] = [
        (17, 2, "unknown start of a range 2, at byte 17"),
        (18, 7, "empty range up to k7, at byte 22"),
        (22, 8, "empty range up to k8, at byte 34"),
        (34, 7, "empty range up to k7, at byte 34"),
    ];
    for (at, with, expected) in cases {
        assert_eq!(decode_error(bytes.clone(), at, &[with]), expected);
    }
}

#[test]
#[should_panic(expected = "ranges ascend")]
fn descending_ranges_are_not_encoded() {
    let kind = FrameKind::Digest { after: None };
    let mut writer = FrameWriter::new(64, &Header { kind, ..HEADER });
    writer.push_range(&range(7, 3)).unwrap();
    let _ = writer.push_range(&range(7, 3));
}

#[test]
fn wanted_ranges_round_trip() {
    let kind = FrameKind::Want;
    assert_eq!(decode(&frame(kind, &[])).unwrap().wanted().count(), 0);
    let mut writer = FrameWriter::new(64, &Header { kind, ..HEADER });
    writer.push_wanted(None, Key(7)).unwrap();
    writer.push_wanted(Some(Key(8)), Key(9)).unwrap();
    let bytes = writer.finish().bytes().to_vec();
    let frame = decode(&bytes).unwrap();
    assert_eq!(
        frame.wanted().collect::<Vec<_>>(),
        [(None, Key(7)), (Some(Key(8)), Key(9))]
    );
    assert_eq!(
        decode_error(bytes.clone(), 23, &[9]),
        "empty range up to k9, at byte 27"
    );
    assert_eq!(
        decode_error(bytes, 22, &[2]),
        "unknown start of a range 2, at byte 22"
    );
}

#[test]
fn unreachable_nodes_round_trip() {
    let kind = FrameKind::Unreachable;
    let mut writer = FrameWriter::new(64, &Header { kind, ..HEADER });
    writer.push_unreachable(n(3)).unwrap();
    writer.push_unreachable(n(2)).unwrap();
    let bytes = writer.finish().bytes().to_vec();
    let frame = decode(&bytes).unwrap();
    assert_eq!(frame.unreachable().collect::<Vec<_>>(), [n(3), n(2)]);
    assert_eq!(
        decode_error(bytes, 21, &[0]),
        "invalid node id 0x6e000000, at byte 21"
    );
}

#[test]
fn usage_round_trips_in_24_bytes() {
    let used = usage(1, 12, u64::MAX, at(1, 1));
    let bytes = frame(FrameKind::Live, &[used]);
    assert_eq!(bytes.len(), BODY + Record::FIXED + 24);
    assert_eq!(
        decode(&bytes).unwrap().records().collect::<Vec<_>>(),
        [used]
    );
    for length in [23, 25] {
        assert_eq!(
            decode_error(bytes.clone(), 42, &[length]),
            format!("usage of {length} bytes instead of 24, at byte 42")
        );
    }
}

#[test]
fn frames_without_a_body_reject_trailing_bytes() {
    for kind in [FrameKind::Keepalive, FrameKind::SnapshotEnd] {
        let mut bytes = frame(kind, &[]);
        assert_eq!(decode(&bytes).unwrap().header.kind, kind);
        bytes.push(0);
        assert_eq!(
            decode_error(bytes, 0, &[18]),
            "1 byte behind a frame without a body, at byte 17"
        );
    }
}

#[test]
fn decode_errors_name_the_field_and_its_offset() {
    let cases: [(usize, &[u8], &str); 12] = [
        (
            0,
            &[57],
            "length field says 57 bytes, the frame has 56, at byte 0",
        ),
        (4, &[2], "unknown protocol version 2, at byte 4"),
        (
            6,
            &[0, 1],
            "truncated: 256 bytes needed, 44 left, at byte 12",
        ),
        (12, &[0xff], "zone name is not UTF-8, at byte 12"),
        (16, &[8], "unknown frame kind 8, at byte 16"),
        (32, b"N", "invalid node id 0x4e000001, at byte 29"),
        (29, &[0], "invalid node id 0x6e000000, at byte 29"),
        (41, &[1], "tombstone of 10 bytes instead of 0, at byte 42"),
        (41, &[2], "usage of 10 bytes instead of 24, at byte 42"),
        (41, &[3], "unknown content kind 3, at byte 41"),
        (42, &[11], "truncated: 3 bytes needed, 2 left, at byte 54"),
        (55, &[1], "padding of a value is not zero, at byte 54"),
    ];
    for (at, with, expected) in cases {
        assert_eq!(decode_error(sample_frame(), at, with), expected);
    }
}

#[test]
fn huge_length_field_is_rejected() {
    assert_eq!(
        decode_error(sample_frame(), 42, &[0xff; 4]),
        "truncated: 4294967287 bytes needed, 2 left, at byte 54"
    );
    assert_eq!(
        decode(&[0xff; 4]).unwrap_err().kind,
        DecodeErrorKind::Length {
            field: u32::MAX,
            size: 4
        }
    );
}

#[test]
fn frame_of_another_protocol_version_is_rejected() {
    assert_eq!(PROTOCOL, 1);
    assert_eq!(
        decode(&{
            let mut bytes = frame(FrameKind::Keepalive, &[]);
            bytes[5] = 1;
            bytes
        })
        .unwrap_err()
        .kind,
        DecodeErrorKind::Protocol(257)
    );
}

/// The line in which a frame of the zone `keys` with this body is displayed.
fn displayed(kind: FrameKind, fill: impl Fn(&mut FrameWriter)) -> String {
    let mut writer = FrameWriter::new(4096, &Header { kind, ..HEADER });
    fill(&mut writer);
    Message::Frame(writer.finish()).to_string()
}

#[test]
fn frame_is_displayed_in_one_line() {
    let records = [value(7, 70, at(5, 2)), value(8, 80, at(6, 2))];
    let push = |count| {
        let records = &records[..count];
        move |frame: &mut FrameWriter| records.iter().for_each(|one| frame.push(one).unwrap())
    };
    let ranges = |ends: &'static [u32]| {
        move |frame: &mut FrameWriter| {
            let mut push = |end: &u32| frame.push_range(&range(*end, 1)).unwrap();
            ends.iter().for_each(&mut push);
        }
    };
    let wanted = |after: Option<u32>, upto| {
        move |frame: &mut FrameWriter| {
            frame.push_wanted(after.map(Key), Key(upto)).unwrap();
        }
    };
    let lines = [
        displayed(FrameKind::Live, push(0)),
        displayed(FrameKind::Live, push(1)),
        displayed(FrameKind::Snapshot, push(2)),
        displayed(FrameKind::Digest { after: None }, ranges(&[u32::MAX])),
        displayed(FrameKind::Digest { after: None }, ranges(&[7, 9])),
        displayed(
            FrameKind::Digest {
                after: Some(Key(7)),
            },
            ranges(&[9]),
        ),
        displayed(
            FrameKind::Digest {
                after: Some(Key(7)),
            },
            ranges(&[9, u32::MAX]),
        ),
        displayed(FrameKind::Digest { after: None }, ranges(&[])),
        displayed(FrameKind::Want, |_| {}),
        displayed(FrameKind::Want, wanted(None, u32::MAX)),
        displayed(FrameKind::Want, |frame| {
            wanted(None, 7)(frame);
            wanted(Some(8), 9)(frame);
        }),
        displayed(FrameKind::Unreachable, |_| {}),
        displayed(FrameKind::Unreachable, |frame| {
            frame.push_unreachable(n(2)).unwrap()
        }),
        displayed(FrameKind::SnapshotEnd, |_| {}),
    ];
    let expected = [
        "live of 17 bytes: nothing",
        "live of 70 bytes: k7=v70 5@n2 +100",
        "snapshot of 123 bytes: k7=v70 5@n2 +100 and 1 more",
        "digest of 30 bytes: all keys of keys, 1 range",
        "digest of 42 bytes: keys up to k9 of keys, 2 ranges",
        "digest of 34 bytes: keys after k7 up to k9 of keys, 1 range",
        "digest of 46 bytes: keys after k7 of keys, 2 ranges",
        "digest of 18 bytes: nothing of keys",
        "want of 17 bytes: nothing of keys",
        "want of 22 bytes: all keys of keys",
        "want of 31 bytes: keys up to k7 and 1 more of keys",
        "unreachable of 17 bytes: nothing",
        "unreachable of 21 bytes: n2",
        "snapshot_end of 17 bytes",
    ];
    assert_eq!(lines, expected);
}
