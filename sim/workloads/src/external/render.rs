//! Rendering of operations and counterexamples, with their places in the file.

use std::fmt::Write;

use netsplit::plural::counted;
use netsplit_checkers::Findings;
use netsplit_format::source::Source;

use super::read::history::{Operation, Outcome, RecordedHistory};
use super::table::Table;
use netsplit_checkers::sort::SortByNumber;

/// The most operations of a counterexample that are shown.
const MAX_OPERATIONS: usize = 12;

/// The length above which the middle of a value is left out.
const MAX_VALUE_LENGTH: usize = 40;

/// The same for the steps of a transaction, and other values of the models that have no keys.
const MAX_STEPS_LENGTH: usize = 72;

/// The greatest width to which a cell is padded.
const MAX_CELL: usize = 200;

/// The greatest width of a diagram, where all operations start and end at different positions.
const MAX_WIDTH: usize = 48;

impl RecordedHistory<'_> {
    /// The place of an invocation or a response, as in `line 3`, or in `event 3` if a line holds several.
    pub(super) fn place(&self, position: u64) -> String {
        format!("{} {}", self.unit, self.places[position as usize])
    }

    /// As in `lines 3-6`, or `line 3` if the operation did not return.
    fn places_of(&self, invoked: u64, returned: u64) -> String {
        let begins = self.places[invoked as usize];
        match self.places.get(returned as usize) {
            Some(&ends) if ends != begins => format!("{}s {begins}-{ends}", self.unit),
            _ => self.place(invoked),
        }
    }

    /// Renders operations as a table, in the order of their invocation, with a diagram that shows which overlap.
    pub(super) fn diagram(&self, indices: &[usize]) -> String {
        let mut shown: Vec<&Operation<'_>> =
            indices.iter().map(|&at| &self.operations[at]).collect();
        shown.sort_by_number(|operation| operation.invoked);
        shown.truncate(MAX_OPERATIONS);
        let bars: Vec<Bar> = shown
            .iter()
            .map(|it| self.bar(it.process, it.to_string(), it.invoked, it.returned))
            .collect();
        draw(&bars, indices.len()) + &hidden_difference(&shown).unwrap_or_default()
    }

    /// The [`diagram`](Self::diagram) of operations that are no longer in memory.
    fn diagram_from(&self, source: &Source, table: &Table, indices: &[usize]) -> String {
        let mut indices = indices.to_vec();
        indices.sort_unstable();
        indices.dedup();
        let bar = |&index: &usize| {
            let (it, text) = (
                table.get(index)?,
                table.text(source, index, MAX_STEPS_LENGTH)?,
            );
            let text = match it.outcome {
                netsplit_checkers::Outcome::Ok(()) => text,
                netsplit_checkers::Outcome::Failed => text + " (failed)",
                netsplit_checkers::Outcome::Unknown => text + " (unknown)",
            };
            Some(self.bar(it.process, text, it.invoked, it.returned))
        };
        let bars: Vec<Bar> = indices
            .iter()
            .take(MAX_OPERATIONS)
            .filter_map(bar)
            .collect();
        draw(&bars, indices.len())
    }

    fn bar(&self, process: &str, text: String, invoked: u64, returned: u64) -> Bar {
        let cells = [
            process_name(process),
            text,
            self.places_of(invoked, returned),
        ];
        Bar {
            cells,
            invoked,
            returned,
        }
    }

    /// Renders each anomaly with its example, and the models that they rule out.
    pub(super) fn evidence(&self, source: &Source, table: &Table, findings: &Findings) -> String {
        let place = |index| {
            table
                .get(index)
                .map_or_else(String::new, |it| self.place(it.invoked))
        };
        let mut parts = Vec::new();
        for anomaly in &findings.anomalies {
            let mut part = match anomaly.count {
                0 | 1 => format!("{}: {}\n", anomaly.name, anomaly.text),
                count => format!("{} ({count} found): {}\n", anomaly.name, anomaly.text),
            };
            if !anomaly.operations.is_empty() {
                part += &format!(
                    "\n{}",
                    self.diagram_from(source, table, &anomaly.operations)
                );
            }
            if !anomaly.cycle.is_empty() {
                part.push('\n');
            }
            for edge in &anomaly.cycle {
                part += &format!(
                    "  {} -{}-> {}: {}\n",
                    place(edge.from),
                    edge.kind,
                    place(edge.to),
                    edge.text
                );
            }
            parts.push(part);
        }
        if !findings.ruled_out.is_empty() {
            let stronger = match findings.also_ruled_out.len() {
                0 => String::new(),
                count => format!(", and with that {}", counted(count, "stronger model")),
            };
            parts.push(format!(
                "ruled out: {}{stronger}\n",
                findings.ruled_out.join(", ")
            ));
        }
        parts.join("\n")
    }
}

/// A row of a diagram.
struct Bar {
    /// The process, the operation, and its place.
    cells: [String; 3],
    invoked: u64,
    returned: u64,
}

/// Draws the first rows of a diagram that has `all` of them.
fn draw(bars: &[Bar], all: usize) -> String {
    let mut ends: Vec<u64> = bars
        .iter()
        .flat_map(|bar| [bar.invoked, bar.returned])
        .collect();
    ends.sort_unstable();
    let step = (MAX_WIDTH / ends.len().max(1)).clamp(2, 5);
    let column = |place: u64| ends.partition_point(|&end| end < place) * step;
    let width = |cell: usize| {
        bars.iter()
            .map(|bar| bar.cells[cell].chars().count())
            .max()
            .unwrap_or(0)
    };
    let [a, b, c] = [0, 1, 2].map(width);
    let mut diagram = String::new();
    for Bar {
        cells: [process, text, place],
        invoked,
        returned,
    } in bars
    {
        let (from, to) = (column(*invoked), column(*returned));
        let line = "-".repeat(to.saturating_sub(from + 1));
        let end = if *returned == u64::MAX { '>' } else { '|' };
        let indent = " ".repeat(from);
        // Writing to a string cannot fail.
        let _ = writeln!(
            diagram,
            "  {process:a$}  {text:b$}  {place:c$}  {indent}|{line}{end}",
            a = a.min(MAX_CELL),
            b = b.min(MAX_CELL)
        );
    }
    if all > bars.len() {
        let _ = writeln!(diagram, "  and {} more", all - bars.len());
    }
    diagram
}

fn process_name(process: &str) -> String {
    match process {
        "" => String::new(),
        _ => format!("process {process}"),
    }
}

/// A line about two values of these operations that differ only in the part that [`short`] leaves out.
fn hidden_difference(operations: &[&Operation<'_>]) -> Option<String> {
    let forms = operations
        .iter()
        .flat_map(|it| [Some(&it.input), it.output()]);
    let values: Vec<String> = forms.flatten().map(ToString::to_string).collect();
    let mut pairs = values
        .iter()
        .flat_map(|a| values.iter().map(move |b| (a, b)));
    let (a, b) = pairs.find(|(a, b)| a != b && short(a) == short(b))?;
    let equal = a.chars().zip(b.chars()).take_while(|(a, b)| a == b).count();
    let [a, b] =
        [a, b].map(|it| String::from_iter(it.chars().skip(equal).take(MAX_VALUE_LENGTH / 2)));
    Some(format!(
        "  two values look equal, but differ after {equal} characters: `{a}` and `{b}`\n"
    ))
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
            _ => Ok(()),
        }
    }
}

/// A value, without its middle if it is long.
pub(super) fn short(value: &str) -> String {
    shortened(value, MAX_VALUE_LENGTH)
}

/// A value, without its middle if it has more than `limit` characters.
pub(super) fn shortened(value: &str, limit: usize) -> String {
    let characters: Vec<char> = value.chars().collect();
    if characters.len() <= limit {
        return value.to_owned();
    }
    let (begin, end) = (
        &characters[..limit / 2],
        &characters[characters.len() - limit / 2..],
    );
    begin
        .iter()
        .chain([' ', '.', '.', '.', ' '].iter())
        .chain(end)
        .collect()
}
