//! Two faults on one target: one that dulls its sense of time or keeps its writes back, and one that takes it from the others. So a
//! chief goes on for longer than its lease, or with entries that only it has.

use netsplit::Span;

use super::{AWAY, Motif, Stage};
use crate::faults::Harm;
use crate::generate::clocks;
use crate::generate::plan::FaultEffect;

/// Percentage of the scenarios in which the first fault is a step of the clock.
const CLOCK_STEPS: usize = 30;

pub(super) const MOTIF: Motif = Motif {
    name: "two faults on one target",
    weight: |stage| 3 * usize::from(stage.has_any(AWAY)),
    play,
};

fn play(stage: &mut Stage) {
    let first = match stage.has("step_clock") && stage.rng.often(CLOCK_STEPS) {
        true => "step_clock",
        false => stage.kind(Harm::Dulls),
    };
    let second = stage.kind(&["partition", "partition", "partition", "clog", "power_loss"]);
    let rounds = stage.rounds(5);
    let most_step = clocks::margin(stage.setup).unwrap_or(Span::secs(3600)) / rounds.len() as u64;
    for at in rounds {
        let (target, lasts) = (stage.target(), stage.beats(200, 350));
        let later = if stage.rng.often(50) {
            Span::ZERO
        } else {
            stage.beats(1, 50)
        };
        // The second outlasts a pause, so that the server wakes up alone.
        let dulled = if first == "pause" {
            lasts * 2 / 3
        } else {
            lasts
        };
        match first {
            "step_clock" => {
                let by = stage.beats(200, 600).min(most_step);
                let by = format!("{}{by}", stage.rng.one(&["", "-", "-"]));
                let step = FaultEffect::of(first).with("on", &target).with("by", by);
                stage.plan.add(at + later, dulled, step);
                stage.hit(second, &target, at, lasts);
            }
            _ => {
                stage.hit(first, &target, at, dulled);
                stage.hit(second, &target, at + later, lasts);
            }
        }
    }
}
