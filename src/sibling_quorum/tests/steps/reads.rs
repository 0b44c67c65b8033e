//! Reads and subscriptions at the primary, under its lease, and reads at backups.

use super::*;

fn near(key: u32) -> Request {
    Request::Near(Key(key))
}

#[test]
fn read_waits_for_the_lease() {
    let mut primary = new_primary(1, 1, &[]);
    primary.flushed(EPOCH_FLUSH);
    primary.receive(m(2), confirmed(1, 1, 0));
    primary.receive(c(1), request(1, get(7))).assert_effects("");
    primary
        .receive(l(1), lease_renewed(1, 1))
        .assert_effects("send c1 past flush: g0 response 1: found nothing @0");
}

#[test]
fn read_waits_for_the_noop_entry() {
    let mut primary = new_primary(1, 1, &[]);
    primary.flushed(EPOCH_FLUSH);
    primary.receive(l(1), lease_renewed(1, 1));
    primary.receive(c(1), request(1, get(7))).assert_effects("");
    primary.receive(m(2), confirmed(1, 1, 0)).assert_effects(
        "note serves, epoch 1
         send c1 past flush: g0 response 1: found nothing @0",
    );
}

#[test]
fn lease_begins_with_its_request() {
    let mut primary = new_primary(1, 1, &[]);
    primary.flushed(EPOCH_FLUSH);
    primary.receive(m(2), confirmed(1, 1, 0));
    primary
        .advance(Span::secs(1))
        .receive(l(1), lease_renewed(1, 1));
    primary
        .set_time(LEASE)
        .receive(c(1), request(1, get(7)))
        .assert_effects(
            "note lease expired, epoch 1
         send c1 past flush: g0 not_primary 1: no primary known in epoch 1",
        );
}

#[test]
fn pending_read_is_not_served_under_an_expired_renewal() {
    let mut primary = new_primary(1, 1, &[]);
    primary.flushed(EPOCH_FLUSH);
    primary.receive(m(2), confirmed(1, 1, 0));
    primary.receive(c(1), request(1, get(7))).assert_effects("");
    primary
        .set_time(LEASE)
        .receive(l(1), lease_renewed(1, 1))
        .assert_effects("");
}

#[test]
fn pending_read_is_not_served_if_the_lease_expires_before_the_noop_entry() {
    let mut primary = new_primary(1, 1, &[]);
    primary.flushed(EPOCH_FLUSH);
    primary.receive(l(1), lease_renewed(1, 1));
    primary.receive(c(1), request(1, get(7))).assert_effects("");
    primary
        .set_time(LEASE)
        .receive(m(2), confirmed(1, 1, 0))
        .assert_effects("note serves, epoch 1");
}

#[test]
fn primary_serves_just_before_its_lease_expires() {
    let mut primary = serving(1);
    let instant = Span::nanos(1);
    primary.set_time(LEASE - instant);
    primary
        .receive(c(1), request(1, get(7)))
        .assert_effects("send c1 past flush: g0 response 1: found nothing @0");
    primary
        .receive(c(1), request(2, put(7, 70)))
        .assert_effects(
            "write g0 2: c1/2 put k7=v70
         flush
         send m2 past flush: g0 replicate epoch 1, after 1@1: c1/2 put k7=v70, accepted 1",
        );
}

#[test]
fn primary_rejects_requests_when_its_lease_expires() {
    let mut primary = serving(1);
    primary.set_time(LEASE);
    primary.receive(c(1), request(1, get(7))).assert_effects(
        "note lease expired, epoch 1
         send c1 past flush: g0 not_primary 1: no primary known in epoch 1",
    );
    primary
        .receive(c(1), request(2, put(7, 70)))
        .assert_effects(
            "note lease expired, epoch 1
         send c1 past flush: g0 not_primary 2: no primary known in epoch 1",
        );
}

#[test]
fn only_the_last_requested_renewal_extends_the_lease() {
    let mut primary = serving(1);
    primary
        .advance(Span::secs(1))
        .fire(Timer::Heartbeat(GROUP))
        .assert_effects(
            "arm Heartbeat(GroupId(0)) within 1s
         send l1: g0 heartbeat epoch 1, renew the lease
         send m2 past flush: g0 replicate epoch 1, after 1@1: nothing, accepted 1",
        );
    primary.receive(l(1), lease_renewed(1, 1));
    primary
        .set_time(LEASE)
        .receive(c(1), request(1, get(7)))
        .assert_effects(
            "note lease expired, epoch 1
         send c1 past flush: g0 not_primary 1: no primary known in epoch 1",
        );
    primary.receive(l(1), lease_renewed(1, 2));
    primary
        .receive(c(1), request(1, get(7)))
        .assert_effects("send c1 past flush: g0 response 1: found nothing @0");
}

#[test]
fn subscriber_is_notified_of_the_next_accepted_update() {
    let mut primary = serving(1);
    primary
        .receive(c(2), request_with_token(1, 1, Request::Watch(Key(7))))
        .assert_effects("");
    primary.receive(c(1), request(1, put(8, 80)));
    primary.receive(c(1), request(2, put(7, 70)));
    primary.flushed(3);
    primary
        .receive(m(2), confirmed(1, 2, 1))
        .assert_effects("send c1 past flush: g0 response 1: written @2");
    primary.receive(m(2), confirmed(1, 3, 1)).assert_effects(
        "send c1 past flush: g0 response 2: written @3
         send c2 past flush: g0 response 1: found v70 @3",
    );
}

#[test]
fn late_watch_does_not_replace_a_newer_one() {
    let mut primary = serving(1);
    for number in [2, 1] {
        primary.receive(c(2), request_with_token(1, number, Request::Watch(Key(7))));
    }
    primary.receive(c(1), request(1, put(7, 70)));
    primary.flushed(2);
    primary.receive(m(2), confirmed(1, 2, 1)).assert_effects(
        "send c1 past flush: g0 response 1: written @2
         send c2 past flush: g0 response 2: found v70 @2",
    );
}

#[test]
fn subscriber_gets_an_unseen_update_at_once() {
    let mut primary = with_accepted_update();
    let watch = Request::Watch(Key(7));
    primary
        .receive(c(2), request_with_token(1, 1, watch))
        .assert_effects("send c2 past flush: g0 response 1: found v70 @2");
    primary
        .receive(c(3), request_with_token(2, 1, watch))
        .assert_effects("");
}

/// `m2` with two updates in its log, of which the first is accepted.
fn backup() -> TestNode<Server> {
    let mut backup = node(m(2), 4, &[]);
    let entries = [update(1, 1, put(7, 70)), update(1, 2, put(7, 71))];
    backup.receive(m(1), replicating(1, at(0, 0), &entries, 1));
    assert_eq!(backup.accepted(), 1);
    backup
}

#[test]
fn backup_reads_accepted_entries_only() {
    backup()
        .receive(c(1), request(1, near(7)))
        .assert_effects("send c1 past flush: g0 response 1: found v70 @1");
}

#[test]
fn backup_serves_a_read_token_at_its_accepted_position() {
    let payload = request_with_token(1, 1, near(7));
    backup()
        .receive(c(1), payload)
        .assert_effects("send c1 past flush: g0 response 1: found v70 @1");
}

#[test]
fn backup_rejects_a_read_token_beyond_its_accepted_position() {
    let payload = request_with_token(2, 1, near(7));
    backup().receive(c(1), payload).assert_effects(
        "note read too new: c1
         send c1 past flush: g0 stale_replica 1",
    );
}

#[test]
fn primary_checks_the_read_token_too() {
    let mut primary = serving(1);
    primary
        .receive(c(1), request_with_token(1, 1, near(7)))
        .assert_effects("send c1 past flush: g0 response 1: found nothing @0");
    primary
        .receive(c(1), request_with_token(2, 1, near(7)))
        .assert_effects("send c1 past flush: g0 stale_replica 1");
}

#[test]
fn unrecorded_backup_serves_no_reads() {
    let mut backup = backup();
    let payload = Payload::Replicate {
        epoch: Epoch(1),
        prev: at(2, 1),
        entries: Entries::default(),
        accepted: Seq(2),
        is_voter: false,
    };
    backup.receive(m(1), payload);
    backup.receive(c(1), request(1, near(7))).assert_effects(
        "note read too new: c1
         send c1 past flush: g0 stale_replica 1",
    );
}

#[test]
fn restarted_backup_serves_no_reads_before_a_message_of_its_primary() {
    let mut backup = node(m(2), 4, &[logged(1, &[1])]);
    backup.receive(c(1), request(1, near(7))).assert_effects(
        "note read too new: c1
         send c1 past flush: g0 stale_replica 1",
    );
}

#[test]
fn backup_redirects_other_requests_to_its_primary() {
    let mut backup = backup();
    backup.receive(c(1), request(1, put(7, 70))).assert_effects(
        "note redirects c1
         send c1 past flush: g0 not_primary 1: m1 is the primary of epoch 1",
    );
    backup.receive(c(1), request(2, get(7))).assert_effects(
        "note redirects c1
         send c1 past flush: g0 not_primary 2: m1 is the primary of epoch 1",
    );
}

#[test]
fn non_member_redirects_without_a_primary() {
    let mut non_member = non_member();
    non_member.receive(c(1), request(1, get(7))).assert_effects(
        "note redirects c1
         send c1 past flush: g0 not_primary 1: no primary known in epoch 0",
    );
    non_member
        .receive(c(1), request(2, near(7)))
        .assert_effects(
            "note read too new: c1
         send c1 past flush: g0 stale_replica 2",
        );
}
