//! The page of `netsplit bench`: tables, and a picture.

#[cfg(feature = "plot")]
mod plot;

use std::fmt::Write as _;

#[cfg(feature = "plot")]
pub use self::plot::draw;
use crate::bench::baseline::each;
use crate::bench::matrix::{
    self, CLIENT, FLUSH, KIB, LINKS, LoadLevel, MESSAGE, Parameter, Variant,
};
use crate::bench::{Figures, Results};
use netsplit_testbed::modes::AnyMode;

/// The page.
pub fn page(modes: &[&dyn AnyMode], results: &Results) -> String {
    let mut text = String::new();
    let mut part = |intro: &str, head: &str, rows: String| {
        let columns = head.matches('|').count() - 2;
        let _ = write!(
            text,
            "\n{intro}{head}\n|---|{}\n{rows}",
            "---:|".repeat(columns)
        );
    };
    part(
        include_str!("saturated.md"),
        "| mode | writes/s | upper bound | p50 | p99 | messages | bytes | flushes |",
        rows(modes, |mode| saturated(mode, results)),
    );
    part(
        include_str!("steady.md"),
        "| mode | links | writes/s | lower bound | latency p50 | p99 | p99.9 | staleness p50 | p99 | p99.9 | messages | flushes |",
        rows(modes, |mode| steady(mode, results)),
    );
    part(
        include_str!("failover.md"),
        "| mode | crashed role | unavailable, median | longest | maximum latency, median | longest | recovery, median | longest | timeout |",
        rows(modes, |mode| failover(mode, results)),
    );
    for axis in Parameter::ALL {
        text.push_str(&varied(modes, results, axis));
    }
    text += &not_measured(modes);
    let remarks = include_str!("shipped_modes.md");
    let is_named = |mode: &&dyn AnyMode| remarks.contains(&format!("`{}`", mode.name()));
    let remarks = if modes.iter().any(is_named) {
        remarks
    } else {
        ""
    };
    let chart = "![Throughput and latency by each parameter](throughput.svg)\n";
    format!("{}{remarks}{chart}{text}", include_str!("introduction.md"))
}

/// Section on the cases without figures; empty without any.
fn not_measured(modes: &[&dyn AnyMode]) -> String {
    let cases = modes.iter().flat_map(|mode| matrix::of(*mode));
    let item =
        |case: matrix::Case<'_>| Some(format!("- `{}`: {}\n", case.name, case.misconfiguration()?));
    let items: String = cases.filter_map(item).collect();
    match items.is_empty() {
        true => items,
        false => format!("\n## Not measured\n\n{items}"),
    }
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
        1_000..1_000_000 => format!("{:.2} ms", micros as f64 / 1e3),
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

/// Upper bound of operations a second: servers do nothing but receive requests and send responses. A value is sent once.
fn bound(mode: &dyn AnyMode, setting: &Variant) -> f64 {
    let least = mode.load().least;
    let bytes: f64 = match setting.value {
        "16B" => 16.0,
        "4KiB" => 4096.0,
        "64KiB" => 65536.0,
        _ => 256.0,
    };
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
            for percent in ["p50", "p99", "p99.9"] {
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
    let mut text = format!("\n## {title}\n\n{about}\n");
    for (head, rows) in tables {
        let columns = "---:|".repeat(head.len() - 1);
        let _ = write!(text, "\n| {} |\n|---|{columns}\n{rows}", head.join(" | "));
    }
    text
}
