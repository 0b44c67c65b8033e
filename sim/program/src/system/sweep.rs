//! Scenarios from seeds: the system of a file, under random faults of the kinds that it should survive.

use std::sync::Arc;

use netsplit_histories::InputLimit;
use netsplit_testbed::Source;
use netsplit_testbed::generate::{Overrides, Pace, ScenarioGenerator, survivable};
use netsplit_testbed::scenario::document::{Document, merge};
use netsplit_testbed::scenario::{ModeInfo, ScenarioError, Setup};
use netsplit_workloads::calls::Choice;
use toml::{Table, Value};

use super::any_mode::Systems;
use super::mode::System;
use super::scenario::SystemScenario;
use super::survey::Survey;
use super::{opaque, sizes, vocabulary};

/// Names that `survives` can have.
pub(super) fn fault_names() -> Vec<&'static str> {
    survivable(&ModeInfo::of::<System>())
}

/// The generator of a seed, for the file that the options name. The pace is that without the bug, so a control run has the same faults.
pub(super) fn generator(
    seed: u64,
    overrides: Overrides,
    systems: &Systems,
) -> Result<ScenarioGenerator, ScenarioError> {
    let source = original(overrides.options)?;
    let original = SystemScenario::read(&source, systems)?;
    let mut generator = of_file(seed, overrides, (&source, &original), systems)?;
    if !generator.needs_survey()
        && let Some((source, resized)) = sizes::resized(&original, seed, systems)?
    {
        generator = of_file(seed, overrides, (&source, &resized), systems)?;
    }
    // A test with its own clients makes the survey itself.
    Ok(match systems.drivers {
        Some(_) => generator,
        None => crate::pace::surveyed(systems, generator),
    })
}

fn of_file(
    seed: u64,
    overrides: Overrides,
    (source, original): (&Source, &SystemScenario),
    systems: &Systems,
) -> Result<ScenarioGenerator, ScenarioError> {
    let (setup, options) = (original.setup(), original.options());
    if let Some(why) = &setup.missing {
        return Err(ScenarioError::new(&setup.source, None, why));
    }
    let (mut names, own) = (vocabulary::of(options), original.vocabulary());
    (names.servers, names.services) = (own.servers.clone(), own.services.clone());
    let is_application = !names.services.is_empty() && setup.servers.len() > 1;
    let survey = match original.has_composer() || is_application {
        true => Survey::of(&setup.source.text, || SystemScenario::read(source, systems))?,
        false => Arc::default(),
    };
    if original.has_composer() {
        names.events.extend(survey.events.iter().cloned());
    }
    let setup = &without_jobs(setup, &survey);
    let mode = names.apply(ModeInfo::of::<System>());
    let mut generator = ScenarioGenerator::of_file(mode, setup, &options.survives.names(), seed)?
        .along_links(&survey.links)
        .with_round(survey.round);
    // A test with its own clients measures the pace itself.
    if systems.drivers.is_none() {
        let accepts_padding = opaque::accepts_padding(original);
        // Only our own clients show a pace.
        let mut pace = match original.system.has_suite() && options.is_autonomous() {
            true => Pace::default(),
            false => crate::pace::of(systems, setup),
        };
        pace.takes_any_value = accepts_padding || original.has_padding();
        generator = generator.paced(&pace).sharing_starts();
        if accepts_padding {
            generator = generator.edited(opaque::padding_edit(original));
        }
    }
    // Such a client is killed to give up, and each new start costs as much as hundreds of operations.
    if original.has_client_program() {
        generator = generator.without_faults(&["abandon"]);
    }
    if let Some(bug) = overrides.bug.map(Value::from) {
        generator = generator
            .edited_for_seed(move |document| document.set(&["options", "bug"], Some(bug.clone())));
    }
    let lease = options.workload().has_leases.then_some(options.lease);
    Ok(generator
        .with_one_losing_power(options.one_loses_power)
        .with_leases(lease))
}

/// The scenario as its faults see it. A job has ended before they begin, and they spare a driver anyway.
fn without_jobs(setup: &Setup, survey: &Survey) -> Setup {
    let (mut setup, struck) = (setup.clone(), setup.servers.len() - setup.drivers);
    if !(setup.servers[..struck].iter()).all(|id| survey.jobs.contains(id)) {
        let jobs = setup
            .servers
            .extract_if(..struck, |id| survey.jobs.contains(id));
        jobs.for_each(drop);
    }
    setup
}

/// The bugs of the file that these lines of options name.
pub(super) fn bugs(lines: &[String], systems: &Systems) -> Option<Vec<String>> {
    let scenario = SystemScenario::read(&original(lines).ok()?, systems).ok()?;
    Some(
        scenario
            .options()
            .bugs
            .names()
            .into_iter()
            .map(str::to_owned)
            .collect(),
    )
}

/// The file that the option `file` names, with the other options set in it. One that is not on disk comes as `text`.
fn original(lines: &[String]) -> Result<Source, ScenarioError> {
    let given = Source::new("--option", lines.join("\n"));
    let mut changes = Document::read(&given)?.0;
    let Some(Value::String(path)) = changes.remove("file") else {
        let error = ScenarioError::new(
            &given,
            None,
            "a sweep of the mode `system` needs a scenario that describes the system",
        );
        return Err(error.help(
            "give the file in place of the mode, as in `sweep scenarios/systems/etcd.toml`",
        ));
    };
    let mut source = match changes.remove("text") {
        Some(Value::String(text)) => Source::new(path, text),
        _ if let Some(source) = Source::of_compose_file(path.as_ref()) => source,
        _ => {
            let unreadable = |error| ScenarioError::new(&given, None, format!("{path}: {error}"));
            let mut file = std::fs::File::open(&path).map_err(unreadable)?;
            InputLimit::SCENARIO.read(&path, None, &mut file)?
        }
    };
    if !changes.is_empty() {
        let mut document = Document::read(&source)?;
        // A compose file has no table of its own in which to accept a gap.
        let expect = changes
            .remove("expect")
            .map(|keys| ("expect".to_owned(), keys));
        let tables = [("options".to_owned(), changes.into())]
            .into_iter()
            .chain(expect);
        merge(&mut document.0, Table::from_iter(tables));
        source.text = document.write("");
    }
    Ok(source)
}
