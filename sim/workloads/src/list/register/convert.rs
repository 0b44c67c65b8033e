//! Recorded operations as those of a register. Every value in the file gets a number, so `nil` is a value like any other.

use netsplit::{SortedMap, SortedSet};
use netsplit_checkers::linearizable::are_alone;
use netsplit_checkers::text_register::{Effect, Register, RegisterOp, Values};
use netsplit_format::source::{ScenarioError, Source};
use netsplit_histories::{Form, FormKind, Operation, Outcome};

use super::notation::Notation;
use crate::Workload;
use crate::check::unknown_operation;

/// Converts the operations at these positions, all on one key, which held `initial` before them.
pub(crate) fn register(
    source: &Source,
    model: &Workload,
    operations: &[Operation<'_>],
    positions: &[usize],
    initial: Option<&str>,
    is_prefix: bool,
) -> Result<Register, ScenarioError> {
    let (mut values, mut written) = (Values::default(), SortedMap::new());
    let mut ops = Vec::with_capacity(positions.len());
    let mut pieces = Vec::new();
    let of_key = positions.iter().map(|at| &operations[*at]);
    let notation = Notation::of(*model == super::KV, of_key);
    let judged = judged_mismatches(operations, positions, is_prefix);
    for &position in positions {
        let operation = &operations[position];
        if !model.has(operation.f) {
            return Err(unknown_operation(
                source,
                model,
                operation.f,
                operation.at.clone(),
            ));
        }
        let effect = effect(source, &notation, operation, &mut values)?;
        if let Some(Effect::Write(new) | Effect::CompareAndSet(_, new)) = effect {
            written.entry(new).or_insert(operation.invoked);
        }
        if let Some(Effect::Append(piece)) = effect {
            pieces.push(piece);
        }
        let effect = match effect {
            Some(Effect::CompareAndSet(old, _)) if judged.contains(&position) => {
                // The key may have held some value that nobody saw, and a store need not be able to create one by a `cas`.
                let is_absent = matches!(values.text(old), "" | "nil");
                (!is_absent).then_some(Effect::Mismatch(old))
            }
            _ => effect.filter(|_| operation.end != Outcome::Failed),
        };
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
    Ok(Register::new(ops, values, start, written))
}

/// The mismatches among the operations on a key that no conflict excuses: no other attempt to write overlaps them. In a prefix, one of
/// unknown outcome may still be open.
fn judged_mismatches(
    operations: &[Operation<'_>],
    positions: &[usize],
    is_prefix: bool,
) -> SortedSet<usize> {
    let all = || positions.iter().map(|at| (*at, &operations[*at]));
    if !all().any(|it| it.1.is_mismatch) || all().any(|it| it.1.f == "append") {
        return SortedSet::new();
    }
    let attempts = || all().filter(|it| !matches!(it.1.f, "read" | "get"));
    let span = |(_, it): (usize, &Operation<'_>)| match it.returned {
        u64::MAX if !is_prefix => (it.invoked, it.invoked),
        returned => (it.invoked, returned),
    };
    let are_alone = are_alone(&Vec::from_iter(attempts().map(span)));
    let judged = attempts()
        .zip(are_alone)
        .filter(|it| it.0.1.is_mismatch && it.1);
    judged.map(|it| it.0.0).collect()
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
