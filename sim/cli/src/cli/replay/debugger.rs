//! `replay --debug`: repeats a run under gdb or lldb, and stops before a step.
//!
//! The program under the debugger raises SIGTRAP before that step. The debugger then runs on to the first line of the step that is
//! known: that of its first effect.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Command;

use miette::Report;
use netsplit_format::source::shell_words;
use netsplit_testbed::journal::{Observation, Observed};
use netsplit_testbed::run::{Run, Runnable};
use netsplit_testbed::world::runtime::{Backend, on_fresh_thread};

use crate::cli::exit_code::SUCCESS;
use crate::cli::{in_test, interrupt, print, write};
use netsplit_report::steps::{self, Step, Steps};
use netsplit_report::trace;

/// Environment variable with the command of the debugger.
const VARIABLE: &str = "NETSPLIT_DEBUGGER";

/// Debuggers that are tried, in this order. The wrappers of Rust add printers for its types.
const DEBUGGERS: [&str; 4] = ["rust-gdb", "gdb", "rust-lldb", "lldb"];

/// Starts a debugger that stops in a step, or else in the last step of the accused server.
pub(super) fn start(scenario: &dyn Runnable, seed: u64, step: Option<u64>) -> Result<u8, Report> {
    if scenario.program().is_some() {
        let help = "--why and --when work for it, and --trace shows its output";
        miette::bail!(
            help = help,
            "a supervised program is traced already, so no debugger can attach to it"
        );
    }
    let probe = steps::with_sources(scenario);
    let (run, steps) = steps::record(scenario, seed, probe);
    let number = chosen_step(&run, &steps, step)?;
    let shown = steps.numbered(number);
    print(&format!(
        "step {number}:\n{}",
        String::from_iter(shown.iter().map(Step::in_full))
    ));
    let places = shown.iter().find_map(Step::source);
    let place = places.and_then(|it| it.split(", ").next());
    if place.is_none() {
        print(
            "it has no effect with a known line: set a breakpoint in your `step`, and continue\n",
        );
    }
    // The scenario may have come from standard input, or have other options than its file.
    let folder = interrupt::temporary_folder("netsplit-debug-")
        .map_err(|error| miette::miette!("there is no temporary directory: {error}"))?;
    let file = folder.path().join("scenario.toml");
    write(&file, &scenario.source().text)?;
    run_debugger(place, &program_arguments(&file, seed, number)?)
}

fn chosen_step(run: &Run, steps: &Steps, asked: Option<u64>) -> Result<u64, Report> {
    let accused = || steps::last_of_accused(run.violations.first()?, steps).map(|it| it.number);
    match asked.or_else(accused) {
        Some(number) if number <= run.events => Ok(number),
        Some(number) => {
            let help = "--why and --source show the numbers of steps";
            miette::bail!(
                help = help,
                "the run has {} steps, and so no step {number}",
                run.events
            );
        }
        None => {
            let help = "name one, as in --debug 17; --source shows their numbers";
            miette::bail!(
                help = help,
                "seed {} passes, so no step is accused",
                run.seed
            );
        }
    }
}

fn program_arguments(file: &Path, seed: u64, step: u64) -> Result<Vec<PathBuf>, Report> {
    let words = [
        "replay",
        &file.to_string_lossy(),
        &format!("--seed={seed}"),
        &format!("--trap-at={step}"),
    ];
    let command = in_test::own_command(&words)
        .map_err(|error| miette::miette!("this program cannot find its own file: {error}"))?;
    Ok(command.into_iter().map(PathBuf::from).collect())
}

/// The commands that start the program, and go on from its trap to a place in the code.
fn debugger_arguments(debugger: &str, place: Option<&str>) -> Vec<String> {
    let (flag, end) = if debugger.contains("lldb") {
        ("-o", "--")
    } else {
        ("-ex", "--args")
    };
    let onward = place
        .into_iter()
        .flat_map(|it| [format!("tbreak {it}"), "continue".into()]);
    let commands = ["run".to_owned()].into_iter().chain(onward);
    let commands = commands.flat_map(|it| [flag.to_owned(), it]);
    commands.chain([end.to_owned()]).collect()
}

fn run_debugger(place: Option<&str>, program: &[PathBuf]) -> Result<u8, Report> {
    #[expect(
        clippy::disallowed_methods,
        reason = "it decides how the run is shown, and nothing in it"
    )]
    let named = std::env::var(VARIABLE)
        .ok()
        .filter(|it| !it.trim().is_empty());
    // A wrapper of Rust exists also where its debugger does not.
    let is_installed = |name: &&str| {
        Command::new(name)
            .arg("--version")
            .output()
            .is_ok_and(|it| it.status.success())
    };
    let help = format!("install gdb or lldb, or set {VARIABLE} to the command of one");
    let Some(command) = named
        .as_deref()
        .or_else(|| DEBUGGERS.into_iter().find(is_installed))
    else {
        miette::bail!(help = help, "there is no debugger");
    };
    let words = shell_words(command).map_err(|why| miette::miette!("{VARIABLE}: {why}"))?;
    let mut words = words.iter().map(String::as_str);
    let name = words.next().unwrap_or_default();
    let status = Command::new(name)
        .args(words)
        .args(debugger_arguments(name, place))
        .args(program)
        .status();
    match status {
        Ok(_) => Ok(SUCCESS),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            miette::bail!(help = help, "there is no `{name}`");
        }
        Err(error) => Err(miette::miette!(
            help = help,
            "`{name}` does not start: {error}"
        )),
    }
}

/// Makes a run, and raises SIGTRAP before a step.
pub(super) fn run_with_trap(scenario: &dyn Runnable, seed: u64, step: u64) -> Run {
    if step == 0 {
        trap();
    }
    let observer = move |observation: &Observation<'_>| {
        if matches!(observation.what, Observed::Step(number) if number == step) {
            trap();
        }
    };
    let run = || on_fresh_thread(|| scenario.run_traced(seed, Backend::Default));
    trace::observe_repetition(observer, run).0
}

fn trap() {
    #[cfg(unix)]
    let _ = signal_hook::low_level::raise(signal_hook::consts::SIGTRAP);
}

#[cfg(test)]
mod tests {
    use super::debugger_arguments;

    #[test]
    fn each_debugger_runs_to_the_trap_and_on_to_the_line() {
        let arguments = |debugger, place| debugger_arguments(debugger, place).join(" ");
        assert_eq!(
            arguments("rust-gdb", Some("a.rs:7")),
            "-ex run -ex tbreak a.rs:7 -ex continue --args"
        );
        assert_eq!(arguments("lldb-14", None), "-o run --");
    }
}
