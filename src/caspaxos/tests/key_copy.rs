//! Reports of a coordinator that copies keys, and their effect on the other servers.

use super::super::configuration::Configuration;
use super::acceptor_change::{configuration, confirmed, coordinator, server_of_four};
use super::*;

/// `n1` that copies the keys from `k0` to `k9`, eight at once, from the last one down.
fn copying() -> (TestNode<Server>, Arc<Configuration>) {
    let (mut server, joint) = coordinator();
    let keys: Vec<Key> = (0..10).map(Key).collect();
    server.deliver(n(2), confirmed(Some(&joint), 2, &keys));
    (server, joint)
}

fn progress(joint: &Arc<Configuration>, left: usize) -> Message {
    let configuration = Some(Arc::clone(joint));
    Message::CopyProgress {
        configuration,
        left,
    }
}

#[test]
fn coordinator_reports_progress_once_for_each_window() {
    let (mut server, joint) = copying();
    let mut reports_after_copy_of = |key| {
        let promise = register::Message::Promise {
            ballot: own(1),
            accepted: Ballot::ZERO,
            held: Arc::new(empty()),
        };
        let promise = Message::Register(Some(Arc::clone(&joint)), Key(key), promise);
        let output = server.deliver(n(2), promise).to_string();
        let reports = output.lines().filter(|line| line.contains("progress"));
        reports.map(String::from).collect::<Vec<_>>()
    };
    assert_eq!(reports_after_copy_of(9), [""; 0]);
    let expected = [2, 3, 4].map(|to| format!("send n{to}: copy progress, 8 keys left, epoch @1"));
    assert_eq!(reports_after_copy_of(8), expected);
    assert_eq!(reports_after_copy_of(6), [""; 0]);
}

#[test]
fn progress_of_coordinator_puts_off_takeover() {
    let mut server = server_of_four(2, &[]);
    let joint = configuration(1, &[1, 2, 4], &[1, 2, 3]);
    server.deliver(n(1), Message::Configuration(Arc::clone(&joint)));
    let output = server.deliver(n(1), progress(&joint, 8));
    output.assert_effects("arm AcceptorChange within 1s..3s");
}

#[test]
fn second_coordinator_stops_only_if_it_has_more_keys_left() {
    let (mut server, joint) = copying();
    // With as many keys left, the server with the lower number goes on.
    let output = server.deliver(n(3), progress(&joint, 10));
    output.assert_effects("");
    assert!(server.process.change.step.is_some());
    let output = server.deliver(n(3), progress(&joint, 9));
    output.assert_effects("arm AcceptorChange within 1s..3s");
    assert_eq!(server.process.change.step, None);
}
