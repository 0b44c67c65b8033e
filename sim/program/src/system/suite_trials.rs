//! The further runs that a test suite needs: its rehearsal, and those that confirm a failure.
//!
//! Each depends only on a scenario and a seed, so the verdict of a run is the same in a sweep and alone.

use std::sync::Arc;

use netsplit_testbed::Source;
use netsplit_testbed::run::Measures;
use netsplit_testbed::scenario::document::Document;

use super::calm::{Trials, apart, at_rest};
use super::scenario::SystemScenario;
use super::shared::Aim;
use crate::suite::rehearsal::Rehearsal;
use crate::suite::report::Finished;
use crate::suite::schedule::Plan;

/// Why a suite can test nothing.
#[derive(Clone)]
pub(super) struct Lack {
    pub(super) text: String,
    /// Whether its service does not end by itself, and so may be no suite.
    pub(super) never_ends: bool,
}

/// What a trial has shown.
struct Trial {
    name: String,
    /// The runs of the suite, in the order of their starts.
    runs: Vec<Finished>,
    /// What has gone wrong beside the tests.
    trouble: Option<String>,
}

fn make(source: &Source, seed: u64, plan: Plan) -> Result<Trial, String> {
    let scenario =
        SystemScenario::read_whole(source, None).map_err(|error| error.without_place())?;
    Ok(scenario.run_for(
        (seed, Aim::Suite(plan)),
        Measures::Nothing,
        |shared, run| {
            let mut runs = shared.suite_runs.clone();
            netsplit::sorted::SharedSort::shared_sort_by_key(&mut runs[..], |run| run.number);
            let violations = run.violations.iter().map(|violation| violation.text());
            let trouble = violations.chain(run.unknown.iter().cloned()).next();
            Trial {
                name: scenario.options().test.service.clone().unwrap_or_default(),
                runs,
                trouble: trouble.filter(|_| shared.measured.is_none()),
            }
        },
    ))
}

fn rehearse(source: &Source) -> Result<Arc<Rehearsal>, Lack> {
    let lack = |text| Lack {
        text,
        never_ends: false,
    };
    let Trial {
        name,
        runs,
        trouble,
    } = make(source, 0, Plan::Rehearsal).map_err(lack)?;
    match (runs.first(), trouble) {
        (_, Some(trouble)) => Err(lack(format!(
            "the system does not start, or does not last through the suite `{name}`, even without faults: {trouble}"
        ))),
        (Some(first), _) if first.hangs => Err(Lack {
            text: format!(
                "the suite `{name}` does not end within {} without faults. If it only needs more time, raise `recovery` under [options]{}",
                first.ended.since(first.started),
                String::from_iter(first.cases.iter().map(|case| case.quoted()))
            ),
            never_ends: true,
        }),
        _ => Rehearsal::of(&name, &runs).map(Arc::new).map_err(lack),
    }
}

/// What the suite of a scenario does without faults. All scenarios of a sweep share that.
pub(super) fn rehearsal(source: &Source) -> Result<Arc<Rehearsal>, Lack> {
    static KNOWN: Trials<Result<Arc<Rehearsal>, Lack>> = Trials::new();
    let known = at_rest(source)
        .and_then(|source| KNOWN.result(source.text.clone(), || Ok(rehearse(&source))));
    known.unwrap_or_else(|text| {
        Err(Lack {
            text,
            never_ends: false,
        })
    })
}

/// The run of the suite that a patient plan holds; none if it has not ended.
pub(super) fn patient_run((source, seed): (&Source, u64), plan: Plan) -> Option<Finished> {
    let trial = apart(|| make(source, seed, plan)).ok()?;
    trial.runs.into_iter().find(|run| plan.ends_with(run))
}

/// At least so many runs of the suite under this seed, without faults. The candidates of a shrinking share them.
pub(super) fn calm_runs((source, seed): (&Source, u64), count: usize) -> Arc<Vec<Finished>> {
    static KNOWN: Trials<Arc<Vec<Finished>>> = Trials::new();
    let mut document = Document::read(source).unwrap_or_default();
    document
        .0
        .retain(|key, _| !["fault", "step", "expect", "heal", "prefix_seed"].contains(&key));
    document.set(&["seeds"], Some("0..1".into()));
    document.set(&["duration"], Some("1s".into()));
    let (source, count) = (
        Source::new(source.path.clone(), document.write("")),
        count.next_power_of_two(),
    );
    let trial = || {
        let mut runs = make(&source, seed, Plan::Count(count))?.runs;
        // They are kept for as long as the process lives.
        runs.iter_mut().for_each(|run| {
            run.wire = Default::default();
            run.cases.retain(|case| case.failure.is_some());
        });
        Ok(Arc::new(runs))
    };
    KNOWN
        .result(format!("{seed} {count}\n{}", source.text), trial)
        .unwrap_or_default()
}

/// The last run of a plan without faults; none if it has not ended.
pub(super) fn last_run(source: &Source, plan: Plan) -> Option<Finished> {
    static KNOWN: Trials<Option<Finished>> = Trials::new();
    let source = at_rest(source).ok()?;
    let trial = || {
        let mut runs = make(&source, 0, plan)?.runs.into_iter();
        Ok(runs.find(|run| plan.ends_with(run)))
    };
    KNOWN
        .result(format!("{plan:?}\n{}", source.text), trial)
        .ok()?
}
