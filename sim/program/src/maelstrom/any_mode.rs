//! The mode as the command line sees it.

use netsplit_testbed::generate::{Overrides, ScenarioGenerator, survivable};
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::{ModeInfo, ScenarioError, Sections};
use netsplit_testbed::{AnyMode, Source};
use serde_json::{Map, Value, json};

use super::mode::Maelstrom;
use super::options::Chosen;
use super::scenario::{ProgramScenario, REFUSED_FAULTS};
use super::sweep;
use super::topology::Topology;

pub(crate) struct Programs;

impl AnyMode for Programs {
    fn info(&self) -> ModeInfo {
        let mut info = ModeInfo::of::<Maelstrom>();
        info.is_supervised = true;
        info.refuses_bench = Some("the steps of a program take no simulated time");
        (info.amend_schema, info.amend_description) = (amend_schema, amend_description);
        info
    }

    fn read(&self, source: &Source) -> Result<Box<dyn Runnable>, ScenarioError> {
        Ok(ProgramScenario::read(source)?.runnable())
    }

    fn generator(
        &self,
        seed: u64,
        overrides: Overrides,
    ) -> Result<ScenarioGenerator, ScenarioError> {
        sweep::generator(seed, overrides)
    }
}

/// The schema has the types of the default values, and some options may be written in other ways too.
fn amend_schema(schema: &mut Map<String, Value>) {
    let words = json!({ "type": ["array", "string"], "items": { "type": "string" } });
    for (key, kind) in [
        ("command", words.clone()),
        ("consistency_models", words.clone()),
        ("survives", words),
        ("workload", json!({ "enum": Chosen::names() })),
        ("topology", json!({ "enum": Topology::NAMES })),
        (
            "availability",
            json!({ "type": ["number", "string"], "minimum": 0, "maximum": 1, "pattern": "^total$" }),
        ),
    ] {
        let option = schema
            .get_mut("Options")
            .and_then(|it| it["properties"][key].as_object_mut());
        if let (Some(option), Value::Object(kind)) = (option, kind) {
            option.retain(|key, _| key == "description" || key == "default");
            option.extend(kind);
        }
    }
}

fn amend_description(sections: &mut Sections) {
    let words = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
    let (usual, mut others) = (sweep::USUAL_FAULTS, survivable(&Programs.info()));
    others.retain(|name| !usual.contains(name));
    for (heading, lines) in &mut *sections {
        match *heading {
            "survives" => {
                *lines = vec![
                    format!("in sweeps: {}", usual.join(", ")),
                    format!("if the option `survives` names them: {}", others.join(", ")),
                ]
            }
            "messages" => {
                *lines = words(&[
                    "request: From a client.",
                    "reply: To a client.",
                    "peer: From one node to another.",
                ])
            }
            _ => {}
        }
    }
    sections.push((
        "workloads",
        netsplit_workloads::generated()
            .map(|it| format!("{}: {}", it.maelstrom_name(), it.about))
            .collect(),
    ));
    sections.push(("faults that are refused", words(REFUSED_FAULTS)));
}
