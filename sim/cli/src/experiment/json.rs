//! An experiment as JSON: a line for each scenario or cell.

use serde_json::{Value, json};

use super::{Experiment, Outcome, Row, rounded};
use netsplit_search::bench::sustainable::Limit;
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
            ("probes", json!(search.probes)),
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
pub(super) fn settings(all: &[Setting]) -> Value {
    all.iter().map(|it| (it.key(), json!(it.value))).collect()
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
