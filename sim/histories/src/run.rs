//! The history of a simulated run: as operations for the checkers, and as Maelstrom writes it to `history.edn`.

use std::fmt::Write;

use netsplit::OpId;
use netsplit::custom_guarantee::Position;
use netsplit::sorted::SharedSort;
use netsplit_format::source::ScenarioError;

use crate::{Datum, Form, MISMATCH, Op, Operation, Outcome, RecordedHistory, Sink, Stamp};

/// An operation of a run. It has all that its two events in a file would.
#[derive(Clone, Debug)]
pub struct RunOperation<'a> {
    /// Its id in the run.
    pub id: OpId,
    /// The name of its client.
    pub process: String,
    /// What was asked.
    pub op: &'a Op,
    /// How it has ended, with the value of its completion.
    pub outcome: netsplit::Outcome<&'a Datum>,
    /// Its invocation.
    pub invoked: Position,
    /// Its completion, unless it is still open.
    pub ended: Option<Position>,
    /// Whether it is one of the last reads.
    pub is_final: bool,
    /// Further entries of its invocation and of its completion, such as `error`.
    pub parts: [Vec<(&'static str, Datum)>; 2],
}

impl RunOperation<'_> {
    /// The first of its further entries that has this name.
    pub(crate) fn part(&self, name: &str) -> Option<&Datum> {
        let mut parts = self.parts.iter().flatten();
        Some(&parts.find(|(known, _)| *known == name)?.1)
    }

    /// The operation as a reader of files makes it, given the positions of its events among all of the workload.
    fn operation(&self, [invoked, ended]: [u64; 2]) -> Operation<'_> {
        let (end, returned) = match self.outcome {
            netsplit::Outcome::Ok(value) => (Outcome::Done(value.into()), ended),
            netsplit::Outcome::Failed => (Outcome::Failed, ended),
            netsplit::Outcome::Unknown => (Outcome::Unknown, u64::MAX),
        };
        let has_error = self.part("error") == Some(&Datum::Keyword(MISMATCH));
        let completion = self.ended.map(|end| Stamp::in_run(ended, end.at));
        Operation {
            process: &self.process,
            f: self.op.f,
            at: 0..0,
            key: self
                .op
                .key
                .map(|key| Box::new(Form::int(key.cast_signed()))),
            input: (&self.op.value).into(),
            is_mismatch: self.op.f == "cas" && end == Outcome::Failed && has_error,
            end,
            invoked,
            returned,
            stamps: [
                Stamp::in_run(invoked, self.invoked.at),
                completion.unwrap_or(Stamp::NONE),
            ],
            is_final: self.is_final,
            in_run: Some(self),
        }
    }
}

/// All events in their order. Each has the index of its operation, and whether it ends that.
fn events(run: &[RunOperation<'_>]) -> Vec<(Position, usize, bool)> {
    let mut events = Vec::with_capacity(2 * run.len());
    for (index, operation) in run.iter().enumerate() {
        events.push((operation.invoked, index, false));
        events.extend(operation.ended.map(|end| (end, index, true)));
    }
    events.sort_by_number(|(position, ..)| position.order);
    events
}

/// The positions of each operation's events; `u64::MAX` for a completion that it lacks.
fn positions(run: &[RunOperation<'_>]) -> Vec<[u64; 2]> {
    let mut positions = vec![[u64::MAX; 2]; run.len()];
    for (position, (_, index, is_end)) in (0..).zip(events(run)) {
        positions[index][usize::from(is_end)] = position;
    }
    positions
}

/// The history of a run, with these of its operations in memory. Its places are the lines of its [`edn_lines`].
fn recorded<'a>(run: &[RunOperation<'_>], operations: Vec<Operation<'a>>) -> RecordedHistory<'a> {
    let completions = run.iter().filter(|operation| operation.ended.is_some());
    RecordedHistory {
        operations,
        places: (1..).take(run.len() + completions.count()).collect(),
        unit: "line",
        notes: Vec::new(),
        unchecked: Vec::new(),
        skipped: Default::default(),
        is_one_object: false,
        has_invocations: true,
    }
}

/// The history with all its operations.
pub(crate) fn read<'a>(run: &'a [RunOperation<'a>]) -> RecordedHistory<'a> {
    let all = run.iter().zip(positions(run));
    recorded(run, all.map(|(it, at)| it.operation(at)).collect())
}

/// Hands over the operations in the order in which they end, as the reader of a file does. Returns the history without them.
pub(crate) fn stream<'a>(
    run: &'a [RunOperation<'a>],
    sink: &mut dyn Sink<'a>,
) -> Result<RecordedHistory<'a>, ScenarioError> {
    let mut order = Vec::from_iter(positions(run).into_iter().enumerate());
    order.sort_by_number(|(_, [_, ended])| *ended);
    for (index, positions) in order {
        if sink.is_done() {
            break;
        }
        sink.take(index, &run[index].operation(positions))?;
    }
    Ok(recorded(run, Vec::new()))
}

/// The text of a history, one event a line. A key stands before its value, as Jepsen's independent keys do.
pub fn edn_lines(run: &[RunOperation<'_>]) -> String {
    let mut text = String::new();
    for (number, (position, index, is_end)) in events(run).into_iter().enumerate() {
        let operation = &run[index];
        let Op { f, key, value } = operation.op;
        let (kind, value) = match operation.outcome {
            _ if !is_end => ("invoke", value),
            netsplit::Outcome::Ok(result) => ("ok", result),
            netsplit::Outcome::Failed => ("fail", value),
            netsplit::Outcome::Unknown => ("info", value),
        };
        let (time, process) = (position.at.as_nanos(), &operation.process);
        // Writing to a string cannot fail.
        let _ = write!(
            text,
            "{{:index {number}, :time {time}, :type :{kind}, :process {process}, :f :{f}, :value "
        );
        let _ = match key {
            Some(key) => write!(text, "[{key} {value}]"),
            None => write!(text, "{value}"),
        };
        for (name, part) in &operation.parts[usize::from(is_end)] {
            let _ = write!(text, ", :{name} {part}");
        }
        if operation.is_final {
            text += ", :final? true";
        }
        text += "}\n";
    }
    text
}
