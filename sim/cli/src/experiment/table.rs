//! An experiment as text: a table with its notes, and a line on the replication of each scenario.

use std::fmt::Write as _;

use netsplit::plural::counted;

use super::{Experiment, Outcome, Row};
use netsplit_search::bench::baseline::number;
use netsplit_search::bench::sustainable::{ERROR, Probe};
use netsplit_search::figures::{Figure, Figures, Spread};

/// Figures of the table. With `true`, the spread is shown too.
const FIGURES: [(Figure, bool); 9] = [
    (Figure::Ok, true),
    (Figure::Replicated, true),
    (Figure::LatencyP50, false),
    (Figure::LatencyP99, true),
    (Figure::LagP50, false),
    (Figure::LagP99, true),
    (Figure::Backlog, false),
    (Figure::Bytes, false),
    (Figure::Outage, true),
];

/// Headings of the columns that a narrow terminal goes without, the first one first.
const DISPENSABLE: [&str; 8] = [
    "B/write",
    "lag p50 ms",
    "p50 ms",
    "backlog",
    "full at ok/s",
    "busiest",
    "p99 ms",
    "lag p99 ms",
];

/// A column, with its heading as the first cell.
pub(super) struct Column {
    pub(super) cells: Vec<String>,
    pub(super) is_number: bool,
}

impl Column {
    fn width(&self) -> usize {
        let widths = self.cells.iter().map(|it| it.chars().count());
        widths.max().unwrap_or(0)
    }
}

/// All columns that have a value in some row.
pub(super) fn columns(experiment: &Experiment) -> Vec<Column> {
    columns_with(experiment, rates)
}

/// The same for the table of what a write costs; none if no row has that.
pub(super) fn cost_columns(experiment: &Experiment) -> Vec<Column> {
    let cost = |row: &Row| row.search()?.cost;
    if experiment.rows.iter().all(|row| cost(row).is_none()) {
        return Vec::new();
    }
    columns_with(experiment, |add| {
        add("at writes/s", true, &|row| Some(number(cost(row)?.rate)));
        add("messages", true, &|row| Some(number(cost(row)?.messages)));
        add("bytes", true, &|row| Some(number(cost(row)?.bytes)));
        add("flushes", true, &|row| Some(number(cost(row)?.flushes)));
        add("response ms", true, &|row| {
            Some(number(cost(row)?.latency?.as_millis_f64()))
        });
        add("everywhere ms", true, &|row| {
            Some(number(cost(row)?.everywhere?.as_millis_f64()))
        });
        add("catch-up ms", true, &|row| {
            Some(
                cost(row)?
                    .catch_up?
                    .map_or("not within the run".into(), |it| number(it.as_millis_f64())),
            )
        });
    })
}

/// Adds a column: its heading, whether it has numbers, and the cell of a row.
type Add<'a> = &'a mut dyn FnMut(&str, bool, &dyn Fn(&Row) -> Option<String>);

/// The columns that name the rows, and further ones.
fn columns_with(experiment: &Experiment, further: impl FnOnce(Add<'_>)) -> Vec<Column> {
    let mut columns = Vec::new();
    let mut add = |heading: &str, is_number, cell: &dyn Fn(&Row) -> Option<String>| {
        if experiment.rows.iter().any(|row| cell(row).is_some()) {
            let cells = experiment.rows.iter().map(cell);
            let cells = cells.map(|it| it.unwrap_or_else(|| "-".into()));
            let cells = std::iter::once(heading.to_owned()).chain(cells);
            let cells = cells.map(|it| it.replace(char::is_control, " ")).collect();
            columns.push(Column { cells, is_number });
        }
    };
    if experiment.names_files() {
        add("scenario", false, &|row| Some(row.scenario.clone()));
    }
    for (place, key) in experiment.keys().iter().enumerate() {
        let heading = key.name.strip_prefix("options.").unwrap_or(&key.name);
        add(heading, false, &|row| Some(row.varied[place].text.clone()));
    }
    further(&mut add);
    columns
}

fn rates(add: Add<'_>) {
    add("result", false, &|row| match row.outcome {
        Outcome::Checked(_, word) => Some(word.into()),
        Outcome::Searched(_) => None,
    });
    for (figure, has_spread) in FIGURES {
        add(figure.heading(), true, &|row| {
            let spread = row.spread(figure)?;
            let is_bound = row.search().is_some_and(|it| it.end.is_lower_bound());
            let least = match figure {
                Figure::Ok if is_bound => ">=",
                _ => "",
            };
            let spread_text = has_spread.then(|| deviation(figure, spread));
            let median = number(spread.median);
            Some(format!(
                "{least}{median}{}",
                spread_text.unwrap_or_default()
            ))
        });
    }
    add("peak/s", true, &|row| Some(number(row.search()?.peak)));
    add("ended by", false, &|row| {
        Some(row.search()?.end.name().into())
    });
    add("busiest", false, &|row| {
        let limit = row.search()?.limits.first()?;
        Some(format!("{} {:.0}%", limit.kind, limit.busy * 100.0))
    });
    add("full at ok/s", true, &|row| {
        Some(number(row.search()?.limits.first()?.ok_per_s))
    });
}

/// Spread behind a median; nothing if the seeds agree. Outages differ too much for a percentage.
fn deviation(figure: Figure, spread: Spread) -> String {
    let furthest = (spread.most - spread.median).max(spread.median - spread.least);
    match furthest / spread.median * 100.0 {
        _ if furthest == 0.0 => String::new(),
        percent if percent >= 100.0 || figure == Figure::Outage => {
            format!(" ({}..{})", number(spread.least), number(spread.most))
        }
        percent if percent < 0.5 => String::new(),
        percent => format!(" ±{percent:.0}%"),
    }
}

/// The table with its notes, for a terminal with this number of columns if there is one.
pub(crate) fn text(experiment: &Experiment, terminal: Option<usize>) -> String {
    let (mut columns, mut hidden) = (columns(experiment), Vec::new());
    for heading in DISPENSABLE {
        let width: usize = columns.iter().map(|it| it.width() + 2).sum();
        let place = columns.iter().rposition(|it| it.cells[0] == heading);
        if let Some(place) = place.filter(|_| terminal.is_some_and(|most| width > most + 1)) {
            columns.remove(place);
            hidden.push(heading);
        }
    }
    let (mut text, costs) = (aligned(&columns), cost_columns(experiment));
    if !costs.is_empty() {
        let _ = write!(
            text,
            "\nfor each write, at a light load:\n{}",
            aligned(&costs)
        );
    }
    let mut notes = notes(experiment);
    if !hidden.is_empty() {
        let hidden = hidden.join(", ");
        notes.push(format!(
            "too wide for this terminal, but in --csv: {hidden}"
        ));
    }
    if !notes.is_empty() {
        let _ = writeln!(text, "\n{}", notes.join("\n"));
    }
    text
}

fn aligned(columns: &[Column]) -> String {
    let (widths, mut text) = (
        Vec::from_iter(columns.iter().map(Column::width)),
        String::new(),
    );
    for line in 0..columns.first().map_or(0, |it| it.cells.len()) {
        let cells = columns.iter().zip(&widths).map(|(column, &width)| {
            match (&column.cells[line], column.is_number) {
                (cell, true) => format!("{cell:>width$}"),
                (cell, false) => format!("{cell:width$}"),
            }
        });
        let _ = writeln!(text, " {}", Vec::from_iter(cells).join("  ").trim_end());
    }
    text
}

/// A probe of a search, as progress.
pub(crate) fn probe_line(probe: &Probe) -> String {
    let part = |figure: Figure| {
        Some(format!(
            ", {} {}",
            figure.heading(),
            number(probe.figures.get(figure)?)
        ))
    };
    let figures = String::from_iter(
        [Figure::Ok, Figure::LatencyP99, Figure::LagP99]
            .into_iter()
            .filter_map(part),
    );
    let verdict = probe.overload.map_or("within the bound".to_owned(), |it| {
        format!("too much ({})", it.name())
    });
    format!("{}/s asked{figures}: {verdict}", number(probe.rate))
}

/// Lines below the table. Each note is there once, with its rows unless it holds for all.
pub(super) fn notes(experiment: &Experiment) -> Vec<String> {
    let rows = &experiment.rows;
    let mut lines = Vec::new();
    lines.extend(experiment.slo.map(|it| format!("ok/s is the highest rate within {it}, exact to {:.0} %; peak/s is the most at any latency", ERROR * 100.0)));
    let seeds = || rows.iter().map(|row| row.runs.len());
    if let (Some(least), Some(most @ 2..)) = (seeds().min(), seeds().max()) {
        let seeds = counted(most, "seed");
        let up_to = if least < most { "up to " } else { "" };
        lines.push(format!(
            "medians of {up_to}{seeds}; ± is the furthest seed, and (A..B) the range"
        ));
    }
    for end in rows.iter().filter_map(|row| Some(row.search()?.end)) {
        let line = format!("ended by {}: {}", end.name(), end.explanation());
        if !lines.contains(&line) {
            lines.push(line);
        }
    }
    if let [row] = &rows[..] {
        let limits = row.search().into_iter().flat_map(|it| &it.limits);
        lines.extend(limits.map(|it| {
            let (busy, rate) = (number(it.busy * 100.0), number(it.ok_per_s));
            let (kind, name) = (it.kind, &it.name);
            format!("busiest {kind}: {name}, {busy}% busy, full at {rate} ok/s")
        }));
    }
    let mut told = Vec::new();
    for note in rows.iter().flat_map(|row| &row.notes) {
        if told.contains(&note) {
            continue;
        }
        told.push(note);
        let with = Vec::from_iter(rows.iter().filter(|row| row.notes.contains(note)));
        lines.push(match with.len() {
            all if all == rows.len() => note.clone(),
            1 => format!("{}: {note}", with[0].label()),
            some => format!("{} and {} more: {note}", with[0].label(), some - 1),
        });
    }
    lines
}

/// Replication in some runs, as the median of each figure; none if the mode does not measure it, or nothing was written.
pub(crate) fn replication(runs: &[Figures]) -> Option<String> {
    let median = |figure| Some(Spread::of(runs, figure)?.median);
    let text = |figure| median(figure).map(number);
    let replaced = median(Figure::Replaced).filter(|rate| *rate > 0.0);
    let replaced = replaced.map(|rate| format!(" ({}/s more are replaced)", number(rate)));
    Some(format!(
        "{} writes/s reach every replica{}; lag p50 {} ms, p99 {} ms, max {} ms; backlog up to {:.0}",
        text(Figure::Replicated)?,
        replaced.unwrap_or_default(),
        text(Figure::LagP50)?,
        text(Figure::LagP99)?,
        text(Figure::LagMax)?,
        median(Figure::Backlog)?,
    ))
}

/// A line on the replication of each row that has figures for it. `seeds` has the number of all its runs, measured or not.
pub(crate) fn replication_lines(
    experiment: &Experiment,
    seeds: impl Iterator<Item = usize>,
) -> String {
    let line = |(row, all): (&Row, usize)| {
        let seeds = match row.runs.len() {
            1 if all == 1 => String::new(),
            1 => ", first seed".to_owned(),
            seeds => format!(", median of {seeds} seeds"),
        };
        let replication = replication(&row.runs)?;
        Some(format!("\n{}{seeds}: {replication}\n", row.label()))
    };
    experiment.rows.iter().zip(seeds).filter_map(line).collect()
}
