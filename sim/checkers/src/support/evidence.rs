//! Result of a checker, and the evidence of a violated guarantee.

use std::fmt;
use std::ops::Deref;

/// Result of a checker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CheckResult {
    /// The history satisfies the guarantee.
    Holds,
    /// The history violates the guarantee.
    Violated(Evidence),
    /// The checker could not decide; with the reason.
    Unknown(String),
}

impl CheckResult {
    /// The result for one violation.
    pub fn violated(evidence: String) -> CheckResult {
        CheckResult::Violated(evidence.into())
    }

    /// The result of one rule: its first violation in full, and the number of the others.
    pub fn from_violations(violations: Vec<String>) -> CheckResult {
        CheckResult::from_rules([violations])
    }

    /// The result of several rules, each with its violations: one line for each rule that is violated.
    pub fn from_rules(rules: impl IntoIterator<Item = Vec<String>>) -> CheckResult {
        let violated = rules.into_iter().filter_map(Evidence::of_rule);
        let evidence = violated.reduce(Evidence::and);
        evidence.map_or(CheckResult::Holds, CheckResult::Violated)
    }
}

/// Text that shows one or more violations of a guarantee, in a sentence or a few lines.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Evidence {
    text: String,
    /// Bytes of the violation with which the text begins.
    first_bytes: usize,
    /// Whether the text may leave out violations.
    is_abridged: bool,
}

impl Evidence {
    /// Evidence against one rule: its first violation in full, and the number of the others.
    pub fn of_rule(violations: Vec<String>) -> Option<Evidence> {
        let mut violations = violations.into_iter();
        let first = Evidence::from(violations.next()?);
        Some(match violations.len() {
            0 => first,
            more => first.abridged(&format!("; and {more} more like this")),
        })
    }

    /// Appends a remark that stands for violations which are left out.
    pub fn abridged(mut self, remark: &str) -> Evidence {
        self.text.push_str(remark);
        self.is_abridged = true;
        self
    }

    /// Appends more evidence, on a line of its own.
    pub fn and(mut self, more: impl Into<Evidence>) -> Evidence {
        let more = more.into();
        self.text.extend(["\n", &more.text]);
        self.is_abridged |= more.is_abridged;
        self
    }

    /// The text, with the first violation of `earliest` at its head, beside the time of that violation. Its lines are moved there, or
    /// added if the text leaves them out.
    pub fn including(self, earliest: &Evidence) -> String {
        let earliest = &earliest.text[..earliest.first_bytes];
        if self.text.starts_with(earliest) {
            self.text
        } else if let Some((before, after)) = self.text.split_once(&format!("\n{earliest}")) {
            let (remark, after) = after.split_at(after.find('\n').unwrap_or(after.len()));
            format!("{earliest}{remark}\n{before}{after}")
        } else if self.is_abridged && !self.text.contains(earliest) {
            format!("{earliest}\nin the whole run: {self}")
        } else {
            self.text
        }
    }
}

impl From<String> for Evidence {
    fn from(text: String) -> Evidence {
        Evidence {
            first_bytes: text.len(),
            is_abridged: false,
            text,
        }
    }
}

impl Deref for Evidence {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(violations: &[&str]) -> Evidence {
        Evidence::of_rule(violations.iter().map(ToString::to_string).collect()).unwrap()
    }

    #[test]
    fn earliest_violation_is_moved_to_the_head() {
        let whole = || {
            rule(&["#1"])
                .and(rule(&["#2\n  why", "#3"]))
                .and(rule(&["#4"]))
        };
        assert_eq!(
            whole().including(&rule(&["#2\n  why"])),
            "#2\n  why; and 1 more like this\n#1\n#4"
        );
        assert_eq!(
            whole().including(&rule(&["#4"])),
            "#4\n#1\n#2\n  why; and 1 more like this"
        );
    }

    #[test]
    fn earliest_violation_is_added_only_if_it_is_left_out() {
        let whole = || rule(&["#1"]).and(rule(&["#2", "#3", "#4"]));
        let text = "#1\n#2; and 2 more like this";
        assert_eq!(whole().including(&rule(&["#1", "#5"])), text);
        assert_eq!(
            whole().including(&rule(&["#3", "#4"])),
            format!("#3\nin the whole run: {text}")
        );
        assert_eq!(rule(&["#1"]).including(&rule(&["#1, still open"])), "#1");
        assert_eq!(
            rule(&["#2"]).abridged("").including(&rule(&["#1"])),
            "#1\nin the whole run: #2"
        );
    }
}
