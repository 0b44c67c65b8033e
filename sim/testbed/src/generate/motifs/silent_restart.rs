//! Servers restart while clients are silent, after an operation if the system has one. So the last thing in their logs is that
//! operation, an election or a former restart. A later write would have saved what these leave unsaved.

use super::{Motif, Stage, operation};
use crate::faults::Harm;
use crate::faults::target::Target;
use crate::generate::plan::PlannedLoad;

pub(super) const MOTIF: Motif = Motif {
    name: "restart in a silence",
    weight: |stage| match stage.shape.may_silence && stage.has_any(Harm::Restarts) {
        true if operation::is_possible(stage) => 5,
        is_possible => usize::from(is_possible),
    },
    play,
};

fn play(stage: &mut Stage) {
    for from in stage.rounds(6) {
        let mut at = from + stage.beats(20, 50);
        if operation::is_possible(stage) {
            operation::perform(stage, at);
            at = at + stage.beats(50, 150);
        }
        let target = match stage.has_blackouts() && stage.rng.often(25) {
            true => Target::All,
            false => stage.target(),
        };
        for _ in 0..stage.rng.between(1, 2) {
            let (kind, down) = (stage.kind(Harm::Restarts), stage.beats(2, 30));
            stage.hit(kind, &target, at, down);
            at = at + down + stage.beats(50, 100);
        }
        if from < stage.setup.length {
            stage.plan.loads.push(PlannedLoad {
                at: from,
                lasts: at.min(stage.setup.length) - from,
                rate: "0/s".into(),
                mix: None,
            });
        }
    }
}
