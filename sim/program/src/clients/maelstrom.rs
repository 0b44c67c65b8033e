//! A client with code: a program that takes operations as JSON lines, in the envelope and with the errors of Maelstrom.

use netsplit::NodeId;
use netsplit_histories::{Datum, Op};
use netsplit_testbed::scenario::ScenarioError;

use super::table::{Key, Kind, Table};
use super::{Answer, Call, Client, Input, Io, Protocol};
use crate::maelstrom::body::{self, Body, KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, is_definite};
use crate::output::{Lines, each_line};
use crate::text::printable;

/// The sender of all operations.
const DRIVER: &str = "c0";
const INIT_ID: u64 = 1;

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
        let name = |id: &NodeId| Datum::Text(id.to_string());
        if self.last_id == 0 {
            let servers = io.asked.iter().map(name).collect();
            let fields = [("node_id", name(&io.me)), ("node_ids", servers)];
            io.effects.stdin = self.line("init", &fields, io);
        }
        let mut fields = operation.request_fields(op);
        fields.extend(op.key.map(|key| ("key", Datum::Text(format!("k{key}")))));
        fields.push(("node", name(&io.server)));
        self.unsent = Some(self.line(operation.message_type(), &fields, io));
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
    fn line(&mut self, kind: &str, fields: &[(&str, Datum)], io: &mut Io<'_>) -> String {
        self.last_id += 1;
        let (me, body) = (io.me, body::request(kind, fields, self.last_id));
        let line = format!(r#"{{"src":"{DRIVER}","dest":"{me}","body":{body}}}"#);
        io.effects.sent = Some(body);
        line + "\n"
    }

    fn hand_over(&mut self, io: &mut Io<'_>) {
        let line = self.unsent.take_if(|_| self.is_initialised);
        io.effects.stdin.extend(line);
    }

    fn read_line(&mut self, line: &[u8], io: &mut Io<'_>) {
        let text = format!("its program wrote `{}`", printable(line, 200));
        let message = Body::of(str::from_utf8(line).unwrap_or_default());
        let body = &Body::of(message.text("body").unwrap_or_default());
        match (body.get("in_reply_to"), io.call()) {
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

fn answer(call: &Call, body: &Body<'_>) -> Result<Answer, String> {
    let operation = call.operation();
    let expected = operation.map_or("", |operation| operation.message_type());
    let reply = operation.and_then(|operation| operation.reply.as_ref());
    Ok(match body.get("code").filter(|_| body.kind() == "error") {
        Some(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED) if call.is_cas() => Answer::Mismatch(None),
        Some(KEY_DOES_NOT_EXIST) if call.is_read() || call.op.f == "delete" => {
            Answer::Done(Datum::Nil)
        }
        // These two say nothing about any other operation.
        Some(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED) => Answer::Unknown,
        Some(code) if is_definite(code) => Answer::Failed,
        Some(_) => Answer::Unknown,
        None if !body.is_ok_of(expected) => {
            return Err(format!(
                "its type is neither `{expected}_ok`, nor `error` with a `code`"
            ));
        }
        None if call.returns_value() => {
            let field = reply.map_or("value", |reply| reply.field);
            let value = body.datum(field).or_else(|| body.datum("value"));
            Answer::Done(value.ok_or_else(|| format!("it has no `{field}`"))?)
        }
        None => Answer::Done(Datum::Nil),
    })
}
