//! Numbers of the operations that a guarantee is about, and of those that its checker judged.
//!
//! An operation is judged if a wrong result of it would have been a violation. Under a bound in time that excludes those which the
//! start of the cluster or a fault excuses.

use netsplit::{LogOp, Protocol, RegistryCall, Span, Time};

use crate::fault_log::FaultLog;
use crate::profile::CheckedOperations;
use crate::unchecked::Requirement;
use crate::{Checker, CheckerHistories};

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

/// Counts the operations that a checker judges in a run whose fault phase ended at `phase_end`.
pub fn judged<P: Protocol>(
    checker: &dyn Checker<P>,
    histories: &mut CheckerHistories<'_, P>,
    faults: &FaultLog,
    phase_end: Time,
) -> Judged {
    checker.judged(histories, FinishedRun { faults, phase_end })
}

impl Judged {
    /// Counts operations, given whether each is judged. `lacks` is asked if there are some, and none is.
    pub fn count(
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
    pub fn some(are_judged: impl IntoIterator<Item = bool>) -> Judged {
        Judged {
            lacks: None,
            ..Judged::count(are_judged, || Requirement::Operation)
        }
    }

    /// Operations under a rule that nothing excuses.
    pub fn all(operations: usize) -> Judged {
        Judged {
            concerned: operations as u64,
            judged: operations as u64,
            lacks: None,
        }
    }

    /// The sum with other operations, which another rule judges.
    pub fn and(self, other: Judged) -> Judged {
        Judged {
            concerned: self.concerned + other.concerned,
            judged: self.judged + other.judged,
            lacks: self.lacks.max(other.lacks),
        }
    }

    /// Adds what a second rule about the same operations lacked.
    pub fn or_lacks(mut self, lacks: impl FnOnce() -> Option<Requirement>) -> Judged {
        if self.concerned > 0 {
            self.lacks = self.lacks.or_else(lacks);
        }
        self
    }
}

/// A finished run, in which a checker counts what it judged.
#[derive(Clone, Copy)]
pub struct FinishedRun<'a> {
    /// Fault log of the run.
    pub faults: &'a FaultLog,
    /// End of the fault phase.
    pub phase_end: Time,
}

impl FinishedRun<'_> {
    /// [`Judged::count`] for operations with the times of their invocation. The recovery phase has operations that the workload
    /// may not ask for, so these count only if they are judged.
    pub fn count(
        self,
        operations: impl IntoIterator<Item = (Time, bool)>,
        lacks: impl FnOnce() -> Requirement,
    ) -> Judged {
        let operations = operations.into_iter();
        let counted = operations.filter(|(at, is_judged)| *is_judged || *at < self.phase_end);
        Judged::count(counted.map(|(_, is_judged)| is_judged), lacks)
    }

    /// The time that the run lacked, if the fault phase never went on for `bound` after the start or after the `recovery` from a fault.
    pub fn missing_time(self, recovery: Span, bound: Span) -> Option<Requirement> {
        let spans = self.faults.fault_free_spans(recovery);
        let is_long = |(from, until): &(Time, Time)| *from + bound < self.phase_end.min(*until);
        (!spans.iter().any(is_long)).then(|| self.time_needed(recovery, bound))
    }

    /// The time without faults after which a bound is checked.
    pub fn time_needed(self, recovery: Span, bound: Span) -> Requirement {
        let mut faults = self.faults.suspensions().into_iter();
        if faults.any(|(from, _)| from < self.phase_end) {
            return Requirement::FaultFree(recovery + bound);
        }
        let nanos = (self.faults.startup(recovery) + bound).as_nanos();
        Requirement::FaultFree(Span::secs(nanos.div_ceil(Span::secs(1).as_nanos())))
    }

    /// What the run lacked if it judged no operation under a bound: time, or else an operation in that time.
    pub fn lacks(self, recovery: Span, bound: Span) -> Requirement {
        self.missing_time(recovery, bound)
            .unwrap_or(Requirement::Operation)
    }
}

/// Number of completed operations that a checker selects.
pub fn selected<P: Protocol>(
    operations: &CheckedOperations<P>,
    histories: &mut CheckerHistories<'_, P>,
) -> usize {
    let all = histories.history.operations().iter();
    let answered = all.filter_map(|it| Some((&it.request, it.response()?)));
    let count = |selects: &dyn Fn(&P::Request, &P::Response) -> bool| {
        answered.filter(|it| selects(it.0, it.1)).count()
    };
    match operations {
        CheckedOperations::Store(view, selects) => {
            let calls = histories.calls(*view).iter();
            calls.filter(|call| selects(call)).count()
        }
        CheckedOperations::Registry(view) => count(&|request, response| {
            let call = view(request, Some(response));
            matches!(call, Some(RegistryCall::Sees { shown: Some(_), .. }))
        }),
        CheckedOperations::Log(view, selects) => count(&|request, response| {
            view(request, Some(response)).is_some_and(|call| match call.deed {
                LogOp::Reads { from, values } => selects(from) && values.is_some(),
                LogOp::Looks { at, shown } => selects(at) && shown.is_some(),
                LogOp::Appends(_) => false,
            })
        }),
        CheckedOperations::Answers(selects) => count(selects),
        CheckedOperations::ResponseTimes(view) => {
            count(&|request, _| view(request, None).is_some())
        }
    }
}
