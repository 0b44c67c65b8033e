//! The mode as the command line sees it.

use netsplit::{BenchProfile, Mode, OpKind};
use netsplit_testbed::generate::{BlackBox, Overrides};
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::ScenarioError;
use netsplit_testbed::{AnyMode, Source};
use serde_json::{Map, Value, json};

use crate::mode::Maelstrom;
use crate::names::{Topology, Workload};
use crate::scenario::{ProgramScenario, REFUSED_FAULTS};
use crate::sweep;

pub(crate) struct Programs;

impl AnyMode for Programs {
    fn name(&self) -> &'static str {
        Maelstrom::NAME
    }

    fn about(&self) -> &'static str {
        Maelstrom::ABOUT
    }

    fn read(&self, source: &Source) -> Result<Box<dyn Runnable>, ScenarioError> {
        Ok(Box::new(ProgramScenario::read(source)?))
    }

    fn draw(&self, seed: u64, bug: Option<&str>) -> Result<Source, ScenarioError> {
        self.draw_with(seed, Overrides::with_bug(bug))
    }

    fn draw_with(&self, seed: u64, overrides: Overrides) -> Result<Source, ScenarioError> {
        Ok(self.read_generated(seed, overrides)?.source().clone())
    }

    fn read_generated(
        &self,
        seed: u64,
        overrides: Overrides,
    ) -> Result<Box<dyn Runnable>, ScenarioError> {
        let scenario = self.read(&sweep::scenario(seed, overrides));
        scenario.map_err(|error| error.within("scenario generated with --option"))
    }

    /// A program is a black box in any case: the invariants only say that it keeps running.
    fn draw_black_box(
        &self,
        seed: u64,
        overrides: Overrides,
        _: BlackBox,
    ) -> Result<Source, ScenarioError> {
        self.draw_with(seed, overrides)
    }

    fn goals(&self) -> Vec<(&'static str, usize)> {
        Vec::new()
    }

    fn load(&self) -> &'static BenchProfile {
        Maelstrom.load()
    }

    fn refuses_bench(&self) -> Option<&'static str> {
        Some("the steps of a program take no simulated time")
    }

    fn operations(&self) -> Vec<(&'static str, OpKind)> {
        Maelstrom.operations()
    }

    fn mistakes(&self) -> Vec<&'static str> {
        Vec::new()
    }

    /// The schema has the types of the default values, and some options may be written in other ways too.
    fn schema(&self) -> Map<String, Value> {
        let mut schema = Maelstrom.schema();
        let words = json!({ "type": ["array", "string"], "items": { "type": "string" } });
        for (key, kind) in [
            ("command", words.clone()),
            ("consistency_models", words.clone()),
            ("survives", words),
            ("workload", json!({ "enum": Workload::NAMES })),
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
        schema
    }

    fn describe(&self) -> Vec<(&'static str, Vec<String>)> {
        let words = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
        let (usual, others) = sweep::fault_names();
        let mut sections = Maelstrom.describe();
        for (heading, lines) in &mut sections {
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
        sections.push(("workloads", words(Workload::NAMES)));
        sections.push(("faults that are refused", words(REFUSED_FAULTS)));
        sections
    }
}
