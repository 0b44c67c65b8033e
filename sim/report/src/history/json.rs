//! A result as one line of JSON, with the keys of Elle and Jepsen where they have one.

use netsplit::sorted::SharedSort;
use netsplit_checkers::{Anomaly, Figure};
use netsplit_workloads::CheckReport;
use serde_json::{Map, Value, json};

use super::operations::Operations;

/// Start of each line.
const START: &str = "{\"valid?\":";

/// Whether a text begins as these lines do.
pub fn is_json_result(head: &str) -> bool {
    head.starts_with(START)
}

pub(super) fn of_report(name: &str, report: &CheckReport, operations: &Operations<'_>) -> String {
    let findings = report.findings();
    let (valid, reason) = match &findings.unknown {
        _ if findings.is_violated() => (json!(false), None),
        Some(why) => (json!("unknown"), Some(("reason", json!(why)))),
        None => (json!(true), None),
    };
    let anomalies = findings.anomalies.iter();
    let anomalies = anomalies.map(|it| (it.name.to_owned(), anomaly(it, operations)));
    let mut names = Vec::from_iter(findings.anomalies.iter().map(|it| it.name));
    names.shared_sort();
    let figures = findings.figures.iter();
    let figures = figures.filter_map(|(name, it)| Some(((*name).to_owned(), figure(it)?)));
    let [ok, fail, info] = operations.counts();
    let fields = [
        ("file", json!(name)),
        ("model", json!(report.model().name)),
        ("model-inferred", json!(report.is_inferred())),
        ("guarantee", json!(report.guarantee())),
        ("not-checked", json!(findings.unchecked)),
        ("count", json!(operations.len())),
        ("ok-count", json!(ok)),
        ("fail-count", json!(fail)),
        ("info-count", json!(info)),
        ("anomaly-types", json!(names)),
        ("not", json!(findings.ruled_out)),
        ("also-not", json!(findings.also_ruled_out)),
        ("anomalies", Map::from_iter(anomalies).into()),
        ("figures", Map::from_iter(figures).into()),
        ("notes", json!(report.notes())),
    ];
    line(&valid, fields.into_iter().chain(reason))
}

pub(super) fn of_error(name: &str, error: &str, at: Option<usize>) -> String {
    let fields = [
        ("file", json!(name)),
        ("error", json!(error)),
        ("line", json!(at)),
    ];
    line(&json!("error"), fields.into_iter())
}

/// An object with its fields in this order.
fn line(valid: &Value, fields: impl Iterator<Item = (&'static str, Value)>) -> String {
    let fields = fields.map(|(key, value)| format!(",\"{key}\":{value}"));
    format!("{START}{valid}{}}}\n", String::from_iter(fields))
}

fn anomaly(anomaly: &Anomaly, operations: &Operations<'_>) -> Value {
    let operation = |&index: &usize| {
        let recorded = operations.get(index)?;
        Some(json!({
            "index": index,
            "process": Some(recorded.process).filter(|it| !it.is_empty()),
            "type": operations.ending(index).name(),
            "f": recorded.f,
            "text": operations.text(index),
            "line": recorded.line,
            "end-line": recorded.end_line,
        }))
    };
    let edges = anomaly.cycle.iter();
    let edges =
        edges.map(|it| json!({"from": it.from, "to": it.to, "type": it.kind, "text": it.text}));
    json!({
        "count": anomaly.count,
        "text": anomaly.evidence.text,
        "operations": Vec::from_iter(anomaly.operations.iter().filter_map(operation)),
        "cycle": Vec::from_iter(edges),
    })
}

fn figure(figure: &Figure) -> Option<Value> {
    match figure {
        Figure::Number(number) => Some(json!(number)),
        Figure::Quantiles([least, median, p95, p99, most]) => {
            Some(json!({"0": least, "0.5": median, "0.95": p95, "0.99": p99, "1": most}))
        }
        _ => None,
    }
}
