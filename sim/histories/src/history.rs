//! Recorded histories: operations, each an invocation with its completion, and their places in the file.

use std::ops::Range;

use netsplit::sorted::SharedSort;
use netsplit::{SortedMap, Time};
use netsplit_format::source::Source;

use super::events::part;
use super::form::{Form, short};
use super::run::RunOperation;
use super::timestamp::Timestamp;

/// Operation of a client.
#[derive(Clone, Debug)]
pub struct Operation<'a> {
    /// The name of the client in the file.
    pub process: &'a str,
    /// The name of the operation.
    pub f: &'a str,
    /// The position of that name in the file.
    pub at: Range<usize>,
    /// The key, if the history has keys. Boxed, since a history without keys needs the most memory in the checker.
    pub key: Option<Box<Form<'a>>>,
    /// The value of the invocation.
    pub input: Form<'a>,
    /// Its outcome.
    pub end: Outcome<'a>,
    /// The position of its invocation among all events.
    pub invoked: u64,
    /// The position of its return; `u64::MAX` if the outcome is unknown.
    pub returned: u64,
    /// Its invocation, and the event that ends it.
    pub stamps: [Stamp; 2],
    /// Whether it is marked as one of the last reads.
    pub is_final: bool,
    /// Whether it is a `cas` that has failed because its key did not hold the old value, and not for some other reason.
    pub is_mismatch: bool,
    /// The operation of a run that it stands for. Its positions in the file are empty then.
    pub(crate) in_run: Option<&'a RunOperation<'a>>,
}

/// Place and time of an event.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Stamp {
    start: usize,
    length: u32,
    /// Its line, from 1.
    pub line: u32,
    /// `u64::MAX` if it has none.
    nanos: u64,
}

impl Stamp {
    /// Stands for an event that the file does not have.
    pub const NONE: Stamp = Stamp {
        start: 0,
        length: 0,
        line: 0,
        nanos: u64::MAX,
    };

    pub(crate) fn new(at: &Range<usize>, line: u32, time: Option<Timestamp>) -> Stamp {
        Stamp {
            start: at.start,
            length: u32::try_from(at.len()).unwrap_or(0),
            line,
            nanos: time.and_then(Timestamp::whole).unwrap_or(u64::MAX),
        }
    }

    /// That of the event of a run with this position.
    pub(crate) fn in_run(position: u64, at: Time) -> Stamp {
        Stamp {
            line: position as u32 + 1,
            nanos: at.as_nanos(),
            ..Stamp::NONE
        }
    }

    /// Its bytes in the text.
    #[inline]
    pub fn bytes(self) -> Range<usize> {
        self.start..self.start + self.length as usize
    }

    /// Its time in nanoseconds, if the file has it as a number.
    #[inline]
    pub fn nanos(self) -> Option<u64> {
        (self.nanos != u64::MAX).then_some(self.nanos)
    }
}

/// Outcome of an operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome<'a> {
    /// It was done, and returned this value.
    Done(Form<'a>),
    /// It was not done, and never will be.
    Failed,
    /// It may be done at any later time, or never.
    Unknown,
}

/// An operation as Porcupine writes it.
pub(crate) struct PorcupineEntry<'f, 'a> {
    pub(crate) process: &'a str,
    pub(crate) input: &'f Form<'a>,
    pub(crate) output: &'f Form<'a>,
    pub(crate) at: Range<usize>,
}

/// Effect of a [`PorcupineEntry`] on one key, without its times.
pub(crate) struct KeyEffect<'a> {
    pub(crate) f: &'static str,
    pub(crate) at: Range<usize>,
    pub(crate) key: Option<Form<'a>>,
    pub(crate) input: Form<'a>,
    pub(crate) end: Outcome<'a>,
}

impl<'a> Operation<'a> {
    /// A part of the invocation or of the completion that only few events have.
    pub fn part(&self, source: &'a Source, name: &str) -> Option<Form<'a>> {
        match self.in_run {
            Some(operation) => operation.part(name).map(Form::from),
            None => (self.stamps.iter()).find_map(|stamp| part(source, stamp.bytes(), name)),
        }
    }

    /// The value of the response.
    #[inline]
    pub fn output(&self) -> Option<&Form<'a>> {
        match &self.end {
            Outcome::Done(value) => Some(value),
            Outcome::Failed | Outcome::Unknown => None,
        }
    }
}

/// As in `cas [1 2]`, `read -> 3` and `get "k" -> "v"`.
impl std::fmt::Display for Operation<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.f)?;
        if let Some(key) = &self.key {
            write!(f, " {}", short(&key.to_string()))?;
        }
        // The value in the invocation of a read has no meaning.
        let is_read = matches!(self.f, "read" | "get" | "generate");
        if !is_read && !self.input.is_nil() {
            write!(f, " {}", short(&self.input.to_string()))?;
        }
        match &self.end {
            Outcome::Done(value) if is_read => write!(f, " -> {}", short(&value.to_string())),
            _ if self.is_mismatch => f.write_str(" -> no match"),
            _ => Ok(()),
        }
    }
}

/// Contents of a history file.
#[derive(Clone, Debug)]
pub struct RecordedHistory<'a> {
    /// In the order of their invocation.
    pub operations: Vec<Operation<'a>>,
    /// Place of each invocation and response in the file, by its position.
    pub places: Vec<u32>,
    /// Unit of `places`: lines, or events if a line holds several.
    pub unit: &'static str,
    /// Notes for the user about how the file was read.
    pub notes: Vec<String>,
    /// What the file records and no model checks.
    pub unchecked: Vec<String>,
    /// The name of the first skipped operation of each process.
    pub skipped: SortedMap<&'a str, Form<'a>>,
    /// Whether the format shows that a history without keys is about one object.
    pub is_one_object: bool,
    /// False if the file has only completions. Each operation is then invoked just before its completion.
    pub has_invocations: bool,
}

impl RecordedHistory<'_> {
    /// Moves each invocation back to the earliest position that it can have: after the last completion of its process.
    pub fn invoke_early(&mut self) {
        let mut times: Vec<(u64, bool)> = (0..self.places.len() as u64)
            .map(|at| (2 * at + 1, true))
            .collect();
        let mut free = SortedMap::new();
        for operation in &self.operations {
            // The completion has the position after the invocation.
            let before = free.insert(operation.process, 2 * (operation.invoked + 2));
            let before = before.filter(|_| !operation.process.is_empty());
            times[operation.invoked as usize] = (before.unwrap_or(0), false);
        }
        self.reorder(&times);
    }

    /// Orders all invocations and responses by their times, each with whether it is a response.
    ///
    /// Invocations come before responses of the same time, so these operations are concurrent, as in Porcupine.
    pub(crate) fn reorder<T: Ord>(&mut self, times: &[(T, bool)]) {
        let mut order: Vec<usize> = (0..times.len()).collect();
        order.sort_by_key(|&position| &times[position]);
        let mut ranks = vec![0; times.len()];
        for (rank, &position) in (0..).zip(&order) {
            ranks[position] = rank;
        }
        self.places = order
            .iter()
            .map(|&position| self.places[position])
            .collect();
        for operation in &mut self.operations {
            operation.invoked = ranks[operation.invoked as usize];
            if let Some(&rank) = ranks.get(operation.returned as usize) {
                operation.returned = rank;
            }
        }
        self.operations
            .sort_by_number(|operation| operation.invoked);
    }
}

/// Unit of positions in the file: lines, unless a line holds several of these values.
pub(crate) fn unit(source: &Source, forms: &[Form<'_>], otherwise: &'static str) -> &'static str {
    let between =
        |pair: &[Form<'_>]| source.text[pair[0].at.start..pair[1].at.start].contains('\n');
    match forms.windows(2).all(between) {
        true => "line",
        false => otherwise,
    }
}

/// The line in which each of these positions is, counted from 1. They are in the order of the file.
pub(crate) fn lines(source: &Source, places: impl Iterator<Item = usize>) -> Vec<u32> {
    let (mut line, mut counted) = (1, 0);
    let line_of = |place: usize| {
        line += line_ends(&source.text[counted..place]);
        counted = place;
        line
    };
    places.map(line_of).collect()
}

pub(crate) fn line_ends(text: &str) -> u32 {
    // Sums of one byte are taken many at a time.
    let in_chunk = |chunk: &[u8]| {
        chunk
            .iter()
            .map(|byte| u8::from(*byte == b'\n'))
            .sum::<u8>()
    };
    let chunks = text.as_bytes().chunks(u8::MAX.into());
    chunks.map(|chunk| u32::from(in_chunk(chunk))).sum()
}

/// The number of the event at a position, if its line holds several. The text may be malformed after it.
pub fn number_of_event(text: &str, place: usize) -> Option<usize> {
    let outer = usize::from(text.trim_start().starts_with(['[', '(']));
    let (mut depth, mut number) = (0_usize, 0);
    // The event at the place, whether another one begins in its line, and the line of the last one.
    let (mut found, mut is_shared, mut line, mut last) = (None, false, 0, None);
    let mut bytes = text.bytes().enumerate();
    while let Some((at, byte)) = bytes.next() {
        match byte {
            b'"' => {
                while let Some((_, byte)) = bytes.next().filter(|(_, byte)| *byte != b'"') {
                    if byte == b'\\' {
                        bytes.next();
                    }
                }
            }
            b'\\' => drop(bytes.next()),
            b'\n' if at > place => break,
            b'\n' => line += 1,
            b'{' | b'[' | b'(' => {
                if byte == b'{' && depth == outer {
                    number += 1;
                    is_shared = last == Some(line) || is_shared && at > place;
                    last = Some(line);
                    if at <= place {
                        found = Some(number);
                    }
                }
                depth += 1;
            }
            b'}' | b']' | b')' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    found.filter(|_| is_shared)
}
