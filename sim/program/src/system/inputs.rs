//! The variables and mounted files of a compose file, as a part of the identity of a run.

use std::collections::BTreeMap;

use netsplit_testbed::Source;
use netsplit_testbed::scenario::ScenarioError;
use toml::Table;

use super::description::Description;
use crate::file::{place, rewritten};
use crate::text::{joined, printable};

/// A hash of each input, by its description.
type Inputs = BTreeMap<String, String>;

const REMEDY: &str = "remove `identity` to keep the file as a test";

pub(super) fn of(system: &Description) -> Inputs {
    let all = system
        .composed
        .iter()
        .flat_map(|composed| composed.project.inputs());
    all.map(|((kind, name), hash)| (format!("the {kind} `{}`", printable(name, 200)), hash))
        .collect()
}

/// The scenario with these inputs under `[options.identity]`.
pub(super) fn pinned(source: Source, inputs: &Inputs) -> Source {
    if inputs.is_empty() {
        return source;
    }
    let table = Table::from_iter(
        inputs
            .iter()
            .map(|(name, hash)| (name.clone(), hash.as_str().into())),
    );
    rewritten(&source, |document| {
        document.set(&["options", "identity", "inputs"], Some(table.into()))
    })
}

/// Warns of the inputs that differ from those with which a file was written.
pub(super) fn difference(
    source: &Source,
    recorded: &Inputs,
    now: &Inputs,
) -> Option<ScenarioError> {
    let changed = now
        .iter()
        .filter(|(name, hash)| !recorded.is_empty() && recorded.get(*name) != Some(hash));
    let changed =
        Some(joined(changed.map(|(name, _)| name), ", ")).filter(|names| !names.is_empty())?;
    let message = format!(
        "a seed may take another course than when this file was written, since this has changed: {changed}"
    );
    let warning = ScenarioError::new(source, place(source, &["options", "identity"]), message);
    Some(warning.help(format!("run more seeds to be sure of a fix, and {REMEDY}")))
}

/// Why a pass says nothing of the failure for which a file was written: one of its inputs is not there at all.
pub(super) fn absence(recorded: &Inputs, now: &Inputs) -> Option<String> {
    let absent = recorded.keys().filter(|name| !now.contains_key(*name));
    let absent = Some(joined(absent, ", ")).filter(|names| !names.is_empty())?;
    Some(format!(
        "this file was written with {}, and runs without now. Give the run the same, or {REMEDY}",
        printable(absent, 2000)
    ))
}
