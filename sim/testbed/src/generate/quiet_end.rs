//! Generated scenarios whose workload goes on long after their faults.
//!
//! Checkers of bounds in time wait until the system has surely recovered, which can take longer than a whole fault phase. The
//! recovery phase is no substitute, since it ends as soon as the replicas agree. The removal of a crashed client is such a bound, so in
//! a mode that guarantees it one client stays down. So is the detection of a dead member, which random faults seldom leave alone for
//! long enough: in a membership protocol, one server dies when the other faults are over.

use netsplit::{NodeId, Span, SpanRange};

use super::bandwidth::Limited;
use super::motifs::Motif;
use super::plan::FaultEffect;
use super::stage::Stage;
use super::{clocks, is_plain};
use crate::faults::target::Target;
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
    let is_chosen = (is_for_members || is_plain(seed) || seed % period == period - 1)
        && Limited::choose(mode, seed).is_none();
    // Faults can outlast the usual duration by a quarter, and the checkers need operations.
    (is_chosen && needed > Span::ZERO).then(|| needed + setup.length / 2)
}

pub(super) const DEAD_CLIENT: Motif = Motif {
    name: "dead client",
    weight,
    play: dead_client,
};

pub(super) const DEAD_MEMBER: Motif = Motif {
    name: "dead member",
    weight,
    play: dead_member,
};

fn weight(stage: &Stage) -> usize {
    100 * usize::from(stage.shape.quiet_end.is_some())
}

/// Crashes the last client for the rest of the fault phase, if the mode removes dead clients and two others remain.
fn dead_client(stage: &mut Stage) {
    let quiet_end = stage.shape.quiet_end.unwrap_or_default();
    let (mode, setup) = (stage.mode, stage.setup);
    let clients = setup.workload.clients;
    let crashes_clients = mode.generator.clients > 0 && !mode.excludes("crash");
    if setup.contract.removes_dead_clients && crashes_clients && clients >= 3 {
        let at = SpanRange::new(setup.length / 2, setup.length);
        let crash = FaultEffect::on("crash", Target::Node(NodeId::client(clients)));
        stage.plan.add(at, setup.length - at.min + quiet_end, crash);
    }
}

/// Takes a member away for longer than its detection may take, in a membership protocol that survives that.
fn dead_member(stage: &mut Stage) {
    let quiet_end = stage.shape.quiet_end.unwrap_or_default();
    let (length, terms) = (stage.setup.length, stage.setup.membership.as_ref());
    let Some(terms) = terms.filter(|terms| terms.members.len() > 1) else {
        return;
    };
    let mut kinds = vec!["crash", "power_loss", "pause"];
    kinds.retain(|kind| stage.has(kind));
    if !kinds.is_empty() {
        let kind = stage.rng.one(&kinds);
        let member = Target::Node(stage.rng.one(&terms.members));
        // The other faults end within an eighth of the usual duration after it.
        stage.hit(kind, &member, length + length / 8, quiet_end - length / 4);
    }
}
