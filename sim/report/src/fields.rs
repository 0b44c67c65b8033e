//! The fields of a `tracing` event, by name.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use netsplit::Span;
use tracing::field::{Field, Visit};

/// Fields of an event.
#[derive(Default)]
pub struct Fields {
    /// Whether the field `message` is left out.
    pub(super) skips_line: bool,
    texts: BTreeMap<&'static str, String>,
    numbers: BTreeMap<&'static str, u64>,
}

impl Visit for Fields {
    fn record_u64(&mut self, field: &Field, value: u64) {
        self.numbers.insert(field.name(), value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.record_u64(field, value.into());
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.texts.insert(field.name(), value.to_owned());
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if field.name() != "message" || !self.skips_line {
            let text = self.texts.entry(field.name()).or_default();
            let _ = write!(text, "{value:?}");
        }
    }
}

impl Fields {
    /// A field that is text; empty if the event has none of this name.
    pub(super) fn text(&self, name: &str) -> &str {
        self.texts.get(name).map_or("", String::as_str)
    }

    pub(super) fn owned(&self, name: &str) -> Option<String> {
        self.texts.get(name).cloned()
    }

    /// A field as a number.
    pub fn number(&self, name: &str) -> Option<u64> {
        self.numbers.get(name).copied()
    }

    /// A time, in microseconds.
    pub(super) fn instant(&self, name: &str) -> Option<u64> {
        let span: Span = self.texts.get(name)?.parse().ok()?;
        Some(span.as_nanos() / 1000)
    }

    pub(super) fn is(&self, name: &str) -> bool {
        self.number(name) == Some(1)
    }
}
