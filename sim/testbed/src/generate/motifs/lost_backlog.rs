//! A queue fills while its server cannot get rid of the items, and then loses them. A task of async code takes an item as soon as it
//! can, so its queue is empty at most other times.

use super::{Motif, Stage};
use crate::generate::plan::FaultEffect;

pub(super) const MOTIF: Motif = Motif {
    name: "lost backlog",
    weight: |stage| 8 * usize::from(stage.setup.contract.has_kernel && stage.has("drop_queue")),
    play,
};

fn play(stage: &mut Stage) {
    let mut rounds = stage.rounds(4);
    // No later write repairs what the last round has lost.
    rounds.push(stage.window.end - stage.beat.min(stage.window.end));
    for at in rounds {
        let (target, lasts) = (stage.target(), stage.beats(50, 200));
        if let Some(kind) = ["partition", "clog", "stall_disk"]
            .into_iter()
            .find(|it| stage.has(it))
        {
            stage.hit(kind, &target, at, lasts);
        }
        let queue = stage.rng.one(&stage.mode.queues);
        let loss = at + stage.beats(20, 90).min(lasts);
        let effect = FaultEffect::of("drop_queue").with("on", target);
        stage.plan.add_instant(loss, effect.with("queue", queue));
    }
}
