//! Results of the checkers over all keys of a recorded history.

use netsplit::plural::counted;
use netsplit_checkers::{Anomaly, Findings};
use netsplit_format::source::{ScenarioError, Source};

use super::model::{Model, unknown_operation};
use super::read::history::{Operation, RecordedHistory};
use super::registers::initial;
use super::registers::minimize;
use super::registers::minimize::Counterexample;
use super::registers::register::Register;
use super::render;
use super::set;
use super::unique_ids;
use netsplit_checkers::CheckResult;
use netsplit_checkers::sort::SortByNumber;

/// The number of anomalies that the evidence shows in full.
const MAX_SHOWN: usize = 3;

/// Checks each key as a register, with the given initial value. The evidence shows the violation that comes first in the
/// file. A key without a given value is not convicted if some initial value explains it.
pub(super) fn registers(
    source: &Source,
    model: Model,
    recorded: &RecordedHistory<'_>,
    keys: &[(String, Vec<usize>)],
    initial: &[Option<&str>],
    budget: u64,
    findings: &mut Findings,
) -> Result<CheckResult, ScenarioError> {
    let (mut violated, mut explained) = (Vec::new(), Vec::new());
    let (mut unknown, mut registers) = (Vec::new(), Vec::new());
    for ((key, positions), given) in keys.iter().zip(initial) {
        let register = Register::of(source, model, &recorded.operations, positions, *given)?;
        findings.judged += register.judged();
        let (result, start) = match minimize::find(&register, budget) {
            Ok(counterexample) => {
                let start = (given.is_none())
                    .then(|| initial::suggestion(&register, counterexample.end, budget))
                    .flatten();
                match start {
                    Some((start, result @ (CheckResult::Holds | CheckResult::Unknown(_)))) => {
                        (result, Some(start))
                    }
                    partly => {
                        violated.push((counterexample, registers.len(), partly.map(|it| it.0)));
                        (CheckResult::Holds, None)
                    }
                }
            }
            Err(result) => (result, None),
        };
        match (result, start) {
            (CheckResult::Unknown(why), _) => unknown.push(format!("{why}{}", on_key(key))),
            (_, Some(start)) => explained.push((registers.len(), start)),
            _ => {}
        }
        registers.push(register);
    }
    violated.sort_by_number(|(counterexample, ..)| counterexample.end);
    let Some((counterexample, first, start)) = violated.first() else {
        return Ok(match &unknown[..] {
            [] if explained.is_empty() => CheckResult::Holds,
            [] => CheckResult::Unknown(initial_values(keys, &registers, &explained, budget)),
            [only] => CheckResult::Unknown(only.clone()),
            [first, rest @ ..] => {
                let more = counted(rest.len(), "more key");
                CheckResult::Unknown(format!("{first}; the same for {more}"))
            }
        });
    };
    let (key, register) = (&keys[*first].0, &registers[*first]);
    let hint = start.map(|it| initial::partial_hint(key, register.values.text(it)));
    let mut evidence = evidence(recorded, counterexample, key, initial[*first], findings);
    findings.anomalies[0].count = violated.len() as u64;
    if let Some(hint) = hint {
        evidence.insert_str(0, &format!("{hint}.\n\n"));
        findings.notes.push(hint);
    }
    evidence.extend(failed_write(register, counterexample));
    if violated.len() > 1 {
        let (violated, all) = (violated.len(), keys.len());
        evidence +=
            &format!("\n{violated} of {all} keys are not linearizable; this is the first.\n");
    }
    Ok(CheckResult::violated(evidence))
}

/// The text of a counterexample on a key with this initial value. It is added to the findings too.
fn evidence(
    recorded: &RecordedHistory<'_>,
    counterexample: &Counterexample,
    key: &str,
    initial: Option<&str>,
    findings: &mut Findings,
) -> String {
    let positions: Vec<usize> = counterexample
        .ops
        .iter()
        .map(|op| op.operation as usize)
        .collect();
    let answers = match positions.len() {
        1 => "this response".to_owned(),
        many => format!("these {many} responses together"),
    };
    let before = match (counterexample.from_start, initial.filter(|it| *it != "nil")) {
        (true, Some(value)) => format!("given that the key held {} at first", render::short(value)),
        (true, None) => "given that the key was absent at first".to_owned(),
        (false, _) => "whatever value the key had before".to_owned(),
    };
    let (place, on_key) = (recorded.place(counterexample.end), on_key(key));
    let until = match counterexample.is_first {
        true => format!(
            "Everything before {place} is linearizable. With the response in {place} it is not:"
        ),
        false => format!("The history up to {place} is not linearizable:"),
    };
    let reason = format!("no order of the operations{on_key} explains {answers}, {before}");
    let evidence = format!("{until}\n{reason}.\n\n{}", recorded.diagram(&positions));
    (findings.anomalies).push(Anomaly::new("not-linearizable", reason, positions));
    evidence
}

/// The hint that a counterexample has observed the value of a failed write.
fn failed_write(register: &Register, counterexample: &Counterexample) -> Option<String> {
    let last = counterexample
        .ops
        .iter()
        .find(|op| op.returned == counterexample.end)?;
    let value = render::short(register.observed_failed_write(last)?);
    Some(format!(
        "\nEach write of {value} is recorded as failed. An operation that may have taken effect needs `:info`.\n"
    ))
}

/// Why the result is unknown if these registers, and no others, are linearizable only from the value that stands with each.
fn initial_values(
    keys: &[(String, Vec<usize>)],
    registers: &[Register],
    explained: &[(usize, u32)],
    budget: u64,
) -> String {
    let named =
        |&(index, start): &(usize, u32)| (&*keys[index].0, registers[index].values.text(start));
    let suggested = Vec::from_iter(explained.iter().map(named));
    let value = suggested[0].1;
    // One value serves all keys if none has shown another one, or that it was absent.
    let suits = |register: &Register| {
        register.check(&register.ops, register.values.known(value), budget) == CheckResult::Holds
    };
    initial::doubt(&suggested, registers.iter().all(suits))
}

/// Checks each key as a set.
pub(super) fn sets(
    source: &Source,
    recorded: &RecordedHistory<'_>,
    keys: &[(String, Vec<usize>)],
    notes: &mut Vec<String>,
    findings: &mut Findings,
) -> Result<CheckResult, ScenarioError> {
    let (mut anomalies, mut read, mut never_read) = (Vec::new(), 0, 0);
    for (key, positions) in keys {
        let found = set::check(source, recorded, positions)?;
        read += found.read;
        never_read += found.never_read;
        for anomaly in found.anomalies {
            let description = format!("{}{} {}", anomaly.element, on_key(key), anomaly.description);
            anomalies.push(Anomaly::new(anomaly.name, description, anomaly.operations));
        }
    }
    findings.judged = read as u64;
    if anomalies.is_empty() && read > 0 && never_read > 0 {
        let all = read + never_read;
        notes.push(format!(
            "no read has checked {never_read} of {all} elements"
        ));
    }
    Ok(from_anomalies(recorded, anomalies, findings))
}

/// Checks each key as a generator of ids.
pub(super) fn generators(
    source: &Source,
    recorded: &RecordedHistory<'_>,
    keys: &[(String, Vec<usize>)],
    findings: &mut Findings,
) -> Result<CheckResult, ScenarioError> {
    let is_other = |operation: &&Operation<'_>| operation.f != "generate";
    if let Some(other) = recorded.operations.iter().find(is_other) {
        return Err(unknown_operation(source, Model::Ids, other));
    }
    let mut anomalies = Vec::new();
    for (key, positions) in keys {
        let issued = positions
            .iter()
            .filter(|it| recorded.operations[**it].output().is_some());
        // The first id has none to repeat.
        findings.judged += issued.skip(1).count() as u64;
        for (first, again) in unique_ids::check(recorded, positions) {
            let id = recorded.operations[again].output();
            let id = id.map(ToString::to_string).unwrap_or_default();
            let description = format!("{}{} was issued twice", render::short(&id), on_key(key));
            anomalies.push(Anomaly::new("duplicate", description, vec![first, again]));
        }
    }
    Ok(from_anomalies(recorded, anomalies, findings))
}

/// The result for these anomalies, each with the operations that show it. Those that end first in the file come first.
fn from_anomalies(
    recorded: &RecordedHistory<'_>,
    mut anomalies: Vec<Anomaly>,
    findings: &mut Findings,
) -> CheckResult {
    let returned = |anomaly: &Anomaly| {
        let returned = anomaly
            .operations
            .iter()
            .map(|&at| recorded.operations[at].returned);
        returned.max()
    };
    anomalies.sort_by_cached_key(returned);
    for anomaly in &anomalies {
        findings.report(anomaly.name, || {
            (anomaly.text.clone(), anomaly.operations.clone())
        });
    }
    let mut shown: Vec<String> = anomalies
        .iter()
        .take(MAX_SHOWN)
        .map(|it| format!("{}:\n\n{}", it.text, recorded.diagram(&it.operations)))
        .collect();
    if anomalies.len() > MAX_SHOWN {
        let more = counted(anomalies.len() - MAX_SHOWN, "more anomaly");
        shown.push(format!("and {more}\n"));
    }
    match shown.is_empty() {
        true => CheckResult::Holds,
        false => CheckResult::violated(shown.join("\n")),
    }
}

/// As in ` on the key "k"`; empty if the history has no keys.
fn on_key(key: &str) -> String {
    match key {
        "" => String::new(),
        key => format!(" on the key {}", render::short(key)),
    }
}
