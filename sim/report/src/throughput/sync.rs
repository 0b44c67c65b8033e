//! Sections and charts on sync throughput: the headline, one for each parameter, and catch-up.

use netsplit_testbed::modes::AnyMode;

use super::{Picture, table, time};
use crate::chart::{Axis, Chart, Line};
use netsplit_search::bench::sync::question::{BASE, Point, Question};
use netsplit_search::bench::sync::subject::{Subject, has_all_shipped};
use netsplit_search::bench::sync::{BUSY, BYTES, IS_LOWER_BOUND, REPLICATED, catch_up};
use netsplit_search::bench::{Figures, Results};

/// Share of the time from which a resource counts as the limit, in percent. Queues form before it is busy all the time.
const FULL: u64 = 75;

const CATCH_UP: &str = "catch_up";

/// Results of the sync cases.
pub(super) struct SyncReport<'a> {
    /// Subjects that were measured. The place of each selects its look in all charts.
    subjects: Vec<Subject<'a>>,
    results: &'a Results,
    /// Whether the findings apply, which compare the shipped modes.
    has_findings: bool,
}

/// Words for a parameter.
struct Wording {
    /// Name of its chart and of its findings.
    key: &'static str,
    title: &'static str,
    axis: &'static str,
    about: &'static str,
}

fn wording(question: Question) -> Wording {
    let (key, title, axis, about) = match question {
        Question::Nodes => (
            "nodes",
            "number of servers",
            "servers",
            "Servers that only coordinate are not counted.",
        ),
        Question::Interval => (
            "interval",
            "interval",
            "interval (ms)",
            "For modes whose replicas synchronise periodically.",
        ),
        Question::Bandwidth => (
            "bandwidth",
            "bandwidth",
            "bandwidth of a link (Mbit/s)",
            "Each pair of nodes has a link of its own in each direction.",
        ),
        Question::Distance => (
            "distance",
            "distance",
            "one-way latency between servers (ms)",
            "The servers are in a rack, in a region, or across a continent. Clients stay equally near to all of them.",
        ),
        Question::Loss => (
            "loss",
            "message loss",
            "messages lost (%)",
            "Messages are lost on all links, also on those of clients.",
        ),
    };
    Wording {
        key,
        title,
        axis,
        about,
    }
}

/// A subject with its style, and the points of one question that were measured.
type Row<'a> = (usize, Subject<'a>, Vec<(Point, &'a Figures)>);

impl<'a> SyncReport<'a> {
    pub(super) fn new(modes: &[&'a dyn AnyMode], results: &'a Results) -> SyncReport<'a> {
        let mut subjects = Subject::all(modes);
        subjects.retain(|subject| results.contains_key(&subject.case_name(BASE)));
        SyncReport {
            subjects,
            results,
            has_findings: has_all_shipped(modes),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.subjects.is_empty()
    }

    fn figures(&self, subject: &Subject<'_>, setting: &str) -> Option<&'a Figures> {
        self.results.get(&subject.case_name(setting))
    }

    pub(super) fn headline(&self) -> String {
        let row = |subject: &Subject<'_>| {
            let figures = self.figures(subject, BASE)?;
            let bytes = figures.get(BYTES).map(|bytes| two_digits(*bytes));
            Some(vec![
                label(subject),
                rate(Some(figures)),
                limit(figures).to_owned(),
                time(figures, "lag p50"),
                time(figures, "lag p99"),
                bytes.unwrap_or("-".into()),
            ])
        };
        let head = [
            "mode",
            "writes/s",
            "limit",
            "lag p50",
            "lag p99",
            "bytes a write",
        ];
        table(&head, self.subjects.iter().filter_map(row))
    }

    fn rows(&self, question: Question) -> Vec<Row<'a>> {
        let row = |(style, subject): (usize, &Subject<'a>)| {
            let points = question.points(subject).into_iter();
            let measured = points.filter_map(|point| {
                let figures = self.figures(subject, &point.setting.name)?;
                Some((point, figures))
            });
            (style, *subject, measured.collect::<Vec<_>>())
        };
        let rows = self.subjects.iter().enumerate().map(row);
        rows.filter(|(.., points)| !points.is_empty()).collect()
    }

    /// A heading with its findings, chart and table.
    fn section(&self, heading: &str, key: &str, about: &str, numbers: &str) -> String {
        let findings = super::part(include_str!("shipped_findings.md"), key);
        let findings = findings.filter(|_| self.has_findings);
        let findings = findings.map_or(String::new(), |text| format!("{text}\n\n"));
        let file = file(key);
        format!("\n## {heading}\n\n{findings}![{heading}]({file})\n\n{about}\n\n{numbers}")
    }

    pub(super) fn sections(&self) -> String {
        let mut text = String::new();
        for question in Question::ALL {
            let (rows, words) = (self.rows(question), wording(question));
            if rows.is_empty() {
                continue;
            }
            let columns = columns(&rows);
            let row = |(_, subject, points): &Row<'_>| {
                let cells = columns.iter().map(|column| {
                    let found = points.iter().find(|(point, _)| point.label == column.label);
                    found.map_or(String::new(), |(_, figures)| cell(figures))
                });
                [label(subject)].into_iter().chain(cells).collect()
            };
            let labels = columns.iter().map(|column| column.label.as_str());
            let head: Vec<&str> = ["writes/s (lag p99)"].into_iter().chain(labels).collect();
            let numbers = table(&head, rows.iter().map(row));
            let heading = format!("By {}", words.title);
            text += &self.section(&heading, words.key, words.about, &numbers);
        }
        text + &self.catch_up_section()
    }

    fn catch_up_section(&self) -> String {
        let row = |subject: &Subject<'_>| {
            let figures = self.figures(subject, catch_up::NAME)?;
            let count = |name| figures.get(name).map_or("-".into(), u64::to_string);
            let time = |name: &str| match figures.contains_key(&format!("{name} us")) {
                true => time(figures, name),
                false => "not in 40 s".into(),
            };
            Some(vec![
                label(subject),
                subject.mode.load().master.to_owned(),
                count(catch_up::ACKNOWLEDGED),
                count(catch_up::BACKLOG),
                time("catch-up median"),
                time("catch-up longest"),
                count(catch_up::REMAINING),
            ])
        };
        let rows: Vec<Vec<String>> = self.subjects.iter().filter_map(row).collect();
        if rows.is_empty() {
            return String::new();
        }
        let head = [
            "mode",
            "role cut off",
            "acknowledged meanwhile",
            "backlog",
            "catch-up, median",
            "longest",
            "missing after 40 s",
        ];
        let about = include_str!("catch_up.md").trim_end();
        let numbers = table(&head, rows);
        self.section("Catch-up after a partition", CATCH_UP, about, &numbers)
    }

    pub(super) fn pictures(&self) -> Vec<Picture> {
        let of = |question| {
            let rows = self.rows(question);
            let key = wording(question).key;
            (!rows.is_empty()).then(|| Picture::new(file(key), &panels(question, &rows)))
        };
        let mut pictures: Vec<Picture> = Question::ALL.into_iter().filter_map(of).collect();
        let line = |(style, subject): (usize, &Subject<'_>)| {
            let figures = self.figures(subject, catch_up::NAME)?;
            let point = |(millis, name)| Some((millis as f64 / 1e3, *figures.get(&name)? as f64));
            Some(line(style, subject).points(catch_up::samples().filter_map(point)))
        };
        let chart = Chart::new(
            "Backlog in and after a partition of 10 s",
            Axis::linear("time since the partition began (s)"),
            Axis::linear("acknowledged writes that a replica lacks"),
        );
        let chart = chart.lines(self.subjects.iter().enumerate().filter_map(line));
        pictures.extend((!chart.is_empty()).then(|| Picture::new(file(CATCH_UP), &[chart])));
        pictures
    }
}

fn file(key: &str) -> String {
    format!("throughput/{key}.svg")
}

/// Points of all rows, each label once, by value.
fn columns<'a>(rows: &'a [Row<'_>]) -> Vec<&'a Point> {
    let mut columns: Vec<&Point> = Vec::new();
    for (point, _) in rows.iter().flat_map(|(.., points)| points) {
        if columns.iter().all(|known| known.label != point.label) {
            columns.push(point);
        }
    }
    let place = |point: &Point| point.x.unwrap_or(f64::MAX);
    columns.sort_by(|one, other| place(one).total_cmp(&place(other)));
    columns
}

/// Throughput and lag by one parameter.
fn panels(question: Question, rows: &[Row<'_>]) -> [Chart; 2] {
    let (words, columns) = (wording(question), columns(rows));
    let numbers: Option<Vec<f64>> = columns.iter().map(|column| column.x).collect();
    let axis = match (&numbers, question) {
        (None, _) => Axis::categories(words.title, columns.iter().map(|it| &it.label)),
        (Some(numbers), Question::Nodes) => Axis::linear(words.axis).ticks(ticks(numbers)),
        (Some(numbers), _) => Axis::logarithmic(words.axis).ticks(ticks(numbers)),
    };
    let x = |point: &Point| match numbers {
        Some(_) => point.x,
        None => Some(columns.iter().position(|it| it.label == point.label)? as f64),
    };
    let panel = |title: &str, label: &str, figure: &str, unit: f64| {
        let lines = rows.iter().map(|(style, subject, points)| {
            let points = points.iter();
            let points =
                points.filter_map(|(at, it)| Some((x(at)?, *it.get(figure)? as f64 / unit)));
            line(*style, subject).points(points)
        });
        let title = format!("{title} by {}", words.title);
        Chart::new(title, axis.clone(), Axis::logarithmic(label)).lines(lines)
    };
    [
        panel("Sync throughput", "replicated writes/s", REPLICATED, 1.0),
        panel("Lag", "lag p99 (ms)", "lag p99 us", 1e3),
    ]
}

fn ticks(numbers: &[f64]) -> impl Iterator<Item = (f64, String)> {
    numbers.iter().map(|number| (*number, number.to_string()))
}

fn line(style: usize, subject: &Subject<'_>) -> Line {
    Line::new(format!("{}{}", subject.mode.name(), subject.suffix())).style(style)
}

fn label(subject: &Subject<'_>) -> String {
    format!("`{}`{}", subject.mode.name(), subject.suffix())
}

fn cell(figures: &Figures) -> String {
    match figures.contains_key("lag p99 us") {
        true => format!("{} ({})", rate(Some(figures)), time(figures, "lag p99")),
        false => rate(Some(figures)),
    }
}

fn rate(figures: Option<&Figures>) -> String {
    let Some((figures, rate)) = figures.and_then(|it| Some((it, it.get(REPLICATED)?))) else {
        return "-".into();
    };
    match figures.contains_key(IS_LOWER_BOUND) {
        true => format!("at least {}", two_digits(*rate)),
        false => two_digits(*rate),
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
