//! What the generated scenarios of a sweep have tested. Each has other faults and options, so the counts go by name, and not by line.

use std::collections::BTreeMap;

use netsplit::plural::counted;
use netsplit_testbed::run::tested::Tested;
use netsplit_testbed::run::tested::unit_of;
use serde::{Deserialize, Serialize};

/// What one generated scenario has tested, as a result line holds it.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SeedCoverage {
    /// Number of operations that each guarantee has judged.
    #[serde(default)]
    pub judged: BTreeMap<String, u64>,
    /// For each kind of fault, how often it struck and affected something.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub struck: BTreeMap<String, u64>,
    /// Guarantees that the options turn off, each with cause and remedy.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub off: BTreeMap<String, String>,
    /// Why the scenario alone proves nothing, by the name with which `untested` would accept that.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub missing: BTreeMap<String, String>,
    /// The user's events that have not occurred after the first fault.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub absent: Vec<String>,
}

impl SeedCoverage {
    /// The coverage of one run.
    pub fn of(tested: &Tested) -> SeedCoverage {
        let mut struck = BTreeMap::new();
        for fault in &tested.faults {
            *struck.entry(fault.key.to_string()).or_default() +=
                if fault.is_idle { 0 } else { fault.struck };
        }
        let (guarantees, disabled) = (tested.guarantees.iter(), tested.disabled.iter());
        SeedCoverage {
            judged: guarantees
                .map(|it| (it.name.to_owned(), it.judged))
                .collect(),
            struck,
            absent: Vec::new(),
            missing: (tested.missing_evidence().into_iter())
                .map(|gap| (gap.name.to_string(), gap.text))
                .collect(),
            off: disabled
                .map(|it| (it.guarantee.to_owned(), it.text.clone()))
                .collect(),
        }
    }
}

/// Work on one guarantee or kind of fault, over all scenarios that have it.
#[derive(Clone, Copy, Default)]
struct Count {
    scenarios: u64,
    /// Scenarios in which it judged or struck at all.
    effective: u64,
    /// Operations that it judged, or times that it struck.
    total: u64,
}

/// Sum over the scenarios of a sweep that ran to their end.
#[derive(Default)]
pub struct Coverage {
    scenarios: u64,
    guarantees: BTreeMap<String, Count>,
    faults: BTreeMap<String, Count>,
    /// For each guarantee, the number of scenarios in which it is off, and the shortest reason: that names the fewest options
    /// which only happen to be generated with it.
    off: BTreeMap<String, (u64, String)>,
    /// The evidence that every scenario so far lacks.
    missing: BTreeMap<String, String>,
    /// The events that none has had.
    absent: Vec<String>,
}

impl Coverage {
    /// Adds that of another seed.
    pub fn add(&mut self, seed: &SeedCoverage) {
        if self.scenarios == 0 {
            self.missing.clone_from(&seed.missing);
            self.absent.clone_from(&seed.absent);
        }
        self.absent.retain(|it| seed.absent.contains(it));
        self.missing
            .retain(|name, _| seed.missing.contains_key(name));
        self.scenarios += 1;
        for (sums, counts) in [
            (&mut self.guarantees, &seed.judged),
            (&mut self.faults, &seed.struck),
        ] {
            for (name, count) in counts {
                let sum = sums.entry(name.clone()).or_default();
                sum.scenarios += 1;
                sum.effective += u64::from(*count > 0);
                sum.total = sum.total.saturating_add(*count);
            }
        }
        for (name, why) in &seed.off {
            let (count, shortest) = self
                .off
                .entry(name.clone())
                .or_insert_with(|| (0, why.clone()));
            *count += 1;
            if (why.len(), why) < (shortest.len(), shortest) {
                shortest.clone_from(why);
            }
        }
    }

    /// The user's events that have occurred in no scenario.
    pub fn absent_events(&self) -> &[String] {
        &self.absent
    }

    /// The reasons why all scenarios together prove nothing.
    pub fn missing_evidence(&self) -> impl Iterator<Item = &String> {
        self.missing.values()
    }

    /// Guarantees and kinds of faults that no scenario has tested, each with its remedy. Options are named only if the user has
    /// fixed some: the others are generated.
    pub fn gaps(&self, has_fixed_options: bool) -> Vec<String> {
        let scenarios = counted(self.scenarios, "scenario");
        let always_off = self
            .off
            .iter()
            .filter(|(_, (count, _))| *count == self.scenarios);
        let mut gaps = Vec::from_iter(always_off.map(|(name, (_, why))| match has_fixed_options {
            true => why.clone(),
            false => {
                format!("`{name}` is not checked, or only in part, in {scenarios}: run more seeds")
            }
        }));
        let unused = |all: &BTreeMap<String, Count>, is_meant: fn(&str) -> bool| {
            let unused = all.iter().filter(|(name, count)| {
                count.effective == 0 && is_meant(name) && !self.missing.contains_key(*name)
            });
            let names = Vec::from_iter(unused.map(|(name, _)| format!("`{name}`")));
            (!names.is_empty()).then(|| names.join(", "))
        };
        gaps.extend(unused(&self.guarantees, |it| unit_of(it) != "operation").map(|names| {
            format!("{names} judged nothing in {scenarios}: run more seeds, or check that the mode survives crashes or pauses, and that its bounds are shorter than faults last")
        }));
        gaps.extend(
            unused(&self.guarantees, |it| unit_of(it) == "operation")
                .map(|names| format!("{names} judged no operation in {scenarios}: run more seeds")),
        );
        gaps.extend(unused(&self.faults, |_| true).map(|names| {
            format!("{names} affected nothing in {scenarios}: run more seeds, unless the system does not use what the fault hits")
        }));
        gaps
    }

    /// The guarantee that has judged operations in the fewest scenarios, if those are less than half, with their number.
    pub fn least_tested(&self) -> Option<(&str, u64)> {
        let tested = self
            .guarantees
            .iter()
            .map(|(name, it)| (name.as_str(), it.effective));
        let rare = tested.filter(|(_, count)| (1..self.scenarios / 2).contains(count));
        rare.min_by_key(|(_, count)| *count)
    }

    /// Kinds of faults that had no effect in some of their scenarios, the most frequent first: `drop in 12 of 80`.
    pub fn missed(&self) -> Vec<String> {
        let mut missed = Vec::from_iter(
            self.faults
                .iter()
                .filter(|(_, it)| it.effective < it.scenarios),
        );
        missed.sort_by_key(|(_, it)| std::cmp::Reverse(it.scenarios - it.effective));
        let words = |(kind, it): (&String, &Count)| {
            format!(
                "{kind} in {} of {}",
                it.scenarios - it.effective,
                it.scenarios
            )
        };
        missed.into_iter().map(words).collect()
    }

    /// Every count, a row each.
    pub fn counts(&self) -> Vec<(String, String)> {
        let within = |it: &Count| {
            format!(
                "in {} of {}",
                it.effective,
                counted(it.scenarios, "scenario")
            )
        };
        let guarantees = self.guarantees.iter();
        let guarantees = guarantees.map(|(name, it)| {
            (
                name.clone(),
                format!(
                    "judged {}, {}",
                    counted(it.total, unit_of(name)),
                    within(it)
                ),
            )
        });
        let off = self.off.iter();
        let off = off.map(|(name, (count, _))| {
            (
                name.clone(),
                format!(
                    "turned off, or in part, by the options of {}",
                    counted(*count, "scenario")
                ),
            )
        });
        let faults = self.faults.iter();
        let faults = faults.map(|(name, it)| {
            (
                format!("fault {name}"),
                format!("struck {}, {}", counted(it.total, "time"), within(it)),
            )
        });
        guarantees.chain(off).chain(faults).collect()
    }
}
