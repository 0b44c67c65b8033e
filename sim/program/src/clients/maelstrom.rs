//! A client with code: a program that takes operations as JSON lines, in the envelope and with the errors of Maelstrom.

use netsplit_histories::{Datum, Op};
use netsplit_testbed::scenario::ScenarioError;
use serde_json::{Value, json};

use super::table::{Key, Kind, Table};
use super::{Answer, Call, Client, Input, Io, Protocol};
use crate::output::{Lines, each_line};
use crate::text::printable;

/// The sender of all operations.
const DRIVER: &str = "c0";
const INIT_ID: u64 = 1;

/// Maelstrom's codes for a key that does not exist, and for a `cas` that does not match.
pub(crate) const KEY_DOES_NOT_EXIST: i64 = 20;
pub(crate) const PRECONDITION_FAILED: i64 = 22;

/// Whether an error with this code says that the operation did not happen and never will.
pub(crate) fn is_definite(code: i64) -> bool {
    matches!(code, 1 | 10 | 11 | 12 | 14 | 20 | 21 | 22 | 30)
}

/// The conversation with one life of the program.
#[derive(Clone, Default)]
pub(super) struct Maelstrom {
    stdout: Lines,
    is_initialised: bool,
    /// The id of the last message; 0 before the first.
    last_id: u64,
    /// The line of the open operation, until the program is initialised.
    unsent: Option<String>,
}

impl Protocol for Maelstrom {
    const KEYS: &'static [Key] = &[Key::new(
        "command",
        Kind::Program,
        "A program that takes the operations as JSON lines, in place of a port and requests.",
    )];

    fn read(_: &Table<'_>) -> Result<Maelstrom, ScenarioError> {
        Ok(Maelstrom::default())
    }
}

impl Client for Maelstrom {
    fn invoke(&mut self, op: &Op, io: &mut Io<'_>) {
        let Some(operation) = io.call().and_then(Call::operation) else {
            return;
        };
        if self.last_id == 0 {
            let init = json!({ "type": "init", "node_id": io.me, "node_ids": io.asked });
            io.effects.stdin = self.line(init, io);
        }
        let mut body = json!({ "type": operation.message_type() });
        for (field, value) in operation.request_fields(op) {
            body[field] = json!(value);
        }
        if let Some(key) = op.key {
            body["key"] = format!("k{key}").into();
        }
        body["node"] = json!(io.server);
        self.unsent = Some(self.line(body, io));
        self.hand_over(io);
    }

    fn on_input(&mut self, input: Input, io: &mut Io<'_>) {
        match input {
            Input::Output(stdout) => {
                for line in each_line(&self.stdout.complete(stdout)).filter(|it| !it.is_empty()) {
                    self.read_line(line, io);
                }
                self.hand_over(io);
            }
            Input::Exited(why) if !self.is_initialised => {
                let text = format!("{} has not answered `init`: {why}", io.me);
                io.end(Answer::Mistake(None), text);
            }
            // The next operation gets a new program.
            Input::Exited(why) | Input::Timeout(why) => {
                io.give_up(std::mem::take(self).unsent.is_none(), why);
            }
            Input::Arrival(_) | Input::Wake => {}
        }
    }
}

impl Maelstrom {
    fn line(&mut self, mut body: Value, io: &mut Io<'_>) -> String {
        self.last_id += 1;
        body["msg_id"] = self.last_id.into();
        io.effects.sent = Some(body.to_string());
        format!(
            "{}\n",
            json!({ "src": DRIVER, "dest": io.me, "body": body })
        )
    }

    fn hand_over(&mut self, io: &mut Io<'_>) {
        let line = self.unsent.take_if(|_| self.is_initialised);
        io.effects.stdin.extend(line);
    }

    fn read_line(&mut self, line: &[u8], io: &mut Io<'_>) {
        let text = format!("its program wrote `{}`", printable(line, 200));
        let message = serde_json::from_slice::<Value>(line).unwrap_or_default();
        let (body, call) = (&message["body"], io.call());
        match (body["in_reply_to"].as_u64(), call) {
            (None, _) => {
                let why = "which is no JSON with `body.in_reply_to`. A log belongs on stderr";
                io.end(Answer::Invalid, format_args!("{text}, {why}"));
            }
            (Some(INIT_ID), _) => self.is_initialised = true,
            (Some(id), Some(call)) if id == self.last_id && io.effects.answer.is_none() => {
                match answer(call, body) {
                    Ok(answer) => io.end(answer, text),
                    Err(why) => io.end(Answer::Invalid, format_args!("{text}, and {why}")),
                }
            }
            _ => {}
        }
    }
}

fn answer(call: &Call, body: &Value) -> Result<Answer, String> {
    let (kind, operation) = (body["type"].as_str().unwrap_or_default(), call.operation());
    let expected = operation.map_or("", |operation| operation.message_type());
    let reply = operation.and_then(|operation| operation.reply.as_ref());
    Ok(match body["code"].as_i64().filter(|_| kind == "error") {
        Some(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED) if call.is_cas() => Answer::Mismatch(None),
        Some(KEY_DOES_NOT_EXIST) if call.is_read() || call.op.f == "delete" => {
            Answer::Done(Datum::Nil)
        }
        // These two say nothing about any other operation.
        Some(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED) => Answer::Unknown,
        Some(code) if is_definite(code) => Answer::Failed,
        Some(_) => Answer::Unknown,
        None if kind.strip_suffix("_ok") != Some(expected) => {
            return Err(format!(
                "its type is neither `{expected}_ok`, nor `error` with a `code`"
            ));
        }
        None if call.returns_value() => {
            let field = reply.map_or("value", |reply| reply.field);
            let value = body
                .get(field)
                .or(body.get("value"))
                .and_then(|it| Datum::from_json(&it.to_string()));
            Answer::Done(value.ok_or_else(|| format!("it has no `{field}`"))?)
        }
        None => Answer::Done(Datum::Nil),
    })
}
