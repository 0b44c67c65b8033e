//! A generated scenario as a value. It becomes text only here, to be stored or to be read by its mode.

use std::rc::Rc;

use netsplit::{Span, SpanRange};
use netsplit_format::document::{Document, merge};
use serde::{Serialize, Serializer};
use toml::{Table, Value};

use super::load_shape::LoadShape;
use crate::faults::target::Target;
use crate::name::Name;
use crate::scenario::{ScenarioError, Source};

/// Change of a complete scenario.
#[derive(Clone)]
pub(super) struct Edit {
    pub(super) change: Rc<dyn Fn(&mut Document)>,
    /// Whether it is the same for all seeds and bugs, so that a survey has it too.
    pub(super) is_of_system: bool,
}

/// The scenario of one seed. Each motif adds to its lists.
#[derive(Default)]
pub(super) struct Plan {
    pub(super) path: String,
    /// The sentence on where the scenario comes from.
    pub(super) origin: String,
    /// The sentence on the pace of the system, if that was measured.
    pub(super) pace: Option<String>,
    /// The shape of the load, if a sweep counts it.
    pub(super) shape: Option<LoadShape>,
    /// The mean size of a value in its episodes.
    pub(super) mean_value_bytes: u64,
    pub(super) motifs: Vec<&'static str>,
    /// The cluster, network, disks and options of a mode. A mode declares them as lines of TOML, and errors point at these lines.
    pub(super) declared: String,
    /// The workload and the clocks of a mode, or all that is kept of a swept file.
    pub(super) settings: Document,
    pub(super) steps: Vec<PlannedStep>,
    pub(super) faults: Vec<PlannedFault>,
    pub(super) loads: Vec<PlannedLoad>,
}

/// A command of an operator.
#[derive(Clone)]
pub(super) struct PlannedStep {
    pub(super) at: Span,
    /// The event that it waits for, and its delay.
    pub(super) after: Option<(String, Span)>,
    pub(super) command: Name,
    pub(super) target: String,
}

/// A phase in which clients ask at another rate.
#[derive(Serialize)]
pub(super) struct PlannedLoad {
    pub(super) at: Span,
    #[serde(rename = "for")]
    pub(super) lasts: Span,
    pub(super) rate: String,
    pub(super) mix: Option<Table>,
}

/// A fault with its times. The fields are the keys of a fault in a scenario file.
#[derive(Clone, Serialize)]
pub(super) struct PlannedFault {
    pub(super) at: SpanRange,
    pub(super) after: Option<Value>,
    pub(super) delay: Option<SpanRange>,
    pub(super) every: Option<SpanRange>,
    pub(super) only: Option<Vec<u32>>,
    #[serde(rename = "for")]
    pub(super) lasts: Option<SpanRange>,
    pub(super) flap: Option<SpanRange>,
    #[serde(flatten)]
    pub(super) effect: FaultEffect,
    pub(super) id: Option<i64>,
}

/// What a fault does: the key of its kind, and a value with its targets.
#[derive(Clone)]
pub(super) struct FaultEffect {
    pub(super) key: &'static str,
    pub(super) value: Value,
}

impl Plan {
    /// Adds a fault that lasts for some time.
    pub(super) fn add(
        &mut self,
        at: impl Into<SpanRange>,
        lasts: impl Into<SpanRange>,
        effect: FaultEffect,
    ) -> &mut PlannedFault {
        let fault = self.add_instant(at, effect);
        fault.lasts = Some(lasts.into());
        fault
    }

    /// Adds a fault that takes no time.
    pub(super) fn add_instant(
        &mut self,
        at: impl Into<SpanRange>,
        effect: FaultEffect,
    ) -> &mut PlannedFault {
        self.faults.push_mut(PlannedFault::new(at, effect))
    }

    /// The number of its steps and faults.
    pub(super) fn strikes(&self) -> usize {
        self.steps.len() + self.faults.len()
    }

    /// Moves all its steps, faults and loads later.
    pub(super) fn delayed(mut self, by: Span) -> Plan {
        for step in &mut self.steps {
            step.at = step.at + by;
        }
        for fault in &mut self.faults {
            fault.at = later(fault.at, by);
        }
        for load in &mut self.loads {
            load.at = load.at + by;
        }
        self
    }

    /// The parts that a sweep counts, such as `shape readers` and `motif blackout`.
    pub(super) fn parts(&self) -> Vec<String> {
        let shape = self.shape.map(|shape| format!("shape {}", shape.name()));
        let motifs = self.motifs.iter().map(|name| format!("motif {name}"));
        shape.into_iter().chain(motifs).collect()
    }

    /// The comment at the top of its file.
    fn story(&self) -> String {
        let parts = Some(self.parts()).filter(|parts| !parts.is_empty());
        let parts = parts.map(|parts| format!("Made of: {}.", parts.join(", ")));
        let sentences = [Some(self.origin.clone()), parts, self.pace.clone()];
        Vec::from_iter(sentences.into_iter().flatten()).join("\n")
    }

    /// The scenario file. It has the declared lines as they are written, unless the settings add to one of their tables.
    pub(super) fn print(&self) -> Source {
        let shares_table = !self.declared.is_empty() && self.settings.at(&["network"]).is_some();
        let merged = shares_table.then(|| self.document(&[]).ok()).flatten();
        let text = match merged {
            Some(document) => document.write(&self.story()),
            None => {
                Document::default().write(&self.story()) + &self.declared + &self.values().write("")
            }
        };
        Source::new(&self.path, text)
    }

    /// The scenario file after these edits.
    pub(super) fn print_edited(&self, edits: &[Edit]) -> Result<Source, ScenarioError> {
        Ok(match edits {
            [] => self.print(),
            _ => Source::new(&self.path, self.document(edits)?.write(&self.story())),
        })
    }

    /// All keys of the scenario, after these edits.
    pub(super) fn document(&self, edits: &[Edit]) -> Result<Document, ScenarioError> {
        let mut document = Document::read(&Source::new(&self.path, &self.declared))?;
        merge(&mut document.0, self.values().0);
        edits.iter().for_each(|edit| (edit.change)(&mut document));
        Ok(document)
    }

    /// All keys but the declared ones. The steps, faults and loads of the plan follow those of the settings.
    fn values(&self) -> Document {
        let mut document = self.settings.clone();
        append(&mut document, "step", &self.steps);
        append(&mut document, "fault", &self.faults);
        append(&mut document, "load", &self.loads);
        // A file ends with what it expects.
        let expect = document.0.remove("expect");
        document.set(&["expect"], expect);
        document
    }
}

/// Adds entries to a list of tables, such as that of the faults.
pub(super) fn append(document: &mut Document, key: &str, entries: &[impl Serialize]) {
    let table = |entry| Value::try_from(entry).expect("TOML has all values of a plan");
    if let Value::Array(list) = document.0.entry(key).or_insert(Value::Array(Vec::new())) {
        list.extend(entries.iter().map(table));
    }
}

impl Serialize for PlannedStep {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let action = format!("{} {}", self.command, self.target);
        let after = self
            .after
            .iter()
            .flat_map(|(event, delay)| [("after", event.clone()), ("delay", delay.to_string())]);
        let keys = [("at", self.at.to_string())].into_iter().chain(after);
        serializer.collect_map(keys.chain([("do", action)]))
    }
}

impl PlannedStep {
    pub(super) fn new(at: Span, command: Name, target: &Target) -> PlannedStep {
        PlannedStep {
            at,
            after: None,
            command,
            target: target.to_string(),
        }
    }
}

impl Serialize for FaultEffect {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map([(self.key, &self.value)])
    }
}

impl PlannedFault {
    pub(super) fn new(at: impl Into<SpanRange>, effect: FaultEffect) -> PlannedFault {
        PlannedFault {
            at: at.into(),
            after: None,
            delay: None,
            every: None,
            only: None,
            lasts: None,
            flap: None,
            effect,
            id: None,
        }
    }

    /// Lets the fault come again after this time.
    pub(super) fn every(&mut self, period: impl Into<SpanRange>) -> &mut PlannedFault {
        self.every = Some(period.into());
        self
    }

    /// Lets the fault wait for an event, if there is one.
    pub(super) fn after<'a>(&mut self, event: impl Into<Option<&'a str>>) -> &mut PlannedFault {
        self.after = event.into().map(Value::from);
        self
    }

    /// Lets the fault begin up to so long after its event.
    pub(super) fn within(&mut self, delay: Span) -> &mut PlannedFault {
        self.delay = (delay > Span::ZERO).then(|| SpanRange::new(Span::ZERO, delay));
        self
    }
}

impl FaultEffect {
    /// A fault with its whole value, such as a target or a list of targets.
    pub(super) fn on(key: &'static str, value: impl Into<Value>) -> FaultEffect {
        let value = value.into();
        FaultEffect { key, value }
    }

    /// A fault whose value is a table, which [`FaultEffect::with`] fills.
    pub(super) fn of(key: &'static str) -> FaultEffect {
        FaultEffect::on(key, Table::new())
    }

    pub(super) fn partition(one: impl Into<Value>, other: impl Into<Value>) -> FaultEffect {
        FaultEffect::on("partition", vec![one.into(), other.into()])
    }

    /// A fault of the links in one direction.
    pub(super) fn link(
        key: &'static str,
        from: impl Into<Value>,
        to: impl Into<Value>,
    ) -> FaultEffect {
        FaultEffect::of(key).with("from", from).with("to", to)
    }

    pub(super) fn slowdown(key: &'static str, on: impl Into<Value>, factor: u32) -> FaultEffect {
        FaultEffect::of(key).with("on", on).with("factor", factor)
    }

    /// Sets a key of its table.
    pub(super) fn with(mut self, key: &str, value: impl Into<Value>) -> FaultEffect {
        let table = self.value.as_table_mut().expect("its value is a table");
        table.insert(key.to_owned(), value.into());
        self
    }
}

impl From<&Target> for Value {
    fn from(target: &Target) -> Value {
        target.to_string().into()
    }
}

impl From<Target> for Value {
    fn from(target: Target) -> Value {
        Value::from(&target)
    }
}

pub(super) fn later(times: SpanRange, by: Span) -> SpanRange {
    SpanRange::new(times.min + by, times.max + by)
}

/// A value that a scenario has as a string.
pub(super) fn text(value: impl ToString) -> Option<Value> {
    Some(value.to_string().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plan_follows_the_settings_and_is_printed_alike_with_edits() {
        let file = "fault = [{ at = '0s', signal = 'kept' }]";
        let mut plan = Plan {
            declared: "mode = \"kv\"\n".into(),
            settings: Document(file.parse().unwrap()),
            motifs: vec!["blackout"],
            ..Plan::default()
        };
        let cut = FaultEffect::partition(Target::ThatNode, Target::Others);
        let fault = plan.add(Span::secs(1), Span::secs(2), cut);
        fault.after("a response").within(Span::millis(5));
        let nothing = Edit {
            change: Rc::new(|_| {}),
            is_of_system: true,
        };
        let source = plan.print();
        assert_eq!(plan.print_edited(&[nothing]).unwrap(), source);
        assert!(source.text.contains("# Made of: motif blackout.\nmode"));
        let added = "at = '1s'\nafter = 'a response'\ndelay = '0s..5ms'\nfor = '2s'\npartition = ['that_node', 'others']";
        let faults = Document::read(&source).unwrap().faults();
        assert_eq!(faults[1..], [added.parse::<Table>().unwrap()]);
    }
}
