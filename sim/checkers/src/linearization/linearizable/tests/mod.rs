//! The checker and each of its algorithms, on handwritten and random histories.

mod invalid;
mod properties;
mod results;
mod valid;

use netsplit::kv::{Key, KvCall, Request, Response, Revision, Value};
use netsplit::{NodeId, OpId, Time};

use super::history::KeyHistory;
use super::{Calls, brute_force, check, gibbons_korach, wgl};
use crate::{Call, Findings};

const BUDGET: u64 = 1_000_000;

fn v(name: u64) -> Value {
    Value { name, bytes: 8 }
}

fn key() -> Key {
    Key(3)
}

fn get() -> Request {
    Request::Get(key())
}

fn put(name: u64) -> Request {
    Request::Put(key(), v(name))
}

fn delete() -> Request {
    Request::Delete(key())
}

fn cas(expected: Option<u64>, name: u64) -> Request {
    Request::Cas(key(), expected.map(v), v(name))
}

fn found(name: u64, revision: u64) -> Option<Response> {
    Some(Response::Found(Some(v(name)), Revision(revision)))
}

fn absent(revision: u64) -> Option<Response> {
    Some(Response::Found(None, Revision(revision)))
}

fn written(revision: u64) -> Option<Response> {
    Some(Response::Written(Revision(revision)))
}

/// A history from the invocation, return, request and response of each call.
fn history(calls: &[(u64, u64, Request, Option<Response>)]) -> Vec<Call> {
    let call = |(index, &(invoked, returned, request, response)): (usize, &_)| Call {
        client: NodeId::client(index as u32 + 1),
        op: OpId(index as u32),
        exchange: KvCall::new(request, response),
        invoked,
        returned: match response {
            Some(_) => returned,
            None => u64::MAX,
        },
        invoked_at: Time::from_nanos(invoked),
        returned_at: response.map(|_| Time::from_nanos(returned)),
    };
    calls.iter().enumerate().map(call).collect()
}

fn all_on_one_key(calls: &[Call]) -> Vec<u32> {
    (0..calls.len() as u32).collect()
}

/// The result of the zones, if they suffice.
fn by_zones(calls: &[Call]) -> Option<bool> {
    let mut history = KeyHistory::default();
    let result = history
        .build(Calls::Stored(calls), &all_on_one_key(calls))
        .and_then(|()| gibbons_korach::check(&history, Calls::Stored(calls)));
    match result {
        Err(_) => Some(false),
        Ok(()) => history.zones_suffice().then_some(true),
    }
}

/// The result of the search, if the budget suffices.
fn by_wgl_within(calls: &[Call], budget: u64) -> Option<bool> {
    let mut history = KeyHistory::default();
    match history.build(Calls::Stored(calls), &all_on_one_key(calls)) {
        Err(_) => Some(false),
        Ok(()) => {
            wgl::check(&history, Calls::Stored(calls), &mut { budget }).map(|result| result.is_ok())
        }
    }
}

fn by_wgl(calls: &[Call]) -> Option<bool> {
    by_wgl_within(calls, BUDGET)
}

/// Asserts that all algorithms accept the history.
#[track_caller]
fn assert_holds(calls: &[(u64, u64, Request, Option<Response>)]) {
    let calls = history(calls);
    assert_eq!(check(&calls, BUDGET), Findings::default());
    assert_eq!(by_wgl(&calls), Some(true));
    assert!(brute_force::is_linearizable(&calls));
}

/// Asserts that all algorithms reject the history, and returns the evidence.
#[track_caller]
fn assert_violated(calls: &[(u64, u64, Request, Option<Response>)]) -> String {
    let calls = history(calls);
    assert_eq!(by_wgl(&calls), Some(false));
    assert!(!brute_force::is_linearizable(&calls));
    check(&calls, BUDGET).evidence().expect("it is violated")
}
