//! Guarantees that have judged no operation. Their checkers pass, so a view that translates nothing would go unnoticed.

use std::iter::Sum;

use netsplit::plural::counted;
use netsplit::{CustomGuarantee, Guarantee, LogOp, Protocol, RegistryCall, SortedMap};

use crate::CheckerHistories;
use crate::profile::{CheckedOperations, CheckerProfile};

/// For each guarantee, the number of runs without an operation for it; `None` once a run has one.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct GuaranteeUsage(SortedMap<&'static str, Option<u64>>);

impl GuaranteeUsage {
    /// Usage in one run. Guarantees of one name count as one, since a workload often fits only one of their views.
    pub fn of<P: Protocol>(
        guarantees: &[Guarantee<P>],
        histories: &mut CheckerHistories<'_, P>,
    ) -> GuaranteeUsage {
        let mut usage = GuaranteeUsage::default();
        for guarantee in guarantees {
            usage.add(guarantee.name(), histories.has_operations_for(guarantee));
        }
        usage
    }

    /// Adds a guarantee to the usage in one run.
    pub fn add(&mut self, name: &'static str, is_used: bool) {
        if is_used {
            self.0.insert(name, None);
        } else {
            self.0.entry(name).or_insert(Some(1));
        }
    }

    /// Whether any of these guarantees has judged an operation. Those that only time the responses count if there are no others.
    pub fn is_any_used<P: Protocol>(
        &self,
        guarantees: &[Guarantee<P>],
        custom: &[CustomGuarantee<P>],
    ) -> bool {
        let is_timing = |it: &_| {
            matches!(
                CheckerProfile::of(it).operations,
                CheckedOperations::ResponseTimes(_)
            )
        };
        let only_timing = custom.is_empty() && guarantees.iter().all(is_timing);
        let counting = guarantees.iter().filter(|it| only_timing || !is_timing(it));
        let custom = custom.iter().map(CustomGuarantee::name);
        let mut names = counting.map(Guarantee::name).chain(custom);
        names.any(|name| self.0.get(&name) == Some(&None))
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

impl<P: Protocol> CheckerHistories<'_, P> {
    /// Returns true if the history has a completed operation that this guarantee is about.
    pub fn has_operations_for(&mut self, guarantee: &Guarantee<P>) -> bool {
        let operations = self.history.operations().iter();
        let mut answered = operations.filter_map(|it| Some((&it.request, Some(it.response()?))));
        match CheckerProfile::of(guarantee).operations {
            CheckedOperations::Store(view, is_judged) => self.calls(view).iter().any(is_judged),
            CheckedOperations::Registry(view) => {
                let mut calls = answered.filter_map(|(request, response)| view(request, response));
                calls.any(|call| matches!(call, RegistryCall::Sees { shown: Some(_), .. }))
            }
            CheckedOperations::Log(view, is_judged) => {
                let mut calls = answered.filter_map(|(request, response)| view(request, response));
                calls.any(|call| match call.deed {
                    LogOp::Reads { from, values } => is_judged(from) && values.is_some(),
                    LogOp::Looks { at, shown } => is_judged(at) && shown.is_some(),
                    LogOp::Appends(_) => false,
                })
            }
            CheckedOperations::Answers(selects) => {
                answered.any(|(request, response)| response.is_some_and(|it| selects(request, it)))
            }
            CheckedOperations::ResponseTimes(view) => {
                answered.any(|(request, _)| view(request, None).is_some())
            }
        }
    }
}
