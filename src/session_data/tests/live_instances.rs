//! Unit tests of the checker of `live_instances_stay_listed`. The first client publishes, and the second one subscribes.

use netsplit::custom_guarantee::{Position, Verdict};
use netsplit::process::Outcome;
use netsplit::{ClientHistory, ClientOperation, OpId, Time};

use super::super::ids::Version;
use super::super::live_instances::guarantee;
use super::super::marker::Marker;
use super::super::request::{Request, Response};
use super::*;

type Step = (NodeId, Request, Response);

fn publish(name: u64) -> Step {
    let request = Request::Publish(SERVICE, value(name));
    (C1, request, Response::Acknowledged)
}

fn withdraw(service: Key) -> Step {
    (C1, Request::Withdraw(service), Response::Acknowledged)
}

/// A read by an incarnation of a client, with the value of the first process of the first client, if any.
fn look(client: NodeId, incarnation: u32, name: Option<u64>) -> Step {
    let reader = RegisterId {
        incarnation: Incarnation(incarnation),
        ..id(SERVICE, client)
    };
    let listed = name.map(|name| (id(SERVICE, C1), value(name)));
    let shown = listed.into_iter().chain([(reader, Marker::Reader.value())]);
    let response = Response::Shown(Version::default(), shown.collect());
    (client, Request::Look(SERVICE), response)
}

/// Accused operations, and the number of judged ones, if these steps follow a publication that the subscriber has seen.
fn judge(steps: &[Step]) -> (Vec<u32>, u64) {
    let steps = [&[publish(1), look(C2, 0, Some(1))], steps].concat();
    let operations = (0..).zip(&steps).map(|(op, (client, request, response))| {
        let at = |half| Position::new(u64::from(op) * 2 + half, Time::ZERO);
        let mut operation = ClientOperation::new(OpId(op), *client, request, at(0));
        (operation.outcome, operation.ended) = (Outcome::Ok(response), Some(at(1)));
        operation
    });
    let options = config(|options| options.live_instances_stay_listed = true).options;
    let guarantee = guarantee(&options).expect("it is asked for");
    let judgement = guarantee.check(&ClientHistory::new(operations.collect(), true));
    let accused = match judgement.verdict {
        Verdict::Violated { operations, .. } => operations.iter().map(|op| op.0).collect(),
        _ => Vec::new(),
    };
    (accused, judgement.judged)
}

#[test]
fn guarantee_is_not_checked_by_default() {
    assert!(guarantee(&Options::default()).is_none());
}

#[test]
fn instance_that_stays_listed_with_another_value_is_judged_and_passes() {
    let steps = [publish(2), look(C2, 0, Some(2)), look(C1, 0, None)];
    assert_eq!(judge(&steps), (vec![], 1));
}

#[test]
fn instance_that_vanishes_and_later_reads_or_publishes_is_a_violation() {
    let vanishes = look(C2, 0, None);
    assert_eq!(judge(&[vanishes.clone(), look(C1, 0, None)]).0, [1, 2, 3]);
    let steps = [vanishes, publish(2), look(C2, 0, Some(2))];
    assert_eq!(judge(&steps).0, [1, 2, 3]);
}

#[test]
fn instance_that_may_have_died_can_vanish() {
    let steps = [look(C1, 0, None), look(C2, 0, None), look(C1, 1, None)];
    assert_eq!(judge(&steps), (vec![], 0));
}

#[test]
fn restarted_subscriber_has_no_earlier_list() {
    assert_eq!(judge(&[look(C2, 1, None), look(C1, 0, None)]), (vec![], 0));
}

#[test]
fn only_a_withdrawal_between_the_listed_value_and_the_read_excuses() {
    let is_excused = |steps: &[Step]| judge(&[steps, &[look(C1, 0, None)]].concat()).0.is_empty();
    let (withdrawn, vanishes) = (|| withdraw(SERVICE), || look(C2, 0, None));
    assert!(is_excused(&[withdrawn(), vanishes()]));
    assert!(is_excused(&[withdrawn(), publish(2), vanishes()]));
    assert!(!is_excused(&[vanishes(), withdrawn()]));
    assert!(!is_excused(&[withdraw(OTHER), vanishes()]));
    let seen_again = [withdrawn(), publish(2), look(C2, 0, Some(2)), vanishes()];
    assert!(!is_excused(&seen_again));
}
