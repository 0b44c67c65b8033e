//! The model that the operations of a history fit, and whether their values are pairs of an independent key and a value.

use std::ops::Range;

use netsplit::{SortedMap, SortedSet};
use netsplit_format::source::{ScenarioError, Source};

use super::HistoryModel as M;
use super::read::edn::{Form, FormKind};
use super::read::history::{Operation, Outcome, RecordedHistory};
use super::read::stream::Sink;

/// The number of operations after which a model is taken for certain, unless a later operation could still choose another.
const ENOUGH: usize = 1_000;

/// The number of names of operations that are kept. No model has as many.
const MAX_NAMES: usize = 16;

/// Models among which only a hint chooses: without one the first is taken.
type Fit = &'static [M];

/// What the operations look like.
#[derive(Default)]
pub(super) struct Profile<'a> {
    given: Option<M>,
    count: usize,
    /// The number of reads that were done.
    reads: usize,
    /// Their names, each with its first position.
    names: SortedMap<&'a str, Range<usize>>,
    /// The names of the steps of transactions.
    steps: SortedSet<&'a str>,
    /// The numbers that were added, or the key and the value of each step that wrote a register, within the first operations.
    written: SortedSet<String>,
    seen: SortedSet<Feature>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Feature {
    /// An event has `key`.
    Key,
    /// The value of an invocation is no pair of a key and a value.
    NoPair,
    /// An operation that has no input of its own was invoked with a pair, which must then hold a key.
    CertainPair,
    Final,
    NegativeAdd,
    /// A number was added twice, as is usual for a counter and rare for a set.
    RepeatedAdd,
    /// A read returned a list or a set. The next two are other results.
    Collection,
    Number,
    Map,
    /// A value is neither empty nor a list of steps.
    NoSteps,
    /// A step returned a list.
    ListRead,
    /// A step wrote a value to a key that had been written to it before.
    RepeatedWrite,
    /// An operation is neither one step that writes 1 nor steps that read.
    NoLongFork,
}

/// The key and the value, if this may be a pair of them. Two steps of a transaction are none.
pub(super) fn key_and_value<'f, 'a>(form: &'f Form<'a>) -> Option<(&'f Form<'a>, &'f Form<'a>)> {
    form.pair().filter(|_| !form.is_steps())
}

impl<'a> Sink<'a> for Profile<'a> {
    fn take(&mut self, _: usize, operation: &Operation<'a>) -> Result<(), ScenarioError> {
        self.count += 1;
        self.reads += usize::from(operation.f == "read" && operation.output().is_some());
        if self.names.len() < MAX_NAMES {
            self.names
                .entry(operation.f)
                .or_insert_with(|| operation.at.clone());
        }
        let pair = key_and_value(&operation.input);
        self.note(Feature::Key, operation.key.is_some());
        self.note(Feature::NoPair, pair.is_none());
        self.note(Feature::Final, operation.is_final);
        let has_no_input = |value: &Form<'_>| value.is_nil() || value.is_steps();
        self.note(
            Feature::CertainPair,
            pair.is_some_and(|(_, value)| has_no_input(value)),
        );
        let input = pair.map_or(&operation.input, |(_, value)| value);
        // Without invocations a read of two elements looks like a pair, but not after an operation that has none.
        let is_keyed = pair.is_some() && self.has_pairs();
        let output = operation.output().map(|output| {
            key_and_value(output)
                .filter(|_| is_keyed)
                .map_or(output, |it| it.1)
        });
        let value = output.filter(|it| it.is_steps()).unwrap_or(input);
        if value.is_steps() {
            self.take_steps(operation, value.elements());
            return Ok(());
        }
        let is_empty = value.is_nil() || value.kind == FormKind::List([].into());
        self.note(Feature::NoSteps, !is_empty);
        match (operation.f, &input.kind, output.map(|it| &it.kind)) {
            ("add", FormKind::Plain(text), _) => {
                self.note(Feature::NegativeAdd, text.starts_with('-'));
                let is_repeated =
                    self.count <= ENOUGH && !is_keyed && !self.written.insert((*text).to_owned());
                self.note(Feature::RepeatedAdd, is_repeated);
            }
            ("read", _, Some(FormKind::List(_) | FormKind::Set(_))) => {
                self.note(Feature::Collection, true)
            }
            ("read", _, Some(FormKind::Plain(_))) => self.note(Feature::Number, true),
            ("read", _, Some(FormKind::Map(_))) => self.note(Feature::Map, true),
            _ => {}
        }
        Ok(())
    }

    fn is_done(&self) -> bool {
        let knows_pairs = !self.has_pairs() || self.has(Feature::CertainPair);
        let knows_model = || {
            let is_certain = |name: &&str| {
                matches!(
                    *name,
                    "broadcast" | "transfer" | "acquire" | "enqueue" | "send" | "echo" | "generate"
                )
            };
            self.names.keys().any(is_certain)
                || self.has_step(&["append", "w", "write"]) && self.has_steps_only()
        };
        self.count >= ENOUGH && knows_pairs && (self.given.is_some() || knows_model())
    }
}

impl<'a> Profile<'a> {
    /// A profile for the `given` model, or one that is to find the model.
    pub(super) fn new(given: Option<M>) -> Profile<'a> {
        Profile {
            given,
            ..Profile::default()
        }
    }

    /// Whether every value is a pair of an independent key and a value.
    pub(super) fn has_pairs(&self) -> bool {
        !self.has(Feature::NoPair) && !self.has(Feature::Key)
    }

    /// The only model that fits, or the one of several that the hint names.
    pub(super) fn model(
        &self,
        source: &Source,
        recorded: &RecordedHistory<'_>,
        hint: Option<M>,
    ) -> Result<M, ScenarioError> {
        let fits = self.fits(recorded.is_one_object);
        // Jepsen's `set` reads once, at the end. A test of that name with more reads mostly has the rule of `set-full`.
        let hint = hint.filter(|hint| *hint != M::Set || self.reads <= 1);
        if let Some(hint) =
            hint.filter(|hint| self.count == 0 || fits.iter().any(|fit| fit.contains(hint)))
        {
            return Ok(hint);
        }
        let refuse = |at, message: String| ScenarioError::new(source, at, message);
        match &fits[..] {
            _ if self.count == 0 => Err(refuse(
                None,
                "this history has no operations, so they show no model".into(),
            )
            .help("is this the right file? `--model` names the model")),
            [[model, ..]] => Ok(*model),
            [] => {
                let is_unknown =
                    |(name, _): &(&&str, _)| !M::ALL.iter().any(|model| model.has(name));
                let (unknown, last) = (
                    self.names.iter().find(is_unknown),
                    self.names.values().max_by_key(|at| at.start),
                );
                let message = match unknown {
                    Some((&"", _)) => {
                        "this event has no `f`, and its value is no transaction".to_owned()
                    }
                    Some((name, _)) => format!("no model has the operation `{name}`"),
                    None => format!(
                        "no model fits these operations together: {}",
                        Vec::from_iter(self.names.keys().copied()).join(", ")
                    ),
                };
                let models: Vec<&str> = M::ALL.iter().map(|model| model.name()).collect();
                Err(
                    refuse(unknown.map(|it| it.1).or(last).cloned(), message).help(format!(
                        "`--model` tells what a model expects. The models are {}",
                        models.join(", ")
                    )),
                )
            }
            _ => {
                let models = fits.iter().filter_map(|fit| fit.first());
                let names: Vec<&str> = models.clone().map(|model| model.name()).collect();
                let choices: Vec<String> = models
                    .map(|model| format!("`--model {model}`: {}", model.description()))
                    .collect();
                Err(refuse(
                    None,
                    format!("several models fit these operations: {}", names.join(", ")),
                )
                .help(choices.join("\n")))
            }
        }
    }

    /// Whether models with different rules fit, so that only a hint can choose.
    pub(super) fn is_ambiguous(&self) -> bool {
        self.given.is_none() && self.fits(false).len() > 1
    }

    fn fits(&self, is_one_object: bool) -> Vec<Fit> {
        let within = |model: M| self.names.keys().all(|name| model.has(name));
        if self.has_step(&["send", "poll"]) {
            return vec![&[M::Kafka]];
        }
        if self.has_steps_only() {
            return self.transactions().into_iter().collect();
        }
        if within(M::Set) {
            return self.sets_and_counters();
        }
        let has_keys = self.has(Feature::Key) || self.has_pairs() || is_one_object;
        let is_store = ["get", "put", "append", "delete"]
            .iter()
            .any(|name| self.names.contains_key(name));
        let own: [Fit; 9] = [
            if is_store && has_keys {
                &[M::Kv, M::CasRegister]
            } else {
                &[M::Register, M::CasRegister]
            },
            &[M::CasRegister],
            &[M::Kv],
            &[M::Ids],
            &[M::Broadcast],
            &[M::Bank],
            &[M::Mutex],
            &[M::TotalQueue],
            &[M::Echo],
        ];
        let is_log = within(M::Kafka) && !self.names.contains_key("txn");
        let log = is_log.then_some::<Fit>(&[M::Kafka]);
        own.into_iter()
            .find(|fit| within(fit[0]))
            .or(log)
            .into_iter()
            .collect()
    }

    fn transactions(&self) -> Option<Fit> {
        let is_list = self.has_step(&["append"])
            || self.has(Feature::ListRead) && !self.has_step(&["w", "write"]);
        Some(match () {
            () if is_list && self.has_step(&["w", "write"]) => return None,
            () if is_list => &[M::ListAppend],
            () if self.has_step(&["read", "write"]) || self.has(Feature::RepeatedWrite) => {
                &[M::MultiRegister, M::RwRegister]
            }
            () if !self.has(Feature::NoLongFork) => &[M::LongFork, M::RwRegister],
            () => &[M::RwRegister, M::MultiRegister, M::ListAppend, M::LongFork],
        })
    }

    /// The fits of a history of `add` and `read`. Only Maelstrom marks final reads, and only its counters need them.
    fn sets_and_counters(&self) -> Vec<Fit> {
        let has_adds = self.names.contains_key("add");
        let is_final = self.has(Feature::Final);
        match (
            self.has(Feature::Collection),
            self.has(Feature::Number),
            self.has(Feature::Map),
        ) {
            (true, false, false) if is_final || !has_adds => {
                vec![&[M::GSet, M::SetFull, M::Broadcast, M::Set]]
            }
            (true, false, false) => vec![&[M::Set], &[M::SetFull, M::GSet]],
            (false, true, false) if self.has(Feature::NegativeAdd) => vec![&[M::PnCounter]],
            (false, true, false) if is_final => vec![&[M::GCounter, M::PnCounter]],
            (false, true, false) if has_adds => vec![&[M::Counter, M::GCounter, M::PnCounter]],
            (false, true, false) => vec![
                &[M::Register, M::CasRegister],
                &[M::Counter, M::GCounter, M::PnCounter],
            ],
            (false, false, true) if !has_adds => vec![&[M::Bank, M::Register, M::CasRegister]],
            // No read has returned anything.
            (false, false, false) if self.has(Feature::RepeatedAdd) => vec![&[
                M::Counter,
                M::GCounter,
                M::PnCounter,
                M::SetFull,
                M::GSet,
                M::Set,
            ]],
            (false, false, false) if has_adds => vec![&[
                M::SetFull,
                M::GSet,
                M::Set,
                M::Counter,
                M::GCounter,
                M::PnCounter,
            ]],
            (false, false, false) => vec![&[
                M::Register,
                M::CasRegister,
                M::SetFull,
                M::GSet,
                M::Broadcast,
                M::Counter,
                M::GCounter,
                M::PnCounter,
                M::Bank,
            ]],
            _ => Vec::new(),
        }
    }

    fn take_steps(&mut self, operation: &Operation<'a>, steps: &[Form<'a>]) {
        for step in steps {
            let Some(name) = step.elements().first().and_then(Form::name) else {
                continue;
            };
            if self.steps.len() < MAX_NAMES {
                self.steps.insert(name);
            }
            let [_, key, value] = step.elements() else {
                continue;
            };
            let is_long_fork = match operation.f {
                "write" => name == "w" && steps.len() == 1 && value.kind == FormKind::Plain("1"),
                f => f == "read" && name == "r",
            };
            self.note(Feature::NoLongFork, !is_long_fork);
            self.note(Feature::ListRead, matches!(value.kind, FormKind::List(_)));
            if name == "w" && operation.end != Outcome::Failed && self.count <= ENOUGH {
                let independent = key_and_value(&operation.input)
                    .map(|it| it.0)
                    .or(operation.key.as_deref());
                let independent = independent.map(Form::to_string).unwrap_or_default();
                let is_new = self.written.insert(format!("{independent} {key} {value}"));
                self.note(Feature::RepeatedWrite, !is_new);
            }
        }
    }

    /// Whether the values are transactions. A register or a set may hold values that look like steps, but not with these names.
    fn has_steps_only(&self) -> bool {
        self.has_step(&["r", "w", "append", "read", "write"]) && !self.has(Feature::NoSteps)
    }

    fn has_step(&self, names: &[&str]) -> bool {
        names.iter().any(|name| self.steps.contains(name))
    }

    fn has(&self, feature: Feature) -> bool {
        self.seen.contains(&feature)
    }

    fn note(&mut self, feature: Feature, is_seen: bool) {
        if is_seen {
            self.seen.insert(feature);
        }
    }
}
