//! What a response means for the operation that it answers.

use minijinja::Value;
use minijinja::value::{Serde, ValueKind};
use netsplit::{NodeId, Outcome, kv};

use super::redis::{self, Command, Reply};
use super::{Answer, http};
use crate::system::operation::{Data, Request, Response};
use crate::system::options::Exchange;
use crate::system::templates::{Variables, evaluate};
use crate::text::{joined, printable};

/// A response as expressions see it, and what it means where the scenario has none.
pub(super) struct Reading {
    pub(super) variables: Variables,
    /// The response in a line.
    pub(super) text: String,
    is_ok: bool,
    /// Whether the server has served a write without saying that it is done.
    pub(super) is_accepted: bool,
    has_failed: bool,
    /// None if the response can mean both.
    has_swapped: Option<bool>,
    value: Value,
}

impl Reading {
    pub(super) fn of_http(response: &http::Response, operation: &str) -> Reading {
        let (status, body) = (response.status, String::from_utf8_lossy(&response.body));
        let json = serde_json::from_slice::<serde_json::Value>(&response.body);
        let json = json.map_or(Value::UNDEFINED, |it| Serde(it).into());
        // 202 promises nothing (RFC 9110, 15.3.3).
        let is_success = (200..300).contains(&status) && status != 202;
        Reading {
            text: format!("{status} {}", printable(body.trim(), 200)),
            is_ok: is_success
                || matches!(
                    (operation, status),
                    ("get" | "delete" | "cas", 404) | ("cas", 409 | 412)
                ),
            is_accepted: matches!(status, 202 | 301..=303),
            has_failed: false,
            has_swapped: Some((200..300).contains(&status) || status == 303),
            value: match json.kind() {
                _ if !(200..300).contains(&status) => ().into(),
                ValueKind::Undefined => body.trim().into(),
                _ => json.clone(),
            },
            variables: Variables::from([
                ("status", status.into()),
                ("headers", Value::from_pairs(response.headers.clone())),
                ("body", body.into()),
                ("json", json),
            ]),
        }
    }

    pub(super) fn of_redis(commands: &[Command], replies: &[Reply], operation: &str) -> Reading {
        let results = redis::results(commands, replies);
        let error = replies.iter().find_map(Reply::error);
        let has_run = error.is_none() && !results.iter().any(redis::is_refused);
        let has_declined = matches!(operation, "put" | "add" | "delete")
            && (results.iter())
                .any(|it| it.0 == Command::Conditional && it.1.truth() == Some(false));
        // The last command may be a transaction, of which any part can be the one that compares.
        let last = replies.last().unwrap_or(&Reply::Nil);
        Reading {
            text: printable(joined(replies, ", "), 200),
            is_ok: has_run && !has_declined,
            is_accepted: has_run && has_declined,
            has_failed: redis::has_failed(&results),
            has_swapped: last.truth(),
            value: results.last().map_or(().into(), |it| it.1.value()),
            variables: Variables::from([
                ("reply", last.value()),
                ("replies", replies.iter().map(Reply::value).collect()),
                ("error", error.into()),
            ]),
        }
    }

    /// The end of an operation that this server has answered so.
    pub(super) fn answer(
        &self,
        server: NodeId,
        exchange: &Exchange,
        request: &Request,
        values: Values,
    ) -> Answer {
        let text = format!("{server} answered `{}`", self.text);
        match self.outcome(exchange, request.operation().unwrap_or_default(), values) {
            Ok(outcome) => Answer::Ended(outcome, text),
            Err((Some(key), why)) => Answer::Mistake(key, format!("{why}, after {text}")),
            Err((None, why)) => Answer::Invalid(format!("{text}, and {why}")),
        }
    }

    /// The error says what cannot be understood, or has the key of the expression that fails.
    fn outcome(
        &self,
        exchange: &Exchange,
        operation: &str,
        values: Values,
    ) -> Result<Outcome<Response>, (Option<&'static str>, String)> {
        let written = |key, text: &str| {
            let value = (!text.is_empty()).then(|| evaluate(text, &self.variables));
            value.transpose().map_err(|why| (Some(key), why))
        };
        let holds = |key, text| written(key, text).map(|it| it.map(|it| it.is_true()));
        // An expression for `failed` can claim what counts as a success otherwise.
        if holds("failed", &exchange.failed)?.unwrap_or(self.has_failed) {
            return Ok(Outcome::Failed);
        }
        if !holds("ok", &exchange.ok)?.unwrap_or(self.is_ok) {
            return Ok(match operation {
                "get" => Outcome::Failed,
                _ if self.is_accepted => Outcome::Ok(Response::Accepted),
                _ => Outcome::Unknown,
            });
        }
        let found = || {
            let value = written("value", &exchange.value)?;
            (values.read(value.as_ref().unwrap_or(&self.value))).map_err(|why| (None, why))
        };
        Ok(Outcome::Ok(match operation {
            "get" => found()?,
            "cas" => match holds("swapped", &exchange.swapped)?.or(self.has_swapped) {
                Some(true) => Response::Done,
                Some(false) if exchange.value.is_empty() => Response::Mismatch,
                Some(false) => found()?,
                None => Response::Accepted,
            },
            _ => Response::Done,
        }))
    }
}

/// The kind and the size of what the workload writes.
#[derive(Clone, Copy)]
pub(super) struct Values {
    pub(super) data: Data,
    pub(super) bytes: u32,
}

impl Values {
    /// The letter with which a template can fill a value up.
    pub(super) const PADDING: char = 'x';

    /// The response to a read that has found this.
    pub(super) fn read(self, found: &Value) -> Result<Response, String> {
        let is_absent = found.is_none() || found.is_undefined() || found.as_str() == Some("");
        let value = |it: &Value| {
            let name = u64::try_from(number(it)?).map_err(|_| no_number(it))?;
            Ok::<_, String>(kv::Value {
                name,
                bytes: self.bytes,
            })
        };
        Ok(match self.data {
            Data::Registers => Response::Found((!is_absent).then(|| value(found)).transpose()?),
            Data::Counters => Response::Sum(if is_absent { 0 } else { number(found)? }),
            Data::Sets if is_absent => Response::Elements(Vec::new()),
            Data::Sets => {
                let elements: Vec<Value> = match (found.as_str(), found.try_iter()) {
                    (Some(text), _) => text
                        .split([',', ' ', '\n', '\r'])
                        .filter(|it| !it.is_empty())
                        .map(Value::from)
                        .collect(),
                    (None, Ok(items)) => items.collect(),
                    (None, Err(_)) => vec![found.clone()],
                };
                Response::Elements(elements.iter().map(value).collect::<Result<_, _>>()?)
            }
        })
    }
}

fn no_number(value: &Value) -> String {
    format!(
        "`{}` is not a value of the workload, which writes whole numbers",
        printable(value.to_string(), 100)
    )
}

fn number(value: &Value) -> Result<i64, String> {
    let written = value
        .as_str()
        .map(|it| it.trim().trim_end_matches(Values::PADDING).parse().ok());
    let number = written.unwrap_or_else(|| value.as_i64().filter(|_| value.is_number()));
    number.ok_or_else(|| no_number(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(reading: &Reading, operation: &str) -> String {
        let (data, bytes) = (Data::Registers, 1);
        match reading
            .outcome(&Exchange::default(), operation, Values { data, bytes })
            .unwrap()
        {
            Outcome::Ok(response) => response.to_string(),
            other => format!("{other:?}"),
        }
    }

    #[test]
    fn status_that_promises_nothing_acknowledges_nothing() {
        for (operation, status, expected) in [
            ("put", 204, "done"),
            ("put", 202, "accepted"),
            ("cas", 202, "accepted"),
            ("put", 303, "accepted"),
            ("put", 304, "Unknown"),
            ("put", 307, "Unknown"),
            ("get", 202, "Failed"),
            ("get", 304, "Failed"),
        ] {
            let (headers, body) = Default::default();
            let reading = Reading::of_http(
                &http::Response {
                    status,
                    headers,
                    body,
                },
                operation,
            );
            assert_eq!(
                outcome(&reading, operation),
                expected,
                "{operation} {status}"
            );
        }
    }

    #[test]
    fn replies_within_a_list_count() {
        let transaction = "WATCH k\nmulti\nSET k 1 XX\nEXEC";
        for (operation, request, replies, expected) in [
            ("put", transaction, "+OK +OK +QUEUED *1 +OK", "done"),
            ("put", transaction, "+OK +OK +QUEUED *1 -ERR", "Unknown"),
            ("put", transaction, "+OK +OK +QUEUED *1 $-1", "accepted"),
            ("put", transaction, "+OK +OK +QUEUED *-1", "Failed"),
            ("put", transaction, "+OK +OK -ERR -EXECABORT", "Failed"),
            ("put", "SET k 1\nMULTI\nEXEC", "+OK +OK *-1", "Unknown"),
            ("put", "SET k 1 GET", "$-1", "done"),
            ("get", "MULTI\nGET k\nEXEC", "+OK +QUEUED *1 :7", "found v7"),
            ("get", "MULTI\nGET k\nEXEC", "+OK +QUEUED *-1", "Failed"),
            ("cas", "EVAL x 0", "*1 :0", "no match"),
            ("cas", "EVAL x 0", "*1 :1", "done"),
            ("cas", "EVAL x 0", "*2 :0 :7", "accepted"),
        ] {
            let exchange = Exchange {
                request: request.to_owned(),
                ..Exchange::default()
            };
            let (_, commands) = redis::request(&exchange, &Variables::new()).unwrap();
            let bytes = replies.replace(' ', "\r\n") + "\r\n";
            let all = redis::parse_all(bytes.as_bytes(), commands.len())
                .unwrap()
                .unwrap();
            let reading = Reading::of_redis(&commands, &all, operation);
            assert_eq!(
                outcome(&reading, operation),
                expected,
                "{request}: {replies}"
            );
        }
    }
}
