//! `replay --why`, `--when` and `--state`: what has led to a violation, from which step on, and what a node held.

use clap::Args;
use miette::Report;
use netsplit::{NodeId, Span, Time};
use netsplit_testbed::run::{Run, RunOptions, Runnable};
use netsplit_testbed::world::probe::{Probe, States};

use crate::cli::{interrupt, print, threads};
use netsplit_report::counted;
use netsplit_report::steps::causes::Causes;
use netsplit_report::steps::{self, Steps, witness};
use netsplit_search::moment::{self, Curve, Search};

/// Events from which on a run takes many seconds to record.
const LONG_RUN: u64 = 1_000_000;

#[derive(Args)]
pub(super) struct ExplainArgs {
    /// Show the steps that the violation depends on, with the faults, restarts and changes of role among them: at most 39, and with
    /// --verbose all that are not routine.
    #[arg(long, conflicts_with_all = ["trace", "payloads", "from", "until", "node", "key", "host", "html"])]
    pub(super) why: bool,
    /// Find the step that makes the failure certain: repeat the run up to a step, and go on with other random values. With --html the page shows the curve.
    #[arg(long, conflicts_with_all = ["trace", "payloads", "node", "key", "host", "compare"])]
    pub(super) when: bool,
    /// Budget of --when in runs. Default: as many as have 30 million steps together, from 120 to 2400.
    #[arg(long, requires = "when", value_parser = clap::value_parser!(u64).range(20..))]
    runs: Option<u64>,
    /// Show the process of a node and its disk, at the violation or else at the end. In a trace, show what each of its steps has changed.
    #[arg(long, value_name = "NODE", conflicts_with_all = ["html", "host"])]
    pub(super) state: Option<String>,
    /// With --state, the instant: 2.5s.
    #[arg(long, value_name = "TIME", requires = "state", conflicts_with_all = ["trace", "payloads", "from", "until", "node", "key", "source"])]
    pub(super) at: Option<Span>,
    /// Show every step, with its number, and the file and line of each send, write, flush and event of Rust code.
    #[arg(long, conflicts_with_all = ["html", "why", "when"])]
    pub(super) source: bool,
    /// Stop before a step under gdb or lldb; NETSPLIT_DEBUGGER names another command. Default: the last step of the accused server.
    #[expect(
        clippy::option_option,
        reason = "that is clap's form of a flag whose value is optional"
    )]
    #[arg(long, value_name = "STEP", conflicts_with_all = ["trace", "payloads", "from", "until", "node", "key", "host", "html", "why", "when", "state", "source"])]
    pub(super) debug: Option<Option<u64>>,
    /// Raise SIGTRAP before this step, for a debugger that has started the program.
    #[arg(long, hide = true, value_name = "STEP")]
    pub(super) trap_at: Option<u64>,
}

/// A failing run with its steps.
pub(super) struct Failure<'a> {
    pub(super) scenario: &'a dyn Runnable,
    pub(super) run: Run,
    pub(super) steps: Steps,
}

impl<'a> Failure<'a> {
    /// Records a run for the command line's `flag`, which needs it to fail.
    pub(super) fn record(
        scenario: &'a dyn Runnable,
        seed: u64,
        flag: &str,
    ) -> Result<Failure<'a>, Report> {
        let (run, steps) = witness::run(scenario, seed, RunOptions::default(), |_| true);
        if let Some(steps) = steps {
            return Ok(Failure {
                scenario,
                run,
                steps,
            });
        }
        if run.violations.is_empty() {
            let help = "`run` names a seed that fails: pass it with --seed";
            miette::bail!(
                help = help,
                "seed {seed} passes, and {flag} explains a failure"
            );
        }
        if run.events > LONG_RUN {
            eprintln!(
                "the run has {} steps, which take long to record: `shrink` it first",
                run.events
            );
        }
        let probe = steps::with_sources(scenario);
        let (again, steps) = steps::record(scenario, seed, probe);
        if again.digest != run.digest || again.violations.is_empty() {
            let help = "`run --check-determinism` looks for the cause";
            miette::bail!(
                help = help,
                "two runs of seed {seed} differ, and {flag} has to repeat it"
            );
        }
        let run = again;
        Ok(Failure {
            scenario,
            run,
            steps,
        })
    }

    pub(super) fn print_causes(&self, is_complete: bool) {
        let violation = &self.run.violations[0];
        let causes = Causes::of(violation, &self.steps, is_complete);
        print(&(causes.text(violation, &self.steps) + "\n"));
    }

    /// Searches for the moment of loss, and prints it.
    pub(super) fn print_moment(&self, args: &ExplainArgs) -> Curve {
        let Failure {
            scenario,
            run,
            steps,
        } = self;
        let violation = &run.violations[0];
        let count = steps.count_until(violation.at + Span::micros(1));
        let last_step = steps.all[..count].last().map_or(0, |it| it.number);
        let runs = (args.runs).unwrap_or_else(|| moment::usual_runs(*scenario, run, last_step));
        eprintln!("searching with at most {}", counted(runs, "run"));
        let search = Search {
            scenario: *scenario,
            run,
            last_step,
            runs,
            threads: threads(None),
            is_interrupted: &interrupt::asked,
        };
        let curve = search.curve();
        print(&(netsplit_report::moment::text(&curve, violation, steps) + "\n"));
        curve
    }
}

/// Prints a process and its disk at an instant, or where the run shows its violation or ends.
pub(super) fn print_state(
    scenario: &dyn Runnable,
    run: &Run,
    node: NodeId,
    at: Option<Span>,
) -> Result<(), Report> {
    let violated = run.violations.first().map(|it| it.at);
    let at = at.map(|it| Time::ZERO + it);
    if let Some(at) = at.filter(|it| *it > run.ended) {
        miette::bail!(
            help = "choose an earlier --at",
            "the run ended at {}, before {at}",
            run.ended
        );
    }
    let at = at.or(violated).unwrap_or(run.ended);
    let mut probe = Probe::default();
    // A time from a trace is rounded down to microseconds, and means the steps that it shows.
    (probe.until, probe.states) = (Some(at + Span::nanos(999)), States::AtEnd(node));
    let (_, steps) = steps::record(scenario, run.seed, probe);
    let state = steps.all.iter().rev().find_map(|it| it.state.as_deref());
    let state = state.unwrap_or("its `Debug` has panicked");
    print(&format!("{node} at {at}:\n{state}\n\n"));
    Ok(())
}
