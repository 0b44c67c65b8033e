//! What a folder of `store/` says about the test that recorded its history.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use miette::Report;
use netsplit_report::output::{self};
use netsplit_testbed::scenario::document::Document;
use netsplit_testbed::scenario::{ScenarioError, Source};
use netsplit_workloads::TestSettings;
use toml::Value;

use super::files;

/// The file in which `netsplit maelstrom test` has its settings.
pub(super) const SCENARIO: &str = "scenario.toml";
/// The log of Jepsen and Maelstrom. It begins with the map of the test.
const LOG: &str = "jepsen.log";
/// Bytes of that log in which the map is looked for.
const LOG_HEAD_BYTES: u64 = 1 << 20;

/// The settings of the test whose results are in this folder; none if no file names them.
pub(super) fn settings_in(folder: &Path) -> Result<TestSettings, Report> {
    let (scenario, log) = (folder.join(SCENARIO), folder.join(LOG));
    if scenario.is_file() {
        return Ok(of_scenario(&files::file(&scenario)?)?);
    }
    let mut head = Vec::new();
    if log.is_file() {
        let read = File::open(&log).and_then(|it| it.take(LOG_HEAD_BYTES).read_to_end(&mut head));
        read.map_err(|error| output::wrong(&log, &error))?;
    }
    Ok(of_log(&String::from_utf8_lossy(&head)))
}

/// The settings of a scenario, if it is one of the mode `program`.
pub(super) fn of_scenario(source: &Source) -> Result<TestSettings, ScenarioError> {
    let (document, mut settings) = (Document::read(source)?, TestSettings::default());
    if document.at(&["mode"]).and_then(Value::as_str) != Some("program") {
        return Ok(settings);
    }
    let option = |name| document.at(&["options", name]);
    let model = option("workload")
        .and_then(Value::as_str)
        .map(netsplit_workloads::find);
    let refused = |error| ScenarioError::new(source, None, format!("`workload`: {error}"));
    settings.model = model.transpose().map_err(refused)?;
    let lists = match option("consistency_models") {
        Some(Value::Array(all)) => all.iter().collect(),
        one => Vec::from_iter(one),
    };
    let lists = lists.into_iter().filter_map(Value::as_str);
    settings.consistency_models = lists.flat_map(names).collect();
    (settings.file, settings.is_of_netsplit) = (SCENARIO, true);
    Ok(settings)
}

/// The settings in the map of a test, as Clojure prints it. Its objects are no EDN, so the keys are searched as text.
fn of_log(log: &str) -> TestSettings {
    let value = |key: &str| {
        let mut found = log.match_indices(key).map(|(at, _)| &log[at + key.len()..]);
        let rest = found.find(|rest| rest.starts_with(char::is_whitespace))?;
        let rest = rest.trim_start();
        match rest.trim_start_matches('#').strip_prefix(['[', '(', '{']) {
            Some(list) => list.split([']', ')', '}']).next(),
            None => rest
                .split([',', '}', '\n'])
                .next()
                .filter(|it| it.trim() != "nil"),
        }
    };
    let mut settings = TestSettings::default();
    settings.file = LOG;
    settings.consistency_models = value(":consistency-models")
        .into_iter()
        .flat_map(names)
        .collect();
    settings.total_amount = value(":total-amount").and_then(|it| it.trim().parse().ok());
    settings
}

/// The names in a list with commas or spaces, without the colons of keywords.
fn names(list: &str) -> impl Iterator<Item = String> {
    let words = list.split(',').flat_map(str::split_whitespace);
    words.map(|it| it.trim_start_matches(':').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_names_its_models_and_total_in_any_layout() {
        let log = "{:total-amount 100,\n :consistency-models\n (:read-atomic\n  :prefix)\n :topology :grid}";
        let settings = of_log(log);
        assert_eq!(settings.consistency_models, ["read-atomic", "prefix"]);
        assert_eq!(settings.total_amount, Some(100));
        assert!(
            of_log(":consistency-models nil}")
                .consistency_models
                .is_empty()
        );
    }
}
