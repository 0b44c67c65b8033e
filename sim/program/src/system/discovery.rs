//! Finds the service of a compose file that runs tests: the one that nothing depends on and that ends by itself.

use std::collections::BTreeSet;

use netsplit::{NodeId, Span};
use netsplit_testbed::Source;
use netsplit_testbed::run::Measures;
use netsplit_testbed::scenario::ScenarioError;
use netsplit_testbed::scenario::document::Document;

use super::base;
use super::calm::{Trials, at_rest};
use super::completion::DURATION;
use super::description::Description;
use super::scenario::SystemScenario;
use super::shared::{Aim, Run, world_time};
use super::suite_trials::rehearsal;
use crate::clients::driver::Drivers;
use crate::file::{invalid, place, rewritten};
use crate::harness::composer::PATIENCE;
use crate::suite::options::Test;
use crate::suite::service::{has_name_of_suite, is_candidate, starts_runner};

const SERVICE: [&str; 3] = ["options", "test", "service"];

/// What a run without faults has shown of the services that may be a suite.
#[derive(Default)]
pub(crate) struct Discovery {
    /// Those that may still end.
    open: BTreeSet<NodeId>,
    /// Those that have ended, in that order.
    ended: Vec<NodeId>,
}

/// Reads a scenario that extends no other, with its test suite if it has one. The suite is rehearsed.
pub(super) fn read(
    source: &Source,
    drivers: Option<Drivers>,
) -> Result<SystemScenario, ScenarioError> {
    let mut read = SystemScenario::read_whole(source, drivers)?;
    let (system, options) = (read.system.clone(), &read.system.options);
    // A shrunk or generated file names its suite if it has one.
    let is_open = options.test.service.is_none() && place(source, &["options", "origin"]).is_none();
    let mut source = source.clone();
    if is_open
        && options.is_autonomous()
        && system.tests().is_empty()
        && !system.is_driven
        && let Some(name) = find(&read, &source)?
    {
        (read, source) = read_with(&source, &SERVICE, &name)?;
    }
    if !read.system.has_suite() {
        let is_named = read
            .options()
            .test
            .service
            .as_ref()
            .is_some_and(String::is_empty);
        return match read.options().test == Test::default() || is_named {
            true => Ok(read),
            false => Err(invalid(
                &source,
                &["test"],
                "set `service` to the service of the compose file that runs the tests",
            )),
        };
    }
    match rehearsal(&read.setup().source) {
        Ok(rehearsal) => {
            let duration = Span::secs((rehearsal.took * 2).as_nanos().div_ceil(1_000_000_000));
            if duration > DURATION && place(&source, &["duration"]).is_none() {
                read = read_with(&source, &["duration"], &duration.to_string())?.0;
            }
            let name = read.options().test.service.clone().unwrap_or_default();
            read.scenario.setup.notes.extend(rehearsal.notes(&name));
        }
        Err(lack) => read.scenario.setup.obstacle = Some(lack.text),
    }
    Ok(read)
}

/// The scenario with a text under a key, as it is read and as it is written.
fn read_with(
    source: &Source,
    path: &[&str],
    text: &str,
) -> Result<(SystemScenario, Source), ScenarioError> {
    let changed = rewritten(source, |document| document.set(path, Some(text.into())));
    let read = SystemScenario::read_whole(&changed, None).map_err(|error| {
        match error.is_in(&changed) {
            true => base::locate(error, &changed, source),
            false => error,
        }
    })?;
    Ok((read, changed))
}

/// The name of the suite of a scenario that names none. Teams often keep it behind a profile.
fn find(read: &SystemScenario, source: &Source) -> Result<Option<String>, ScenarioError> {
    let system = &read.system;
    let inactive = system
        .composed
        .iter()
        .flat_map(|composed| &composed.project.inactive);
    let inactive = inactive.filter(|name| has_name_of_suite(name)).cloned();
    let mut endless = None;
    for name in guess(system).into_iter().chain(inactive) {
        let tried = read_with(source, &SERVICE, &name)?.0;
        match rehearsal(&tried.setup().source) {
            Err(lack) if lack.never_ends => endless = endless.or(Some(name)),
            _ => return Ok(Some(name)),
        }
    }
    // A runner that does not end is a slow suite, and no server.
    let has_runner = |name: &String| {
        let mut own = system
            .services
            .iter()
            .filter(|(_, service)| service.name == *name);
        own.any(|(id, _)| has_runner(system, *id))
    };
    Ok(endless
        .filter(has_runner)
        .or_else(|| observe(system, &read.setup().source)))
}

fn has_runner(system: &Description, id: NodeId) -> bool {
    let container = system.servers[&id][0].container.as_ref();
    container.is_some_and(|container| starts_runner(&container.start.words))
}

fn candidates(system: &Description) -> impl Iterator<Item = NodeId> {
    let services = system.services.iter();
    let services = services.filter(|(_, service)| is_candidate(service, system.services.values()));
    services
        .map(|(id, _)| *id)
        .filter(|_| system.services.len() > 1)
}

fn is_named_so(system: &Description, id: &NodeId) -> bool {
    has_name_of_suite(&system.services[id].name)
}

/// The service whose command or name says that it is a suite. Of several, it is the one that needs the most other services.
fn guess(system: &Description) -> Option<String> {
    let rank = |id: NodeId| {
        let (service, installation) = (&system.services[&id], &system.servers[&id][0]);
        let has_runner = has_runner(system, id);
        let (is_named, needs) = (is_named_so(system, &id), service.depends_on.len());
        let is_likely = has_runner || is_named && needs > 0 && installation.health.is_none();
        is_likely.then_some((
            needs > 0,
            has_runner,
            is_named,
            needs,
            std::cmp::Reverse(id),
        ))
    };
    let (.., std::cmp::Reverse(id)) = candidates(system).filter_map(rank).max()?;
    Some(system.services[&id].name.clone())
}

/// The service that ends by itself in a run without faults. Of several, it is one with the name of a suite, or else the last. A system whose
/// guests make assertions has its checks, so there only the name counts.
fn observe(system: &Description, source: &Source) -> Option<String> {
    static KNOWN: Trials<Option<String>> = Trials::new();
    candidates(system).next()?;
    let mut document = Document::read(&at_rest(source).ok()?).ok()?;
    document.set(
        &["duration"],
        Some((system.options.recovery * PATIENCE).to_string().into()),
    );
    let source = Source::new(source.path.clone(), document.write(""));
    let trial = || {
        let scenario =
            SystemScenario::read_whole(&source, None).map_err(|error| error.without_place())?;
        Ok(
            scenario.run_for((0, Aim::Discovery), Measures::Nothing, |run, _| {
                let (system, ended) = (&run.system, &run.discovery.ended);
                let named = ended.iter().rfind(|id| is_named_so(system, id));
                let last = ended.last().filter(|_| !run.guests.assertions.has_lines);
                Some(system.services[named.or(last)?].name.clone())
            }),
        )
    };
    KNOWN.result(source.text.clone(), trial).ok()?
}

impl Discovery {
    pub(super) fn new(system: &Description, aim: &Aim) -> Discovery {
        Discovery {
            open: candidates(system)
                .filter(|_| *aim == Aim::Discovery)
                .collect(),
            ended: Vec::new(),
        }
    }

    /// Takes the end of a service. Returns whether it may be the suite, whose tests may well fail.
    pub(crate) fn on_exit(&mut self, node: NodeId) -> bool {
        let is_open = self.open.remove(&node);
        self.ended.extend(is_open.then_some(node));
        is_open
    }

    /// A service that listens is a server, unless it has the name of a suite.
    pub(crate) fn on_listening(&mut self, system: &Description, node: NodeId) {
        if self.open.contains(&node) && !is_named_so(system, &node) {
            self.open.remove(&node);
        }
    }
}

impl Run {
    /// Ends a discovery that can show nothing more.
    pub(super) fn advance_discovery(&mut self) {
        let Discovery { open, ended } = &self.discovery;
        let is_named = |id| is_named_so(&self.system, id);
        let is_late = self
            .started_at
            .is_some_and(|at| world_time() >= at + self.system.options.recovery);
        let only_names_count = is_late || self.guests.assertions.has_lines;
        let is_over = open.is_empty()
            || ended.iter().any(is_named)
            || only_names_count && !open.iter().any(is_named);
        if self.aim == Aim::Discovery && is_over {
            self.end_trial(Span::ZERO);
        }
    }
}
