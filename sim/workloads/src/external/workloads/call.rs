//! An operation as an adapter gets it, and the errors for values of the wrong form.

use netsplit_format::source::{ScenarioError, Source};

use crate::external::infer::key_and_value;
use crate::external::model::unknown_operation;
use crate::external::read::edn::{Form, FormKind, bare};
use crate::external::read::events;
use crate::external::read::history::Operation;
use crate::external::{HistoryModel, render};

/// An operation whose values are without their independent key.
pub(super) struct Call<'c, 'a> {
    source: &'a Source,
    pub(super) model: HistoryModel,
    /// Its index in the order of invocation.
    pub(super) index: usize,
    /// The number of its process, if the file names one.
    pub(super) process: Option<u32>,
    pub(super) operation: &'c Operation<'a>,
    pub(super) key: Option<&'c Form<'a>>,
    pub(super) input: &'c Form<'a>,
    /// The value of its response, if it was done.
    pub(super) output: Option<&'c Form<'a>>,
}

impl<'c, 'a> Call<'c, 'a> {
    /// `has_pairs` tells that the value of each invocation is a pair of a key and a value.
    pub(super) fn new(
        source: &'a Source,
        model: HistoryModel,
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
            let is_set = matches!(
                model,
                HistoryModel::SetFull | HistoryModel::Broadcast | HistoryModel::GSet
            );
            let is_collection = is_set && operation.f == "read" || operation.f == "drain";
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
    pub(super) fn f(&self) -> &'a str {
        self.operation.f
    }

    /// The value that is added or sent. Some clients name it only in the response.
    pub(super) fn argument(&self) -> &'c Form<'a> {
        self.output
            .filter(|_| self.input.is_nil())
            .unwrap_or(self.input)
    }

    /// A part of the invocation or of the completion that only few events have.
    pub(super) fn part(&self, name: &str) -> Option<Form<'a>> {
        let mut stamps = self.operation.stamps.iter();
        stamps.find_map(|stamp| events::part(self.source, stamp.bytes(), name))
    }

    /// The value of the event that ends the operation, whatever its outcome.
    pub(super) fn last_value(&self) -> Option<Form<'a>> {
        events::key_and_value(self.source, self.operation.stamps[1].bytes()).1
    }

    /// The error for an operation that the model does not have.
    pub(super) fn unknown(&self) -> ScenarioError {
        unknown_operation(self.source, self.model, self.operation)
    }

    /// The error for a value that is not `expected`, which is such as `example`.
    pub(super) fn refuse(&self, form: &Form<'_>, expected: &str, example: &str) -> ScenarioError {
        let (found, model) = (render::short(&form.to_string()), self.model);
        let message = format!("the model `{model}` expects {expected}, and this is {found}");
        ScenarioError::new(self.source, Some(form.at.clone()), message)
            .help(format!("as in {example}"))
    }

    /// A whole number, which may be written as `3.0` or `3M`.
    pub(super) fn integer(&self, form: &Form<'_>) -> Result<i64, ScenarioError> {
        let number = match form.kind {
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
    pub(super) fn elements<'f>(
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

    /// The steps of a transaction.
    pub(super) fn steps<'f>(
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
    pub(super) fn step<'f>(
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
    pub(super) fn last_steps(&self, example: &str) -> Result<&'c [Form<'a>], ScenarioError> {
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
