//! What a motif works with: the system, a random source, and the plan to which it adds.
//!
//! Every motif is a function of a [`Stage`]. Lengths are in *beats*: a beat is the time of a failover.

use std::ops::Range;

use netsplit::generator::Theme;
use netsplit::{NodeId, Span};

use super::motifs::Draft;
use super::outline::Shape;
use super::plan::{FaultEffect, Plan, PlannedFault};
use super::{Pace, fault_kinds};
use crate::faults::target::Target;
use crate::faults::world_event::WorldEvent;
use crate::faults::{FaultKind, Harm, Sampler, Timing, kinds};
use crate::name::texts;
use crate::random::rng::Rng;
use crate::scenario::{ModeInfo, Setup};

/// Faults that keep a server from the others.
pub(super) const AWAY: Harm = Harm::TakesAway;

/// The kinds of faults that a motif asks for: all that do some [`Harm`], or those with some keys. A key that stands twice is twice as likely.
pub(super) trait Wanted: Copy {
    fn weight(self, kind: &FaultKind) -> usize;
}

impl Wanted for Harm {
    fn weight(self, kind: &FaultKind) -> usize {
        let does = kind.does.iter().find(|(harm, _)| *harm == self);
        does.map_or(0, |(_, weight)| *weight)
    }
}

impl<const N: usize> Wanted for &[&str; N] {
    fn weight(self, kind: &FaultKind) -> usize {
        self.iter().filter(|key| **key == kind.key).count()
    }
}

/// Percentage of faults that hit the chief, if there is one.
const AT_CHIEF: usize = 70;

/// The faults of a scenario in the making.
pub(super) struct Stage<'a> {
    pub(super) mode: &'a ModeInfo,
    /// The scenario without its faults.
    pub(super) setup: &'a Setup,
    pub(super) pace: &'a Pace,
    pub(super) shape: Shape,
    pub(super) theme: Option<Theme>,
    pub(super) plan: &'a mut Plan,
    /// The random source of the present motif.
    pub(super) rng: Rng,
    pub(super) beat: Span,
    /// Events that faults can wait for: those of the theme, or else all that the servers report.
    pub(super) events: Vec<&'a str>,
    /// The time of the present motif.
    pub(super) window: Range<Span>,
    /// Whether no episode follows the present one.
    pub(super) is_last_episode: bool,
    /// Kinds of faults that the system survives, and that can affect it.
    pub(super) possible: Vec<&'static FaultKind>,
}

impl<'a> Stage<'a> {
    pub(super) fn new(draft: &Draft<'a>, plan: &'a mut Plan) -> Stage<'a> {
        let (mode, setup, theme) = (draft.mode, draft.setup, draft.theme);
        Stage {
            mode,
            setup,
            pace: draft.pace,
            shape: draft.shape,
            theme,
            plan,
            rng: draft.rng("stage"),
            beat: mode.beat(setup.length),
            events: match theme.unwrap_or(Theme::DEFAULT).after {
                [] => texts(&mode.events),
                events => events.to_vec(),
            },
            window: Span::ZERO..setup.length,
            is_last_episode: true,
            possible: fault_kinds::possible(mode, setup),
        }
    }

    /// Whether the plan has a motif already.
    pub(super) fn has_played(&self, motif: &str) -> bool {
        self.plan.motifs.contains(&motif)
    }

    /// Whether the system can have a kind of fault.
    pub(super) fn has(&self, key: &str) -> bool {
        self.possible.iter().any(|kind| kind.key == key)
            && (self.setup.servers.len() > 1
                || !["partition", "partition_one_way", "clog"].contains(&key))
    }

    pub(super) fn has_any(&self, wanted: impl Wanted) -> bool {
        !self.kinds(wanted).is_empty()
    }

    /// Those of the wanted kinds that the system can have, one for each key.
    pub(super) fn kinds(&self, wanted: impl Wanted) -> Vec<&'static FaultKind> {
        let mut kinds = self.possible.clone();
        kinds.dedup_by_key(|kind| kind.key);
        kinds.retain(|kind| wanted.weight(kind) > 0 && self.has(kind.key));
        kinds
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
    pub(super) fn kind(&mut self, wanted: impl Wanted) -> &'static str {
        let key = self.draw_kind(wanted).or_else(|| self.draw_kind(AWAY));
        key.unwrap_or("power_loss")
    }

    /// The key of a wanted kind that may hit any server.
    fn draw_kind(&mut self, wanted: impl Wanted) -> Option<&'static str> {
        let mut kinds = self.kinds(wanted);
        kinds.retain(|kind| kind.key != "power_loss" || self.mode.only_without_power.is_none());
        let weights = Vec::from_iter(kinds.iter().map(|kind| (kind.key, wanted.weight(kind))));
        self.rng.weighted(&weights)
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
        let row = kinds().find(|row| row.key == kind);
        let aim = row.expect("a motif names kinds that exist").aim;
        let value = aim(&mut self.rng, target.into());
        self.plan.add(at, lasts, FaultEffect::on(kind, value))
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
        let effect = FaultEffect::on(kind.key, (kind.generate)(&mut sampler));
        if let Some((key, value)) = sampler.companion {
            self.plan.add(at, lasts, FaultEffect::on(key, value));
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
