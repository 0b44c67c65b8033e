//! One checker for each guarantee. Checkers see the history of the clients and the log of faults, and nothing else.
//!
//! A [`Guarantee`] names a *view*, the function that translates the requests and responses of a protocol into those of the checker. All
//! that is known of a checker is in its file, and [`Declared::of`] has one line for it.
//!
//! Guarantees of an eventually consistent store depend on time and faults. So the [`FaultLog`] holds which nodes and links
//! had faults and when, which nodes crashed, and how far clocks were apart, but no state of a process. No fault excuses a
//! violation of linearizability or durability. Rules for the checkers that read the fault log:
//!
//! * A crash excuses a server from everything that it had no time to send.
//! * A fault excuses a server from every bound until `recovery` after its end, since connections have to be made again.
//! * Bounds begin when the cluster is up ([`Mode::startup_time`](netsplit::Mode::startup_time)), and `recovery` after the start
//!   at the latest.
//! * A checker sees only the faults that excuse its guarantee ([`Mode::holds_despite`](netsplit::Mode::holds_despite)). Where a
//!   checker speaks of a time without faults, it means these. `docs/reference/guarantees.md` has the table.
//! * Congestion excuses nothing, not even when a full queue drops messages.
//! * Clock skew counts twice, since the writer's clock can be ahead and the reader's behind. The clocks of clients count too, since a
//!   client may stamp its writes.
//! * Drift lengthens every bound: a run checks the bounds of its mode as the slowest possible clock counts them.
//!
//! For every checker, an operation with unknown outcome may have taken effect at any time, or never.

pub mod availability;
pub mod bounded_loss;
pub(crate) mod bounded_staleness;
mod custom;
pub(crate) mod durable;
pub(crate) mod exactly_once;
mod last_write_wins;
mod linearizable;
pub mod membership;
pub(crate) mod monotonic;
mod needless_refusals;
mod newest_wins;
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
    pub(super) use netsplit::kv::KvCall;
    pub(super) use netsplit::{Counterexample, NegativeControl, Subject, counterexample};

    pub(super) use super::{Bounded, Checker};
    pub(super) use crate::fault_log::{Connectivity, FaultLog, Scope};
    pub(super) use crate::faults::fault_free::{
        FaultFree, earlier, has_connected_pair, has_undisturbed_span,
    };
    pub(super) use crate::history::{AnyHistory, AnyView, Header, Moment, Selection};
    pub(super) use crate::judged::{FinishedRun, Judged};
    pub(super) use crate::profile::Property::*;
    pub(super) use crate::profile::{CheckedOperations, CheckerProfile, Drift};
    pub(super) use crate::unchecked::Requirement;
    pub(super) use crate::{BUDGET, Call, CheckerHistories, Declared, Findings};
    pub(super) use netsplit::sorted::SharedSort;
}

use std::sync::Arc;

use netsplit::{Guarantee, Protocol};

use self::{availability::Requests, prelude::*};

/// The checker of a guarantee, with its view and bounds.
pub(crate) trait Checker: Send + Sync {
    /// The operations that it judges, and its requirements.
    fn profile(&self) -> CheckerProfile;

    /// Changes bounds in time for exact clocks into those that hold for drifting ones.
    fn allow_drift(&mut self, _: &dyn Drift) {}

    /// Checks a history, or a prefix of it.
    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings;

    /// Counts its evidence: the operations that could have violated the guarantee.
    fn judged(&self, histories: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged;

    /// The controls that violate the guarantee in any system, and that the checker must therefore convict.
    fn controls(&self) -> &'static [NegativeControl];

    /// Whether the history would show a lost write if it ended here.
    fn shows_loss(&self, _: &mut CheckerHistories<'_>, _: &FaultLog) -> bool {
        false
    }

    /// The acknowledged appends that failovers took, if the guarantee is about them.
    fn lost_appends(&self, _: AnyHistory<'_>, _: &FaultLog) -> Option<bounded_loss::LostAppends> {
        None
    }

    /// A last line for the evidence if the mode may read stale values; given whether the final reads waited for the replicas.
    fn stale_read_hint(
        &self,
        _: &mut CheckerHistories<'_>,
        _reads_waited: bool,
    ) -> Option<&'static str> {
        None
    }
}

/// A view with bounds. The type of the bounds selects the [`Checker`].
struct Bounded<V, B> {
    view: V,
    bounds: B,
}

fn bounded<V: 'static, B: 'static>(view: V, bounds: B) -> Box<dyn Checker>
where
    Bounded<V, B>: Checker,
{
    Box::new(Bounded { view, bounds })
}

impl Declared {
    /// The checker of a guarantee, for exact clocks.
    pub(crate) fn of<P: Protocol>(guarantee: &Guarantee<P>) -> Declared {
        Declared::new(guarantee.name(), guarantee.about(), checker_of(guarantee))
    }
}

#[rustfmt::skip]
fn checker_of<P: Protocol>(guarantee: &Guarantee<P>) -> Box<dyn Checker> {
    match *guarantee {
        Guarantee::Linearizable(view) => Box::new(linearizable::Linearizable(AnyView::new(view))),
        Guarantee::Sequential(checker) => Box::new(sequential::Sequential(Arc::new(checker))),
        Guarantee::Durable(view) => Box::new(durable::Durable(AnyView::new(view))),
        Guarantee::Genuine(view) => Box::new(no_phantom_reads::NoPhantomReads(AnyView::new(view))),
        Guarantee::Monotonic(view) => Box::new(monotonic::Monotonic(AnyView::new(view))),
        Guarantee::Expires(view) => Box::new(ttl::Expires(AnyView::new(view))),
        Guarantee::ExactlyOnce(view) => Box::new(exactly_once::ExactlyOnce(AnyView::new(view))),
        Guarantee::UniqueIds(view) => Box::new(unique_ids::UniqueIds(AnyView::new(view))),
        Guarantee::SessionOrder { view, strong } =>
            Box::new(session_guarantees::SessionOrder { view: AnyView::new(view), strong: AnyView::new(strong) }),
        Guarantee::NewestWins { view, settles } => Box::new(newest_wins::NewestWins { view: AnyView::new(view), settles }),
        Guarantee::LastWriteWins { view, durable_writes } =>
            Box::new(last_write_wins::LastWriteWins { view: AnyView::new(view), durable_writes }),
        Guarantee::ReadYourWrites { view, direct, through, recovery } =>
            bounded(AnyView::new(view), read_your_writes::Bounds { direct, through, recovery }),
        Guarantee::Limited { view, rate, burst, lag, recovery } =>
            bounded(AnyView::new(view), rate_limit::RateLimit { rate, burst, lag, recovery }),
        Guarantee::NoNeedlessRefusals { view, rate, burst, lag, resend, startup, recovery } =>
            bounded(AnyView::new(view), needless_refusals::Limit { rate, burst, lag, resend, startup, recovery }),
        Guarantee::SessionAffinity { view, lag, startup, recovery } =>
            bounded(AnyView::new(view), session_affinity::Bounds { lag, startup, recovery }),
        Guarantee::Registry { view, lag, gone, recovery } =>
            bounded(AnyView::new(view), service_registry::Bounds { lag, gone, recovery }),
        Guarantee::BoundedLoss { view, window, recovery } =>
            bounded(AnyView::new(view), bounded_loss::Bounds { window, recovery }),
        Guarantee::Fresh { view, cached, told, recovery } =>
            bounded(AnyView::new(view), bounded_staleness::Bounds { cached, told, recovery }),
        Guarantee::Presence { view, lag, gone, recovery } =>
            bounded(AnyView::new(view), presence::Bounds { lag, gone, recovery }),
        Guarantee::Available { view, within, is_operator_request, per_operator_request, recovery } =>
            bounded(Requests::new(AnyView::new(view), Selection::by_request(is_operator_request)), availability::Bounds { within, per_operator_request, recovery }),
        Guarantee::Prompt { view, messages, flushes, is_operator_request, recovery } =>
            bounded(Requests::new(AnyView::new(view), Selection::by_request(is_operator_request)), promptness::Bounds { messages, flushes, recovery }),
    }
}
