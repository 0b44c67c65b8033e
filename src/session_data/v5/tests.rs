//! Unit tests of single servers of version 5.

use std::sync::Arc;

use netsplit::kv::{Key, Value};
use netsplit::outbox::Effect;
use netsplit::process::{CloseReason, Config};
use netsplit::test_node::{StepOutput, TestNode};
use netsplit::{Incarnation, NodeId, SortedMap, Span, StreamId, StreamIds};

use super::super::SessionData;
use super::super::ids::{CallId, Epoch, ProcessId, RegisterId, SlotId, Stamp, Version};
use super::super::message::{ClientRequest, Message, SlotAddress, Timer};
use super::super::options::{Generation, Options};
use super::super::server::Server;
use super::super::slot_table::ServerList;
use super::data::V5Data;
use super::message::{Answer, Operation, Publisher, ServiceCopy, Unpublish, V5Message, V5Timer};
use super::store::Store;

const SERVICE: Key = Key(1);
const C1: NodeId = NodeId::client(1);
const S1: NodeId = NodeId::new('s', 1);
const D1: NodeId = NodeId::new('d', 1);
const D2: NodeId = NodeId::new('d', 2);
const M1: NodeId = NodeId::new('m', 1);
const PROCESS: ProcessId = ProcessId {
    node: S1,
    incarnation: Incarnation(0),
};

fn value(name: u64) -> Value {
    Value { name, bytes: 8 }
}

fn id() -> RegisterId {
    RegisterId {
        service: SERVICE,
        client: C1,
        incarnation: Incarnation(0),
    }
}

/// First connection of the client to the session server.
fn connection() -> StreamId {
    StreamIds::new(C1).open(S1)
}

/// First connection of the session server to the data server.
fn from_session() -> StreamId {
    StreamIds::new(S1).open(D1)
}

fn publisher(version: u64, time: u64) -> Publisher {
    Publisher {
        id: id(),
        value: value(version),
        stamp: Stamp {
            version,
            connection: 0,
            time,
        },
        connection: connection(),
    }
}

fn unpublish(time: u64) -> Unpublish {
    Unpublish {
        id: id(),
        time,
        connection: connection(),
    }
}

fn boot(me: NodeId, data: &[NodeId]) -> TestNode<Server> {
    boot_with(Options::of(Generation::V5), me, data)
}

fn boot_with(mut options: Options, me: NodeId, data: &[NodeId]) -> TestNode<Server> {
    let servers = [S1, M1].into_iter().chain(data.iter().copied());
    options.ring.virtual_nodes = 16;
    let config: Config<SessionData> = Config {
        servers: servers.collect(),
        options,
    };
    TestNode::<Server>::boot_among(config, me, &[]).0
}

/// Heartbeat response with a list of data servers.
fn list(count: u32, data: &[NodeId]) -> Message {
    let epoch = Epoch { term: 1, count };
    let sessions = SortedMap::from([(S1, Incarnation(0))]);
    let data = data.iter().map(|node| (*node, Incarnation(0))).collect();
    Message::HeartbeatAck {
        to: Incarnation(0),
        term: 1,
        table: None,
        server_list: Some(Arc::new(ServerList {
            epoch,
            sessions,
            data,
        })),
    }
}

fn message(message: V5Message) -> Message {
    Message::V5(message)
}

fn messages(output: &StepOutput<SessionData>) -> Vec<(NodeId, V5Message)> {
    let messages = output.messages().filter_map(|(to, message)| match message {
        Message::V5(message) => Some((to, message.clone())),
        _ => None,
    });
    messages.collect()
}

/// The only data server on the list, which accepts renewals.
fn data() -> TestNode<Server> {
    let mut data = boot(D1, &[D1]);
    data.deliver(M1, list(1, &[D1]));
    data.fire(Timer::V5(V5Timer::Enable));
    data
}

/// Sends a write, which must be acknowledged, and applies it.
fn apply(data: &mut TestNode<Server>, request: V5Message) {
    let responses = messages(&data.deliver(S1, message(request)));
    assert!(matches!(
        responses[..],
        [(S1, V5Message::Answer(_, Answer::Done))]
    ));
    data.fire(Timer::V5(V5Timer::Merge));
}

/// Registers the client with this version at this time.
fn publish(data: &mut TestNode<Server>, version: u64, time: u64) {
    let publisher = publisher(version, time);
    apply(data, V5Message::Publish(CallId(1), PROCESS, publisher));
}

/// Ends the client's registration at this time.
fn withdraw(data: &mut TestNode<Server>, time: u64) {
    apply(
        data,
        V5Message::Unpublish(CallId(2), PROCESS, unpublish(time)),
    );
}

/// Reports that the client's connection was closed at this time, and applies that.
fn disconnect(data: &mut TestNode<Server>, time: u64) {
    let client_off = V5Message::ClientOff {
        call: CallId(2),
        connection: connection(),
        time,
    };
    data.deliver(S1, message(client_off));
    data.fire(Timer::V5(V5Timer::ClientOff(connection())));
    data.fire(Timer::V5(V5Timer::Merge));
}

fn data_server(data: &TestNode<Server>) -> &V5Data {
    match &data.process {
        Server::V5Data(data) => data,
        _ => panic!("not a data server"),
    }
}

/// Version of the client's registration that the data server holds.
fn holds(data: &TestNode<Server>) -> Option<u64> {
    let datum = data_server(data).store.get(SERVICE)?;
    datum.publishers.get(&id()).map(|one| one.stamp.version)
}

/// Session server that is connected to one data server and has one registration.
fn session() -> (TestNode<Server>, CallId) {
    session_with(Options::of(Generation::V5))
}

fn session_with(options: Options) -> (TestNode<Server>, CallId) {
    let mut session = boot_with(options, S1, &[D1]);
    session.deliver(M1, list(1, &[D1]));
    session.open_stream(from_session(), 65_536);
    session.open_stream(connection(), 65_536);
    let sent = messages(&register(&mut session, 1));
    let [(D1, V5Message::Publish(call, ..))] = &sent[..] else {
        panic!("expected a write to the owner, found {sent:?}");
    };
    (session, *call)
}

fn register(session: &mut TestNode<Server>, version: u64) -> StepOutput<SessionData> {
    let requests = Arc::new([ClientRequest::Publish(SERVICE, version, value(version))]);
    let register = Message::Register {
        connection: connection(),
        incarnation: Incarnation(0),
        requests,
    };
    session.deliver(C1, register)
}

/// Retry timer that was set, and its delay.
fn retry_timer(output: &StepOutput<SessionData>) -> Option<(Timer, Span)> {
    output.effects().iter().find_map(|effect| match effect {
        Effect::Arm(timer, within) if matches!(timer, Timer::Retry(_)) => {
            Some((*timer, within.min))
        }
        _ => None,
    })
}

#[test]
fn data_server_applies_acknowledged_write_after_half_a_second() {
    let mut data = data();
    let publish = V5Message::Publish(CallId(1), PROCESS, publisher(1, 5));
    data.deliver(S1, message(publish)).assert_effects(
        "arm V5(Merge) within 500ms
         send s1: answer 1 done",
    );
    assert_eq!(holds(&data), None);
    data.fire(Timer::V5(V5Timer::Merge));
    assert_eq!(holds(&data), Some(1));
}

#[test]
fn delayed_registration_undoes_withdrawal() {
    let mut data = data();
    publish(&mut data, 1, 5);
    withdraw(&mut data, 6);
    assert_eq!(holds(&data), None);
    publish(&mut data, 1, 5);
    assert_eq!(holds(&data), Some(1));
}

#[test]
fn latest_of_merged_changes_wins() {
    let mut data = data();
    data.deliver(
        S1,
        message(V5Message::Unpublish(CallId(2), PROCESS, unpublish(6))),
    );
    publish(&mut data, 1, 5);
    assert_eq!(holds(&data), None);
}

#[test]
fn data_server_ignores_lower_client_version() {
    let mut data = data();
    publish(&mut data, 2, 5);
    publish(&mut data, 1, 9);
    assert_eq!(holds(&data), Some(2));
}

#[test]
fn client_off_with_older_time_is_ignored() {
    for (off, stays) in [(5, Some(1)), (6, None)] {
        let mut data = data();
        publish(&mut data, 1, 5);
        disconnect(&mut data, off);
        assert_eq!(holds(&data), stays, "connection closed at {off}");
    }
}

#[test]
fn repetition_by_former_session_server_is_removed_with_its_connection() {
    let mut data = data();
    let mut opener = StreamIds::new(C1);
    opener.open(S1);
    let moved = Publisher {
        connection: opener.open(NodeId::new('s', 2)),
        ..publisher(1, 9)
    };
    apply(&mut data, V5Message::Publish(CallId(1), PROCESS, moved));
    publish(&mut data, 1, 5);
    disconnect(&mut data, 10);
    assert_eq!(holds(&data), None);
}

#[test]
fn copy_applies_changes_since_its_version() {
    let mut data = data();
    publish(&mut data, 1, 5);
    let first = data_server(&data).store.version(SERVICE);
    let mut copy = Store::default();
    let (version, whole) = data_server(&data)
        .store
        .since(SERVICE, copy.version(SERVICE));
    assert!(copy.copy(SERVICE, copy.version(SERVICE), (version, &whole)));
    data.advance(Span::secs(1));
    withdraw(&mut data, 6);
    let (version, changes) = data_server(&data).store.since(SERVICE, first);
    assert_eq!(
        changes,
        ServiceCopy::Changes([Operation::Remove(id())].into())
    );
    assert!(copy.copy(SERVICE, first, (version, &changes)));
    assert!(copy.is_empty());
    assert!(!copy.copy(SERVICE, first, (version, &changes)));
    // After half a minute and another change, the log does not reach back that far.
    data.advance(Span::secs(31));
    publish(&mut data, 2, 7);
    let (_, since) = data_server(&data).store.since(SERVICE, first);
    assert!(matches!(since, ServiceCopy::Whole(_)));
}

/// Version that a data server gives when its clock is an hour ahead.
fn version_of_fast_clock() -> Version {
    let mut data = data();
    data.advance(Span::secs(3_600));
    publish(&mut data, 1, 5);
    data_server(&data).store.version(SERVICE)
}

/// Data server that has copied a service in this version from its former owner.
fn copied(version: Version) -> TestNode<Server> {
    let mut data = data();
    let newer = V5Message::Newer(CallId(7), Arc::new([(SERVICE, version)]));
    let sent = messages(&data.deliver(D2, message(newer)));
    let [(D2, V5Message::Pull(call, ..))] = sent[..] else {
        panic!("expected a request for the service, found {sent:?}");
    };
    let copy = ServiceCopy::Whole(Arc::default());
    data.deliver(D2, message(V5Message::Pulled(call, version, copy)));
    data
}

#[test]
fn change_gets_higher_version_than_copy_from_faster_clock() {
    let copied_version = version_of_fast_clock();
    let mut data = copied(copied_version);
    publish(&mut data, 1, 5);
    assert!(data_server(&data).store.version(SERVICE) > copied_version);
}

#[test]
fn scan_with_newer_version_advances_the_served_one() {
    let mut data = data();
    publish(&mut data, 1, 5);
    let served = data_server(&data).store.version(SERVICE);
    let mut scan = |known: Version| {
        let scan = Message::Scan {
            call: CallId(2),
            address: SlotAddress {
                table: Epoch::default(),
                slot: SlotId(0),
                leader_epoch: Epoch::default(),
            },
            known: Arc::new([(SERVICE, known)]),
        };
        let output = data.deliver(S1, scan);
        let Some((S1, Message::Scanned(_, Ok(changed)))) = output.messages().next() else {
            panic!("expected versions");
        };
        changed.versions.first().map(|(_, version)| *version)
    };
    assert_eq!(scan(served), None);
    let shown = version_of_fast_clock();
    assert!(scan(shown) > Some(shown));
}

#[test]
fn registrations_of_disconnected_session_expire_unless_it_reconnects() {
    for reconnects in [false, true] {
        let mut data = data();
        data.open_stream(from_session(), 65_536);
        data.deliver_on(from_session(), Message::Hello(PROCESS));
        publish(&mut data, 1, 5);
        data.close_stream(from_session(), CloseReason::Reset);
        if reconnects {
            let mut opener = StreamIds::new(S1);
            opener.open(D1);
            let second = opener.open(D1);
            data.open_stream(second, 65_536);
            data.deliver_on(second, Message::Hello(PROCESS));
        }
        data.fire(Timer::V5(V5Timer::Disconnect(PROCESS)));
        data.fire(Timer::V5(V5Timer::Merge));
        assert_eq!(holds(&data), reconnects.then_some(1));
    }
}

#[test]
fn connection_without_renewal_is_evicted_after_fifteen_minutes() {
    let mut data = data();
    publish(&mut data, 1, 5);
    data.advance(Span::secs(900)).fire(Timer::LeaseCheck);
    data.fire(Timer::V5(V5Timer::Merge));
    assert_eq!(holds(&data), Some(1));
    data.advance(Span::millis(1)).fire(Timer::LeaseCheck);
    data.fire(Timer::V5(V5Timer::Merge));
    assert_eq!(holds(&data), None);
}

#[test]
fn joining_data_server_refuses_writes_until_others_have_reported() {
    let mut data = boot(D1, &[D1, D2]);
    data.deliver(M1, list(1, &[D1, D2]));
    let publish = V5Message::Publish(CallId(1), PROCESS, publisher(1, 5));
    let refused = messages(&data.deliver(S1, message(publish)));
    assert_eq!(
        refused,
        [(S1, V5Message::Answer(CallId(1), Answer::NotReady))]
    );
    let report = V5Message::Report {
        call: CallId(7),
        list: Epoch { term: 1, count: 1 },
        accepts_writes: true,
        services: Arc::default(),
    };
    data.deliver(D2, message(report));
    assert!(data_server(&data).accepts_writes);
}

#[test]
fn report_contains_only_newly_owned_services() {
    let mut data = data();
    publish(&mut data, 1, 5);
    let sent = |output: StepOutput<SessionData>| match &messages(&output)[..] {
        [(D2, V5Message::Report { services, .. })] => services.len(),
        other => panic!("{other:?}"),
    };
    assert_eq!(sent(data.deliver(M1, list(2, &[D1, D2]))), 1);
    assert_eq!(sent(data.deliver(M1, list(3, &[D1, D2]))), 1);
    let repeated = messages(&data.fire(Timer::V5(V5Timer::Report(D2))));
    let [(D2, V5Message::Report { call, .. })] = repeated[..] else {
        panic!("expected a report, found {repeated:?}");
    };
    data.deliver(D2, message(V5Message::Reported(call)));
    assert_eq!(sent(data.deliver(M1, list(4, &[D1, D2]))), 0);
}

#[test]
fn data_server_gauges_count_owned_services() {
    let mut data = data();
    publish(&mut data, 1, 5);
    let gauges = netsplit::Process::gauges(&data.process);
    assert_eq!(gauges[..2], [("owned", 1), ("registrations", 1)]);
}

#[test]
fn differing_renewal_is_followed_by_snapshot() {
    let (mut session, call) = session();
    session.deliver(D1, message(V5Message::Answer(call, Answer::Done)));
    session.advance(Span::secs(30));
    let sent = messages(&session.fire(Timer::V5(V5Timer::Renew(connection()))));
    let [(D1, V5Message::Renew { call, .. })] = sent[..] else {
        panic!("expected a renewal, found {sent:?}");
    };
    let sent = messages(&session.deliver(D1, message(V5Message::Answer(call, Answer::Differs))));
    let [(D1, V5Message::Snapshot { publishers, .. })] = &sent[..] else {
        panic!("expected a snapshot, found {sent:?}");
    };
    assert_eq!(publishers.len(), 1);
}

#[test]
fn snapshot_restores_lost_registrations() {
    let (mut session, _) = session();
    let mut data = data();
    // The two exchange messages: a renewal differs, a snapshot follows, and the next renewal is equal.
    let renew = |session: &mut TestNode<Server>| {
        session.advance(Span::secs(30));
        messages(&session.fire(Timer::V5(V5Timer::Renew(connection()))))
            .remove(0)
            .1
    };
    let respond = |data: &mut TestNode<Server>, request| {
        let response = messages(&data.deliver(S1, message(request))).remove(0).1;
        data.fire(Timer::V5(V5Timer::Merge));
        response
    };
    let differs = respond(&mut data, renew(&mut session));
    assert!(matches!(differs, V5Message::Answer(_, Answer::Differs)));
    let snapshot = messages(&session.deliver(D1, message(differs))).remove(0).1;
    let done = respond(&mut data, snapshot);
    assert_eq!(holds(&data), Some(1));
    session.deliver(D1, message(done));
    let same = respond(&mut data, renew(&mut session));
    assert!(matches!(same, V5Message::Answer(_, Answer::Done)));
}

#[test]
fn renewal_is_skipped_for_twenty_seconds_after_a_write() {
    let (mut session, _) = session();
    session.advance(Span::secs(20) - Span::millis(1));
    let sent = messages(&session.fire(Timer::V5(V5Timer::Renew(connection()))));
    assert_eq!(sent, []);
    session.advance(Span::millis(1));
    let sent = messages(&session.fire(Timer::V5(V5Timer::Renew(connection()))));
    assert_eq!(sent.len(), 1);
}

#[test]
fn unanswered_write_is_sent_after_zero_six_and_seventeen_seconds_then_dropped() {
    let (mut session, mut call) = session();
    let mut seconds = 0;
    let mut attempts = vec![seconds];
    loop {
        seconds += 3;
        let failed = session
            .advance(Span::secs(3))
            .fire(Timer::CallTimeout(call));
        let Some((retry, delay)) = retry_timer(&failed) else {
            failed.assert_effects("note v5 write dropped to d1");
            break;
        };
        seconds += delay.as_nanos() / 1_000_000_000;
        attempts.push(seconds);
        let sent = messages(&session.advance(delay).fire(retry));
        let [(D1, V5Message::Publish(next, ..))] = &sent[..] else {
            panic!("expected another attempt, found {sent:?}");
        };
        call = *next;
    }
    assert_eq!(attempts, [0, 6, 17]);
}

#[test]
fn outdated_write_is_repeated_unless_only_the_newest_is() {
    for newest_only in [false, true] {
        let mut options = Options::of(Generation::V5);
        options.rules.repeat_newest_only = newest_only;
        let (mut session, call) = session_with(options);
        let timeout = Timer::CallTimeout(call);
        let failed = session.advance(Span::secs(3)).fire(timeout);
        let (retry, delay) = retry_timer(&failed).expect("it is repeated later");
        register(&mut session, 2);
        let sent = messages(&session.advance(delay).fire(retry));
        assert_eq!(sent.is_empty(), newest_only);
    }
}

#[test]
fn write_without_connection_fails_at_once_and_is_retried_from_then_on() {
    let mut session = boot(S1, &[D1]);
    session.deliver(M1, list(1, &[D1]));
    session.open_stream(connection(), 65_536);
    let (first, delay) = retry_timer(&register(&mut session, 1)).unwrap();
    assert_eq!(delay, Span::secs(3));
    let (second, delay) = retry_timer(&session.advance(delay).fire(first)).unwrap();
    assert_eq!(delay, Span::secs(8));
    session
        .advance(delay)
        .fire(second)
        .assert_effects("note v5 write dropped to d1");
}

#[test]
fn writes_wait_for_pending_snapshot() {
    let (mut session, _) = session();
    session.advance(Span::secs(30));
    let renew = messages(&session.fire(Timer::V5(V5Timer::Renew(connection()))));
    let (_, V5Message::Renew { call, .. }) = renew[0] else {
        panic!("expected a renewal");
    };
    let snapshot =
        messages(&session.deliver(D1, message(V5Message::Answer(call, Answer::Differs))));
    let (_, V5Message::Snapshot { call, .. }) = snapshot[0] else {
        panic!("expected a snapshot");
    };
    assert_eq!(messages(&register(&mut session, 2)), []);
    let after = messages(&session.deliver(D1, message(V5Message::Answer(call, Answer::Done))));
    assert!(matches!(after[..], [(D1, V5Message::Publish(..))]));
}

#[test]
fn only_change_of_data_servers_postpones_sweep_and_cleaning() {
    for task in [V5Timer::Sweep, V5Timer::Clean].map(Timer::V5) {
        let mut data = data();
        let is_postponed = |output: &StepOutput<SessionData>| {
            let mut effects = output.effects().iter();
            effects.any(|effect| matches!(effect, Effect::Arm(timer, _) if *timer == task))
        };
        assert!(is_postponed(&data.deliver(M1, list(2, &[D1, D2]))));
        assert!(is_postponed(&data.deliver(M1, list(3, &[D1]))));
        assert!(!is_postponed(&data.deliver(M1, list(4, &[D1]))));
    }
}

/// Number of notifications to a node that never responds: the one in the output, and its retries.
fn count_notifications(
    data: &mut TestNode<Server>,
    mut output: StepOutput<SessionData>,
    to: NodeId,
) -> usize {
    let notification = |(receiver, message): (NodeId, &Message)| match message {
        Message::Changed(call, _) | Message::V5(V5Message::Newer(call, _)) => {
            (receiver == to).then_some(*call)
        }
        _ => None,
    };
    let mut count = 0;
    while count < 10 {
        let Some(call) = output.messages().find_map(notification) else {
            break;
        };
        count += 1;
        output = data.fire(Timer::CallTimeout(call));
    }
    count
}

#[test]
fn unanswered_notification_is_retried_three_times() {
    let mut data = data();
    data.open_stream(from_session(), 65_536);
    let publish = V5Message::Publish(CallId(1), PROCESS, publisher(1, 5));
    data.deliver(S1, message(publish));
    let output = data.fire(Timer::V5(V5Timer::Merge));
    assert_eq!(count_notifications(&mut data, output, S1), 4);

    data.deliver(M1, list(2, &[D1, D2]));
    let output = data.fire(Timer::V5(V5Timer::NotifyOwners));
    assert_eq!(count_notifications(&mut data, output, D2), 4);
}
