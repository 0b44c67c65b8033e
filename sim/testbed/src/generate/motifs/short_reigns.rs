//! Each new chief is taken away soon after its election. So logs differ in many terms, and none of them is repaired.

use super::{AWAY, Motif, Stage};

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
    let chief = stage.chief().expect("the motif has no weight without it");
    // This begins the chain of elections, and again when it has ended.
    for at in stage.rounds(6) {
        let (kind, lasts) = (stage.kind(&["partition"]), stage.beats(150, 250));
        stage.hit(kind, &chief, at, lasts);
    }
    let (event, target) = stage.election(&chief);
    let reign = stage.rng.one(&[0, 2, 10, 30, 60]);
    let (reign, every) = (stage.beats(reign, reign), stage.beat / 2);
    // The fault comes again until the window ends.
    let (start, end) = (stage.window.start, stage.window.end);
    let count = ((end - start).as_nanos() / every.as_nanos().max(1)).max(1);
    let only = (end + every < stage.setup.length).then(|| Vec::from_iter(1..=count as u32));
    let (kind, lasts) = (stage.kind(AWAY), stage.beats(100, 250));
    let fault = stage.hit(kind, &target, start, lasts);
    fault.after(&*event).within(reign).every(every).only = only;
}
