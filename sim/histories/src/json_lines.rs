//! Writer of histories as JSON lines, one event a line, in the vocabulary of Jepsen.
//!
//! ```text
//! {"process": 1, "type": "invoke", "f": "put", "key": 3, "value": 41, "time": 1000000}
//! {"process": 1, "type": "ok", "f": "put", "key": 3, "value": 41, "time": 2300000}
//! ```
//!
//! The model `kv` reads the operations `get`, `put`, `delete` and `cas`, whose value is `[old, new]`. Times are in
//! nanoseconds. An operation of unknown outcome has no second event, and its client continues under a new process
//! number, since other checkers assume that a process has one operation open at a time.

use netsplit::kv::{Request, Response, Value};
use netsplit::sorted::SharedSort;
use netsplit::{NodeId, SortedMap};
use serde_json::json;

use netsplit_checkers::Call;

/// Writes the calls, which are in the order of their invocation.
pub fn write(calls: &[Call]) -> String {
    let clients = calls.iter().map(|call| call.client.number());
    let stride = clients.max().unwrap_or(0);
    let mut incarnations: SortedMap<NodeId, u32> = SortedMap::new();
    let mut events = Vec::with_capacity(2 * calls.len());
    for call in calls {
        let incarnation = incarnations.entry(call.client).or_default();
        let number = call.client.number() + *incarnation * stride;
        let (f, input) = match call.request {
            Request::Get(_) => ("get", json!(null)),
            Request::Put(_, value) => ("put", json!(value.name)),
            Request::Delete(_) => ("delete", json!(null)),
            Request::Cas(_, old, new) => ("cas", json!([old.map(name), new.name])),
        };
        let event = |kind, value, time| {
            let key = call.request.key().0;
            json!({"process": number, "type": kind, "f": f, "key": key, "value": value, "time": time})
        };
        let invoked = event("invoke", &input, call.invoked_at.as_nanos());
        events.push((call.invoked, invoked));
        let Some((response, at)) = call.response.zip(call.returned_at) else {
            *incarnation += 1;
            continue;
        };
        let found = match response {
            Response::Found(value, _) => json!(value.map(name)),
            Response::Written(_) => json!(null),
        };
        let (kind, value) = match (call.request, response) {
            (Request::Get(_), _) => ("ok", &found),
            // The format has no name for the value that a failed compare-and-set found.
            (Request::Cas(..), Response::Found(..)) => ("fail", &input),
            _ => ("ok", &input),
        };
        let mut ended = event(kind, value, at.as_nanos());
        if kind == "fail" {
            ended["error"] = crate::MISMATCH.into();
        }
        events.push((call.returned, ended));
    }
    events.sort_by_number(|(place, _)| *place);
    let lines = events.iter().map(|(_, event)| format!("{event}\n"));
    lines.collect()
}

fn name(value: Value) -> u64 {
    value.name
}
