//! The history as Maelstrom writes it to `history.edn`.

use std::collections::BTreeMap;
use std::fmt::Write;

use netsplit::{ClientHistory, OpId, Outcome};

use crate::mode::Maelstrom;
use crate::names::Workload;
use crate::operation::{Call, Response, Step, payload};
use crate::text::joined;

/// The `:error` of an operation that got an error as its reply.
pub(crate) fn error(code: i64, text: &str) -> String {
    let name = match code {
        0 => "timeout",
        1 => "node-not-found",
        10 => "not-supported",
        11 => "temporarily-unavailable",
        12 => "malformed-request",
        13 => "crash",
        14 => "abort",
        20 => "key-does-not-exist",
        21 => "key-already-exists",
        22 => "precondition-failed",
        30 => "txn-conflict",
        _ => "unknown",
    };
    format!("[:{name} {}]", serde_json::Value::from(text))
}

/// Canonical JSON as EDN. The two write strings and numbers alike, and commas are spaces in EDN.
fn from_json(json: &str) -> String {
    let (mut edn, mut rest) = (String::new(), json);
    while let Some(start) = rest.find('"') {
        let mut is_escaped = false;
        let is_end = |it: char| {
            let is_end = it == '"' && !is_escaped;
            is_escaped = it == '\\' && !is_escaped;
            is_end
        };
        let end = rest[start + 1..]
            .find(is_end)
            .map_or(rest.len(), |it| start + it + 2);
        edn.extend([&between_strings(&rest[..start]), &rest[start..end]]);
        rest = &rest[end..];
    }
    edn + &between_strings(rest)
}

fn between_strings(json: &str) -> String {
    json.replace([':', ','], " ").replace("null", "nil")
}

fn list(items: impl IntoIterator<Item: std::fmt::Display>) -> String {
    format!("[{}]", joined(items, " "))
}

fn steps(steps: &[Step], workload: Workload) -> String {
    list(steps.iter().map(|step| match step {
        Step::Read(key, None) => format!("[:r {key} nil]"),
        Step::Read(key, Some(values)) if workload == Workload::TxnListAppend => {
            format!("[:r {key} {}]", list(values))
        }
        Step::Read(key, Some(value)) => format!("[:r {key} {}]", joined(value, "")),
        Step::Append(key, value) => format!("[:append {key} {value}]"),
        Step::Write(key, value) => format!("[:w {key} {value}]"),
    }))
}

/// The `:value` of an invocation, or of a completion with its response.
fn value(workload: Workload, call: &Call, response: Option<&Response>) -> String {
    match (call, response) {
        (Call::Echo(_), Some(Response::Json(json))) => {
            format!("{{:type \"echo_ok\", :echo {}}}", from_json(json))
        }
        (Call::ReadKey(key), Some(Response::Value(Some(value)))) => format!("[{key} {value}]"),
        (Call::Send { key, message }, Some(Response::Number(offset))) => {
            format!("[[:send \"{key}\" [{offset} {message}]]]")
        }
        (_, Some(Response::Json(json))) => from_json(json),
        (_, Some(Response::Elements(elements))) => list(elements),
        (_, Some(Response::Number(number))) => number.to_string(),
        (_, Some(Response::Polled(batches, _))) => {
            let batches = batches.iter().map(|(key, messages)| {
                let pairs = messages
                    .iter()
                    .map(|(offset, it)| format!("[{offset} {it}]"));
                format!("\"{key}\" {}", list(pairs))
            });
            format!("[[:poll {{{}}}]]", joined(batches, ", "))
        }
        (_, Some(Response::Txn(all))) | (Call::Txn(all), _) => steps(all, workload),
        (Call::Echo(number), _) => payload(*number),
        (Call::Generate | Call::Read, _) => "nil".to_owned(),
        (Call::Broadcast(value) | Call::AddElement(value), _) => value.to_string(),
        (Call::AddDelta(delta), _) => delta.to_string(),
        (Call::ReadKey(key), _) => format!("[{key} nil]"),
        (Call::Write { key, value }, _) => format!("[{key} {value}]"),
        (Call::Cas { key, from, to }, _) => format!("[{key} [{from} {to}]]"),
        (Call::Send { key, message }, _) => format!("[[:send \"{key}\" {message}]]"),
        (Call::Poll(_), _) => "[[:poll]]".to_owned(),
        (Call::Assign { keys, .. }, _) => list(keys.iter().map(|key| format!("\"{key}\""))),
    }
}

/// The text of a history, one event a line. As in Jepsen, a client gets a higher process number after an unknown outcome.
pub(crate) fn history(
    workload: Workload,
    history: &ClientHistory<'_, Maelstrom>,
    clients: usize,
    errors: &BTreeMap<OpId, String>,
) -> String {
    let (mut processes, mut events) = (Vec::from_iter(0..clients), Vec::new());
    for operation in &history.operations {
        let (call, place) = (
            &operation.request.call,
            operation.client.number() as usize - 1,
        );
        let mut rest = format!(":process {}, :f :{}", processes[place], call.name());
        if matches!(call, Call::Assign { rewinds: true, .. }) {
            rest += ", :seek-to-beginning? true";
        }
        if operation.is_final_read {
            rest += ", :final? true";
        }
        let event = |kind, response| {
            format!(
                ":{kind}, {rest}, :value {}",
                value(workload, call, response)
            )
        };
        events.push((operation.invoked, event("invoke", None)));
        let error = errors.get(&operation.id).map(|it| format!(", :error {it}"));
        let error = error.unwrap_or_default();
        let completion = match operation.outcome {
            // A read that finds no key has read nil. Knossos lets that pass anywhere, as it does a failed read.
            Outcome::Ok(Response::Refused(_)) if matches!(call, Call::ReadKey(_)) => {
                event("ok", None) + &error
            }
            Outcome::Ok(Response::Refused(_)) | Outcome::Failed => event("fail", None) + &error,
            Outcome::Ok(response) => event("ok", Some(response)),
            Outcome::Unknown => {
                processes[place] += clients;
                event("info", None) + &error
            }
        };
        events.extend(operation.ended.map(|ended| (ended, completion)));
    }
    events.sort_by_key(|event| event.0);
    let mut text = String::new();
    for (index, (position, event)) in events.iter().enumerate() {
        let time = position.at.as_nanos();
        let _ = writeln!(text, "{{:index {index}, :time {time}, :type {event}}}");
    }
    text
}

#[cfg(test)]
mod tests {
    #[test]
    fn json_becomes_edn_outside_of_its_strings() {
        let edn = super::from_json(r#"{"a:\"null\\":[null,1],"b":"c,d"}"#);
        assert_eq!(edn, r#"{"a:\"null\\" [nil 1] "b" "c,d"}"#);
    }
}
