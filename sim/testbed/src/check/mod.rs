//! Checkers of guarantees: they see the history of the clients and the log of faults, and nothing else.
//!
//! [`check`] selects the checker of a [`Guarantee`]. The guarantee names a *view*, the function that translates the requests
//! and responses of a protocol into those of the checker, and [`CheckerHistories`] applies it. `profile.rs` describes each checker to the
//! rest of the testbed.
//!
//! Guarantees of an eventually consistent store depend on time and faults. So the [`FaultLog`] holds which nodes and links
//! had faults and when, which nodes crashed, and how far clocks were apart, but no state of a process. No fault excuses a
//! violation of linearizability or durability. Rules for the checkers that read the fault log:
//!
//! * A crash excuses a server from everything that it had no time to send.
//! * A fault excuses a server from every bound until `recovery` after its end, since connections have to be made again. The
//!   start of a run counts as a fault.
//! * Congestion excuses nothing, not even when a full queue drops messages.
//! * Clock skew counts twice, since the writer's clock can be ahead and the reader's behind. The clocks of clients count too, since a
//!   client may stamp its writes.
//! * Drift lengthens every bound: a run gives [`check`] the bounds of its mode as the slowest possible clock counts them.
//!
//! For every checker, an operation with unknown outcome may have taken effect at any time, or never.

pub mod append_log;
mod assumptions;
pub mod availability;
pub mod bounded_loss;
pub mod bounded_staleness;
mod call;
mod checker_histories;
mod clock_skew;
pub mod durable;
mod evidence;
pub mod exactly_once;
pub mod external;
pub(crate) mod fault_free;
pub mod fault_log;
pub(crate) mod final_reads;
mod kv_calls;
pub mod last_write_wins;
pub mod linearizable;
pub mod monotonic;
pub mod needless_refusals;
pub mod no_phantom_reads;
pub mod outage;
pub mod presence;
pub(crate) mod profile;
pub mod promptness;
mod queue_drops;
pub mod rate_limit;
pub mod read_your_writes;
mod released;
pub mod service_registry;
pub mod session_affinity;
pub mod session_guarantees;
#[cfg(test)]
pub(crate) mod test_util;
#[cfg(test)]
mod tests;
pub mod ttl;
pub mod unchecked;
pub mod unique_ids;
pub mod usage;
mod value_sizes;
pub mod violation_time;
mod waiting_clients;

use netsplit::{Guarantee, Protocol, SequentialResult};

pub use self::call::Call;
pub use self::checker_histories::CheckerHistories;
pub use self::evidence::{CheckResult, Evidence};
use self::fault_log::FaultLog;
use self::profile::{CheckerProfile, Property};
use self::rate_limit::RateLimit;

/// Names of release 0.1.0.
#[doc(hidden)]
pub use self::released::{Finding, genuine, recorded};

/// Default limit of the states that a search for a linearization visits before its result is [`CheckResult::Unknown`].
pub const BUDGET: u64 = 2_000_000;

/// Checks a guarantee. `complete` states that the run reached its end, where every key is read once more in the
/// recovery phase.
pub fn check<P: Protocol>(
    guarantee: &Guarantee<P>,
    histories: &mut CheckerHistories<'_, P>,
    faults: &FaultLog,
    complete: bool,
) -> CheckResult {
    let profile = CheckerProfile::of(guarantee);
    if let Some(reason) = assumptions::unmet(&profile, histories) {
        return CheckResult::Unknown(reason.into());
    }
    // Without the final reads, the state at the end is not known.
    if !complete && profile.has(Property::JudgesFinalState) {
        return CheckResult::Holds;
    }
    let result = run_checker(guarantee, histories, faults);
    let CheckResult::Violated(evidence) = result else {
        return result;
    };
    let causes = [
        value_sizes::first_changed(&profile, histories),
        assumptions::ignored_writes(&profile, histories.history),
    ];
    CheckResult::Violated(causes.into_iter().flatten().fold(evidence, Evidence::and))
}

#[expect(clippy::too_many_lines, reason = "an arm for each guarantee")]
fn run_checker<P: Protocol>(
    guarantee: &Guarantee<P>,
    histories: &mut CheckerHistories<'_, P>,
    faults: &FaultLog,
) -> CheckResult {
    match *guarantee {
        Guarantee::Linearizable(view) => linearizable::check(histories.calls(view), BUDGET),
        Guarantee::Sequential(checker) => {
            match checker.check(&histories.history.recorded_calls(), BUDGET) {
                SequentialResult::Holds => CheckResult::Holds,
                SequentialResult::Violated(evidence) => CheckResult::violated(evidence),
                SequentialResult::Unknown => CheckResult::Unknown(
                    "the search budget ran out: use more keys, fewer clients, a shorter run or a smaller state, or implement `SequentialModel::position`".into(),
                ),
            }
        }
        Guarantee::Durable(view) => durable::check(histories.calls(view)),
        Guarantee::Genuine(view) => no_phantom_reads::check(histories.calls(view)),
        Guarantee::Monotonic(view) => monotonic::check(histories.calls(view), faults),
        Guarantee::NewestWins { view, settles } => {
            last_write_wins::check(histories.calls(view), faults, settles)
        }
        Guarantee::ReadYourWrites {
            view,
            direct,
            through,
            recovery,
        } => {
            let bounds = read_your_writes::Bounds {
                direct,
                through,
                recovery,
            };
            read_your_writes::check(histories.calls(view), faults, bounds)
        }
        Guarantee::SessionOrder { view, strong } => {
            let (calls, linearizable) = histories.both(view, strong);
            session_guarantees::check(calls, linearizable, faults)
        }
        Guarantee::Expires(view) => ttl::check(histories.calls(view), faults),
        Guarantee::Limited {
            view,
            rate,
            burst,
            lag,
            recovery,
        } => {
            let limit = RateLimit {
                rate,
                burst,
                lag,
                recovery,
            };
            rate_limit::check(&histories.history.admitted_requests(view), faults, limit)
        }
        Guarantee::NoNeedlessRefusals {
            view,
            rate,
            burst,
            lag,
            resend,
            startup,
            recovery,
        } => {
            let limit = needless_refusals::Limit {
                rate,
                burst,
                lag,
                resend,
                startup,
                recovery,
            };
            needless_refusals::check(&histories.history.limited_requests(view), faults, limit)
        }
        Guarantee::SessionAffinity {
            view,
            lag,
            startup,
            recovery,
        } => {
            let bounds = session_affinity::Bounds {
                lag,
                startup,
                recovery,
            };
            session_affinity::check(histories.calls(view), faults, bounds)
        }
        Guarantee::Registry {
            view,
            lag,
            gone,
            recovery,
        } => {
            let bounds = service_registry::Bounds {
                lag,
                gone,
                recovery,
            };
            service_registry::check(&histories.history.registry_history(view), faults, bounds)
        }
        Guarantee::ExactlyOnce(view) => {
            exactly_once::check(&histories.history.log_history(view), faults)
        }
        Guarantee::BoundedLoss {
            view,
            window,
            recovery,
        } => {
            let bounds = bounded_loss::Bounds { window, recovery };
            bounded_loss::check(&histories.history.log_history(view), faults, bounds)
        }
        Guarantee::Fresh {
            view,
            cached,
            told,
            recovery,
        } => {
            let bounds = bounded_staleness::Bounds {
                cached,
                told,
                recovery,
            };
            bounded_staleness::check(&histories.history.log_history(view), faults, bounds)
        }
        Guarantee::Presence {
            view,
            lag,
            gone,
            recovery,
        } => {
            let bounds = presence::Bounds {
                lag,
                gone,
                recovery,
            };
            presence::check(&histories.history.presence_responses(view), faults, bounds)
        }
        Guarantee::UniqueIds(view) => unique_ids::check(&histories.history.issued_ids(view)),
        Guarantee::Available {
            view,
            within,
            is_operator_request,
            per_operator_request,
            recovery,
        } => {
            let bounds = availability::Bounds {
                within,
                per_operator_request,
                recovery,
            };
            let history = &histories.history;
            let requests = history.served_requests(|request| view(request, None).is_some());
            let by_operators = history.served_requests(is_operator_request);
            availability::check(&requests, &by_operators, faults, bounds)
        }
        Guarantee::Prompt {
            view,
            messages,
            flushes,
            is_operator_request,
            recovery,
        } => {
            let Some(delays) = faults.usual_delays() else {
                return CheckResult::Holds;
            };
            let within = delays.message * messages + delays.flush * flushes;
            let history = &histories.history;
            let requests = history.served_requests(|request| view(request, None).is_some());
            let by_operators = history.served_requests(is_operator_request);
            promptness::check(&requests, &by_operators, faults, within, recovery)
        }
    }
}
