use netsplit::{Damage, Now, Outbox, Process};

use super::master::{LEASE_OF_D1, lease_result};
use super::*;
use crate::log::{CHEAP_SNAPSHOT_BYTES, Record};
use crate::master_lease::MasterLease;
use crate::store::State;

const FIRST: Change = Change::NewMaster { timeline: 0 };

fn connect(number: u32) -> Change {
    Change::Connect {
        connection: connection(C1, number),
        server: process(S1),
        notified: 0,
    }
}

#[test]
fn replica_reports_its_position_behind_the_flush() {
    let mut replica = boot(D2, |_| {});
    replica
        .deliver(D1, log_entries(0, &[entry(1, FIRST)]))
        .assert_effects(
            "write 1:1 new master, timeline 0
             flush
             send d1: replica_position 1:1",
        );
}

#[test]
fn replica_asks_once_for_missing_entries() {
    let mut replica = boot(D2, |_| {});
    replica.deliver(D1, log_entries(0, &[entry(1, FIRST)]));
    let third = log_entries(2, &[entry(3, connect(2))]);
    replica
        .deliver(D1, third.clone())
        .assert_effects("send d1: replica_position 1:1, wants more");
    replica.deliver(D1, third).assert_effects("");
    let both = [entry(2, connect(1)), entry(3, connect(2))];
    replica.deliver(D1, log_entries(1, &both)).assert_effects(
        "write 1:2 connect c1.0/1#1 to s1.0
         write 1:3 connect c1.0/1#2 to s1.0
         flush
         send d1: replica_position 1:3",
    );
    replica
        .deliver(D1, log_entries(0, &[entry(1, FIRST)]))
        .assert_effects("send d1: replica_position 1:3");
}

#[test]
fn replica_replaces_entries_that_its_master_does_not_have() {
    let mut replica = boot(D2, |_| {});
    let both = [entry(1, FIRST), entry(2, connect(1))];
    replica.deliver(D1, log_entries(0, &both));
    let full_state = |epoch, index| Message::FullState {
        to: Incarnation(0),
        position: LogPosition { epoch, index },
        state: Arc::new(State::default()),
    };
    // An older state is ignored.
    replica.deliver(D1, full_state(1, 1)).assert_effects("");
    replica.deliver(D1, full_state(2, 2)).assert_effects(
        "note rolls back from 1:2
         rewrite with 2 records
         flush
         send d1: replica_position 2:2",
    );
}

#[test]
fn replica_without_its_disk_takes_entries_only_from_the_present_master_and_for_itself() {
    let config = Arc::new(config(|_| {}));
    let (now, me) = (Now::default(), Incarnation(1));
    let mut replica = TestNode {
        process: Server::boot(&config, D2, me, now, &[], &mut Outbox::new()),
        now,
        out: Outbox::new(),
    };
    let for_earlier_incarnation = log_entries(0, &[entry(1, FIRST)]);
    let mut message = for_earlier_incarnation.clone();
    if let Message::LogEntries { to, .. } = &mut message {
        *to = me;
    }
    replica.deliver(D1, message.clone()).assert_effects("");
    let own = MasterLease {
        master: Some(D2),
        ..LEASE_OF_D1
    };
    lease_result(&mut replica, 1, own);
    replica.deliver(D1, message.clone()).assert_effects("");
    lease_result(&mut replica, 2, LEASE_OF_D1);
    replica
        .deliver(D1, for_earlier_incarnation)
        .assert_effects("");
    replica.deliver(D1, message).assert_effects(
        "write 1:1 new master, timeline 0
         rewrite with 2 records
         flush
         send d1: replica_position 1:1",
    );
}

#[test]
fn large_snapshot_waits_until_it_halves_the_disk() {
    let execute = |bytes: usize| Change::Execute {
        client: C1,
        after: 0,
        ops: [ClientOp::Post(
            ROOM,
            Value {
                name: 7,
                bytes: bytes as u32,
            },
        )]
        .into(),
    };
    let closed = |count| Change::Disconnect(vec![connection(C1, 9); count].into());
    let compacts = |changes: Vec<Change>| {
        let mut replica = boot(D2, |options| options.database.compact = 1);
        let entries: Vec<_> = (1..)
            .zip(changes)
            .map(|(index, it)| entry(index, it))
            .collect();
        let output = replica.deliver(D1, log_entries(0, &entries));
        output.to_string().contains("note compacts log")
    };
    assert!(compacts(vec![connect(1), execute(CHEAP_SNAPSHOT_BYTES)]));
    assert!(!compacts(vec![
        connect(1),
        execute(CHEAP_SNAPSHOT_BYTES + 1)
    ]));
    // The entries have 97 bytes beside the post, and 20 for each closed connection.
    let count = CHEAP_SNAPSHOT_BYTES / 20 + 1;
    let garbage = 97 + 20 * count;
    assert!(compacts(vec![connect(1), execute(garbage), closed(count)]));
    assert!(!compacts(vec![
        connect(1),
        execute(garbage + 1),
        closed(count)
    ]));
}

#[test]
fn backup_store_stops_if_it_has_lost_its_promises() {
    let boot = |disk: &[Result<Record, Damage>]| {
        let (_, output) = TestNode::<Server>::boot_among(config(|_| {}), B1, disk);
        output.to_string()
    };
    assert_eq!(boot(&[]), "");
    assert_eq!(boot(&[Err(Damage::Torn)]), "note finds a torn tail\n");
    let corrupt = boot(&[Err(Damage::Rotten)]);
    assert!(corrupt.contains("note corrupt record\nstop: "), "{corrupt}");
}
