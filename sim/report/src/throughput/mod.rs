//! The page of `netsplit bench`, and its pictures.

mod plot;
mod sync;

use std::fmt::Write as _;

use netsplit_testbed::modes::AnyMode;

#[cfg(feature = "plot")]
pub use self::plot::draw;
use self::sync::SyncReport;
use super::chart::{self, Chart, NotDrawn};
use netsplit_search::bench::baseline::each;
use netsplit_search::bench::matrix::{
    self, CLIENT, FLUSH, KIB, LINKS, LoadLevel, MESSAGE, Parameter, Variant,
};
use netsplit_search::bench::sync::subject::has_all_shipped;
use netsplit_search::bench::{Figures, Results};

/// File of the picture of acknowledged writes.
const MATRIX_PICTURE: &str = "throughput.svg";

/// A picture that the page shows.
#[derive(Debug)]
#[non_exhaustive]
pub struct Picture {
    /// Path from the folder of the page.
    pub file: String,
    /// Content.
    pub svg: Result<String, NotDrawn>,
}

impl Picture {
    fn new(file: String, charts: &[Chart]) -> Picture {
        let svg = chart::panels(charts);
        Picture { file, svg }
    }
}

/// The page. It has the sections that the results have figures for.
pub fn page(modes: &[&dyn AnyMode], results: &Results) -> String {
    let sync = SyncReport::new(modes, results);
    let mut text = String::from("# Throughput\n");
    if !sync.is_empty() {
        let (before, after) = (include_str!("headline.md"), include_str!("terms.md"));
        let _ = write!(text, "\n{before}\n{}\n{after}", sync.headline());
        let note = |mode: &&dyn AnyMode| part(include_str!("shipped_modes.md"), mode.name());
        let notes: Vec<&str> = modes.iter().filter_map(note).collect();
        if !notes.is_empty() {
            let _ = write!(text, "\n## What each mode does\n\n{}\n", notes.join("\n"));
        }
        text += &sync.sections();
    }
    let mut section = |key: &str, introduction: &str, head: &str, rows: String| {
        let columns = "---:|".repeat(head.matches('|').count() - 2);
        let _ = write!(text, "\n{introduction}\n{head}\n|---|{columns}\n{rows}");
        let findings = part(include_str!("shipped_findings.md"), key);
        if let Some(findings) = findings.filter(|_| has_all_shipped(modes)) {
            let _ = write!(text, "\n{findings}\n");
        }
    };
    section(
        "saturated",
        include_str!("saturated.md"),
        "| mode | acknowledged writes/s | upper bound | p50 | p99 | messages | bytes | flushes |",
        rows(modes, |mode| saturated(mode, results)),
    );
    section(
        "steady",
        include_str!("steady.md"),
        "| mode | links | writes/s | lower bound | latency p50 | p99 | staleness p50 | p99 | messages | flushes |",
        rows(modes, |mode| steady(mode, results)),
    );
    section(
        "failover",
        include_str!("failover.md"),
        "| mode | crashed role | unavailable, median | longest | maximum latency, median | longest | recovery, median | longest | timeout |",
        rows(modes, |mode| failover(mode, results)),
    );
    let varied_modes = with_whole_matrix(modes, results);
    if !varied_modes.is_empty() {
        let _ = write!(text, "\n{}", include_str!("acknowledged.md"));
        let _ = write!(text, "\n![Acknowledged writes]({MATRIX_PICTURE})\n");
        for axis in Parameter::ALL {
            text += &varied(&varied_modes, results, axis);
        }
    }
    text += &not_measured(modes, results);
    text += "\n";
    text += include_str!("method.md");
    if !sync.is_empty() {
        text += "\n";
        text += include_str!("search.md");
    }
    text
}

/// The pictures of the [`page`].
pub fn pictures(modes: &[&dyn AnyMode], results: &Results) -> Vec<Picture> {
    let mut pictures = SyncReport::new(modes, results).pictures();
    let varied_modes = with_whole_matrix(modes, results);
    if !varied_modes.is_empty() {
        let charts = plot::charts(&varied_modes, results);
        pictures.push(Picture::new(MATRIX_PICTURE.to_owned(), &charts));
    }
    pictures
}

/// Modes whose acknowledged writes were measured by each parameter.
fn with_whole_matrix<'a>(modes: &[&'a dyn AnyMode], results: &Results) -> Vec<&'a dyn AnyMode> {
    let is_varied = |mode: &&dyn AnyMode| {
        let mut points = Parameter::Values.points(mode.load()).into_iter();
        points.all(|(_, it)| results.contains_key(&matrix::name(*mode, LoadLevel::Saturated, &it)))
    };
    modes.iter().copied().filter(is_varied).collect()
}

/// Text under the heading `# KEY` of a file.
fn part(text: &'static str, key: &str) -> Option<&'static str> {
    let (_, rest) = text.split_once(&format!("# {key}\n"))?;
    rest.split("\n# ").next().map(str::trim)
}

/// Section on the cases without figures; empty without any.
fn not_measured(modes: &[&dyn AnyMode], results: &Results) -> String {
    let is_empty = |name: &String| results.get(name).is_some_and(Figures::is_empty);
    let of_sync = netsplit_search::bench::sync::cases(modes).into_iter();
    let of_sync = of_sync.filter(|case| is_empty(&case.name));
    let of_matrix = modes.iter().flat_map(|mode| matrix::of(*mode));
    let of_matrix = of_matrix.filter(|case| is_empty(&case.name));
    let cases = (of_sync.map(|case| (case.misconfiguration(), case.name)))
        .chain(of_matrix.map(|case| (case.misconfiguration(), case.name)));
    let item =
        |(reason, name): (Option<String>, String)| Some(format!("- `{name}`: {}\n", reason?));
    let items: String = cases.filter_map(item).collect();
    match items.is_empty() {
        true => items,
        false => format!("\n## Not measured\n\n{items}"),
    }
}

/// A table whose columns are aligned right, except the first.
fn table(head: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let line = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
    let rows: String = rows.into_iter().map(line).collect();
    let columns = "---:|".repeat(head.len() - 1);
    format!("| {} |\n|---|{columns}\n{rows}", head.join(" | "))
}

fn rows(modes: &[&dyn AnyMode], of: impl Fn(&dyn AnyMode) -> Vec<Vec<String>>) -> String {
    let line = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
    modes.iter().flat_map(|mode| of(*mode)).map(line).collect()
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

/// Operations a second.
fn rate(figures: &Figures) -> Option<f64> {
    let window = *figures.get("window us")? as f64 / 1e6;
    Some(*figures.get("ok")? as f64 / window)
}

fn rate_cell(figures: Option<&Figures>) -> String {
    let rate = figures.and_then(rate);
    rate.map_or("-".into(), |rate| format!("{rate:.0}"))
}

/// Sum of the figures whose names have this ending, for each operation; a dash if none has succeeded.
fn sum(figures: &Figures, of: &str, decimals: usize) -> String {
    if figures.get("ok").is_none_or(|ok| *ok == 0) {
        return "-".into();
    }
    let names = figures.keys().filter(|name| name.ends_with(of));
    let sum = names.fold(0.0, |sum, name| sum + each(figures, name));
    format!("{sum:.decimals$}")
}

fn saturated(mode: &dyn AnyMode, results: &Results) -> Vec<Vec<String>> {
    let setting = Variant::base(mode.load());
    let Some(figures) = results.get(&matrix::name(mode, LoadLevel::Saturated, &setting)) else {
        return Vec::new();
    };
    vec![vec![
        format!("`{}`", mode.name()),
        rate_cell(Some(figures)),
        format!("{:.0}", bound(mode, &setting)),
        time(figures, "latency p50"),
        time(figures, "latency p99"),
        sum(figures, " messages", 2),
        sum(figures, " bytes", 0),
        sum(figures, "flushes", 3),
    ]]
}

/// Size of the values of a case.
fn bytes(setting: &Variant) -> f64 {
    match setting.value {
        "16B" => 16.0,
        "4KiB" => 4096.0,
        "64KiB" => 65536.0,
        _ => 256.0,
    }
}

/// Upper bound of operations a second: servers do nothing but receive requests and send responses. A value is sent once.
fn bound(mode: &dyn AnyMode, setting: &Variant) -> f64 {
    let least = mode.load().least;
    let bytes = bytes(setting);
    let messages = MESSAGE.as_nanos() * u64::from(least.at_the_door);
    let value = KIB.as_nanos() as f64 * bytes / 1024.0 * f64::from(least.at_the_door / 2);
    1e9 * f64::from(setting.size.doors) / (messages as f64 + value)
}

fn steady(mode: &dyn AnyMode, results: &Results) -> Vec<Vec<String>> {
    let least = mode.load().least;
    let points = Parameter::Links.points(mode.load());
    let row = |(link, setting): &(String, Variant)| {
        let figures = results.get(&matrix::name(mode, LoadLevel::Steady, setting))?;
        let ways = CLIENT * u64::from(least.with_client)
            + LINKS[setting.link].1 * u64::from(least.among_servers);
        let least = ways + FLUSH * u64::from(least.flushes);
        let mut row = vec![
            format!("`{}`", mode.name()),
            link.clone(),
            rate_cell(Some(figures)),
            words(least.as_nanos() / 1_000),
        ];
        let watched = results.get(&matrix::name(mode, LoadLevel::Watched, setting));
        for (name, figures) in [("latency", Some(figures)), ("staleness", watched)] {
            for percent in ["p50", "p99"] {
                let name = format!("{name} {percent}");
                row.push(figures.map_or("-".into(), |figures| time(figures, &name)));
            }
        }
        row.push(sum(figures, " messages", 2));
        row.push(sum(figures, "flushes", 3));
        Some(row)
    };
    points.iter().filter_map(row).collect()
}

fn failover(mode: &dyn AnyMode, results: &Results) -> Vec<Vec<String>> {
    let (Some(lost), Some(healed)) = (
        results.get(&matrix::lost(mode)),
        results.get(&matrix::healed(mode)),
    ) else {
        return Vec::new();
    };
    let mut row = vec![format!("`{}`", mode.name()), mode.load().master.to_owned()];
    for (figures, name) in [
        (lost, "unavailable"),
        (lost, "max latency"),
        (healed, "recovery"),
    ] {
        row.push(time(figures, &format!("{name} median")));
        row.push(time(figures, &format!("{name} longest")));
    }
    row.push(time(healed, "recovery timeout"));
    vec![row]
}

/// Writes a second of each mode at full load, by one parameter.
fn varied(modes: &[&dyn AnyMode], results: &Results, axis: Parameter) -> String {
    let (title, about) = match axis {
        Parameter::Servers => ("By cluster size", "Writes a second, by number of servers."),
        Parameter::Values => ("By size of values", "Writes a second, by size of values."),
        Parameter::Links => (
            "By link latency",
            "Writes a second, by latency between servers.",
        ),
        Parameter::Batches => (
            "By batch size",
            "Writes a second, for modes with an option that sets it.",
        ),
        Parameter::Losses => (
            "By message loss",
            "Writes a second, by probability that a message is lost.",
        ),
    };
    // Modes whose points have other names get a table of their own.
    let mut tables: Vec<(Vec<String>, String)> = Vec::new();
    for mode in modes {
        let points = axis.points(mode.load());
        if points.is_empty() {
            continue;
        }
        let lead = match (axis, mode.load().batch) {
            (Parameter::Batches, Some((what, _))) => what,
            _ => "",
        };
        let names = points.iter().map(|(name, _)| name.clone());
        let head: Vec<String> = [lead.to_owned()].into_iter().chain(names).collect();
        let cell = |(_, setting): &(String, Variant)| {
            let figures = results.get(&matrix::name(*mode, LoadLevel::Saturated, setting));
            rate_cell(figures)
        };
        let cells: Vec<String> = points.iter().map(cell).collect();
        let row = format!("| `{}` | {} |\n", mode.name(), cells.join(" | "));
        match tables.iter_mut().find(|(known, _)| *known == head) {
            Some((_, rows)) => rows.push_str(&row),
            None => tables.push((head, row)),
        }
    }
    if tables.is_empty() {
        return String::new();
    }
    let mut text = format!("\n### {title}\n\n{about}\n");
    for (head, rows) in tables {
        let columns = "---:|".repeat(head.len() - 1);
        let _ = write!(text, "\n| {} |\n|---|{columns}\n{rows}", head.join(" | "));
    }
    text
}
