//! An experiment as JSON: a line for each scenario or cell.

use netsplit::Span;
use serde_json::{Value, json};

use super::{Experiment, Outcome, Row, rounded};
use netsplit_search::bench::sustainable::{Cost, Limit, Probe};
use netsplit_search::figures::{Figure, Spread};
use netsplit_search::settings::Setting;

/// Members of an object, in the order in which they are written.
type Members = Vec<(&'static str, Value)>;

pub(crate) fn lines(experiment: &Experiment) -> String {
    let line = |row| {
        let members = members(experiment, row).into_iter();
        let members = members.map(|(key, value)| format!("\"{key}\":{value}"));
        format!("{{{}}}\n", Vec::from_iter(members).join(","))
    };
    experiment.rows.iter().map(line).collect()
}

fn members(experiment: &Experiment, row: &Row) -> Members {
    let mut members = vec![
        ("scenario", json!(row.scenario)),
        ("mode", json!(row.mode)),
        ("varied", settings(&row.varied)),
        ("fixed", settings(&experiment.fixed)),
        ("seeds", json!(row.runs.len())),
    ];
    match &row.outcome {
        Outcome::Checked(verdict, _) => members.push(("verdict", json!(verdict))),
        Outcome::Searched(search) => members.extend([
            ("ended_by", json!(search.end.name())),
            ("clients", json!(search.clients)),
            ("probes", json!(search.curve.len() - 1)),
            ("slo", json!(experiment.slo.map(|it| it.to_string()))),
            ("asked_per_s", json!(search.asked)),
            ("peak_per_s", json!(rounded(search.peak))),
            ("cost", search.cost.map_or(Value::Null, cost)),
            ("curve", search.curve.iter().map(point).collect()),
            ("limits", search.limits.iter().map(limit).collect()),
        ]),
    }
    members.extend(figures(row, |it| json!(rounded(it.median))));
    let ranges = figures(row, |it| json!([rounded(it.least), rounded(it.most)]));
    members.push(("spread", ranges.into_iter().collect()));
    members.push(("notes", json!(row.notes)));
    members.extend(row.tested.iter().flat_map(|it| it.members.clone()));
    members
}

/// Values by their keys from the top of the file. A key that is left out is `null`.
pub(crate) fn settings(all: &[Setting]) -> Value {
    all.iter().map(|it| (it.key(), json!(it.value))).collect()
}

fn cost(cost: Cost) -> Value {
    let millis = |time: Option<Span>| time.map(|it| rounded(it.as_millis_f64()));
    json!({
        "writes_per_s": rounded(cost.rate),
        "messages": rounded(cost.messages),
        "bytes": rounded(cost.bytes),
        "flushes": rounded(cost.flushes),
        "latency_ms": millis(cost.latency),
        "everywhere_ms": millis(cost.everywhere),
        "catch_up_ms": millis(cost.catch_up.flatten()),
    })
}

fn point(probe: &Probe) -> Value {
    let get = |figure| probe.figures.get(figure).map(rounded);
    json!({
        "asked_per_s": probe.rate,
        "ok_per_s": get(Figure::Ok),
        "latency_ms": { "p50": get(Figure::LatencyP50), "p99": get(Figure::LatencyP99) },
        "lag_ms": { "p50": get(Figure::LagP50), "p99": get(Figure::LagP99) },
        "busy": probe.limits.first().map(|it| rounded(it.busy)),
        "ended_by": probe.overload.map(|it| it.name()),
    })
}

fn limit(limit: &Limit) -> Value {
    json!({
        "kind": limit.kind,
        "name": limit.name,
        "busy": rounded(limit.busy),
        "ok_per_s": rounded(limit.ok_per_s),
    })
}

/// A value for each figure, and `null` for one that is missing.
fn figures(row: &Row, value: impl Fn(Spread) -> Value) -> Members {
    let mut members = Members::new();
    for figure in Figure::all() {
        let value = row.spread(figure).map_or(Value::Null, &value);
        match (figure.key().split_once('.'), members.last_mut()) {
            (Some((object, key)), Some(last)) if last.0 == object => last.1[key] = value,
            (Some((object, key)), _) => members.push((object, json!({ key: value }))),
            (None, _) => members.push((figure.key(), value)),
        }
    }
    members
}
