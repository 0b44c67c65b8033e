//! The mode as the command line sees it.

use netsplit::{Config, NodeId};
use netsplit_testbed::generate::{Overrides, ScenarioGenerator};
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::{Contract, ModeInfo, ScenarioError, Sections};
use netsplit_testbed::{AnyMode, Source};

use super::base::BuiltIn;
use super::mode::{OWN_EVENTS, System};
use super::options::Options;
use super::scenario::SystemScenario;
use super::{schema, sweep};
use crate::clients::driver::Drivers;
use crate::values::Words;

pub(crate) struct Systems {
    /// The clients that stand in for those of each scenario, if there are any.
    pub(crate) drivers: Option<Drivers>,
    pub(crate) built_in: BuiltIn,
}

impl AnyMode for Systems {
    fn info(&self) -> ModeInfo {
        let mut info = ModeInfo::of::<System>();
        info.is_supervised = true;
        info.refuses_bench = Some("name the scenario file that describes the servers");
        info.has_observers = true;
        (info.amend_schema, info.amend_description) = (schema::amend, amend_description);
        info
    }

    fn read(&self, source: &Source) -> Result<Box<dyn Runnable>, ScenarioError> {
        Ok(SystemScenario::read(source, self)?.runnable())
    }

    fn sweeps_files(&self) -> bool {
        true
    }

    fn generator(
        &self,
        seed: u64,
        overrides: Overrides,
    ) -> Result<ScenarioGenerator, ScenarioError> {
        sweep::generator(seed, overrides, self)
    }

    fn bugs_with(&self, options: &[String]) -> Vec<String> {
        sweep::bugs(options, self).unwrap_or_default()
    }
}

fn amend_description(sections: &mut Sections) {
    let words = |words: &[&str]| Vec::from_iter(words.iter().map(|word| (*word).to_owned()));
    let options = Options {
        guarantees: Words::List(words(&netsplit_workloads::calls::GUARANTEES.map(|it| it.0))),
        ..Options::default()
    };
    let servers = vec![NodeId::server(1)];
    let offered = Contract::of(&Config::<System> { servers, options }).guarantees;
    for (heading, lines) in &mut *sections {
        match *heading {
            "nodes" => *lines = words(&["1 to 250 of each class under [options.nodes]"]),
            "survives" => {
                *lines = vec![format!(
                    "what the option `survives` names, of: {}",
                    sweep::fault_names().join(", ")
                )]
            }
            "roles" => *lines = words(&["those under `roles` of a class"]),
            "events" => {
                *lines = words(
                    &[
                        OWN_EVENTS,
                        &["becomes ROLE", "those under `events` of a class"],
                    ]
                    .concat(),
                )
            }
            "guarantees" => {
                *lines = offered
                    .iter()
                    .map(|(name, about)| format!("{name}: {about}"))
                    .collect()
            }
            _ => {}
        }
    }
}
