//! Pairs of events: each invocation with the next event of its process.
//!
//! A process that crashed leaves its operation open for ever, whether it goes on under a new number, as in Jepsen, or not.

use std::ops::Range;

use netsplit::SortedMap;
use netsplit_format::source::{ScenarioError, Source, nearest};

use super::events::{EVENT_HELP, Event, MISMATCH, part};
use super::form::{Form, FormKind, bare};
use super::history::{Operation, Outcome, Stamp};
use super::vocabulary::Vocabulary;

/// Operations that write their value.
pub(crate) const WRITES: [&str; 4] = ["write", "put", "add", "append"];

/// Operations whose invocation has a value.
const WITH_INPUT: [&str; 5] = ["write", "put", "append", "cas", "add"];

/// Operations whose response has a value.
const WITH_OUTPUT: [&str; 3] = ["read", "get", "generate"];

/// Help for a response that does not belong to its invocation.
pub(crate) const MISMATCH_HELP: &str = "a response ends the last invocation of its process; is an event missing, or do two clients share a process?";

/// Operations of which events are read one after another.
pub(crate) struct Pairing<'a> {
    source: &'a Source,
    /// Unit of the places in error messages.
    unit: &'static str,
    names: Vocabulary,
    /// The place of each event so far, by its position.
    pub(crate) places: Vec<u32>,
    /// In the order of their invocation, unless slots were released.
    slots: Vec<Operation<'a>>,
    /// The index among all operations of the one in each slot.
    indices: Vec<usize>,
    /// Slots that can be used again.
    released: Vec<usize>,
    /// The number of operations so far.
    count: usize,
    /// The slot of the open operation of each process.
    open: SortedMap<&'a str, usize>,
    /// The invocations that lack a value, by their slot.
    without: SortedMap<usize, Event<'a>>,
    has_invocations: bool,
    /// The process and the position of the first `ok` or `fail` of a history that has no invocations so far.
    first_completion: Option<(&'a str, Range<usize>)>,
    /// Events of the type `info` before all others. They are operations only in a history without invocations.
    early: Vec<Event<'a>>,
    /// Slots of the operations that have ended, since [`release`](Self::release) was last called.
    ended: Vec<usize>,
}

impl<'a> Pairing<'a> {
    pub(crate) fn new(source: &'a Source, unit: &'static str, names: Vocabulary) -> Pairing<'a> {
        Pairing {
            source,
            unit,
            names,
            places: Vec::new(),
            slots: Vec::new(),
            indices: Vec::new(),
            released: Vec::new(),
            count: 0,
            open: SortedMap::new(),
            without: SortedMap::new(),
            has_invocations: false,
            first_completion: None,
            early: Vec::new(),
            ended: Vec::new(),
        }
    }

    /// False if the history has completions only.
    pub(crate) fn has_invocations(&self) -> bool {
        self.first_completion.is_none()
    }

    /// Adds the next event.
    pub(crate) fn add(&mut self, event: Event<'a>) -> Result<(), ScenarioError> {
        if event.kind == "invoke" {
            if let Some((process, at)) = self.first_completion.take() {
                return Err(self.without_invocation(process, at));
            }
            self.has_invocations = true;
            return self.invoke(event);
        }
        if self.has_invocations {
            return self.complete(event);
        }
        if self.first_completion.is_none() {
            if event.kind == "info" {
                self.places.push(event.number);
                self.early.push(event);
                return Ok(());
            }
            self.first_completion = Some((event.process, event.at.clone()));
            self.places.clear();
            for early in std::mem::take(&mut self.early) {
                self.invoke_and_complete(early)?;
            }
        }
        self.invoke_and_complete(event)
    }

    fn invoke_and_complete(&mut self, event: Event<'a>) -> Result<(), ScenarioError> {
        self.invoke(event.clone())?;
        self.complete(event)
    }

    fn invoke(&mut self, mut event: Event<'a>) -> Result<(), ScenarioError> {
        let position = self.places.len() as u64;
        self.places.push(event.number);
        let (process, slot) = (
            event.process,
            self.released.pop().unwrap_or(self.slots.len()),
        );
        if let Some(before) = self.open.insert(process, slot) {
            let (unit, place) = (self.unit, self.places[self.slots[before].invoked as usize]);
            let refuse = |message: String, help: &str| {
                Err(ScenarioError::new(self.source, Some(event.at), message).help(help))
            };
            return match process {
                "" => refuse(
                    format!(
                        "this event has no `process`, and the invocation in {unit} {place} has not ended"
                    ),
                    "operations that overlap need a process, which tells what each response belongs to",
                ),
                _ => refuse(
                    format!(
                        "process {process} invokes again, but its invocation in {unit} {place} has not ended"
                    ),
                    "a process does one thing at a time; an operation of unknown outcome ends with :info",
                ),
            };
        }
        let has_value = event.value.is_some();
        let operation = invocation(self.source, self.names, &mut event, position)?;
        if !has_value && WITH_INPUT.contains(&operation.f) {
            self.without.insert(slot, event);
        }
        if slot == self.slots.len() {
            self.slots.push(operation);
            self.indices.push(self.count);
        } else {
            (self.slots[slot], self.indices[slot]) = (operation, self.count);
        }
        self.count += 1;
        Ok(())
    }

    fn complete(&mut self, event: Event<'a>) -> Result<(), ScenarioError> {
        let position = self.places.len() as u64;
        self.places.push(event.number);
        let Some(slot) = self.open.remove(event.process) else {
            // A client may log information without an invocation.
            return match event.kind {
                "info" => Ok(()),
                _ => Err(self.without_invocation(event.process, event.at)),
            };
        };
        let invocation = self.without.remove(&slot);
        let operation = &mut self.slots[slot];
        if event.kind == "ok"
            && let Some(difference) = mismatch(self.names, operation, &event)
        {
            let (unit, place) = (self.unit, self.places[operation.invoked as usize]);
            let message = format!(
                "this response has another {difference} than its invocation in {unit} {place}"
            );
            return Err(
                ScenarioError::new(self.source, Some(event.at), message).help(MISMATCH_HELP)
            );
        }
        if let Some(invocation) = end(
            self.source,
            self.names,
            operation,
            event,
            invocation,
            position,
        )? {
            self.without.insert(slot, invocation);
        }
        self.ended.push(slot);
        Ok(())
    }

    fn without_invocation(&self, process: &str, at: Range<usize>) -> ScenarioError {
        let message = match process {
            "" => "this response has no `process`, and no open invocation".to_owned(),
            _ => format!("process {process} has a response, but no open invocation"),
        };
        ScenarioError::new(self.source, Some(at), message)
            .help("an :ok or :fail follows an :invoke of the same process")
    }

    /// Hands over the operations that have ended, each with its index, and forgets them. `is_last` adds those that are still open.
    pub(crate) fn release(
        &mut self,
        is_last: bool,
        mut take: impl FnMut(usize, &Operation<'a>) -> Result<(), ScenarioError>,
    ) -> Result<(), ScenarioError> {
        if is_last {
            self.ended.extend(std::mem::take(&mut self.open).values());
        }
        for slot in self.ended.drain(..) {
            if let Some(event) = self.without.get(&slot) {
                return Err(without_value(
                    self.source,
                    self.slots[slot].f,
                    "invocation",
                    event,
                ));
            }
            take(self.indices[slot], &self.slots[slot])?;
            self.released.push(slot);
        }
        Ok(())
    }

    /// The operations in the order of their invocation, if none was released, and the places of their events.
    pub(crate) fn finish(self) -> Result<(Vec<Operation<'a>>, Vec<u32>), ScenarioError> {
        match self.without.iter().next() {
            Some((&slot, event)) => Err(without_value(
                self.source,
                self.slots[slot].f,
                "invocation",
                event,
            )),
            None => Ok((self.slots, self.places)),
        }
    }
}

/// Field in which a response contradicts its invocation.
fn mismatch(
    names: Vocabulary,
    operation: &Operation<'_>,
    response: &Event<'_>,
) -> Option<&'static str> {
    if response
        .f
        .name()
        .is_some_and(|f| f != operation.f && !f.is_empty() && names.spelling(f) != operation.f)
    {
        return Some("`f`");
    }
    // A pair may hold the key: see `reader::find_keys`.
    let has_no_key = operation.key.is_none() && operation.input.elements().is_empty();
    if has_no_key && response.key.as_ref().is_some_and(|key| !key.is_nil()) {
        return Some("key");
    }
    let (invoked, returned) = operation.key.as_deref().zip(response.key.as_ref())?;
    names_another(invoked, returned).then_some("key")
}

/// Whether a response names a key or a value, and not that of its invocation.
pub fn names_another(invoked: &Form<'_>, returned: &Form<'_>) -> bool {
    // Equal collections differ in the places of their elements.
    returned.kind != FormKind::Nil
        && invoked.kind != returned.kind
        && invoked.to_string() != returned.to_string()
}

/// Whether the response to a write has the value that its invocation lacks.
///
/// An `info` may hold an error in place of the value, so it counts only with a number, a boolean, a character, or a pair of the
/// same key.
fn supplies_value(input: &Form<'_>, kind: &str, value: &Form<'_>) -> bool {
    let is_literal = |form: &Form<'_>| match form.kind {
        FormKind::Plain("true" | "false") => true,
        FormKind::Plain(text) => text
            .trim_start_matches(['-', '+'])
            .starts_with(|c: char| c.is_ascii_digit() || c == '\\'),
        _ => false,
    };
    match (kind, input.pair(), value.pair()) {
        ("ok", ..) => input.is_nil(),
        ("info", Some((key, input)), Some((returned, value))) => {
            let is_same_key = !returned.is_nil() && !names_another(key, returned);
            input.is_nil() && is_same_key && !matches!(value.kind, FormKind::Keyword(_))
        }
        ("info", ..) => input.is_nil() && is_literal(value),
        _ => false,
    }
}

/// Ends an operation with its response. Returns its `invocation`, which lacked the value, if the response does not have it either.
fn end<'a>(
    source: &Source,
    names: Vocabulary,
    operation: &mut Operation<'a>,
    response: Event<'a>,
    invocation: Option<Event<'a>>,
    place: u64,
) -> Result<Option<Event<'a>>, ScenarioError> {
    let is_ok = response.kind == "ok";
    if is_ok && response.value.is_none() && WITH_OUTPUT.contains(&operation.f) {
        return Err(without_value(source, operation.f, "response", &response));
    }
    let mut invocation = invocation;
    if let Some(value) = &response.value
        && WRITES.contains(&operation.f)
        && supplies_value(&operation.input, response.kind, value)
        && mismatch(names, operation, &response).is_none()
    {
        // Some clients name the written value only when they return.
        operation.input = value.clone();
        invocation = None;
    }
    if is_ok && let Some(invocation) = &invocation {
        return Err(without_value(source, operation.f, "invocation", invocation));
    }
    operation.is_final |= response.is_final;
    operation.is_mismatch = operation.f == "cas" && response.kind == "fail" && {
        let error = part(source, response.at.clone(), "error");
        // Maelstrom has a text behind the name.
        let name = (error.as_ref()).and_then(|it| it.elements().first().unwrap_or(it).name());
        name.is_some_and(|it| bare(it) == MISMATCH)
    };
    operation.stamps[1] = response.stamp();
    let value = response.value.unwrap_or_else(|| Form::nil(response.at));
    (operation.end, operation.returned) = match response.kind {
        "ok" => (Outcome::Done(value), place),
        "fail" => (Outcome::Failed, place),
        _ => (Outcome::Unknown, u64::MAX),
    };
    Ok(invocation)
}

fn invocation<'a>(
    source: &'a Source,
    names: Vocabulary,
    event: &mut Event<'a>,
    place: u64,
) -> Result<Operation<'a>, ScenarioError> {
    let Some(f) = event.f.name() else {
        let message = format!("{} is no name of an operation", event.f);
        return Err(ScenarioError::new(source, Some(event.f.at.clone()), message).help(EVENT_HELP));
    };
    Ok(Operation {
        process: event.process,
        f: names.spelling(f),
        at: event.f.at.clone(),
        key: event.key.clone().map(Box::new),
        input: event
            .value
            .take()
            .unwrap_or_else(|| Form::nil(event.at.clone())),
        end: Outcome::Unknown,
        invoked: place,
        returned: u64::MAX,
        stamps: [event.stamp(), Stamp::NONE],
        is_final: event.is_final,
        in_run: None,
        is_mismatch: false,
    })
}

/// The error for an event that lacks its value.
fn without_value(source: &Source, f: &str, what: &str, event: &Event<'_>) -> ScenarioError {
    let message = format!("this {what} of a `{f}` has no `value`");
    let problem = ScenarioError::new(source, Some(event.at.clone()), message);
    let problem = match nearest("value", &event.unread) {
        Some(name) => problem.label(format!("is it `{name}`? Rename that to `value`")),
        None => problem,
    };
    problem.help("an empty value is written as well: :value nil, or \"value\": null")
}
