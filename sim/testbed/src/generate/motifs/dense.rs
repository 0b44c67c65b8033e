//! Dense faults: many short ones in a small cluster, and strikes right behind what the world sees a server do.
//!
//! Faulty code often runs without harm. It takes a second fault, soon after, to carry the damage to a client: the power fails before
//! the missing flush, or the leader is cut off before the others have its entry. These faults know nothing of a protocol, so they
//! serve state machines, async code and programs alike.
//!
//! A scenario has few kinds of them, each of which repeats. With more kinds at once a cluster seldom has a leader, and fewer bugs show.

use netsplit::{NodeId, Span, SpanRange};
use toml::Value;

use super::{Motif, Stage};
use crate::faults::target::Target::{self, All, Any, Clients, Majority, Others, ThatNode};
use crate::faults::world_event::WorldEvent;
use crate::generate::fault_kinds;
use crate::generate::plan::FaultEffect;
use crate::generate::scale::Scale;

pub(super) const MOTIF: Motif = Motif {
    name: "dense faults",
    weight: |stage| {
        let is_dense = stage.shape.scale == Scale::Dense && stage.shape.quiet_end.is_none();
        100 * usize::from(is_dense && stage.plan.strikes() == 0)
    },
    play,
};

/// Length of a fault.
#[derive(Clone, Copy, PartialEq)]
enum Lasts {
    /// A few round trips at most, so that no peer notices it.
    Blink,
    /// A good part of the time until it comes again.
    Outage,
}

use Lasts::{Blink, Outage};

/// A fault on one target, with its length and two weights: among the faults that come at random times, and among those that wait for
/// an event.
type Pattern = (Lasts, [usize; 2], fn(Target) -> FaultEffect);

const C1: Target = Target::Node(NodeId::client(1));
const C2: Target = Target::Node(NodeId::client(2));

/// The `message` of a pattern is drawn with each fault.
#[rustfmt::skip]
const PATTERNS: &[Pattern] = &[
    (Blink, [8, 10], |one| FaultEffect::on("power_loss", one)),
    (Blink, [2, 6], |_| FaultEffect::on("power_loss", All)),
    (Blink, [1, 1], |_| FaultEffect::on("power_loss", Majority)),
    (Blink, [1, 2], |one| FaultEffect::on("crash", one)),
    (Blink, [1, 1], |one| FaultEffect::on("wipe", one)),
    (Blink, [1, 1], |one| FaultEffect::on("corrupt_disk", one)),
    (Outage, [2, 3], |one| FaultEffect::on("power_loss", one)),
    (Outage, [2, 3], |one| FaultEffect::on("pause", one)),
    (Outage, [4, 3], |one| FaultEffect::on("stop", one)),
    (Outage, [8, 8], |one| FaultEffect::partition(one, Others)),
    (Outage, [2, 2], |one| FaultEffect::partition(one, Any)),
    (Outage, [3, 3], |one| FaultEffect::partition(vec![one, Any], Others)),
    (Outage, [2, 2], |one| FaultEffect::partition(vec![one, Clients], Others)),
    (Outage, [3, 3], |one| FaultEffect::partition(vec![one, C1], vec![Others, C2])),
    (Outage, [2, 2], |one| FaultEffect::partition(vec![one, Any, C1], vec![Others, C2])),
    (Outage, [1, 1], |one| FaultEffect::link("partition_one_way", one, Others)),
    (Outage, [1, 1], |one| FaultEffect::link("partition_one_way", Others, one)),
    (Outage, [2, 2], |one| FaultEffect::link("clog", one, Others)),
    (Outage, [2, 2], |one| FaultEffect::link("clog", Others, one)),
    (Outage, [4, 2], |one| FaultEffect::link("clog", one, Any)),
    (Outage, [4, 2], |one| FaultEffect::link("clog", Any, one)),
    (Outage, [2, 2], |one| FaultEffect::link("clog", one, Clients)),
    (Outage, [2, 2], |one| FaultEffect::link("clog", C1, one)),
    (Outage, [3, 1], |_| FaultEffect::of("clog").with("message", "")),
    (Outage, [2, 1], |_| FaultEffect::of("drop").with("message", "")),
    (Outage, [2, 2], |one| FaultEffect::on("stall_disk", one)),
    (Outage, [2, 2], |one| FaultEffect::on("failed_fsync", one)),
];

/// Percentage of strikes that wait for an event of the servers' own, if they report any.
const OWN_EVENTS: usize = 40;
/// Percentage of strikes that hit the server of their event.
const AT_EVENT: usize = 80;

/// Adds a few faults that repeat, some of them behind an event.
fn play(stage: &mut Stage) {
    let mut patterns = PATTERNS.to_vec();
    patterns.retain(|(.., effect)| can_have(stage, &effect(ThatNode)));
    let most = if stage.mode.runs_programs { 2 } else { 3 };
    for _ in 0..stage.rng.between(1, most) {
        repeated(stage, &patterns, None);
    }
    for _ in 0..stage.rng.between(0, 2) {
        let event = event(stage);
        repeated(stage, &patterns, Some(event));
    }
}

/// Whether the system survives a fault again and again, and has the nodes and messages that it names. `ThatNode` stands for any target.
fn can_have(stage: &Stage, effect: &FaultEffect) -> bool {
    let servers = stage.setup.servers.len();
    let names = |target: &Target| contains(&effect.value, &target.into());
    let system = fault_kinds::system(stage.mode, stage.setup);
    let mut kinds = stage.possible.iter();
    kinds.any(|kind| kind.key == effect.key && (kind.may_repeat)(&system))
        && [ThatNode, Any, Others].into_iter().filter(names).count() <= servers
        && (stage.setup.workload.clients > 1 || ![Clients, C1].iter().any(names))
        && (!stage.mode.messages.is_empty() || effect.value.get("message").is_none())
}

fn contains(value: &Value, name: &Value) -> bool {
    match value {
        Value::Array(list) => list.iter().any(|value| contains(value, name)),
        Value::Table(table) => table.values().any(|value| contains(value, name)),
        _ => value == name,
    }
}

/// Roles that faults target, if the servers report any.
fn roles(stage: &Stage) -> Vec<Target> {
    let all = stage.mode.roles.iter().cloned().map(Target::Role);
    stage
        .chief()
        .map_or_else(|| all.collect(), |chief| vec![chief])
}

fn event<'a>(stage: &mut Stage<'a>) -> &'a str {
    if !stage.events.is_empty() && stage.rng.often(OWN_EVENTS) {
        return stage.rng.one(&stage.events);
    }
    let (mode, setup) = (stage.mode, stage.setup);
    let has_files = mode.has_disks && setup.contract.has_kernel;
    // The world sees only segments of TCP of a real server.
    let of_messages = 2 * usize::from(!mode.hosts_programs);
    let weights = [
        (WorldEvent::Write, usize::from(mode.has_disks)),
        (WorldEvent::Flush, usize::from(mode.has_disks)),
        (
            WorldEvent::Rewrite,
            usize::from(mode.has_disks && !has_files),
        ),
        (
            WorldEvent::Response,
            2 * usize::from(setup.workload.clients > 0),
        ),
        (WorldEvent::RareMessage, of_messages),
        (WorldEvent::RareArrival, of_messages),
        (
            WorldEvent::RoleChange,
            2 * usize::from(!roles(stage).is_empty()),
        ),
        (WorldEvent::Rename, 2 * usize::from(has_files)),
        (WorldEvent::RareSync, 2 * usize::from(has_files)),
    ];
    let event = stage.rng.weighted(&weights);
    event.unwrap_or(WorldEvent::RareMessage).name()
}

/// Adds one fault that repeats, behind an event or at random times.
fn repeated(stage: &mut Stage, patterns: &[Pattern], after: Option<&str>) {
    let weigh = |pattern: &Pattern| (*pattern, pattern.1[usize::from(after.is_some())]);
    let weights = Vec::from_iter(patterns.iter().map(weigh));
    let (roles, beat, rng) = (roles(stage), stage.beat, &mut stage.rng);
    let Some((lasts, _, effect_on)) = rng.weighted(&weights) else {
        return;
    };
    // A follower that restarts forgets as much as a leader, but only the outage of a leader starts an election.
    let at_role = if lasts == Blink { 30 } else { 70 };
    let mut effect = effect_on(match after {
        Some(_) if rng.often(AT_EVENT) => ThatNode,
        _ if !roles.is_empty() && rng.often(at_role) => rng.one(&roles),
        _ => Any,
    });
    if let Some(message) = effect.value.get_mut("message") {
        *message = rng.one(stage.mode.messages).into();
    }
    // A real system needs more time to get going again, and without that there is nothing to lose.
    let calmer = if stage.mode.runs_programs { 3 } else { 1 };
    let busy = rng.span(beat * 3 / 4, beat * 7 / 2);
    let (period, half) = (busy * calmer, stage.setup.length / 2);
    let (least, most) = match lasts {
        Blink => (Span::millis(1), Span::millis(30)),
        Outage => (busy / 4, busy),
    };
    let at = SpanRange::new(Span::ZERO, period.min(half));
    let fault = stage.plan.add(at, least.min(half)..=most.min(half), effect);
    fault.every(period / 2..=period + period / 2).after(after);
    if after.is_some() && rng.often(50) {
        fault.within(rng.span(Span::millis(1), beat / 8));
    }
}
