//! All servers lose power right behind a response, and the one that has sent it returns last. So the others must have on their disks
//! whatever it has promised. Slow disks widen the time in which they have not.

use super::{Motif, Stage};

pub(super) const MOTIF: Motif = Motif {
    name: "blackout",
    weight: |stage| 4 * usize::from(stage.has_blackouts()),
    play,
};

fn play(stage: &mut Stage) {
    let delays = Vec::from_iter(
        ["slow_disk", "stall_disk"]
            .into_iter()
            .filter(|it| stage.has(it)),
    );
    let when = stage.after_response();
    let last = stage
        .mode
        .chief()
        .unwrap_or(if when.is_empty() { "any" } else { "that_node" });
    for at in stage.rounds(5) {
        let lead = stage.beats(5, 50);
        if !delays.is_empty() && stage.rng.often(75) {
            let targets = &["all", "majority", "majority", "minority"]
                [..if stage.setup.servers.len() > 2 { 4 } else { 1 }];
            let (kind, slow) = (stage.rng.one(&delays), stage.rng.one(targets));
            stage.add((kind, slow), at, stage.beat, "");
        }
        let at = at + lead;
        if stage.setup.servers.len() > 2 {
            let (kind, lasts) = (stage.kind(&["partition", "crash"]), stage.beats(150, 250));
            stage.add((kind, last), at, lasts, when);
        }
        let lasts = stage.beats(2, 30);
        stage.add(("power_loss", "all"), at, lasts, when);
    }
}
