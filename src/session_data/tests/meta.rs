//! Unit tests of meta servers; in most of them there is only one.

use netsplit::{Effect, SortedMap, Span};
use netsplit_common::register::{self, Ballot, RegisterState, Version};

use super::super::lock::Lock;
use super::super::message::{Heartbeat, Timer};
use super::super::meta::{LeaderTerm, Meta};
use super::*;

fn meta(server: &TestNode<Server>) -> &Meta {
    match &server.process {
        Server::Meta(meta) => meta,
        _ => panic!("not a meta server"),
    }
}

fn leader_term(server: &TestNode<Server>) -> &LeaderTerm {
    meta(server).leader_term.as_ref().expect("it is the leader")
}

/// Renews the lock, with all flushes completed.
fn renew_lock(server: &mut TestNode<Server>) {
    let output = server.fire(Timer::Elect);
    complete_flushes(server, output);
}

fn complete_flushes(server: &mut TestNode<Server>, mut output: StepOutput<SessionData>) {
    while let Some(flush) = output.effects().iter().find_map(|effect| match effect {
        Effect::Flush(flush) => Some(flush.0),
        _ => None,
    }) {
        output = server.flushed(flush);
    }
}

/// Meta server that has just become the leader and is still warming up.
fn new_leader() -> TestNode<Server> {
    let mut server = boot(M1, |_| {});
    for _ in 0..9 {
        if meta(&server).leader_term.is_none() {
            renew_lock(&mut server);
        }
    }
    assert_eq!(leader_term(&server).term, 1);
    server
}

/// Heartbeat of a process that knows no table yet.
fn heartbeat_of(process: ProcessId) -> Heartbeat {
    Heartbeat {
        process,
        table: Epoch::default(),
        server_list: Epoch::default(),
        known: None,
        migrating: 0,
        is_stopping: false,
        is_answered: true,
    }
}

/// Delivers a heartbeat.
fn deliver_heartbeat(
    server: &mut TestNode<Server>,
    process: ProcessId,
    known: Option<SlotTable>,
) -> StepOutput<SessionData> {
    let heartbeat = Heartbeat {
        known: known.map(Arc::new),
        ..heartbeat_of(process)
    };
    server.deliver(process.node, Message::Heartbeat(heartbeat))
}

/// Delivers a heartbeat and returns the response.
fn heartbeat_response(
    server: &mut TestNode<Server>,
    process: ProcessId,
    known: Option<SlotTable>,
) -> Message {
    deliver_heartbeat(server, process, known).answer()
}

/// Advances the time in steps of a second, with heartbeats of these processes and renewals of the lock.
fn run_for(server: &mut TestNode<Server>, seconds: u64, alive: &[ProcessId]) {
    for _ in 0..seconds {
        server.advance(Span::secs(1));
        renew_lock(server);
        for process in alive {
            heartbeat_response(server, *process, None);
        }
        server.fire(Timer::Rebalance);
    }
}

/// Leader of the slot and its epoch in the current slot table.
fn leader(server: &TestNode<Server>) -> Option<(NodeId, Epoch)> {
    let slot = leader_term(server).table.slot(SLOT)?;
    Some((slot.leader?, slot.leader_epoch))
}

#[test]
fn new_meta_leader_warms_up_before_it_assigns_slots() {
    let mut server = new_leader();
    let all = [process(S1, 0), process(D1, 0)];
    run_for(&mut server, 29, &all);
    let response = heartbeat_response(&mut server, process(D1, 0), None);
    let nothing = Message::HeartbeatAck {
        to: Incarnation(0),
        term: 1,
        table: None,
        server_list: None,
    };
    assert_eq!((response, leader(&server)), (nothing, None));
    run_for(&mut server, 1, &all);
    assert_eq!(leader(&server).map(|(leader, _)| leader), Some(D1));
    let response = heartbeat_response(&mut server, process(S1, 0), None);
    let Message::HeartbeatAck {
        table: Some(_),
        server_list: Some(server_list),
        ..
    } = response
    else {
        panic!("{response}");
    };
    assert!(server_list.lists(process(S1, 0)) && server_list.data.contains_key(&D1));
}

#[test]
fn slots_stay_until_newest_slot_table_has_arrived() {
    let mut server = new_leader();
    run_for(&mut server, 30, &[]);
    // The first heartbeat after a long silence names the table only.
    let known = Epoch { term: 0, count: 7 };
    let heartbeat = |table| Heartbeat {
        table: known,
        known: table,
        ..heartbeat_of(process(D2, 0))
    };
    server.deliver(D2, Message::Heartbeat(heartbeat(None)));
    server.fire(Timer::Rebalance);
    assert_eq!(leader(&server), None);
    let slot = SlotAssignment {
        leader: Some(D2),
        leader_epoch: known,
        followers: vec![],
    };
    let table = SlotTable {
        epoch: known,
        server_list: known,
        slots: vec![slot],
    };
    server.deliver(D2, Message::Heartbeat(heartbeat(Some(Arc::new(table)))));
    server.fire(Timer::Rebalance);
    assert_eq!(leader(&server).map(|(leader, _)| leader), Some(D2));
}

#[test]
fn recovered_slot_table_gets_new_leader_epochs() {
    let mut server = new_leader();
    let known = SlotTable {
        epoch: Epoch { term: 0, count: 7 },
        server_list: Epoch { term: 0, count: 1 },
        slots: vec![SlotAssignment {
            leader: Some(D2),
            leader_epoch: Epoch { term: 0, count: 5 },
            followers: vec![D1],
        }],
    };
    heartbeat_response(&mut server, process(D2, 0), Some(known));
    run_for(&mut server, 30, &[process(D1, 0), process(D2, 0)]);
    let (leader, leader_epoch) = leader(&server).expect("the slot has a leader");
    assert_eq!((leader, leader_epoch.term), (D2, 1));
}

#[test]
fn silent_data_server_is_evicted_and_replaced() {
    let mut server = new_leader();
    run_for(&mut server, 30, &[process(D1, 0), process(D2, 0)]);
    let (first, before) = leader(&server).expect("the slot has a leader");
    let other = if first == D1 { D2 } else { D1 };
    run_for(&mut server, 20, &[process(other, 0)]);
    assert_eq!(leader(&server), Some((first, before)));
    run_for(&mut server, 1, &[process(other, 0)]);
    let (second, after) = leader(&server).expect("the slot has a leader");
    assert!(second == other && after > before);
    assert!(!leader_term(&server).server_list.data.contains_key(&first));
}

#[test]
fn data_server_that_receives_nothing_is_evicted() {
    let mut server = new_leader();
    run_for(&mut server, 30, &[process(D1, 0), process(D2, 0)]);
    let deaf = Heartbeat {
        is_answered: false,
        ..heartbeat_of(process(D1, 0))
    };
    for _ in 0..21 {
        server.deliver(D1, Message::Heartbeat(deaf.clone()));
        run_for(&mut server, 1, &[process(D2, 0)]);
    }
    server.deliver(D1, Message::Heartbeat(deaf));
    let listed = &leader_term(&server).server_list.data;
    assert!(!listed.contains_key(&D1) && listed.contains_key(&D2));
}

#[test]
fn restarted_session_server_is_listed_at_once() {
    let mut server = new_leader();
    run_for(&mut server, 30, &[process(S1, 0)]);
    let before = leader_term(&server).server_list.epoch;
    heartbeat_response(&mut server, process(S1, 1), None);
    let server_list = &leader_term(&server).server_list;
    assert!(server_list.lists(process(S1, 1)) && server_list.epoch > before);
    deliver_heartbeat(&mut server, process(S1, 0), None).assert_effects("");
    assert!(
        leader_term(&server).server_list.lists(process(S1, 1)),
        "a delayed heartbeat changes nothing"
    );
}

#[test]
fn leader_lease_lasts_ten_seconds() {
    let mut server = new_leader();
    server.advance(Span::secs(9));
    let response = heartbeat_response(&mut server, process(S1, 0), None);
    assert!(
        matches!(response, Message::HeartbeatAck { .. }),
        "{response}"
    );
    server.advance(Span::secs(1));
    let response = heartbeat_response(&mut server, process(S1, 0), None);
    assert!(matches!(response, Message::Leader(_)), "{response}");
}

#[test]
fn meta_server_does_not_read_lock_that_another_renews() {
    const M2: NodeId = NodeId::new('m', 2);
    let mut config = super::config(|_| {});
    config.servers.extend([M2, NodeId::new('m', 3)]);
    let mut server = TestNode::<Server>::boot_among(config, M1, &[]).0;
    let ballot = |count| Ballot {
        count,
        node: M2,
        life: Incarnation(0),
    };
    let held = |renewals: u32| {
        let value = Lock {
            holder: Some(process(M2, 0)),
            term: 1,
            renewals,
        };
        Arc::new(RegisterState {
            version: Version(1 + u64::from(renewals)),
            value,
            latest: SortedMap::new(),
        })
    };
    let renew = |server: &mut TestNode<Server>, renewals: u32| {
        let ballot = ballot(2 * u64::from(renewals) + 1);
        let held = held(renewals);
        let accept = register::Message::Accept { ballot, held };
        let output = server.deliver(M2, Message::Lock(accept));
        complete_flushes(server, output);
    };
    let reads_lock = |server: &mut TestNode<Server>| {
        let output = server.fire(Timer::Elect);
        let reads_lock = !to(&output, M2).is_empty();
        complete_flushes(server, output);
        reads_lock
    };

    renew(&mut server, 0);
    assert!(reads_lock(&mut server), "the holder of the lock is unknown");
    let promise = register::Message::Promise {
        ballot: Ballot {
            count: 2,
            node: M1,
            life: Incarnation(0),
        },
        accepted: ballot(1),
        held: held(0),
    };
    server.deliver(M2, Message::Lock(promise));
    for renewals in 1..=20 {
        server.advance(Span::secs(1));
        renew(&mut server, renewals);
        assert!(!reads_lock(&mut server), "renewed {renewals} times");
    }
    server.advance(Span::secs(9));
    assert!(!reads_lock(&mut server));
    server.advance(Span::secs(1));
    assert!(reads_lock(&mut server), "the lock was not renewed in time");
}

#[test]
fn slots_of_stopping_data_server_are_given_away_at_once() {
    let mut server = new_leader();
    let both = [process(D1, 0), process(D2, 0)];
    run_for(&mut server, 31, &both);
    let (first, before) = leader(&server).expect("the slot has a leader");
    let heartbeat = |is_stopping| {
        Message::Heartbeat(Heartbeat {
            is_stopping,
            ..heartbeat_of(process(first, 0))
        })
    };
    server.deliver(first, heartbeat(true));
    // An older heartbeat that arrives later changes nothing.
    server.deliver(first, heartbeat(false));
    server.fire(Timer::Rebalance);
    let (second, after) = leader(&server).expect("the slot has a leader");
    assert!(second != first && after > before);
    let slot = leader_term(&server).table.slot(SLOT).unwrap();
    assert!(slot.followers.is_empty());
    // After its restart it is listed again.
    run_for(&mut server, 1, &[process(first, 1), process(second, 0)]);
    assert!(leader_term(&server).server_list.data.contains_key(&first));
}

#[test]
fn search_for_the_leader_leaves_a_circle_of_hints() {
    let [m2, m3] = [2, 3].map(|number| NodeId::new('m', number));
    let mut config = super::config(|_| {});
    config.servers.extend([m2, m3]);
    let mut session = TestNode::<Server>::boot_among(config, S1, &[]).0;
    let mut asked = m2;
    for expected in [M1, m2, M1, m3] {
        let hint = if asked == M1 { m2 } else { M1 };
        session.deliver(asked, Message::Leader(Some(hint)));
        let output = session.fire(Timer::Heartbeat);
        asked = output.messages().next().expect("a heartbeat").0;
        assert_eq!(asked, expected);
    }
}
