//! The command line.

mod artifacts;
mod bench;
mod check;
mod ci;
mod detect_bugs;
mod determinism;
mod event_pairs;
mod exit_code;
mod files;
mod interrupt;
mod merge;
mod replay;
mod shrink;
mod stdout;
mod summary;
mod sweep;
mod watchdog;

use std::ffi::OsString;
use std::io::{self, IsTerminal};
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::thread;

use clap::{Args, Parser, Subcommand};
use indicatif::{ProgressBar, ProgressStyle};
use miette::Report;
use netsplit_format::source::nearest;
use netsplit_testbed::modes::{self, AnyMode};
use netsplit_testbed::run::{Run, Runnable, Summary, Verdict};
use netsplit_testbed::scenario::{Source, scenario_seeds};
use netsplit_testbed::world::runtime::Backend;

use self::exit_code::{INVALID, SUCCESS, code};
use self::files::{create, file, try_folder, try_reports, try_target, write, wrong};
use self::stdout::print;
use crate::explore;
use crate::report::{counted, diagnostic, editor_schema, list, manual, schema, verdict};

/// Budget of events for all shipped scenarios: a minute and a half on two slow cores at 250,000 events a second each.
const BUDGET: u64 = 40_000_000;

/// Folder of the scenarios, if none are embedded.
const FOLDER: &str = "scenarios";

/// Number of scenarios up to which `run` also tells what clients lost.
const FEW: usize = 3;

/// A deterministic simulation testbed for replication protocols.
///
/// Without a command, every shipped scenario is run, on as many of its seeds as a budget of events allows. Exit code: 0 all
/// as expected, 1 a violation, 2 an unknown result, 3 an invalid command or scenario.
#[derive(Parser)]
#[command(name = "netsplit", version, max_term_width = 100)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand)]
enum Command {
    /// Run scenario files, or all scenarios in a folder.
    Run(RunArgs),
    /// Repeat one run, and show it.
    Replay(replay::ReplayArgs),
    /// Run generated scenarios, one for each seed, with faults that the mode survives.
    Sweep(sweep::SweepArgs),
    /// Run a sweep for some minutes. The name of release 0.1.0.
    #[command(hide = true)]
    Explore(sweep::ExploreArgs),
    /// Merge the results of sweeps, written by `sweep --json`.
    #[command(alias = "report")]
    Merge(merge::MergeArgs),
    /// Shrink a failing scenario to a minimal one with the same failure.
    Shrink(shrink::ShrinkArgs),
    /// Test the testbed: inject each known bug, and report how soon a sweep finds it.
    #[command(alias = "exam")]
    DetectBugs(detect_bugs::DetectBugsArgs),
    /// Measure throughput, latency and cost of each mode in virtual time.
    Bench(bench::BenchArgs),
    /// Check a history that was recorded elsewhere, by Jepsen for example.
    ///
    /// Exit code: 0 the model holds, 1 it is violated, 2 it cannot be decided, 3 the file is not such a history. In JSON each
    /// line is an event: {"process": 0, "type": "invoke", "f": "write", "value": 3}, and later the same with type "ok" (done),
    /// "fail" (not done) or "info" (unknown). If there are several objects, "key" names the one that an event is about.
    Check(check::CheckArgs),
    /// List modes, with their roles, operations, options, guarantees, invariants and injected bugs; and faults.
    List {
        /// Only this mode; `faults` for the faults alone.
        mode: Option<String>,
    },
    /// Print the JSON Schema of scenario files, for editors.
    Schema {
        /// Only for scenarios of this mode, whose words are then completed in every editor.
        mode: Option<String>,
        /// Print the manual of scenario files instead, or that of a mode.
        #[arg(long, value_name = "MODE", num_args = 0..=1)]
        #[expect(clippy::option_option, reason = "a flag whose value can be omitted")]
        readme: Option<Option<String>>,
    },
}

#[derive(Args)]
struct RunArgs {
    /// Scenario files, or folders of them; `-` for standard input.
    #[arg(required = true)]
    paths: Vec<PathBuf>,
    /// One seed instead of the file's.
    #[arg(long, conflicts_with = "seeds", value_parser = one_seed)]
    seed: Option<u64>,
    /// A range of seeds instead of the file's, without the last: 0..1000. A violation that the file expects then fails too.
    #[arg(long, value_parser = scenario_seeds, value_name = "A..B")]
    seeds: Option<Range<u64>>,
    /// Repeat each run in a fresh process, and show the first event that differs, if any.
    #[arg(long, alias = "twice")]
    check_determinism: bool,
    /// Number of threads. Default: all cores.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,
    #[command(flatten)]
    ci: ci::CiArgs,
    /// Runtime of the nodes. A protocol should pass on each.
    #[arg(long, default_value = "world")]
    host: Backend,
}

/// Context of a command.
struct Testbed<'a> {
    modes: &'a [&'a dyn AnyMode],
    /// Embedded scenarios: default of a run without arguments, and fallback for paths without a file.
    shipped: &'a [Source],
    /// Name of the program.
    program: String,
}

/// Runs the command line of this process with these modes and embedded scenarios. Without embedded ones, the folder
/// `scenarios` is used.
pub fn main(modes: &[&dyn AnyMode], scenarios: &[Source]) -> ExitCode {
    ExitCode::from(run(modes, scenarios, std::env::args_os()))
}

/// Runs a command line whose first word is the program's name, and returns the exit code.
pub fn run(
    modes: &[&dyn AnyMode],
    scenarios: &[Source],
    args: impl IntoIterator<Item = OsString>,
) -> u8 {
    let mut args = args.into_iter().peekable();
    let program = args.peek().map(Path::new).and_then(Path::file_stem);
    let testbed = Testbed {
        modes,
        shipped: scenarios,
        program: program.map_or("netsplit".into(), |name| {
            name.to_string_lossy().into_owned()
        }),
    };
    let cli = match Cli::try_parse_from(args) {
        Ok(cli) => cli,
        Err(error) => {
            // Help and version are asked for; anything else is wrong.
            let wrong = error.use_stderr();
            let _ = error.print();
            return if wrong { INVALID } else { SUCCESS };
        }
    };
    if let Err(error) = modes.iter().try_for_each(|mode| mode.check_declaration()) {
        diagnostic::print(&error);
        return INVALID;
    }
    watchdog::start();
    let done = match cli.command {
        None => testbed.run_shipped(),
        Some(Command::Run(args)) => testbed.run_paths(&args),
        Some(Command::Replay(args)) => testbed.replay(&args),
        Some(Command::Sweep(args)) => testbed.sweep(&args),
        Some(Command::Explore(args)) => testbed.sweep(&(&args).into()),
        Some(Command::Merge(args)) => testbed.merge(&args),
        Some(Command::Shrink(args)) => testbed.shrink(&args),
        Some(Command::DetectBugs(args)) => testbed.detect_bugs(&args),
        Some(Command::Bench(args)) => testbed.bench(&args),
        Some(Command::Check(args)) => check::run(&args),
        Some(Command::List { mode }) => list(modes, mode.as_deref()),
        Some(Command::Schema { mode, readme }) => {
            print_form(modes, mode.as_deref(), readme.as_ref())
        }
    };
    let code = done.unwrap_or_else(|report| {
        diagnostic::print(report.as_ref());
        INVALID
    });
    match stdout::finish() {
        None => code,
        Some(error) => {
            eprintln!("standard output: {error}");
            INVALID
        }
    }
}

impl Testbed<'_> {
    /// Runs every shipped scenario, on as many of its seeds as [`BUDGET`] allows.
    fn run_shipped(&self) -> Result<u8, Report> {
        let scenarios = if self.shipped.is_empty() {
            self.read(&self.sources(&[PathBuf::from(FOLDER)])?)?
        } else {
            self.read(self.shipped)?
        };
        let bar = progress(scenarios.iter().map(|one| one.seeds().count() as u64).sum());
        let runs = explore::budget::within(&scenarios, BUDGET, threads(None), || bar.inc(1));
        bar.finish_and_clear();
        let mut cut = 0;
        let mut rows: Vec<(&dyn Runnable, Summary)> = Vec::new();
        for (scenario, runs) in scenarios.iter().zip(runs) {
            let is_cut = runs.len() < scenario.seeds().count();
            cut += usize::from(is_cut);
            // An expected violation has been looked for until it was found.
            let whole = !is_cut || !scenario.violated().is_empty();
            rows.push((&**scenario, Summary::of(&**scenario, &runs, whole)));
        }
        self.tell(&rows, Backend::Default);
        if cut > 0 {
            print(&format!(
                "\n{} ran on the first seeds only; `{} run PATH` runs all\n",
                counted(cut as u64, "scenario"),
                self.program
            ));
        }
        Ok(code(rows.iter().map(|(_, summary)| summary.verdict).max()))
    }

    fn tell(&self, rows: &[(&dyn Runnable, Summary)], backend: Backend) {
        let table = verdict::table(rows);
        let failures = verdict::failures(rows, &self.program, backend);
        print(&format!("{table}\n{failures}"));
    }

    fn run_paths(&self, args: &RunArgs) -> Result<u8, Report> {
        let mut scenarios = self.read(&self.sources(&args.paths)?)?;
        let mut refused = Vec::new();
        scenarios.retain(|scenario| {
            let refusal = scenario.refuses(args.host);
            let title = || verdict::title(scenario.source());
            refused.extend(
                refusal
                    .iter()
                    .map(|why| format!("{} is skipped: {why}", title())),
            );
            refusal.is_none()
        });
        if scenarios.is_empty() {
            return Err(miette::miette!("{}", refused.join("\n")));
        }
        let code = self.play(&scenarios, args)?;
        if !refused.is_empty() {
            print(&format!("\n{}\n", refused.join("\n")));
        }
        Ok(code)
    }

    /// Reads scenarios; all errors are reported.
    fn read(&self, sources: &[Source]) -> Result<Vec<Box<dyn Runnable>>, Report> {
        let (good, mut bad): (Vec<_>, Vec<_>) = sources
            .iter()
            .map(|source| modes::read(self.modes, source))
            .partition(Result::is_ok);
        if let Some(Err(last)) = bad.pop() {
            bad.into_iter()
                .filter_map(Result::err)
                .for_each(|problem| diagnostic::print(&problem));
            return Err(last.into());
        }
        Ok(good.into_iter().flatten().collect())
    }

    /// Scenario files at these paths: on disk, on standard input, or embedded.
    fn sources(&self, paths: &[PathBuf]) -> Result<Vec<Source>, Report> {
        let mut sources = Vec::new();
        for path in paths {
            let before = sources.len();
            if path.is_dir() {
                sources.extend(files::scenarios_in(path)?);
            } else if path.exists() || path == Path::new("-") {
                sources.push(file(path)?);
            } else {
                // By path, or by the name in the table of results.
                let below = |source: &&Source| {
                    let title = verdict::title(source);
                    Path::new(&source.path).starts_with(path) || Path::new(&title).starts_with(path)
                };
                sources.extend(self.shipped.iter().filter(below).cloned());
            }
            if sources.len() == before {
                return Err(miette::miette!(
                    help = self.path_help(path),
                    "{}: no scenario there",
                    path.display()
                ));
            }
        }
        Ok(sources)
    }

    /// Help for a path without scenarios: the nearest embedded scenario of the same folder, if any is similar.
    fn path_help(&self, path: &Path) -> String {
        let title = verdict::title(&Source::new(path.display().to_string(), ""));
        let (folder, name) = title.split_at(title.rfind('/').map_or(0, |slash| slash + 1));
        let titles: Vec<String> = self.shipped.iter().map(verdict::title).collect();
        let below = titles.iter().filter_map(|title| title.strip_prefix(folder));
        let names: Vec<&str> = below.filter(|name| !name.contains('/')).collect();
        match nearest(name, &names) {
            Some(near) => format!("did you mean `{folder}{near}`?"),
            None => "name a .toml file or a folder of them".to_owned(),
        }
    }

    /// Runs scenarios on the requested seeds or their own, and prints the table.
    fn play(&self, scenarios: &[Box<dyn Runnable>], args: &RunArgs) -> Result<u8, Report> {
        let one = args.seed.map(|seed| seed..seed.saturating_add(1));
        let seeds = one.or_else(|| args.seeds.clone());
        let (twice, backend) = (args.check_determinism, args.host);
        let of = |scenario: &dyn Runnable| seeds.clone().unwrap_or_else(|| scenario.seeds());
        let jobs: Vec<explore::Job> = (0..)
            .zip(scenarios)
            .flat_map(|(place, scenario)| of(&**scenario).map(move |seed| (place, seed)))
            .collect();
        let threads = threads(args.jobs);
        args.ci.try_targets()?;
        let (mut rows, runs) = self.rows(scenarios, &jobs, seeds.is_none(), backend, threads);
        let (made, all) = (runs.len(), jobs.len());
        let is_whole = made == all;
        let mut interruption = (!is_whole).then(|| match all {
            1 => "interrupted: the run was not made".to_owned(),
            _ => format!("interrupted: {made} of {all} runs were made"),
        });
        let mut divergences = Vec::new();
        if twice && is_whole {
            let bar = progress(jobs.len() as u64);
            for found in
                determinism::check(scenarios, &jobs, &runs, backend, threads, || bar.inc(1))
            {
                match found {
                    Ok(divergence) => divergences.push(divergence),
                    Err(error) => {
                        interruption = Some(format!("a run could not be repeated: {error}"))
                    }
                }
            }
        }
        if let Some(interruption) = &interruption {
            print(&format!("\n{interruption}\n"));
        }
        print(&verdict::losses(&rows));
        print(&verdict::unchecked_bounds(&rows));
        print(&verdict::failures(&rows, &self.program, backend));
        for divergence in &divergences {
            let (place, seed) = divergence.job;
            let (scenario, summary) = &mut rows[place];
            let why = format!(
                "seed {seed}: NOT DETERMINISTIC, - here, + in a fresh process\n{}",
                divergence.story
            );
            print(&format!("\n{}, {why}\n", verdict::title(scenario.source())));
            summary.verdict = Verdict::Violated;
            summary.why.push(why);
        }
        self.write_reports(&args.ci, &rows, backend, interruption.as_deref())?;
        if twice && interruption.is_none() && divergences.is_empty() {
            let which = match all {
                1 => "the run".to_owned(),
                _ => format!("each of {all} runs"),
            };
            print(&format!(
                "\n{which} gave the same digest in a fresh process\n"
            ));
        }
        let worst = rows.iter().map(|(_, summary)| summary.verdict).max();
        // What was not run is not known.
        let missing = interruption.map(|_| Verdict::Unknown);
        Ok(code(worst.max(missing)))
    }

    /// Makes all runs, and prints the row of each scenario as soon as its runs are done. An interrupted scenario has those that
    /// were.
    fn rows<'a>(
        &self,
        scenarios: &'a [Box<dyn Runnable>],
        jobs: &[explore::Job],
        whole: bool,
        backend: Backend,
        threads: usize,
    ) -> (Vec<(&'a dyn Runnable, Summary)>, Vec<Run>) {
        let terminal = console::Term::stdout().size_checked();
        let form = verdict::Rows::of(
            scenarios.iter().map(|scenario| &**scenario),
            terminal.map(|(_, columns)| columns.into()),
        );
        let bar = progress(jobs.len() as u64);
        bar.suspend(|| print(&(form.head() + "\n")));
        let (mut rows, mut runs, mut first) = (Vec::new(), Vec::new(), 0);
        let mut finish = |runs: &[Run], from: usize, whole| {
            let scenario = &*scenarios[jobs[from].0];
            let summary = Summary::of(scenario, runs, whole);
            bar.suspend(|| print(&(form.row(scenario, &summary) + "\n")));
            rows.push((scenario, summary));
        };
        let _ = interrupt::asked();
        let run = |scenario: &dyn Runnable, seed| match scenarios.len() <= FEW {
            true => scenario.run_and_measure_service(seed, backend),
            false => scenario.run(seed, backend),
        };
        explore::each_by(run, scenarios, jobs, threads, |run| {
            bar.inc(1);
            runs.push(run);
            let (last, next) = (jobs[runs.len() - 1], jobs.get(runs.len()));
            if next.is_none_or(|next| next.0 != last.0) {
                finish(&runs[first..], first, whole);
                first = runs.len();
            }
            match interrupt::asked() {
                true => ControlFlow::Break(()),
                false => ControlFlow::Continue(()),
            }
        });
        if runs.len() > first {
            finish(&runs[first..], first, false);
        }
        bar.finish_and_clear();
        (rows, runs)
    }

    /// One scenario: a file, or standard input.
    fn one(&self, path: &Path) -> Result<Source, Report> {
        let sources = self.sources(&[path.to_owned()])?;
        <[Source; 1]>::try_from(sources)
            .map(|[source]| source)
            .map_err(|_| miette::miette!("{} is a folder: name one file in it", path.display()))
    }
}

/// Requested number of threads, or the number of cores.
fn threads(asked: Option<u16>) -> usize {
    let cores = || thread::available_parallelism().ok().map(usize::from);
    asked.map(usize::from).or_else(cores).unwrap_or(1)
}

/// Progress bar on a terminal; hidden elsewhere.
fn progress(runs: u64) -> ProgressBar {
    if !io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{bar:40} {pos}/{len} runs, {per_sec}, {eta} to go");
    ProgressBar::new(runs).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

/// The mode of this name.
fn find_mode<'a>(modes: &[&'a dyn AnyMode], name: &str) -> Result<&'a dyn AnyMode, Report> {
    let found = modes.iter().find(|mode| mode.name() == name);
    found.copied().ok_or_else(|| {
        let known: Vec<&str> = modes.iter().map(|mode| mode.name()).collect();
        let mut help = suggestion(name, &known);
        if Path::new(name).extension().is_some_and(|it| it == "toml") {
            help += "; `run FILE --seeds 0..1000` tries a scenario file with many seeds";
        }
        miette::miette!(help = help, "`{name}` is not a mode")
    })
}

/// A single seed.
fn one_seed(text: &str) -> Result<u64, String> {
    let seed = text.parse().ok().filter(|seed| *seed < u64::MAX);
    seed.ok_or_else(|| match scenario_seeds(text) {
        Ok(_) => format!("for a range write --seeds {text}"),
        Err(_) => "write a number, as in 17".to_owned(),
    })
}

/// The nearest known name, if any is similar, and all of them.
fn suggestion(name: &str, known: &[&str]) -> String {
    if known.is_empty() {
        return "there are none".into();
    }
    let near = nearest(name, known);
    let near = near.map_or_else(String::new, |near| format!("did you mean `{near}`? "));
    format!("{near}known: {}", known.join(", "))
}

fn list(modes: &[&dyn AnyMode], only: Option<&str>) -> Result<u8, Report> {
    let wanted = match only {
        Some("faults") if find_mode(modes, "faults").is_err() => Vec::new(),
        Some(name) => vec![find_mode(modes, name)?],
        None => modes.to_vec(),
    };
    print(&list::render(&wanted, &schema::docs(modes)));
    Ok(SUCCESS)
}

/// Prints the schema or the manual of scenario files, of all modes or of one.
fn print_form(
    modes: &[&dyn AnyMode],
    mode: Option<&str>,
    readme: Option<&Option<String>>,
) -> Result<u8, Report> {
    let name = readme.and_then(Option::as_deref).or(mode);
    let only = name.map(|name| find_mode(modes, name)).transpose()?;
    let text = match (readme, only) {
        (None, None) => format!("{:#}\n", editor_schema::of(modes)),
        (None, Some(mode)) => format!("{:#}\n", editor_schema::of(&[mode])),
        (Some(_), None) => manual::render(modes),
        (Some(_), Some(mode)) => manual::page(mode),
    };
    print(&text);
    Ok(SUCCESS)
}
