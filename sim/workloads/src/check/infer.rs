//! The model that the operations of a history fit, and whether their values are pairs of an independent key and a value.

use std::ops::Range;

use netsplit::{SortedMap, SortedSet};
use netsplit_format::source::{ScenarioError, Source};
use netsplit_histories::{Form, FormKind, Operation, Outcome, RecordedHistory, Sink};

use crate::list::{names_of, set};
use crate::{ALL, Workload, find};

/// The number of operations after which a model is taken for certain, unless a later operation could still choose another.
const ENOUGH: usize = 1_000;

/// The number of names of operations that are kept. No model has as many.
const MAX_NAMES: usize = 16;

/// Models among which only a hint chooses: without one the first is taken.
type Fit = &'static [&'static str];

/// What the operations look like.
#[derive(Default)]
pub(crate) struct Profile<'a> {
    /// Whether the model is known, so that only the keys are looked for.
    is_given: bool,
    count: usize,
    /// The number of reads that were done.
    reads: usize,
    /// Their names, each with its first position.
    names: SortedMap<&'a str, Range<usize>>,
    /// The names of the steps of transactions.
    steps: SortedSet<&'a str>,
    /// The numbers that were added, what acquires returned, or the key and the value of each step that wrote a register, within the first operations.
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
    /// An `acquire` returned a token, or a `send` or `poll` was invoked with a number.
    Position,
}

/// The key and the value, if this may be a pair of them. Two steps of a transaction are none.
pub(crate) fn key_and_value<'f, 'a>(form: &'f Form<'a>) -> Option<(&'f Form<'a>, &'f Form<'a>)> {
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
            ("acquire", _, Some(_)) => {
                let token = output.filter(|it| !it.is_nil());
                let is_number = |form: &Form<'_>| match form.kind {
                    FormKind::Plain(text) | FormKind::Text(text) => text.parse::<i64>().is_ok(),
                    _ => false,
                };
                // That of a mutex returns nothing, what it was given, or the name of its owner.
                let is_new = |token: &Form<'_>| token.to_string() != input.to_string();
                let is_token = |token: &Form<'_>| match token.kind {
                    FormKind::Plain(_) => is_number(token),
                    _ => is_new(token) && (is_number(token) || is_number(input)),
                };
                self.note(Feature::Position, token.is_some_and(is_token));
                if let Some(token) = token.filter(|it| self.count <= ENOUGH && is_new(it)) {
                    self.written.insert(token.to_string());
                }
            }
            // Only a token has to be handed back.
            ("release", ..) if operation.stamps[0] != operation.stamps[1] => {
                self.note(Feature::Position, self.written.contains(&input.to_string()))
            }
            ("send" | "poll", FormKind::Plain(text), _) => {
                self.note(Feature::Position, text.parse::<i64>().is_ok())
            }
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
        self.count >= ENOUGH && knows_pairs && (self.is_given || knows_model())
    }
}

impl<'a> Profile<'a> {
    /// A profile for a model that is given, or one that is to find the model.
    pub(crate) fn new(is_given: bool) -> Profile<'a> {
        Profile {
            is_given,
            ..Profile::default()
        }
    }

    /// Whether every value is a pair of an independent key and a value.
    pub(crate) fn has_pairs(&self) -> bool {
        !self.has(Feature::NoPair) && !self.has(Feature::Key)
    }

    /// The only model that fits, or the one of several that the hint names.
    pub(crate) fn model(
        &self,
        source: &Source,
        recorded: &RecordedHistory<'_>,
        hint: Option<&'static Workload>,
    ) -> Result<&'static Workload, ScenarioError> {
        let fits = self.fits(recorded.is_one_object);
        // Jepsen's `set` reads once, at the end. A test of that name with more reads mostly has the rule of `set-full`.
        let hint = hint.filter(|hint| **hint != set::SET || self.reads <= 1);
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
            [only] => Ok(only[0]),
            [] => {
                let is_unknown = |(name, _): &(&&str, _)| !ALL.iter().any(|model| model.has(name));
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
                Err(
                    refuse(unknown.map(|it| it.1).or(last).cloned(), message).help(format!(
                        "`--model` tells what a model expects. The models are {}",
                        names_of(ALL.iter().copied())
                    )),
                )
            }
            _ => {
                let models = fits.iter().filter_map(|fit| fit.first());
                let names: Vec<&str> = models.clone().map(|model| model.name).collect();
                let choices: Vec<String> = models
                    .map(|model| format!("`--model {model}`: {}", model.about))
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
    pub(crate) fn is_ambiguous(&self) -> bool {
        self.fits(false).len() > 1
    }

    /// The workloads that the operations fit. Those in one inner list differ too little to ask the user.
    fn fits(&self, is_one_object: bool) -> Vec<Vec<&'static Workload>> {
        let within = |model: &Workload| self.names.keys().all(|name| model.has(name));
        let named = |fit: Fit| Vec::from_iter(fit.iter().flat_map(|name| find(name)));
        if self.has_step(&["send", "poll"]) {
            return vec![named(&["kafka"])];
        }
        if let Some(fit) = named(&["lock", "log"])
            .into_iter()
            .find(|it| self.has(Feature::Position) && within(it))
        {
            return vec![vec![fit]];
        }
        if self.has_steps_only() {
            return self.transactions().into_iter().map(named).collect();
        }
        if within(&set::SET) {
            return self.sets_and_counters().into_iter().map(named).collect();
        }
        let has_keys = self.has(Feature::Key) || self.has_pairs() || is_one_object;
        let is_store = ["get", "put", "append", "delete"]
            .iter()
            .any(|name| self.names.contains_key(name));
        let first = match is_store && has_keys {
            true => named(&["kv", "cas-register"]),
            false => named(&["register", "cas-register"]),
        };
        // A `txn` without steps fits none.
        let others = ALL.iter().filter(|_| !self.names.contains_key("txn"));
        let mut fits = [first].into_iter().chain(others.map(|it| vec![*it]));
        Vec::from_iter(fits.find(|fit| within(fit[0])))
    }

    fn transactions(&self) -> Option<Fit> {
        let is_list = self.has_step(&["append"])
            || self.has(Feature::ListRead) && !self.has_step(&["w", "write"]);
        Some(match () {
            () if is_list && self.has_step(&["w", "write"]) => return None,
            () if is_list => &["list-append"],
            () if self.has_step(&["read", "write"]) || self.has(Feature::RepeatedWrite) => {
                &["multi-register", "rw-register"]
            }
            () if !self.has(Feature::NoLongFork) => &["long-fork", "rw-register"],
            () => &["rw-register", "multi-register", "list-append", "long-fork"],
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
                vec![&["g-set", "set-full", "broadcast", "set"]]
            }
            (true, false, false) => vec![&["set"], &["set-full", "g-set"]],
            (false, true, false) if self.has(Feature::NegativeAdd) => vec![&["pn-counter"]],
            (false, true, false) if is_final => vec![&["g-counter", "pn-counter"]],
            (false, true, false) if has_adds => vec![&["counter", "g-counter", "pn-counter"]],
            (false, true, false) => vec![
                &["register", "cas-register"],
                &["counter", "g-counter", "pn-counter"],
            ],
            (false, false, true) if !has_adds => vec![&["bank", "register", "cas-register"]],
            // No read has returned anything.
            (false, false, false) if self.has(Feature::RepeatedAdd) => vec![&[
                "counter",
                "g-counter",
                "pn-counter",
                "set-full",
                "g-set",
                "set",
            ]],
            (false, false, false) if has_adds => vec![&[
                "set-full",
                "g-set",
                "set",
                "counter",
                "g-counter",
                "pn-counter",
            ]],
            (false, false, false) => vec![&[
                "register",
                "cas-register",
                "set-full",
                "g-set",
                "broadcast",
                "counter",
                "g-counter",
                "pn-counter",
                "bank",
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
