//! `netsplit maelstrom test`: searches for a failing seed, stores and prints the worst run, and shrinks a failure.

use std::path::Path;
use std::sync::Mutex;

use miette::{Report, miette};
use netsplit_program::{MODE, Record};
use netsplit_report::output::lock;
use netsplit_testbed::run::Verdict;
use netsplit_testbed::scenario::{ScenarioError, Source};
use netsplit_testbed::world::runtime::Backend;
use netsplit_workloads::CheckOptions;

use super::flags::TestArgs;
use super::net_log::NetLog;
use super::scenario::{Scenarios, as_flag_error};
use super::search::{Found, Recorded, Search, first_seed};
use super::store::{Folder, STORE};
use super::{CRASH, USAGE, results, summary};
use crate::cli::check_store::{self, SCENARIO};
use crate::cli::exit_code::{self, UNKNOWN};
use crate::cli::{Testbed, find_mode, interrupt, print, threads};
use netsplit_report::history::{self, Checked};
use netsplit_report::{counted, diagnostic, trace, verdict};
use netsplit_search::shrink::{Failure, Shrinker};

/// Folder of the shrunk run, within that of the test.
const SHRUNK: &str = "shrunk";

/// Violations that Maelstrom reports as a crash of the test.
const CRASHES: [&str; 2] = ["answers_init", "keeps_running"];

/// A test whose command line is valid.
struct Test<'a> {
    testbed: &'a Testbed<'a>,
    args: &'a TestArgs,
    scenarios: Scenarios,
    folder: Folder,
}

impl Testbed<'_> {
    pub(super) fn maelstrom_test(&self, args: &TestArgs) -> u8 {
        match Test::prepare(self, args) {
            Ok(test) => or_crash(test.run()),
            Err((error, code)) => {
                diagnostic::print(error.as_ref());
                code
            }
        }
    }
}

/// The exit code; after an error, which is printed, that of a crash.
fn or_crash(result: Result<u8, Report>) -> u8 {
    result.unwrap_or_else(|error| {
        diagnostic::print(error.as_ref());
        CRASH
    })
}

fn without_place(error: &ScenarioError) -> Report {
    miette!("{}", error.without_place())
}

fn exit_code_of(found: &Found, record: &Record) -> u8 {
    match record
        .run
        .violations
        .iter()
        .any(|it| CRASHES.contains(&it.broken))
    {
        true => CRASH,
        false => exit_code::code(Some(found.ledger.verdict(Some(record.run.verdict())))),
    }
}

/// The last line of a test in which no run has a violation. `worst` is the run that is stored.
fn conclusion(found: &Found, worst: &Record) -> String {
    let seeds = summary::seeds(&found.seeds);
    if let Some(lack) = results::lack(worst) {
        let seed = worst.run.seed;
        return format!(
            "Analysis unknown. Nothing was tested with {seeds}. In seed {seed}, {lack}."
        );
    }
    if worst.run.verdict() == Verdict::Unknown {
        let undecided = counted(found.unknown, "run");
        return format!(
            "Analysis unknown. No violation with {seeds}, but no verdict on {undecided}."
        );
    }
    if let Some(gap) = found.ledger.gaps().next() {
        return format!("Analysis unknown. No violation with {seeds}, but {gap}.");
    }
    let mut line = format!("Everything looks good! Valid with {seeds}");
    if found.idle > 0 {
        line += &format!(", of which {} tested nothing", found.idle);
    }
    let unchecked = &worst.findings.unchecked;
    if !unchecked.is_empty() {
        line += &format!(", in part. Not checked: {}", unchecked.join("; "));
    }
    line + "."
}

/// The page that `netsplit check` makes of the history of a scenario.
fn history_page(history: &Source, scenario: &Source) -> String {
    let report = check_store::of_scenario(scenario).and_then(|settings| {
        let mut options = CheckOptions::default();
        options.settings = settings;
        netsplit_workloads::check(history, &options)
    });
    let checked = match report {
        Ok(report) => Checked::new(history, &report, true),
        Err(error) => Checked::invalid(&history.path, &error.without_place(), None),
    };
    history::page(&[checked], 1)
}

impl<'a> Test<'a> {
    /// Checks the flags and the program, and only then creates the folder. An error comes with its exit code.
    fn prepare(testbed: &'a Testbed<'a>, args: &'a TestArgs) -> Result<Test<'a>, (Report, u8)> {
        if find_mode(testbed.modes, MODE.name()).is_err() {
            let help = "add `netsplit_program::MODE` to the modes that it passes to `main`";
            let error = miette!(help = help, "{} lacks the mode `program`", testbed.program);
            return Err((error, CRASH));
        }
        let mut scenarios = Scenarios::of(args).map_err(|error| (error, USAGE))?;
        let source = scenarios.source(first_seed(args), Path::new(SCENARIO));
        let scenario = MODE
            .read(&source)
            .map_err(|error| as_flag_error(&source, &error))?;
        let adopted = scenarios.adopt_options(scenario.source());
        adopted.map_err(|error| (without_place(&error), CRASH))?;
        let folder =
            Folder::create(Path::new(STORE), &args.workload).map_err(|error| (error, CRASH))?;
        let (servers, clients) = (
            counted(scenarios.servers, "node"),
            counted(scenarios.clients, "client"),
        );
        let (workload, seconds) = (&args.workload, args.time_limit);
        print(&format!(
            "{workload} on {servers} with {clients}, for {seconds} s of virtual time\n"
        ));
        print(&String::from_iter(
            scenario.program().map(|it| format!("starts {it}\n")),
        ));
        Ok(Test {
            testbed,
            args,
            scenarios,
            folder,
        })
    }

    fn run(&self) -> Result<u8, Report> {
        let search = Search {
            args: self.args,
            scenarios: &self.scenarios,
            path: &self.folder.path().join(SCENARIO),
            program: &self.testbed.program,
        };
        let (found, mut worst) = (Mutex::default(), None);
        let code = interrupt::abandonable(
            || search.run(&found),
            |ended| {
                let found: Found = std::mem::take(&mut *lock(&found));
                let error = ended.and_then(Result::err).filter(|_| !interrupt::asked());
                let code = match error {
                    Some(error) => Err(without_place(&error)),
                    None => self.report(&found),
                };
                worst = found.worst.filter(|_| code.is_ok());
                Ok(or_crash(code))
            },
        )?;
        match worst.filter(|it| self.is_worth_shrinking(&it.record)) {
            Some(failing) => self.shrink(&failing, code),
            None => Ok(code),
        }
    }

    /// Stores and prints the worst run, and returns the exit code.
    fn report(&self, found: &Found) -> Result<u8, Report> {
        let Some(worst) = &found.worst else {
            eprintln!("interrupted before a run has ended");
            return Ok(UNKNOWN);
        };
        let (record, run) = (&worst.record, &worst.record.run);
        self.store(worst, Path::new(""))?;
        self.print_logs(worst, exit_code_of(found, &worst.record))?;
        let figures = summary::figures(record, &found.spread);
        print(&format!(
            "\nseed {}\n{figures}{}",
            run.seed,
            summary::course(run)
        ));
        if !record.is_repeatable {
            print(
                "  a thread ran so long without a system call that it was interrupted, so this seed may take another course\n",
            );
        }
        print(&format!("\nresults: {}\n", self.folder.path().display()));
        if results::verdict(record) != Verdict::Holds {
            self.print_replay(worst);
        }
        let (seeds, code) = (summary::seeds(&found.seeds), exit_code_of(found, record));
        let (line, code) = match run.verdict() {
            Verdict::Violated => {
                let word = if code == CRASH {
                    "A node does not run!"
                } else {
                    "Analysis invalid!"
                };
                let before = Some(found.seeds.start..run.seed).filter(|it| !it.is_empty());
                let before =
                    before.map(|it| format!(", after no violation with {}", summary::seeds(&it)));
                (
                    format!(
                        "{word} Seed {} fails{}.",
                        run.seed,
                        before.unwrap_or_default()
                    ),
                    code,
                )
            }
            _ if !found.is_complete => {
                (format!("Interrupted. No violation with {seeds}."), UNKNOWN)
            }
            Verdict::Unknown | Verdict::Holds => (conclusion(found, record), code),
        };
        print(&format!("\n{line}\n"));
        interrupt::reported(code);
        Ok(code)
    }

    fn print_replay(&self, recorded: &Recorded) {
        let (program, seed) = (&self.testbed.program, recorded.record.run.seed);
        let command = verdict::command(program, &recorded.source, seed, Backend::Default);
        print(&format!("replay:  {command}\n"));
    }

    /// Prints what the flags `--log-...` ask for. Messages take another run.
    fn print_logs(&self, recorded: &Recorded, code: u8) -> Result<(), Report> {
        let (sends, receipts) = (self.args.log_net_send, self.args.log_net_recv);
        if (sends || receipts) && !interrupt::asked() {
            let scenario = MODE.read(&recorded.source)?;
            interrupt::reported(code);
            trace::observe_repetition(NetLog { sends, receipts }, || {
                scenario.run_inline(recorded.record.run.seed)
            });
        }
        for (node, log) in recorded.record.logs.iter().filter(|_| self.args.log_stderr) {
            let log = String::from_utf8_lossy(log);
            print(&String::from_iter(
                log.lines().map(|line| format!("{node}: {line}\n")),
            ));
        }
        Ok(())
    }

    /// Writes the files of a run to a path within the folder of the test.
    fn store(&self, recorded: &Recorded, below: &Path) -> Result<(), Report> {
        let write = |name: &str, text: &str| self.folder.write(below.join(name), text);
        let record = &recorded.record;
        write(SCENARIO, &recorded.source.text)?;
        write("history.edn", &record.history)?;
        write("results.edn", &results::text(record))?;
        for (node, log) in &record.logs {
            write(
                &format!("node-logs/{node}.log"),
                &String::from_utf8_lossy(log),
            )?;
        }
        if let Some(page) = &recorded.page {
            write("run.html", page)?;
        }
        if interrupt::asked() {
            return Ok(());
        }
        let path = self.folder.path().join(below).join("history.edn");
        let history = Source::new(path.display().to_string(), &record.history);
        write("history.html", &history_page(&history, &recorded.source))
    }

    /// Whether a run has failed in a way that a smaller scenario can explain better. One without operations cannot.
    fn is_worth_shrinking(&self, record: &Record) -> bool {
        let is_wanted = !self.args.no_shrink && !interrupt::asked();
        let has_failed = record.run.verdict() == Verdict::Violated;
        is_wanted && has_failed && record.is_repeatable && results::total(record).count() > 0
    }

    /// Shrinks a failure, stores and prints the result, and returns `code`.
    fn shrink(&self, failing: &Recorded, code: u8) -> Result<u8, Report> {
        let so_far = Mutex::new(None);
        interrupt::abandonable(
            || self.smallest(failing, &so_far),
            |ended| {
                let so_far = lock(&so_far).take();
                let reported = match (ended.filter(|_| !interrupt::asked()), so_far) {
                    (Some(Ok(Some(smallest))), _) => self.report_shrunk(&smallest),
                    (Some(Ok(None)), _) | (None, None) => Ok(()),
                    (Some(Err(error)), _) => Err(without_place(&error)),
                    (None, Some(source)) => {
                        let path = &source.path;
                        print(&format!(
                            "interrupted: the smallest scenario so far is {path}\n"
                        ));
                        self.folder
                            .write(Path::new(SHRUNK).join(SCENARIO), &source.text)
                    }
                };
                // The verdict stands, whatever becomes of the smaller scenario.
                if let Err(error) = reported {
                    diagnostic::print(error.as_ref());
                }
                Ok(code)
            },
        )
    }

    /// The smallest run with the same failure; `None` if the failure does not repeat. `so_far` gets each scenario on the way.
    fn smallest(
        &self,
        failing: &Recorded,
        so_far: &Mutex<Option<Source>>,
    ) -> Result<Option<Recorded>, ScenarioError> {
        let run = &failing.record.run;
        let mut shrinker = Shrinker {
            modes: &[MODE],
            threads: threads(self.args.jobs),
            events: 0,
            enough: &interrupt::asked,
        };
        let again = shrinker.first(&failing.source, run.seed)?;
        if interrupt::asked() {
            return Ok(None);
        }
        let Some(first) = again.filter(|it| it.run.digest == run.digest) else {
            print(
                "\nNOT DETERMINISTIC: a second run of this seed took another course, so the failure is not shrunk. Its history is stored.\n",
            );
            return Ok(None);
        };
        shrinker.events = first.usual_budget() / 3;
        print("\nA second run fails alike. Shrinking it; Ctrl-C keeps the smallest so far.\n");
        let folder = self.folder.path().join(SHRUNK);
        // The program starts in the folder of its scenario. If that is missing, the start says so.
        let _ = std::fs::create_dir_all(&folder);
        let path = folder.join(SCENARIO);
        let source = |failure: &Failure| {
            // Shrinking removes the names of the binary, the runtime and the processor. The mode adds them again.
            let source = Source::new(path.display().to_string(), failure.source().text);
            MODE.read(&source).map_or(source, |it| it.source().clone())
        };
        let smallest = shrinker.shrink(first, |failure| {
            if !interrupt::asked() {
                *lock(so_far) = Some(source(failure));
            }
        });
        if interrupt::asked() {
            return Ok(None);
        }
        Recorded::with_page(source(&smallest), smallest.run.seed, &self.testbed.program).map(Some)
    }

    fn report_shrunk(&self, smallest: &Recorded) -> Result<(), Report> {
        self.store(smallest, Path::new(SHRUNK))?;
        let (record, run) = (&smallest.record, &smallest.record.run);
        let (servers, faults) = (
            counted(record.logs.len(), "node"),
            counted(run.faults.len(), "fault"),
        );
        let operations = counted(results::total(record).count(), "operation");
        let folder = self.folder.path().join(SHRUNK);
        print(&format!(
            "\nshrunk to {servers}, {faults} and {operations}\n{}\nresults: {}\n",
            summary::course(run),
            folder.display()
        ));
        self.print_replay(smallest);
        Ok(())
    }
}
