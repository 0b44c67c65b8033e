//! Unit tests of session servers.

use netsplit::lossy_queue::LossyQueue;
use netsplit::process::CloseReason;
use netsplit::{Effect, Input, Span};

use super::super::digest::Sum;
use super::super::ids::Version;
use super::super::message::{BatchItem, ChangedServices, ClientRequest, Datum, SlotStatus, Timer};
use super::super::session::Session;
use super::*;

/// Session server that knows the slot's leader and has one client connection.
fn connected(change: impl FnOnce(&mut Options)) -> TestNode<Server> {
    let mut server = boot(S1, change);
    server.deliver(M1, heartbeat_ack(1, D1, &[process(S1, 0)]));
    server.open_stream(stream(C1, S1), 65_536);
    server
}

fn session(server: &TestNode<Server>) -> &Session {
    match &server.process {
        Server::Session(session) => session,
        _ => panic!("not a session server"),
    }
}

/// Version of the first client's registration; `None` if it has none.
fn holds(server: &TestNode<Server>) -> Option<u64> {
    let entry = session(server).publishers.get(id(SERVICE, C1))?;
    Some(entry.stamp.version)
}

/// Delivers a request over the client's first connection.
fn send_request(server: &mut TestNode<Server>, request: ClientRequest) -> StepOutput<SessionData> {
    let register = Message::Register {
        connection: stream(C1, S1),
        incarnation: Incarnation(0),
        requests: Arc::new([request]),
    };
    server.deliver(C1, register)
}

fn publish(version: u64) -> ClientRequest {
    ClientRequest::Publish(SERVICE, version, value(version))
}

/// The only batch that was sent to a data server.
fn batch(output: &StepOutput<SessionData>, leader: NodeId) -> (CallId, Arc<[BatchItem]>) {
    let sent = to(output, leader);
    match &sent[..] {
        [Message::Batch { call, items, .. }] => (*call, Arc::clone(items)),
        _ => panic!("{sent:?}"),
    }
}

/// Retry timer that was set.
fn retry_timer(output: &StepOutput<SessionData>) -> Option<Timer> {
    let mut armed = output.effects().iter().filter_map(|effect| match effect {
        netsplit::Effect::Arm(timer @ Timer::Retry(_), _) => Some(*timer),
        _ => None,
    });
    armed.next()
}

fn datum(count: u64) -> Arc<Datum> {
    let version = Version {
        leader_epoch: FIRST,
        incarnation: Incarnation(0),
        count,
    };
    Arc::new(Datum {
        service: SERVICE,
        version,
        registered: Arc::new([(id(SERVICE, C2), value(count))]),
        client_versions: Vec::new(),
    })
}

/// Session server with a subscriber, which has fetched this version of the service.
fn subscribed(count: u64) -> TestNode<Server> {
    let mut server = connected(|_| {});
    let output = send_request(&mut server, ClientRequest::Subscribe(SERVICE, None));
    let fetch = call(&to(&output, D1)[0]);
    server.deliver(D1, Message::Fetched(fetch, Ok(datum(count))));
    server
}

#[test]
fn acknowledged_registration_is_stored_and_sent_to_leader() {
    let mut server = connected(|_| {});
    let output = send_request(&mut server, publish(1));
    let acknowledged = Message::Registered {
        connection: stream(C1, S1),
        requests: Arc::new([publish(1)]),
    };
    assert_eq!(to(&output, C1), [acknowledged]);
    assert_eq!(holds(&server), Some(1));
    assert!(matches!(batch(&output, D1).1[..], [BatchItem::Put(_)]));
}

#[test]
fn request_over_unknown_connection_is_rejected() {
    let mut server = boot(S1, |_| {});
    let output = send_request(&mut server, publish(1));
    assert!(matches!(
        to(&output, C1)[..],
        [Message::RegisterAgain { held: None, .. }]
    ));
    assert_eq!(holds(&server), None);
}

#[test]
fn failed_batch_is_retried_five_times_at_the_current_leader() {
    let mut server = connected(|_| {});
    let mut output = send_request(&mut server, publish(1));
    let mut leader = D1;
    for retry in 0..=5 {
        let (call, _) = batch(&output, leader);
        if retry == 2 {
            leader = D2;
            server.deliver(M1, heartbeat_ack(2, D2, &[process(S1, 0)]));
        }
        // No response arrives.
        let failed = server.fire(Timer::CallTimeout(call));
        let Some(timer) = retry_timer(&failed) else {
            assert_eq!(retry, 5);
            failed.assert_effects(
                "note batch failed: slot 0\nnote write dropped: 1 change of slot 0",
            );
            return;
        };
        output = server.fire(timer);
    }
    panic!("the batch is retried without end");
}

#[test]
fn superseded_registration_is_not_sent_after_a_comparison() {
    let compare = Message::Compare {
        call: CallId(1),
        slots: Arc::new([SLOT]),
        sum: Sum(1),
    };
    for compares in [false, true] {
        // The first change is in a pending batch, and the second one waits for its end.
        let mut server = connected(|_| {});
        let (call, _) = batch(&send_request(&mut server, publish(1)), D1);
        send_request(&mut server, publish(2));
        send_request(&mut server, publish(3));
        if compares {
            server.deliver(D1, compare.clone());
        }
        let (_, sent) = batch(&server.fire(Timer::CallTimeout(call)), D1);
        let left = (session(&server).retry_queue.waiting(), sent.len());
        assert_eq!(left, if compares { (0, 1) } else { (1, 2) });
    }
}

#[test]
fn waiting_change_is_sent_when_the_batch_before_it_times_out() {
    let mut server = connected(|_| {});
    let (call, _) = batch(&send_request(&mut server, publish(1)), D1);
    assert_eq!(to(&send_request(&mut server, publish(2)), D1), []);
    let failed = server.fire(Timer::CallTimeout(call));
    let (_, items) = batch(&failed, D1);
    assert!(matches!(&items[..], [BatchItem::Put(one)] if one.stamp.version == 2));
    assert!(retry_timer(&failed).is_some());
}

#[test]
fn response_from_other_node_is_ignored() {
    let mut server = connected(|_| {});
    let (call, _) = batch(&send_request(&mut server, publish(1)), D1);
    server
        .deliver(D2, Message::BatchAck(call, SlotStatus::Accept))
        .assert_effects("");
    let failed = server.deliver(D1, Message::BatchAck(call, SlotStatus::MisMatch));
    assert!(retry_timer(&failed).is_some(), "a refused batch is retried");
}

#[test]
fn full_write_queue_rejects_registration() {
    let mut server = connected(|_| {});
    // The first change is in a pending batch, and three more are queued.
    for number in 0..4 {
        let request = ClientRequest::Publish(Key(10 + number), 1, value(1));
        assert_eq!(to(&send_request(&mut server, request), C1).len(), 1);
    }
    assert_eq!(session(&server).write_queue.waiting(), 3);
    let output = send_request(&mut server, publish(1));
    assert_eq!((to(&output, C1), holds(&server)), (vec![], None));
    // There is no room for the notice of the closed connection either.
    let output = server
        .close_stream(stream(C1, S1), CloseReason::Finished)
        .to_string();
    assert!(output.contains("write dropped: 4 changes"), "{output}");
}

#[test]
fn session_tombstone_blocks_delayed_registration() {
    let holds_after = |mut server: TestNode<Server>| {
        for request in [publish(1), ClientRequest::Withdraw(SERVICE, 2), publish(1)] {
            send_request(&mut server, request);
        }
        holds(&server)
    };
    assert_eq!(holds_after(connected(|_| {})), None);
    // W6.3: without the tombstone it reappears.
    let server = connected(|options| options.rules.session_tombstones = false);
    assert_eq!(holds_after(server), Some(1));
}

#[test]
fn closed_client_connection_removes_registrations() {
    let mut server = connected(|_| {});
    let (call, _) = batch(&send_request(&mut server, publish(1)), D1);
    server.deliver(D1, Message::BatchAck(call, SlotStatus::Accept));
    let output = server.close_stream(stream(C1, S1), CloseReason::Finished);
    assert!(!output.to_string().contains("write dropped"), "{output}");
    let (_, items) = batch(&output, D1);
    assert_eq!(items.len(), 1);
    let BatchItem::ClientOff(gone) = &items[0] else {
        panic!("{}", items[0]);
    };
    assert_eq!((gone.len(), gone[0].0), (1, id(SERVICE, C1)));
    assert_eq!(holds(&server), None);
}

#[test]
fn closing_old_connection_keeps_registration_of_new_one() {
    let mut server = connected(|_| {});
    send_request(&mut server, publish(1));
    let mut opener = netsplit::StreamIds::new(C1);
    opener.open(S1);
    let second = opener.open(S1);
    server.open_stream(second, 65_536);
    let register = Message::Register {
        connection: second,
        incarnation: Incarnation(0),
        requests: Arc::new([publish(1)]),
    };
    server.deliver(C1, register);
    server.close_stream(stream(C1, S1), CloseReason::Finished);
    assert_eq!(holds(&server), Some(1));
}

#[test]
fn previous_leader_may_not_compare() {
    let mut server = connected(|_| {});
    let digests = |leader_epoch| Message::Digests {
        call: CallId(1),
        slot: SLOT,
        leader_epoch,
        with_tombstones: true,
        service_sums: Arc::new([]),
    };
    let later = Epoch { term: 1, count: 2 };
    let answer = server.deliver(D2, digests(later)).answer();
    assert!(matches!(answer, Message::Differing { .. }), "{answer}");
    let answer = server.deliver(D1, digests(FIRST)).answer();
    assert_eq!(answer, Message::NotLeader(CallId(1)));
    // Later changes go to the new leader, although no slot table has named it yet.
    batch(&send_request(&mut server, publish(1)), D2);
}

#[test]
fn differing_client_digest_is_answered_with_held_registrations() {
    let mut server = connected(|_| {});
    send_request(&mut server, publish(1));
    let output = server.deliver_on(stream(C1, S1), Message::Ping(Some(Sum(1))));
    let held: Arc<[(Key, u64)]> = Arc::new([(SERVICE, 1)]);
    let mismatch = Message::RegisterAgain {
        connection: stream(C1, S1),
        held: Some(held),
    };
    assert_eq!(to(&output, C1), [mismatch]);
}

#[test]
fn comparison_response_is_split_into_batches() {
    let mut server = connected(|options| options.session.write_queue = 9);
    for service in 1..=3 {
        send_request(
            &mut server,
            ClientRequest::Publish(Key(service), 1, value(1)),
        );
    }
    let services: Arc<[Key]> = [1, 2, 3].map(Key).into();
    let summaries = |after| Message::Summaries {
        with_tombstones: false,
        call: CallId(1),
        slot: SLOT,
        services: Arc::clone(&services),
        after,
        up_to: None,
        known: Arc::new([]),
    };
    let answer = |server: &mut TestNode<Server>, after| match server
        .deliver(D1, summaries(after))
        .answer()
    {
        Message::Publishers { updated, more, .. } => (updated.len(), more),
        other => panic!("{other}"),
    };
    let last = Some(id(Key(2), C1));
    assert_eq!(answer(&mut server, None), (2, last));
    assert_eq!(answer(&mut server, last), (1, None));
}

#[test]
fn push_is_extended_only_after_a_recent_late_ack() {
    let mut server = subscribed(1);
    let first = call(&to(&server.fire(Timer::Push), C1)[0]);
    server.fire(Timer::CallTimeout(first));
    let second = call(&to(&server.fire(Timer::Push), C1)[0]);
    server.deliver(C1, Message::PushAck(first));
    server.fire(Timer::CallTimeout(second));
    assert!(session(&server).calls.get(second).is_some());
    server.advance(netsplit::Span::secs(8));
    server.fire(Timer::CallTimeout(second));
    assert!(session(&server).calls.get(second).is_none());
}

#[test]
fn push_is_repeated_until_acknowledged() {
    let mut server = subscribed(1);
    for _ in 0..4 {
        let pushed = to(&server.fire(Timer::Push), C1);
        assert!(matches!(pushed[..], [Message::Push { .. }]), "{pushed:?}");
        server.fire(Timer::CallTimeout(call(&pushed[0])));
    }
    assert!(
        to(&server.fire(Timer::Push), C1).is_empty(),
        "the push was retried three times"
    );
    // The next scan finds that the subscriber lacks the version.
    server.fire(Timer::Scan);
    let pushed = to(&server.fire(Timer::Push), C1);
    server.deliver(C1, Message::PushAck(call(&pushed[0])));
    server.fire(Timer::Scan);
    assert!(to(&server.fire(Timer::Push), C1).is_empty());
}

#[test]
fn refused_fetches_back_off_until_one_succeeds() {
    let mut server = connected(|options| options.session.debounce = Span::millis(10));
    let refuse = |server: &mut TestNode<Server>, fetch: &StepOutput<SessionData>, delay: &str| {
        let refusal = Message::Fetched(call(&to(fetch, D1)[0]), Err(SlotStatus::Migrating));
        let effects = server.deliver(D1, refusal).to_string();
        let timer = format!("arm Fetch(Key(1)) within {delay}");
        assert!(effects.contains(&timer), "{effects}");
    };
    let mut fetch = send_request(&mut server, ClientRequest::Subscribe(SERVICE, None));
    for delay in ["200ms", "400ms", "600ms", "800ms", "1s", "1s"] {
        refuse(&mut server, &fetch, delay);
        fetch = server.fire(Timer::Fetch(SERVICE));
    }
    server.deliver(D1, Message::Fetched(call(&to(&fetch, D1)[0]), Ok(datum(1))));
    let changed = Arc::new([(SERVICE, datum(2).version)]);
    server.deliver(D1, Message::Changed(CallId(9), changed));
    let fetch = server.fire(Timer::Fetch(SERVICE));
    refuse(&mut server, &fetch, "200ms");
}

#[test]
fn older_version_is_neither_fetched_nor_stored() {
    let mut server = subscribed(2);
    let changed = |count: u64| {
        let version = datum(count).version;
        Message::Changed(CallId(9), Arc::new([(SERVICE, version)]))
    };
    let ack = "send d1: changed_ack 9";
    server.deliver(D1, changed(2)).assert_effects(ack);
    let output = server.deliver(D1, changed(3));
    output.assert_effects(&format!("{ack}\narm Fetch(Key(1)) within 1s"));
    let request = to(&server.fire(Timer::Fetch(SERVICE)), D1);
    server.deliver(D1, Message::Fetched(call(&request[0]), Ok(datum(1))));
    let known = session(&server).subscriptions.services.get(SERVICE);
    assert_eq!(known.and_then(|known| known.datum.clone()), Some(datum(2)));
}

#[test]
fn scan_compares_slot_versions_once_all_services_are_known() {
    let mut server = subscribed(1);
    let scan = |server: &mut TestNode<Server>| to(&server.fire(Timer::Scan), D1).remove(0);
    let version = |count| Version {
        count,
        ..datum(1).version
    };
    let changed = |count| {
        let versions = Arc::new([]);
        let slot_version = version(count);
        Ok(ChangedServices {
            versions,
            slot_version,
        })
    };
    // A scan that was sent before a new subscription does not cover it.
    let request = scan(&mut server);
    send_request(&mut server, ClientRequest::Subscribe(OTHER, None));
    server.deliver(D1, Message::Scanned(call(&request), changed(4)));
    let request = scan(&mut server);
    assert!(matches!(request, Message::Scan { .. }), "{request}");
    server.deliver(D1, Message::Scanned(call(&request), changed(4)));
    let request = scan(&mut server);
    assert!(matches!(request, Message::SlotVersions { .. }), "{request}");
    server
        .deliver(D1, Message::NewerSlots(call(&request), Arc::new([])))
        .assert_effects(&format!("disarm CallTimeout({:?})", call(&request)));
    let request = scan(&mut server);
    let newer = Message::NewerSlots(call(&request), Arc::new([(SLOT, version(5))]));
    let request = to(&server.deliver(D1, newer), D1).remove(0);
    assert!(matches!(request, Message::Scan { .. }), "{request}");
}

#[test]
fn session_server_ignores_older_slot_table() {
    let mut server = connected(|_| {});
    server.deliver(M1, heartbeat_ack(3, D2, &[process(S1, 0)]));
    server.deliver(M1, heartbeat_ack(2, D1, &[process(S1, 0)]));
    batch(&send_request(&mut server, publish(1)), D2);
}

#[test]
fn stopping_session_server_leaves_the_list() {
    for graceful in [true, false] {
        let mut server = boot(S1, |options| options.meta.graceful_shutdown = graceful);
        let output = server.step(Input::Quit);
        let stops = |effect: &Effect<SessionData>| matches!(effect, Effect::Stop(_));
        assert!(output.effects().last().is_some_and(stops));
        let leaves = |message: &Message| matches!(message, Message::Heartbeat(heartbeat) if heartbeat.is_stopping);
        assert_eq!(to(&output, M1).iter().any(leaves), graceful);
    }
}

#[test]
fn new_list_ends_the_connections_to_unlisted_data_servers() {
    let mut connections = crate::connection::DataConnections::default();
    let (options, mut out) = (Options::default().client, netsplit::Outbox::new());
    for list in [&[D1, D2][..], &[D2]] {
        let list = list.iter().map(|id| (*id, Incarnation(0))).collect();
        connections.on_list(&list, &options, &mut out);
    }
    assert!(connections.get_mut(D1).is_none() && connections.get_mut(D2).is_some());
}
