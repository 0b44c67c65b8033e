//! The trial of a description: the system without faults, with one client and one key, until each write has been read back.
//!
//! A run in which no read shows a write says little. Its requests may be wrong, or its faults may have left no chance. The trial tells
//! the two apart, so the verdict of a seed depends on no other seed. Most runs prove each operation themselves, and need no trial.

use netsplit::sorted::SharedSort;
use netsplit::{OpKind, Span};
use netsplit_testbed::Source;
use netsplit_testbed::run::Run;
use netsplit_testbed::scenario::Scenario;
use netsplit_testbed::scenario::document::{Document, merge};
use netsplit_testbed::world::{RECOVERS, SHORT_OUTAGES, WORLD_GUARANTEES};
use netsplit_workloads::calls::Choice;
use toml::{Table, Value};

use super::calm::Trials;
use super::description::Description;
use super::evidence::Evidence;
use super::mode::{KEEPS_RUNNING, System, VALID_RESPONSE};
use super::scenario::SystemScenario;
use super::shared::{self, Aim};

/// Bounds on the time in which a trial waits for its evidence.
const SHORTEST: Span = Span::secs(10);
const LONGEST: Span = Span::secs(600);

/// A trial has no finding if it has proved all operations.
static TRIALS: Trials<Option<Finding>> = Trials::new();

/// Why a trial has not proved an operation.
#[derive(Clone)]
struct Finding {
    text: String,
    /// Whether the servers have answered it. If not, the requests cannot have caused a violation.
    was_answered: bool,
}

/// The operations of a scenario whose effect a read can show. `delete` is last, since it needs one of the others.
pub(super) fn writes(system: &Description) -> Vec<&'static str> {
    let used = system
        .options
        .operations()
        .filter(|(name, _)| system.used.contains(name));
    let mut writes = Vec::from_iter(used.filter(|it| it.1.kind != OpKind::Read).map(|it| it.0));
    writes.shared_sort_by_key(|name| *name == "delete");
    match (writes.first(), reader(system)) {
        (Some(&"delete"), _) | (_, None) => Vec::new(),
        _ => writes,
    }
}

/// The first operation of a scenario that returns a value, and whether it only reads.
fn reader(system: &Description) -> Option<(&'static str, bool)> {
    let used = system
        .options
        .operations()
        .filter(|(name, _)| system.used.contains(name));
    let readers = used.filter(|(_, operation)| operation.kind != OpKind::Write);
    let readers = readers.map(|(name, operation)| (name, operation.kind == OpKind::Read));
    readers.min_by_key(|(_, is_read)| !is_read)
}

/// Makes a run unknown if its description does not work.
pub(super) fn judge(scenario: &Scenario<System>, run: &mut Run, shared: &shared::Run) {
    let is_without_clients = |name: &str| {
        name == KEEPS_RUNNING
            || WORLD_GUARANTEES.contains(&name) && ![RECOVERS, SHORT_OUTAGES].contains(&name)
    };
    let mut broken = run.violations.iter().map(|it| it.broken);
    let is_decided = shared.guests.trouble.is_some() || broken.clone().any(is_without_clients);
    let (system, evidence) = (&*shared.system, &shared.evidence);
    let is_proved = writes(system).iter().all(|it| evidence.proves(it))
        && !(broken.clone()).any(|it| it == VALID_RESPONSE || Some(it) == doubted(system));
    // The clients of a Rust test have no description.
    let needs_none = system.client.is_driver || shared.aim != Aim::Test;
    if is_decided || is_proved || !shared.is_open() || needs_none {
        return;
    }
    let violated = broken.next();
    let Some(finding) = result(scenario, system).filter(|it| it.was_answered || violated.is_none())
    else {
        return;
    };
    let acquitted = violated.map(|it| format!("`{it}` is not judged until the requests work"));
    run.violations.clear();
    (run.unknown).splice(
        run.missed..run.missed,
        [finding.text].into_iter().chain(acquitted),
    );
}

/// The guarantee that a wrong request can violate, though all results differ. One client does not test the final reads at other servers.
fn doubted(system: &Description) -> Option<&'static str> {
    let workload = system.options.workload();
    (system.options.names_workload() && !workload.has_final_reads()).then_some(workload.name)
}

fn result(scenario: &Scenario<System>, system: &Description) -> Option<Finding> {
    let source = source(scenario, system)?;
    let find = || {
        let trial = SystemScenario::read_whole(&source, None).map_err(|it| it.without_place())?;
        let read = reader(system).map_or("", |(name, _)| name);
        trial.try_out(|evidence, run| finding(evidence, read).or_else(|| violation(system, run)))
    };
    TRIALS
        .result(source.text.clone(), find)
        .unwrap_or_else(|why| {
            Some(Finding {
                text: format!("the requests could not be tried: {why}"),
                was_answered: false,
            })
        })
}

/// The scenario of the trial. It keeps the steps with commands, since one may be what makes the system serve.
fn source(scenario: &Scenario<System>, system: &Description) -> Option<Source> {
    let (source, options) = (&scenario.source, &scenario.config.options);
    let original = Document::read(source).ok()?;
    let steps = original.at(&["step"]).and_then(Value::as_array);
    let command = |step: &Value| {
        let name = step.get("do")?.as_str()?.split_whitespace().next()?;
        let mut step = step
            .as_table()
            .filter(|_| options.commands.contains_key(name))?
            .clone();
        step.remove("client");
        Some(Value::Table(step))
    };
    let steps = Vec::from_iter(steps.into_iter().flatten().filter_map(command));
    let mut duration = (options.recovery + options.convergence).clamp(SHORTEST, LONGEST);
    if !steps.is_empty() {
        duration = (duration * 2).max(scenario.length);
    }
    let mut mix = Vec::from_iter(writes(system).iter().map(|it| format!("{it} = 1")));
    let mut load = String::new();
    if let Some((read, true)) = reader(system) {
        mix.push(format!("{read} = 2"));
        // The first reads find the key absent.
        load = format!("load = [{{ at = '0s', for = '200ms', mix = {{ {read} = 1 }} }}]");
    }
    let changes = format!(
        "seeds = '0..1'
        duration = '{duration}'
        workload = {{ clients = 1, rate = '20/s', keys = 1, mix = {{ {} }} }}
        {load}
        options.times_from = 'setup'",
        mix.join(", ")
    );
    let mut table: Table = original.0.clone();
    table.retain(|key, _| ["mode", "nodes", "options"].contains(&key));
    merge(&mut table, changes.parse().ok()?);
    table.insert("step".into(), steps.into());
    let size = original.at(&["workload", "value"]).cloned();
    let trial = Document(table).with(&["workload", "value"], size);
    Some(Source::new(source.path.clone(), trial.write("")))
}

/// The violation of a workload by one client without faults.
fn violation(system: &Description, trial: &Run) -> Option<Finding> {
    let mut all = trial.violations.iter();
    let violation = all.find(|it| Some(it.broken) == doubted(system))?;
    let (name, evidence) = (violation.broken, violation.text().replace('\n', "\n  "));
    Some(Finding {
        text: format!(
            "`{name}` is violated, also in a trial without faults. Check [options.client]\n  {evidence}"
        ),
        was_answered: true,
    })
}

/// The first operation that a trial has not proved. `read` is the one that returns values.
fn finding(evidence: &Evidence, read: &'static str) -> Option<Finding> {
    let examples = evidence.examples.as_ref()?;
    let has_failed = |operation: &&str| !evidence.succeeded.contains(operation);
    let unproved = examples
        .wanted
        .iter()
        .copied()
        .find(|it| !evidence.proves(it));
    let (what, mut shown) = match (&examples.invalid, unproved) {
        (Some((operation, _)), _) => (
            format!("a response to `{operation}` is not understood"),
            vec![],
        ),
        (None, None) => return None,
        _ if has_failed(&read) => (format!("no `{read}` succeeds"), vec![read]),
        (_, Some("cas")) if has_failed(&"cas") => (
            "no `cas` with the right old value swaps".to_owned(),
            vec!["cas"],
        ),
        (_, Some(write)) if has_failed(&write) => (format!("no `{write}` succeeds"), vec![write]),
        (_, Some("delete")) => (
            format!("no `{read}` finds a key absent after `delete`"),
            vec!["delete", read],
        ),
        (_, Some(write)) => (
            format!("no `{read}` returns what `{write}` has written"),
            vec![write, read],
        ),
    };
    shown.dedup();
    let answered = shown
        .into_iter()
        .filter_map(|it| Some((it, examples.of(it)?)));
    let invalid = examples
        .invalid
        .iter()
        .map(|(operation, why)| (*operation, &**why));
    let lines = String::from_iter(
        invalid
            .chain(answered)
            .map(|(name, text)| format!("\n  {name}: {text}")),
    );
    Some(Finding {
        was_answered: !lines.is_empty(),
        text: format!("{what}, also in a trial without faults. Check [options.client]{lines}"),
    })
}
