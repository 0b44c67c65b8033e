//! Checkers of guarantees: they see the history of the clients and the log of faults, and nothing else.
//!
//! [`check`] selects the checker of a [`Guarantee`]. The guarantee names a *view*, the function that translates the requests
//! and responses of a protocol into those of the checker, and [`CheckerHistories`] applies it. All that is known of a checker is in its
//! file in `checkers/`; `support/` holds what checkers share.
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

use netsplit::{Guarantee, Protocol};

use crate::fault_log::FaultLog;
use crate::judging::{assumptions, value_sizes};
use crate::profile::Property;
use crate::{Checker, CheckerHistories, Findings, checker_of};

/// Default limit of the states that a search for a linearization visits before its result is unknown.
pub const BUDGET: u64 = 2_000_000;

/// Checks a guarantee. `complete` states that the run reached its end, where every key is read once more in the
/// recovery phase.
pub fn check<P: Protocol>(
    guarantee: &Guarantee<P>,
    histories: &mut CheckerHistories<'_, P>,
    faults: &FaultLog,
    complete: bool,
) -> Findings {
    run_checker(&*checker_of(guarantee), histories, faults, complete)
}

/// Runs a checker if its assumptions are met, and adds possible causes to its evidence.
pub fn run_checker<P: Protocol>(
    checker: &dyn Checker<P>,
    histories: &mut CheckerHistories<'_, P>,
    faults: &FaultLog,
    complete: bool,
) -> Findings {
    let profile = checker.profile();
    if let Some(reason) = assumptions::unmet(&profile, histories) {
        return Findings::undecided(reason);
    }
    // Without the final reads, the state at the end is not known.
    if !complete && profile.has(Property::JudgesFinalState) {
        return Findings::default();
    }
    let mut findings = checker.check(histories, faults);
    if findings.is_violated() {
        let causes = [
            value_sizes::first_changed(&profile, histories),
            assumptions::ignored_writes(&profile, histories.history),
        ];
        findings.notes.extend(causes.into_iter().flatten());
    }
    findings
}
