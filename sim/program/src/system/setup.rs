//! Whether the setup has left the run something to test.

use netsplit::Time;
use netsplit_testbed::run::Run;
use netsplit_testbed::scenario::Setup;
use netsplit_testbed::world::{FaultPart, RECOVERS};

use super::shared;

const REMEDY: &str =
    "Set times_from = \"setup\" under [options], so that all times count from its end";

/// Makes a run unknown whose setup never ended, or ended too late. `complaints` are those of its nodes.
pub(super) fn judge(scenario: &Setup, run: &mut Run, shared: &shared::Run, complaints: &str) {
    let is_stuck = shared.setup_done < shared.system.options.setup.len()
        && shared.starts.keys().any(|it| it.is_client());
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
    } else if shared.is_setup_overdue {
        Some("the servers were not set up when the faults began. Raise `recovery`".to_owned())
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
    let mut faults = (0..scenario.faults.len()).filter(|it| !scenario.faults[*it].is_step());
    match scenario.expect.has_optional_faults {
        true => (faults.clone().count() > 0 && faults.all(|it| is_spent(&it)))
            .then(|| "all faults".to_owned()),
        false => faults.find(is_spent).map(|index| {
            let (key, line) = (&scenario.fault_keys[index], scenario.faults[index].line);
            format!("the [[fault]] `{key}` in line {line}")
        }),
    }
}
