//! What guests assert of themselves, and what their test commands return.

use std::collections::BTreeMap;
use std::fmt::Display;

use netsplit::plural::counted;
use serde::{Deserialize, Serialize};

use crate::run::claims::{ClaimKind, Claims, Evidence};

/// Under `untested` an assertion is called so, with its message behind.
pub const ASSERTION_PREFIX: &str = "assertion: ";

/// The table sums up the tests that have passed if there are more.
const MOST_LISTED_TESTS: usize = 40;

/// The kinds of Antithesis' assertions, a test command, and a test of a suite.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PropertyKind {
    /// It is never false, and some run evaluates it.
    Always,
    /// It is never false.
    AlwaysOrUnreachable,
    /// No run reaches it.
    Unreachable,
    /// It is true in some run.
    Sometimes,
    /// Some run reaches it.
    Reachable,
    /// The command exits with 0.
    Command,
    /// The test has no failure that counts.
    Test,
}

impl PropertyKind {
    /// As a report names it.
    pub fn name(self) -> &'static str {
        match self {
            PropertyKind::Always => "always",
            PropertyKind::AlwaysOrUnreachable => "always or unreachable",
            PropertyKind::Unreachable => "unreachable",
            PropertyKind::Sometimes => "sometimes",
            PropertyKind::Reachable => "reachable",
            PropertyKind::Command => "command",
            PropertyKind::Test => "test",
        }
    }

    /// Whether one false evaluation fails a run.
    pub fn is_safety(self) -> bool {
        !matches!(self, PropertyKind::Sometimes | PropertyKind::Reachable)
    }
}

/// One property. An SDK reports only the first evaluation of each outcome in a process, so runs are counted, and not evaluations.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Property {
    /// What it demands.
    pub kind: PropertyKind,
    /// The runs in which it was true.
    pub held: u64,
    /// The runs in which it was false.
    pub failed: u64,
    /// The runs in which a test had a failure that does not count.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub tolerated: u64,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl Property {
    fn result(&self) -> &'static str {
        match (self.kind, self.lacks()) {
            _ if self.failed > 0 && self.kind.is_safety() => "FAIL",
            (_, Some(_)) => "UNMET",
            (PropertyKind::Command, _) if self.held == 0 => "not run",
            (PropertyKind::Test, _) if self.held == 0 => "UNMET",
            _ => "pass",
        }
    }

    /// Why these runs have not tested it, if they have not.
    fn lacks(&self) -> Option<&'static str> {
        match (self.kind, self.held, self.failed) {
            (PropertyKind::Always, 0, 0) => Some("was never evaluated"),
            (PropertyKind::Sometimes, 0, _) => Some("was never true"),
            (PropertyKind::Reachable, 0, _) => Some("was never reached"),
            _ => None,
        }
    }
}

/// The properties of one run or of several, by their messages.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Properties(BTreeMap<String, Property>);

impl Properties {
    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a property has held that could have failed a run, or none has been reached that must not be.
    pub fn has_evidence(&self) -> bool {
        let is_tested =
            |property: &Property| property.held > 0 || property.kind == PropertyKind::Unreachable;
        self.0
            .values()
            .any(|property| property.kind.is_safety() && is_tested(property))
    }

    /// Notes an outcome within one run; with none, only that the property exists.
    pub fn note(&mut self, message: &str, kind: PropertyKind, holds: Option<bool>) {
        let new = Property {
            kind,
            held: 0,
            failed: 0,
            tolerated: 0,
        };
        let property = self.0.entry(message.to_owned()).or_insert(new);
        property.held |= u64::from(holds == Some(true));
        property.failed |= u64::from(holds == Some(false));
    }

    /// Notes that a test had a failure that does not count, within one run.
    pub fn note_tolerated(&mut self, name: &str) {
        self.note(name, PropertyKind::Test, None);
        self.0
            .entry(name.to_owned())
            .and_modify(|test| test.tolerated = 1);
    }

    /// Adds those of other runs.
    pub fn add(&mut self, other: &Properties) {
        for (message, more) in &other.0 {
            let sum = self.0.entry(message.clone()).and_modify(|sum| {
                sum.held = sum.held.saturating_add(more.held);
                sum.failed = sum.failed.saturating_add(more.failed);
                sum.tolerated = sum.tolerated.saturating_add(more.tolerated);
            });
            sum.or_insert_with(|| more.clone());
        }
    }

    /// The messages of those that need to be true only in some run.
    pub fn occasional(&self) -> impl Iterator<Item = &String> {
        let all = self
            .0
            .iter()
            .filter(|(_, property)| !property.kind.is_safety());
        all.map(|(message, _)| message)
    }

    /// The messages of those that have failed a run.
    pub fn violated(&self) -> impl Iterator<Item = &String> {
        let all = self.0.iter();
        all.filter(|(_, property)| property.kind.is_safety() && property.failed > 0)
            .map(|(message, _)| message)
    }

    /// The runs in which the one with this message was true.
    pub fn held(&self, message: &str) -> u64 {
        self.0.get(message).map_or(0, |property| property.held)
    }

    /// Whether there is one that can fail a run.
    pub fn can_fail(&self) -> bool {
        self.0.values().any(|property| property.kind.is_safety())
    }

    /// Adds a claim for each assertion that needs some run.
    pub fn add_claims(&self, claims: &mut Claims) {
        use PropertyKind::{Always, Reachable, Sometimes};
        for (message, property) in self
            .0
            .iter()
            .filter(|(_, it)| matches!(it.kind, Always | Sometimes | Reachable))
        {
            let kind = property.kind.name();
            let lack = property
                .lacks()
                .map(|why| format!("the assertion `{message}` ({kind}) {why}"));
            let name = format!("{ASSERTION_PREFIX}{message}");
            claims.add(
                ClaimKind::Assertion,
                name,
                Evidence::unless(lack, property.held),
            );
        }
    }

    /// A table of them all, with its heading; no line if there is none.
    pub fn table(&self) -> Vec<String> {
        let tests = self
            .0
            .values()
            .filter(|property| property.kind == PropertyKind::Test)
            .count();
        let row = |result: &str,
                   kind: &str,
                   [held, failed, tolerated]: [&dyn Display; 3],
                   message: &str| {
            let tolerated = if tests > 0 {
                format!("{tolerated:>12}  ")
            } else {
                String::new()
            };
            format!("  {result:<8}  {kind:<21}  {held:>7}  {failed:>8}  {tolerated}{message}")
        };
        let is_summed = |property: &Property| {
            tests > MOST_LISTED_TESTS
                && property.kind == PropertyKind::Test
                && property.result() == "pass"
        };
        let listed = self.0.iter().filter(|(_, property)| !is_summed(property));
        let rows = listed.map(|(message, property)| {
            let counts: [&dyn Display; 3] = [&property.held, &property.failed, &property.tolerated];
            row(property.result(), property.kind.name(), counts, message)
        });
        let summed = self
            .0
            .values()
            .filter(|property| is_summed(property))
            .count();
        let sum =
            (summed > 0).then(|| row("pass", "test", [&"", &"", &""], &counted(summed, "test")));
        let heading = (!self.is_empty()).then(|| {
            row(
                "result",
                "kind",
                [&"true in", &"false in", &"tolerated in"],
                "property",
            )
        });
        heading.into_iter().chain(rows).chain(sum).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sometimes_is_met_by_any_run_and_each_run_counts_once() {
        let run = |holds| {
            let mut run = Properties::default();
            (0..3).for_each(|_| run.note("retries", PropertyKind::Sometimes, Some(holds)));
            run
        };
        let unmet = |properties: &Properties| {
            let mut claims = Claims::default();
            properties.add_claims(&mut claims);
            Vec::from_iter(
                crate::run::claims::Ledger::of(&claims)
                    .gaps()
                    .map(|gap| gap.text),
            )
        };
        let mut sum = run(false);
        assert_eq!(
            unmet(&sum),
            ["the assertion `retries` (sometimes) was never true"]
        );
        sum.add(&run(true));
        assert_eq!(unmet(&sum).len(), 0);
        assert_eq!((sum.0["retries"].held, sum.0["retries"].failed), (1, 1));
        assert!(!sum.has_evidence());
    }
}
