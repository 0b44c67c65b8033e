//! Adapters from recorded operations to the checkers of `netsplit-checkers`, one file for each kind of workload.
//!
//! An adapter converts each operation when it ends, so the values of the file are never all in memory. Independent keys are checked one
//! by one, and their findings are added up.

mod bank;
mod call;
mod counters;
mod echo;
mod kafka;
mod list;
mod long_fork;
mod multi_register;
mod mutex;
mod set_full;
mod total_queue;
mod transactions;
mod words;

use netsplit_checkers::{Figure, Findings, Names};
use netsplit_format::source::{ScenarioError, Source};

use self::call::Call;
use self::words::{FileNames, Words};
use super::read::history::Operation;
use super::read::stream::{History, Sink};
use super::registers::initial;
use super::registers::register_op::Values;
use super::table::Table;
use super::{CheckOptions, CheckReport, HistoryModel, basic, render};
use netsplit_checkers::CheckResult;

/// The adapter of a checker.
trait Workload {
    /// The converted operations of one independent key.
    type Part: Default;

    /// The guarantee that is checked.
    fn guarantee(&self) -> String;

    /// Converts an operation.
    fn add(
        &self,
        part: &mut Self::Part,
        call: &Call<'_, '_>,
        words: &mut Words,
    ) -> Result<(), ScenarioError>;

    /// Checks the operations. Findings have their indices in the whole history.
    fn check(&self, part: Self::Part, names: &FileNames<'_>) -> Findings;
}

/// Checks a history of a model that is not [`basic`]. `has_pairs` tells that its values are pairs of a key and a value.
pub(super) fn check(
    history: &mut History<'_>,
    model: HistoryModel,
    has_pairs: bool,
    options: &CheckOptions,
) -> Result<CheckReport, ScenarioError> {
    use HistoryModel as M;
    let source = history.source;
    // A payload and a list of assigned keys may be pairs.
    let has_pairs = has_pairs && !matches!(model, M::Echo | M::Kafka);
    let run = Run {
        history,
        model,
        has_pairs,
    };
    match model {
        M::ListAppend | M::RwRegister => {
            run.with(&transactions::Adapter::new(source, model, options)?)
        }
        M::SetFull | M::Broadcast | M::GSet => run.with(&set_full::Adapter(options)),
        M::Counter => run.with(&counters::Bounded(counters::initial(source, options)?)),
        M::GCounter | M::PnCounter => {
            run.with(&counters::Eventual(counters::initial(source, options)?))
        }
        M::Bank => run.with(&bank::Adapter(options)),
        M::Mutex => run.with(&mutex::Adapter(options)),
        M::TotalQueue => run.with(&total_queue::Adapter),
        M::Kafka => run.with(&kafka::Adapter(options)),
        M::LongFork => run.with(&long_fork::Adapter(options)),
        M::MultiRegister => run.with(&multi_register::Adapter::new(options)?),
        M::Echo => run.with(&echo::Adapter),
        M::Register | M::CasRegister | M::Kv | M::Set | M::Ids => {
            unreachable!("`basic` checks the model `{model}`")
        }
    }
}

/// A check of one history.
struct Run<'h, 'a> {
    history: &'h mut History<'a>,
    model: HistoryModel,
    has_pairs: bool,
}

impl Run<'_, '_> {
    fn with<W: Workload>(self, workload: &W) -> Result<CheckReport, ScenarioError> {
        let Run {
            history,
            model,
            has_pairs,
        } = self;
        let source = history.source;
        let (converted, recorded) = history.feed(|| Converted {
            source,
            model,
            has_pairs,
            workload,
            table: Table::default(),
            words: Words::default(),
            keys: Values::default(),
            parts: Vec::new(),
        })?;
        let Converted {
            table,
            words,
            keys,
            parts,
            ..
        } = converted;
        basic::refuse_skipped_clients(source, model, recorded, table.all().map(|it| it.process))?;
        let names = FileNames {
            words: &words,
            table: &table,
            recorded,
        };
        let of_keys = (0..)
            .zip(parts)
            .map(|(key, part)| (keys.text(key), workload.check(part, &names)));
        let mut findings = sum(of_keys.collect());
        let is_ok =
            |row: &super::table::Row| matches!(row.outcome, netsplit_checkers::Outcome::Ok(()));
        if findings.anomalies.is_empty() && !table.rows.iter().any(is_ok) {
            findings.unknown = Some("no operation completed, so nothing was checked".to_owned());
        }
        findings
            .unchecked
            .extend(recorded.unchecked.iter().cloned());
        let result = match (findings.anomalies.is_empty(), &findings.unknown) {
            (false, _) => CheckResult::violated(recorded.evidence(source, &table, &findings)),
            (true, Some(why)) => CheckResult::Unknown(why.clone()),
            (true, None) => CheckResult::Holds,
        };
        let mut notes = recorded.notes.clone();
        let remark = |(index, text)| format!("{text}, first in {}", names.operation(index));
        findings.unchecked.extend(words.remark().map(remark));
        notes.extend(findings.notes.iter().cloned());
        Ok(CheckReport {
            result,
            summary: table.summary(source, model, keys.len()),
            notes,
            guarantee: workload.guarantee(),
            model,
            is_inferred: false,
            unused_flags: Vec::new(),
            findings,
            table,
            places: (recorded.unit, recorded.places.clone()),
        })
    }
}

/// The operations that were converted so far.
struct Converted<'a, 'w, W: Workload> {
    source: &'a Source,
    model: HistoryModel,
    has_pairs: bool,
    workload: &'w W,
    table: Table,
    words: Words,
    /// The independent keys; the empty text if the history has none.
    keys: Values,
    parts: Vec<W::Part>,
}

impl<'a, W: Workload> Sink<'a> for Converted<'a, '_, W> {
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
            self.parts.push(W::Part::default());
        }
        self.workload
            .add(&mut self.parts[key], &call, &mut self.words)
    }
}

/// Withdraws the anomalies of a history that holds if these keys began with these values. An empty key stands for all.
fn doubt(findings: &mut Findings, suggested: &[(&str, &str)]) {
    findings.anomalies.clear();
    findings.lacks_evidence = false;
    findings.unknown = Some(initial::doubt(suggested, false));
}

/// The findings of all independent keys together. A key about which nothing could be judged leaves the verdict to the others.
fn sum(mut of_keys: Vec<(&str, Findings)>) -> Findings {
    if let [("", only)] = &mut of_keys[..] {
        return std::mem::take(only);
    }
    let (keys, mut all, mut unjudged) = (of_keys.len(), Findings::default(), Vec::new());
    for (key, findings) in of_keys {
        let on_key = |text: &str| format!("on the key {}: {text}", render::short(key));
        for mut anomaly in findings.anomalies {
            match all
                .anomalies
                .iter_mut()
                .find(|known| known.name == anomaly.name)
            {
                Some(known) => known.count += anomaly.count,
                None => {
                    anomaly.text = on_key(&anomaly.text);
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
        Some(first) if unjudged.len() == keys => all.unknown = Some(first.clone()),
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
