//! Stored figures, and their comparison with present ones.
//!
//! `bench --out` stores whole modes as one object, and `bench FILE --json` stores a line for each scenario. Both are read into a list
//! of [`Entry`]s, so one comparison serves both.

mod changes;

use std::collections::BTreeMap;

use netsplit_format::migrate::results::{self as migrate, Comparable};
use netsplit_testbed::scenario::{ScenarioError, Source};
use serde_json::Value;

pub use self::changes::{Changes, number};
use super::case::Case;
use super::slo::Slo;
use super::{Figures, Results};
use crate::figures::Figure;

/// Key of the rate at which the figures of a line were measured.
const ASKED: &str = "asked_per_s";
/// Key of the latency of a write at a light load.
pub const RESPONSE: &str = "cost.latency_ms";
/// Key of the time until that write is on every replica.
pub const EVERYWHERE: &str = "cost.everywhere_ms";

/// The figures of a case of a mode, of a scenario, or of a cell of a matrix.
pub struct Entry {
    /// Name of the case, or title of the file.
    pub title: String,
    /// Values of the varied keys, as an object.
    pub varied: Value,
    /// Figures by their stored names.
    pub figures: BTreeMap<String, f64>,
}

impl Entry {
    /// The entry of a case of a mode.
    pub fn of_case(name: &str, figures: &Figures) -> Entry {
        let figures = figures.iter().map(|(name, it)| (name.clone(), *it as f64));
        Entry {
            title: name.to_owned(),
            varied: Value::Null,
            figures: figures.collect(),
        }
    }

    /// The entry of a line, or the reason why it is no line of a baseline.
    fn of_line(line: &Value) -> Result<Entry, String> {
        if line["verdict"].is_string() {
            return Err("this is a result of `run` or `sweep`, which search for no rate".into());
        }
        let is_whole = line["varied"].is_object() && line[Figure::Ok.key()].is_number();
        let title = line["scenario"].as_str().filter(|_| is_whole);
        let title = title.ok_or("this line lacks `scenario`, `varied` or `ok_per_s`")?;
        let mut figures = BTreeMap::new();
        for key in Figure::all()
            .map(Figure::key)
            .chain([ASKED, RESPONSE, EVERYWHERE])
        {
            let value = key.split('.').fold(line, |object, key| &object[key]);
            if !value.is_null() {
                let number = value.as_f64().filter(|it| *it >= 0.0);
                let wrong = || format!("`{key}` is not a number from 0 up");
                figures.insert(key.to_owned(), number.ok_or_else(wrong)?);
            }
        }
        Ok(Entry {
            title: title.to_owned(),
            varied: line["varied"].clone(),
            figures,
        })
    }

    fn label(&self) -> String {
        let varied = self.varied.as_object().into_iter().flatten();
        let varied = varied.map(|(key, value)| match value.as_str() {
            Some(text) => format!(" {key}={text}"),
            None => format!(" {key}={value}"),
        });
        self.title.clone() + &varied.collect::<String>()
    }

    /// A figure.
    pub fn get(&self, name: &str) -> Option<f64> {
        self.figures.get(name).copied()
    }

    /// Successful operations a second, in a case at a fixed load.
    pub fn rate(&self) -> Option<f64> {
        Some(self.get("ok")? * 1e6 / self.get("window us")?.max(1.0))
    }

    /// The `messages`, `bytes` or `flushes` of such a case for each successful operation.
    pub fn for_each_operation(&self, cost: &str) -> Option<f64> {
        let kinds = self.figures.iter().filter(|(name, _)| name.ends_with(cost));
        Some(kinds.fold(0.0, |sum, (_, count)| sum + count) / self.get("ok")?.max(1.0))
    }
}

/// The figures of a file.
#[derive(Default)]
pub struct Baseline {
    entries: Vec<(Entry, Comparable)>,
    /// The bound of its searches, if it names one.
    pub slo: Option<Slo>,
}

impl Baseline {
    /// Reads what `bench --out` has written, as far as it is about these cases. It removes the cases that are newer than the file.
    pub fn of_modes(source: &Source, cases: &mut Vec<Case<'_>>) -> Result<Baseline, ScenarioError> {
        let stored: Results = serde_json::from_str(&source.text).map_err(|error| {
            let help = "the baseline of modes is the file that `bench --out FOLDER` writes";
            ScenarioError::new(source, None, error.to_string()).help(help)
        })?;
        let stored = migrate::baseline(stored);
        cases.retain(|case| !migrate::predates(&stored, case.setting.mode.name(), &case.name));
        let entry = |case: &Case<'_>| {
            let entry = Entry::of_case(&case.name, stored.get(&case.name)?);
            Some((entry, Comparable::Fully))
        };
        let entries = cases.iter().filter_map(entry).collect();
        Ok(Baseline { entries, slo: None })
    }

    /// Reads what `bench FILE --json` has written.
    pub fn of_scenarios(source: &Source) -> Result<Baseline, ScenarioError> {
        let wrong = |place, why: String| {
            let help = "the baseline of a scenario is what `bench FILE --json BASELINE` writes";
            ScenarioError::new(source, place, why).help(help)
        };
        let (mut baseline, mut start) = (Baseline::default(), 0);
        for line in source.text.split_inclusive('\n') {
            let place = Some(start..start + line.trim_end().len());
            start += line.len();
            if !line.trim().is_empty() {
                baseline.add(line).map_err(|why| wrong(place, why))?;
            }
        }
        match baseline.entries.is_empty() {
            true => Err(wrong(None, "the baseline has no case".into())),
            false => Ok(baseline),
        }
    }

    fn add(&mut self, line: &str) -> Result<(), String> {
        let mut line = serde_json::from_str(line).or(Err("this line is not a JSON object"))?;
        let comparable = migrate::baseline_line(&mut line);
        self.entries.push((Entry::of_line(&line)?, comparable));
        let slo = line["slo"].as_str().map(str::parse).transpose()?;
        self.slo = self.slo.or(slo);
        Ok(())
    }

    /// The rate at which the figures of a file with these values were measured.
    pub fn rate_of(&self, title: &str, varied: &Value) -> Option<f64> {
        let all = Vec::from_iter(&self.entries);
        let (entry, _) = all[place_of(&all, title, varied)?];
        entry.get(ASKED).filter(|rate| *rate > 0.0)
    }

    /// Changes from the baseline to present figures. Without a tolerance, every figure must be the same.
    pub fn compare(&self, measured: &[Entry], tolerance: Option<f64>) -> Changes {
        let mut changes = Changes::new(tolerance);
        let mut unmatched = Vec::from_iter(&self.entries);
        for now in measured {
            match place_of(&unmatched, &now.title, &now.varied) {
                Some(place) => {
                    let (was, comparable) = unmatched.remove(place);
                    changes.add_case([was, now], *comparable);
                }
                None => changes.add_missing(&now.label(), "not in the baseline"),
            }
        }
        for (entry, _) in unmatched {
            changes.add_missing(&entry.label(), "not measured");
        }
        changes
    }

    /// What the reader of a comparison must know, if the present rates are within this bound.
    pub fn remark(&self, slo: Slo) -> Option<String> {
        let mut entries = self.entries.iter();
        entries.find_map(|(_, comparable)| comparable.remark(slo))
    }
}

fn file_name(title: &str) -> &str {
    title.rsplit(['/', '\\']).next().unwrap_or(title)
}

/// The place of the entry with this title and these values. The same file has another title if it is named from another folder.
fn place_of(entries: &[&(Entry, Comparable)], title: &str, varied: &Value) -> Option<usize> {
    let names: [fn(&str) -> &str; 2] = [|title| title, file_name];
    names.iter().find_map(|name| {
        let mut entries = entries.iter();
        entries.position(|(entry, _)| name(&entry.title) == name(title) && entry.varied == *varied)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(figures: &[(&str, u64)]) -> Entry {
        let figures = figures.iter().map(|(name, it)| ((*name).to_owned(), *it));
        Entry::of_case("raft steady: base", &figures.collect())
    }

    #[test]
    fn messages_are_compared_by_kind_if_exact_and_else_for_each_operation() {
        let figures = |ok, appends| [entry(&[("ok", ok), ("append messages", appends)])];
        let entries = figures(100, 200).map(|entry| (entry, Comparable::Fully));
        let baseline = Baseline {
            entries: entries.into(),
            slo: None,
        };
        assert!(baseline.compare(&figures(100, 200), None).passes());
        let exact = baseline.compare(&figures(200, 400), None);
        let row = "| append messages | 200 | 400 | +100.0 % | **differs** |";
        assert!(!exact.passes() && exact.markdown().contains(row));
        assert!(baseline.compare(&figures(200, 400), Some(0.05)).passes());
        let worse = baseline.compare(&figures(50, 200), Some(0.05));
        let row = "| messages an operation | 2 | 4 | +100.0 % | **worse** |";
        assert!(!worse.passes() && worse.markdown().contains(row));
        let missing = Baseline::default().compare(&figures(1, 1), None);
        assert!(!missing.passes() && missing.markdown().contains("not in the baseline"));
    }
}
