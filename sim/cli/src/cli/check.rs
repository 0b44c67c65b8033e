//! `netsplit check`: checks histories that were recorded elsewhere.

use std::path::PathBuf;
use std::sync::Mutex;

use clap::Args;
use miette::Report;
use netsplit_report::output::{self, lock};
use netsplit_testbed::scenario::ScenarioError;
use netsplit_workloads::CheckOptions;

use super::check_inputs::{self, Input};
use super::check_options::{ModelArgs, model_hint};
use super::exit_code::{INVALID, SUCCESS, UNKNOWN, VIOLATION};
use super::stdout::print;
use super::{files, interrupt};
use netsplit_report::diagnostic;
use netsplit_report::history::{self, Checked, Status};

/// Largest number of histories that a page shows in detail.
const MOST_ON_PAGE: usize = 50;

#[derive(Args)]
pub(super) struct CheckArgs {
    /// Histories: `history.edn`, `history.txt` or the log of a Jepsen run; the same events in JSON; or operations of Porcupine
    /// in JSON. They may be packed by gzip. `-` for standard input. A folder is searched: `store/` of Jepsen or Maelstrom, a run
    /// of etcd's robustness tests, or any folder of histories.
    #[arg(value_name = "FILE", required = true)]
    paths: Vec<PathBuf>,
    /// Write the results as JSON, a line for each history. Without FILE, to standard output.
    #[arg(long, value_name = "FILE", num_args = 0..=1, default_missing_value = "-")]
    json: Option<PathBuf>,
    /// Write the results as one HTML page: the operations around each violation, its cycle, and latency over time.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    #[command(flatten)]
    model: ModelArgs,
}

/// The results so far.
#[derive(Default)]
struct Progress {
    checked: Vec<Checked>,
    /// What is printed below the list: the report or the error for a history.
    details: Vec<Result<String, Report>>,
    /// Whether the results are being reported, so that a check which ends now is too late.
    is_closed: bool,
}

/// Checks the histories, and reports the results.
pub(super) fn run(args: &CheckArgs) -> Result<u8, Report> {
    let targets = || args.json.iter().chain(&args.html);
    targets().try_for_each(|target| check_inputs::refuse_as_target(target, &args.paths))?;
    files::try_reports(targets())?;
    let (inputs, progress) = (check_inputs::find(&args.paths), Mutex::default());
    interrupt::abandonable(
        || check_all(args, &inputs, &progress),
        |_| {
            let closed = Progress {
                is_closed: true,
                ..Progress::default()
            };
            let progress = std::mem::replace(&mut *lock(&progress), closed);
            report(args, inputs.len(), &progress)
        },
    )
}

/// Checks one history after another. Of several, each gets a line at once.
fn check_all(args: &CheckArgs, inputs: &[Input], progress: &Mutex<Progress>) {
    let is_list = inputs.len() > 1;
    let width = inputs.iter().map(|it| it.name.chars().count()).max();
    let (mut options, mut failing) = (args.model.options(), 0);
    options.is_shared = is_list;
    for input in inputs.iter().take_while(|_| !interrupt::asked()) {
        let has_room = args.html.is_some() && failing < MOST_ON_PAGE;
        let (checked, details) = check_one(input, &options, has_room, is_list);
        let mut progress = lock(progress);
        if progress.is_closed {
            return;
        }
        if is_list {
            print(&checked.line(width.unwrap_or(0)));
        }
        if !is_list || checked.status != Status::Holds {
            progress.details.push(details);
        }
        failing += usize::from(matches!(checked.status, Status::Violated | Status::Unknown));
        progress.checked.push(checked);
    }
}

fn check_one(
    input: &Input,
    options: &CheckOptions,
    has_room_on_page: bool,
    is_list: bool,
) -> (Checked, Result<String, Report>) {
    let checked = input.read().and_then(|source| {
        let mut options = options.clone();
        options.model_hint = model_hint(&input.names_in_path());
        options.settings = input.settings()?;
        let report = netsplit_workloads::check(&source, &options)?;
        let is_on_page = has_room_on_page && !(is_list && report.findings().holds());
        Ok((
            Checked::new(&source, &report, is_on_page),
            report.to_string(),
        ))
    });
    let error = match checked {
        Ok((checked, text)) => return (checked, Ok(text)),
        Err(error) => error,
    };
    let checked = match error.downcast_ref::<ScenarioError>() {
        Some(it) => Checked::invalid(
            &input.name,
            &it.without_place(),
            it.place().map(|_| it.line()),
        ),
        None => {
            let (text, name) = (error.to_string(), format!("{}: ", input.name));
            Checked::invalid(&input.name, text.strip_prefix(&name).unwrap_or(&text), None)
        }
    };
    // An error holds its whole file, and a list may have many.
    match is_list {
        true => (
            checked,
            Ok(diagnostic::plain(error.as_ref()).trim_end().to_owned() + "\n"),
        ),
        false => (checked, Err(error)),
    }
}

/// A flag that applies to the model of none of the histories.
fn dropped_flag(args: &CheckArgs, checked: &[Checked]) -> Option<&'static str> {
    let read = || checked.iter().filter(|it| it.status != Status::Invalid);
    let is_dropped = |flag: &&str| read().all(|it| it.unused_flags.contains(flag));
    read()
        .next()
        .and(args.model.options().flags().find(is_dropped))
}

/// Prints the details and the counts, writes the files, and returns the exit code.
fn report(args: &CheckArgs, total: usize, progress: &Progress) -> Result<u8, Report> {
    let (checked, gap) = (&progress.checked, if total > 1 { "\n" } else { "" });
    for details in &progress.details {
        print(gap);
        match details {
            Ok(text) => print(text),
            Err(error) => diagnostic::print(error.as_ref()),
        }
    }
    if total > 1 {
        print(&format!("\n{}\n", history::counts(checked, total)));
    }
    let is_interrupted = checked.len() < total;
    if is_interrupted {
        eprintln!("interrupted: the rest of the work is not done");
    }
    let dropped = dropped_flag(args, checked).filter(|_| !is_interrupted);
    if let Some(flag) = dropped {
        let help = "`--help` names the models of each flag, and `--model` chooses one";
        let error = miette::miette!(help = help, "`{flag}` applies to none of these histories");
        diagnostic::print(error.as_ref());
    }
    let statuses = checked.iter().map(|it| it.status);
    let code = match statuses
        .chain(dropped.map(|_| Status::Invalid))
        .chain(is_interrupted.then_some(Status::Unknown))
        .max()
    {
        Some(Status::Violated) => VIOLATION,
        Some(Status::Invalid) => INVALID,
        Some(Status::Unknown) => UNKNOWN,
        Some(Status::Holds) | None => SUCCESS,
    };
    let lines = || String::from_iter(checked.iter().map(|it| it.json.as_str()));
    let json = args.json.as_ref().map(|path| output::write(path, &lines()));
    let html = args.html.as_ref();
    let html = html.map(|path| output::write(path, &history::page(checked, total)));
    json.transpose().and(html.transpose())?;
    interrupt::reported(code);
    Ok(code)
}
