//! The bodies of Maelstrom's requests and replies, and its codes of errors. Nodes and the programs of clients are asked with them.

use std::collections::BTreeMap;

use netsplit_histories::Datum;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::text::joined;

/// The codes for a key that does not exist, and for a `cas` that does not match.
pub(crate) const KEY_DOES_NOT_EXIST: i64 = 20;
pub(crate) const PRECONDITION_FAILED: i64 = 22;

/// The name of an error's code, and whether it says that the operation did not happen and never will.
fn meaning(code: i64) -> (&'static str, bool) {
    match code {
        0 => ("timeout", false),
        1 => ("node-not-found", true),
        10 => ("not-supported", true),
        11 => ("temporarily-unavailable", true),
        12 => ("malformed-request", true),
        13 => ("crash", false),
        14 => ("abort", true),
        KEY_DOES_NOT_EXIST => ("key-does-not-exist", true),
        21 => ("key-already-exists", true),
        PRECONDITION_FAILED => ("precondition-failed", true),
        30 => ("txn-conflict", true),
        _ => ("unknown", false),
    }
}

/// Whether an error with this code says that the operation did not happen and never will.
pub(crate) fn is_definite(code: i64) -> bool {
    meaning(code).1
}

/// An error as the `:error` of its operation in a history.
pub(super) fn error(code: i64, text: String) -> Datum {
    [Datum::Keyword(meaning(code).0), Datum::Text(text)].into()
}

/// The body of a request.
pub(crate) fn request(kind: &str, fields: &[(&str, Datum)], msg_id: u64) -> String {
    let fields = fields
        .iter()
        .map(|(name, it)| format!(",\"{name}\":{}", it.json()));
    format!(
        r#"{{"type":"{kind}"{},"msg_id":{msg_id}}}"#,
        joined(fields, "")
    )
}

/// The fields of a body. Their values stay text until their type is known, so that large numbers keep their digits.
pub(crate) struct Body<'a>(BTreeMap<String, &'a RawValue>);

impl<'a> Body<'a> {
    /// Reads a JSON object. Any other text has no fields.
    pub(crate) fn of(object: &'a str) -> Body<'a> {
        Body(serde_json::from_str(object).unwrap_or_default())
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// The JSON text of a field.
    pub(crate) fn text(&self, key: &str) -> Option<&'a str> {
        self.0.get(key).map(|value| value.get())
    }

    /// The value of a field, if it has this type.
    pub(crate) fn get<T: Deserialize<'a>>(&self, key: &str) -> Option<T> {
        serde_json::from_str(self.text(key)?).ok()
    }

    /// The value of a field, as a history has it.
    pub(crate) fn datum(&self, key: &str) -> Option<Datum> {
        Datum::from_json(self.text(key)?)
    }

    /// Its `type`; empty if it has none.
    pub(crate) fn kind(&self) -> String {
        self.get("type").unwrap_or_default()
    }

    /// Whether its `type` says that a request of this type has succeeded.
    pub(crate) fn is_ok_of(&self, kind: &str) -> bool {
        self.kind().strip_suffix("_ok") == Some(kind)
    }
}
