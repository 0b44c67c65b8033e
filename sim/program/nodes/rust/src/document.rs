//! The workloads `bank`, `queue`, `lock`, `watch` and `log`: the whole state is one value in a service.

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::node::{Answer, Code, Node, appended, integer, items};
use crate::store::Store;

/// A planted bug besides `blind-write`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bug {
    /// `half-transfer`: the largest transfers credit nothing.
    HalfTransfer,
    /// `unfenced`: the resource takes a write with any token.
    Unfenced,
}

fn number(value: &Value) -> i64 {
    value.as_i64().unwrap_or(0)
}

/// The entries of a list from a position on. The first has the position 1.
fn entries(list: &Value, from: i64) -> Value {
    let all = (1..).zip(items(list)).filter(|(place, _)| *place >= from);
    all.take(3).map(|entry| json!(entry)).collect()
}

/// Applies a request to the state.
fn execute(state: &mut Value, body: &Value, now_ms: i64, bug: Option<Bug>) -> Answer {
    let mut append = |item| {
        state["list"] = appended(&state["list"], item);
        items(&state["list"]).len()
    };
    Ok(match (body["type"].as_str(), body["token"].as_i64()) {
        (Some("enqueue"), _) => {
            append(&body["value"]);
            json!({})
        }
        (Some("send"), _) => json!({"offset": append(&body["msg"])}),
        (Some("write"), None) => json!({"revision": append(&body["value"])}),
        (Some("poll"), _) => json!({"msgs": entries(&state["list"], integer(&body["offset"]))}),
        (Some("watch"), _) => {
            json!({"changes": entries(&state["list"], integer(&body["after"]) + 1)})
        }
        (Some("dequeue"), _) => {
            let list = state["list"].as_array_mut();
            json!({"value": list.and_then(Vec::pop)})
        }
        (Some("transfer"), _) => {
            let amount = integer(&body["amount"]);
            let is_half = bug == Some(Bug::HalfTransfer) && amount > 90;
            for (side, change) in [("from", -amount), ("to", if is_half { 0 } else { amount })] {
                let account = body[side].to_string();
                state[&account] = json!(number(&state[&account]) + change);
            }
            json!({})
        }
        (Some("read"), _) => json!({"value": state}),
        (Some("acquire"), _) if number(&state["until"]) >= now_ms => json!({"token": null}),
        (Some("acquire"), _) => {
            state["until"] = json!(now_ms + integer(&body["lease_ms"]) + 1);
            state["token"] = json!(number(&state["token"]) + 1);
            json!({"token": state["token"]})
        }
        (Some("write"), Some(token))
            if token >= number(&state["written"]) || bug == Some(Bug::Unfenced) =>
        {
            state["written"] = json!(token);
            json!({})
        }
        (Some("release"), token) if token == state["token"].as_i64() => {
            state["until"] = json!(0);
            json!({})
        }
        _ => return Err(Code::ABORT),
    })
}

pub(crate) fn serve(store: Store, bug: Option<Bug>) {
    let node = Node::start();
    node.serve(|request| {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH);
        let now_ms = since_epoch.map_or(0, |span| span.as_millis() as i64);
        let mut before = store.update(node, "state", |old| {
            let mut state = old.clone();
            // A request that fails has changed nothing.
            let _ = execute(&mut state, &request.body, now_ms, bug);
            state
        })?;
        execute(&mut before, &request.body, now_ms, bug)
    });
}
