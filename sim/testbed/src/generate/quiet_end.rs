//! Generated scenarios whose workload goes on long after their faults.
//!
//! Checkers of bounds in time wait until the system has surely recovered, which can take longer than a whole fault phase. The
//! recovery phase is no substitute, since it ends as soon as the replicas agree. The removal of a crashed client is such a bound, so in
//! a mode that guarantees it one client stays down. So is the detection of a dead member, which random faults seldom leave alone for
//! long enough: in a membership protocol, one server dies when the other faults are over.

use netsplit::{Span, SpanRange};

use super::bandwidth::Limited;
use super::{clocks, fault_kinds};
use crate::random::rng::Rng;
use crate::scenario::{ModeInfo, Setup, USUAL_SERVERS};

/// Every so many seeds one has a quiet end. It is a prime, so that shards get equal shares of these long runs.
const PERIOD: u64 = 31;
/// The same where `--option` has lengthened the bounds, so that hardly any scenario would reach them by itself.
const PERIOD_OF_LONG_BOUNDS: u64 = 5;
/// The same in a membership protocol. Its remainder is 0, since every ninth scenario has limited bandwidth.
const PERIOD_OF_MEMBERSHIP: u64 = 3;
/// Longest time without faults that a scenario waits for a checker.
const LONGEST: Span = Span::secs(900);

/// Whether a seed has a quiet end in any mode whose checkers need one.
pub(super) fn is_due(seed: u64) -> bool {
    seed % PERIOD == PERIOD - 1
}

/// Time without faults to add to the scenario of a seed, if any.
///
/// Scenarios with limited bandwidth get none: bounds do not allow for the congestion that lasting load can cause on slow links.
pub(super) fn choose(
    mode: &ModeInfo,
    seed: u64,
    setup: &Setup,
    has_fixed_options: bool,
) -> Option<Span> {
    let needed = clocks::stretch(setup.contract.fault_free_time, seed, setup).min(LONGEST);
    let is_long = has_fixed_options
        && needed > setup.length / 2
        && setup.contract.fault_free_time > (mode.contract)(USUAL_SERVERS).fault_free_time;
    let period = if is_long {
        PERIOD_OF_LONG_BOUNDS
    } else {
        PERIOD
    };
    let is_for_members = setup.membership.is_some() && seed.is_multiple_of(PERIOD_OF_MEMBERSHIP);
    let is_chosen =
        (is_for_members || seed % period == period - 1) && Limited::choose(mode, seed).is_none();
    // Faults can outlast the usual duration by a quarter, and the checkers need operations.
    (is_chosen && needed > Span::ZERO).then(|| needed + setup.length / 2)
}

/// A `[[fault]]` that crashes the last client for the rest of the fault phase, if the mode removes dead clients and two others remain.
pub(super) fn dead_client(mode: &ModeInfo, setup: &Setup, quiet_end: Span) -> String {
    let clients = setup.workload.clients;
    let crashes_clients = mode.generator.clients > 0 && !mode.excludes("crash");
    if !setup.contract.removes_dead_clients || !crashes_clients || clients < 3 {
        return String::new();
    }
    let at = SpanRange::new(setup.length / 2, setup.length);
    let rest = setup.length - at.min + quiet_end;
    format!("\n[[fault]]\nat = \"{at}\"\nfor = \"{rest}\"\ncrash = \"c{clients}\"\n")
}

/// A `[[fault]]` that takes a member away for longer than its detection may take, in a membership protocol that survives that.
pub(super) fn dead_member(
    rng: &mut Rng,
    mode: &ModeInfo,
    setup: &Setup,
    quiet_end: Span,
) -> String {
    let Some(terms) = setup.membership.as_ref().filter(|it| it.members.len() > 1) else {
        return String::new();
    };
    let kinds = ["crash", "power_loss", "pause"].into_iter();
    let kinds = Vec::from_iter(kinds.filter(|it| fault_kinds::is_possible(mode, setup, it)));
    if kinds.is_empty() {
        return String::new();
    }
    let (kind, member) = (rng.one(&kinds), rng.one(&terms.members));
    // The other faults end within an eighth of the usual duration after it.
    let (at, lasts) = (
        setup.length + setup.length / 8,
        quiet_end - setup.length / 4,
    );
    format!("\n[[fault]]\nat = \"{at}\"\nfor = \"{lasts}\"\n{kind} = \"{member}\"\n")
}
