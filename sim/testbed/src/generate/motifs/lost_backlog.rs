//! A queue fills while its server cannot get rid of the items, and then loses them. A task of async code takes an item as soon as it
//! can, so its queue is empty at most other times.

use netsplit_format::source::quoted;

use super::{Motif, Stage};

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
            stage.add((kind, &target), at, lasts, "");
        }
        let (on, queue) = (quoted(&target), quoted(stage.rng.one(&stage.mode.queues)));
        let loss = at + stage.beats(20, 90).min(lasts);
        stage.strike(
            loss,
            &format!("drop_queue = {{ on = {on}, queue = {queue} }}"),
        );
    }
}
