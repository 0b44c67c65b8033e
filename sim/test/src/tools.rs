//! The command line from a test: `NETSPLIT="replay --why" cargo test NAME`.
//!
//! A command has its process to itself, so the test starts its own program again, with the command as an argument that the harness ignores.
//! The command line is behind the feature `tools`, since most runs of a test never need it. Without the feature, cargo first builds the
//! test with it.
#![expect(
    clippy::disallowed_methods,
    reason = "they choose which runs are made, and nothing in a run"
)]

use std::env;
use std::ffi::OsString;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use netsplit_report::testing::{Trial, note};

use crate::plan::TestMode;

const VARIABLE: &str = "NETSPLIT";
/// The beginning of the argument. The line of the `Sim` and the command follow it.
const MARK: &str = "netsplit at line ";
const FEATURE: &str = "netsplit-test/tools";

/// The arguments with which the program of a test runs a command for the `Sim` in this line.
fn arguments(test: &str, line: u32, command: &str) -> Vec<OsString> {
    let marked = format!("{MARK}{line}: {command}");
    let words = [
        test,
        "--exact",
        "--include-ignored",
        "--nocapture",
        "--quiet",
        "--test-threads=1",
        "--skip",
        &marked,
    ];
    words.map(OsString::from).into()
}

/// Runs the command that the user has asked for. Returns false if there is none.
///
/// # Panics
/// If the command does not end with the exit code 0.
#[track_caller]
pub(crate) fn serve(mode: &TestMode, trial: &Trial<'_>, first_seed: u64) -> bool {
    let line = Location::caller().line();
    let marked = env::args_os().find_map(|it| Some(it.to_str()?.strip_prefix(MARK)?.to_owned()));
    if let Some(marked) = marked {
        if let Some(command) = marked.strip_prefix(&format!("{line}: ")) {
            std::process::exit(run(mode, trial, (line, first_seed), command).into());
        }
        return true;
    }
    // The scripts for clusters have the path of the program in this variable.
    let is_command = |text: &String| {
        text.split_whitespace()
            .next()
            .is_some_and(|it| !it.contains('/') && it != "netsplit")
    };
    let Some(command) = env::var(VARIABLE).ok().filter(is_command) else {
        return false;
    };
    if let Err(message) = start(trial, line, &command) {
        panic!("{message}");
    }
    true
}

fn start(trial: &Trial<'_>, line: u32, command: &str) -> Result<(), String> {
    let test = trial
        .test_name()
        .ok_or("`NETSPLIT` needs the usual harness of tests, which names their threads")?;
    let own = env::current_exe()
        .map_err(|error| format!("the test cannot find its own program: {error}"))?;
    let program = if cfg!(feature = "tools") {
        own
    } else {
        build(&own, test)?
    };
    let status = Command::new(&program)
        .args(arguments(test, line, command))
        .status();
    match status.map_err(|error| format!("{}: {error}", program.display()))? {
        status if status.success() => Ok(()),
        status => Err(format!(
            "`{command}` has ended with {status}: 1 is a violation, 2 an unknown result, 3 a wrong command"
        )),
    }
}

/// Builds the tests of this package with the tools, and returns the program that has this one.
fn build(own: &Path, test: &str) -> Result<PathBuf, String> {
    let by_hand = |why: String| format!("{why}; add `--features {FEATURE}` to `cargo test`");
    let (cargo, package) = (env::var_os("CARGO").zip(env::var_os("CARGO_PKG_NAME")))
        .ok_or_else(|| by_hand("cargo has not started this test".to_owned()))?;
    note("netsplit: building the test with the tools, which takes long only the first time");
    // Cargo keeps a test as `PROFILE/build/PACKAGE/HASH/out/TARGET-HASH`.
    let target = |program: &Path| {
        Some(
            program
                .file_name()?
                .to_str()?
                .rsplit_once('-')?
                .0
                .to_owned(),
        )
    };
    let profile = own
        .ancestors()
        .nth(5)
        .and_then(Path::file_name)
        .filter(|it| *it != "debug");
    let output = Command::new(cargo)
        .args([
            "test",
            "--no-run",
            "--message-format=json-render-diagnostics",
            "--features",
            FEATURE,
            "-p",
        ])
        .arg(package)
        .args(
            profile
                .into_iter()
                .flat_map(|it| ["--profile".as_ref(), it]),
        )
        .stderr(Stdio::inherit())
        .output()
        .map_err(|error| by_hand(format!("cargo does not start: {error}")))?;
    let messages =
        serde_json::Deserializer::from_slice(&output.stdout).into_iter::<serde_json::Value>();
    let tests = messages
        .flatten()
        .filter(|it| it["profile"]["test"] == true);
    let has_test = |program: &PathBuf| {
        let listed = Command::new(program)
            .args([test, "--exact", "--list"])
            .output();
        listed.is_ok_and(|it| it.stdout.starts_with(test.as_bytes()))
    };
    let programs = tests.filter_map(|it| it["executable"].as_str().map(PathBuf::from));
    (programs
        .filter(|it| target(it) == target(own))
        .find(has_test))
    .ok_or_else(|| by_hand(format!("cargo has built no test `{test}`")))
}

#[cfg(feature = "tools")]
fn run(mode: &TestMode, trial: &Trial<'_>, (line, first_seed): (u32, u64), command: &str) -> u8 {
    let test = trial.test_name().unwrap_or_default().to_owned();
    let host = netsplit_cli::TestHost {
        program: trial.tool_command(),
        benchmark: mode.benchmark(),
        arguments: Box::new(move |command| arguments(&test, line, command)),
    };
    let subject = |seed| trial.subject(seed, first_seed);
    match shlex::split(command) {
        Some(words) => netsplit_cli::run_in_test(mode, host, words, &subject),
        None => {
            note(&format!(
                "error: {VARIABLE} has a quote that does not end: {command}"
            ));
            3
        }
    }
}

#[cfg(not(feature = "tools"))]
fn run(_: &TestMode, _: &Trial<'_>, _: (u32, u64), _: &str) -> u8 {
    note(&format!(
        "error: this test was built without the feature `{FEATURE}`"
    ));
    3
}
