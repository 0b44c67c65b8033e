//! The steps of a run, each with its lines of the trace and the earlier steps that have caused it.

mod account;
pub mod accusation;
pub mod brief;
pub mod causes;
mod evidence;
mod recorder;
pub mod witness;

use std::fmt::Write as _;

use netsplit::{SortedMap, Time, Violation};

pub use self::recorder::{record, with_sources};
use crate::trace::Column;

/// Longest line of a step, in characters.
const WIDTH: usize = 170;

/// What a line of the trace is about.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LineKind {
    /// A message arrives, a timer fires, a flush ends, or a client gets a request.
    Input,
    /// A message leaves.
    Send,
    /// A write or a flush is asked for.
    Disk,
    /// An event that the process reports.
    Note,
    /// A line of a program's log.
    Log,
    /// What a power loss has taken from a file. It is the only line of its step.
    Loss,
    /// A fault begins or ends, or a process goes down, starts or changes its role.
    Upheaval,
    /// Anything else.
    Other,
}

/// A line of the trace.
#[derive(Clone, Debug)]
pub struct Line {
    /// What it is about.
    pub kind: LineKind,
    /// Its text, without time and node.
    pub text: String,
    /// File and line of the code that has asked for it.
    pub source: Option<String>,
}

/// All that happens at one node in one step of the world, or all that affects no single node.
#[derive(Clone, Debug, Default)]
pub struct Step {
    /// Number of the step of the world.
    pub number: u64,
    /// Simulated time, in whole microseconds as it is printed.
    pub at: Time,
    /// Empty for a fault.
    pub node: String,
    /// The letter of the class of its node.
    class: Option<char>,
    column: Column,
    /// Its lines of the trace.
    pub lines: Vec<Line>,
    /// Indexes of the steps that have sent its message, or asked for its flush.
    pub causes: Vec<usize>,
    /// Kind of its message.
    pub message: Option<String>,
    /// Index of the step before it at the same node.
    pub previous: Option<usize>,
    /// What it has changed in the process, if that was asked for.
    pub changes: Option<String>,
    /// The process and its disk after it, if they were asked for.
    pub state: Option<String>,
    /// For a loss, the index of the step whose work it has undone.
    pub undoes: Option<usize>,
    /// For a loss, whether the beginning of the file is whole.
    is_partial: bool,
    /// Whether it does more than keep time and exchange heartbeats, or a step that does has caused it.
    is_busy: bool,
}

/// A part of a request or of its response.
#[derive(Clone, Debug)]
pub struct Bytes {
    /// Whether the client has sent it.
    pub is_sent: bool,
    /// The other end.
    pub peer: String,
    /// The bytes, with escapes for those that are no text.
    pub text: String,
}

/// An operation of a client, by the indexes of its steps.
#[derive(Clone, Debug)]
pub struct Operation {
    /// The request as text.
    pub request: String,
    /// Its first step.
    pub invoked: usize,
    /// Its last step, with the outcome.
    pub ended: Option<(usize, String)>,
    /// The server that has answered it.
    pub server: Option<String>,
    /// What its client has exchanged with real servers meanwhile.
    pub bytes: Vec<Bytes>,
}

/// A recorded run.
#[derive(Default)]
pub struct Steps {
    /// The steps, in order.
    pub all: Vec<Step>,
    /// The operations, by id.
    pub operations: SortedMap<u64, Operation>,
    /// Whether its servers are real ones.
    is_of_programs: bool,
}

impl Steps {
    /// Number of the steps up to an instant.
    pub fn count_until(&self, at: Time) -> usize {
        self.all.partition_point(|it| it.at <= at)
    }

    /// Whether an operation begins or ends in the step with this index.
    fn is_end_of_operation(&self, index: usize) -> bool {
        let is_end = |it: &Operation| {
            it.invoked == index || it.ended.as_ref().is_some_and(|it| it.0 == index)
        };
        self.operations.values().any(is_end)
    }

    /// What happens in the step of the world with this number.
    pub fn numbered(&self, number: u64) -> &[Step] {
        let first = self.all.partition_point(|it| it.number < number);
        &self.all[first..self.all.partition_point(|it| it.number <= number)]
    }
}

/// The last step of the server that a violation accuses most.
pub fn last_of_accused<'a>(violation: &Violation, steps: &'a Steps) -> Option<&'a Step> {
    let accused = evidence::Accused::of(violation, steps);
    Some(&steps.all[*accused.last_steps.first()?])
}

impl Step {
    /// Whether it has a line of this kind.
    pub fn has(&self, kind: LineKind) -> bool {
        self.lines.iter().any(|it| it.kind == kind)
    }

    fn is_at_client(&self) -> bool {
        self.class == Some('c')
    }

    /// Whether it is only a timer or a heartbeat.
    pub fn is_idle(&self) -> bool {
        !self.is_busy
    }

    /// Place in the code of its first effect that has one.
    pub fn source(&self) -> Option<&str> {
        self.lines.iter().find_map(|it| it.source.as_deref())
    }

    /// Its lines. A real server logs too many for a summary, which gets the first two that are not empty, and the last one.
    fn telling_lines(&self) -> impl Iterator<Item = &Line> {
        let is_logged =
            |it: &&Line| it.kind == LineKind::Log && !it.text.trim_end().ends_with("log:");
        let (last, mut logged) = (self.lines.iter().rfind(is_logged), 0..);
        self.lines.iter().filter(move |line| {
            let is_last = last.is_some_and(|it| std::ptr::eq(it, *line));
            let is_needless = line.text.starts_with("fires Wake(") && self.lines.len() > 1;
            !is_needless && line.kind != LineKind::Log
                || is_logged(line) && (logged.next() < Some(2) || is_last)
        })
    }

    /// Its lines as one, with equal messages to several nodes joined.
    pub fn summary(&self) -> String {
        let (mut parts, mut was_plain) = (Vec::<String>::new(), false);
        for Line { text, kind, .. } in self.telling_lines() {
            let message = text.strip_prefix("-> ").and_then(|it| it.split_once(": "));
            // The fate of a message stands behind its receiver, after a comma.
            let message = message.filter(|(to, _)| !to.contains(','));
            let last = parts.last_mut().filter(|_| *kind == LineKind::Send);
            let is_joinable = std::mem::replace(&mut was_plain, message.is_some());
            match (last, message) {
                (Some(last), Some((to, message)))
                    if is_joinable && last.split_once(": ").is_some_and(|it| it.1 == message) =>
                {
                    let end = last.len() - message.len() - 2;
                    last.insert_str(end, &format!(", {to}"));
                }
                _ => parts.push(text.lines().next().unwrap_or_default().to_owned()),
            }
        }
        // The longest parts give way, so that each stays visible.
        let length = |parts: &[String], most: usize| {
            parts
                .iter()
                .map(|it| it.chars().count().min(most) + 3)
                .sum::<usize>()
        };
        let most = (24..=WIDTH)
            .rev()
            .find(|most| length(&parts, *most) <= WIDTH)
            .unwrap_or(24);
        let parts = Vec::from_iter(parts.iter().map(|it| cut(it, most)));
        cut(&parts.join(" | "), WIDTH)
    }

    /// One line with its number, time and node, and the first place in the code that it ran through.
    pub fn line(&self) -> String {
        let Step {
            number, at, node, ..
        } = self;
        let source = self
            .source()
            .map_or(String::new(), |it| format!("  [{it}]"));
        format!(
            "{number:>7} {:>11}  {node:<width$} {}{source}",
            at.to_string(),
            self.summary(),
            width = self.column.0
        )
    }

    /// All its lines in full, each with its place in the code.
    pub fn in_full(&self) -> String {
        let mut text = String::new();
        for line in &self.lines {
            let source = line
                .source
                .as_ref()
                .map_or(String::new(), |it| format!("  [{it}]"));
            let _ = writeln!(
                text,
                "{:>12}  {:<width$} {}{source}",
                self.at.to_string(),
                self.node,
                line.text,
                width = self.column.0
            );
        }
        text
    }
}

/// A text of at most so many characters.
fn cut(text: &str, most: usize) -> String {
    match text.chars().count() > most {
        true => text.chars().take(most - 3).chain("...".chars()).collect(),
        false => text.to_owned(),
    }
}
