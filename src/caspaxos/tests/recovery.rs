//! Recovery from disk, and disk failures.

use std::sync::Arc;

use netsplit::process::{DiskError, Input, Process};
use netsplit::{Config, Now, Outbox};

use super::*;

#[test]
fn server_recovers_promises_and_accepted_states() {
    let disk = [
        Ok(promised_record(ballot(3, 2))),
        Ok(accepted_record(ballot(3, 2), &held(1, 4))),
        Ok(promised_record(ballot(6, 3))),
    ];
    let server = server_with(3, &disk);
    let register = &server.process.registers[&K];
    assert_eq!(register.promised(), ballot(6, 3));
    assert_eq!(register.accepted_ballot(), ballot(3, 2));
    assert_eq!(*register.accepted(), held(1, 4));
}

#[test]
fn accepted_record_implies_promise_of_its_ballot() {
    let server = server_with(3, &[Ok(accepted_record(ballot(3, 2), &held(1, 4)))]);
    assert_eq!(server.process.registers[&K].promised(), ballot(3, 2));
}

#[test]
fn ballots_differ_between_incarnations() {
    let servers = (1..=3).map(n).collect();
    let options = Options::default();
    let config = Arc::new(Config { servers, options });
    let disk = [Ok(Record::Identity(n(1)))];
    let mut out = Outbox::new();
    let mut server = Server::boot(
        &config,
        n(1),
        Incarnation(2),
        Now::default(),
        &disk,
        &mut out,
    );
    server.step(
        Now::default(),
        Input::Delivered(c(1), request(1, get())),
        &mut out,
    );
    let first = out.effects()[0].to_string();
    assert_eq!(first, "send n2 past flush: k7 prepare 1/n1/2");
}

#[test]
fn server_ignores_torn_record() {
    let disk = [Ok(promised_record(ballot(3, 2))), Err(Damage::Torn)];
    let (server, output) = TestNode::<Server>::boot(n(1), 3, Options::default(), &disk);
    output.assert_effects("note finds a torn tail");
    assert_eq!(server.process.registers[&K].promised(), ballot(3, 2));
}

#[test]
fn server_with_corrupt_record_stops() {
    let disk = [Err(Damage::Rotten), Ok(promised_record(ballot(3, 2)))];
    let (_, output) = TestNode::<Server>::boot(n(1), 3, Options::default(), &disk);
    output.assert_effects(
        "note corrupt record
         stop: a record on disk is corrupt: what it promised is lost",
    );
}

#[test]
fn server_with_empty_disk_stops() {
    let servers = (1..=3).map(n).collect();
    let options = Options::default();
    let config = Arc::new(Config { servers, options });
    let mut out = Outbox::new();
    Server::boot(&config, n(1), Incarnation(1), Now::default(), &[], &mut out);
    assert_eq!(
        out.to_string(),
        "note disk is empty\nstop: its disk was wiped: what it promised is lost\n"
    );
}

#[test]
fn server_stops_when_disk_fails() {
    server(3)
        .step(Input::Failed(DiskError::Full))
        .assert_effects(
            "note disk failed: the disk is full
         stop: its disk failed",
        );
}

#[test]
fn server_compacts_when_enough_records_are_all_durable() {
    let options = Options {
        compact_after: 10,
        ..Options::default()
    };
    let mut disk = vec![Ok(accepted_record(ballot(1, 2), &held(1, 4)))];
    disk.resize(14, Ok(promised_record(ballot(2, 2))));
    let (mut server, _) = TestNode::<Server>::boot(n(1), 3, options, &disk);
    server.step(Input::Resolved(Vec::new())).assert_effects("");
    server.deliver(n(2), prepare(ballot(4, 2)));
    server.deliver(n(2), prepare(ballot(5, 2)));
    server.flushed(1).assert_effects("");
    server.flushed(2).assert_effects("");
    let current = vec![
        Record::Identity(n(1)),
        accepted_record(ballot(1, 2), &held(1, 4)),
        promised_record(ballot(5, 2)),
    ];
    let output = server.deliver(n(2), prepare(ballot(6, 2)));
    assert_eq!(output.effects()[1], netsplit::Effect::Rewrite(current));
}
