//! Checks that need all operations of a history in memory, since their counterexamples show the values.

use std::fmt::Write;

use netsplit::plural::counted;
use netsplit_checkers::text_register::Values;
use netsplit_checkers::{self as checkers, Anomaly, Findings, Names};
use netsplit_format::source::{ScenarioError, Source};
use netsplit_histories::{Operation, RecordedHistory, find_keys, is_lines, names_another, short};

use super::table::Table;
use super::words::key_name;
use super::{
    Call, Check, CheckReport, Checked, Conversion, Converted, Words, render, unknown_operation,
};
use crate::Workload;

/// The number of anomalies that the evidence shows in full.
const MAX_SHOWN: usize = 3;

/// A history whose operations are in memory, and have their keys.
pub(crate) struct Whole<'w, 'a> {
    pub(crate) source: &'a Source,
    pub(crate) model: &'static Workload,
    pub(crate) recorded: &'w RecordedHistory<'a>,
    /// Each key with the indices of its operations, in the order of the file. The key is empty if the history has none.
    pub(crate) keys: Vec<(String, Vec<usize>)>,
    /// The text of the anomalies, with their diagrams.
    pub(crate) evidence: String,
    pub(crate) notes: Vec<String>,
    is_run: bool,
}

impl Check<'_, '_> {
    /// Reads the whole history for a checker. `guarantee` says what holds if that finds nothing.
    pub(crate) fn whole(
        &mut self,
        guarantee: &str,
        check: impl FnOnce(&mut Whole<'_, '_>) -> Result<Findings, ScenarioError>,
    ) -> Checked {
        let (source, model, names) = (self.source, self.workload, self.history.names);
        let recorded = self.history.in_memory()?;
        let processes = recorded.operations.iter().map(|it| it.process);
        refuse_skipped_clients(source, model, recorded, processes)?;
        if self.run.is_none() {
            find_keys(source, recorded)?;
        }
        let mut whole = Whole {
            source,
            model,
            recorded,
            keys: by_key(&recorded.operations),
            evidence: String::new(),
            notes: recorded.notes.clone(),
            is_run: self.run.is_some(),
        };
        let mut findings = check(&mut whole)?;
        let mut notes = whole.notes;
        if findings.is_violated() && !source.text.ends_with('\n') && is_lines(source, names) {
            notes.push("the last line has no line break, so its value may be cut off".into());
        }
        if findings.is_violated() && only_reads_lack_keys(&recorded.operations) {
            notes.push("pairs count as values of one register; for independent keys, invoke reads with [key nil]".into());
        }
        if findings.is_valid().is_none() {
            // What the file leaves unchecked may be the cause.
            notes.extend((recorded.unchecked.iter()).map(|it| format!("not checked: {it}")));
        }
        findings.unchecked.clone_from(&recorded.unchecked);
        let mut operations = recorded.operations.iter();
        notes.extend(operations.find_map(|operation| other_value_note(recorded, operation)));
        let table = Table::of(recorded);
        Ok(CheckReport {
            evidence: whole.evidence,
            summary: table.summary(source, model, whole.keys.len()),
            notes,
            guarantee: guarantee.to_owned(),
            model,
            is_inferred: false,
            unused_flags: Vec::new(),
            findings,
            table,
            places: (recorded.unit, recorded.places.clone()),
        })
    }
}

impl Whole<'_, '_> {
    /// As in ` on the key "k"`; empty if the history has no keys.
    pub(crate) fn on_key(&self, key: &str) -> String {
        match key {
            "" => String::new(),
            key => format!(" on the key {}", key_name(key, self.is_run)),
        }
    }

    /// Makes findings unknown if they hold and have judged nothing. `lack` says what the history would need.
    pub(crate) fn or_unknown(
        &self,
        findings: Findings,
        lack: impl FnOnce(Findings) -> Findings,
    ) -> Findings {
        let mut operations = self.recorded.operations.iter();
        match findings.holds() {
            true if operations.any(|it| it.output().is_some()) => lack(findings),
            true => findings.or_unknown("no operation completed"),
            false => findings,
        }
    }

    /// Calls a checker for each key that lists every anomaly by itself. Those that end first in the file come first.
    pub(crate) fn each_key<I, O: Default>(
        &mut self,
        convert: impl Fn(&Call<'_, '_>, &mut Words) -> Conversion<I, O>,
        mut check: impl FnMut(&[checkers::Operation<I, O>], &dyn Names) -> Findings,
    ) -> Result<Findings, ScenarioError> {
        let (operations, mut all) = (&self.recorded.operations, Findings::default());
        let mut anomalies = Vec::new();
        for (key, indices) in &self.keys {
            let (mut converted, mut words) = (Converted::default(), Words::default());
            for &index in indices {
                let call = Call::new(self.source, self.model, index, 0, &operations[index], false)?;
                let (input, output) = convert(&call, &mut words)?;
                converted.push(&call, input, call.outcome(|| output.unwrap_or_default()));
            }
            let findings = converted.check(&OnKey(&words, self.on_key(key)), &mut check);
            all.judged += findings.judged;
            anomalies.extend(findings.anomalies);
        }
        let end = |it: &Anomaly| {
            it.operations
                .iter()
                .map(|at| operations[*at].returned)
                .max()
        };
        anomalies.sort_by_cached_key(end);
        for it in &anomalies {
            all.report(it.name, || {
                (it.evidence.text.clone(), it.operations.clone())
            });
        }
        let diagram = |it: &Anomaly| render::diagram(self.recorded, &it.operations);
        let shown = anomalies.iter().take(MAX_SHOWN);
        let mut shown =
            Vec::from_iter(shown.map(|it| format!("{}:\n\n{}", it.evidence, diagram(it))));
        if anomalies.len() > MAX_SHOWN {
            let more = counted(anomalies.len() - MAX_SHOWN, "more anomaly");
            shown.push(format!("and {more}\n"));
        }
        self.evidence = shown.join("\n");
        Ok(all)
    }
}

/// Names that say of each value which key it is on.
struct OnKey<'w>(&'w Words, String);

impl Names for OnKey<'_> {
    fn key(&self, key: u64) -> String {
        self.0.text(key)
    }

    fn value(&self, value: u64) -> String {
        self.0.text(value) + &self.1
    }

    fn operation(&self, index: usize) -> String {
        format!("operation {}", index + 1)
    }
}

/// Refuses a skipped operation of a process that has known ones too: that process is a client, and may have changed a value.
pub(crate) fn refuse_skipped_clients<'p>(
    source: &Source,
    model: &Workload,
    recorded: &RecordedHistory<'p>,
    mut processes: impl Iterator<Item = &'p str>,
) -> Result<(), ScenarioError> {
    if !recorded.skipped.is_empty()
        && let Some(f) = processes.find_map(|process| recorded.skipped.get(&process))
    {
        let name = f.name().unwrap_or(&source.text[f.at.clone()]);
        return Err(unknown_operation(source, model, name, f.at.clone()));
    }
    Ok(())
}

/// The note for a successful write whose response names another value than its invocation.
fn other_value_note(recorded: &RecordedHistory<'_>, write: &Operation<'_>) -> Option<String> {
    let output = write.output()?;
    if !matches!(write.f, "write" | "put") || !names_another(&write.input, output) {
        return None;
    }
    let (unit, place) = (recorded.unit, recorded.places.get(write.returned as usize)?);
    let (input, output) = (write.input.to_string(), output.to_string());
    let (input, output) = (short(&input), short(&output));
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

/// The indices of the operations by key, in the order of the file.
fn by_key(operations: &[Operation<'_>]) -> Vec<(String, Vec<usize>)> {
    let mut slots = Values::default();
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
