//! Results as one HTML page. It has no script, and loads nothing.

use std::fmt::Write as _;

use netsplit::SortedMap;
use netsplit::sorted::SharedSort;
use netsplit_checkers::{Anomaly, Figure};
use netsplit_workloads::CheckReport;

use super::operations::{Ending, Operations};
use super::{Checked, Status, counts, cycle, duration, latency, shortened, terms, text, timeline};

const STYLE: &str = include_str!("page.css");

/// Largest number of names of operations in the table of figures.
const MOST_FUNCTIONS: usize = 20;

/// The page of one history, or the table of several with the details of those that have any. `total` includes the histories that
/// an interruption left unchecked.
pub fn page(checked: &[Checked], total: usize) -> String {
    let (title, body) = match checked {
        [one] if total == 1 => {
            let section = one.section.as_deref().unwrap_or_default();
            let title = format!("{}: {}", one.status.word(), one.name);
            (title, format!("<h1>{}</h1>\n{section}", text(&one.name)))
        }
        _ => {
            let title = counts(checked, total);
            let body = format!("<h1>{title}</h1>\n{}", list(checked));
            (title, body)
        }
    };
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
         <meta name=\"generator\" content=\"netsplit\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>{}</title>\n<style>\n{STYLE}</style>\n{body}</html>\n",
        text(&title)
    )
}

/// The table of histories, the worst first, and their sections.
fn list(checked: &[Checked]) -> String {
    let mut checked = Vec::from_iter(checked);
    checked.shared_sort_by_key(|it| std::cmp::Reverse(it.status));
    let (mut rows, mut sections) = (String::new(), String::new());
    for (number, history) in (1..).zip(checked) {
        let mut name = text(&history.name);
        if let Some(section) = &history.section {
            let _ = writeln!(
                sections,
                "<section id=\"h{number}\"><h2>{name}</h2>\n{section}</section>"
            );
            name = format!("<a href=\"#h{number}\">{name}</a>");
        }
        let (model, operations) = history
            .read_as
            .map(|it| (it.0.name, it.1.to_string()))
            .unwrap_or_default();
        let _ = writeln!(
            rows,
            "<tr><td><span class=\"tag {}\">{}</span></td><td>{name}</td><td class=\"word\">{model}</td>\
             <td class=\"number\">{operations}</td><td>{}</td></tr>",
            class(history.status),
            history.status.word(),
            text(&shortened(&history.reason, 100))
        );
    }
    format!(
        "<div class=\"scroll\"><table class=\"histories\">\n<tr><th>verdict</th><th>history</th><th>model</th>\
         <th class=\"number\">operations</th><th>result</th></tr>\n{rows}</table></div>\n{sections}"
    )
}

fn class(status: Status) -> String {
    status.word().to_lowercase()
}

/// The box with the verdict. `more` is HTML.
pub(super) fn verdict(status: Status, reason: &str, more: &str) -> String {
    format!(
        "<div class=\"verdict {}\"><p><strong>{}:</strong> {}</p>{more}</div>\n",
        class(status),
        status.word(),
        text(reason)
    )
}

/// All that the page says of one history, below its name.
pub(super) fn section(status: Status, report: &CheckReport, operations: &Operations<'_>) -> String {
    let findings = report.findings();
    let names = Vec::from_iter(findings.anomalies.iter().map(|it| it.name));
    let lists = [
        ("Anomalies", &names),
        ("Weakest models that are ruled out", &findings.ruled_out),
    ];
    let mut more = String::new();
    for (title, names) in lists.into_iter().filter(|it| !it.1.is_empty()) {
        let _ = write!(more, "<p>{title}: <b>{}</b></p>", text(&names.join(", ")));
    }
    if !findings.also_ruled_out.is_empty() {
        let names = text(&findings.also_ruled_out.join(", "));
        let _ = write!(more, "<p class=\"muted\">And with them: {names}</p>");
    }
    if let (Status::Unknown, Some(why)) = (status, &report.findings().unknown) {
        let _ = write!(more, "<p>{}</p>", text(why));
    }
    let mut html = match status {
        Status::Holds => verdict(status, &super::what_holds(report), &more),
        _ => verdict(status, report.guarantee(), &more),
    };
    let _ = writeln!(
        html,
        "<p class=\"muted\">{}</p>",
        text(operations.summary())
    );
    for note in report.notes() {
        let _ = writeln!(html, "<p class=\"muted\">Note: {}</p>", text(note));
    }
    html.extend(findings.anomalies.iter().map(|it| anomaly(it, operations)));
    let accused = findings.anomalies.iter().flat_map(|it| &it.operations);
    html += &latency::html(&Vec::from_iter(accused.copied()), operations);
    html + "<h3>Figures</h3>\n" + &by_function(operations) + &figures(&findings.figures)
}

fn anomaly(anomaly: &Anomaly, operations: &Operations<'_>) -> String {
    let count = match anomaly.count {
        ..=1 => String::new(),
        count => format!(" <small>one example of {count}</small>"),
    };
    let (name, sentence) = (text(anomaly.name), text(&anomaly.evidence.text));
    let mut html = format!("<h3>{name}{count}</h3>\n<p>{sentence}</p>\n");
    if !anomaly.cycle.is_empty() {
        html += &cycle::html(&anomaly.cycle, operations);
    }
    html + &terms::html(anomaly) + &timeline::html(&anomaly.operations, operations)
}

/// Outcomes and latencies for each name of an operation.
fn by_function(operations: &Operations<'_>) -> String {
    let mut functions: SortedMap<&str, ([usize; 3], Vec<u64>)> = SortedMap::new();
    for index in 0..operations.len() {
        let name = operations.get(index).map_or("", |it| it.f);
        let ((counts, latencies), ending) =
            (functions.entry(name).or_default(), operations.ending(index));
        counts[ending as usize] += 1;
        latencies.extend(operations.latency(index).filter(|_| ending == Ending::Ok));
    }
    let mut titles = Vec::from(Ending::ALL.map(Ending::label));
    let has_times = functions.values().any(|it| !it.1.is_empty());
    if has_times {
        titles.extend(["median latency of ok", "p99", "max"]);
    }
    let titles = titles
        .iter()
        .map(|it| format!("<th class=\"number\">{it}</th>"));
    let mut rows = format!("<tr><th>operation</th>{}</tr>\n", String::from_iter(titles));
    for (name, (counts, mut latencies)) in functions.into_iter().take(MOST_FUNCTIONS) {
        latencies.sort_unstable();
        let percentile = |percent: usize| {
            let rank = (latencies.len() * percent).div_ceil(100).saturating_sub(1);
            latencies
                .get(rank)
                .map_or_else(String::new, |it| duration(*it))
        };
        let latencies = [50, 99, 100]
            .into_iter()
            .filter(|_| has_times)
            .map(percentile);
        let cells = counts.iter().map(usize::to_string).chain(latencies);
        let cells = String::from_iter(cells.map(|it| format!("<td class=\"number\">{it}</td>")));
        let _ = writeln!(rows, "<tr><td>{}</td>{cells}</tr>", text(name));
    }
    format!("<div class=\"scroll\"><table>\n{rows}</table></div>\n")
}

/// The figures of the checker.
fn figures(figures: &[(&str, Figure)]) -> String {
    let mut rows = String::new();
    for (name, figure) in figures {
        let value = match figure {
            Figure::Number(number) => number.to_string(),
            Figure::Quantiles([least, median, p95, p99, most]) => {
                format!(
                    "min {least} ms, median {median} ms, p95 {p95} ms, p99 {p99} ms, max {most} ms"
                )
            }
            _ => continue,
        };
        let _ = writeln!(rows, "<tr><th>{}</th><td>{value}</td></tr>", text(name));
    }
    match rows.is_empty() {
        true => rows,
        false => format!("<h4>Of the checker</h4>\n<table>\n{rows}</table>\n"),
    }
}
