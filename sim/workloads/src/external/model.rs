//! Models of recorded histories, and the names of their operations.

use std::fmt;
use std::ops::Range;

use clap::ValueEnum;
use netsplit_format::source::{ScenarioError, Source};

use super::HistoryModel;
use super::read::edn;
use super::read::events::EVENT_HELP;
use super::read::history::Operation;

/// The data type that a history belongs to, which determines its operations and its guarantee.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum Model {
    /// Reads and writes
    Register,
    /// Reads, writes and compare-and-sets
    CasRegister,
    /// Keys with get, put, append, delete and cas
    Kv,
    /// Elements are added, and all are read
    Set,
    /// Ids are generated, each once
    Ids,
}

impl Model {
    /// The names of its operations.
    pub(super) fn operations(self) -> &'static [&'static str] {
        match self {
            Model::Register => &["read", "write"],
            Model::CasRegister => &["read", "write", "cas"],
            Model::Kv => &["get", "put", "append", "delete", "cas", "read", "write"],
            Model::Set => &["add", "read"],
            Model::Ids => &["generate"],
        }
    }

    /// Returns true for an operation of this model. A register also has the names of a key-value store.
    pub(super) fn has(self, f: &str) -> bool {
        let f = match (self, f) {
            (Model::Register | Model::CasRegister, "get") => "read",
            (Model::Register | Model::CasRegister, "put") => "write",
            _ => f,
        };
        self.operations().contains(&f)
    }

    /// The guarantee that is checked.
    pub(super) fn guarantee(self) -> &'static str {
        match self {
            Model::Register | Model::CasRegister | Model::Kv => "linearizable",
            Model::Set => "every read returns all known elements",
            Model::Ids => "no id is issued twice",
        }
    }
}

impl fmt::Display for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value();
        f.write_str(value.as_ref().map_or("", |value| value.get_name()))
    }
}

/// The name of an operation as the models write it, whatever its letter case in the file.
pub(super) fn operation_name(f: &str) -> &str {
    if matches!(f, "read" | "write" | "cas" | "get" | "put" | "txn" | "") {
        return f;
    }
    any_operation(f).unwrap_or(edn::bare(f))
}

/// The operation of any [`HistoryModel`] that has this name.
pub(super) fn any_operation(f: &str) -> Option<&'static str> {
    let mut all = HistoryModel::ALL
        .iter()
        .flat_map(|model| model.operations());
    let f = edn::bare(f);
    all.find(|known| known.eq_ignore_ascii_case(f)).copied()
}

/// The operation of any [`Model`] that has this name.
pub(super) fn known_operation(f: &str) -> Option<&'static str> {
    let all = Model::value_variants().iter();
    let mut all = all.flat_map(|model| model.operations());
    let f = edn::bare(f);
    all.find(|known| known.eq_ignore_ascii_case(f)).copied()
}

/// The error for an operation that a model does not have.
pub(super) fn unknown_operation(
    source: &Source,
    model: impl Into<HistoryModel>,
    operation: &Operation<'_>,
) -> ScenarioError {
    unknown_operation_at(source, model, operation.f, operation.at.clone())
}

pub(super) fn unknown_operation_at(
    source: &Source,
    model: impl Into<HistoryModel>,
    f: &str,
    at: Range<usize>,
) -> ScenarioError {
    if f.is_empty() {
        return ScenarioError::new(source, Some(at), "this event has no `f`").help(EVENT_HELP);
    }
    let model = model.into();
    let what = format!("known operation of the model `{model}`");
    let known = model.operations();
    let error = ScenarioError::unknown(source, Some(at), &what, f, known.iter().copied());
    let mut models = HistoryModel::ALL.iter();
    match models.find(|other| other.has(f)) {
        Some(other) => error.label(format!("an operation of `--model {other}`")),
        None => error,
    }
}
