//! A few faults of a few kinds, at random times and with random targets. Every kind of fault reaches a sweep in this way.
//!
//! A theme names the kinds, and the events that most of them wait for.

use netsplit::{Span, SpanRange};

use super::{Motif, Stage, dense};
use crate::faults::{FaultKind, Sampler, Timing};
use crate::generate::plan::{FaultEffect, PlannedFault};
use crate::scenario::cut_to_phase;

pub(super) const MOTIF: Motif = Motif {
    name: "random faults",
    weight: |stage| match stage.plan.strikes() {
        0 => 100,
        _ => 15 * usize::from(stage.theme.is_some() && stage.has_played(dense::MOTIF.name)),
    },
    play,
};

/// Longest duration of a fault, as a part of the fault phase.
const LONGEST: u64 = 4;

/// Percentage of a theme's faults that wait for an event.
const TRIGGERED: usize = 70;

/// Whether the plan has random faults that a motif with repeating faults may join.
pub(super) fn takes_company(stage: &Stage) -> bool {
    stage.has_played(MOTIF.name) && stage.theme.is_some() && may_repeat(stage)
}

/// Before a quiet end no fault repeats or waits for an event, so that all end soon after the usual duration.
fn may_repeat(stage: &Stage) -> bool {
    stage.shape.quiet_end.is_none() && stage.mode.generator.often > 1
}

fn play(stage: &mut Stage) {
    let keys = stage.theme.map_or(&[][..], |theme| theme.faults);
    let possible = stage.possible.iter().copied();
    let (named, others): (Vec<_>, Vec<_>) = possible.partition(|kind| keys.contains(&kind.key));
    let is_quiet = stage.shape.quiet_end.is_some();
    let count = if stage.theme.is_some() || is_quiet {
        stage.rng.between(1, 4)
    } else if stage.rng.often(50) {
        // Checkers excuse servers that have a fault, so a second kind of fault can hide a violation that the first one causes.
        1
    } else {
        stage.rng.between(1, 6)
    };
    let kinds = if named.is_empty() { others } else { named };
    let kinds = stage.rng.some(kinds, count as usize);
    let events = match stage.theme.is_some() && !is_quiet {
        true => stage.events.clone(),
        false => Vec::new(),
    };
    add_kinds(stage, &kinds, &events);
}

/// Adds a few faults of each kind. If there are events, most faults wait for one.
fn add_kinds(stage: &mut Stage, kinds: &[&FaultKind], events: &[&str]) {
    let (mode, length) = (stage.mode, stage.setup.length);
    let repeats = may_repeat(stage);
    let (mut sampler, mut faults) = (stage.sampler(), Vec::new());
    for kind in kinds {
        let count = match mode.runs_programs {
            // A run is costly, so it has several faults also if the system survives one kind only.
            true => sampler.rng.between(2, 4).div_ceil(kinds.len() as u32),
            false => sampler.rng.between(1, 2),
        };
        for _ in 0..count {
            // Earlier faults can have used up what the fault model allows.
            if !(kind.is_possible)(&sampler.system) {
                break;
            }
            let is_triggered = !events.is_empty() && sampler.rng.often(TRIGGERED);
            sampler.after = is_triggered.then(|| sampler.rng.one(events));
            faults.extend(draw(&mut sampler, kind, length, repeats));
        }
    }
    stage.plan.faults.extend(faults);
}

/// One fault for a fault phase of this duration, and its companion if it has one.
fn draw(
    sampler: &mut Sampler,
    kind: &FaultKind,
    duration: Span,
    repeats: bool,
) -> Vec<PlannedFault> {
    let mode = sampler.system.mode;
    let effect = FaultEffect::on(kind.key, (kind.generate)(sampler));
    // Each fault draws its own times, so two that belong together get exact ones.
    let companion = sampler.companion.take();
    let shared = |range: SpanRange| match companion {
        Some(_) => SpanRange::exactly(range.max),
        None => range,
    };
    let again = repeats && sampler.rng.often(60) && (kind.may_repeat)(&sampler.system);
    // A fault starts early if it repeats, or if it waits for an event that a short run may have only once.
    let upto = if again || sampler.after.is_some() {
        duration / 4
    } else {
        duration - duration / 8
    };
    let at = shared(sampler.rng.range(upto / 16, upto));
    let mut fault = PlannedFault::new(at, effect);
    fault.after(sampler.after);
    if sampler.after.is_some() && sampler.rng.often(60) {
        fault.delay = Some(shared(sampler.rng.range(Span::micros(100), Span::secs(1))));
    }
    if again {
        let least = duration / mode.generator.often;
        fault.every(shared(sampler.rng.range(least, duration / 2)));
    }
    if kind.timing != Timing::Instant {
        // The timeouts of programs are made for production, and a fault has to outlast them.
        let (least, most) = match mode.runs_programs {
            true => (Span::millis(100), duration / 2),
            false => (Span::millis(10), duration / LONGEST),
        };
        let lasts = (kind.duration)(sampler, least, most);
        fault.lasts = Some(cut_to_phase(lasts, at, duration));
    }
    if kind.timing == Timing::Flapping && sampler.rng.often(10) {
        fault.flap = Some(sampler.rng.range(Span::millis(10), Span::secs(1)));
    }
    let companion = companion.filter(|(key, _)| !mode.excludes(key));
    let companion = companion.map(|(key, value)| PlannedFault {
        effect: FaultEffect::on(key, value),
        ..fault.clone()
    });
    [fault].into_iter().chain(companion).collect()
}
