//! Registers and key-value stores: recorded operations as calls for the linearizability checker.
//!
//! Each key is a register. Every value in the file gets a number, and the checker receives writes of these numbers. One
//! more write, before all others, sets the initial value. So `nil` is a value like any other that can be written and
//! compared, and a register can be checked from any initial value.

use netsplit::kv::{Key, KvCall, Request, Response, Revision, Value};
use netsplit::{NodeId, OpId, SortedMap, Time};
use netsplit_checkers::AcknowledgedWrites;
use netsplit_format::source::{ScenarioError, Source};

use super::appends::{self, Interpretation};
use super::notation::Notation;
use super::order;
use super::register_op::{Effect, RegisterOp, Values};
use crate::external::model::{Model, unknown_operation};
use crate::external::read::edn::{Form, FormKind};
use crate::external::read::history::{Operation, Outcome};
use netsplit_checkers::linearizable::{self, Calls};
use netsplit_checkers::{Call, CheckResult};

/// The limit of states for each check while a counterexample is minimized. There are many such checks, and one without
/// a result costs at most one more operation in the counterexample.
pub(crate) const MINIMIZE_BUDGET: u64 = 20_000;

/// The operations on one register.
#[derive(Debug)]
pub(crate) struct Register {
    pub(crate) ops: Vec<RegisterOp>,
    pub(crate) values: Values,
    /// The initial value.
    pub(crate) start: u32,
    /// The values that operations tried to write, each with the first invocation that did.
    pub(crate) written: SortedMap<u32, u64>,
}

impl Register {
    /// Converts the operations at these positions, all on one key, which held `initial` before them.
    pub(crate) fn of(
        source: &Source,
        model: Model,
        operations: &[Operation<'_>],
        positions: &[usize],
        initial: Option<&str>,
    ) -> Result<Register, ScenarioError> {
        let (mut values, mut written) = (Values::default(), SortedMap::new());
        let mut ops = Vec::with_capacity(positions.len());
        let mut pieces = Vec::new();
        let of_key = positions.iter().map(|at| &operations[*at]);
        let notation = Notation::of(model, of_key);
        for &position in positions {
            let operation = &operations[position];
            if !model.has(operation.f) {
                return Err(unknown_operation(source, model, operation));
            }
            let effect = effect(source, &notation, operation, &mut values)?;
            if let Some(Effect::Write(new) | Effect::CompareAndSet(_, new)) = effect {
                written.entry(new).or_insert(operation.invoked);
            }
            if let Some(Effect::Append(piece)) = effect {
                pieces.push(piece);
            }
            let effect = effect.filter(|_| operation.end != Outcome::Failed);
            ops.extend(effect.map(|effect| RegisterOp {
                effect,
                operation: position as u32,
                invoked: operation.invoked,
                returned: operation.returned,
            }));
        }
        let start = match initial {
            Some(given) if given != "nil" => {
                let [plain, quoted] = notation.of_initial(given)?;
                let is_quoted = values.known(&plain).is_none() && values.known(&quoted).is_some();
                values.number(if is_quoted { &quoted } else { &plain })
            }
            _ => values.number(&notation.text(&Form::nil(0..0))),
        };
        if !pieces.is_empty() {
            let is_given =
                |seen| seen == start || written.contains_key(&seen) || pieces.contains(&seen);
            refuse_lists(source, operations, &ops, is_given)?;
        }
        appends::number_states(&ops, &mut values);
        Ok(Register {
            ops,
            values,
            start,
            written,
        })
    }

    /// Checks operations on this register, which held `start` before them; none for a value that no operation observed.
    pub(crate) fn check(&self, ops: &[RegisterOp], start: Option<u32>, budget: u64) -> CheckResult {
        let violated = CheckResult::violated("no order of the operations explains them".into());
        let in_order = || match order::find(ops, &self.values, start, budget) {
            Some(true) => Some(CheckResult::Holds),
            Some(false) => Some(violated.clone()),
            None => None,
        };
        let (mut is_violated, mut is_unknown) = (false, false);
        let interpretations = appends::interpretations(ops, &self.values, start);
        for interpretation in interpretations.iter().flatten() {
            let call = |index| call(ops, start, interpretation, index);
            let calls = Calls::Converted(ops.len() + 1, &call);
            match linearizable::check_calls(calls, budget).is_valid() {
                Some(true) => return CheckResult::Holds,
                Some(false) => is_violated = true,
                None if is_unknown => {}
                None => {
                    // The other search drops more states, and knows all interpretations.
                    if let Some(result) = in_order() {
                        return result;
                    }
                    is_unknown = true;
                }
            }
        }
        if is_violated && !is_unknown && appends::are_distinguishable(ops) {
            return violated;
        }
        // Some append may have left a state that no read returned.
        let result = if is_unknown { None } else { in_order() };
        result.unwrap_or_else(|| {
            CheckResult::Unknown(interpretations.err().unwrap_or_else(|| {
                format!("the search for an order of the operations ended after {budget} states")
            }))
        })
    }

    /// The value that an operation observed, if only failed operations tried to write it.
    pub(crate) fn observed_failed_write(&self, op: &RegisterOp) -> Option<&str> {
        let (Effect::Read(seen) | Effect::CompareAndSet(seen, _)) = op.effect else {
            return None;
        };
        let may_write = |other: &RegisterOp| match other.effect {
            Effect::Write(new) | Effect::CompareAndSet(_, new) => new == seen,
            Effect::Append(_) => true,
            Effect::Read(_) => false,
        };
        let is_observed = op.returned != u64::MAX && seen != self.start;
        (is_observed && self.written.contains_key(&seen) && !self.ops.iter().any(may_write))
            .then(|| self.values.text(seen))
    }

    /// The number of reads and compare-and-sets that have a write to answer for.
    pub(crate) fn judged(&self) -> u64 {
        let done = || self.ops.iter().filter(|op| op.returned != u64::MAX);
        let mut writes = AcknowledgedWrites::default();
        for op in done().filter(|op| !matches!(op.effect, Effect::Read(_))) {
            writes.add(0, op.operation as usize, op.invoked);
        }
        let is_judged = |op: &&RegisterOp| match op.effect {
            Effect::Read(seen) | Effect::CompareAndSet(seen, _) => {
                let is_absent = matches!(self.values.text(seen), "" | "nil");
                let until = if is_absent { op.returned } else { u64::MAX };
                seen != self.start || writes.could_show(0, op.operation as usize, until)
            }
            Effect::Write(_) | Effect::Append(_) => false,
        };
        done().filter(is_judged).count() as u64
    }

    /// The values that the operations can have found if they were there at first.
    pub(crate) fn possible_starts(&self, ops: &[RegisterOp]) -> Vec<u32> {
        // Only operations invoked before the first return can have observed the initial value.
        let returned = ops.iter().map(|op| op.returned).min().unwrap_or(u64::MAX);
        let mut starts = Vec::new();
        for op in ops.iter().filter(|op| op.invoked < returned) {
            match op.effect {
                Effect::Read(seen) | Effect::CompareAndSet(seen, _) => starts.push(seen),
                Effect::Append(piece) => {
                    starts.extend(appends::possible_states_before(piece, ops, &self.values));
                }
                Effect::Write(_) => {}
            }
        }
        starts.sort_unstable();
        starts.dedup();
        starts
    }

    /// Returns true if the operations certainly have no order, for any initial value.
    pub(crate) fn is_impossible(&self, ops: &[RegisterOp]) -> bool {
        let starts = self.possible_starts(ops).into_iter().map(Some);
        let is_impossible = |start| {
            let result = self.check(ops, start, MINIMIZE_BUDGET);
            matches!(result, CheckResult::Violated(_))
        };
        [None].into_iter().chain(starts).all(is_impossible)
    }
}

/// Refuses a read of a list from a key with appends, unless the key was given that list as a whole.
fn refuse_lists(
    source: &Source,
    operations: &[Operation<'_>],
    ops: &[RegisterOp],
    is_given: impl Fn(u32) -> bool,
) -> Result<(), ScenarioError> {
    for op in ops {
        if let Effect::Read(seen) = op.effect
            && let Some(output) = operations[op.operation as usize].output()
            && matches!(output.kind, FormKind::List(_))
            && !is_given(seen)
        {
            let message = "this read returns a list, but `append` joins strings";
            return Err(ScenarioError::new(source, Some(output.at.clone()), message)
                .help(r#"after appends of "a" and "b" a read returns "ab"; no model has lists"#));
        }
    }
    Ok(())
}

/// The call at an index: first one that writes the initial value, then the operations in their order.
fn call(
    ops: &[RegisterOp],
    start: Option<u32>,
    interpretation: &Interpretation,
    index: usize,
) -> Call {
    const KEY: Key = Key(0);
    let value = |name| Value { name, bytes: 0 };
    let known = |number: u32| value(u64::from(number));
    // Values that no operation observed get numbers of their own, above all others.
    let unseen = || value(u64::from(u32::MAX) + 1 + index as u64);
    let written = Response::Written(Revision(0));
    let (request, response, invoked, returned) = match index.checked_sub(1) {
        None => {
            let request = Request::Put(KEY, start.map_or_else(unseen, known));
            (request, Some(written), 0, 1)
        }
        Some(place) => {
            let op = ops[place];
            let compare_and_set = |old, new| Request::Cas(KEY, Some(known(old)), known(new));
            let change = interpretation.get(place).copied().flatten();
            let request = match (op.effect, change) {
                (Effect::Read(_), _) => Request::Get(KEY),
                (Effect::Write(new), _) => Request::Put(KEY, known(new)),
                (Effect::CompareAndSet(old, new), _) | (Effect::Append(_), Some((old, new))) => {
                    compare_and_set(old, new)
                }
                (Effect::Append(_), None) => Request::Put(KEY, unseen()),
            };
            let response = match op.effect {
                Effect::Read(seen) => Response::Found(Some(known(seen)), Revision(0)),
                _ => written,
            };
            let response = (op.returned != u64::MAX).then_some(response);
            (
                request,
                response,
                op.invoked + 2,
                op.returned.saturating_add(2),
            )
        }
    };
    Call {
        client: NodeId::client(1),
        op: OpId(index as u32),
        exchange: KvCall::new(request, response),
        invoked,
        returned,
        invoked_at: Time::ZERO,
        returned_at: None,
    }
}

/// The effect of an operation on its register, if it was done; none if it has none.
fn effect(
    source: &Source,
    notation: &Notation,
    operation: &Operation<'_>,
    values: &mut Values,
) -> Result<Option<Effect>, ScenarioError> {
    let nothing = Form::nil(0..0);
    let mut number = |form: &Form<'_>| values.number(&notation.text(form));
    Ok(Some(match operation.f {
        "read" | "get" => match operation.output() {
            Some(seen) => Effect::Read(number(seen)),
            None => return Ok(None),
        },
        "cas" => match operation.input.pair() {
            Some((old, new)) => Effect::CompareAndSet(number(old), number(new)),
            None => {
                let message = "a cas has two values: the expected one and the new one";
                return Err(
                    ScenarioError::new(source, Some(operation.input.at.clone()), message)
                        .help("as in :value [1 2]"),
                );
            }
        },
        "delete" => Effect::Write(number(&nothing)),
        "append" => match notation.text(&operation.input) {
            piece if piece.is_empty() => return Ok(None),
            piece => Effect::Append(values.number(&piece)),
        },
        _ => Effect::Write(number(&operation.input)),
    }))
}
