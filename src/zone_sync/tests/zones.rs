//! Steps of one zone.

use netsplit::LossyQueue;

use super::*;

fn write(zone: &mut Zone, key: u32, name: u64, time: u64) -> WriteResult {
    zone.write(Key(key), Content::Value(v(name)), at(time, 1), TTL)
}

/// A zone in which `n1` wrote k1, k2 and k3.
fn three(config: ZoneConfig) -> Zone {
    let mut zone = Zone::new(config);
    for key in 1..=3 {
        write(&mut zone, key, key.into(), 9 + u64::from(key));
    }
    zone
}

#[test]
fn record_is_displayed_in_one_line() {
    assert_eq!(value(7, 41, at(1234, 1)).to_string(), "k7=v41 1234@n1 +100");
    assert_eq!(tombstone(7, at(5, 2)).to_string(), "k7=deleted 5@n2 +100");
    assert_eq!(
        usage(7, 12, 3_400, at(5, 2)).to_string(),
        "k7=used 12 (+3.400) 5@n2 +100"
    );
    let content = Content::Usage(Usage {
        total: 12,
        excess: 3_400,
        recent: 2,
    });
    assert_eq!(content.to_string(), "used 12, 2 lately (+3.400)");
}

#[test]
fn second_change_moves_key_to_the_end_of_the_log() {
    let mut zone = three(nginx_config());
    write(&mut zone, 1, 4, 13);
    assert_eq!(
        changes_for(&zone, 0, n(2)),
        [
            "2: k2=v2 11@n1 +100",
            "3: k3=v3 12@n1 +100",
            "4: k1=v4 13@n1 +100"
        ]
    );
    assert_eq!(changes_for(&zone, 3, n(2)), ["4: k1=v4 13@n1 +100"]);
    assert_eq!(
        (zone.pending(0), zone.pending(3), zone.last_version()),
        (3, 1, 4)
    );
}

#[test]
fn trimmed_changes_leave_their_records_in_the_zone() {
    let mut zone = three(nginx_config());
    zone.trim_log(2);
    assert_eq!(changes_for(&zone, 0, n(2)), ["3: k3=v3 12@n1 +100"]);
    assert_eq!((zone.total(), zone.last_version()), (3, 3));
}

#[test]
fn version_of_a_dropped_change_is_not_reused() {
    let mut zone = three(nginx_config());
    zone.lose(1);
    assert_eq!(
        (zone.waiting(), zone.total(), zone.last_version()),
        (2, 3, 3)
    );
    write(&mut zone, 3, 4, 13);
    assert_eq!(changes_for(&zone, 3, n(2)), ["4: k3=v4 13@n1 +100"]);
    zone.lose(9);
    assert_eq!(zone.waiting(), 0);
}

#[test]
fn local_write_replaces_record_with_equal_or_later_stamp() {
    let mut zone = three(nginx_config());
    for (name, time) in [(4, 11), (5, 11), (6, 10)] {
        let record = value(1, name, at(time, 1));
        assert_eq!(write(&mut zone, 1, name, time).record, Some(record));
        assert_eq!(zone.stored(Key(1)), Some(&record));
    }
}

#[test]
fn local_write_to_a_full_zone_evicts_the_record_that_expires_first() {
    let mut zone = three(nginx_config());
    write(&mut zone, 1, 4, 13);
    let written = write(&mut zone, 4, 5, 14);
    assert_eq!(written.evicted, Some(value(2, 2, at(11, 1))));
    assert_eq!(
        changes_for(&zone, 0, n(2)),
        [
            "3: k3=v3 12@n1 +100",
            "4: k1=v4 13@n1 +100",
            "5: k4=v5 14@n1 +100"
        ]
    );
}

#[test]
fn full_zone_rejects_remote_record_unless_one_is_expired() {
    let mut zone = three(nginx_config());
    let remote = value(4, 9, at(60, 2));
    assert_eq!(zone.merge(remote, 109), MergeResult::NoRoom);
    assert_eq!(zone.merge(remote, 110), MergeResult::Inserted);
    assert_eq!(zone.stored(Key(1)), None);
}

#[test]
fn full_zone_merges_remote_record_of_a_known_key() {
    let mut zone = three(nginx_config());
    let replaced = MergeResult::Replaced {
        old: value(1, 1, at(10, 1)),
        was_pending: true,
    };
    assert_eq!(zone.merge(value(1, 9, at(60, 2)), 60), replaced);
}

#[test]
fn merge_keeps_the_newer_record() {
    let mut zone = Zone::new(nginx_config());
    let record = value(1, 2, at(10, 2));
    let merges = [
        (record, MergeResult::Inserted),
        (record, MergeResult::Duplicate),
        (value(1, 1, at(9, 3)), MergeResult::Older),
        (value(1, 3, at(10, 3)), MergeResult::Tied),
        (
            value(1, 4, at(11, 1)),
            MergeResult::Replaced {
                old: record,
                was_pending: false,
            },
        ),
    ];
    for (record, merged) in merges {
        assert_eq!(zone.merge(record, 11), merged, "{record}");
    }
    assert_eq!(to_strings(zone.iter()), ["k1=v4 11@n1 +100"]);
}

#[test]
fn tie_break_compares_writer_then_content() {
    let rising = [
        tombstone(1, at(10, 1)),
        value(1, 1, at(10, 2)),
        value(1, 2, at(10, 2)),
        usage(1, 0, 9, at(10, 2)),
        usage(1, 1, 0, at(10, 2)),
        usage(1, 1, 1, at(10, 2)),
        tombstone(1, at(10, 2)),
    ];
    for pair in rising.windows(2) {
        assert!(newer(&pair[1], &pair[0], true), "{} {}", pair[1], pair[0]);
        assert!(!newer(&pair[0], &pair[1], true), "{} {}", pair[0], pair[1]);
        assert!(!newer(&pair[1], &pair[0], false), "{} {}", pair[1], pair[0]);
    }
}

#[test]
fn zones_without_tie_break_do_not_converge_on_equal_times() {
    let mut zones = [Zone::new(nginx_config()), Zone::new(nginx_config())];
    let records = [value(1, 1, at(10, 1)), value(1, 2, at(10, 2))];
    for (zone, record) in zones.iter_mut().zip(records) {
        zone.write(record.key, record.content, record.stamp, TTL);
    }
    assert_eq!(zones[0].merge(records[1], 10), MergeResult::Tied);
    assert_eq!(zones[1].merge(records[0], 10), MergeResult::Tied);
    assert_ne!(full_digest(&zones[0], 10), full_digest(&zones[1], 10));
}

#[test]
fn merged_record_removes_the_pending_change_of_its_key() {
    let mut zone = three(nginx_config());
    zone.merge(value(2, 9, at(20, 2)), 20);
    assert_eq!(
        changes_for(&zone, 0, n(3)),
        ["1: k1=v1 10@n1 +100", "3: k3=v3 12@n1 +100"]
    );
}

#[test]
fn relayed_record_is_pending_for_all_but_its_sender() {
    let mut zone = Zone::new(nginx_config());
    write(&mut zone, 1, 1, 10);
    zone.merge(value(1, 9, at(20, 2)), 20);
    zone.relay(Key(1), Origin::Remote(n(2)));
    assert_eq!(changes_for(&zone, 0, n(3)), ["2: k1=v9 20@n2 +100"]);
    assert_eq!(changes_for(&zone, 0, n(2)), [""; 0]);
    zone.relay(Key(1), Origin::Remote(n(3)));
    assert_eq!(changes_for(&zone, 0, n(3)), [""; 0]);
    assert_eq!(changes_for(&zone, 0, n(2)), ["3: k1=v9 20@n2 +100"]);
    assert_eq!(write(&mut zone, 1, 2, 21).evicted, None);
    assert_eq!(changes_for(&zone, 0, n(2)), ["4: k1=v2 21@n1 +100"]);
}

#[test]
fn changes_are_selected_by_record_and_origin() {
    let mut zone = three(nginx_config());
    zone.merge(value(2, 9, at(20, 2)), 20);
    zone.relay(Key(2), Origin::Remote(n(3)));
    let mut selected = Vec::new();
    let changes = zone.changes_since(0, |record, origin| {
        origin == Origin::Local && record.key > Key(1)
    });
    selected.extend(changes.map(|(version, _)| version));
    assert_eq!(selected, [3]);
}

#[test]
fn usage_is_readable_until_its_deadline() {
    let mut zone = Zone::new(nginx_config());
    let used = usage(1, 12, 3_400, at(10, 1));
    zone.write(used.key, used.content, used.stamp, used.ttl);
    assert_eq!(
        (zone.get(Key(1), 109), zone.get(Key(1), 110)),
        (Some(&used), None)
    );
    assert_eq!(used.content.value(), None);
}

#[test]
fn delete_without_tombstones_is_not_replicated() {
    let mut zone = three(nginx_config());
    assert_eq!(zone.delete(Key(2), at(20, 1)).record, None);
    assert_eq!((zone.total(), zone.pending(0)), (2, 2));
    assert_eq!(
        zone.merge(value(2, 2, at(11, 1)), 20),
        MergeResult::Inserted
    );
}

#[test]
fn tombstone_is_replicated_and_rejects_the_deleted_value() {
    let mut zone = three(ZoneConfig {
        tombstone_ttl: Some(TTL),
        ..nginx_config()
    });
    let deleted = tombstone(2, at(20, 1));
    assert_eq!(zone.delete(Key(2), at(20, 1)).record, Some(deleted));
    assert_eq!(changes_for(&zone, 3, n(2)), ["4: k2=deleted 20@n1 +100"]);
    assert_eq!(zone.get(Key(2), 20), None);
    assert_eq!(zone.stored(Key(2)), Some(&tombstone(2, at(20, 1))));
    assert_eq!(zone.merge(value(2, 2, at(11, 1)), 20), MergeResult::Older);
}

#[test]
fn record_expires_at_its_deadline() {
    let mut zone = three(nginx_config());
    assert!(zone.get(Key(1), 109).is_some());
    assert!(zone.get(Key(1), 110).is_none());
    assert_eq!((zone.expire(109), zone.expire(110)), (0, 1));
    assert_eq!(zone.stored(Key(1)), None);
}

#[test]
fn renewed_record_expires_later() {
    let mut zone = three(nginx_config());
    write(&mut zone, 1, 1, 50);
    assert_eq!(zone.expire(149), 2);
    assert_eq!(to_strings(zone.iter()), ["k1=v1 50@n1 +100"]);
    assert_eq!((zone.expire(149), zone.expire(150)), (0, 1));
}

#[test]
fn record_with_a_shorter_ttl_expires_sooner() {
    let mut zone = three(nginx_config());
    zone.write(Key(1), Content::Value(v(4)), at(13, 1), 10);
    assert_eq!((zone.expire(22), zone.expire(23)), (0, 1));
    assert_eq!((zone.expire(110), zone.expire(111)), (0, 1));
}

#[test]
fn merge_drops_an_expired_record() {
    let mut zone = Zone::new(nginx_config());
    let record = value(1, 1, at(10, 2));
    assert_eq!(zone.merge(record, 110), MergeResult::Expired);
    assert_eq!(zone.merge(record, 109), MergeResult::Inserted);
}

#[test]
fn newer_record_that_has_expired_leaves_the_older_one() {
    let mut zone = Zone::new(nginx_config());
    let older = value(1, 1, at(10, 1));
    let newer = Record {
        ttl: 5,
        ..value(1, 2, at(20, 2))
    };
    zone.merge(older, 10);
    assert_eq!(zone.merge(newer, 25), MergeResult::Expired);
    assert_eq!(zone.get(Key(1), 25), Some(&older));
    assert!(matches!(
        zone.merge(newer, 24),
        MergeResult::Replaced { .. }
    ));
}

#[test]
fn record_with_the_largest_ttl_never_expires() {
    let mut zone = Zone::new(nginx_config());
    zone.write(Key(1), Content::Value(v(1)), at(10, 1), u64::MAX);
    assert_eq!(zone.expire(u64::MAX - 1), 0);
}

#[test]
fn cursor_stays_valid_when_its_key_is_removed() {
    let mut zone = three(nginx_config());
    let first = zone.iter().next().map(|record| record.key);
    zone.delete(Key(1), at(20, 1));
    zone.delete(Key(2), at(20, 1));
    assert_eq!(to_strings(zone.records_after(first)), ["k3=v3 12@n1 +100"]);
}

/// Digest of all live records.
fn full_digest(zone: &Zone, now: u64) -> u64 {
    zone.range_digest(None, Key(u32::MAX), now)
}

fn ends(zone: &Zone, after: Option<Key>, per: usize) -> Vec<u32> {
    let ranges = zone.range_digests(after, per, 0);
    ranges.map(|range| range.upto.0).collect()
}

#[test]
fn last_range_ends_at_the_largest_key() {
    let zone = three(nginx_config());
    assert_eq!(ends(&zone, None, 1), [1, 2, u32::MAX]);
    assert_eq!(ends(&zone, None, 2), [2, u32::MAX]);
    assert_eq!(ends(&zone, None, 3), [u32::MAX]);
    assert_eq!(ends(&zone, Some(Key(1)), 1), [2, u32::MAX]);
}

#[test]
fn empty_rest_of_a_zone_is_one_range() {
    let zone = three(nginx_config());
    let rest = RangeDigest {
        upto: Key(u32::MAX),
        digest: 0,
    };
    for after in [3, u32::MAX - 1] {
        let ranges = zone.range_digests(Some(Key(after)), 2, 0);
        assert_eq!(ranges.collect::<Vec<_>>(), [rest]);
    }
    assert_eq!(zone.range_digests(Some(Key(u32::MAX)), 2, 0).next(), None);
}

#[test]
fn last_range_contains_the_largest_key() {
    let mut zone = three(nginx_config());
    zone.delete(Key(2), at(20, 1));
    write(&mut zone, u32::MAX, 4, 20);
    assert_eq!(ends(&zone, None, 1), [1, 3, u32::MAX]);
    assert_ne!(zone.range_digest(Some(Key(3)), Key(u32::MAX), 20), 0);
}

#[test]
fn range_digests_locate_a_difference() {
    let mine = three(nginx_config());
    let mut theirs = mine.clone();
    write(&mut theirs, 2, 9, 20);
    let mut after = None;
    let mut differ = Vec::new();
    for range in mine.range_digests(None, 1, 20) {
        if theirs.range_digest(after, range.upto, 20) != range.digest {
            differ.extend(to_strings(theirs.records_in(after, range.upto)));
        }
        after = Some(range.upto);
    }
    assert_eq!(differ, ["k2=v9 20@n1 +100"]);
}

#[test]
fn digest_distinguishes_tombstone_from_empty_value() {
    let sum = |content| {
        let mut zone = Zone::new(nginx_config());
        let deleted = tombstone(1, at(10, 1));
        zone.merge(Record { content, ..deleted }, 10);
        full_digest(&zone, 10)
    };
    let empty = Value { name: 0, bytes: 0 };
    assert_ne!(sum(Content::Tombstone), sum(Content::Value(empty)));
}

#[test]
fn digest_ignores_expired_records() {
    let mut zone = three(nginx_config());
    assert_ne!(full_digest(&zone, 109), full_digest(&zone, 110));
    let before = full_digest(&zone, 110);
    assert_eq!(zone.expire(110), 1);
    assert_eq!(full_digest(&zone, 110), before);
    assert_eq!(full_digest(&zone, 112), 0);
}

#[test]
fn zone_remembers_the_keys_of_its_last_mutations() {
    let mut zone = Zone::new(ZoneConfig {
        capacity: 1_000,
        ..nginx_config()
    });
    for total in 1..=600_u32 {
        zone.merge(value(total - 1, 1, at(1, 1)), 0);
        for count in [0, 1, 255, 256, 257] {
            let Some(since) = total.checked_sub(count) else {
                continue;
            };
            let found = zone.mutated_since(since.into()).map(Vec::from_iter);
            let expected = (count <= 256).then(|| (since..total).map(Key).collect());
            assert_eq!(found, expected);
        }
        assert!(zone.mutated_since(u64::from(total) + 1).is_none());
    }
}
