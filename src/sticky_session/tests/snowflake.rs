//! Tests of unique ids: the source's format, its bugs, and arbitrary clocks.

use std::collections::BTreeSet;

use netsplit::{Incarnation, NodeId, Span, Time};
use proptest::prelude::*;

use crate::ids::ProcessId;
use crate::snowflake::{END, Generator, Id, PER_MILLISECOND, WORKER_IDS, WorkerIdLease};
use crate::worker_ids::WorkerIds;

#[test]
fn id_has_42_bits_of_time_10_of_the_worker_id_and_12_of_the_sequence_number() {
    for (millisecond, worker_id, sequence, id) in [
        (0, 0, 0, 0),
        (1, 1, 1, 4_198_401),
        (279_929_600_000, 784, 5, 1_174_109_841_001_611_269),
        (END - 1, WORKER_IDS - 1, PER_MILLISECOND - 1, u64::MAX),
    ] {
        let made = Id::new(millisecond, worker_id, sequence);
        assert_eq!(made, Id(id));
        let parts = (made.millisecond(), made.worker_id(), made.sequence());
        assert_eq!(parts, (millisecond, worker_id, sequence));
    }
    assert_eq!(Id::new(1 << 41, 0, 0).0 as i64, i64::MIN);
}

#[test]
fn id_panics_if_a_part_does_not_fit() {
    for (millisecond, worker_id, sequence) in
        [(END, 0, 0), (0, WORKER_IDS, 0), (0, 0, PER_MILLISECOND)]
    {
        let made = std::panic::catch_unwind(|| Id::new(millisecond, worker_id, sequence));
        assert!(made.is_err(), "{millisecond} {worker_id} {sequence}");
    }
}

fn lease(from: u64, until: u64) -> WorkerIdLease {
    WorkerIdLease {
        worker_id: 7,
        from,
        until,
    }
}

#[test]
fn generator_goes_on_behind_its_ids_when_a_worker_id_comes_back() {
    let own = lease(500, 1_000);
    let mut ids = Generator::new(own);
    let first = ids.make(100).unwrap();
    ids.extend(WorkerIdLease {
        worker_id: 8,
        ..own
    });
    ids.extend(own);
    assert!(ids.make(100).unwrap() > first);
}

#[test]
fn generator_moves_to_the_next_millisecond_after_4096_ids() {
    let mut ids = Generator::new(lease(0, 1_000));
    let made: Vec<Id> = (0..5_000).map(|_| ids.make(100).unwrap()).collect();
    let of = |millisecond| {
        made.iter()
            .filter(|id| id.millisecond() == millisecond)
            .count()
    };
    assert_eq!((of(100), of(101)), (4_096, 904));
    assert!(made.is_sorted_by(|a, b| a < b));
}

#[test]
fn generator_makes_growing_ids_without_waiting_when_the_clock_steps_back() {
    let mut ids = Generator::new(lease(0, 10_000));
    let made: Vec<Id> = [5_000, 4_995, 0, 5_000, 5_001]
        .map(|clock| ids.make(clock).unwrap())
        .into();
    let milliseconds: Vec<u64> = made.iter().map(|id| id.millisecond()).collect();
    assert_eq!(milliseconds, [5_000, 5_000, 5_000, 5_000, 5_001]);
    assert!(made.is_sorted_by(|a, b| a < b));
}

#[test]
fn generator_uses_the_last_millisecond_of_its_lease_and_stops() {
    let mut ids = Generator::new(lease(10, 11));
    // A clock behind the end of the lease is ignored.
    assert!((0..PER_MILLISECOND).all(|_| ids.make(99).is_some()));
    assert_eq!(ids.make(10), None);
    ids.extend(lease(10, 12));
    assert_eq!(ids.make(10), Some(Id::new(11, 7, 0)));
}

fn process(server: u32, incarnation: u32) -> ProcessId {
    ProcessId {
        node: NodeId::new('s', server),
        incarnation: Incarnation(incarnation),
    }
}

const LASTS: Span = Span::secs(30);

#[test]
fn master_leases_a_worker_id_to_another_server_after_twice_the_lease_behind_its_milliseconds() {
    let mut worker_ids = WorkerIds::new(100, Time::ZERO);
    let mut ask = |server, at, until| {
        let at = Time::ZERO + Span::secs(at);
        worker_ids.lease((process(server, 0), None), (at, LASTS), 1, (0, until))
    };
    let only = |from, until| {
        Some(WorkerIdLease {
            worker_id: 0,
            from,
            until,
        })
    };
    assert_eq!(ask(1, 0, 500), only(100, 500));
    assert_eq!(ask(2, 59, 600), None);
    assert_eq!(ask(2, 60, 600), only(500, 600));
}

#[test]
fn new_master_leases_worker_ids_only_to_their_holders_at_first() {
    let opens = Time::ZERO + LASTS * 2;
    let mut worker_ids = WorkerIds::new(100, opens);
    let mut ask = |server, named, now| {
        let lease = worker_ids.lease(
            (process(server, 0), named),
            (now, LASTS),
            WORKER_IDS,
            (0, 500),
        );
        lease.map(|lease| lease.worker_id)
    };
    assert_eq!(ask(1, Some(4), Time::ZERO), Some(4));
    assert_eq!(ask(2, None, Time::ZERO), None);
    assert_eq!(ask(6, None, opens), Some(5));
}

/// Leases one of two worker ids when the clock shows this millisecond. Returns it with its range.
fn lease_at(
    table: &mut WorkerIds,
    server: (ProcessId, Option<u16>),
    clock: u64,
) -> Option<(u16, u64, u64)> {
    let lease = table.lease(server, (Time::ZERO, LASTS), 2, (clock, END))?;
    Some((lease.worker_id, lease.from, lease.until))
}

#[test]
fn renewed_lease_keeps_its_start_and_covers_twice_its_time_from_the_clock() {
    let (mut table, server) = (WorkerIds::new(100, Time::ZERO), process(1, 0));
    assert_eq!(table.end(), 100);
    assert_eq!(
        lease_at(&mut table, (server, None), 0),
        Some((0, 100, 60_100))
    );
    assert_eq!(
        lease_at(&mut table, (server, Some(0)), 7_000),
        Some((0, 100, 67_000))
    );
    assert_eq!(table.end(), 67_000);
}

#[test]
fn worker_id_of_a_running_lease_goes_only_to_a_later_incarnation_of_its_holder() {
    let mut table = WorkerIds::new(0, Time::ZERO);
    let mut ask = |server, named| lease_at(&mut table, (server, named), 0);
    assert_eq!(ask(process(1, 0), None), Some((0, 0, 60_000)));
    assert_eq!(ask(process(2, 0), Some(0)), Some((1, 0, 60_000)));
    assert_eq!(ask(process(1, 1), None), Some((0, 60_000, 120_000)));
    assert_eq!(ask(process(1, 0), Some(0)), None);
}

proptest! {
    /// With any clocks, restarts and changes of holders, ids are unique, and those with one worker id grow.
    #[test]
    fn ids_are_unique_with_any_clocks(
        steps in prop::collection::vec((1..4_u32, 0..400_u64, 0..8_u8), 1..200),
    ) {
        let mut worker_ids = WorkerIds::new(0, Time::ZERO);
        let mut now = Time::ZERO;
        let mut servers: Vec<(u32, Option<(Generator, Time)>)> = vec![(0, None); 4];
        let mut made = BTreeSet::new();
        let mut last = [None; 2];
        for (server, clock, action) in steps {
            now += Span::secs(7);
            let (incarnation, ids) = &mut servers[server as usize];
            if action == 0 {
                (*incarnation, *ids) = (*incarnation + 1, None);
            }
            if ids.as_ref().is_some_and(|(_, until)| *until <= now) {
                *ids = None;
            }
            let named = ids.as_ref().map(|(ids, _)| ids.worker_id());
            let server = (process(server, *incarnation), named);
            if action < 4
                && let Some(lease) = worker_ids.lease(server, (now, LASTS), 2, (clock, clock + 60))
            {
                match ids {
                    Some((ids, until)) => {
                        ids.extend(lease);
                        *until = now + LASTS;
                    }
                    None => *ids = Some((Generator::new(lease), now + LASTS)),
                }
            }
            if let Some((ids, _)) = ids && let Some(id) = ids.make(clock) {
                prop_assert!(made.insert(id));
                let last = &mut last[usize::from(id.worker_id())];
                prop_assert!(last.is_none_or(|last| last < id));
                *last = Some(id);
            }
        }
    }
}
