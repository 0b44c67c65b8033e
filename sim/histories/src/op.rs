//! Operations in Jepsen's shape, and a history of them as Maelstrom writes it to `history.edn`.

use std::fmt::{self, Write};

use netsplit::custom_guarantee::Position;
use netsplit::sorted::SharedSort;

use crate::Datum;

/// An operation that a client invokes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Op {
    /// Its name, such as `write`.
    pub f: &'static str,
    /// The object that it is about, if there are several independent ones.
    pub key: Option<u64>,
    /// Its argument; nil for a read.
    pub value: Datum,
}

/// As in `write k3 4`. Keys are written with their `k`, by which a trace can be filtered.
impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.value.in_words();
        // The only step of a `send` is called the same.
        if value.split(' ').next() == Some(self.f) {
            return f.write_str(&value);
        }
        f.write_str(self.f)?;
        self.key.map_or(Ok(()), |key| write!(f, " k{key}"))?;
        match self.value {
            Datum::Nil => Ok(()),
            _ => write!(f, " {value}"),
        }
    }
}

impl Datum {
    /// Its text in a trace. That is EDN, but for steps, which read as in `append k3 7, r k4`.
    pub fn in_words(&self) -> String {
        let step = |step: &Datum| {
            let (name, key, value) = match step.elements() {
                [Datum::Keyword(name)] => return Some((*name).to_owned()),
                [Datum::Keyword(name), value] => return Some(format!("{name} {value}")),
                [Datum::Keyword(name), key, value] => (name, key, value),
                _ => return None,
            };
            let key = key.name().map_or_else(|| key.to_string(), str::to_owned);
            Some(match value {
                Datum::Nil => format!("{name} k{key}"),
                _ => format!("{name} k{key} {value}"),
            })
        };
        let steps: Option<Vec<String>> = self.elements().iter().map(step).collect();
        let steps = steps.filter(|it| !it.is_empty());
        steps.map_or_else(|| self.to_string(), |it| it.join(", "))
    }
}

/// The invocation or the completion of an [`Op`].
#[derive(Clone, Debug)]
pub struct OpEvent<'a> {
    /// Its place among all events, and its time.
    pub position: Position,
    /// `invoke`, `ok`, `fail` or `info`.
    pub kind: &'static str,
    /// The number of the client.
    pub process: u32,
    /// The operation.
    pub op: &'a Op,
    /// The value, without the key.
    pub value: &'a Datum,
    /// Further entries of its map, such as `error`.
    pub parts: Vec<(&'static str, Datum)>,
}

/// The text of a history, one event a line. A key stands before its value, as Jepsen's independent keys do.
pub fn edn_lines(mut events: Vec<OpEvent<'_>>) -> String {
    events.shared_sort_by_key(|event| event.position);
    let mut text = String::new();
    for (index, event) in events.iter().enumerate() {
        let (time, kind) = (event.position.at.as_nanos(), event.kind);
        let (process, f, value) = (event.process, event.op.f, event.value);
        // Writing to a string cannot fail.
        let _ = write!(
            text,
            "{{:index {index}, :time {time}, :type :{kind}, :process {process}, :f :{f}, :value "
        );
        let _ = match event.op.key {
            Some(key) => write!(text, "[{key} {value}]"),
            None => write!(text, "{value}"),
        };
        for (name, part) in &event.parts {
            let _ = write!(text, ", :{name} {part}");
        }
        text += "}\n";
    }
    text
}
