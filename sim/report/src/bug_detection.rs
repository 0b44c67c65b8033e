//! Results of the bug-detection benchmark, as a page for reports/bug_detection/.

use std::fmt::Write as _;
use std::ops::Range;

use super::counted;
use netsplit::sorted::SharedSort;
use netsplit_search::bug_detection::Detection;

/// The page of a mode: its injected bugs, or `only` one, and how each was found with these seeds. `inputs` is a fingerprint of
/// what the results depend on, for the last line; it may be empty. `flags` are further ones of the command.
pub fn render(
    (mode, flags): (&str, &str),
    only: Option<&str>,
    bugs: &[(&str, Option<Detection>)],
    seeds: &Range<u64>,
    inputs: &str,
) -> String {
    let (first, most) = (seeds.start, seeds.end - seeds.start);
    let mut command = format!("netsplit detect-bugs {mode} --seeds {most}{flags}");
    command.extend((first > 0).then(|| format!(" --first-seed {first}")));
    command.extend(only.map(|bug| format!(" --bug {bug}")));
    let found: Vec<&Detection> = bugs
        .iter()
        .filter_map(|(_, found)| found.as_ref())
        .collect();
    let middle = |of: fn(&Detection) -> u64| {
        let mut sorted: Vec<u64> = found.iter().map(|found| of(found)).collect();
        sorted.shared_sort();
        let middle = sorted.get(sorted.len().saturating_sub(1) / 2);
        let last = sorted.last();
        (middle.copied().unwrap_or(0), last.copied().unwrap_or(0))
    };
    let (seeds, most_seeds) = middle(|found| found.seeds);
    let (faults, most_faults) = middle(|found| found.faults as u64);
    let medians = match found.is_empty() {
        true => String::new(),
        false => format!(
            ", after {} in the median and {most_seeds} at the most. A shrunk scenario has {} in the median, and \
             {most_faults} at the most",
            counted(seeds, "seed"),
            counted(faults, "fault")
        ),
    };
    let mut text = format!(
        "# Bug detection: `{mode}`\n\n{} injected bug of the mode, and the number of generated scenarios (seeds {first}, {} and so on) until \
         one fails. That one is shrunk. Its *faults* leave out noise under `[network]`, such as loss and duplication, and its *nodes* \
         include clients. Made by `{command}`.\n\n{} of {} {} found{medians}.\n\n\
         | bug | seeds | violated | faults | nodes |\n|---|---:|---|---:|---:|\n",
        only.map_or("Every", |_| "One"),
        first + 1,
        found.len(),
        bugs.len(),
        if found.len() == 1 { "is" } else { "are" }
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
    if !inputs.is_empty() {
        let _ = writeln!(text, "\nInputs: `{inputs}`.");
    }
    text
}
