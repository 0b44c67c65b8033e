//! Numbers of the operations that a guarantee is about, and of those that its checker judged.
//!
//! An operation is judged if a wrong result of it would have been a violation. Under a bound in time that excludes those which the
//! start of the cluster or a fault excuses.

use netsplit::{LogOp, RegistryCall, Span, Time};

use crate::CheckerHistories;
use crate::fault_log::FaultLog;
use crate::history::Exchange;
use crate::profile::{CheckedOperations, CheckerProfile};
use crate::unchecked::Requirement;

/// What the checker of a guarantee tested in a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Judged {
    /// Operations that the guarantee is about; 0 if the workload has none.
    pub concerned: u64,
    /// Those of them to which the main rule was applied.
    pub judged: u64,
    /// What the run lacked, if a rule judged nothing although there are operations for it.
    pub lacks: Option<Requirement>,
}

impl Judged {
    /// Counts operations, given whether each is judged. `lacks` is asked if there are some, and none is.
    pub(crate) fn count(
        are_judged: impl IntoIterator<Item = bool>,
        lacks: impl FnOnce() -> Requirement,
    ) -> Judged {
        let add = |(all, judged), is_judged| (all + 1, judged + u64::from(is_judged));
        let (concerned, judged) = are_judged.into_iter().fold((0, 0), add);
        Judged {
            concerned,
            judged,
            lacks: (concerned > 0 && judged == 0).then(lacks),
        }
    }

    /// Counts operations under a rule without a bound in time, given whether each could have violated it.
    pub(crate) fn some(are_judged: impl IntoIterator<Item = bool>) -> Judged {
        Judged {
            lacks: None,
            ..Judged::count(are_judged, || Requirement::Operation)
        }
    }

    /// Operations under a rule that nothing excuses.
    pub(crate) fn all(operations: usize) -> Judged {
        Judged {
            concerned: operations as u64,
            judged: operations as u64,
            lacks: None,
        }
    }

    /// The completed operations that a profile selects, under a rule that nothing excuses.
    pub(crate) fn selected(
        profile: &CheckerProfile,
        histories: &mut CheckerHistories<'_>,
    ) -> Judged {
        Judged::all(selected(&profile.operations, histories, usize::MAX))
    }

    /// The sum with other operations, which another rule judges.
    pub(crate) fn and(self, other: Judged) -> Judged {
        Judged {
            concerned: self.concerned + other.concerned,
            judged: self.judged + other.judged,
            lacks: self.lacks.max(other.lacks),
        }
    }

    /// Adds what a second rule about the same operations lacked.
    pub(crate) fn or_lacks(mut self, lacks: impl FnOnce() -> Option<Requirement>) -> Judged {
        if self.concerned > 0 {
            self.lacks = self.lacks.or_else(lacks);
        }
        self
    }
}

/// A finished run, in which a checker counts what it judged.
#[derive(Clone, Copy)]
pub(crate) struct FinishedRun<'a> {
    /// Fault log of the run.
    pub faults: &'a FaultLog,
    /// End of the fault phase.
    pub(crate) phase_end: Time,
    /// The operations that the check itself has counted as judged.
    pub(crate) counted: u64,
}

impl FinishedRun<'_> {
    /// [`Judged::count`] for operations with the times of their invocation. The recovery phase has operations that the workload
    /// may not ask for, so these count only if they are judged.
    pub(crate) fn count(
        self,
        operations: impl IntoIterator<Item = (Time, bool)>,
        lacks: impl FnOnce() -> Requirement,
    ) -> Judged {
        let operations = operations.into_iter();
        let counted = operations.filter(|(at, is_judged)| *is_judged || *at < self.phase_end);
        Judged::count(counted.map(|(_, is_judged)| is_judged), lacks)
    }

    /// The time that the run lacked, if the fault phase never went on for `bound` after the start or after the `recovery` from a fault.
    pub(crate) fn missing_time(self, recovery: Span, bound: Span) -> Option<Requirement> {
        let spans = self.faults.fault_free_spans(recovery);
        let is_long = |(from, until): &(Time, Time)| *from + bound < self.phase_end.min(*until);
        (!spans.iter().any(is_long)).then(|| self.time_needed(recovery, bound))
    }

    /// The time without faults after which a bound is checked.
    pub(crate) fn time_needed(self, recovery: Span, bound: Span) -> Requirement {
        let mut faults = self.faults.suspensions().into_iter();
        if faults.any(|(from, _)| from < self.phase_end) {
            return Requirement::FaultFree(recovery + bound);
        }
        let nanos = (self.faults.startup(recovery) + bound).as_nanos();
        Requirement::FaultFree(Span::secs(nanos.div_ceil(Span::secs(1).as_nanos())))
    }

    /// What the run lacked if it judged no operation under a bound: time, or else an operation in that time.
    pub(crate) fn lacks(self, recovery: Span, bound: Span) -> Requirement {
        self.missing_time(recovery, bound)
            .unwrap_or(Requirement::Operation)
    }
}

/// Number of completed operations that a checker selects, up to a limit.
pub(crate) fn selected(
    operations: &CheckedOperations,
    histories: &mut CheckerHistories<'_>,
    limit: usize,
) -> usize {
    let exchanges = histories.history.entries().map(|(_, exchange)| exchange);
    let answered = exchanges.filter(|exchange| exchange.response.is_some());
    let count = |selects: &dyn Fn(Exchange<'_>) -> bool| {
        answered
            .filter(|exchange| selects(*exchange))
            .take(limit)
            .count()
    };
    match operations {
        CheckedOperations::Store(view, selects) => {
            let calls = histories.calls(view).iter();
            calls.filter(|call| selects(call)).take(limit).count()
        }
        CheckedOperations::Registry(view) => count(&|exchange| {
            matches!(
                view.apply(exchange),
                Some(RegistryCall::Sees { shown: Some(_), .. })
            )
        }),
        CheckedOperations::Log(view, selects) => count(&|exchange| {
            view.apply(exchange).is_some_and(|call| match call.deed {
                LogOp::Reads { from, values } => selects(from) && values.is_some(),
                LogOp::Looks { at, shown } => selects(at) && shown.is_some(),
                LogOp::Appends(_) => false,
            })
        }),
        CheckedOperations::Admissions(view) => {
            count(&|exchange| view.apply(exchange).is_some_and(|call| call.admitted))
        }
        CheckedOperations::Answers(view) => count(&|exchange| view.selects(exchange)),
        CheckedOperations::ResponseTimes(view) => {
            count(&|exchange| view.selects(exchange.unanswered()))
        }
        CheckedOperations::Custom | CheckedOperations::Members => 0,
    }
}
