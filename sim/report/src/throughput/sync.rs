//! Sections and charts on sync throughput: the headline, one for each parameter, and catch-up.

use std::fmt::Write as _;

use super::{Page, Section, part, table, time};
use crate::chart::{Axis, Chart, Line};
use netsplit_search::bench::Figures;
use netsplit_search::bench::metric::{
    ACKNOWLEDGED, BUSY, BYTES, IS_LOWER_BOUND, REPLICATED, catch_up,
};
use netsplit_search::bench::question::{QUESTIONS, Question};
use netsplit_search::bench::subject::Subject;

/// Share of the time from which a resource counts as the limit, in percent. Queues form before it is busy all the time.
const FULL: u64 = 75;

/// A subject that was measured.
struct Row<'a> {
    subject: Subject<'a>,
    /// Figures of its base case.
    base: &'a Figures,
    /// The look of its line in all charts.
    style: usize,
}

impl Row<'_> {
    /// Words behind the name of the mode.
    fn suffix(&self) -> String {
        match self.base.contains_key(ACKNOWLEDGED) {
            true => self.subject.suffix() + " (acknowledged)",
            false => self.subject.suffix(),
        }
    }

    fn label(&self) -> String {
        format!("`{}`{}", self.subject.mode.name(), self.suffix())
    }

    fn line(&self) -> Line {
        Line::new(format!("{}{}", self.subject.mode.name(), self.suffix())).style(self.style)
    }
}

pub(super) fn add_sections(page: &mut Page<'_>) {
    let subjects = page.modes.iter().flat_map(|mode| Subject::all(*mode));
    let rows = Vec::from_iter(subjects.enumerate().filter_map(|(style, subject)| {
        let base = page.figures(&subject.base())?;
        Some(Row {
            subject,
            base,
            style,
        })
    }));
    if rows.is_empty() {
        return;
    }
    add_headline(page, &rows);
    for question in &QUESTIONS {
        add_question(page, &rows, question);
    }
    add_catch_up(page, &rows);
}

fn add_headline(page: &mut Page<'_>, rows: &[Row<'_>]) {
    let cells = |row: &Row<'_>| {
        vec![
            row.label(),
            rate_in_words(row.base),
            limit(row.base).to_owned(),
            time(row.base, "lag p50"),
            time(row.base, "lag p99"),
            (row.base.get(BYTES)).map_or("-".into(), |bytes| two_digits(*bytes)),
        ]
    };
    let head = [
        "mode",
        "writes/s",
        "limit",
        "lag p50",
        "lag p99",
        "bytes a write",
    ];
    let numbers = table(&head, &Vec::from_iter(rows.iter().map(cells)));
    let (before, after) = (include_str!("headline.md"), include_str!("terms.md"));
    let _ = write!(page.text, "\n{before}\n{numbers}\n{after}");
    if rows.iter().any(|row| row.base.contains_key(ACKNOWLEDGED)) {
        let _ = write!(page.text, "\n{}", include_str!("acknowledged.md"));
    }
    let modes = page.modes.iter();
    let notes = modes.filter_map(|mode| part(include_str!("shipped_modes.md"), mode.name()));
    let notes = Vec::from_iter(notes).join("\n");
    if !notes.is_empty() {
        let _ = write!(page.text, "\n## What each mode does\n\n{notes}\n");
    }
}

/// Adds throughput and lag by one parameter.
fn add_question(page: &mut Page<'_>, rows: &[Row<'_>], question: &Question) {
    let is_asked = |row: &&Row<'_>| row.subject.questions().any(|it| it.key == question.key);
    let (mut answers, mut values) = (Vec::new(), Vec::new());
    for row in rows.iter().filter(is_asked) {
        let points = question.points(&row.subject).into_iter();
        let points = points.filter_map(|(value, case)| Some((value, page.figures(&case)?)));
        let points: Vec<(String, &Figures)> = points.collect();
        for (value, _) in &points {
            if !values.contains(value) {
                values.push(value.clone());
            }
        }
        answers.extend((!points.is_empty()).then_some((row, points)));
    }
    let (axis, places) = Axis::of_values(question.title, &values);
    let mut columns = Vec::from_iter(places.into_iter().zip(values.iter().map(String::as_str)));
    columns.sort_by(|one, other| one.0.total_cmp(&other.0));
    // For each row the figures in each column, if that case was measured.
    let grid = Vec::from_iter(answers.iter().map(|(row, points)| {
        let figures = |value| Some(points.iter().find(|it| it.0 == value)?.1);
        (
            row,
            Vec::from_iter(columns.iter().map(|it| (it.0, figures(it.1)))),
        )
    }));
    let chart = |title: &str, unit: &str, y: &dyn Fn(&Figures) -> Option<f64>| {
        let lines = grid.iter().map(|(row, cells)| {
            let points = cells.iter().filter_map(|(x, it)| Some((*x, y((*it)?)?)));
            row.line().points(points)
        });
        let title = format!("{title} by {}", question.title);
        Chart::new(title, axis.clone(), Axis::logarithmic(unit)).lines(lines)
    };
    let cells = grid.iter().map(|(row, cells)| {
        let cells = cells.iter().map(|(_, it)| it.map(cell).unwrap_or_default());
        [row.label()].into_iter().chain(cells).collect()
    });
    let head = ["writes/s (lag p99)"].into_iter();
    page.add(Section {
        key: question.key,
        introduction: &format!("## By {}\n\n{}\n", question.title, question.about),
        charts: vec![
            chart("Sync throughput", "writes/s", &|it| Some(rate(it)? as f64)),
            chart("Lag", "lag p99 (ms)", &|it| {
                Some(*it.get("lag p99 us")? as f64 / 1e3)
            }),
        ],
        head: &Vec::from_iter(head.chain(columns.iter().map(|it| it.1))),
        rows: cells.collect(),
    });
}

fn add_catch_up(page: &mut Page<'_>, rows: &[Row<'_>]) {
    let rows = rows.iter();
    let rows = rows.filter_map(|row| Some((row, page.figures(&row.subject.catch_up())?)));
    let cells = |(row, figures): (&Row<'_>, &Figures)| {
        let count = |name| figures.get(name).map_or("-".into(), u64::to_string);
        let time = |name: &str| match figures.contains_key(&format!("{name} us")) {
            true => time(figures, name),
            false => "not in 40 s".into(),
        };
        vec![
            row.label(),
            row.subject.mode.load().master.to_owned(),
            count(catch_up::ACKNOWLEDGED),
            count(catch_up::BACKLOG),
            time("catch-up median"),
            time("catch-up longest"),
            count(catch_up::REMAINING),
        ]
    };
    let line = |(row, figures): (&Row<'_>, &Figures)| {
        let point = |(millis, name)| Some((millis as f64 / 1e3, *figures.get(&name)? as f64));
        row.line().points(catch_up::samples().filter_map(point))
    };
    let chart = Chart::new(
        "Backlog in and after a partition of 10 s",
        Axis::linear("time since the partition began (s)"),
        Axis::linear("acknowledged writes that a replica lacks"),
    );
    let section = Section {
        key: "catch_up",
        introduction: include_str!("catch_up.md"),
        charts: vec![chart.lines(rows.clone().map(line))],
        head: &[
            "mode",
            "role cut off",
            "acknowledged meanwhile",
            "backlog",
            "catch-up, median",
            "longest",
            "missing after 40 s",
        ],
        rows: rows.map(cells).collect(),
    };
    page.add(section);
}

fn cell(figures: &Figures) -> String {
    match figures.contains_key("lag p99 us") {
        true => format!("{} ({})", rate_in_words(figures), time(figures, "lag p99")),
        false => rate_in_words(figures),
    }
}

fn rate(figures: &Figures) -> Option<u64> {
    figures
        .get(REPLICATED)
        .or(figures.get(ACKNOWLEDGED))
        .copied()
}

fn rate_in_words(figures: &Figures) -> String {
    match rate(figures).map(two_digits) {
        Some(rate) if figures.contains_key(IS_LOWER_BOUND) => format!("at least {rate}"),
        Some(rate) => rate,
        None => "-".into(),
    }
}

/// The resource that is full at the sustainable rate. If none is, the protocol holds itself back.
fn limit(figures: &Figures) -> &str {
    let loads = figures.iter();
    let loads = loads.filter_map(|(name, busy)| Some((*busy, name.strip_suffix(BUSY)?)));
    match loads.max() {
        Some((busy, resource)) if busy >= FULL => resource,
        _ if figures.contains_key(IS_LOWER_BOUND) => "not reached",
        _ => "protocol",
    }
}

/// A number with two significant digits, which is what the search resolves: `4,400`.
fn two_digits(number: u64) -> String {
    let unit = 10_u64.pow(number.max(10).ilog10() - 1);
    let mut text = (number.saturating_add(unit / 2) / unit * unit).to_string();
    let digits = text.len();
    for place in (1..digits)
        .rev()
        .filter(|it| (digits - it).is_multiple_of(3))
    {
        text.insert(place, ',');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_rounded_to_two_digits() {
        let rounded = [0, 7, 312, 4_449, 99_600, 1_250_000].map(two_digits);
        assert_eq!(rounded, ["0", "7", "310", "4,400", "100,000", "1,300,000"]);
    }
}
