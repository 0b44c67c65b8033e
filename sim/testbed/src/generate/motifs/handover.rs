//! One server lags. As it returns, a second restarts and a third is cut off. So the second alone has to hand on what the first has
//! missed.

use super::{Motif, Stage};

pub(super) const MOTIF: Motif = Motif {
    name: "handover",
    weight: |stage| {
        3 * usize::from(stage.setup.servers.len() > 2 && stage.has_any(&["partition", "pause"]))
    },
    play,
};

fn play(stage: &mut Stage) {
    for at in stage.rounds(6) {
        let [pivot, lagging, absent] = &stage.three()[..] else {
            return;
        };
        let (lag, down, away) = (
            stage.beats(100, 250),
            stage.beats(2, 10),
            stage.beats(200, 300),
        );
        let [first, second] = [(); 2].map(|()| stage.kind(&["partition", "partition", "pause"]));
        stage.hit(first, lagging, at, lag);
        if let Some(restart) = ["power_loss", "crash"].into_iter().find(|it| stage.has(it)) {
            stage.hit(restart, pivot, at + lag, down);
        }
        stage.hit(second, absent, at + lag, away);
    }
}
