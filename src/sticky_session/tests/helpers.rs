//! Unit tests of routing, timeouts, the client's queue, the replica's status and delivery windows.

use std::collections::BTreeMap;

use netsplit::{Incarnation, NodeId, Span, Time};

use super::{position, post, value};
use crate::client_queue::ClientQueue;
use crate::delivery_window::DeliveryWindow;
use crate::ids::LogPosition;
use crate::options::{Database, Options};
use crate::replica_status::ReplicaStatus;
use crate::routing::{by_address, least_loaded, mix};

fn server(number: u32) -> NodeId {
    NodeId::new('s', number)
}

fn at(millis: u64) -> Time {
    Time::ZERO + Span::millis(millis)
}

#[test]
fn routing_spreads_addresses_evenly_and_moves_only_those_of_a_removed_server() {
    let servers: Vec<NodeId> = (1..=10).map(server).collect();
    let all = |servers: &[NodeId]| -> Vec<NodeId> {
        let of = |address| by_address(address, servers.iter().copied()).unwrap();
        (0..10_000).map(of).collect()
    };
    let before = all(&servers);
    let mut shares: BTreeMap<NodeId, u32> = BTreeMap::new();
    before
        .iter()
        .for_each(|server| *shares.entry(*server).or_default() += 1);
    assert!(
        shares.values().all(|share| (900..1_100).contains(share)),
        "{shares:?}"
    );
    let after = all(&servers[..9]);
    let moved = before
        .iter()
        .zip(&after)
        .filter(|(before, after)| before != after);
    assert!(moved.clone().all(|(before, _)| *before == server(10)));
    assert_eq!(moved.count() as u32, shares[&server(10)]);
}

#[test]
fn routing_chooses_the_server_with_the_fewest_clients() {
    let servers = [(server(1), 3), (server(2), 1), (server(3), 1)];
    assert_eq!(least_loaded(servers), Some(server(2)));
    assert_eq!(least_loaded([]), None);
}

/// The first number that `SplitMix64` draws from seed 0. Load balancers of different releases must agree on the server of an
/// address.
#[test]
fn mix_is_the_published_finisher_of_splitmix64() {
    assert_eq!(mix(0x9e37_79b9_7f4a_7c15), 0xe220_a839_7b1d_cdaf);
}

#[test]
fn drift_limit_lets_a_slow_master_stop_before_a_fast_replica_takes_over() {
    let mut options = Options::default();
    // 9 s * 1.1 = 11 s * 0.9
    options.database.leader_lease = Span::secs(9);
    options.database.lock_ttl = Span::secs(11);
    assert_eq!(options.drift_ppm(), 100_000);
}

#[test]
fn recovery_time_grows_with_each_timeout() {
    let recovery = |change: fn(&mut Options)| {
        let mut options = Options::default();
        change(&mut options);
        options.recovery()
    };
    let usual = recovery(|_| {});
    assert!(recovery(|options| options.heartbeat.every = Span::secs(60)) > usual);
    assert!(recovery(|options| options.client.resend_max = Span::secs(60)) > usual);
    assert!(recovery(|options| options.database.replica_timeout = Span::secs(60)) > usual);
    assert!(recovery(|options| options.database.max_lag = Span::secs(60)) > usual);
    assert!(recovery(|options| options.database.lock_ttl = Span::secs(60)) > usual);
}

#[test]
fn client_queue_returns_lost_posts_once_and_keeps_the_numbers_of_pending_ones() {
    let mut queue = ClientQueue::new(Span::secs(10));
    (1..=5).for_each(|name| queue.push(post(name), at(0)));
    queue.ack(4, at(0));
    assert_eq!(queue.reconcile(2, at(10)), [value(3), value(4)]);
    assert_eq!((queue.done(), queue.unacked(9)), (2, (4, [post(5)].into())));
    assert_eq!(queue.reconcile(2, at(20)), []);
    assert_eq!(queue.take_lost(), [value(3), value(4)]);
    assert_eq!(queue.take_lost(), []);
}

#[test]
fn client_queue_finds_a_lost_post_again_in_an_older_copy() {
    for (done, expected) in [(2, 2), (3, 1), (4, 0), (5, 2)] {
        let mut queue = ClientQueue::new(Span::secs(10));
        (1..=5).for_each(|name| queue.push(post(name), at(0)));
        queue.ack(4, at(0));
        queue.reconcile(2, at(1));
        // Only the timeline that has lost the third and the fourth post has executed the fifth one.
        queue.reconcile(done, at(2));
        assert_eq!(queue.take_lost().len(), expected, "{done}");
    }
}

#[test]
fn client_queue_takes_executed_posts_for_acknowledged_when_it_reconciles() {
    let mut queue = ClientQueue::new(Span::secs(10));
    (1..=3).for_each(|name| queue.push(post(name), at(0)));
    assert_eq!(queue.reconcile(2, at(0)), []);
    assert!(!queue.is_pending(post(2)) && queue.is_pending(post(3)));
}

#[test]
fn client_queue_forgets_a_post_that_was_acknowledged_long_before_a_later_one_was_queued() {
    for (queued, lost) in [(10_000, 2), (10_001, 1)] {
        let mut queue = ClientQueue::new(Span::secs(10));
        queue.push(post(1), at(0));
        queue.ack(1, at(0));
        queue.push(post(2), at(queued));
        // The time of the second acknowledgement does not matter.
        queue.ack(2, at(90_000));
        assert_eq!(queue.reconcile(0, at(90_000)).len(), lost);
    }
}

/// A replica that has one entry of two. Replies wait for it from the first entry on.
fn behind() -> ReplicaStatus {
    let mut replica = ReplicaStatus::default();
    replica.sync_from = Some(position(0));
    replica.on_append(position(1), at(0));
    replica.on_append(position(2), at(100));
    replica.on_report(Incarnation(0), position(1), at(200));
    replica
}

/// Options with which a restore can replace a master.
fn with_restore() -> Database {
    Database {
        restore: true,
        synchronous_commit: false,
        backup: Span::secs(5),
        ..Database::default()
    }
}

#[test]
fn new_master_holds_replies_until_inherited_entries_have_a_second_copy() {
    let mut alone = ReplicaStatus::default();
    alone.inherited = position(7);
    alone.on_append(position(8), at(0));
    assert!(alone.may_reply(position(8), at(0), &Database::default()));
    for (copied, replies) in [(6, false), (7, true)] {
        let (mut backed_up, mut replicated) = (alone.clone(), alone.clone());
        backed_up.on_backup(position(copied));
        replicated.on_report(Incarnation(0), position(copied), at(0));
        for status in [backed_up, replicated] {
            assert_eq!(
                status.may_reply(position(8), at(0), &with_restore()),
                replies
            );
        }
    }
}

#[test]
fn entry_without_backup_keeps_its_age_when_the_replica_loses_it() {
    let mut replica = ReplicaStatus::default();
    replica.on_append(position(1), at(0));
    replica.on_report(Incarnation(0), position(1), at(1));
    replica.on_report(Incarnation(1), position(0), at(9_000));
    assert!(replica.may_reply(position(1), at(10_000), &with_restore()));
    assert!(!replica.may_reply(position(1), at(10_001), &with_restore()));
}

#[test]
fn synchronous_commit_holds_replies_until_the_replica_has_the_entry() {
    let (replica, options) = (behind(), Database::default());
    assert!(replica.may_reply(position(1), at(200), &options));
    assert!(!replica.may_reply(position(2), at(200), &options));
}

#[test]
fn asynchronous_commit_holds_replies_while_the_replica_lacks_an_old_entry() {
    let options = Database {
        synchronous_commit: false,
        max_lag: Span::secs(3),
        ..Database::default()
    };
    let replica = behind();
    assert!(replica.may_reply(position(2), at(3_100), &options));
    assert!(!replica.may_reply(position(2), at(3_101), &options));
}

#[test]
fn replica_status_ignores_reports_of_an_earlier_incarnation() {
    let mut replica = behind();
    replica.on_report(Incarnation(1), LogPosition::default(), at(300));
    replica.on_report(Incarnation(0), position(2), at(400));
    assert_eq!(replica.position, LogPosition::default());
    assert!(!replica.is_complete());
}

#[test]
fn replica_that_has_lost_its_log_falls_behind_though_nothing_is_appended() {
    let (mut replica, options) = (behind(), Database::default());
    replica.on_report(Incarnation(0), position(2), at(300));
    let most = 1_000 + (options.max_lag + options.replica_silence()).as_nanos() / 1_000_000;
    for now in [1_000, most] {
        replica.on_report(Incarnation(1), LogPosition::default(), at(now));
    }
    assert!(replica.keeps_up(at(most), &options));
    assert!(!replica.keeps_up(at(most + 1), &options));
    replica.on_report(Incarnation(1), position(2), at(most + 1));
    assert!(replica.keeps_up(at(most + 1), &options));
}

#[test]
fn replica_is_complete_when_it_has_the_entries_from_before_replies_waited_for_it() {
    let mut replica = behind();
    replica.sync_from = Some(position(2));
    assert!(!replica.is_complete());
    replica.on_report(Incarnation(0), position(2), at(300));
    assert!(replica.is_complete());
}

#[test]
fn later_notifications_do_not_delay_retransmission() {
    let longest = Span::secs(1);
    let mut window = DeliveryWindow::new(3, at(0), Span::millis(100));
    window.send(4, at(10));
    window.send(5, at(90));
    assert!(!window.is_due(at(109), longest));
    assert!(window.is_due(at(110), longest));
}

#[test]
fn acknowledgement_restarts_the_retransmission_timeout() {
    let (longest, wait) = (Span::secs(1), Span::millis(100));
    let mut window = DeliveryWindow::new(3, at(0), wait);
    window.send(5, at(10));
    assert!(window.ack(4, at(90), wait));
    assert!(!window.is_due(at(189), longest));
    assert!(window.is_due(at(190), longest));
}

#[test]
fn replica_keeps_up_until_it_lacks_an_entry_for_too_long() {
    let options = Database::default();
    let last = at(100) + options.max_lag + options.replica_timeout;
    for (now, keeps_up) in [(last, true), (last + Span::nanos(1), false)] {
        let mut replica = behind();
        replica.on_report(Incarnation(0), position(1), now);
        assert_eq!(replica.keeps_up(now, &options), keeps_up);
    }
}

#[test]
fn replica_may_be_silent_for_longer_than_the_interval_of_its_reports() {
    let silence = |millis| {
        let mut options = Options::default().database;
        options.replica_timeout = Span::millis(millis);
        options.replica_silence()
    };
    assert_eq!(silence(1_000), Span::secs(2));
    assert_eq!(silence(1_001), Span::millis(1_001));
}

#[test]
fn replica_keeps_up_only_if_it_gets_the_entry_that_it_lacked_when_replies_began_to_wait() {
    let options = Database::default();
    let last = at(20) + options.max_lag + options.replica_timeout;
    for (now, keeps_up) in [(last, true), (last + Span::nanos(1), false)] {
        let mut replica = ReplicaStatus::default();
        replica.on_report(Incarnation(0), position(1), at(0));
        replica.resync(position(2), at(0), &options);
        replica.on_report(Incarnation(0), position(2), at(10));
        replica.on_append(position(3), at(10));
        replica.resync(position(3), at(20), &options);
        assert_eq!(replica.sync_from, Some(position(3)));
        replica.on_report(Incarnation(0), position(2), now);
        assert_eq!(replica.keeps_up(now, &options), keeps_up);
    }
}
