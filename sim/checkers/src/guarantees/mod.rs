//! One checker for each guarantee.

pub mod availability;
pub mod bounded_loss;
pub(crate) mod bounded_staleness;
pub mod custom;
pub(crate) mod durable;
pub(crate) mod exactly_once;
pub(crate) mod last_write_wins;
mod linearizable;
pub mod membership;
pub(crate) mod monotonic;
pub mod needless_refusals;
pub(crate) mod no_phantom_reads;
pub(crate) mod presence;
pub(crate) mod promptness;
pub(crate) mod rate_limit;
pub(crate) mod read_your_writes;
mod sequential;
pub mod service_registry;
pub(crate) mod session_affinity;
pub(crate) mod session_guarantees;
mod starvation;
pub(crate) mod ttl;
mod unique_ids;

/// The items that checkers are written with.
mod prelude {
    pub(super) use netsplit::{Protocol, View};

    pub(super) use super::{Bounded, Checker};
    pub(super) use crate::fault_free::*;
    pub(super) use crate::fault_log::{Connectivity, FaultLog, Scope};
    pub(super) use crate::history::checker_histories::{Viewed, without_failed};
    pub(super) use crate::history::{Header, Headers, History, Moment};
    pub(super) use crate::judged::{FinishedRun, Judged};
    pub(super) use crate::profile::Property::*;
    pub(super) use crate::profile::{CheckedOperations, CheckerProfile, Drift};
    pub(super) use crate::sort::SortByNumber;
    pub(super) use crate::unchecked::Requirement;
    pub(super) use crate::{BUDGET, Call, CheckerHistories, Findings};
}

use netsplit::Guarantee;

use self::{availability::Requests, prelude::*};

/// The checker of a guarantee, with its view and bounds. Each protocol compiles these methods anew, so they only apply the view, and
/// leave the work to functions that are not generic.
pub trait Checker<P: Protocol> {
    /// The operations that it judges, and its requirements.
    fn profile(&self) -> CheckerProfile<P>;

    /// Changes bounds in time for exact clocks into those that hold for drifting ones.
    fn allow_drift(&mut self, _: &dyn Drift) {}

    /// Checks a history, or a prefix of it.
    fn check(&self, histories: &mut CheckerHistories<'_, P>, faults: &FaultLog) -> Findings;

    /// Counts the operations that it judges. Default: all that its profile selects.
    fn judged(&self, histories: &mut CheckerHistories<'_, P>, _: FinishedRun<'_>) -> Judged {
        Judged::all(super::judged::selected(
            &self.profile().operations,
            histories,
        ))
    }

    /// A last line for the evidence if the mode may read stale values; given whether the final reads waited for the replicas.
    fn stale_read_hint(&self, _: &History<P>, _reads_waited: bool) -> Option<&'static str> {
        None
    }
}

/// A view with bounds. The type of the bounds selects the [`Checker`].
pub struct Bounded<V, B> {
    /// The view.
    pub view: V,
    /// The bounds.
    pub bounds: B,
}

/// The checker of a guarantee, for exact clocks.
pub fn checker_of<P: Protocol>(guarantee: &Guarantee<P>) -> Box<dyn Checker<P>> {
    let (guarantee, checker) = (guarantee.name(), rules_of(guarantee));
    Box::new(WithOwnFaults { guarantee, checker })
}

/// A checker that is shown only the faults which excuse its guarantee.
struct WithOwnFaults<P: Protocol> {
    guarantee: &'static str,
    checker: Box<dyn Checker<P>>,
}

impl<P: Protocol> Checker<P> for WithOwnFaults<P> {
    fn profile(&self) -> CheckerProfile<P> {
        self.checker.profile()
    }

    fn allow_drift(&mut self, drift: &dyn Drift) {
        self.checker.allow_drift(drift);
    }

    fn check(&self, histories: &mut CheckerHistories<'_, P>, faults: &FaultLog) -> Findings {
        self.checker
            .check(histories, &faults.for_guarantee(self.guarantee))
    }

    fn judged(&self, histories: &mut CheckerHistories<'_, P>, run: FinishedRun<'_>) -> Judged {
        let faults = &run.faults.for_guarantee(self.guarantee);
        self.checker
            .judged(histories, FinishedRun { faults, ..run })
    }

    fn stale_read_hint(&self, history: &History<P>, reads_waited: bool) -> Option<&'static str> {
        self.checker.stale_read_hint(history, reads_waited)
    }
}

#[rustfmt::skip]
fn rules_of<P: Protocol>(guarantee: &Guarantee<P>) -> Box<dyn Checker<P>> {
    match *guarantee {
        Guarantee::Linearizable(view) => Box::new(linearizable::Linearizable(view)),
        Guarantee::Sequential(checker) => Box::new(checker),
        Guarantee::Durable(view) => Box::new(durable::Durable(view)),
        Guarantee::Genuine(view) => Box::new(no_phantom_reads::NoPhantomReads(view)),
        Guarantee::Monotonic(view) => Box::new(monotonic::Monotonic(view)),
        Guarantee::Expires(view) => Box::new(ttl::Expires(view)),
        Guarantee::ExactlyOnce(view) => Box::new(exactly_once::ExactlyOnce(view)),
        Guarantee::UniqueIds(view) => Box::new(unique_ids::UniqueIds(view)),
        Guarantee::SessionOrder { view, strong } => Box::new(session_guarantees::SessionOrder { view, strong }),
        Guarantee::NewestWins { view, settles } => Box::new(last_write_wins::LastWriteWins { view, settles }),
        Guarantee::ReadYourWrites { view, direct, through, recovery } =>
            Box::new(Bounded { view, bounds: read_your_writes::Bounds { direct, through, recovery } }),
        Guarantee::Limited { view, rate, burst, lag, recovery } =>
            Box::new(Bounded { view, bounds: rate_limit::RateLimit { rate, burst, lag, recovery } }),
        Guarantee::NoNeedlessRefusals { view, rate, burst, lag, resend, startup, recovery } =>
            Box::new(Bounded { view, bounds: needless_refusals::Limit { rate, burst, lag, resend, startup, recovery } }),
        Guarantee::SessionAffinity { view, lag, startup, recovery } =>
            Box::new(Bounded { view, bounds: session_affinity::Bounds { lag, startup, recovery } }),
        Guarantee::Registry { view, lag, gone, recovery } =>
            Box::new(Bounded { view, bounds: service_registry::Bounds { lag, gone, recovery } }),
        Guarantee::BoundedLoss { view, window, recovery } =>
            Box::new(Bounded { view, bounds: bounded_loss::Bounds { window, recovery } }),
        Guarantee::Fresh { view, cached, told, recovery } =>
            Box::new(Bounded { view, bounds: bounded_staleness::Bounds { cached, told, recovery } }),
        Guarantee::Presence { view, lag, gone, recovery } =>
            Box::new(Bounded { view, bounds: presence::Bounds { lag, gone, recovery } }),
        Guarantee::Available { view, within, is_operator_request, per_operator_request, recovery } => {
            let view = Requests { view, is_operator_request };
            Box::new(Bounded { view, bounds: availability::Bounds { within, per_operator_request, recovery } })
        }
        Guarantee::Prompt { view, messages, flushes, is_operator_request, recovery } => {
            let view = Requests { view, is_operator_request };
            Box::new(Bounded { view, bounds: promptness::Bounds { messages, flushes, recovery } })
        }
    }
}
