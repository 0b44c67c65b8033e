//! `run --check-determinism`: repeats the runs in fresh processes, and fails the scenarios whose runs differ.

use netsplit_report::verdict;
use netsplit_testbed::run::{Run, Runnable, Summary, Verdict};

use super::RunArgs;
use crate::cli::{determinism, interrupt, print, progress, threads};

pub(super) const NOT_REPEATED: &str = "interrupted: not all runs were repeated";

/// Repeats runs in fresh processes. Returns what they show, and the reason if not all were repeated.
pub(super) fn repeat(
    scenarios: &[Box<dyn Runnable>],
    jobs: &[netsplit_search::Job],
    runs: &[Run],
    args: &RunArgs,
) -> (determinism::Checked, Option<String>) {
    let (bar, threads) = (progress(jobs.len() as u64), threads(args.jobs));
    let (guard, done) = (args.guard(), || bar.inc(1));
    let checked = determinism::check(scenarios, (jobs, runs), args.host, guard, threads, done);
    let interruption = match &checked.error {
        _ if interrupt::asked() => Some(NOT_REPEATED.to_owned()),
        Some(error) => Some(format!("a run could not be repeated: {error}")),
        None => None,
    };
    (checked, interruption)
}

/// Prints the runs that differed in a fresh process or left the simulation, and fails their scenarios. Their rows were printed before
/// the check, so they are printed again.
pub(super) fn report_check(checked: &determinism::Checked, rows: &mut [(&dyn Runnable, Summary)]) {
    for finding in &checked.findings {
        let (place, seed) = finding.job;
        let (scenario, summary) = &mut rows[place];
        let why = format!("seed {seed}: {}", finding.text);
        print(&format!("\n{}, {why}\n", verdict::title(scenario.source())));
        if finding.fails {
            summary.add_finding(Verdict::Violated, why);
        }
    }
    if let Some(why) = &checked.untraced {
        print(&format!(
            "\nnot checked: whether the code under test uses real clocks, files, sockets or threads; {why}\n"
        ));
    }
    let failing = || checked.findings.iter().filter(|it| it.fails);
    let failed = (0..rows.len()).filter(|place| failing().any(|it| it.job.0 == *place));
    let failed: Vec<_> = failed.map(|place| rows[place].clone()).collect();
    if !failed.is_empty() {
        let table = verdict::table(&failed);
        print(&format!(
            "
results after the check of determinism:
{table}
"
        ));
    }
}

pub(super) fn print_repeated(runs: usize) {
    let which = match runs {
        1 => "the run".to_owned(),
        _ => format!("each of {runs} runs"),
    };
    print(&format!(
        "\n{which} gave the same digest in a fresh process\n"
    ));
}
