//! Bounds the work of reading a project. Anchors, variables, `extends` and replicas each multiply a small file.

use std::sync::atomic::{AtomicUsize, Ordering};

use netsplit_testbed::Source;
use netsplit_testbed::scenario::ScenarioError;
use serde_norway::Value;

/// All that reading a project may copy. The largest compose files of well-known projects need less than a hundredth.
const MOST_BYTES: usize = 64 << 20;
/// What a value of YAML takes beside its text.
const VALUE_BYTES: usize = size_of::<Value>();
/// The deepest nesting of lists and mappings, and of variables.
pub(super) const DEEPEST: usize = 64;

pub(super) const EXHAUSTED: &str = "with its anchors, variables, `extends` and replicas written out, this project has more than 64 MiB";

#[derive(Default)]
pub(super) struct Budget(AtomicUsize);

impl Budget {
    /// Counts so many bytes. The error says that they are too many.
    pub(super) fn spend(&self, bytes: usize) -> Result<(), &'static str> {
        let before = self.0.fetch_add(bytes.min(MOST_BYTES), Ordering::Relaxed);
        (before.saturating_add(bytes) <= MOST_BYTES).ok_or(EXHAUSTED)
    }
}

/// The error for a file that exceeds a limit.
pub(super) fn too_large(source: &Source, why: &str) -> ScenarioError {
    let message = format!("this compose file is too large: {why}");
    ScenarioError::new(source, None, message).help("is this the right file?")
}

/// About how much memory a value takes.
pub(super) fn size_of_value(value: &Value) -> usize {
    let of_entry = |(key, value)| size_of_value(key) + size_of_value(value);
    VALUE_BYTES
        + match value {
            Value::String(text) => text.len(),
            Value::Sequence(items) => items.iter().map(size_of_value).sum(),
            Value::Mapping(entries) => entries.iter().map(of_entry).sum(),
            _ => 0,
        }
}
