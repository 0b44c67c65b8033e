//! The findings for all keys of a history of registers, with the counterexample that comes first.

use netsplit::plural::counted;
use netsplit::sorted::SharedSort;
use netsplit_checkers::text_register::{Counterexample, Register};
use netsplit_checkers::{Anomaly, Findings};
use netsplit_format::source::ScenarioError;
use netsplit_histories::short;

use super::convert;
use crate::CheckOptions;
use crate::check::{Whole, initial, render};

/// Checks each key as a register. A key without a given initial value is not convicted if some initial value explains it.
pub(super) fn registers(
    whole: &mut Whole<'_, '_>,
    options: &CheckOptions,
) -> Result<Findings, ScenarioError> {
    let (keys, operations, budget) = (&whole.keys, &whole.recorded.operations, options.budget);
    let initial = initial::by_key(whole.source, &options.initial, keys)?;
    let (mut violated, mut explained) = (Vec::new(), Vec::new());
    let (mut unknown, mut registers, mut findings) = (Vec::new(), Vec::new(), Findings::default());
    for ((key, positions), given) in keys.iter().zip(&initial) {
        let register = convert::register(
            whole.source,
            whole.model,
            operations,
            positions,
            *given,
            options.is_prefix,
        )?;
        findings.judged += register.judged();
        let mut undecided = |why: &str| unknown.push(format!("{why}{}", whole.on_key(key)));
        match register.counterexample(budget) {
            Ok(None) => {}
            Err(why) => undecided(&why),
            Ok(Some(found)) => {
                let better = given
                    .is_none()
                    .then(|| register.better_start(found.end, budget));
                match better.flatten() {
                    Some((start, rest)) if !rest.is_violated() => match &rest.unknown {
                        Some(why) => undecided(why),
                        None => explained.push((registers.len(), start)),
                    },
                    partly => violated.push((found, registers.len(), partly.map(|it| it.0))),
                }
            }
        }
        registers.push(register);
    }
    violated.sort_by_number(|(counterexample, ..)| counterexample.end);
    let Some((counterexample, first, start)) = violated.first() else {
        findings.unknown = match &unknown[..] {
            [] if explained.is_empty() => None,
            [] => Some(initial_values(keys, &registers, &explained, budget)),
            [only] => Some(only.clone()),
            [first, rest @ ..] => {
                let more = counted(rest.len(), "more key");
                Some(format!("{first}; the same for {more}"))
            }
        };
        return Ok(findings);
    };
    let (key, register) = (&keys[*first].0, &registers[*first]);
    let hint = start.map(|it| initial::partial_hint(key, register.values.text(it)));
    let mut evidence = evidence(whole, counterexample, key, initial[*first], &mut findings);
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
    whole.evidence = evidence;
    Ok(findings)
}

/// The text of a counterexample on a key with this initial value. It is added to the findings too.
fn evidence(
    whole: &Whole<'_, '_>,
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
        (true, Some(value)) => format!("given that the key held {} at first", short(value)),
        (true, None) => "given that the key was absent at first".to_owned(),
        (false, _) => "whatever value the key had before".to_owned(),
    };
    let (place, on_key) = (
        render::place(whole.recorded, counterexample.end),
        whole.on_key(key),
    );
    let until = match counterexample.is_first {
        true => format!(
            "Everything before {place} is linearizable. With the response in {place} it is not:"
        ),
        false => format!("The history up to {place} is not linearizable:"),
    };
    let reason = format!("no order of the operations{on_key} explains {answers}, {before}");
    let evidence = format!(
        "{until}\n{reason}.\n\n{}",
        render::diagram(whole.recorded, &positions)
    );
    (findings.anomalies).push(Anomaly::new("not-linearizable", reason, positions));
    evidence
}

/// The hint that a counterexample has observed the value of a failed write.
fn failed_write(register: &Register, counterexample: &Counterexample) -> Option<String> {
    let last = counterexample
        .ops
        .iter()
        .find(|op| op.returned == counterexample.end)?;
    let value = short(register.observed_failed_write(last)?);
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
        register
            .check(&register.ops, register.values.known(value), budget)
            .holds()
    };
    initial::doubt(&suggested, registers.iter().all(suits))
}
