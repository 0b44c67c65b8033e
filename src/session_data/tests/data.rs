//! Unit tests of data servers.

use netsplit::{Effect, Input, Span};

use super::super::data::Data;
use super::super::message::{BatchItem, SlotStatus, Timer};
use super::super::store::StoredRegistration;
use super::super::version_scan::sum_of;
use super::*;

/// Data server that has become the slot's leader, and its comparison requests.
fn new_leader(
    sessions: &[ProcessId],
    change: impl FnOnce(&mut Options),
) -> (TestNode<Server>, Vec<Message>) {
    let mut server = boot(D1, change);
    let output = server.deliver(M1, heartbeat_ack(1, D1, sessions));
    let requests = sessions.iter().flat_map(|one| to(&output, one.node));
    let requests = requests.filter(|message| matches!(message, Message::Digests { .. }));
    let requests = requests.collect();
    (server, requests)
}

/// Data server that has compared with the only session process and serves the slot.
fn serving(change: impl FnOnce(&mut Options)) -> TestNode<Server> {
    let (mut server, requests) = new_leader(&[process(S1, 0)], change);
    server.deliver(S1, differing(call(&requests[0]), process(S1, 0), &[], &[]));
    assert!(data(&server).slots[&SLOT].serves());
    server
}

fn data(server: &TestNode<Server>) -> &Data {
    match &server.process {
        Server::Data(data) => data,
        _ => panic!("not a data server"),
    }
}

fn held(server: &TestNode<Server>, id: RegisterId) -> Option<StoredRegistration> {
    data(server).slots.get(&SLOT)?.store.get(id).copied()
}

/// Version of the first client's registration; `None` if it has none.
fn shown(server: &TestNode<Server>) -> Option<u64> {
    let held = held(server, id(SERVICE, C1))?;
    held.content.map(|value| value.name)
}

fn differing(
    call: CallId,
    process: ProcessId,
    services: &[Key],
    tombstones: &[(RegisterId, Stamp)],
) -> Message {
    Message::Differing {
        call,
        process,
        last: CallId(0),
        services: services.into(),
        tombstones: tombstones.into(),
    }
}

fn publishers(
    call: CallId,
    process: ProcessId,
    updated: &[Registration],
    removed: &[(RegisterId, Stamp)],
) -> Message {
    Message::Publishers {
        call,
        process,
        last: CallId(0),
        updated: updated.into(),
        removed: removed.into(),
        tombstones: Arc::default(),
        more: None,
    }
}

/// Delivers a batch and returns the status in its response.
fn deliver_batch(
    server: &mut TestNode<Server>,
    call: u64,
    leader_epoch: Epoch,
    items: &[BatchItem],
) -> SlotStatus {
    let batch = Message::Batch {
        call: CallId(call),
        process: process(S1, 0),
        address: address(leader_epoch),
        items: items.into(),
    };
    let responses = to(&server.deliver(S1, batch), S1);
    match responses[..] {
        [Message::BatchAck(known, status)] if known == CallId(call) => status,
        _ => panic!("{responses:?}"),
    }
}

/// Delivers a batch that registers the first client with this version.
fn register(server: &mut TestNode<Server>, call: u64, version: u64) {
    let items = [BatchItem::Put(registration(version))];
    deliver_batch(server, call, FIRST, &items);
}

fn fetch(server: &mut TestNode<Server>) -> Result<usize, SlotStatus> {
    let fetch = Message::Fetch {
        call: CallId(7),
        address: address(FIRST),
        service: SERVICE,
    };
    match server.deliver(S1, fetch).answer() {
        Message::Fetched(_, Ok(datum)) => Ok(datum.registered.len()),
        Message::Fetched(_, Err(status)) => Err(status),
        other => panic!("{other}"),
    }
}

/// Starts a periodic comparison in which the session server's digest differs. Returns the next request.
fn start_comparison(server: &mut TestNode<Server>) -> Message {
    server.advance(Span::secs(7));
    let requests = to(&server.fire(Timer::Tick), S1);
    let [Message::Compare { call, .. }] = requests[..] else {
        panic!("expected one digest of all slots, found {requests:?}");
    };
    let sums = Arc::new([(SLOT, super::super::digest::Sum(1))]);
    let compared = Message::Compared {
        call,
        process: process(S1, 0),
        last: CallId(0),
        sums,
    };
    to(&server.deliver(S1, compared), S1).remove(0)
}

/// Continues with the registrations of the service. Returns the request.
fn request_registrations(server: &mut TestNode<Server>) -> Message {
    let digests = start_comparison(server);
    let differs = differing(call(&digests), process(S1, 0), &[SERVICE], &[]);
    to(&server.deliver(S1, differs), S1).remove(0)
}

/// Delivers the response of a process that does not hold the first client's registration.
fn deny_registration(server: &mut TestNode<Server>, summaries: &Message, process: ProcessId) {
    let gone = [(id(SERVICE, C1), stamp(1, 1, 5))];
    server.deliver(S1, publishers(call(summaries), process, &[], &gone));
}

#[test]
fn new_leader_accepts_writes_and_refuses_reads_until_compared() {
    let (mut server, requests) = new_leader(&[process(S1, 0), process(S2, 0)], |_| {});
    assert_eq!(requests.len(), 2);
    let put = [BatchItem::Put(registration(1))];
    assert_eq!(
        deliver_batch(&mut server, 1, FIRST, &put),
        SlotStatus::Migrating
    );
    assert_eq!(shown(&server), Some(1));
    assert_eq!(fetch(&mut server), Err(SlotStatus::Migrating));
    let nothing = |process, requests| differing(call(requests), process, &[], &[]);
    server.deliver(S1, nothing(process(S1, 0), &requests[0]));
    assert_eq!(
        fetch(&mut server),
        Err(SlotStatus::Migrating),
        "one of two session servers has not responded"
    );
    server.deliver(S2, nothing(process(S2, 0), &requests[1]));
    assert_eq!(fetch(&mut server), Ok(1));
}

#[test]
fn heartbeat_counts_slots_that_are_not_served_yet() {
    let migrating = |mut server: TestNode<Server>| match &to(&server.fire(Timer::Heartbeat), M1)[..]
    {
        [Message::Heartbeat(heartbeat)] => heartbeat.migrating,
        other => panic!("{other:?}"),
    };
    assert_eq!(migrating(new_leader(&[process(S1, 0)], |_| {}).0), 1);
    assert_eq!(migrating(serving(|_| {})), 0);
}

#[test]
fn follower_refuses_batch() {
    let mut server = boot(D1, |_| {});
    server.deliver(M1, heartbeat_ack(1, D2, &[process(S1, 0)]));
    let put = [BatchItem::Put(registration(1))];
    assert_eq!(
        deliver_batch(&mut server, 1, FIRST, &put),
        SlotStatus::Moved
    );
    assert_eq!(held(&server, id(SERVICE, C1)), None);
}

#[test]
fn batch_with_other_leader_epoch_is_refused() {
    let mut server = serving(|_| {});
    let other = Epoch { term: 1, count: 2 };
    let put = [BatchItem::Put(registration(1))];
    assert_eq!(
        deliver_batch(&mut server, 1, other, &put),
        SlotStatus::MisMatch
    );
    assert_eq!(held(&server, id(SERVICE, C1)), None);
}

#[test]
fn delayed_registration_does_not_undo_withdrawal() {
    let mut server = serving(|_| {});
    let gone = Registration {
        content: None,
        stamp: stamp(2, 1, 6),
        ..registration(2)
    };
    let items = [BatchItem::Put(registration(1)), BatchItem::Put(gone)];
    assert_eq!(
        deliver_batch(&mut server, 1, FIRST, &items),
        SlotStatus::Accept
    );
    register(&mut server, 2, 1);
    assert_eq!(shown(&server), None);
    assert_eq!(
        held(&server, id(SERVICE, C1)).map(|held| held.stamp),
        Some(gone.stamp)
    );
}

#[test]
fn client_off_sets_tombstone_for_unknown_registration() {
    let off = || BatchItem::ClientOff(Arc::new([(id(SERVICE, C1), stamp(1, 1, 5))]));
    let late = [off(), BatchItem::Put(registration(1))];
    let mut server = serving(|_| {});
    deliver_batch(&mut server, 1, FIRST, &late);
    assert_eq!(shown(&server), None);
    let mut server = serving(|options| options.rules.tombstone_unknown = false);
    deliver_batch(&mut server, 1, FIRST, &late);
    assert_eq!(
        shown(&server),
        Some(1),
        "W6.4: without the tombstone it reappears"
    );
}

#[test]
fn client_off_keeps_registration_of_later_connection() {
    let mut server = serving(|_| {});
    let again = Registration {
        stamp: stamp(1, 2, 4),
        ..registration(1)
    };
    let off = BatchItem::ClientOff(Arc::new([(id(SERVICE, C1), stamp(1, 1, 5))]));
    deliver_batch(&mut server, 1, FIRST, &[BatchItem::Put(again), off]);
    assert_eq!(shown(&server), Some(1));
}

#[test]
fn out_of_order_batch_is_refused() {
    let mut server = serving(|_| {});
    assert_eq!(
        deliver_batch(&mut server, 5, FIRST, &[]),
        SlotStatus::Accept
    );
    let put = [BatchItem::Put(registration(1))];
    assert_eq!(
        deliver_batch(&mut server, 4, FIRST, &put),
        SlotStatus::MisMatch
    );
    assert_eq!(shown(&server), None);
}

#[test]
fn comparison_removes_registration_missing_at_its_owner() {
    let mut server = serving(|_| {});
    register(&mut server, 1, 1);
    let summaries = request_registrations(&mut server);
    deny_registration(&mut server, &summaries, process(S1, 0));
    assert_eq!(shown(&server), None);
    assert!(
        held(&server, id(SERVICE, C1)).is_some(),
        "a tombstone remains"
    );
}

#[test]
fn comparison_keeps_registration_of_other_process() {
    let mut server = serving(|_| {});
    register(&mut server, 1, 1);
    let summaries = request_registrations(&mut server);
    // The session server has restarted between request and response.
    deny_registration(&mut server, &summaries, process(S1, 1));
    assert_eq!(shown(&server), Some(1));
}

#[test]
fn comparison_that_another_process_began_does_not_count() {
    let (old, new) = (process(S1, 0), process(S1, 1));
    let (mut server, requests) = new_leader(&[new], |_| {});
    let differs = differing(call(&requests[0]), old, &[SERVICE], &[]);
    let summaries = server.deliver(S1, differs).answer();
    server.deliver(S1, publishers(call(&summaries), new, &[], &[]));
    assert!(!data(&server).slots[&SLOT].serves());
    let requests = to(&server.fire(Timer::Tick), S1);
    let mut requests = requests.iter();
    let again = requests.find(|it| matches!(it, Message::Digests { .. }));
    server.deliver(S1, differing(call(again.unwrap()), new, &[], &[]));
    assert!(data(&server).slots[&SLOT].serves());
}

#[test]
fn comparison_keeps_registration_changed_since_the_request() {
    let mut server = serving(|_| {});
    register(&mut server, 1, 1);
    let summaries = request_registrations(&mut server);
    register(&mut server, 2, 2);
    deny_registration(&mut server, &summaries, process(S1, 0));
    assert_eq!(shown(&server), Some(2));
}

#[test]
fn session_server_with_older_state_is_notified() {
    let mut server = serving(|_| {});
    register(&mut server, 1, 2);
    let summaries = request_registrations(&mut server);
    let offers = publishers(call(&summaries), process(S1, 0), &[registration(1)], &[]);
    let responses = to(&server.deliver(S1, offers), S1);
    assert!(
        matches!(&responses[..], [Message::Outdated { .. }]),
        "{responses:?}"
    );
    assert_eq!(shown(&server), Some(2));
}

#[test]
fn comparison_request_is_split_into_batches() {
    let mut server = serving(|_| {});
    let of = |client| Registration {
        id: id(SERVICE, NodeId::client(client)),
        ..registration(1)
    };
    let items: Vec<BatchItem> = (1..=3).map(|client| BatchItem::Put(of(client))).collect();
    deliver_batch(&mut server, 1, FIRST, &items[..2]);
    deliver_batch(&mut server, 2, FIRST, &items[2..]);
    let first = request_registrations(&mut server);
    let Message::Summaries { known, up_to, .. } = &first else {
        panic!("{first}");
    };
    assert_eq!((known.len(), *up_to), (2, Some(of(2).id)));
    let same = publishers(call(&first), process(S1, 0), &[], &[]);
    let second = to(&server.deliver(S1, same), S1).remove(0);
    let Message::Summaries {
        known,
        up_to,
        after,
        ..
    } = &second
    else {
        panic!("{second}");
    };
    assert_eq!((known.len(), *up_to, *after), (1, None, Some(of(2).id)));
}

#[test]
fn new_leader_serves_only_with_the_list_of_its_table() {
    let mut server = boot(D1, |_| {});
    server.deliver(M1, heartbeat_ack(1, D2, &[]));
    let mut only_table = heartbeat_ack(2, D1, &[]);
    if let Message::HeartbeatAck { server_list, .. } = &mut only_table {
        *server_list = None;
    }
    server.deliver(M1, only_table);
    assert!(!data(&server).slots[&SLOT].serves());
    server.deliver(M1, heartbeat_ack(2, D1, &[]));
    assert!(data(&server).slots[&SLOT].serves());
}

#[test]
fn registrations_expire_with_lease_of_session_process() {
    let mut server = serving(|_| {});
    register(&mut server, 1, 1);
    let connection = stream(S1, D1);
    server.open_stream(connection, 65_536);
    server.deliver_on(connection, Message::Hello(process(S1, 0)));
    server.deliver(M1, heartbeat_ack(1, D1, &[]));
    let mut server_list = heartbeat_ack(2, D1, &[]);
    if let Message::HeartbeatAck { table, .. } = &mut server_list {
        *table = None;
    }
    server.deliver(M1, server_list);
    for _ in 0..8 {
        server.advance(Span::secs(5));
        server.deliver_on(connection, Message::Ping(None));
        server.fire(Timer::LeaseCheck);
    }
    assert_eq!(shown(&server), Some(1), "it is connected");
    server.close_stream(connection, netsplit::process::CloseReason::Reset);
    server.advance(Span::secs(30));
    server.fire(Timer::LeaseCheck);
    assert_eq!(
        shown(&server),
        Some(1),
        "the lease lasts exactly thirty seconds"
    );
    server.advance(Span::secs(5));
    server.fire(Timer::LeaseCheck);
    assert_eq!(shown(&server), None);
}

#[test]
fn data_server_removes_old_tombstones() {
    let mut server = serving(|_| {});
    let off = BatchItem::ClientOff(Arc::new([(id(SERVICE, C1), stamp(1, 1, 5))]));
    deliver_batch(&mut server, 1, FIRST, &[off]);
    server.advance(Span::secs(179));
    server.fire(Timer::LeaseCheck);
    assert!(held(&server, id(SERVICE, C1)).is_some());
    server.advance(Span::secs(1));
    server.fire(Timer::LeaseCheck);
    assert_eq!(held(&server, id(SERVICE, C1)), None);
}

#[test]
fn data_server_ignores_older_slot_table() {
    let mut server = serving(|_| {});
    server.deliver(M1, heartbeat_ack(3, D2, &[process(S1, 0)]));
    assert!(!data(&server).slots[&SLOT].leads());
    server.deliver(M1, heartbeat_ack(2, D1, &[process(S1, 0)]));
    assert!(!data(&server).slots[&SLOT].leads());
}

#[test]
fn new_leader_removes_copies_of_dead_sessions() {
    let mut server = boot(D1, |_| {});
    // As a follower it receives copies of two session processes' registrations.
    let digests = to(
        &server.deliver(M1, heartbeat_ack(1, D2, &[process(S1, 0)])),
        D2,
    );
    let theirs = Registration {
        id: id(OTHER, C2),
        owner: process(S2, 0),
        ..registration(1)
    };
    let leader = process(D2, 0);
    let services = [SERVICE, OTHER];
    let requests = to(
        &server.deliver(D2, differing(call(&digests[0]), leader, &services, &[])),
        D2,
    );
    server.deliver(
        D2,
        publishers(call(&requests[0]), leader, &[registration(1), theirs], &[]),
    );
    assert!(shown(&server).is_some() && held(&server, theirs.id).is_some());
    // It becomes the leader after one of the two session processes has gone.
    let requests = to(
        &server.deliver(M1, heartbeat_ack(2, D1, &[process(S1, 0)])),
        S1,
    );
    server.deliver(S1, differing(call(&requests[0]), process(S1, 0), &[], &[]));
    assert!(data(&server).slots[&SLOT].serves());
    assert_eq!((shown(&server), held(&server, theirs.id)), (Some(1), None));
}

#[test]
fn version_grows_only_with_visible_changes() {
    let mut server = serving(|_| {});
    let version = |server: &TestNode<Server>| {
        let store = &data(server).slots[&SLOT].store;
        store.group(SERVICE).map(|group| group.version)
    };
    register(&mut server, 1, 1);
    let first = version(&server);
    register(&mut server, 2, 1);
    assert_eq!(version(&server), first, "the same state again");
    register(&mut server, 3, 2);
    assert!(version(&server) > first);
}

#[test]
fn notification_is_retried_three_times() {
    let mut server = serving(|_| {});
    let connection = stream(S1, D1);
    server.open_stream(connection, 65_536);
    register(&mut server, 1, 1);
    let mut output = server.fire(Timer::Notify);
    let mut sent = 0;
    while let [Message::Changed(call, _)] = to(&output, S1)[..] {
        sent += 1;
        output = server.fire(Timer::Retry(call));
    }
    assert_eq!(sent, 4);
    output.assert_effects("note notification failed to s1");
}

#[test]
fn slot_versions_are_equal_until_a_version_is_given() {
    let mut server = serving(|_| {});
    let scan = Message::Scan {
        call: CallId(3),
        address: address(FIRST),
        known: Arc::new([]),
    };
    let Message::Scanned(_, Ok(changed)) = server.deliver(S1, scan).answer() else {
        panic!("the slot is served");
    };
    let request = Message::SlotVersions {
        call: CallId(4),
        slots: Arc::new([SLOT]),
        sum: sum_of([(&SLOT, &changed.slot_version)]),
    };
    let equal = Message::NewerSlots(CallId(4), Arc::new([]));
    assert_eq!(server.deliver(S1, request.clone()).answer(), equal);
    register(&mut server, 5, 1);
    let Message::NewerSlots(_, versions) = server.deliver(S1, request).answer() else {
        panic!("expected a response");
    };
    assert!(versions[0].1 > changed.slot_version);
}

#[test]
fn restarted_session_server_is_compared_once_at_a_time() {
    let mut server = boot(D1, |_| {});
    let connection = stream(S1, D1);
    server.open_stream(connection, 65_536);
    server.deliver_on(connection, Message::Hello(process(S1, 1)));
    // The meta leader has not received a heartbeat of the new incarnation yet.
    let requests = to(
        &server.deliver(M1, heartbeat_ack(1, D1, &[process(S1, 0)])),
        S1,
    );
    assert!(
        matches!(requests[..], [Message::Digests { .. }]),
        "{requests:?}"
    );
}

#[test]
fn stopping_data_server_serves_until_it_holds_no_slot() {
    let mut server = serving(|_| {});
    let output = server.step(Input::Quit);
    let announced = to(&output, M1);
    assert!(
        matches!(&announced[..], [Message::Heartbeat(heartbeat)] if heartbeat.is_stopping),
        "{announced:?}"
    );
    assert!(!stops(&output));
    assert_eq!(fetch(&mut server), Ok(0));
    let table = SlotTable {
        epoch: Epoch { term: 1, count: 9 },
        server_list: Epoch { term: 1, count: 1 },
        slots: vec![SlotAssignment {
            leader: Some(D2),
            leader_epoch: Epoch { term: 1, count: 9 },
            followers: Vec::new(),
        }],
    };
    let taken_over = Message::HeartbeatAck {
        to: Incarnation(0),
        term: 1,
        table: Some(Arc::new(table)),
        server_list: None,
    };
    assert!(stops(&server.deliver(M1, taken_over)));
}

#[test]
fn stopping_data_server_does_not_wait_for_ever_nor_without_need() {
    let mut server = serving(|_| {});
    assert!(!stops(&server.step(Input::Quit)));
    assert!(stops(&server.fire(Timer::ShutdownTimeout)));
    let mut server = serving(|options| options.meta.graceful_shutdown = false);
    assert!(stops(&server.step(Input::Quit)));
    assert!(stops(&boot(D1, |_| {}).step(Input::Quit)));
}

fn stops(output: &StepOutput<SessionData>) -> bool {
    let mut effects = output.effects().iter();
    effects.any(|effect| matches!(effect, Effect::Stop(_)))
}
