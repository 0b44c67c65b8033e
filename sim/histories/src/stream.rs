//! Operations one at a time, so that a history of any length keeps only the values of its open operations in memory.

use netsplit_format::source::{ScenarioError, Source};

use super::edn::Reader;
use super::events::{self, Parts, Skipped};
use super::history::{Operation, RecordedHistory, line_ends};
use super::pairing::Pairing;
use super::reader;
use super::run::{self, RunOperation};
use super::timestamp::Timestamp;
use super::vocabulary::Vocabulary;

/// One pass over a file of events in EDN or JSON whose times do not go back.
pub(crate) struct Pass<'a> {
    source: &'a Source,
    reader: Reader<'a>,
    /// The bracket that ends the list of all events.
    closing: Option<char>,
    pairing: Pairing<'a>,
    parts: Parts<'a>,
    skipped: Skipped<'a>,
    /// The line of each event, by its number from 1.
    lines: Vec<u32>,
    has_own_lines: bool,
    last_start: usize,
    last_time: Option<Timestamp>,
}

impl<'a> Pass<'a> {
    pub(crate) fn new(source: &'a Source, names: Vocabulary) -> Pass<'a> {
        let mut reader = Reader::of(source, 0..source.text.len());
        Pass {
            source,
            closing: reader.enter_list(),
            reader,
            pairing: Pairing::new(source, "event", names),
            parts: Parts::default(),
            skipped: Skipped::new(names),
            lines: vec![1],
            has_own_lines: true,
            last_start: 0,
            last_time: None,
        }
    }

    /// Reads the next event; false at the end. None if the file is of another kind, or has an error.
    pub(crate) fn read_event(&mut self) -> Option<bool> {
        if !self.reader.has_value() {
            return self.reader.is_at_end(self.closing).then_some(false);
        }
        let at = self.reader.map(&mut self.parts)?;
        let number = self.lines.len();
        let line_ends = line_ends(&self.source.text[self.last_start..at.start]);
        self.has_own_lines &= number == 1 || line_ends > 0;
        let line = self.lines[number - 1] + line_ends;
        self.lines.push(line);
        self.last_start = at.start;
        let event = self
            .parts
            .take_event(self.source, at, number as u32, &mut self.skipped);
        let Some(mut event) = event.ok()? else {
            return Some(true);
        };
        if let Some(time) = event.time.as_ref().filter(|time| !time.is_nil()) {
            let time = Timestamp::of(time)?;
            if self
                .last_time
                .is_some_and(|last| time < last || !time.is_comparable(last))
            {
                return None;
            }
            self.last_time = Some(time);
        }
        event.line = line;
        self.pairing.add(event).ok().map(|()| true)
    }

    /// The history, with the operations that were not released.
    pub(crate) fn finish(self) -> Option<RecordedHistory<'a>> {
        let has_invocations = self.pairing.has_invocations();
        let (operations, mut places) = self.pairing.finish().ok()?;
        if self.has_own_lines {
            places
                .iter_mut()
                .for_each(|place| *place = self.lines[*place as usize]);
        }
        Some(RecordedHistory {
            operations,
            places,
            unit: if self.has_own_lines { "line" } else { "event" },
            notes: self.skipped.notes,
            skipped: self.skipped.invoked,
            unchecked: Vec::new(),
            is_one_object: false,
            has_invocations,
        })
    }
}

/// Receiver of operations.
pub trait Sink<'a> {
    /// Takes an operation with its index in the order of invocation. Operations come in any order.
    fn take(&mut self, index: usize, operation: &Operation<'a>) -> Result<(), ScenarioError>;

    /// Whether it needs no more operations.
    fn is_done(&self) -> bool {
        false
    }
}

/// A history that can be read several times.
pub struct History<'a> {
    /// Its file. That of a run is empty.
    pub source: &'a Source,
    /// The operations that the reader knows.
    pub names: Vocabulary,
    /// Its operations, if it is that of a run.
    pub run: Option<&'a [RunOperation<'a>]>,
    /// What the last reading found. It has no operations if they were streamed.
    recorded: Option<RecordedHistory<'a>>,
    is_in_memory: bool,
}

impl<'a> History<'a> {
    /// The history in a file, which is not read yet.
    pub fn new(source: &'a Source, names: Vocabulary) -> History<'a> {
        History {
            source,
            names,
            run: None,
            recorded: None,
            is_in_memory: false,
        }
    }

    /// The history of a run, whose operations are in the order of their invocation. Errors name `source`, which is not read.
    pub fn of_run(source: &'a Source, run: &'a [RunOperation<'a>]) -> History<'a> {
        History {
            run: Some(run),
            ..History::new(source, Vocabulary::default())
        }
    }

    /// False if the last reading found only completions.
    pub fn has_invocations(&self) -> bool {
        self.recorded.as_ref().is_none_or(|it| it.has_invocations)
    }

    /// The history with all its operations.
    pub fn in_memory(&mut self) -> Result<&mut RecordedHistory<'a>, ScenarioError> {
        let recorded = match (self.recorded.take(), self.run) {
            (Some(recorded), _) if self.is_in_memory => recorded,
            (_, Some(operations)) => run::read(operations),
            _ => reader::read(self.source, self.names)?,
        };
        self.is_in_memory = true;
        Ok(self.recorded.insert(recorded))
    }

    /// Hands all operations to a new sink, and returns it with the rest of what the file holds. If one pass turns out not to be enough,
    /// it begins again with another sink.
    pub fn feed<S: Sink<'a>>(
        &mut self,
        new_sink: impl Fn() -> S,
    ) -> Result<(S, &RecordedHistory<'a>), ScenarioError> {
        let mut sink = new_sink();
        if let Some(operations) = self.run.filter(|_| !self.is_in_memory) {
            let recorded = run::stream(operations, &mut sink)?;
            return Ok((sink, self.recorded.insert(recorded)));
        }
        if !self.is_in_memory && !events::is_lines(self.source, self.names) {
            if let Some(recorded) = self.stream(&mut sink)? {
                return Ok((sink, self.recorded.insert(recorded)));
            }
            sink = new_sink();
            self.check_syntax()?;
        }
        let recorded = self.in_memory()?;
        for (index, operation) in recorded.operations.iter().enumerate() {
            if sink.is_done() {
                break;
            }
            sink.take(index, operation)?;
        }
        Ok((sink, recorded))
    }

    fn stream(
        &self,
        sink: &mut impl Sink<'a>,
    ) -> Result<Option<RecordedHistory<'a>>, ScenarioError> {
        let mut pass = Pass::new(self.source, self.names);
        loop {
            let Some(has_more) = pass.read_event() else {
                return Ok(None);
            };
            let is_last = !has_more || sink.is_done();
            pass.pairing
                .release(is_last, |index, operation| sink.take(index, operation))?;
            if is_last {
                let without_operations = |recorded| RecordedHistory {
                    operations: Vec::new(),
                    ..recorded
                };
                return Ok(pass.finish().map(without_operations));
            }
        }
    }

    /// Finds an error of syntax without keeping any value, since a long history often ends in the middle of an event.
    fn check_syntax(&self) -> Result<(), ScenarioError> {
        let mut reader = Reader::of(self.source, 0..self.source.text.len());
        reader.enter_list();
        while reader.next()?.is_some() {}
        Ok(())
    }
}
