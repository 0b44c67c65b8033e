//! Convictions of injected bugs for a number of events, as a page.

use std::fmt::Write as _;

use super::counted;
use netsplit_search::convictions::{Convictions, ENOUGH, Trial};
use netsplit_search::generator::flags;

/// The page of a mode: its injected bugs, or `only` one.
pub fn render(trial: &Trial<'_>, only: Option<&str>, bugs: &[(&str, Convictions)]) -> String {
    let (mode, first, events) = (trial.generator.mode.name(), trial.first_seed, trial.events);
    let mut command = format!("netsplit detect-bugs {mode} --events {events} --first-seed {first}");
    command += &flags(trial.generator.black_box);
    command.extend(only.map(|bug| format!(" --bug {bug}")));
    let convicted = bugs.iter().filter(|(_, it)| it.count() > 0).count();
    let mut text = format!(
        "# Convictions: `{mode}`\n\nA conviction is a generated scenario that fails with the bug and passes without it. The sweep for a bug \
         ends after {}, or after {ENOUGH} convictions. Made by `{command}`.\n\n\
         {convicted} of {} {} convicted.\n\n\
         | bug | convictions | seeds | steps for each | most often by |\n|---|---:|---:|---:|---|\n",
        counted(events, "step"),
        bugs.len(),
        if convicted == 1 { "is" } else { "are" },
    );
    for (name, found) in bugs {
        let (count, seeds) = (found.count(), found.seeds);
        let _ = match found.by.iter().max_by_key(|(_, count)| **count) {
            Some((broken, _)) => {
                let each = found.events / count;
                writeln!(
                    text,
                    "| `{name}` | {count} | {seeds} | {each} | `{broken}` |"
                )
            }
            None => writeln!(text, "| `{name}` | **0** | {seeds} | | |"),
        };
    }
    text
}
