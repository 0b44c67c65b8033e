//! Maelstrom's messages: one JSON object a line, with `src`, `dest` and `body`.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use netsplit::{Kinds, Size};
use netsplit_histories::Datum;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use super::body::Body;
use super::services::Service;
use crate::text::printable;

/// A sender or a receiver.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Address {
    Node(u32),
    Client(u32),
    Service(Service),
}

impl Address {
    fn parse(name: &str) -> Option<Address> {
        let number = |digits: &str| {
            let is_plain = digits == "0" || !digits.starts_with(['0', '+']);
            digits.parse().ok().filter(|_| is_plain)
        };
        match name.split_at_checked(1)? {
            ("n", digits) => number(digits).map(Address::Node),
            ("c", digits) => number(digits).map(Address::Client),
            _ => Service::named(name).map(Address::Service),
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Address::Node(number) => write!(f, "n{number}"),
            Address::Client(number) => write!(f, "c{number}"),
            Address::Service(service) => f.write_str(service.name()),
        }
    }
}

/// A message, as its receiver reads it.
#[derive(Clone, Debug)]
pub(crate) struct Message {
    /// Its number among the messages of the run.
    pub(crate) id: u64,
    pub(crate) src: Address,
    pub(crate) dest: Address,
    /// The line, with its end.
    line: Arc<str>,
    body: Range<usize>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Envelope<'a> {
    #[serde(borrow)]
    src: Cow<'a, str>,
    #[serde(borrow)]
    dest: Cow<'a, str>,
    #[serde(borrow)]
    body: &'a RawValue,
    #[serde(default, rename = "id")]
    _id: IgnoredAny,
}

impl Message {
    /// A message with a body that is a JSON object.
    pub(crate) fn new(id: u64, src: Address, dest: Address, body: &str) -> Message {
        let mut line = format!(r#"{{"id":{id},"src":"{src}","dest":"{dest}","body":"#);
        let start = line.len();
        line.extend([body, "}\n"]);
        Message {
            id,
            src,
            dest,
            line: line.into(),
            body: start..start + body.len(),
        }
    }

    /// Reads a line of a node. Its body is passed on as it is. The error completes the words "the line".
    pub(crate) fn read(
        id: u64,
        line: &[u8],
        exists: impl Fn(Address) -> bool,
    ) -> Result<Message, String> {
        const KEYS: &str = "expected an object with `src`, `dest` and `body`";
        let text = str::from_utf8(line).map_err(|_| "is no UTF-8")?;
        let envelope = serde_json::from_str::<Envelope>(text);
        let is_object = text.trim_start().starts_with('{');
        if !(envelope.is_ok() && is_object) && serde_json::from_str::<IgnoredAny>(text).is_err() {
            return Err("is no JSON; stdout is for messages, and stderr for logs".to_owned());
        }
        let envelope = match envelope {
            _ if !is_object => return Err(format!("is no message; {KEYS}")),
            Ok(envelope) => envelope,
            Err(error) => {
                let error = error.to_string();
                let mut parts = error
                    .split(", expected")
                    .flat_map(|it| it.split(" at line"));
                let what = printable(parts.next().unwrap_or_default(), 80);
                return Err(format!("is no message ({what}); {KEYS}"));
            }
        };
        let address = |key: &str, name: &str| {
            let known = Address::parse(name).filter(|it| exists(*it));
            known.ok_or_else(|| {
                let name = printable(name, 40);
                format!(
                    "has the `{key}` \"{name}\", which is no node, client or service of this run"
                )
            })
        };
        let (src, dest) = (
            address("src", &envelope.src)?,
            address("dest", &envelope.dest)?,
        );
        match envelope.body.get() {
            body if body.starts_with('{') => Ok(Message::new(id, src, dest, body)),
            _ => Err("has a `body` that is no object".to_owned()),
        }
    }

    pub(crate) fn line(&self) -> Arc<str> {
        self.line.clone()
    }

    pub(crate) fn body_text(&self) -> &str {
        &self.line[self.body.clone()]
    }

    pub(crate) fn body(&self) -> Body<'_> {
        Body::of(self.body_text())
    }

    /// Whether it counts as a message of a client.
    pub(crate) fn involves_client(&self) -> bool {
        matches!(
            (self.src, self.dest),
            (Address::Client(_), _) | (_, Address::Client(_))
        )
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&printable(self.body_text(), 400))
    }
}

impl Size for Message {
    fn size(&self) -> usize {
        self.line.len()
    }
}

impl Kinds for Message {
    const KINDS: &'static [&'static str] = &["request", "reply", "peer"];

    fn kind(&self) -> usize {
        match (self.src, self.dest) {
            (_, Address::Client(_)) => 1,
            (Address::Client(_), _) => 0,
            _ => 2,
        }
    }
}

/// One text for all ways to write a JSON value: without spaces, with plain escapes and with sorted keys.
pub(crate) fn canonical(json: &str) -> String {
    Datum::from_json(json).map_or_else(|| json.to_owned(), |it| it.json())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Message, String> {
        Message::read(7, line.as_bytes(), |it| it != Address::Node(9))
    }

    #[test]
    fn body_is_passed_on_as_it_is_with_a_new_id() {
        let message =
            read(r#" {"body": {"n": 1e400, "type": "x"}, "id": null, "dest": "n0", "src": "c2"}"#);
        assert_eq!(
            &*message.unwrap().line(),
            "{\"id\":7,\"src\":\"c2\",\"dest\":\"n0\",\"body\":{\"n\": 1e400, \"type\": \"x\"}}\n"
        );
    }

    #[test]
    fn wrong_line_is_refused_with_its_cause() {
        for (line, cause) in [
            ("starting", "is no JSON"),
            ("", "is no JSON"),
            (r#"{"type":"x" "#, "is no JSON"),
            (r#"{"src":"n0","dest":"n1","body":{}}{}"#, "is no JSON"),
            (r#"["n0","n1",{}]"#, "is no message;"),
            (r#"{"src":"n0","body":{}}"#, "missing field `dest`"),
            (
                r#"{"src":"n0","dest":"n1","body":{},"type":1}"#,
                "unknown field `type`)",
            ),
            (r#"{"src":"n0","dest":"n9","body":{}}"#, "`dest` \"n9\""),
            (r#"{"src":"n0","dest":"n01","body":{}}"#, "`dest` \"n01\""),
            (r#"{"src":"","dest":"lin-kv","body":{}}"#, "`src` \"\""),
            (r#"{"src":"n0","dest":"n1","body":3}"#, "no object"),
        ] {
            let error = read(line).unwrap_err();
            assert!(error.contains(cause), "{line}: {error}");
        }
    }
}
