//! The result of a check, and its text.

use std::fmt;

use netsplit_checkers::{Figure, Findings};
use netsplit_format::source::Source;

use super::table::{RecordedOperation, Table};
use crate::Workload;

/// The length above which [`CheckReport::operation_text`] leaves out the middle of a value.
const MAX_TEXT_LENGTH: usize = 240;

/// Result for a recorded history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CheckReport {
    /// The anomalies with their diagrams.
    pub(crate) evidence: String,
    pub(crate) summary: String,
    pub(crate) notes: Vec<String>,
    pub(crate) guarantee: String,
    pub(crate) model: &'static Workload,
    pub(crate) is_inferred: bool,
    pub(crate) unused_flags: Vec<&'static str>,
    pub(crate) findings: Findings,
    pub(crate) table: Table,
    /// Lines or events, and the place of each invocation and response in that unit.
    pub(crate) places: (&'static str, Vec<u32>),
}

impl CheckReport {
    /// The model against which the history was checked.
    pub fn model(&self) -> &'static Workload {
        self.model
    }

    /// Whether the model was taken from the operations.
    pub fn is_inferred(&self) -> bool {
        self.is_inferred
    }

    /// The file, its size and the model, in one line.
    pub fn summary(&self) -> &str {
        &self.summary
    }

    /// What was checked, such as `linearizable` or `snapshot-isolation`.
    pub fn guarantee(&self) -> &str {
        &self.guarantee
    }

    /// What holds, if the result is that it does: the guarantee, and the parts of it that could not be checked.
    pub fn extent(&self) -> String {
        match &self.findings.unchecked[..] {
            [] => self.guarantee.clone(),
            parts => format!("{}; not checked: {}", self.guarantee, parts.join("; ")),
        }
    }

    /// Whether the model holds only as far as it could be checked.
    pub fn holds_in_part(&self) -> bool {
        self.findings.holds() && !self.findings.unchecked.is_empty()
    }

    /// The flags of [shared](super::CheckOptions::is_shared) options that do not apply to the model of this history.
    pub fn unused_flags(&self) -> &[&'static str] {
        &self.unused_flags
    }

    /// Notes for the user about how the file was read, and those of the checker.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }

    /// The anomalies and figures. Their indices are those of [`operations`](Self::operations).
    pub fn findings(&self) -> &Findings {
        &self.findings
    }

    /// All operations, in the order of their invocation.
    pub fn operations(&self) -> impl ExactSizeIterator<Item = RecordedOperation<'_>> + Clone {
        self.table.all()
    }

    /// The operation with this index.
    pub fn operation(&self, index: usize) -> Option<RecordedOperation<'_>> {
        self.table.get(index)
    }

    /// The place by which sentences name the operation with this index: `line 3`, or `event 3` if a line holds several.
    pub fn operation_place(&self, index: usize) -> Option<String> {
        let (unit, places) = &self.places;
        let place = places.get(self.table.get(index)?.invoked as usize)?;
        Some(format!("{unit} {place}"))
    }

    /// The operation with this index and its values, as in `write 3` or `read -> 3`. `source` is the file that was checked. A long
    /// value loses its middle.
    pub fn operation_text(&self, source: &Source, index: usize) -> Option<String> {
        self.table.text(source, index, MAX_TEXT_LENGTH)
    }
}

/// As several lines for the terminal.
impl fmt::Display for CheckReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.summary)?;
        for note in &self.notes {
            writeln!(f, "note: {note}")?;
        }
        let mut counts = Vec::new();
        for (name, figure) in &self.findings.figures {
            match figure {
                Figure::Number(number) => counts.push(format!("{name} {number}")),
                Figure::Quantiles([least, median, p95, p99, most]) => writeln!(
                    f,
                    "{name}: min {least} ms, median {median} ms, p95 {p95} ms, p99 {p99} ms, max {most} ms"
                )?,
                _ => {}
            }
        }
        if !counts.is_empty() {
            writeln!(f, "{}", counts.join(", "))?;
        }
        let guarantee = &self.guarantee;
        match &self.findings.unknown {
            _ if self.findings.is_violated() => {
                write!(f, "VIOLATED: {guarantee}\n\n{}", self.evidence)
            }
            Some(why) => writeln!(f, "UNKNOWN: {guarantee}: {why}"),
            None if self.holds_in_part() => writeln!(f, "holds in part: {}", self.extent()),
            None => writeln!(f, "holds: {guarantee}"),
        }
    }
}
