//! Primary: updates, confirmations and replication.

use super::*;

#[test]
fn primary_flushes_its_epoch_before_it_replicates() {
    let mut primary = node(m(1), 4, &[]);
    primary.receive(l(1), promote(1, 3)).assert_effects(
        "note becomes primary, epoch 1
         write g0 promised 1, last led 1
         write g0 1: no-op
         flush
         arm Heartbeat(GroupId(0)) within 1s
         send l1: g0 heartbeat epoch 1, renew the lease",
    );
    primary
        .receive(c(1), request(1, put(7, 70)))
        .assert_effects(
            "write g0 2: c1/1 put k7=v70
         flush",
        );
    primary.flushed(EPOCH_FLUSH).assert_effects(
        "send m2 past flush: g0 replicate epoch 1, after 0@0: no-op; c1/1 put k7=v70, accepted 0
         arm Resend(GroupId(0), m2) within 200ms
         send m3 past flush: g0 replicate epoch 1, after 0@0: no-op; c1/1 put k7=v70, accepted 0
         arm Resend(GroupId(0), m3) within 200ms
         send m4 past flush: g0 replicate epoch 1, after 0@0: no-op; c1/1 put k7=v70, accepted 0
         arm Resend(GroupId(0), m4) within 200ms",
    );
}

#[test]
fn update_is_accepted_when_a_quorum_and_the_primary_have_flushed_it() {
    let mut primary = serving(3);
    primary
        .receive(c(1), request(1, put(7, 70)))
        .assert_effects(
            "write g0 2: c1/1 put k7=v70
         flush
         send m2 past flush: g0 replicate epoch 1, after 1@1: c1/1 put k7=v70, accepted 1
         send m3 past flush: g0 replicate epoch 1, after 1@1: c1/1 put k7=v70, accepted 1
         send m4 past flush: g0 replicate epoch 1, after 1@1: c1/1 put k7=v70, accepted 1",
        );
    primary.receive(m(2), confirmed(1, 2, 1)).assert_effects("");
    primary.flushed(2).assert_effects("");
    primary
        .receive(m(3), confirmed(1, 2, 1))
        .assert_effects("send c1 past flush: g0 response 1: written @2");
    primary.receive(m(4), confirmed(1, 2, 1)).assert_effects("");
}

#[test]
fn update_is_not_accepted_before_the_primary_has_flushed_it() {
    let mut primary = serving(3);
    primary.receive(c(1), request(1, put(7, 70)));
    (2..=4).for_each(|backup| {
        primary
            .receive(m(backup), confirmed(1, 2, 1))
            .assert_effects("")
    });
    primary
        .flushed(2)
        .assert_effects("send c1 past flush: g0 response 1: written @2");
}

#[test]
fn primary_is_not_counted_in_the_quorum() {
    // 51 % of two backups are both.
    let mut primary = serving(2);
    primary.receive(c(1), request(1, put(7, 70)));
    primary.flushed(2).assert_effects("");
    primary.receive(m(2), confirmed(1, 2, 1)).assert_effects("");
    primary
        .receive(m(3), confirmed(1, 2, 1))
        .assert_effects("send c1 past flush: g0 response 1: written @2");
}

#[test]
fn primary_without_backups_accepts_after_its_own_flush() {
    let mut primary = new_primary(0, 1, &[]);
    primary
        .flushed(EPOCH_FLUSH)
        .assert_effects("note serves, epoch 1");
    primary
        .receive(c(1), request(1, put(7, 70)))
        .assert_effects(
            "write g0 2: c1/1 put k7=v70
         flush",
        );
    primary
        .flushed(2)
        .assert_effects("send c1 past flush: g0 response 1: written @2");
}

/// Number of backups that must confirm before an update is accepted.
fn needed(backups: u32) -> u32 {
    let mut primary = serving(backups);
    primary.receive(c(1), request(1, put(7, 70)));
    primary.flushed(2);
    let mut oks = 0;
    while primary.accepted() < 2 {
        oks += 1;
        primary.receive(m(oks + 1), confirmed(1, 2, 1));
    }
    oks
}

#[test]
fn quorum_is_more_than_half_of_the_backups() {
    let needed: Vec<u32> = (1..=7).map(needed).collect();
    assert_eq!(needed, [1, 2, 2, 3, 3, 4, 4]);
}

#[test]
fn confirmations_of_non_members_do_not_count() {
    let mut primary = node_with(m(1), 4, with_backups(2), &[]);
    primary.receive(l(1), promote(1, 2));
    primary.flushed(EPOCH_FLUSH);
    primary.receive(m(2), confirmed(1, 1, 0)).assert_effects("");
    primary.receive(m(4), confirmed(1, 1, 0)).assert_effects("");
    primary.receive(l(1), confirmed(1, 1, 0)).assert_effects("");
    assert_eq!(primary.accepted(), 0);
}

#[test]
fn confirmation_of_the_current_epoch_counts() {
    let mut primary = new_primary(1, 3, &[1]);
    primary.flushed(EPOCH_FLUSH);
    primary.receive(m(2), confirmed(3, 2, 0));
    assert_eq!(primary.accepted(), 2);
}

#[test]
fn confirmation_of_an_older_epoch_does_not_count() {
    let mut primary = new_primary(1, 3, &[1]);
    primary.flushed(EPOCH_FLUSH);
    primary.receive(m(2), confirmed(2, 2, 0)).assert_effects("");
    assert_eq!(primary.accepted(), 0);
}

#[test]
fn entries_of_older_epochs_are_accepted_with_the_noop_entry() {
    let mut primary = new_primary(1, 2, &[1, 1]);
    primary.flushed(EPOCH_FLUSH);
    primary
        .receive(m(2), confirmed(2, 2, 0))
        .assert_effects("send m2 past flush: g0 replicate epoch 2, after 2@1: no-op, accepted 0");
    assert_eq!(primary.accepted(), 0);
    primary
        .receive(m(2), confirmed(2, 3, 0))
        .assert_effects("note serves, epoch 2");
    assert_eq!(primary.accepted(), 3);
}

#[test]
fn confirmation_beyond_the_log_counts_up_to_its_end() {
    let mut primary = new_primary(1, 1, &[]);
    primary.flushed(EPOCH_FLUSH);
    primary.receive(m(2), confirmed(1, 9, 0));
    assert_eq!(primary.accepted(), 1);
}

#[test]
fn primary_probes_at_the_hint_of_a_backup() {
    let mut primary = new_primary(1, 3, &[1, 1, 2]);
    primary.flushed(EPOCH_FLUSH).assert_effects(
        "send m2 past flush: g0 replicate epoch 3, after 3@2: no-op, accepted 0
         arm Resend(GroupId(0), m2) within 200ms",
    );
    primary
        .receive(m(2), missing_entries(3, 3, at(2, 1)))
        .assert_effects(
            "send m2 past flush: g0 replicate epoch 3, after 2@1: no-op; no-op, accepted 0",
        );
    // A delayed rejection.
    primary
        .receive(m(2), missing_entries(3, 3, at(1, 1)))
        .assert_effects("");
    primary
        .receive(m(2), confirmed(3, 4, 0))
        .assert_effects("note serves, epoch 3");
    // A rejection of a position that is confirmed.
    primary
        .receive(m(2), missing_entries(3, 4, at(1, 1)))
        .assert_effects("send m2: g0 check_copy");
}

#[test]
fn unconfirmed_entries_are_resent_with_a_growing_delay() {
    let mut primary = serving(1);
    primary.receive(c(1), request(1, put(7, 70)));
    let again = Timer::Resend(GROUP, m(2));
    primary
        .fire(again)
        .assert_effects("arm Resend(GroupId(0), m2) within 200ms");
    primary.fire(again).assert_effects(
        "send m2 past flush: g0 replicate epoch 1, after 1@1: c1/1 put k7=v70, accepted 1
         arm Resend(GroupId(0), m2) within 400ms",
    );
    primary.receive(m(2), confirmed(1, 2, 1));
    primary.fire(again).assert_effects("");
}

#[test]
fn full_window_delays_entries_until_a_confirmation() {
    let window = Options {
        window: 2,
        ..Options::default()
    };
    let mut primary = serving_with(1, window);
    let sent = |primary: &mut TestNode<Server>, user, key| {
        let output = primary.receive(c(user), request(1, put(key, 70)));
        output.messages().count()
    };
    assert_eq!(sent(&mut primary, 1, 1), 1);
    assert_eq!(sent(&mut primary, 2, 2), 1);
    assert_eq!(sent(&mut primary, 3, 3), 0);
    assert_eq!(sent(&mut primary, 4, 4), 0);
    primary.receive(m(2), confirmed(1, 2, 1)).assert_effects(
        "send m2 past flush: g0 replicate epoch 1, after 3@1: c3/1 put k3=v70; c4/1 put k4=v70, accepted 1",
    );
}

#[test]
fn backup_with_the_same_hash_counts() {
    let mut primary = with_accepted_update();
    let hash = primary.replica().machine.hash();
    let payload = confirmed_by(1, 2, 2, hash, CopyId::default());
    primary.receive(m(2), payload).assert_effects("");
}

#[test]
fn backup_with_another_hash_gets_a_state_transfer_and_does_not_count() {
    let mut primary = with_accepted_update();
    primary.receive(c(1), request(2, put(7, 71)));
    primary.flushed(3);
    let hash = primary.replica().machine.hash();
    let payload = confirmed_by(1, 3, 2, hash + 1, CopyId::default());
    primary.receive(m(2), payload).assert_effects(
        "note replica diverged: m2
         note state transfer to m2
         send m2: g0 state_transfer 0: 1 resource as of 2",
    );
    assert_eq!(primary.accepted(), 2);
}

#[test]
fn retry_of_an_executed_update_gets_the_same_response() {
    let mut primary = with_accepted_update();
    primary.receive(c(1), retry(1, put(7, 70))).assert_effects(
        "note answers a retry of c1/1
         send c1 past flush: g0 response 1: written @2",
    );
}

#[test]
fn retry_of_a_logged_update_is_not_logged_again() {
    let mut primary = serving(1);
    primary.receive(c(1), request(1, put(7, 70)));
    primary
        .receive(c(1), retry(1, put(7, 70)))
        .assert_effects("");
    primary.flushed(2);
    primary
        .receive(m(2), confirmed(1, 2, 1))
        .assert_effects("send c1 past flush: g0 response 1: written @2");
}

#[test]
fn update_older_than_the_last_one_of_its_client_is_not_executed() {
    let mut primary = serving(1);
    primary.receive(c(1), request(2, put(7, 71)));
    primary.flushed(2);
    primary.receive(m(2), confirmed(1, 2, 1));
    primary
        .receive(c(1), request(1, put(7, 70)))
        .assert_effects("note answers a retry of c1/1");
}

#[test]
fn new_primary_responds_only_to_the_newest_inherited_update_of_a_client() {
    let record = Record::Entries {
        group: GROUP,
        first: Seq(1),
        entries: Entries::from([update(1, 1, put(7, 70)), update(1, 2, put(8, 80))]),
    };
    let mut primary = node(m(1), 2, &[record]);
    primary.receive(l(1), promote(2, 1));
    primary.flushed(EPOCH_FLUSH);
    primary.receive(m(2), confirmed(2, 3, 0)).assert_effects(
        "send c1 past flush: g0 response 2: written @2
         note serves, epoch 2",
    );
}

#[test]
fn new_primary_recognises_updates_of_its_predecessor() {
    let entries = Entries::from([update(1, 1, put(7, 70))]);
    let record = Record::Entries {
        group: GROUP,
        first: Seq(1),
        entries,
    };
    let mut primary = node(m(1), 2, &[record]);
    primary.receive(l(1), promote(2, 1));
    primary.flushed(EPOCH_FLUSH);
    primary
        .receive(c(1), retry(1, put(7, 70)))
        .assert_effects("");
    primary.receive(m(2), confirmed(2, 2, 0)).assert_effects(
        "send c1 past flush: g0 response 1: written @1
         note serves, epoch 2",
    );
    primary.receive(c(1), retry(1, put(7, 70))).assert_effects(
        "note answers a retry of c1/1
         send c1 past flush: g0 response 1: written @1",
    );
}

#[test]
fn primary_ignores_a_request_to_compact() {
    let mut primary = serving(3);
    assert_eq!(primary.accepted(), 1);
    primary
        .receive(m(2), Payload::Compact(Seq(1)))
        .assert_effects("");
}
