//! What runs have tested and what they have not, as text and as JSON.

use std::fmt::Write as _;

use netsplit::{SortedSet, Violation};
use netsplit_testbed::run::claims::{ClaimKind, Gap, Ledger};
use netsplit_testbed::run::tested::{
    FaultCount, GuaranteeCount, OperationCount, Scope, Tested, unit_of,
};
use netsplit_testbed::run::{Run, Runnable, Summary, Verdict};
use netsplit_testbed::world::RECOVERS;
use serde_json::{Value, json};

use super::verdict::title;
use super::{counted, list_item};

/// Whether the notes of a scenario say what it has not tested, and not why it has failed.
pub fn has_notes_only(summary: &Summary) -> bool {
    summary.verdict == Verdict::Holds || !summary.gaps.is_empty()
}

/// What the guarantees of a membership protocol have judged, in one line. The table of results counts only operations.
pub fn members_judged(tested: &Tested) -> Option<String> {
    let counts = tested.guarantees.iter().filter(|it| it.is_about_members());
    let judged = |it: &GuaranteeCount| {
        format!(
            "`{}` judged {}",
            it.name,
            counted(it.judged, unit_of(it.name))
        )
    };
    Some(Vec::from_iter(counts.map(judged)).join(", ")).filter(|it| !it.is_empty())
}

/// A block for each scenario without a violation that has tested less than it set out to, and a line for each passing one of a
/// membership protocol.
pub fn notes(rows: &[(&dyn Runnable, Summary)]) -> String {
    let mut text = String::new();
    for (scenario, summary) in rows {
        if let Some(judged) = members_judged(&summary.tested)
            && summary.verdict == Verdict::Holds
            && !summary.convicted
        {
            let _ = writeln!(text, "\n{}: {judged}", title(scenario.source()));
        }
        for what in &summary.tested.allowed {
            let _ = writeln!(text, "\n{}, allowed: {what}", title(scenario.source()));
        }
        if has_notes_only(summary) && !summary.why.is_empty() {
            let _ = writeln!(
                text,
                "\n{} tests less than it says:",
                title(scenario.source())
            );
            text.extend(summary.why.iter().map(|why| list_item(why) + "\n"));
            text.extend(how_to_accept(&summary.gaps).map(|line| line + "\n"));
        }
    }
    text
}

/// The line that says how a file accepts these gaps, if it can.
pub fn how_to_accept(gaps: &[Gap]) -> Option<String> {
    let acceptable = gaps.iter().filter(|gap| gap.kind != ClaimKind::Event);
    let names = Vec::from_iter(SortedSet::from_iter(acceptable.map(|gap| &*gap.name)));
    (!names.is_empty())
        .then(|| format!("  if that is intended, write under [expect]: untested = {names:?}"))
}

/// The claims by which a single run is judged. The other seeds of its file may have evidence for more.
pub fn ledger_of_run(scenario: &dyn Runnable, run: &Run) -> Ledger {
    let setup = scenario.setup();
    Ledger::of(&run.tested.claims(setup, Scope::of_run(setup, run.seed)))
}

/// What a single run has not tested, if it passes.
pub fn gaps_of_run(scenario: &dyn Runnable, run: &Run) -> Vec<String> {
    let claims = run.tested.claims(scenario.setup(), Scope::Seeds);
    let gaps = Vec::from_iter(Ledger::of(&claims).gaps().map(|gap| gap.text));
    if run.verdict() == Verdict::Holds {
        gaps
    } else {
        Vec::new()
    }
}

/// Violations of a run, and then those that did not end it.
pub fn all_violations(run: &Run) -> impl Iterator<Item = &Violation> {
    let others = run.tested.also_violated.iter();
    run.violations
        .iter()
        .chain(others.filter(|it| !run.violations.contains(it)))
}

/// Names of the violations beside the expected ones.
pub fn also_violated(summary: &Summary) -> Vec<&'static str> {
    let all = summary.tested.also_violated.iter();
    all.map(|it| it.broken).collect()
}

/// Every count, a row each: what is counted, and the numbers in words.
pub fn counts(tested: &Tested) -> Vec<(String, String)> {
    let guarantees = tested.guarantees.iter();
    let guarantees = guarantees.map(|it| (it.name.to_owned(), guarantee(it)));
    let disabled = tested.disabled.iter();
    let disabled = disabled.map(|it| (it.guarantee.to_owned(), it.text.clone()));
    let name = |it: &FaultCount| {
        let kind = if it.is_step { "step" } else { "fault" };
        let line = it
            .line
            .map_or(String::new(), |line| format!(", line {line}"));
        format!("{kind} {}{line}", it.key)
    };
    let faults = tested.faults.iter().map(|it| (name(it), fault(it)));
    let operations = tested
        .operations
        .iter()
        .filter(|it| it.is_in_mix || it.invoked > 0);
    let operations = operations.map(|it| (format!("operation {}", it.name), operation(it)));
    let violations = tested.also_violated.iter();
    let violations = violations.map(|it| ("also violated".to_owned(), it.to_string()));
    let left_out = tested.left_out.iter().map(|it| {
        let text = format!(
            "without {}, which never came back from its damaged disk: {}",
            it.node, it.reason
        );
        (RECOVERS.to_owned(), text)
    });
    let all = guarantees.chain(left_out).chain(disabled).chain(faults);
    all.chain(operations).chain(violations).collect()
}

fn guarantee(count: &GuaranteeCount) -> String {
    if count.concerned == 0 && count.is_about_members() {
        return "no server was down or paused".into();
    }
    if count.concerned == 0 {
        return "the workload has no operation for it".into();
    }
    let lacks = count.lacks.map(|it| format!("; a rule needs {it}"));
    let all = counted(count.concerned, unit_of(count.name));
    format!(
        "judged {} of {all}{}",
        count.judged,
        lacks.unwrap_or_default()
    )
}

fn fault(count: &FaultCount) -> String {
    let verb = if count.is_step { "done" } else { "struck" };
    let mut text = format!("{verb} {} of {}", count.struck, counted(count.due, "time"));
    text.extend(count.obstacle.map(|why| format!("; else {why}")));
    text.extend(
        count
            .refusal
            .iter()
            .map(|why| format!("; {} refused: {why}", count.refused)),
    );
    if count.unanswered > 0 {
        let _ = write!(text, "; {} without a response", count.unanswered);
    }
    if count.is_idle && count.struck > 0 {
        text += "; affected nothing";
    }
    text
}

fn operation(count: &OperationCount) -> String {
    let done = count.succeeded - count.refused;
    let mut text = format!("{done} of {} succeeded in the fault phase", count.invoked);
    text.extend(
        count
            .refusal
            .iter()
            .map(|why| format!("; {} refused: {why}", count.refused)),
    );
    text
}

/// Rows in two columns, indented.
pub fn aligned(rows: &[(String, String)]) -> Vec<String> {
    let width = rows.iter().map(|(name, _)| name.chars().count()).max();
    let width = width.unwrap_or(0);
    let line = |(name, text): &(String, String)| {
        format!(
            "  {name:width$}  {}",
            text.lines().next().unwrap_or_default()
        )
    };
    rows.iter().map(line).collect()
}

/// All counts of each scenario, for `--verbose`.
pub fn verbose(rows: &[(&dyn Runnable, Summary)]) -> String {
    let block = |(scenario, summary): &(&dyn Runnable, Summary)| {
        let (title, seeds) = (title(scenario.source()), counted(summary.seeds, "seed"));
        let lines = aligned(&counts(&summary.tested)).join("\n");
        format!("\n{title}, {seeds}:\n{lines}\n")
    };
    rows.iter().map(block).collect()
}

/// Members of the JSON object of a scenario.
pub fn members(summary: &Summary) -> Vec<(&'static str, Value)> {
    let tested = &summary.tested;
    let guarantee = |it: &GuaranteeCount| {
        (
            it.name,
            json!({ "concerned": it.concerned, "judged": it.judged }),
        )
    };
    let fault = |it: &FaultCount| json!({ "key": it.key, "line": it.line, "step": it.is_step, "due": it.due, "struck": it.struck, "refused": it.refused });
    let operation = |it: &OperationCount| {
        (
            it.name.to_string(),
            json!({ "invoked": it.invoked, "succeeded": it.succeeded, "refused": it.refused }),
        )
    };
    let gaps = summary.gaps.iter();
    let gaps = gaps.map(|it| json!({ "name": it.name, "text": it.text }));
    vec![
        (
            "guarantees",
            tested.guarantees.iter().map(guarantee).collect(),
        ),
        ("faults", tested.faults.iter().map(fault).collect()),
        (
            "operations",
            tested.operations.iter().map(operation).collect(),
        ),
        ("untested", gaps.collect()),
        ("also_violated", json!(also_violated(summary))),
    ]
}
