//! Each new chief is taken away soon after its election. So logs differ in many terms, and none of them is repaired.

use super::{AWAY, Motif, Stage, after};

pub(super) const MOTIF: Motif = Motif {
    name: "short reigns",
    weight: |stage| {
        3 * usize::from(
            stage.mode.chief().is_some() && stage.setup.servers.len() > 2 && stage.has_any(AWAY),
        )
    },
    play,
};

fn play(stage: &mut Stage) {
    let chief = stage.mode.chief().unwrap_or_default();
    // This begins the chain of elections, and again when it has ended.
    for at in stage.rounds(6) {
        let (kind, lasts) = (stage.kind(&["partition"]), stage.beats(150, 250));
        stage.add((kind, chief), at, lasts, "");
    }
    let (event, target) = stage.election();
    let reign = stage.rng.one(&[0, 2, 10, 30, 60]);
    let when = stage.again(stage.beat / 2) + &after(&event, stage.beats(reign, reign));
    let (kind, lasts) = (stage.kind(AWAY), stage.beats(100, 250));
    stage.add((kind, target), stage.window.start, lasts, &when);
}
