//! The example of `docs/contributing.md`: `get` and `set` in the text protocol of memcached. Only its test builds it.

use netsplit_histories::{Datum, Op};
use netsplit_testbed::scenario::ScenarioError;

use super::table::{Key, Kind, Table};
use super::{Answer, Client, Input, Io, Protocol, Tcp};

#[derive(Clone)]
pub(super) struct Memcached(pub(super) Tcp);

impl Protocol for Memcached {
    const KEYS: &'static [Key] = &[Key::new("memcached", Kind::Port, "Port of memcached.")];

    fn read(table: &Table<'_>) -> Result<Memcached, ScenarioError> {
        Ok(Memcached(Tcp::new(table.get("memcached"))))
    }
}

impl Client for Memcached {
    fn invoke(&mut self, op: &Op, io: &mut Io<'_>) {
        let (key, value) = (op.key.unwrap_or(0), op.value.to_string());
        let request = match op.f {
            "get" | "read" => format!("get k{key}\r\n"),
            "put" | "write" => format!("set k{key} 0 0 {}\r\n{value}\r\n", value.len()),
            _ => return io.end(Answer::Unsupported, "memcached has `get` and `put`"),
        };
        self.0.send(request, io);
    }

    fn on_input(&mut self, input: Input, io: &mut Io<'_>) {
        let Some(received) = self.0.receive(input, io) else {
            return;
        };
        let response = String::from_utf8_lossy(received.bytes);
        let answer = match Vec::from_iter(response.split("\r\n"))[..] {
            ["STORED" | "END", ""] => Answer::Done(Datum::Nil),
            [_, value, "END", ""] => Answer::Done(Datum::Text(value.to_owned())),
            ["ERROR" | "NOT_STORED", ""] => Answer::Failed,
            [line, ""] if !line.starts_with("VALUE") => Answer::Unknown,
            _ => return, // The rest is still on its way.
        };
        io.end(answer, received.text());
    }
}
