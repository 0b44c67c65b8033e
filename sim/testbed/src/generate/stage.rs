//! What a family of faults works with: the system, a random source, and the plan to which it adds.
//!
//! Every family is a function of a [`Stage`]. Lengths are in *beats*: a beat is the time of a failover.

use std::mem;
use std::ops::Range;

use netsplit::generator::Theme;
use netsplit::{NodeId, Span};

use super::fault_kinds;
use super::outline::Shape;
use super::plan::{FaultEffect, Plan, PlannedFault};
use crate::faults::target::Target;
use crate::faults::world_event::WorldEvent;
use crate::faults::{FaultKind, Sampler, Timing};
use crate::name::texts;
use crate::random::rng::Rng;
use crate::scenario::{ModeInfo, Setup};

/// Faults that keep a server from the others.
pub(super) const AWAY: &[&str] = &[
    "partition",
    "partition",
    "partition",
    "partition_one_way",
    "clog",
    "pause",
    "crash",
    "power_loss",
];

/// Percentage of faults that hit the chief, if there is one.
const AT_CHIEF: usize = 70;

/// The faults of a scenario in the making.
pub(super) struct Stage<'a> {
    pub(super) mode: &'a ModeInfo,
    /// The scenario without its faults.
    pub(super) setup: &'a Setup,
    pub(super) shape: Shape,
    pub(super) plan: &'a mut Plan,
    pub(super) rng: Rng,
    pub(super) beat: Span,
    /// Events that faults can wait for: those of the theme, or else all that the servers report.
    pub(super) events: Vec<&'a str>,
    /// The time of the present motif.
    pub(super) window: Range<Span>,
    /// Kinds of faults that the system survives, and that can affect it.
    possible: Vec<&'static FaultKind>,
}

impl<'a> Stage<'a> {
    pub(super) fn new(
        mode: &'a ModeInfo,
        setup: &'a Setup,
        shape: Shape,
        theme: Theme,
        plan: &'a mut Plan,
        rng: Rng,
    ) -> Stage<'a> {
        let mut possible = fault_kinds::possible(mode, setup);
        possible.retain(|kind| fault_kinds::can_affect(mode, kind));
        Stage {
            mode,
            setup,
            shape,
            plan,
            rng,
            beat: mode.beat(setup.length),
            events: match theme.after {
                [] => texts(&mode.events),
                events => events.to_vec(),
            },
            window: Span::ZERO..setup.length,
            possible,
        }
    }

    /// Adds faults with another random source, so that their draws change no other choice.
    pub(super) fn drawing_from(&mut self, rng: &mut Rng, add: impl FnOnce(&mut Stage)) {
        mem::swap(&mut self.rng, rng);
        add(self);
        mem::swap(&mut self.rng, rng);
    }

    /// Whether the system can have a kind of fault.
    pub(super) fn has(&self, key: &str) -> bool {
        self.possible.iter().any(|kind| kind.key == key)
            && (self.setup.servers.len() > 1
                || !["partition", "partition_one_way", "clog"].contains(&key))
    }

    pub(super) fn has_any(&self, keys: &[&str]) -> bool {
        keys.iter().any(|key| self.has(key))
    }

    /// Whether the system can have a kind of fault again and again.
    pub(super) fn has_repeated(&self, key: &str) -> bool {
        let system = fault_kinds::system(self.mode, self.setup);
        let mut kinds = self.possible.iter();
        kinds.any(|kind| kind.key == key && (kind.may_repeat)(&system))
    }

    /// Whether links may be flaky in this way, such as by `loss`.
    pub(super) fn has_packet_fault(&self, key: &str) -> bool {
        !self.mode.excludes("flaky_link") && !self.mode.excludes(key)
    }

    /// Whether all servers may lose power at once, and have disks.
    pub(super) fn has_blackouts(&self) -> bool {
        self.mode.has_disks && self.has("power_loss") && self.mode.only_without_power.is_none()
    }

    /// One of these kinds of faults, or else any that keeps a server away.
    pub(super) fn kind(&mut self, keys: &[&'static str]) -> &'static str {
        let is_limited = self.mode.only_without_power.is_some();
        let is_free = |key: &&str| self.has(key) && (*key != "power_loss" || !is_limited);
        let possible =
            [keys, AWAY].map(|keys| Vec::from_iter(keys.iter().copied().filter(is_free)));
        let possible = possible.iter().find(|keys| !keys.is_empty());
        possible.map_or("power_loss", |keys| self.rng.one(keys))
    }

    /// The server with the role that matters most, if there is such a role.
    pub(super) fn chief(&self) -> Option<Target> {
        Some(Target::Role(self.mode.chief()?.to_owned().into()))
    }

    pub(super) fn servers(&self) -> Vec<Target> {
        by_name(&self.setup.servers)
    }

    pub(super) fn clients(&self) -> Vec<Target> {
        by_name(&self.setup.nodes()[self.setup.servers.len()..])
    }

    pub(super) fn every_second_client(&self) -> Vec<Target> {
        self.clients().into_iter().step_by(2).collect()
    }

    /// A random server, by its name.
    pub(super) fn server(&mut self) -> Target {
        Target::Node(self.rng.one(&self.setup.servers))
    }

    /// The chief, or a server by its name. So two faults at one time hit the same.
    pub(super) fn target(&mut self) -> Target {
        match self.chief() {
            Some(chief) if self.rng.often(AT_CHIEF) => chief,
            _ => self.server(),
        }
    }

    /// Up to three servers of the largest class, or else of any, in random order.
    pub(super) fn three(&mut self) -> Vec<Target> {
        let mut servers = self.rng.some(self.setup.servers.clone(), usize::MAX);
        let first = self.mode.only_without_power.unwrap_or(servers[0]);
        servers.sort_by_key(|server| (*server != first, server.letter() != first.letter()));
        servers.truncate(3);
        by_name(&servers)
    }

    /// The event with which the chief begins, and the target that names it then.
    pub(super) fn election(&self, chief: &Target) -> (String, Target) {
        let elected = format!("becomes {chief}");
        match self.mode.events.iter().any(|event| *event == elected) {
            true => (elected, Target::ThatNode),
            false => (WorldEvent::RoleChange.name().to_owned(), chief.clone()),
        }
    }

    /// A length between so many hundredths of a beat, in whole tenths of a millisecond.
    pub(super) fn beats(&mut self, least: u32, most: u32) -> Span {
        let hundredths = u64::from(self.rng.between(least, most));
        Span::micros((self.beat * hundredths / 100).as_nanos() / 100_000 * 100)
    }

    /// The beginnings of rounds that take so many beats.
    pub(super) fn rounds(&mut self, beats: u64) -> Vec<Span> {
        let (start, length) = (self.window.start, self.window.end - self.window.start);
        let count = (length.as_nanos() / (self.beat * beats).as_nanos()).max(1);
        let at = |turn| {
            Span::millis(
                (start + length / count * turn)
                    .as_nanos()
                    .div_ceil(1_000_000),
            )
        };
        Vec::from_iter((0..count).map(|turn| at(turn) + self.beats(0, 20)))
    }

    /// Adds a fault on one target. A partition or a clog is between it and the other servers.
    pub(super) fn hit(
        &mut self,
        kind: &'static str,
        target: &Target,
        at: Span,
        lasts: Span,
    ) -> &mut PlannedFault {
        let effect = match kind {
            "partition" => FaultEffect::partition(target, Target::Others),
            "partition_one_way" | "clog" => match self.rng.often(50) {
                true => FaultEffect::link(kind, target, Target::Others),
                false => FaultEffect::link(kind, Target::Others, target),
            },
            "slow_disk" | "slow_cpu" => {
                FaultEffect::slowdown(kind, target, self.rng.one(&[10, 50, 200]))
            }
            _ => FaultEffect::on(kind, target),
        };
        self.plan.add(at, lasts, effect)
    }

    /// Adds a fault that lasts for the whole fault phase.
    pub(super) fn add_lasting(&mut self, effect: FaultEffect) {
        self.plan.add(Span::ZERO, self.setup.length, effect);
    }

    /// What a kind of fault needs to draw its own value.
    pub(super) fn sampler(&mut self) -> Sampler<'_> {
        Sampler {
            rng: &mut self.rng,
            system: fault_kinds::system(self.mode, self.setup),
            after: None,
            companion: None,
        }
    }

    /// Adds a short fault whose kind draws its own value.
    pub(super) fn sample(&mut self, kind: &FaultKind, at: Span) {
        let lasts = self.beats(5, 50);
        let mut sampler = self.sampler();
        let effect = FaultEffect::sampled(kind.key, &(kind.generate)(&mut sampler));
        if let Some((key, value)) = sampler.companion {
            self.plan.add(at, lasts, FaultEffect::sampled(key, value));
        }
        match kind.timing {
            Timing::Instant => self.plan.add_instant(at, effect),
            _ => self.plan.add(at, lasts, effect),
        };
    }
}

fn by_name(nodes: &[NodeId]) -> Vec<Target> {
    nodes.iter().copied().map(Target::Node).collect()
}
