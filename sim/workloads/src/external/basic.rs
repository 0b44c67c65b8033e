//! Checks of the models of [`Model`], which need all operations of a history in memory.

use std::fmt::Write;

use netsplit_checkers::Findings;
use netsplit_format::source::{ScenarioError, Source};

use super::model::{Model, unknown_operation_at};
use super::read::events;
use super::read::history::{Operation, RecordedHistory};
use super::read::pairing;
use super::registers::initial;
use super::registers::register_op;
use super::render;
use super::results;
use super::table::Table;
use super::{CheckReport, HistoryModel, InitialValue};
use netsplit_checkers::CheckResult;

/// Checks a history whose operations have their keys.
pub(super) fn check(
    source: &Source,
    model: Model,
    recorded: &RecordedHistory<'_>,
    budget: u64,
    initial: &[InitialValue],
) -> Result<CheckReport, ScenarioError> {
    refuse_missing_keys(source, model, recorded)?;
    let keys = by_key(&recorded.operations);
    let mut notes = recorded.notes.clone();
    let mut findings = Findings::default();
    let result = match model {
        Model::Register | Model::CasRegister | Model::Kv => {
            let initial = initial::by_key(source, initial, &keys)?;
            results::registers(
                source,
                model,
                recorded,
                &keys,
                &initial,
                budget,
                &mut findings,
            )?
        }
        Model::Set | Model::Ids if !initial.is_empty() => {
            let message = format!("the model `{model}` has no initial value");
            return Err(ScenarioError::new(source, None, message));
        }
        Model::Set => results::sets(source, recorded, &keys, &mut notes, &mut findings)?,
        Model::Ids => results::generators(source, recorded, &keys, &mut findings)?,
    };
    let result = match result {
        CheckResult::Holds => {
            let lack = match model {
                _ if recorded.operations.iter().all(|it| it.output().is_none()) => {
                    Some("no operation completed")
                }
                Model::Set => Some("no read began after an add had returned"),
                Model::Ids => Some("fewer than two ids were issued"),
                _ => None,
            };
            findings = match lack {
                Some(lack) => findings.or_unknown(lack),
                None => findings.or_unread(recorded.operations.iter().any(is_done_read)),
            };
            (findings.unknown.clone()).map_or(CheckResult::Holds, CheckResult::Unknown)
        }
        other => other,
    };
    let is_violated = matches!(result, CheckResult::Violated(_));
    if is_violated && !source.text.ends_with('\n') && events::is_lines(source) {
        notes.push("the last line has no line break, so its value may be cut off".into());
    }
    if is_violated && only_reads_lack_keys(&recorded.operations) {
        notes.push("pairs count as values of one register; for independent keys, invoke reads with [key nil]".into());
    }
    if let CheckResult::Unknown(why) = &result {
        findings.anomalies.clear();
        findings.unknown = Some(why.clone());
        // What the file leaves unchecked may be the cause.
        notes.extend((recorded.unchecked.iter()).map(|it| format!("not checked: {it}")));
    }
    findings.unchecked.clone_from(&recorded.unchecked);
    let mut operations = recorded.operations.iter();
    notes.extend(operations.find_map(|operation| other_value_note(recorded, operation)));
    let table = Table::of(recorded);
    Ok(CheckReport {
        result,
        summary: table.summary(source, model.into(), keys.len()),
        notes,
        guarantee: model.guarantee().to_owned(),
        model: model.into(),
        is_inferred: false,
        unused_flags: Vec::new(),
        findings,
        table,
        places: (recorded.unit, recorded.places.clone()),
    })
}

fn refuse_missing_keys(
    source: &Source,
    model: Model,
    recorded: &RecordedHistory<'_>,
) -> Result<(), ScenarioError> {
    if let (Model::Kv, Some(first)) = (model, recorded.operations.first())
        && first.key.is_none()
        && model.has(first.f)
        && !recorded.is_one_object
    {
        let message = format!("this `{}` has no `key`", first.f);
        let mut help = "the model `kv` has keys: write :key \"k\" beside :value, or every value as [key value]".to_owned();
        let mut operations = recorded.operations.iter();
        if operations.all(|operation| Model::CasRegister.has(operation.f)) {
            help.push_str("; for one object, use `--model cas-register`");
        }
        return Err(ScenarioError::new(source, Some(first.at.clone()), message).help(help));
    }
    Ok(())
}

/// Refuses a skipped operation of a process that has known ones too: that process is a client, and may have changed a value.
pub(super) fn refuse_skipped_clients<'p>(
    source: &Source,
    model: HistoryModel,
    recorded: &RecordedHistory<'p>,
    mut processes: impl Iterator<Item = &'p str>,
) -> Result<(), ScenarioError> {
    if !recorded.skipped.is_empty()
        && let Some(f) = processes.find_map(|process| recorded.skipped.get(&process))
    {
        let name = f.name().unwrap_or(&source.text[f.at.clone()]);
        return Err(unknown_operation_at(source, model, name, f.at.clone()));
    }
    Ok(())
}

/// The note for a successful write whose response names another value than its invocation.
fn other_value_note(recorded: &RecordedHistory<'_>, write: &Operation<'_>) -> Option<String> {
    let output = write.output()?;
    if !matches!(write.f, "write" | "put") || !pairing::names_another(&write.input, output) {
        return None;
    }
    let (unit, place) = (recorded.unit, recorded.places.get(write.returned as usize)?);
    let (input, output) = (write.input.to_string(), output.to_string());
    let (input, output) = (render::short(&input), render::short(&output));
    Some(format!(
        "the response in {unit} {place} names {output} for a write of {input}: the value of the invocation counts"
    ))
}

/// Whether a history of a register has no keys, and all its writes have the form `[key value]`.
fn only_reads_lack_keys(operations: &[Operation<'_>]) -> bool {
    let is_write = |it: &&Operation<'_>| matches!(it.f, "write" | "put");
    let mut writes = operations.iter().filter(is_write).peekable();
    writes.peek().is_some() && writes.all(|it| it.key.is_none() && it.input.pair().is_some())
}

/// Whether a read or a compare-and-set has observed a value.
fn is_done_read(operation: &Operation<'_>) -> bool {
    matches!(operation.f, "read" | "get" | "cas") && operation.output().is_some()
}

/// The indices of the operations by key, in the order of the file.
fn by_key(operations: &[Operation<'_>]) -> Vec<(String, Vec<usize>)> {
    let mut slots = register_op::Values::default();
    let mut keys: Vec<(String, Vec<usize>)> = Vec::new();
    let mut key = String::new();
    for (position, operation) in operations.iter().enumerate() {
        key.clear();
        if let Some(form) = &operation.key {
            let _cannot_fail = write!(key, "{form}");
        }
        let slot = slots.number(&key) as usize;
        if slot == keys.len() {
            keys.push((key.clone(), Vec::new()));
        }
        keys[slot].1.push(position);
    }
    keys
}
