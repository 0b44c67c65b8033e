//! Results of the bug-detection benchmark, as a page for reports/bug_detection/.

use std::fmt::Write as _;

use super::counted;
use crate::explore::bug_detection::Detection;

/// The page of a mode: its injected bugs, and how each was found in at most `most` seeds. `inputs` is the fingerprint of what
/// the results depend on.
pub fn render(mode: &str, bugs: &[(&str, Option<Detection>)], most: u64, inputs: &str) -> String {
    let found: Vec<&Detection> = bugs
        .iter()
        .filter_map(|(_, found)| found.as_ref())
        .collect();
    let middle = |of: fn(&Detection) -> u64| {
        let mut sorted: Vec<u64> = found.iter().map(|found| of(found)).collect();
        sorted.sort_unstable();
        let middle = sorted.get(sorted.len().saturating_sub(1) / 2);
        let last = sorted.last();
        (middle.copied().unwrap_or(0), last.copied().unwrap_or(0))
    };
    let (seeds, most_seeds) = middle(|found| found.seeds);
    let (faults, most_faults) = middle(|found| found.faults as u64);
    let mut text = format!(
        "# Bug detection: `{mode}`\n\nEvery injected bug of the mode, and the number of generated scenarios (seeds 0, 1 and so on) until \
         one fails. That one is shrunk. Made by `netsplit detect-bugs {mode} --seeds {most}`, the same on every machine.\n\n{} of {} are found, after \
         {} in the median and {most_seeds} at the most. A shrunk scenario has {} in the median, and \
         {most_faults} at the most.\n\n| bug | seeds | violated | faults | nodes |\n|---|---:|---|---:|---:|\n",
        found.len(),
        bugs.len(),
        counted(seeds, "seed"),
        counted(faults, "fault")
    );
    for (name, found) in bugs {
        let _ = match found {
            Some(Detection {
                seeds,
                broken,
                faults,
                nodes,
            }) => writeln!(
                text,
                "| `{name}` | {seeds} | `{broken}` | {faults} | {nodes} |"
            ),
            None => writeln!(text, "| `{name}` | **not found** in {most} | | | |"),
        };
    }
    let _ = writeln!(text, "\nInputs: `{inputs}`.");
    text
}
