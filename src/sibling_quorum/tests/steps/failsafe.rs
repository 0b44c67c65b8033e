//! Failsafe mode: a primary whose lease has expired.

use super::*;

const REJECTION: &str = "note lease expired, epoch 1
    send c1 past flush: g0 not_primary 1: no primary known in epoch 1";

fn options(failsafe: bool) -> Options {
    Options {
        failsafe,
        ..Options::default()
    }
}

/// `m1` with three backups and an expired lease, which these backups have just confirmed.
fn confirmed_without_lease(failsafe: bool, backups: &[u32]) -> TestNode<Server> {
    let mut primary = serving_with(3, options(failsafe));
    primary.advance(LEASE);
    for backup in backups {
        primary.receive(m(*backup), confirmed(1, 1, 0));
    }
    primary
}

/// Brings the entry at this position to the disks of the primary and two backups. Returns the last step.
fn accept(primary: &mut TestNode<Server>, seq: u64) -> StepOutput {
    primary.flushed(seq);
    primary.receive(m(2), confirmed(1, seq, 0));
    primary.receive(m(3), confirmed(1, seq, 0))
}

#[test]
fn primary_without_lease_accepts_updates_while_all_backups_confirm() {
    let mut primary = confirmed_without_lease(true, &[2, 3, 4]);
    primary.receive(c(1), request(1, put(7, 9)));
    accept(&mut primary, 2).assert_effects("send c1 past flush: g0 response 1: written @2");
}

#[test]
fn primary_without_lease_rejects_requests_if_one_backup_is_silent() {
    let mut primary = confirmed_without_lease(true, &[2, 3]);
    let step = primary.receive(c(1), request(1, put(7, 9)));
    step.assert_effects(REJECTION);
}

#[test]
fn confirmations_replace_no_lease_without_the_option() {
    let mut primary = confirmed_without_lease(false, &[2, 3, 4]);
    let step = primary.receive(c(1), request(1, get(7)));
    step.assert_effects(REJECTION);
}

#[test]
fn read_without_lease_waits_for_an_entry_behind_it() {
    let mut primary = confirmed_without_lease(true, &[2, 3, 4]);
    primary.receive(c(2), request(1, get(7)));
    primary.receive(c(1), request(1, get(7)));
    primary.receive(c(1), retry(1, get(7)));
    assert_eq!(primary.log(), [1, 1, 1], "one no-op entry for each read");
    accept(&mut primary, 2).assert_effects("send c2 past flush: g0 response 1: found nothing @0");
    accept(&mut primary, 3).assert_effects("send c1 past flush: g0 response 1: found nothing @0");
}

#[test]
fn read_under_a_lease_logs_nothing() {
    let mut primary = serving_with(3, options(true));
    let step = primary.receive(c(1), request(1, get(7)));
    step.assert_effects("send c1 past flush: g0 response 1: found nothing @0");
}

#[test]
fn fenced_backup_deposes_a_primary_without_lease() {
    let mut primary = confirmed_without_lease(true, &[2, 3, 4]);
    primary.receive(c(1), request(1, get(7)));
    primary.receive(m(4), Payload::StaleEpoch(Epoch(2)));
    assert_eq!(primary.role(), "backup");
    accept(&mut primary, 2).assert_effects("");
}

#[test]
fn primary_that_never_had_a_lease_serves_reads_while_all_backups_confirm() {
    let mut primary = new_primary_with(3, 1, &[], options(true));
    primary.receive(m(4), confirmed(1, 0, 0));
    accept(&mut primary, 1);
    primary.receive(c(1), request(1, get(7)));
    accept(&mut primary, 2).assert_effects("send c1 past flush: g0 response 1: found nothing @0");
}
