//! The list of all operations of a history, without their values: those are parsed again for the few that are shown.

use std::ops::Range;

use netsplit::plural::counted;
use netsplit_checkers::Outcome;
use netsplit_checkers::text_register::Values;
use netsplit_format::source::Source;
use netsplit_histories::{Form, Operation, RecordedHistory, Stamp, key_and_value, shortened};

use super::call::outcome_of;
use crate::Workload;

/// An operation of a history file, without its values.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct RecordedOperation<'r> {
    /// The name of its client; empty if the file has none.
    pub process: &'r str,
    /// Its name, such as `read`.
    pub f: &'r str,
    /// How it ended.
    pub outcome: Outcome<()>,
    /// Position of the invocation among all invocations and responses.
    pub invoked: u64,
    /// Position of the response; `u64::MAX` if the outcome is unknown.
    pub returned: u64,
    /// Time of the invocation in nanoseconds, if the file has it as a number.
    pub invoked_at: Option<u64>,
    /// Time of the event that ends it, which may be an `info`.
    pub ended_at: Option<u64>,
    /// Line of the invocation, from 1.
    pub line: u32,
    /// Line of the event that ends it.
    pub end_line: Option<u32>,
    /// Bytes of the invocation in the text.
    pub invocation: Range<usize>,
    /// Bytes of the event that ends it. They are those of the invocation if the file has one record for both.
    pub completion: Option<Range<usize>>,
}

/// An operation in a [`Table`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Row {
    pub(crate) process: u32,
    f: u32,
    pub(crate) outcome: Outcome<()>,
    pub(crate) invoked: u64,
    pub(crate) returned: u64,
    pub(crate) stamps: [Stamp; 2],
}

const NO_ROW: Row = Row {
    process: 0,
    f: 0,
    outcome: Outcome::Unknown,
    invoked: 0,
    returned: u64::MAX,
    stamps: [Stamp::NONE; 2],
};

/// The operations of a history, in the order of their invocation.
#[derive(Clone, Default, Debug)]
pub(crate) struct Table {
    pub(crate) rows: Vec<Row>,
    pub(crate) processes: Values,
    functions: Values,
    /// The text of each operation, if it cannot be parsed again as an event.
    texts: Vec<String>,
}

impl PartialEq for Table {
    fn eq(&self, other: &Table) -> bool {
        self.all().eq(other.all())
    }
}

impl Eq for Table {}

impl Table {
    /// The table of operations that are all in memory.
    pub(crate) fn of(recorded: &RecordedHistory<'_>) -> Table {
        let mut table = Table::default();
        table.rows.reserve_exact(recorded.operations.len());
        for (index, operation) in recorded.operations.iter().enumerate() {
            table.set(index, operation);
            if recorded.is_one_object {
                table.texts.push(operation.to_string());
            }
        }
        table
    }

    /// Enters the operation with this index. Operations may come in any order.
    pub(crate) fn set(&mut self, index: usize, operation: &Operation<'_>) {
        if self.rows.len() <= index {
            self.rows.resize(index + 1, NO_ROW);
        }
        self.rows[index] = Row {
            process: self.processes.number(operation.process),
            f: self.functions.number(operation.f),
            outcome: outcome_of(operation, || ()),
            invoked: operation.invoked,
            returned: operation.returned,
            stamps: operation.stamps,
        };
    }

    /// As in `history.edn: 8 operations by 4 processes, 1 of unknown outcome; as register`.
    pub(crate) fn summary(&self, source: &Source, model: &Workload, keys: usize) -> String {
        let count = |outcome| {
            self.rows
                .iter()
                .filter(|row| row.outcome == outcome)
                .count()
        };
        let mut summary = format!("{}: {}", source.path, counted(self.rows.len(), "operation"));
        if keys > 1 {
            summary += &format!(" on {keys} keys");
        }
        match self.processes.len() {
            1 if self.processes.text(0).is_empty() => {}
            1 => summary += " by 1 process",
            many => summary += &format!(" by {many} processes"),
        }
        for (outcome, words) in [
            (Outcome::Failed, "failed"),
            (Outcome::Unknown, "of unknown outcome"),
        ] {
            if let count @ 1.. = count(outcome) {
                summary += &format!(", {count} {words}");
            }
        }
        summary + &format!("; as {model}")
    }

    pub(crate) fn all(&self) -> impl ExactSizeIterator<Item = RecordedOperation<'_>> + Clone {
        self.rows.iter().map(|row| self.view(row))
    }

    pub(crate) fn get(&self, index: usize) -> Option<RecordedOperation<'_>> {
        self.rows.get(index).map(|row| self.view(row))
    }

    fn view(&self, row: &Row) -> RecordedOperation<'_> {
        let [first, last] = row.stamps;
        let has_ended = last != Stamp::NONE;
        RecordedOperation {
            process: self.processes.text(row.process),
            f: match self.functions.text(row.f) {
                "" => "txn",
                f => f,
            },
            outcome: row.outcome.clone(),
            invoked: row.invoked,
            returned: row.returned,
            invoked_at: first.nanos(),
            ended_at: last.nanos(),
            line: first.line,
            end_line: has_ended.then_some(last.line),
            invocation: first.bytes(),
            completion: has_ended.then(|| last.bytes()),
        }
    }

    /// As in `write 3`, `read -> 3` and `txn [[:r 1 [2]]]`. Values of more than `limit` characters lose their middle.
    pub(crate) fn text(&self, source: &Source, index: usize, limit: usize) -> Option<String> {
        if let Some(text) = self.texts.get(index) {
            return Some(text.clone());
        }
        let operation = self.get(index)?;
        let (key, input) = key_and_value(source, operation.invocation.clone());
        let completion = operation
            .completion
            .filter(|_| operation.outcome == Outcome::Ok(()));
        let output = completion.and_then(|at| key_and_value(source, at).1);
        let short = |form: &Form<'_>| shortened(&form.to_string(), limit);
        let mut words = vec![operation.f.to_owned()];
        words.extend(key.as_ref().map(short));
        let is_read = matches!(
            operation.f,
            "read" | "get" | "generate" | "dequeue" | "drain"
        );
        let input = input.filter(|input| !input.is_nil());
        match output {
            Some(output) if is_read => words.extend(["->".to_owned(), short(&output)]),
            Some(output) if operation.f == "echo" => {
                words.extend(input.as_ref().map(short));
                words.extend(["->".to_owned(), short(&output)]);
            }
            // The response repeats the steps of a transaction, with their results.
            Some(output) if output.is_steps() => words.push(short(&output)),
            output => {
                let value = input.or(output.filter(|output| !output.is_nil()));
                words.extend(value.as_ref().map(short));
            }
        }
        Some(words.join(" "))
    }
}
