//! The command line inside a test, whose system is the only mode.

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::{env, io};

use clap::Parser;
use clap::error::ErrorKind;
use netsplit_format::source::shell_word;
use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::scenario::Source;

use super::Cli;
use super::exit_code::INVALID;

/// What the harness of tests prints first.
const HEADER: &str = "\nrunning 1 test\n";

/// Set if this process is a test.
static HOST: OnceLock<TestHost> = OnceLock::new();

/// Turns a command into the arguments with which the program of a test runs it.
type Arguments = Box<dyn Fn(&str) -> Vec<OsString> + Send + Sync>;

/// Gives the file and the seed of a command that names no file, or only a seed.
type Subject<'a> = &'a dyn Fn(Option<u64>) -> Result<(PathBuf, u64), String>;

/// How a test runs commands.
pub struct TestHost {
    /// What a user types, with `{}` in place of the command.
    pub program: String,
    /// The scenario that `bench` measures.
    pub benchmark: Source,
    /// The arguments with which this program runs a command.
    pub arguments: Arguments,
}

/// Runs a command for the mode of a test, and returns the exit code. It needs to name neither the mode nor a file.
pub fn run_in_test(
    mode: &dyn AnyMode,
    host: TestHost,
    mut words: Vec<String>,
    subject: Subject<'_>,
) -> u8 {
    HOST.get_or_init(|| host);
    words.insert(0, "netsplit".to_owned());
    let lacks_subject = Cli::try_parse_from(&words)
        .is_err_and(|it| it.kind() == ErrorKind::MissingRequiredArgument);
    let value = |flag: &str| {
        let mut pairs = words.iter().enumerate();
        pairs.find_map(|(place, word)| {
            if word == flag {
                words.get(place + 1).map(String::as_str)
            } else {
                word.strip_prefix(flag)?.strip_prefix('=')
            }
        })
    };
    let (seed, has_seeds) = (
        value("--seed").and_then(|it| it.parse().ok()),
        value("--seed").or(value("--seeds")).is_some(),
    );
    let command = words.get(1).cloned().unwrap_or_default();
    if lacks_subject && ["sweep", "replay", "shrink", "run"].contains(&&*command) {
        // A sweep needs no file, but learns so whether the code leaves the simulation.
        let added = match subject(if command == "sweep" { Some(0) } else { seed }) {
            Ok(_) if command == "sweep" => vec![mode.name().to_owned()],
            Ok((file, _)) if has_seeds => vec![file.display().to_string()],
            Ok((file, seed)) => vec![file.display().to_string(), format!("--seed={seed}")],
            Err(message) => {
                eprintln!("error: {message}");
                return INVALID;
            }
        };
        words.splice(2..2, added);
    }
    super::run(&[mode], &[], words.into_iter().map(OsString::from))
}

/// The scenario that `bench` measures in a test, if it is given no file.
pub(super) fn benchmark() -> Option<Source> {
    Some(HOST.get()?.benchmark.clone())
}

/// What a user types in place of the name of the program, in a test.
pub(super) fn program() -> Option<String> {
    Some(HOST.get()?.program.clone())
}

/// This program, and the arguments with which it runs a command.
pub(super) fn own_command(words: &[&str]) -> io::Result<Vec<OsString>> {
    let arguments = match HOST.get() {
        Some(host) => {
            (host.arguments)(&Vec::from_iter(words.iter().map(|it| shell_word(it))).join(" "))
        }
        None => words.iter().map(OsString::from).collect(),
    };
    Ok([env::current_exe()?.into()]
        .into_iter()
        .chain(arguments)
        .collect())
}

/// What such a command has printed by itself.
pub(super) fn own_output(text: &str) -> &str {
    text.strip_prefix(HEADER).unwrap_or(text)
}
