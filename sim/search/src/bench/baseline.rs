//! Comparison with committed results.

mod changes;

use std::fmt::Write as _;

use netsplit::SortedSet;

pub use self::changes::{Better, Changes, number};
use super::sync::REPLICATED;
use super::{Figures, Results};

/// Number of message kinds that are named as the cause of a difference.
const CAUSES: usize = 3;

/// Differences, a paragraph for each case.
pub fn compare(committed: &Results, measured: &Results) -> Vec<String> {
    let changed = measured.iter().filter_map(|(name, now)| {
        let Some(was) = committed.get(name) else {
            return Some(format!("{name}: not among the committed figures"));
        };
        (was != now).then(|| format!("{name}:\n{}", difference(was, now)))
    });
    changed.collect()
}

/// Changes of the measured cases. Messages, bytes and flushes count for each operation, since a faster protocol has more of them.
pub fn changes(committed: &Results, measured: &Results, tolerance: f64) -> Changes {
    let mut changes = Changes::new(tolerance);
    for (case, now) in measured {
        let Some(was) = committed.get(case) else {
            changes.add_missing(case, "not in the baseline");
            continue;
        };
        let mut add = |name: &str, better, value: &dyn Fn(&Figures) -> Option<f64>| {
            changes.add(case, name, [was, now].map(value), better);
        };
        let get = |figures: &Figures, name: &str| figures.get(name).map(|it| *it as f64);
        add("ok/s", Better::Higher, &|it| {
            Some(get(it, "ok")? * 1e6 / get(it, "window us")?.max(1.0))
        });
        add("replicated/s", Better::Higher, &|it| get(it, REPLICATED));
        // The other two times are settings.
        let is_time = |name: &&String| {
            name.ends_with(" us") && !["window us", "recovery timeout us"].contains(&name.as_str())
        };
        // Without stale reads there is no staleness.
        for name in now.keys().filter(is_time) {
            add(name, Better::Lower, &|it| get(it, name));
        }
        for cost in ["messages", "bytes", "flushes"] {
            add(&format!("{cost} an operation"), Better::Lower, &|figures| {
                let kinds = figures.keys().filter(|name| name.ends_with(cost));
                Some(kinds.fold(0.0, |sum, name| sum + each(figures, name)))
            });
        }
    }
    changes
}

/// Changed figures of a case.
fn difference(was: &Figures, now: &Figures) -> String {
    let mut text = String::new();
    let names: SortedSet<&String> = was.keys().chain(now.keys()).collect();
    let is_traffic = |name: &str| name.ends_with(" messages") || name.ends_with(" bytes");
    for name in names.iter().filter(|name| !is_traffic(name)) {
        let (before, after) = (was.get(*name), now.get(*name));
        if before == after {
            continue;
        }
        let number = |of: Option<&u64>| of.map_or("nothing".into(), u64::to_string);
        let by = match (before, after) {
            (Some(before), Some(after)) if *before > 0 => {
                let percent = (*after as f64 / *before as f64 - 1.0) * 100.0;
                format!(" ({percent:+.1} %)")
            }
            _ => String::new(),
        };
        let _ = writeln!(
            text,
            "  {name}: {} -> {}{by}",
            number(before),
            number(after)
        );
    }
    let mut causes: Vec<(f64, String)> = names
        .iter()
        .filter(|name| is_traffic(name))
        .filter_map(|name| {
            let (before, after) = (each(was, name), each(now, name));
            let moved = (after - before).abs() / before.max(after).max(f64::MIN_POSITIVE);
            let words = format!("  {name} an operation: {before:.3} -> {after:.3}");
            (moved >= 0.01).then_some((moved, words))
        })
        .collect();
    causes.sort_by(|one, other| other.0.total_cmp(&one.0));
    for (_, words) in causes.iter().take(CAUSES) {
        let _ = writeln!(text, "{words}");
    }
    text
}

/// A figure for each successful operation.
pub fn each(figures: &Figures, name: &str) -> f64 {
    let of = |name: &str| figures.get(name).copied().unwrap_or_default() as f64;
    of(name) / of("ok").max(1.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn results(figures: &[(&str, u64)]) -> Results {
        let figures = figures
            .iter()
            .map(|(name, value)| ((*name).to_owned(), *value));
        Results::from([("raft steady: base".to_owned(), figures.collect())])
    }

    #[test]
    fn what_changed_is_told_with_the_messages_that_it_comes_from() {
        let was = results(&[("ok", 100), ("append messages", 200), ("vote messages", 1)]);
        assert_eq!(compare(&was, &was), Vec::<String>::new());
        let now = results(&[("ok", 50), ("append messages", 200), ("vote messages", 1)]);
        let told = compare(&was, &now).concat();
        assert!(told.contains("ok: 100 -> 50 (-50.0 %)"), "{told}");
        assert!(
            told.contains("append messages an operation: 2.000 -> 4.000"),
            "{told}"
        );
        let told = compare(&Results::new(), &now).concat();
        assert!(told.contains("not among the committed"), "{told}");
    }
}
