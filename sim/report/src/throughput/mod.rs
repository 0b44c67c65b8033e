//! The page of `netsplit bench` on whole modes, and its pictures.

mod fixed_load;
mod sync;

use std::fmt::Write as _;

use netsplit_testbed::modes::AnyMode;

use crate::chart::Chart;
use netsplit_search::bench::case::Case;
use netsplit_search::bench::subject::has_all_shipped;
use netsplit_search::bench::{Figures, Results};

/// The page. It has the sections that the results have figures for.
pub struct Page<'a> {
    /// Its Markdown.
    pub text: String,
    /// The pictures that it shows: the path of each from the folder of the page, and its charts.
    pub pictures: Vec<(String, Vec<Chart>)>,
    modes: &'a [&'a dyn AnyMode],
    results: &'a Results,
}

/// A section with a table.
struct Section<'a> {
    /// Name of its picture, and of its part of `shipped_findings.md`.
    key: &'a str,
    /// Its heading and first paragraph.
    introduction: &'a str,
    charts: Vec<Chart>,
    head: &'a [&'a str],
    rows: Vec<Vec<String>>,
}

impl<'a> Page<'a> {
    /// The page on the results of these modes.
    pub fn new(modes: &'a [&'a dyn AnyMode], results: &'a Results) -> Page<'a> {
        let mut page = Page {
            text: String::from("# Throughput\n"),
            pictures: Vec::new(),
            modes,
            results,
        };
        sync::add_sections(&mut page);
        fixed_load::add_sections(&mut page);
        page.add_unmeasured();
        let _ = write!(page.text, "\n{}", include_str!("method.md"));
        page
    }

    /// The figures of a case, if it has any.
    fn figures(&self, case: &Case<'_>) -> Option<&'a Figures> {
        self.results.get(&case.name).filter(|it| !it.is_empty())
    }

    /// Adds a section, unless it has no rows.
    fn add(&mut self, section: Section<'_>) {
        if section.rows.is_empty() {
            return;
        }
        let _ = write!(self.text, "\n{}", section.introduction);
        if section.charts.iter().any(|chart| !chart.is_empty()) {
            let file = format!("throughput/{}.svg", section.key);
            let heading = section.introduction.lines().next().unwrap_or_default();
            let title = heading.trim_start_matches("## ");
            let _ = write!(self.text, "\n![{title}]({file})\n");
            self.pictures.push((file, section.charts));
        }
        let _ = write!(self.text, "\n{}", table(section.head, &section.rows));
        // The findings compare the shipped modes.
        let findings = part(include_str!("shipped_findings.md"), section.key);
        if let Some(findings) = findings.filter(|_| has_all_shipped(self.modes)) {
            let _ = write!(self.text, "\n{findings}\n");
        }
    }

    /// Lists the cases that have no scenario, each with the reason.
    fn add_unmeasured(&mut self) {
        let cases = self.modes.iter().flat_map(|mode| Case::all(*mode));
        let items = cases.filter_map(|case| {
            self.results.get(&case.name).filter(|it| it.is_empty())?;
            let reason = case.scenario().err()?.without_place();
            Some(format!("- `{}`: {reason}\n", case.name))
        });
        let items = String::from_iter(items);
        if !items.is_empty() {
            let _ = write!(self.text, "\n## Not measured\n\n{items}");
        }
    }
}

/// Text under the heading `# KEY` of a file.
fn part(text: &'static str, key: &str) -> Option<&'static str> {
    let (_, rest) = text.split_once(&format!("# {key}\n"))?;
    rest.split("\n# ").next().map(str::trim)
}

/// A table whose columns are aligned right, except the first.
fn table(head: &[&str], rows: &[Vec<String>]) -> String {
    let line = |cells: &Vec<String>| format!("| {} |\n", cells.join(" | "));
    let rows: String = rows.iter().map(line).collect();
    let columns = "---:|".repeat(head.len() - 1);
    format!("| {} |\n|---|{columns}\n{rows}", head.join(" | "))
}

/// A length of time of some figures, in words.
fn time(figures: &Figures, name: &str) -> String {
    figures
        .get(&format!("{name} us"))
        .map_or("-".into(), |micros| words(*micros))
}

fn words(micros: u64) -> String {
    match micros {
        0 => "0".into(),
        1..1_000 => format!("{micros} us"),
        1_000..10_000 => format!("{:.2} ms", micros as f64 / 1e3),
        10_000..100_000 => format!("{:.1} ms", micros as f64 / 1e3),
        100_000..999_500 => format!("{:.0} ms", micros as f64 / 1e3),
        _ => format!("{:.2} s", micros as f64 / 1e6),
    }
}
