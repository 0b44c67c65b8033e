//! Results of all scenarios of a mode, as a page for reports/results/: what passes, and its known limitations with a trace
//! of each.

use std::ffi::OsStr;
use std::fmt::Write as _;
use std::hash::Hasher;
use std::path::Path;

use netsplit::sorted::SharedSort;
use netsplit::violation::Mention;
use netsplit::{SortedMap, SortedSet, Span};
use netsplit_testbed::run::{Run, Runnable, Summary, Verdict, percentile};
use netsplit_testbed::world::runtime::on_fresh_thread;
use rustc_hash::FxHasher;
use toml::{Table, Value};

use super::markdown;
use super::trace::{self, Entry, TraceFilter};
use super::verdict::title;

/// Command that makes the pages.
pub const COMMAND: &str = "cargo run --release -- run scenarios --report-dir reports/results";

/// Lines of a trace that are shown.
const LINES: usize = 12;

/// Largest number of occurrences of a rare event.
const RARE: usize = 30;

/// A scenario with its results.
type Row<'a> = &'a (&'a dyn Runnable, Summary);

/// Whether a scenario belongs on a page: not if it injects a bug.
pub fn is_told(scenario: &dyn Runnable) -> bool {
    !title(scenario.source()).starts_with("must_fail/")
}

/// Fingerprint of what a page depends on: its scenarios, and the digest of the first seed of each. It changes only if
/// behaviour does.
pub fn inputs<'a>(runs: impl IntoIterator<Item = (&'a dyn Runnable, u64)>) -> String {
    let mut hasher = FxHasher::default();
    for (scenario, digest) in runs {
        hasher.write(title(scenario.source()).as_bytes());
        hasher.write(scenario.source().text.as_bytes());
        hasher.write_u64(digest);
    }
    format!("{:016x}", hasher.finish())
}

/// The page of a mode, with links from the existing folder that it is written to.
pub fn render(folder: &Path, mode: &str, about: &str, rows: &[Row<'_>]) -> String {
    let is_in_scenarios = |row: &Row<'_>| row.0.source().path.contains("scenarios/");
    let command = match folder.ends_with("reports/results") && rows.iter().all(is_in_scenarios) {
        true => COMMAND,
        false => "run --report-dir",
    };
    let unexpected = unexpected_results(folder, rows);
    let mut text = format!(
        "# Results: `{mode}`\n\n{about}\n\nScenarios outside `must_fail/`, on all seeds; made by `{command}`, the same on every \
         machine.\n\n{unexpected}## Passing scenarios\n\n*ok* counts successful operations, and *unknown* those of unknown outcome. \
         *p50* and *p99* are the latencies of successful operations that began in the fault phase, in virtual time; one that a client answers itself takes 0 ms. \
         *recovery* is the median time from the end of the fault phase until the system had recovered. It includes the \
         operations that test the recovery, which take time without faults too.\n\n\
         | scenario | what happens | seeds | ok | unknown | p50 | p99 | recovery |\n|---|---|---:|---:|---:|---:|---:|---:|\n"
    );
    let (weak, strong): (Vec<Row<'_>>, Vec<Row<'_>>) = rows
        .iter()
        .copied()
        .filter(|(_, summary)| summary.verdict == Verdict::Holds)
        .partition(|(scenario, _)| !scenario.violated().is_empty());
    for (scenario, summary) in strong {
        let time = |span: Option<Span>| {
            span.map_or("-".into(), |span| format!("{:.1} ms", span.as_millis_f64()))
        };
        let _ = writeln!(
            text,
            "| {} | {} | {} | {} | {} | {} | {} | {} |",
            link(folder, *scenario),
            first_sentence(scenario.story()),
            summary.seeds,
            summary.ok,
            summary.open,
            time(percentile(&summary.latencies, 50)),
            time(percentile(&summary.latencies, 99)),
            time(percentile(&summary.converged, 50)),
        );
    }
    if !weak.is_empty() {
        text.push_str(&weaknesses(folder, &weak));
    }
    text
}

/// Section of the scenarios that failed or proved nothing; empty without any.
fn unexpected_results(folder: &Path, rows: &[Row<'_>]) -> String {
    let line = |(scenario, summary): &Row<'_>| {
        let result = match summary.verdict {
            Verdict::Holds => return None,
            Verdict::Violated => "FAIL",
            Verdict::Unknown => "UNKNOWN",
        };
        let first = summary.first_failing.as_ref();
        let seed = first.map_or("-".into(), |(seed, _)| seed.to_string());
        Some(format!(
            "| {} | {result} | {seed} |\n",
            link(folder, *scenario)
        ))
    };
    let lines: String = rows.iter().filter_map(line).collect();
    if lines.is_empty() {
        return lines;
    }
    format!(
        "## Unexpected results\n\n| scenario | result | first failing seed |\n|---|---|---:|\n{lines}\n"
    )
}

/// Path of a scenario's file from a folder; none for an embedded scenario without a file, and for standard input.
fn path_from(folder: &Path, scenario: &dyn Runnable) -> Option<String> {
    let file = Path::new(&scenario.source().path).canonicalize().ok()?;
    let folder = folder.canonicalize().ok()?;
    let mut above = folder.ancestors().enumerate();
    let (up, below) = above.find_map(|(up, base)| Some((up, file.strip_prefix(base).ok()?)))?;
    let parts: Option<Vec<&str>> = below.iter().map(OsStr::to_str).collect();
    Some("../".repeat(up) + &parts?.join("/"))
}

/// Link to a scenario from a page in a folder; only its path if a link would need escapes.
fn link(folder: &Path, scenario: &dyn Runnable) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "/._-".contains(c);
    let Some(path) = path_from(folder, scenario).filter(|path| path.chars().all(is_plain)) else {
        return markdown::code(&scenario.source().path);
    };
    let title = title(scenario.source());
    let name = title.rsplit('/').next().unwrap_or(&title).replace('_', " ");
    format!("[{name}]({path})")
}

fn first_sentence(story: &str) -> String {
    let one_line = story.split_whitespace().collect::<Vec<_>>().join(" ");
    let end = one_line.find(". ").map_or(one_line.len(), |end| end + 1);
    markdown::prose(&one_line[..end])
}

/// Known limitations: what is violated with which mechanism off, and a trace of each.
fn weaknesses(folder: &Path, rows: &[Row<'_>]) -> String {
    let anomalies: SortedSet<&str> = rows
        .iter()
        .flat_map(|(scenario, _)| scenario.violated().iter().copied())
        .collect();
    let names: Vec<String> = anomalies
        .iter()
        .map(|name| name.replace('_', " "))
        .collect();
    let mut text = format!(
        "\n## Known limitations\n\nAn x marks a violation, caused by an injected bug, by the options, or by a fault beyond the \
         fault model.\n\n\
         | | bug, or options off | {} |\n|---|---|{}\n",
        names.join(" | "),
        ":-:|".repeat(names.len())
    );
    for (scenario, _) in rows {
        let cells = anomalies
            .iter()
            .map(|name| match scenario.violated().contains(name) {
                true => "x |",
                false => " |",
            });
        let off = match scenario.bug() {
            Some(bug) => format!("bug `{bug}`"),
            None => off(&scenario.source().text),
        };
        let _ = writeln!(
            text,
            "| {} | {off} | {}",
            link(folder, *scenario),
            cells.collect::<Vec<_>>().join(" ")
        );
    }
    for (scenario, summary) in rows {
        let seed = summary.first_convicted.unwrap_or(scenario.seeds().start);
        let (run, trace) = trace::entries(TraceFilter::story(), || {
            on_fresh_thread(|| scenario.run_inline(seed))
        });
        let _ = write!(
            text,
            "\n### {}\n\n{}\n\n{}",
            markdown::text(
                &title(scenario.source())
                    .rsplit('/')
                    .next()
                    .unwrap_or_default()
                    .replace('_', " ")
            ),
            scenario
                .story()
                .trim()
                .split("\n\n")
                .map(markdown::prose)
                .collect::<Vec<_>>()
                .join("\n\n"),
            markdown::block("text", &told(&run, &trace))
        );
    }
    text
}

/// Options that a scenario switches off.
fn off(text: &str) -> String {
    fn collect(table: &Table, path: &str, into: &mut Vec<String>) {
        for (key, value) in table {
            let path = match path {
                "" => key.clone(),
                path => format!("{path}.{key}"),
            };
            match value {
                Value::Table(table) => collect(table, &path, into),
                Value::Boolean(false) => into.push(markdown::code(&path)),
                Value::String(text) if text == "0s" => into.push(markdown::code(&path)),
                _ => {}
            }
        }
    }
    let mut names = Vec::new();
    let file: Table = text.parse().unwrap_or_default();
    if let Some(Value::Table(options)) = file.get("options") {
        collect(options, "", &mut names);
    }
    names.join(", ")
}

/// The events that explain the first violation: the operations that its evidence names, the last faults before it, and other
/// events at that time, rare ones first.
fn told(run: &Run, trace: &[Entry]) -> String {
    let first = run.violations.first();
    let nodes = first.map_or(&[][..], |violation| &violation.evidence.nodes);
    let cited = first
        .iter()
        .flat_map(|violation| &violation.evidence.operations);
    // Operations of later lines, which the page leaves out, would take the place of the faults.
    let cited = cited.filter(|cited| !matches!(cited.mention, Mention::Line(_)));
    let operations = SortedSet::from_iter(cited.map(|cited| cited.id));
    let kind = |entry: &Entry| -> String {
        let text = entry.message.chars();
        text.filter(|c| !c.is_ascii_digit()).collect()
    };
    let mut frequency: SortedMap<String, usize> = SortedMap::new();
    for entry in trace {
        *frequency.entry(kind(entry)).or_default() += 1;
    }
    let rank = |entry: &Entry| -> Option<u8> {
        if let Some(operation) = entry.operation {
            return operations.contains(&operation).then_some(0);
        }
        let is_rare = frequency
            .get(&kind(entry))
            .is_some_and(|times| *times <= RARE);
        match entry.node {
            _ if entry.is_fault => Some(1),
            Some(node) if is_rare && nodes.contains(&node) => Some(2),
            _ if is_rare => Some(3),
            _ => None,
        }
    };
    // Events after the last of these operations do not matter.
    let last = trace.iter().rposition(|entry| rank(entry) == Some(0));
    let end = last.map(|index| index + 1);
    let is_over = |entry: &Entry| {
        entry.is_violation || first.is_some_and(|violation| entry.at > Some(violation.at))
    };
    let end = end.or_else(|| trace.iter().position(is_over));
    let mut chosen: Vec<(u8, usize)> = (0..end.unwrap_or(trace.len()))
        .rev()
        .filter_map(|index| Some((rank(&trace[index])?, index)))
        .collect();
    // The latest event of each rank comes first, and faults leave room for their effects.
    chosen.shared_sort_by_key(|(rank, _)| *rank);
    let mut faults = 0;
    chosen.retain(|(rank, _)| {
        faults += usize::from(*rank == 1);
        *rank != 1 || faults <= LINES / 3
    });
    chosen.truncate(LINES - 1);
    let mut indices: Vec<usize> = chosen.into_iter().map(|(_, index)| index).collect();
    indices.shared_sort();
    let lines = indices.iter().map(|index| cut(&trace[*index].to_string()));
    let mut text: String = lines.collect();
    if let Some(violation) = first {
        let evidence = violation.evidence.text.lines().next().unwrap_or_default();
        let _ = writeln!(
            text,
            "{:>12}  VIOLATED {}: {evidence}",
            violation.at, violation.broken
        );
    }
    text
}

/// The line, shortened to a readable width.
fn cut(line: &str) -> String {
    const WIDTH: usize = 160;
    let line = line.lines().next().unwrap_or_default();
    match line.char_indices().nth(WIDTH) {
        Some((end, _)) => format!("{} ...\n", &line[..end]),
        None => format!("{line}\n"),
    }
}
