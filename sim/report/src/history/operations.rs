//! The operations of a checked history, in the terms of the page.

use netsplit_checkers::Outcome;
use netsplit_testbed::scenario::Source;
use netsplit_workloads::{CheckReport, RecordedOperation};

/// How an operation ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Ending {
    Ok,
    Fail,
    Info,
}

impl Ending {
    pub(super) const ALL: [Ending; 3] = [Ending::Ok, Ending::Fail, Ending::Info];

    /// Jepsen's name for it.
    pub(super) fn name(self) -> &'static str {
        ["ok", "fail", "info"][self as usize]
    }

    pub(super) fn label(self) -> &'static str {
        ["ok", "failed", "unknown outcome"][self as usize]
    }
}

/// The operations by their index.
pub(super) struct Operations<'a> {
    report: &'a CheckReport,
    source: &'a Source,
    /// Whether a line tells an operation from the others. A JSON array can have all on one.
    has_lines: bool,
}

impl<'a> Operations<'a> {
    pub(super) fn new(report: &'a CheckReport, source: &'a Source) -> Operations<'a> {
        let lines = report.operations().map(|it| it.line);
        Operations {
            report,
            source,
            has_lines: lines.clone().zip(lines.skip(1)).all(|(a, b)| a != b),
        }
    }

    /// Their number and their model, without the name of the file.
    pub(super) fn summary(&self) -> &str {
        let summary = self.report.summary();
        let name = format!("{}: ", self.source.path);
        summary.strip_prefix(&name).unwrap_or(summary)
    }

    pub(super) fn len(&self) -> usize {
        self.report.operations().len()
    }

    pub(super) fn get(&self, index: usize) -> Option<RecordedOperation<'a>> {
        self.report.operation(index)
    }

    /// The name by which the sentences of a checker refer to it.
    pub(super) fn name(&self, index: usize) -> String {
        self.report.operation_place(index).unwrap_or_default()
    }

    /// As in `read -> 3`.
    pub(super) fn text(&self, index: usize) -> String {
        let text = self.report.operation_text(self.source, index);
        text.unwrap_or_default()
    }

    /// As in `process 3`.
    pub(super) fn process(&self, index: usize) -> String {
        match self.get(index).map_or("", |it| it.process) {
            "" => "no process".into(),
            process => format!("process {process}"),
        }
    }

    pub(super) fn ending(&self, index: usize) -> Ending {
        match self.get(index).map(|it| it.outcome) {
            Some(Outcome::Ok(())) => Ending::Ok,
            Some(Outcome::Failed) => Ending::Fail,
            Some(Outcome::Unknown) | None => Ending::Info,
        }
    }

    /// Number of operations of each of [`Ending::ALL`].
    pub(super) fn counts(&self) -> [usize; 3] {
        let mut counts = [0; 3];
        (0..self.len()).for_each(|it| counts[self.ending(it) as usize] += 1);
        counts
    }

    /// Positions of the invocation and of the response among all events.
    pub(super) fn positions(&self, index: usize) -> (u64, Option<u64>) {
        let (invoked, returned) = self
            .get(index)
            .map_or((0, 0), |it| (it.invoked, it.returned));
        (invoked, (returned != u64::MAX).then_some(returned))
    }

    /// Line of the invocation, or of a response that has its own.
    pub(super) fn line(&self, index: usize, is_response: bool) -> Option<u32> {
        let operation = self.get(index).filter(|_| self.has_lines)?;
        match is_response {
            true => operation.end_line.filter(|it| *it != operation.line),
            false => Some(operation.line),
        }
    }

    /// Time of the invocation, in nanoseconds.
    pub(super) fn time(&self, index: usize) -> Option<u64> {
        self.get(index)?.invoked_at
    }

    /// Nanoseconds until the client saw a response, or gave up.
    pub(super) fn latency(&self, index: usize) -> Option<u64> {
        let operation = self.get(index)?;
        operation.ended_at?.checked_sub(operation.invoked_at?)
    }
}
