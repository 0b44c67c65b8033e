//! `netsplit replay`: repeats one run and shows it.

use std::path::PathBuf;

use clap::Args;
use miette::Report;
use netsplit::{Span, Time};
use netsplit_testbed::modes;
use netsplit_testbed::run::{Run, Runnable, Verdict};
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::GracefulStops;
use netsplit_testbed::world::runtime::Backend;

use super::exit_code::code;
use super::{Testbed, check, print, threads, write};
use crate::experiment::table;
use crate::explore::figures::Figures;
use crate::explore::shrink::Shrinker;
use crate::report::fresh_thread::on_fresh_thread;
use crate::report::trace::{self, TraceFilter};
use crate::report::{TimeRange, list_item, tested, timeline, verdict};

#[derive(Args)]
pub(super) struct ReplayArgs {
    /// The scenario file; `-` for standard input. Or a `.jsonl` file of `sweep --json`, with a failure in it.
    file: PathBuf,
    #[command(flatten)]
    options: super::experiment::OptionArgs,
    /// The seed. Default: the first of the file.
    #[arg(long, value_parser = |text: &str| text.parse::<u64>().or(Err("write one number, as in 17")))]
    seed: Option<u64>,
    /// Show every event. Default: the events that NETSPLIT_LOG selects, as in `raft=debug,world=trace`. With the name of
    /// your crate, it also selects your own `tracing` events. Without --trace, the next four flags narrow that selection, if it is set.
    #[arg(long)]
    trace: bool,
    /// Show every event, with all bytes that real servers send.
    #[arg(long)]
    payloads: bool,
    /// Show every event from this instant on: 2.5s.
    #[arg(long)]
    from: Option<Span>,
    /// Show every event up to this instant: 3.5s.
    #[arg(long)]
    until: Option<Span>,
    /// Show every event at this node, and what affects all: n3.
    #[arg(long)]
    node: Option<String>,
    /// Show every event about this key, and what affects all: k7.
    #[arg(long)]
    key: Option<String>,
    /// Write the history of client operations to this file, for `netsplit check --model kv` and other checkers. It has
    /// no revisions, so `check` misses a violation that only they show.
    #[arg(long, value_name = "FILE", conflicts_with = "host")]
    history: Option<PathBuf>,
    /// Write the run as an HTML page, with a timeline and plots of latency, throughput and lag. Of a long run it shows each event
    /// around the violation and the faults, or from --from to --until, and counts of the others.
    #[arg(long, value_name = "OUT", conflicts_with_all = ["trace", "payloads", "node", "key", "host"])]
    html: Option<PathBuf>,
    /// With --html, show a failing run beside the nearest passing one: without one fault, the injected bug, or network noise such as `loss`.
    #[arg(long, alias = "beside", requires = "html")]
    compare: bool,
    /// List each guarantee with the operations that it judged, and how often each fault struck.
    #[arg(long, short)]
    verbose: bool,
    /// Print only the digest.
    #[arg(long, hide = true, conflicts_with_all = ["trace", "html", "history"])]
    digest: bool,
    /// Tell the tracer of `run --check-determinism` which step is running.
    #[arg(long, hide = true, requires = "digest")]
    announce_steps: bool,
    /// Runtime of the nodes.
    #[arg(long, default_value = "world")]
    host: Backend,
}

impl ReplayArgs {
    fn range(&self) -> TimeRange {
        let [from, until] = [self.from, self.until].map(|at| at.map(|at| Time::ZERO + at));
        TimeRange { from, until }
    }

    /// The events to show, if any.
    fn trace_filter(&self, mode: &str) -> Result<Option<TraceFilter>, Report> {
        #[expect(
            clippy::disallowed_methods,
            reason = "it decides what is shown of the run, and nothing in it"
        )]
        let logged = std::env::var(trace::VARIABLE)
            .ok()
            .filter(|directives| !directives.is_empty());
        let added = if self.trace || self.payloads {
            ",world=trace,note=trace"
        } else {
            ""
        };
        let logged = logged.map(|directives| directives + added);
        let range = self.range();
        let filters =
            self.node.is_some() || self.key.is_some() || range.from.or(range.until).is_some();
        let filter = match (&logged, self.trace || self.payloads || filters) {
            (Some(directives), _) => Some(
                TraceFilter::read(directives, mode).map_err(|wrong| miette::miette!("{wrong}"))?,
            ),
            (None, true) => Some(TraceFilter::everything()),
            (None, false) => None,
        };
        Ok(filter.map(|it| {
            if self.payloads {
                it.with_payloads()
            } else {
                it
            }
        }))
    }
}

impl Testbed<'_> {
    pub(super) fn replay(&self, args: &ReplayArgs) -> Result<u8, Report> {
        let source = &self.one_with(&args.file, args.seed, &args.options)?;
        let scenario = modes::read(self.modes, source)?;
        check_filters(&*scenario, args)?;
        // Beside a flag that conflicts with --html, clap does not require it.
        if args.compare && args.html.is_none() {
            eprintln!("warning: --compare has no effect without --html");
        }
        super::try_reports(args.html.iter().chain(&args.history))?;
        if let Some(refusal) = scenario.refuses(args.host) {
            return Err(miette::miette!("{refusal}"));
        }
        let (range, wanted) = (args.range(), args.trace_filter(scenario.mode())?);
        let seed = args.seed.unwrap_or(scenario.seeds().start);
        let traced_run = || on_fresh_thread(|| scenario.run_traced(seed, args.host));
        if args.announce_steps {
            super::escapes::announce_steps();
        }
        let mut replication = None;
        let run = match (&args.html, wanted) {
            (Some(out), _) => {
                let passing = args.compare.then(|| self.nearest(source, seed));
                let (run, page) = match passing.transpose()? {
                    Some((passing, without)) => {
                        let both = [&*scenario, &*passing];
                        timeline::beside_in_range(both, &without, seed, &self.program, range)
                    }
                    None => timeline::of_range(&*scenario, seed, &self.program, range),
                };
                if let Some(from) = range.from.filter(|from| *from > run.ended) {
                    return Err(miette::miette!(
                        help = "choose an earlier --from",
                        "the run ended at {}, before {from}",
                        run.ended
                    ));
                }
                write(out, &page)?;
                eprintln!("the page is in {}", out.display());
                run
            }
            (None, None) if args.digest => traced_run(),
            (None, None) => {
                let (run, measured) = scenario.run_and_measure_performance(seed, args.host);
                replication = measured.and_then(|it| table::replication(&[Figures::of(&it)]));
                run
            }
            (None, Some(wanted)) => {
                let wanted = TraceFilter {
                    range,
                    node: args.node.clone(),
                    key: args.key.clone(),
                    ..wanted
                };
                print_trace(wanted, traced_run)
            }
        };
        if let Some(from) = range.from.filter(|from| *from > run.ended) {
            eprintln!("the run ended at {}, before --from {from}", run.ended);
        }
        if let Some(path) = &args.history {
            check::write(path, on_fresh_thread(|| scenario.history(seed)))?;
        }
        if args.digest {
            print(&format!("{:016x}\n", run.digest));
        } else {
            print(&summary(&*scenario, &run, replication, args.verbose));
        }
        Ok(code(Some(run.verdict())))
    }
}

impl Testbed<'_> {
    /// Nearest passing scenario, and what it lacks.
    fn nearest(&self, source: &Source, seed: u64) -> Result<(Box<dyn Runnable>, String), Report> {
        let shrinker = Shrinker {
            modes: self.modes,
            threads: threads(None),
            events: u64::MAX,
            enough: &|| false,
        };
        let failure = shrinker.first(source, seed)?.ok_or_else(|| {
            miette::miette!(
                help = "leave out --compare",
                "seed {seed} passes: there is no failure to compare"
            )
        })?;
        let (nearest, without) = shrinker.nearest(&failure).ok_or_else(|| {
            miette::miette!(
                help = "leave out --compare",
                "the run also fails without faults, so there is no passing run to compare with"
            )
        })?;
        Ok((modes::read(self.modes, &nearest)?, without))
    }
}

/// Prints the trace of a run, and warns if the run never uses the key of the filter.
fn print_trace(filter: TraceFilter, work: impl Fn() -> Run) -> Run {
    let key = filter.key.clone();
    // Line by line, so that the trace is complete if a step never returns or overflows the stack.
    let (run, is_shown) = trace::write(filter, super::stdout::for_text(), &work);
    if let (Some(key), false) = (key, is_shown) {
        // The other filters can hide the events of the key.
        let only_key = TraceFilter {
            key: Some(key.clone()),
            ..TraceFilter::everything()
        };
        let (_, is_used) = trace::write(only_key, std::io::sink(), &work);
        if !is_used {
            eprintln!(
                "no event of this run names {key}; --trace without --key shows the keys in use"
            );
        }
    }
    run
}

/// Refuses a filter that matches nothing.
fn check_filters(scenario: &dyn Runnable, args: &ReplayArgs) -> Result<(), Report> {
    if let (Some(from), Some(until)) = (args.from, args.until)
        && from > until
    {
        return Err(miette::miette!(
            help = "--from is the earlier one",
            "--from {from} is later than --until {until}"
        ));
    }
    if let Some(node) = &args.node {
        let nodes: Vec<String> = scenario.nodes().iter().map(ToString::to_string).collect();
        if !nodes.contains(node) {
            let help = format!("they are {}", nodes.join(", "));
            return Err(miette::miette!(
                help = help,
                "there is no `{node}` in this scenario"
            ));
        }
    }
    if let Some(key) = &args.key
        && key
            .strip_prefix('k')
            .is_none_or(|number| number.parse::<u32>().is_err())
    {
        return Err(miette::miette!(
            help = "keys are named k0, k1, ...",
            "`{key}` is not a key"
        ));
    }
    Ok(())
}

/// Says how far clients stayed behind the rate of the scenario, if it is more than a tenth.
fn missed_rate(scenario: &dyn Runnable, run: &Run) -> Option<String> {
    let phase = scenario.fault_phase().min(run.ended.since(Time::ZERO));
    let asked = u128::from(scenario.rate()) * u128::from(phase.as_nanos()) / 1_000_000_000;
    let (begun, rate) = (run.begun as u128, scenario.rate());
    (begun + 1 < asked - asked / 10).then(|| {
        format!("  clients began {begun} of the {asked} operations that {rate}/s would be: each has one at a time, and waits before its first")
    })
}

/// A run in a few lines.
fn summary(
    scenario: &dyn Runnable,
    run: &Run,
    replication: Option<String>,
    is_verbose: bool,
) -> String {
    let mut lines = vec![format!(
        "{}, seed {}",
        verdict::title(scenario.source()),
        run.seed
    )];
    let end = Time::ZERO + scenario.fault_phase();
    lines.extend(run.faults.iter().map(|fault| {
        let lasted = fault.lasted(run.ended).map_or_else(String::new, |lasted| {
            let cut = if run.ended >= end && fault.lasted_until(end) {
                ", until the fault phase ended"
            } else {
                ""
            };
            format!(", for {lasted}{cut}")
        });
        format!("  {}  {}{lasted}", fault.at, fault.text)
    }));
    // Those of a run that passes are among its gaps.
    lines.extend(run.idle_faults.iter().filter(|_| run.verdict() != Verdict::Holds).map(|line| {
        format!(
            "  the [[fault]] in line {line} affected nothing: no message, disk access or lookup that it applies to occurred"
        )
    }));
    lines.extend(run.stop_warnings().iter().map(|line| format!("  {line}")));
    let killed = GracefulStops::warning([run.graceful_stops]);
    lines.extend(killed.map(|warning| format!("  {warning}")));
    lines.extend(scenario.program().map(|it| format!("  started {it}")));
    let warnings = scenario.warnings().iter();
    lines.extend(warnings.map(|warning| format!("  {}", warning.in_one_line())));
    lines.extend(missed_rate(scenario, run));
    let service = verdict::service(scenario, run);
    lines.extend(
        service
            .iter()
            .chain(&replication)
            .map(|line| format!("  {line}")),
    );
    lines.extend(verdict::gauges(run));
    if let Some(converged) = run.converged {
        let converged = converged.as_millis_f64();
        lines.push(format!(
            "  recovered {converged:.1} ms after the fault phase"
        ));
    }
    if is_verbose {
        lines.extend(tested::aligned(&tested::counts(&run.tested)));
    }
    lines.extend(
        tested::all_violations(run).map(|violation| list_item(&format!("VIOLATED {violation}"))),
    );
    lines.extend(run.unknown.iter().map(|why| format!("  UNKNOWN {why}")));
    if run.verdict() == Verdict::Holds {
        let gaps = tested::gaps_of_run(scenario, run);
        lines.extend(gaps.iter().map(|gap| format!("  not tested: {gap}")));
        lines.push("  no violation".into());
    }
    lines.push(format!(
        "  digest {:016x}, {}",
        run.digest,
        verdict::identity(scenario.source())
    ));
    lines.join("\n") + "\n"
}
