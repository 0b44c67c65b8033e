//! Comparison of a search with the lines that an earlier one has written.

use netsplit_testbed::scenario::{ScenarioError, Source};
use serde_json::Value;

use super::{Experiment, Row, json, rounded};
use netsplit_search::bench::baseline::{Better, Changes};
use netsplit_search::figures::Figure;

/// Figures that are compared. Maxima and the backlog are left out, since one write can decide them.
const COMPARED: [(Figure, Better); 7] = [
    (Figure::Ok, Better::Higher),
    (Figure::Replicated, Better::Higher),
    (Figure::Bytes, Better::Lower),
    (Figure::LatencyP50, Better::Lower),
    (Figure::LatencyP99, Better::Lower),
    (Figure::LagP50, Better::Lower),
    (Figure::LagP99, Better::Lower),
];

/// Lines of `bench FILE --json`.
pub(crate) struct Baseline(Vec<Case>);

struct Case(Value);

impl Case {
    fn scenario(&self) -> &str {
        self.0["scenario"].as_str().unwrap_or_default()
    }

    fn figure(&self, figure: Figure) -> &Value {
        let path = figure.key().split('.');
        path.fold(&self.0, |object, key| &object[key])
    }

    fn label(&self) -> String {
        let varied = self.0["varied"].as_object().into_iter().flatten();
        let varied = varied.map(|(key, value)| match value.as_str() {
            Some(text) => format!(" {key}={text}"),
            None => format!(" {key}={value}"),
        });
        self.scenario().to_owned() + &varied.collect::<String>()
    }

    /// Reason why this is no line of a baseline.
    fn defect(&self) -> Option<String> {
        if self.0["verdict"].is_string() {
            return Some("this is a result of `run` or `sweep`, which search for no rate".into());
        }
        let is_case = self.0["scenario"].is_string() && self.0["varied"].is_object();
        if !is_case || !self.figure(Figure::Ok).is_number() {
            return Some("this line lacks `scenario`, `varied` or `ok_per_s`".into());
        }
        let is_wrong = |it: &Value| !it.is_null() && !it.as_f64().is_some_and(|it| it >= 0.0);
        let wrong = Figure::all().find(|it| is_wrong(self.figure(*it)))?;
        Some(format!("`{}` is not a number from 0 up", wrong.key()))
    }
}

impl Baseline {
    pub(crate) fn read(source: &Source) -> Result<Baseline, ScenarioError> {
        let wrong = |place, why: String| {
            let help = "the baseline of a scenario is what `bench FILE --json BASELINE` writes";
            ScenarioError::new(source, place, why).help(help)
        };
        let (mut cases, mut start) = (Vec::new(), 0);
        for line in source.text.split_inclusive('\n') {
            let place = Some(start..start + line.trim_end().len());
            start += line.len();
            let case = match serde_json::from_str(line) {
                Ok(value) => Case(value),
                Err(_) if line.trim().is_empty() => continue,
                Err(_) => return Err(wrong(place, "this line is not a JSON object".into())),
            };
            if let Some(defect) = case.defect() {
                return Err(wrong(place, defect));
            }
            cases.push(case);
        }
        match cases.is_empty() {
            true => Err(wrong(None, "the baseline has no case".into())),
            false => Ok(Baseline(cases)),
        }
    }

    /// Changes from the baseline to an experiment. A case is its file and its varied keys, so `--option` shows as a change.
    pub(crate) fn compare(&self, experiment: &Experiment, tolerance: f64) -> Changes {
        let mut changes = Changes::new(tolerance);
        let mut unmatched: Vec<&Case> = self.0.iter().collect();
        for row in &experiment.rows {
            let varied = json::settings(&row.varied);
            // The same file has another title if it is named from another folder.
            let names: [fn(&str) -> &str; 2] = [|title| title, file_name];
            let place = names.iter().find_map(|name| {
                let is_it = |case: &&Case| name(case.scenario()) == name(&row.scenario);
                (unmatched.iter()).position(|case| is_it(case) && case.0["varied"] == varied)
            });
            match place {
                Some(place) => compare(&mut changes, unmatched.remove(place), row),
                None => changes.add_missing(&row.label(), "not in the baseline"),
            }
        }
        for case in unmatched {
            changes.add_missing(&case.label(), "not measured");
        }
        changes
    }
}

fn file_name(title: &str) -> &str {
    title.rsplit(['/', '\\']).next().unwrap_or(title)
}

fn compare(changes: &mut Changes, case: &Case, row: &Row) {
    let both = |figure| {
        [
            case.figure(figure).as_f64(),
            row.median(figure).map(rounded),
        ]
    };
    let [was, now] = both(Figure::Ok);
    // Queues are longer at a higher rate. To count that against a change would fail the ones that raise the rate.
    let is_faster = now > was.map(|rate| rate * 1.01);
    for (figure, better) in COMPARED {
        let is_time = better == Better::Lower && figure != Figure::Bytes;
        let better = match is_time && is_faster {
            true => Better::Neither,
            false => better,
        };
        changes.add(&row.label(), figure.heading(), both(figure), better);
    }
}
