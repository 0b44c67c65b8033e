//! Changes from a baseline, judged with a tolerance, as a Markdown table for a pull request.

use std::fmt::Write as _;

use netsplit::SortedSet;
use netsplit::plural::counted;

/// Direction in which a figure improves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Better {
    /// More is better, as of a rate.
    Higher,
    /// Less is better, as of a latency.
    Lower,
    /// The two values were measured at different rates, so they are shown and not judged.
    Neither,
}

/// Figures that differ from a baseline.
pub struct Changes {
    /// Share by which a figure may be worse.
    tolerance: f64,
    /// Rows of the table.
    rows: String,
    cases: SortedSet<String>,
    worse: usize,
    missing: usize,
}

impl Changes {
    /// No changes yet. A figure may be worse by this share.
    pub fn new(tolerance: f64) -> Changes {
        Changes {
            tolerance,
            rows: String::new(),
            cases: SortedSet::new(),
            worse: 0,
            missing: 0,
        }
    }

    /// Compares a figure of the baseline with the one of now. One that only the baseline has is worse.
    pub fn add(&mut self, case: &str, figure: &str, both: [Option<f64>; 2], better: Better) {
        self.cases.insert(case.to_owned());
        let (change, judgement) = match both {
            [was, now] if was == now => return,
            [Some(was), Some(now)] => {
                let change = now / was - 1.0;
                let judgement = match better {
                    Better::Neither => "at a higher rate",
                    _ if change.abs() <= self.tolerance + 1e-9 => "within tolerance",
                    _ if (change > 0.0) == (better == Better::Higher) => "better",
                    _ => WORSE,
                };
                let percent = format!("{:+.1} %", change * 100.0);
                (change.is_finite().then_some(percent), judgement)
            }
            [Some(_), None] => (None, WORSE),
            [None, _] => (None, "new"),
        };
        self.worse += usize::from(judgement == WORSE);
        let [was, now] = both.map(|it| it.map_or("-".into(), number));
        let (case, change) = (code(case), change.unwrap_or_default());
        let _ = writeln!(
            self.rows,
            "| {case} | {figure} | {was} | {now} | {change} | {judgement} |"
        );
    }

    /// Adds a case that only one side has.
    pub fn add_missing(&mut self, case: &str, why: &str) {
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
        let missing = match self.missing {
            0 => String::new(),
            cases => format!("; {cases} missing"),
        };
        format!(
            "| case | figure | baseline | now | change | judgement |\n|---|---|---:|---:|---:|---|\n{}\n\
             {cases}: {worse} worse by more than {} %{missing}\n",
            self.rows,
            (self.tolerance * 1e8).round() / 1e6
        )
    }
}

const WORSE: &str = "**worse**";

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
            let mut changes = Changes::new(0.05);
            changes.add("case", "figure", [was, now], better);
            assert_eq!(changes.passes(), passes, "{}", changes.markdown());
        }
    }
}
