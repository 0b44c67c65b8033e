//! Latency over time, by outcome. Operations are counted in cells, so the size of the picture does not grow with the history.

use std::fmt::Write as _;

use netsplit::SortedSet;
use netsplit::plural::counted;

use super::operations::{Ending, Operations};
use super::{duration, legend};

/// Side of a cell, in pixels.
const CELL: usize = 5;
const COLUMNS: usize = 196;
/// Rows of cells. The highest holds the operations without a response.
const ROWS: usize = 50;
/// Rows that the axis of latency covers.
const AXIS_ROWS: usize = ROWS - 5;
/// Pixels left of the cells, and above them.
const MARGIN: (usize, usize) = (84, 10);
/// Least count and opacity of each shade of a dot.
const SHADES: [(u32, &str); 3] = [(1, ".65"), (3, ".85"), (10, "1")];
/// Largest number of accused operations that get a ring.
const MOST_RINGS: usize = 40;

/// The picture, with its heading. A history without times is drawn by the positions of its events.
pub(super) fn html(accused: &[usize], operations: &Operations<'_>) -> String {
    let Some(plot) = Plot::new(operations) else {
        return String::new();
    };
    let mut counts = vec![[0_u32; 3]; COLUMNS * ROWS];
    for index in 0..operations.len() {
        counts[plot.cell(index)][operations.ending(index) as usize] += 1;
    }
    let has_unanswered = counts[..COLUMNS].iter().any(|it| *it != [0; 3]);
    let mut svg = plot.axes(has_unanswered);
    // Later outcomes have smaller dots, so none hides another. Few operations get large ones.
    let size = if operations.len() < 300 { 9 } else { CELL + 1 };
    for ending in Ending::ALL {
        for (shade, (_, opacity)) in SHADES.into_iter().enumerate() {
            let has_shade = |cell: &usize| {
                SHADES
                    .iter()
                    .rposition(|it| counts[*cell][ending as usize] >= it.0)
                    == Some(shade)
            };
            let dots = (0..counts.len()).filter(has_shade).map(centre);
            let dots = String::from_iter(dots.map(|(x, y)| format!("M{x} {y}h0")));
            if !dots.is_empty() {
                let (class, width) = (ending.name(), size - [0, 2, 3][ending as usize]);
                let _ = writeln!(
                    svg,
                    "<path class=\"dots {class}\" stroke-width=\"{width}\" opacity=\"{opacity}\" d=\"{dots}\"/>"
                );
            }
        }
    }
    let rings = accused.iter().take(MOST_RINGS).map(|it| plot.cell(*it));
    for (x, y) in SortedSet::from_iter(rings).into_iter().map(centre) {
        let _ = writeln!(svg, "<circle cx=\"{x}\" cy=\"{y}\" r=\"7\"/>");
    }
    let (title, remark) = match plot.has_times {
        true => ("Latency over time", "by the time of the invocation"),
        false => (
            "Latency by position",
            "in events, since the history has no times",
        ),
    };
    format!(
        "<h3>{title} <small>{remark}</small></h3>\n<div class=\"scroll\">\
         <svg class=\"latency\" role=\"img\" aria-label=\"{title}\" viewBox=\"0 0 {} {}\">\n{svg}</svg></div>\n{}",
        MARGIN.0 + COLUMNS * CELL + 30,
        MARGIN.1 + ROWS * CELL + 28,
        legend(
            |ending| counts.iter().any(|it| it[ending as usize] > 0),
            !accused.is_empty()
        )
    )
}

fn centre(cell: usize) -> (usize, usize) {
    (
        MARGIN.0 + cell % COLUMNS * CELL,
        MARGIN.1 + cell / COLUMNS * CELL,
    )
}

/// Scales of the picture, in nanoseconds or in events.
struct Plot<'a> {
    operations: &'a Operations<'a>,
    has_times: bool,
    /// First invocation, and the distance to the last.
    start: u64,
    width: u64,
    /// Powers of ten at the ends of the axis of latency.
    decades: (u32, u32),
}

impl<'a> Plot<'a> {
    fn new(operations: &'a Operations<'a>) -> Option<Plot<'a>> {
        let all = 0..operations.len();
        let mut plot = Plot {
            operations,
            has_times: all.clone().all(|it| operations.time(it).is_some()),
            start: 0,
            width: 0,
            decades: (0, 0),
        };
        let points = || all.clone().map(|it| plot.point(it));
        let (start, last) = (
            points().map(|it| it.0).min()?,
            points().map(|it| it.0).max()?,
        );
        let latencies = || points().filter_map(|it| it.1).map(|it| it.max(1).ilog10());
        let decades = (
            latencies().min().unwrap_or(0),
            latencies().max().unwrap_or(0) + 1,
        );
        (plot.start, plot.width, plot.decades) = (start, (last - start).max(1), decades);
        Some(plot)
    }

    /// Invocation and latency of an operation.
    fn point(&self, index: usize) -> (u64, Option<u64>) {
        match self.operations.time(index).filter(|_| self.has_times) {
            Some(time) => (time, self.operations.latency(index)),
            None => {
                let (invoked, returned) = self.operations.positions(index);
                (invoked, returned.map(|it| it.saturating_sub(invoked)))
            }
        }
    }

    fn cell(&self, index: usize) -> usize {
        let (invoked, latency) = self.point(index);
        let row = latency.map_or(0, |it| self.row((it.max(1) as f64).log10()));
        row * COLUMNS + self.column(invoked - self.start)
    }

    fn column(&self, since_start: u64) -> usize {
        (u128::from(since_start) * (COLUMNS as u128 - 1) / u128::from(self.width)) as usize
    }

    fn row(&self, logarithm: f64) -> usize {
        let share =
            (logarithm - f64::from(self.decades.0)) / f64::from(self.decades.1 - self.decades.0);
        ROWS - 1 - (share.clamp(0.0, 1.0) * AXIS_ROWS as f64).round() as usize
    }

    fn axes(&self, has_unanswered: bool) -> String {
        let amount = |it: u64| match self.has_times {
            true => duration(it),
            false => counted(it as usize, "event"),
        };
        let ticks = (self.decades.0..=self.decades.1)
            .filter_map(|it| Some((self.row(it.into()), amount(10_u64.checked_pow(it)?))));
        let mut svg = String::new();
        for (row, label) in ticks.chain(has_unanswered.then(|| (0, "no response".into()))) {
            let (x, y) = centre(row * COLUMNS);
            let _ = writeln!(
                svg,
                "<path class=\"grid\" d=\"M{x} {y}h{}\"/><text x=\"{}\" y=\"{}\" text-anchor=\"end\">{label}</text>",
                (COLUMNS - 1) * CELL,
                x - 10,
                y + 4
            );
        }
        let unit = 10_u64.pow((self.width / 10).max(1).ilog10());
        let steps = [1, 2, 5].map(|factor| factor * unit);
        let step = steps
            .into_iter()
            .find(|it| self.width / it <= 10)
            .unwrap_or(unit.saturating_mul(10));
        for at in (0..=self.width / step).map(|it| it * step) {
            let (x, y) = centre((ROWS - 1) * COLUMNS + self.column(at));
            let label = if self.has_times {
                duration(at)
            } else {
                at.to_string()
            };
            let _ = writeln!(
                svg,
                "<path class=\"grid\" d=\"M{x} {y}v-{}\"/><text x=\"{x}\" y=\"{}\" text-anchor=\"middle\">{label}</text>",
                AXIS_ROWS * CELL,
                y + 24
            );
        }
        svg
    }
}
