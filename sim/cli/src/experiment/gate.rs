//! Comparison of a search with the lines that an earlier one has written.

use netsplit_testbed::scenario::{ScenarioError, Source};
use serde_json::Value;

use super::{Experiment, Row, json, rounded};
use netsplit_report::verdict;
use netsplit_search::bench::baseline::{Better, Changes};
use netsplit_search::bench::slo::Slo;
use netsplit_search::figures::{Figure, Spread};
use netsplit_search::settings::{Cell, Setting};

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

/// The same of the cost of a write, by key and heading.
const AT_LIGHT_LOAD: [(&str, &str); 2] = [
    ("latency_ms", "response ms"),
    ("everywhere_ms", "everywhere ms"),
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
        if let Some(Err(why)) = self.0["slo"].as_str().map(str::parse::<Slo>) {
            return Some(why);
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

    /// Its bound. Those of release 0.3.0 and before have none.
    pub(crate) fn slo(&self) -> Option<Slo> {
        self.0.first()?.0["slo"].as_str()?.parse().ok()
    }

    /// What a reader of a comparison must know.
    pub(crate) fn remark(&self, slo: Slo) -> String {
        match self.slo() {
            Some(_) => String::new(),
            None => format!(
                "\nThe baseline has no bound, and the present rates are within {slo}. So only a time that has doubled counts: write the baseline anew.\n"
            ),
        }
    }

    /// The rate at which the figures of a cell were measured.
    pub(crate) fn rate_of(&self, cell: &Cell) -> Option<f64> {
        let all = Vec::from_iter(&self.0);
        let case = all[place_of(&all, &verdict::title(&cell.file), &cell.varied)?];
        (case.0["asked_per_s"]
            .as_f64()
            .or(case.figure(Figure::Offered).as_f64()))
        .filter(|it| *it > 0.0)
    }

    /// Changes from the baseline to an experiment. A case is its file and its varied keys, so `--option` shows as a change.
    pub(crate) fn compare(&self, experiment: &Experiment, tolerance: f64) -> Changes {
        let mut changes = Changes::new(tolerance);
        let mut unmatched: Vec<&Case> = self.0.iter().collect();
        for row in &experiment.rows {
            match place_of(&unmatched, &row.scenario, &row.varied) {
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

/// The place of the case with this file and these values. The same file has another title if it is named from another folder.
fn place_of(cases: &[&Case], title: &str, varied: &[Setting]) -> Option<usize> {
    let varied = json::settings(varied);
    let names: [fn(&str) -> &str; 2] = [|title| title, file_name];
    (names.iter()).find_map(|name| {
        cases
            .iter()
            .position(|case| name(case.scenario()) == name(title) && case.0["varied"] == varied)
    })
}

/// Compares the rates within the bound, and all else at the rate of the baseline.
fn compare(changes: &mut Changes, case: &Case, row: &Row) {
    for (figure, better) in COMPARED {
        let runs = if better == Better::Higher || row.at_baseline.is_empty() {
            &row.runs
        } else {
            &row.at_baseline
        };
        let (was, now) = (
            case.figure(figure).as_f64(),
            Spread::of(runs, figure).map(|it| rounded(it.median)),
        );
        // Without a bound the search had another end and other clients, and near the end a small change of the rate moves the times far.
        let is_comparable = case.0["slo"].is_string()
            || better == Better::Lower && now > was.map(|it| it * 2.0 + 1.0);
        changes.add(
            &row.label(),
            figure.heading(),
            [was, now],
            if is_comparable {
                better
            } else {
                Better::Neither
            },
        );
    }
    // Near the limit, queues hide what a write itself takes.
    let cost = row
        .search()
        .and_then(|it| it.cost)
        .map(json::cost)
        .unwrap_or_default();
    for (key, heading) in AT_LIGHT_LOAD.iter().filter(|_| case.0["cost"].is_object()) {
        changes.add(
            &row.label(),
            heading,
            [&case.0["cost"], &cost].map(|it| it[key].as_f64()),
            Better::Lower,
        );
    }
}
