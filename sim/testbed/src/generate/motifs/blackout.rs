//! All servers lose power right behind a response, and the one that has sent it returns last. So the others must have on their disks
//! whatever it has promised. Slow disks widen the time in which they have not.

use super::{Motif, Stage};
use crate::faults::target::Target::{self, All, Any, Majority, Minority, ThatNode};
use crate::faults::world_event::WorldEvent;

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
    let response = (stage.setup.workload.clients > 0).then(|| WorldEvent::Response.name());
    let responder = response.map_or(Any, |_| ThatNode);
    let last = stage.chief().unwrap_or(responder);
    for at in stage.rounds(5) {
        let lead = stage.beats(5, 50);
        if !delays.is_empty() && stage.rng.often(75) {
            let targets: &[Target] = match stage.setup.servers.len() {
                3.. => &[All, Majority, Majority, Minority],
                _ => &[All],
            };
            let (kind, slow) = (stage.rng.one(&delays), stage.rng.one(targets));
            stage.hit(kind, &slow, at, stage.beat);
        }
        let at = at + lead;
        if stage.setup.servers.len() > 2 {
            let (kind, lasts) = (stage.kind(&["partition", "crash"]), stage.beats(150, 250));
            stage.hit(kind, &last, at, lasts).after(response);
        }
        let lasts = stage.beats(2, 30);
        stage.hit("power_loss", &All, at, lasts).after(response);
    }
}
