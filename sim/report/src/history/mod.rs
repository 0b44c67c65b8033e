//! Results of checks of recorded histories: for the terminal, as JSON lines, and as one HTML page.
//!
//! A [`Checked`] keeps its texts and not the history, so a folder of large histories needs the memory of one.

mod cycle;
mod json;
mod latency;
mod operations;
mod page;
mod terms;
mod timeline;

use netsplit::plural::counted;
use netsplit_testbed::run::Verdict;
use netsplit_testbed::run::claims::{ClaimKind, Claims, Evidence, Ledger};
use netsplit_testbed::scenario::Source;
use netsplit_workloads::{CheckReport, Workload};

pub use self::json::is_json_result;
use self::operations::{Ending, Operations};
pub use self::page::page;
use super::ci::escaped;
use super::terminal::printable;

/// Result for one history, from the best to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Status {
    /// No anomaly was found.
    Holds,
    /// The checker could not decide.
    Unknown,
    /// The file is no history of the model.
    Invalid,
    /// The history has an anomaly.
    Violated,
}

impl Status {
    fn word(self) -> &'static str {
        ["holds", "UNKNOWN", "INVALID", "VIOLATED"][self as usize]
    }
}

/// A history after its check.
#[derive(Clone, Debug)]
pub struct Checked {
    /// Its result.
    pub status: Status,
    /// Its line of JSON, with the line end.
    pub json: String,
    /// The flags that do not apply to its model.
    pub unused_flags: Vec<&'static str>,
    holds_in_part: bool,
    name: String,
    /// The model and the number of operations, unless the file is invalid.
    read_as: Option<(&'static Workload, usize)>,
    /// In one line: the guarantee that holds, the anomalies, or what prevents a verdict.
    reason: String,
    /// Its part of the page, if it has one.
    section: Option<String>,
}

impl Checked {
    /// The result for a history. `is_on_page` says whether [`page()`] shows it in detail.
    pub fn new(source: &Source, report: &CheckReport, is_on_page: bool) -> Checked {
        let names = Vec::from_iter(report.findings().anomalies.iter().map(|it| it.name));
        let (findings, mut claims) = (report.findings(), Claims::default());
        claims.add(
            ClaimKind::History,
            report.model().name,
            Evidence::unless(findings.unknown.clone(), findings.judged),
        );
        let found = if findings.is_violated() {
            Verdict::Violated
        } else {
            Verdict::Holds
        };
        let (status, reason) = match Ledger::of(&claims).verdict(Some(found)) {
            Verdict::Violated => (Status::Violated, names.join(", ")),
            Verdict::Unknown => (
                Status::Unknown,
                findings.unknown.clone().unwrap_or_default(),
            ),
            Verdict::Holds => (Status::Holds, what_holds(report)),
        };
        let operations = Operations::new(report, source);
        Checked {
            status,
            json: json::of_report(&source.path, report, &operations),
            unused_flags: report.unused_flags().to_vec(),
            holds_in_part: report.holds_in_part(),
            name: source.path.clone(),
            read_as: Some((report.model(), operations.len())),
            reason,
            section: is_on_page.then(|| page::section(status, report, &operations)),
        }
    }

    /// The result for a file that cannot be checked. `line` is that of the error.
    pub fn invalid(name: &str, error: &str, line: Option<usize>) -> Checked {
        let reason = line.map_or_else(|| error.to_owned(), |it| format!("line {it}: {error}"));
        Checked {
            status: Status::Invalid,
            json: json::of_error(name, error, line),
            unused_flags: Vec::new(),
            holds_in_part: false,
            name: name.to_owned(),
            read_as: None,
            section: Some(page::verdict(Status::Invalid, &reason, "")),
            reason,
        }
    }

    /// Its line in a list. The names of the list have at most `width` characters.
    pub fn line(&self, width: usize) -> String {
        let (word, name) = (self.status.word(), self.name.replace('\n', "\\n"));
        let read_as = self
            .read_as
            .map_or_else(String::new, |(model, operations)| {
                format!("{model}, {}: ", counted(operations, "operation"))
            });
        let reason = shortened(&self.reason.replace('\n', " "), 100);
        let unused = self.unused_flags.iter();
        let unused = String::from_iter(unused.map(|it| format!("; `{it}` is for other models")));
        format!("{word:8}  {name:width$}  {read_as}{reason}{unused}\n")
    }
}

/// The words after `holds`.
fn what_holds(report: &CheckReport) -> String {
    let limit = if report.holds_in_part() {
        "in part: "
    } else {
        ""
    };
    format!("{limit}{}", report.extent())
}

/// As in `5 histories: 3 valid, 1 violated, 1 unknown`. `total` includes those that an interruption left unchecked.
pub fn counts(checked: &[Checked], total: usize) -> String {
    let count = |status| checked.iter().filter(|it| it.status == status).count();
    let in_part = checked.iter().filter(|it| it.holds_in_part).count();
    let counts = [
        (count(Status::Holds) - in_part, "valid"),
        (in_part, "valid in part"),
        (count(Status::Violated), "violated"),
        (count(Status::Unknown), "unknown"),
        (count(Status::Invalid), "with invalid input"),
        (total - checked.len(), "not checked"),
    ];
    let counts = counts.iter().filter(|it| it.0 > 0);
    let counts = Vec::from_iter(counts.map(|(count, what)| format!("{count} {what}")));
    let histories = if total == 1 { "history" } else { "histories" };
    format!("{total} {histories}: {}", counts.join(", "))
}

/// A text as the content of an element or an attribute. Control characters are spelled out.
fn text(text: &str) -> String {
    escaped(&printable(text))
}

/// A text of at most `limit` characters.
fn shortened(text: &str, limit: usize) -> String {
    match text.chars().nth(limit) {
        Some(_) => text.chars().take(limit - 3).chain("...".chars()).collect(),
        None => text.to_owned(),
    }
}

/// Nanoseconds in the largest unit that they fill, as in `1.25 ms`.
fn duration(nanos: u64) -> String {
    let units = [(1_000_000_000, "s"), (1_000_000, "ms"), (1_000, "µs")];
    let (size, unit) = units
        .into_iter()
        .find(|it| nanos >= it.0)
        .unwrap_or((1, "ns"));
    let number = format!("{}.{:02}", nanos / size, nanos % size * 100 / size);
    match nanos {
        0 => "0".into(),
        _ => format!(
            "{} {unit}",
            number.trim_end_matches('0').trim_end_matches('.')
        ),
    }
}

/// The colours of the outcomes that a picture has.
fn legend(has: impl Fn(Ending) -> bool, has_accused: bool) -> String {
    let endings = Ending::ALL.into_iter().filter(|it| has(*it));
    let accused = has_accused.then_some(("violated", "accused"));
    let items = endings.map(|it| (it.name(), it.label())).chain(accused);
    let items =
        items.map(|(class, label)| format!("<span class=\"{class}\"><i></i>{label}</span>"));
    format!("<p class=\"legend\">{}</p>\n", String::from_iter(items))
}
