//! Checks that convert each operation when it ends, so that the values of the file are never all in memory.
//!
//! Independent keys are checked one by one, and their findings are added up.

use netsplit::Allowed;
use netsplit_checkers::text_register::Values;
use netsplit_checkers::{self as checkers, Figure, Findings, Names, Outcome};
use netsplit_format::source::{ScenarioError, Source};
use netsplit_histories::{Operation, Sink};

use super::infer::Profile;
use super::table::Table;
use super::whole::refuse_skipped_clients;
use super::words::{FileNames, key_name};
use super::{Call, Check, CheckReport, Checked, Conversion, Converted, Words, render};
use crate::Workload;

impl Check<'_, '_> {
    /// Converts each operation, and calls a checker with those of each independent key. `guarantee` says what holds if it finds nothing.
    ///
    /// An operation that was done and has no output gets the default.
    pub(crate) fn each_key<I, O: Default>(
        &mut self,
        guarantee: &str,
        convert: impl Fn(&Call<'_, '_>, &mut Words) -> Conversion<I, O>,
        check: impl Fn(&[checkers::Operation<I, O>], &dyn Names) -> Findings,
    ) -> Checked {
        let add = |part: &mut Converted<I, O>, call: &Call<'_, '_>, words: &mut Words| {
            let (input, output) = convert(call, words)?;
            part.push(call, input, call.outcome(|| output.unwrap_or_default()));
            Ok(())
        };
        self.fold(guarantee, add, |part, names| part.check(names, &check))
    }

    /// The same for a checker that keeps the operations of a key in a form of its own. Its findings have their indices in the whole history.
    pub(crate) fn fold<P: Default>(
        &mut self,
        guarantee: &str,
        add: impl Fn(&mut P, &Call<'_, '_>, &mut Words) -> Result<(), ScenarioError>,
        check: impl Fn(P, &FileNames<'_>) -> Findings,
    ) -> Checked {
        let (source, model, has_pairs) = (self.source, self.workload, self.find_pairs()?);
        let (sink, recorded) = self.history.feed(|| Parts {
            source,
            model,
            has_pairs,
            add: &add,
            table: Table::default(),
            words: Words::default(),
            keys: Values::default(),
            parts: Vec::new(),
        })?;
        let names = FileNames {
            words: &sink.words,
            table: &sink.table,
            recorded,
            run: self.run,
        };
        refuse_skipped_clients(
            source,
            model,
            recorded,
            sink.table.all().map(|it| it.process),
        )?;
        let parts = (0..).zip(sink.parts);
        let of_keys = parts.map(|(key, part)| (sink.keys.text(key), check(part, &names)));
        let findings = sum(of_keys.collect(), self.run.is_some());
        let (findings, evidence, notes) = conclude(source, findings, &names);
        Ok(CheckReport {
            evidence,
            summary: sink.table.summary(source, model, sink.keys.len()),
            notes,
            guarantee: guarantee.to_owned(),
            model,
            is_inferred: false,
            unused_flags: Vec::new(),
            findings,
            places: (recorded.unit, recorded.places.clone()),
            table: sink.table,
        })
    }

    fn find_pairs(&mut self) -> Result<bool, ScenarioError> {
        if self.has_pairs.is_none() {
            self.has_pairs = Some(self.history.feed(|| Profile::new(true))?.0.has_pairs());
        }
        Ok(self.has_pairs == Some(true))
    }
}

/// Completes the findings of all keys by what the file shows. Returns them with their evidence, and the notes for the user.
fn conclude(
    source: &Source,
    mut findings: Findings,
    names: &FileNames<'_>,
) -> (Findings, String, Vec<String>) {
    let (recorded, table) = (names.recorded, names.table);
    if !findings.is_violated() && !table.rows.iter().any(|it| it.outcome == Outcome::Ok(())) {
        findings.unknown = Some("no operation completed, so nothing was checked".to_owned());
        findings.lacks_evidence |= table.rows.is_empty();
    }
    let remark = |(index, text)| format!("{text}, first in {}", names.operation(index));
    let unchecked = recorded.unchecked.iter().cloned();
    (findings.unchecked).extend(unchecked.chain(names.words.remark().map(remark)));
    // The report of a run draws the operations itself.
    let evidence = match names.run {
        Some(_) => String::new(),
        None => render::evidence(recorded, source, table, &findings),
    };
    let mut notes = [&recorded.notes[..], &findings.notes].concat();
    notes.extend(findings.allowed.iter().map(Allowed::to_string));
    (findings, evidence, notes)
}

/// The operations that were converted so far.
struct Parts<'a, 'w, P, Add> {
    source: &'a Source,
    model: &'static Workload,
    has_pairs: bool,
    add: &'w Add,
    table: Table,
    words: Words,
    /// The independent keys; the empty text if the history has none.
    keys: Values,
    parts: Vec<P>,
}

impl<'a, P: Default, Add> Sink<'a> for Parts<'a, '_, P, Add>
where
    Add: Fn(&mut P, &Call<'_, '_>, &mut Words) -> Result<(), ScenarioError>,
{
    fn take(&mut self, index: usize, operation: &Operation<'a>) -> Result<(), ScenarioError> {
        self.table.set(index, operation);
        let process = self.table.rows[index].process;
        let call = Call::new(
            self.source,
            self.model,
            index,
            process,
            operation,
            self.has_pairs,
        )?;
        if !self.parts.is_empty() && call.key.is_none() != self.keys.text(0).is_empty() {
            let message = "some operations have a `key`, and others have none";
            return Err(
                ScenarioError::new(self.source, Some(operation.at.clone()), message)
                    .help("either every operation says which key it is about, or none does"),
            );
        }
        let key = match call.key {
            Some(key) => self.keys.number(&key.to_string()) as usize,
            None if self.parts.is_empty() => self.keys.number("") as usize,
            None => 0,
        };
        if key == self.parts.len() {
            self.parts.push(P::default());
        }
        (self.add)(&mut self.parts[key], &call, &mut self.words)
    }
}

/// The findings of all independent keys together. A key about which nothing could be judged leaves the verdict to the others.
pub(crate) fn sum(mut of_keys: Vec<(&str, Findings)>, is_run: bool) -> Findings {
    if let [("", only)] = &mut of_keys[..] {
        return std::mem::take(only);
    }
    let (keys, mut all, mut unjudged) = (of_keys.len(), Findings::default(), Vec::new());
    for (key, findings) in of_keys {
        let on_key = |text: &str| format!("on the key {}: {text}", key_name(key, is_run));
        for mut anomaly in findings.anomalies {
            match all
                .anomalies
                .iter_mut()
                .find(|known| known.name == anomaly.name)
            {
                Some(known) => {
                    known.count += anomaly.count;
                    known.lost.extend(anomaly.lost);
                }
                None => {
                    anomaly.evidence.text = on_key(&anomaly.evidence.text);
                    anomaly.evidence.key = Some(key_name(key, is_run).to_string());
                    all.anomalies.push(anomaly);
                }
            }
        }
        match findings.unknown {
            Some(why) if findings.lacks_evidence => unjudged.push(on_key(&why)),
            Some(why) => drop(all.unknown.get_or_insert_with(|| on_key(&why))),
            None => {}
        }
        all.judged += findings.judged;
        Allowed::add_all(&mut all.allowed, &findings.allowed);
        add_new(&mut all.unchecked, findings.unchecked);
        add_new(&mut all.ruled_out, findings.ruled_out);
        add_new(&mut all.also_ruled_out, findings.also_ruled_out);
        if all.notes.is_empty() {
            all.notes = findings.notes;
        }
        // Quantiles of several keys cannot be added.
        for (name, figure) in findings.figures {
            match (all.figures.iter_mut().find(|it| it.0 == name), figure) {
                (Some((_, Figure::Number(sum))), Figure::Number(more)) => {
                    *sum = sum.saturating_add(more)
                }
                (None, figure) if keys == 1 || matches!(figure, Figure::Number(_)) => {
                    all.figures.push((name, figure))
                }
                _ => {}
            }
        }
    }
    all.ruled_out
        .retain(|model| !all.also_ruled_out.contains(model));
    match unjudged.first() {
        Some(first) if unjudged.len() == keys => {
            (all.unknown, all.lacks_evidence) = (Some(first.clone()), true);
        }
        Some(first) => all.notes.push(format!(
            "{} of {keys} keys were not judged; {first}",
            unjudged.len()
        )),
        None => {}
    }
    all
}

fn add_new<T: PartialEq>(all: &mut Vec<T>, more: Vec<T>) {
    for name in more {
        if !all.contains(&name) {
            all.push(name);
        }
    }
}
