//! Rendering of operations and counterexamples, with their places in the file.

use std::fmt::Write;

use netsplit::plural::counted;
use netsplit::sorted::SharedSort;
use netsplit_checkers::Findings;
use netsplit_format::source::Source;
use netsplit_histories::{Operation, RecordedHistory, short};

use super::table::Table;

/// The most operations of a counterexample that are shown.
const MAX_OPERATIONS: usize = 12;

/// The number of characters that are shown of the part in which two long values differ.
const DIFFERENCE_LENGTH: usize = 20;

/// The length above which the steps of a transaction lose their middle, as do other values of the models that stream.
const MAX_STEPS_LENGTH: usize = 72;

/// The greatest width to which a cell is padded.
const MAX_CELL: usize = 200;

/// The greatest width of a diagram, where all operations start and end at different positions.
const MAX_WIDTH: usize = 48;

/// The place of an invocation or a response, as in `line 3`, or in `event 3` if a line holds several.
pub(crate) fn place(recorded: &RecordedHistory<'_>, position: u64) -> String {
    format!("{} {}", recorded.unit, recorded.places[position as usize])
}

/// As in `lines 3-6`, or `line 3` if the operation did not return.
fn places_of(recorded: &RecordedHistory<'_>, invoked: u64, returned: u64) -> String {
    let begins = recorded.places[invoked as usize];
    match recorded.places.get(returned as usize) {
        Some(&ends) if ends != begins => format!("{}s {begins}-{ends}", recorded.unit),
        _ => place(recorded, invoked),
    }
}

/// Renders operations as a table, in the order of their invocation, with a diagram that shows which overlap.
pub(crate) fn diagram(recorded: &RecordedHistory<'_>, indices: &[usize]) -> String {
    let mut shown: Vec<&Operation<'_>> =
        indices.iter().map(|&at| &recorded.operations[at]).collect();
    shown.sort_by_number(|operation| operation.invoked);
    shown.truncate(MAX_OPERATIONS);
    let bars: Vec<Bar> = shown
        .iter()
        .map(|it| {
            bar(
                recorded,
                it.process,
                it.to_string(),
                it.invoked,
                it.returned,
            )
        })
        .collect();
    draw(&bars, indices.len()) + &hidden_difference(&shown).unwrap_or_default()
}

/// The [`diagram`] of operations that are no longer in memory.
fn diagram_from(
    recorded: &RecordedHistory<'_>,
    source: &Source,
    table: &Table,
    indices: &[usize],
) -> String {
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
        Some(bar(recorded, it.process, text, it.invoked, it.returned))
    };
    let bars: Vec<Bar> = indices
        .iter()
        .take(MAX_OPERATIONS)
        .filter_map(bar)
        .collect();
    draw(&bars, indices.len())
}

fn bar(
    recorded: &RecordedHistory<'_>,
    process: &str,
    text: String,
    invoked: u64,
    returned: u64,
) -> Bar {
    let cells = [
        process_name(process),
        text,
        places_of(recorded, invoked, returned),
    ];
    Bar {
        cells,
        invoked,
        returned,
    }
}

/// Renders each anomaly with its example, and the models that they rule out.
pub(crate) fn evidence(
    recorded: &RecordedHistory<'_>,
    source: &Source,
    table: &Table,
    findings: &Findings,
) -> String {
    let invoked_in = |index| {
        table
            .get(index)
            .map_or_else(String::new, |it| place(recorded, it.invoked))
    };
    let mut parts = Vec::new();
    for anomaly in &findings.anomalies {
        let mut part = match anomaly.count {
            0 | 1 => format!("{}: {}\n", anomaly.name, anomaly.evidence.text),
            count => format!(
                "{} ({count} found): {}\n",
                anomaly.name, anomaly.evidence.text
            ),
        };
        if !anomaly.operations.is_empty() {
            part += &format!(
                "\n{}",
                diagram_from(recorded, source, table, &anomaly.operations)
            );
        }
        if !anomaly.cycle.is_empty() {
            part.push('\n');
        }
        for edge in &anomaly.cycle {
            part += &format!(
                "  {} -{}-> {}: {}\n",
                invoked_in(edge.from),
                edge.kind,
                invoked_in(edge.to),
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
    let [a, b] = [a, b].map(|it| String::from_iter(it.chars().skip(equal).take(DIFFERENCE_LENGTH)));
    Some(format!(
        "  two values look equal, but differ after {equal} characters: `{a}` and `{b}`\n"
    ))
}
