//! What a run without faults tells the generator of a sweep.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use netsplit::{NodeId, Span};
use netsplit_testbed::journal::{self, Observation, Observed, Observer};
use netsplit_testbed::run::Measures;
use netsplit_testbed::scenario::{Name, ScenarioError};

use super::scenario::SystemScenario;
use super::shared::Aim;
use crate::harness::assertions::EVENT_PREFIX;
use crate::suite::schedule::Plan;

#[derive(Default)]
pub(super) struct Survey {
    /// The events of the assertions that guests report.
    pub(super) events: Vec<Name>,
    /// The containers that do their work and exit, such as migrations.
    pub(super) jobs: BTreeSet<NodeId>,
    /// The nodes that talk to each other, each pair with the one first that begins.
    pub(super) links: Vec<[NodeId; 2]>,
    /// The time in which the test suite has run once, if there is one.
    pub(super) round: Option<Span>,
}

#[derive(Default)]
struct Links(BTreeSet<[NodeId; 2]>);

impl Observer for Links {
    fn observe(&mut self, observation: &Observation<'_>) {
        if let (Some(node), Observed::Send { message, .. }) = (observation.node, &observation.what)
            && node != message.peer
            && !self.0.contains(&[message.peer, node])
        {
            self.0.insert([node, message.peer]);
        }
    }
}

impl Survey {
    /// The survey of a scenario with this text. It is made once for all seeds, and only then is the scenario `read`.
    pub(super) fn of(
        text: &str,
        read: impl FnOnce() -> Result<SystemScenario, ScenarioError>,
    ) -> Result<Arc<Survey>, ScenarioError> {
        static KNOWN: Mutex<BTreeMap<String, Arc<Survey>>> = Mutex::new(BTreeMap::new());
        let known = &mut *KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        if !known.contains_key(text) {
            let survey = Survey::make(&read()?.without_faults());
            known.insert(text.to_owned(), Arc::new(survey));
        }
        Ok(known[text].clone())
    }

    fn make(calm: &SystemScenario) -> Survey {
        let (survey, Links(links)) = journal::observe(Links::default(), || {
            // One run of a suite shows all that further ones would.
            let aim = match calm.system.has_suite() {
                true => Aim::Suite(Plan::Count(1)),
                false => Aim::Test,
            };
            calm.run_for((0, aim), Measures::Nothing, |shared, run| {
                let messages = run.tested.properties.occasional();
                Survey {
                    events: Vec::from_iter(messages.map(|it| format!("{EVENT_PREFIX}{it}").into())),
                    jobs: shared.completed.clone(),
                    links: Vec::new(),
                    // A sweep has a slower disk.
                    round: (shared.suite_runs.first())
                        .map(|first| first.ended.since(run.origin) * 3 / 2),
                }
            })
        });
        Survey {
            links: links.into_iter().collect(),
            ..survey
        }
    }
}
