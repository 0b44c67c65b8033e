//! Whether the system has started, and its setup has left the run something to test.

use netsplit::{Span, Time};
use netsplit_testbed::faults::FaultSpec;
use netsplit_testbed::run::Run;
use netsplit_testbed::run::claims::{ClaimKind, Evidence, SETUP};
use netsplit_testbed::scenario::Setup;
use netsplit_testbed::world::{FaultPart, RECOVERS};

use super::calm;
use super::mode::{COMMANDS_SUCCEED, KEEPS_RUNNING};
use super::options::Options;
use super::shared::{self, Aim};
use crate::harness::composer::PATIENCE;

const REMEDY: &str =
    "Set times_from = \"setup\" under [options], so that all times count from its end";

const MORE_TIME: &str = "If it only needs more time, raise `recovery` under [options]";

/// Acquits a system that does not start without faults either, or whose start takes most of the time that we give a recovery.
pub(super) fn judge_start(run: &mut Run, shared: &shared::Run) {
    let (Some(first), Aim::Test, None) =
        (run.violations.first(), &shared.aim, &shared.guests.trouble)
    else {
        return;
    };
    let recovery = shared.system.options.recovery;
    let is_slow = |start: Span| {
        first.broken == RECOVERS && recovery == Options::default().recovery && start * 2 > recovery
    };
    let started = shared.started_at.map(|at| at.since(Time::ZERO));
    if shared.has_crashed_after_start
        || ![KEEPS_RUNNING, RECOVERS].contains(&first.broken)
        || started.is_some_and(|start| !is_slow(start))
    {
        return;
    }
    let calm = match shared.system.is_driven {
        // The clients of a Rust test cannot be put into a trial.
        true if started.is_none() && run.faults.iter().all(|fault| fault.at > first.at) => {
            Err(first.text())
        }
        true => return,
        false => calm::time_of_start(&shared.source),
    };
    match calm {
        Err(what) => run.make_unknown(format!("the system does not start, even without faults. {MORE_TIME}\n  {what}")),
        Ok(start) if is_slow(start) => run.acquit(&format!(
            "the system takes {start} to start without faults, and has only {recovery} to recover. Raise `recovery` under [options]"
        )),
        Ok(_) => {}
    }
}

/// Adds the claim that a harness has said that it is set up. Without that, a test command that fails may only have come too early.
pub(super) fn judge_signal(scenario: &Setup, run: &mut Run, shared: &shared::Run) {
    let why = || {
        format!(
            "no guest has sent `setup_complete`, the line `antithesis_setup`, within {}. {MORE_TIME}{}",
            shared.system.options.recovery * PATIENCE,
            shared.logs_without_signal
        )
    };
    let has_failed = run
        .violations
        .first()
        .is_some_and(|first| first.broken == COMMANDS_SUCCEED);
    if shared.lacks_signal && has_failed && !scenario.expect.is_untested(SETUP) {
        run.acquit(&why());
    }
    if shared.lacks_signal || shared.guests.assertions.is_set_up {
        run.tested.of_mode.add(
            ClaimKind::Setup,
            SETUP,
            Evidence::counted(u64::from(!shared.lacks_signal), why),
        );
    }
}

/// Makes a run unknown whose setup never ended, or ended too late. `complaints` are those of its nodes.
pub(super) fn judge(scenario: &Setup, run: &mut Run, shared: &shared::Run, complaints: &str) {
    let is_stuck = shared.setup_done < shared.system.options.setup.len()
        && shared.guests.starts.keys().any(|it| it.is_client());
    let why = if is_stuck {
        // No operation was begun, so the system has not failed any.
        run.violations.retain(|it| it.broken != RECOVERS);
        let remedy = match scenario.waits_for_setup {
            true => String::new(),
            false => format!("\n  Do faults disturb it? {REMEDY}"),
        };
        Some(format!(
            "`setup` has not ended, so nothing was tested{complaints}{remedy}"
        ))
    } else if let Some(what) = &shared.overdue {
        Some(format!(
            "the system was not set up when the faults began, since {what}. {MORE_TIME}{complaints}"
        ))
    } else if scenario.waits_for_setup {
        None
    } else {
        let spent = run.set_up.and_then(|end| spent(scenario, run, end));
        spent.map(|what| format!("`setup` outlasts {what}. {REMEDY}"))
    };
    let why = why.filter(|_| run.violations.is_empty());
    run.unknown.splice(run.missed..run.missed, why);
}

/// What was over when the setup ended, unless the file accepts that.
fn spent(scenario: &Setup, run: &Run, end: Time) -> Option<String> {
    let is_accepted = |name| scenario.expect.is_untested(name);
    // A fault at a point or on a file may be meant for the start.
    let is_timed = |spec: &FaultSpec| !spec.is_step() && !spec.is_narrow();
    let mut faults = (0..scenario.faults.len()).filter(|it| is_timed(&scenario.faults[*it]));
    if scenario.expect.has_optional_faults
        && scenario.last_fault().is_some()
        && faults.clone().count() == 0
    {
        return None;
    }
    if end >= Time::ZERO + scenario.length {
        return (!is_accepted("workload")).then(|| "the fault phase".to_owned());
    }
    let last_effect = |part: &FaultPart| {
        [part.until, part.from]
            .into_iter()
            .find(|it| *it < Time::NEVER)
    };
    let is_spent = |index: &usize| {
        let records = run.faults.iter().filter(|it| it.spec == Some(*index));
        let last = records
            .flat_map(|it| &it.parts)
            .filter_map(last_effect)
            .max();
        last.is_some_and(|it| it <= end) && !is_accepted(&scenario.fault_keys[*index])
    };
    match scenario.expect.has_optional_faults {
        true => (faults.clone().count() > 0 && faults.all(|it| is_spent(&it)))
            .then(|| "all faults".to_owned()),
        false => faults.find(is_spent).map(|index| {
            let (key, line) = (&scenario.fault_keys[index], scenario.faults[index].line);
            format!("the [[fault]] `{key}` in line {line}")
        }),
    }
}
