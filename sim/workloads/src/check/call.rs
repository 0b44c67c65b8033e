//! An operation as a workload gets it, and the errors for values of the wrong form.

use std::ops::Range;

use netsplit_checkers::Outcome;
use netsplit_format::source::{ScenarioError, Source};
use netsplit_histories::{self as histories, EVENT_HELP, Form, FormKind, Operation, bare, short};

use super::Words;
use super::infer::key_and_value;
use crate::{ALL, Workload};

/// An operation whose values are without their independent key.
pub(crate) struct Call<'c, 'a> {
    pub(crate) source: &'a Source,
    pub(crate) model: &'static Workload,
    /// Its index in the order of invocation.
    pub(crate) index: usize,
    /// The number of its process, if the file names one.
    pub(crate) process: Option<u32>,
    pub(crate) operation: &'c Operation<'a>,
    pub(crate) key: Option<&'c Form<'a>>,
    pub(crate) input: &'c Form<'a>,
    /// The value of its response, if it was done.
    pub(crate) output: Option<&'c Form<'a>>,
}

impl<'c, 'a> Call<'c, 'a> {
    /// `has_pairs` tells that the value of each invocation is a pair of a key and a value.
    pub(crate) fn new(
        source: &'a Source,
        model: &'static Workload,
        index: usize,
        process: u32,
        operation: &'c Operation<'a>,
        has_pairs: bool,
    ) -> Result<Call<'c, 'a>, ScenarioError> {
        let mut call = Call {
            source,
            model,
            index,
            process: (!operation.process.is_empty()).then_some(process),
            operation,
            key: operation.key.as_deref(),
            input: &operation.input,
            output: operation.output(),
        };
        if !has_pairs {
            return Ok(call);
        }
        let Some((key, input)) = key_and_value(call.input) else {
            return Err(call.refuse(
                call.input,
                "a pair of a key and a value, as other operations have",
                "[3 nil]",
            ));
        };
        (call.key, call.input) = (Some(key), input);
        // Some clients answer without the key, and a set of two elements is a pair too.
        if let Some((returned, output)) = call.output.and_then(key_and_value) {
            let is_collection =
                (model.operation(operation.f)).is_some_and(|it| it.returns_elements);
            if is_collection
                && !matches!(
                    output.kind,
                    FormKind::List(_) | FormKind::Set(_) | FormKind::Nil
                )
            {
                return Ok(call);
            }
            if returned.to_string() != key.to_string() {
                let message =
                    format!("this response is for key {returned}, and its invocation for {key}");
                return Err(ScenarioError::new(
                    source,
                    Some(returned.at.clone()),
                    message,
                ));
            }
            call.output = Some(output);
        }
        Ok(call)
    }

    /// The name of the operation.
    pub(crate) fn f(&self) -> &'a str {
        self.operation.f
    }

    /// Whether it is marked as one of the last reads.
    pub(crate) fn is_final(&self) -> bool {
        self.operation.is_final
    }

    /// How it has ended. `output` is called if it was done.
    pub(crate) fn outcome<O>(&self, output: impl FnOnce() -> O) -> Outcome<O> {
        outcome_of(self.operation, output)
    }

    /// The value that is added or sent. Some clients name it only in the response.
    pub(crate) fn argument(&self) -> &'c Form<'a> {
        self.output
            .filter(|_| self.input.is_nil())
            .unwrap_or(self.input)
    }

    /// A part of the invocation or of the completion that only few events have.
    pub(crate) fn part(&self, name: &str) -> Option<Form<'a>> {
        self.operation.part(self.source, name)
    }

    /// The value of the event that ends the operation in a file, whatever its outcome.
    pub(crate) fn last_value(&self) -> Option<Form<'a>> {
        histories::key_and_value(self.source, self.operation.stamps[1].bytes()).1
    }

    /// The error for an operation that the model does not have.
    pub(crate) fn unknown(&self) -> ScenarioError {
        unknown_operation(self.source, self.model, self.f(), self.operation.at.clone())
    }

    /// The error for a value that is not `expected`, which is such as `example`.
    pub(crate) fn refuse(&self, form: &Form<'_>, expected: &str, example: &str) -> ScenarioError {
        let (found, model) = (short(&form.to_string()), self.model);
        let message = format!("the model `{model}` expects {expected}, and this is {found}");
        ScenarioError::new(self.source, Some(form.at.clone()), message)
            .help(format!("as in {example}"))
    }

    /// A whole number, which may be written as `3.0` or `3M`.
    pub(crate) fn integer(&self, form: &Form<'_>) -> Result<i64, ScenarioError> {
        let number = match form.kind {
            FormKind::Int(number) => Some(number),
            FormKind::Plain(text) => {
                let text = text.strip_suffix('M').unwrap_or(text);
                let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
                whole
                    .parse()
                    .ok()
                    .filter(|_| fraction.bytes().all(|digit| digit == b'0'))
            }
            _ => None,
        };
        number.ok_or_else(|| self.refuse(form, "a whole number of 64 bits", "3"))
    }

    /// The elements of a list or a set; none of `nil`.
    pub(crate) fn elements<'f>(
        &self,
        form: &'f Form<'a>,
        expected: &str,
        example: &str,
    ) -> Result<&'f [Form<'a>], ScenarioError> {
        match &form.kind {
            FormKind::List(elements) | FormKind::Set(elements) => Ok(elements),
            FormKind::Nil => Ok(&[]),
            _ => Err(self.refuse(form, expected, example)),
        }
    }

    /// The numbers of the elements that it has returned, if it was done.
    pub(crate) fn returned_elements(
        &self,
        words: &mut Words,
        expected: &str,
        example: &str,
    ) -> Result<Option<Vec<u64>>, ScenarioError> {
        let elements = self.output.map(|it| self.elements(it, expected, example));
        let numbers = |all: &[Form<'a>]| all.iter().map(|it| words.number(it)).collect();
        Ok(elements.transpose()?.map(numbers))
    }

    /// The entries of a log, each a position and a value.
    pub(crate) fn entries(
        &self,
        list: &Form<'a>,
        words: &mut Words,
        expected: &str,
    ) -> Result<Vec<(i64, u64)>, ScenarioError> {
        let example = "[[1 7] [2 8]]";
        let entry = |pair: &Form<'a>| match pair.pair() {
            Some((position, value)) => Ok((self.integer(position)?, words.number(value))),
            None => Err(self.refuse(pair, expected, example)),
        };
        self.elements(list, expected, example)?
            .iter()
            .map(entry)
            .collect()
    }

    /// The steps of a transaction.
    pub(crate) fn steps<'f>(
        &self,
        form: &'f Form<'a>,
        example: &str,
    ) -> Result<&'f [Form<'a>], ScenarioError> {
        match &form.kind {
            FormKind::List(steps) => Ok(steps),
            FormKind::Nil => Ok(&[]),
            _ if !self.f().is_empty() && !self.model.has(self.f()) => Err(self.unknown()),
            _ => Err(self.refuse(form, "a list of steps", example)),
        }
    }

    /// The name, the key and the value of a step. `read` and `write` become `r` and `w`.
    #[inline]
    pub(crate) fn step<'f>(
        &self,
        step: &'f Form<'a>,
        example: &str,
    ) -> Result<(&'a str, &'f Form<'a>, &'f Form<'a>), ScenarioError> {
        if let [name, key, value] = step.elements()
            && let Some(name) = name.name()
        {
            let name = match bare(name) {
                "read" => "r",
                "write" => "w",
                name => name,
            };
            return Ok((name, key, value));
        }
        Err(self.refuse(step, "a step with a name, a key and a value", example))
    }

    /// The steps that were done, or else those that were asked for. A response without steps says that the writes were done, but not what
    /// was read.
    pub(crate) fn last_steps(&self, example: &str) -> Result<&'c [Form<'a>], ScenarioError> {
        let Some(output) = self.output.filter(|output| output.is_nil()) else {
            return self.steps(self.output.unwrap_or(self.input), example);
        };
        let steps = self.steps(self.input, example)?;
        for step in steps {
            if self.step(step, example)?.0 == "r" {
                return Err(self.refuse(output, "the steps again, with what they read", example));
            }
        }
        Ok(steps)
    }
}

/// How an operation has ended. `output` is called if it was done.
pub(crate) fn outcome_of<O>(operation: &Operation<'_>, output: impl FnOnce() -> O) -> Outcome<O> {
    match operation.end {
        histories::Outcome::Done(_) => Outcome::Ok(output()),
        histories::Outcome::Failed => Outcome::Failed,
        histories::Outcome::Unknown => Outcome::Unknown,
    }
}

/// The error for an operation that a model does not have.
pub(crate) fn unknown_operation(
    source: &Source,
    model: &Workload,
    f: &str,
    at: Range<usize>,
) -> ScenarioError {
    if f.is_empty() {
        return ScenarioError::new(source, Some(at), "this event has no `f`").help(EVENT_HELP);
    }
    let what = format!("known operation of the model `{model}`");
    let known = model.operations.iter().map(|it| it.name);
    let error = ScenarioError::unknown(source, Some(at), &what, f, known);
    match ALL.iter().find(|other| other.has(f)) {
        Some(other) => error.label(format!("an operation of `--model {other}`")),
        None => error,
    }
}
