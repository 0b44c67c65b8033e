//! Changes from a baseline, each with its judgement, as a Markdown table for a pull request.

use std::fmt::Write as _;

use netsplit::SortedSet;
use netsplit::plural::counted;
use netsplit_format::migrate::results::Comparable;

use super::{EVERYWHERE, Entry, RESPONSE};
use crate::bench::metric::{ACKNOWLEDGED, REPLICATED};
use crate::figures::Figure;

/// Figures of a scenario that are judged. Maxima and the backlog are left out, since one write can decide them.
const JUDGED: [(Figure, Better); 7] = [
    (Figure::Ok, Better::Higher),
    (Figure::Replicated, Better::Higher),
    (Figure::Bytes, Better::Lower),
    (Figure::LatencyP50, Better::Lower),
    (Figure::LatencyP99, Better::Lower),
    (Figure::LagP50, Better::Lower),
    (Figure::LagP99, Better::Lower),
];

/// Further ones, by key and heading. Near the limit, queues hide what a write itself takes, so its times at a light load count too.
const ALSO_JUDGED: [(&str, &str, Better); 4] = [
    (RESPONSE, "response ms", Better::Lower),
    (EVERYWHERE, "everywhere ms", Better::Lower),
    (ACKNOWLEDGED, "ok/s", Better::Higher),
    (REPLICATED, "replicated/s", Better::Higher),
];

/// Direction in which a figure improves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Better {
    /// More is better, as of a rate.
    Higher,
    /// Less is better, as of a latency.
    Lower,
    /// The two values were measured at different rates, so they are shown and not judged.
    Neither,
}

/// Figures that differ from a baseline.
pub struct Changes {
    /// Share by which a figure may be worse; none if it must be the same.
    tolerance: Option<f64>,
    /// Rows of the table.
    rows: String,
    cases: SortedSet<String>,
    worse: usize,
    missing: usize,
}

impl Changes {
    pub(super) fn new(tolerance: Option<f64>) -> Changes {
        Changes {
            tolerance,
            rows: String::new(),
            cases: SortedSet::new(),
            worse: 0,
            missing: 0,
        }
    }

    /// Compares an entry of the baseline with the one of now.
    pub(super) fn add_case(&mut self, entries: [&Entry; 2], comparable: Comparable) {
        let ([was, now], is_exact) = (entries, self.tolerance.is_none());
        let case = now.label();
        self.cases.insert(case.clone());
        let mut add = |heading: &str, better, value: &dyn Fn(&Entry) -> Option<f64>| {
            let both = entries.map(value);
            match comparable.can_judge(better == Better::Lower, both) {
                true => self.add(&case, heading, both, better),
                false => self.add(&case, heading, both, Better::Neither),
            }
        };
        if is_exact {
            let names: SortedSet<&String> = was.figures.keys().chain(now.figures.keys()).collect();
            for name in names.iter() {
                add(name, Better::Neither, &|entry| entry.get(name));
            }
            return;
        }
        add("ok/s", Better::Higher, &Entry::rate);
        let judged = JUDGED.map(|(figure, better)| (figure.key(), figure.heading(), better));
        for (key, heading, better) in judged.into_iter().chain(ALSO_JUDGED) {
            add(heading, better, &|entry| entry.get(key));
        }
        // The other two times are settings.
        let is_time = |name: &&String| {
            name.ends_with(" us") && !["window us", "recovery timeout us"].contains(&name.as_str())
        };
        // Without stale reads there is no staleness.
        for name in now.figures.keys().filter(is_time) {
            add(name, Better::Lower, &|entry| entry.get(name));
        }
        // A faster protocol has more of these, so they count for each operation.
        for cost in ["messages", "bytes", "flushes"] {
            let heading = format!("{cost} an operation");
            add(&heading, Better::Lower, &|entry| {
                entry.for_each_operation(cost)
            });
        }
    }

    /// Compares a figure of the baseline with the one of now. One that only the baseline has is worse.
    fn add(&mut self, case: &str, figure: &str, both: [Option<f64>; 2], better: Better) {
        let [was, now] = both;
        if was == now {
            return;
        }
        let change = was.zip(now).map(|(was, now)| now / was - 1.0);
        let judgement = match (self.tolerance, change) {
            (None, _) => DIFFERS,
            (_, None) if now.is_none() => WORSE,
            (_, None) => "new",
            _ if better == Better::Neither => "at a higher rate",
            (Some(most), Some(change)) if change.abs() <= most + 1e-9 => "within tolerance",
            _ if (now > was) == (better == Better::Higher) => "better",
            _ => WORSE,
        };
        self.worse += usize::from([WORSE, DIFFERS].contains(&judgement));
        let change = change.filter(|it| it.is_finite());
        let change = change.map(|it| format!("{:+.1} %", it * 100.0));
        let [was, now] = both.map(|it| it.map_or("-".into(), number));
        let (case, change) = (code(case), change.unwrap_or_default());
        let _ = writeln!(
            self.rows,
            "| {case} | {figure} | {was} | {now} | {change} | {judgement} |"
        );
    }

    /// Adds a case that only one side has.
    pub(super) fn add_missing(&mut self, case: &str, why: &str) {
        self.missing += 1;
        self.cases.insert(case.to_owned());
        let _ = writeln!(self.rows, "| {} | | | | | **{why}** |", code(case));
    }

    /// Whether no figure is too much worse, and none is missing.
    pub fn passes(&self) -> bool {
        self.worse + self.missing == 0
    }

    /// The table of the changes.
    pub fn markdown(&self) -> String {
        let cases = counted(self.cases.len(), "case");
        if self.rows.is_empty() {
            return format!("{cases}: as in the baseline\n");
        }
        let worse = match self.worse {
            0 => "no figure is".to_owned(),
            1 => "1 figure is".to_owned(),
            figures => format!("{figures} figures are"),
        };
        let how = match self.tolerance {
            Some(share) => format!("worse by more than {} %", (share * 1e8).round() / 1e6),
            None => "different".to_owned(),
        };
        let missing = match self.missing {
            0 => String::new(),
            cases => format!("; {cases} missing"),
        };
        format!(
            "| case | figure | baseline | now | change | judgement |\n|---|---|---:|---:|---:|---|\n{}\n\
             {cases}: {worse} {how}{missing}\n",
            self.rows,
        )
    }
}

const WORSE: &str = "**worse**";
const DIFFERS: &str = "**differs**";

/// A text as code within a cell of a table, where Markdown and HTML have no effect.
fn code(text: &str) -> String {
    let text = text.replace(char::is_control, " ").replace('`', "'");
    format!("`{}`", text.replace('\\', "/").replace('|', "\\|"))
}

/// A number with three significant digits, or with all before its point.
pub fn number(value: f64) -> String {
    let decimals = match value {
        _ if value == value.round() => 0,
        99.95.. => 0,
        9.995.. => 1,
        0.9995.. => 2,
        _ => 3,
    };
    format!("{value:.decimals$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_figure_that_is_worse_beyond_the_tolerance_fails() {
        for (was, now, better, passes) in [
            (Some(100.0), Some(95.0), Better::Higher, true),
            (Some(100.0), Some(94.0), Better::Higher, false),
            (Some(100.0), Some(200.0), Better::Higher, true),
            (Some(100.0), Some(106.0), Better::Lower, false),
            (Some(100.0), Some(200.0), Better::Neither, true),
            (Some(0.0), Some(1.0), Better::Lower, false),
            (Some(0.0), Some(0.0), Better::Lower, true),
            (Some(1.0), None, Better::Lower, false),
            (None, Some(1.0), Better::Lower, true),
        ] {
            let mut changes = Changes::new(Some(0.05));
            changes.add("case", "figure", [was, now], better);
            assert_eq!(changes.passes(), passes, "{}", changes.markdown());
        }
    }
}
