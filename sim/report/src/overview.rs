//! Results of many scenarios in few lines: a table by mode, and the last line of a command.

use std::time::Duration;

use netsplit::SortedMap;
use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::run::{Runnable, Summary, Verdict};

use super::verdict::title;

/// Headings of the numbers of a mode.
const COLUMNS: [&str; 7] = [
    "scenarios",
    "pass",
    "expected failure",
    "FAIL",
    "UNKNOWN",
    "runs",
    "operations",
];

/// A row for each mode.
pub fn by_mode(rows: &[(&dyn Runnable, Summary)]) -> String {
    let mut modes: SortedMap<&str, [usize; COLUMNS.len()]> = SortedMap::new();
    for (scenario, summary) in rows {
        let [scenarios, pass, expected, fail, unknown, runs, operations] =
            modes.entry(scenario.mode()).or_default();
        *match summary.verdict {
            Verdict::Holds if summary.convicted => expected,
            Verdict::Holds => pass,
            Verdict::Violated => fail,
            Verdict::Unknown => unknown,
        } += 1;
        (*scenarios, *runs, *operations) = (
            *scenarios + 1,
            *runs + summary.seeds,
            *operations + summary.ok,
        );
    }
    let width = modes
        .keys()
        .map(|it| it.chars().count())
        .fold("mode".len(), usize::max);
    let line = |mode: &str, cells: [String; COLUMNS.len()]| {
        let cells = cells.iter().zip(COLUMNS);
        let cells = cells.map(|(cell, heading)| format!("  {cell:>0$}", heading.len().max(5)));
        format!(" {mode:width$}{}\n", cells.collect::<String>())
    };
    let body = modes
        .iter()
        .map(|(mode, it)| line(mode, it.map(|it| it.to_string())));
    line("mode", COLUMNS.map(str::to_owned)) + &body.collect::<String>()
}

/// Commands for a newcomer, with scenarios of the first of these modes that has any.
pub fn what_to_try(
    rows: &[(&dyn Runnable, Summary)],
    modes: &[&dyn AnyMode],
    program: &str,
) -> String {
    let of_mode = |mode: &'static str| rows.iter().filter(move |row| row.0.mode() == mode);
    let mut modes = modes.iter().map(|mode| mode.name());
    let Some(mode) = modes.find(|mode| of_mode(mode).next().is_some()) else {
        return String::new();
    };
    let shortest = |is_wanted: fn(&Summary) -> bool| {
        let titles = of_mode(mode).filter(|row| is_wanted(&row.1));
        let titles = titles.map(|row| (title(row.0.source()), row.1.first_convicted));
        titles.min_by_key(|(title, _)| title.len())
    };
    let passing = shortest(|it| !it.convicted && !it.tested.faults.is_empty());
    let passing = passing.map(|(it, _)| (format!("run {it} --verbose"), "what one scenario tests"));
    let failing = shortest(|it| it.convicted).map(|(it, seed)| {
        (
            format!("replay {it} --seed {} --html run.html", seed.unwrap_or(0)),
            "a failure, as a page",
        )
    });
    let always = [
        (
            format!("sweep {mode} --seeds 0..100"),
            "generated scenarios",
        ),
        (
            format!("list {mode}"),
            "its guarantees, options and injected bugs",
        ),
    ];
    let commands = passing.into_iter().chain(failing).chain(always);
    let commands =
        commands.map(|(command, what)| (format!("{program} {command}"), what.to_owned()));
    format!(
        "\nTry next:\n{}\n",
        super::tested::aligned(&Vec::from_iter(commands)).join("\n")
    )
}

/// As in `41 passed, 0 failed, 1 unknown in 3.2 s`. A scenario that shows its expected violation has passed. A skipped one is unknown.
pub fn last_line(rows: &[(&dyn Runnable, Summary)], skipped: usize, took: Duration) -> String {
    let verdicts = [Verdict::Holds, Verdict::Violated, Verdict::Unknown];
    let [passed, failed, unknown] =
        verdicts.map(|it| rows.iter().filter(|row| row.1.verdict == it).count());
    let (unknown, seconds) = (unknown + skipped, took.as_secs_f64());
    format!("\n{passed} passed, {failed} failed, {unknown} unknown in {seconds:.1} s\n")
}
