//! Guarantees that have judged no operation. Their checkers pass, so a view that translates nothing would go unnoticed.

use std::iter::Sum;

use netsplit::SortedMap;
use netsplit::plural::counted;

use crate::Declared;
use crate::profile::CheckedOperations;

/// For each guarantee, the number of runs without an operation for it; `None` once a run has one.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct GuaranteeUsage(SortedMap<&'static str, Option<u64>>);

impl GuaranteeUsage {
    /// Adds a guarantee to the usage in one run. Guarantees of one name count as one, since a workload often fits only one of their views.
    pub fn add(&mut self, name: &'static str, is_used: bool) {
        if is_used {
            self.0.insert(name, None);
        } else {
            self.0.entry(name).or_insert(Some(1));
        }
    }

    /// Whether any of these guarantees has judged an operation. Those that only time the responses count if there are no others.
    pub fn is_any_used(&self, checkers: &[Declared]) -> bool {
        let is_timing = |declared: &Declared| {
            matches!(
                declared.profile.operations,
                CheckedOperations::ResponseTimes(_)
            )
        };
        let of_clients = || {
            checkers
                .iter()
                .filter(|declared| !declared.is_about_members())
        };
        let only_timing = of_clients().all(is_timing);
        let mut counting = of_clients().filter(|declared| only_timing || !is_timing(declared));
        counting.any(|declared| self.0.get(&declared.name) == Some(&None))
    }

    /// Adds other runs of the same mode.
    pub fn merge(&mut self, other: &GuaranteeUsage) {
        for (name, more) in &other.0 {
            let runs = self.0.entry(*name).or_insert(Some(0));
            *runs = runs.zip(*more).map(|(runs, more)| runs + more);
        }
    }

    /// Sentences about the guarantees that have judged no operation in any run. Those with the same number of runs share one.
    pub fn unused(&self) -> impl Iterator<Item = String> {
        let mut by_runs: SortedMap<u64, Vec<&str>> = SortedMap::new();
        for (name, runs) in &self.0 {
            if let Some(runs) = runs {
                by_runs.entry(*runs).or_default().push(name);
            }
        }
        by_runs.into_iter().map(|(runs, names)| {
            format!(
                "`{}` judged no operation in {}: the workload has none that fits, or the view translates none",
                names.join("`, `"),
                counted(runs, "passing run")
            )
        })
    }
}

impl<'a> Sum<&'a GuaranteeUsage> for GuaranteeUsage {
    fn sum<I: Iterator<Item = &'a GuaranteeUsage>>(runs: I) -> GuaranteeUsage {
        let mut sum = GuaranteeUsage::default();
        runs.for_each(|usage| sum.merge(usage));
        sum
    }
}
