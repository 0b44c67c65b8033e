//! The disk of one server is damaged, and then the others are taken away in turn. So the damaged server takes over, and serves from
//! what it has. While it only follows, no client sees what it has lost.

use super::{Motif, Stage};
use crate::faults::Harm;
use crate::faults::target::Target;

pub(super) const MOTIF: Motif = Motif {
    name: "damaged server takes over",
    weight: |stage| {
        let has_others = stage.setup.servers.len() > 2 && stage.has_any(BRIEFLY_AWAY);
        6 * usize::from(
            has_others && stage.mode.loses_data.is_some() && stage.has_any(Harm::Damages),
        )
    },
    play,
};

/// Faults that cause a failover, and leave the disk as it is.
const BRIEFLY_AWAY: &[&str; 4] = &["partition", "pause", "stop", "crash"];

fn play(stage: &mut Stage) {
    let (damage, mut others) = (stage.kinds(Harm::Damages), stage.setup.servers.clone());
    others.retain(|server| Some(*server) != stage.mode.loses_data);
    for mut at in stage.rounds(8) {
        // One strike often hits a file that does not matter.
        for _ in 0..stage.rng.between(1, 4) {
            let kind = stage.rng.one(&damage);
            stage.sample(kind, at);
            at = at + stage.beats(55, 70);
        }
        for other in stage.rng.some(others.clone(), 2) {
            let (kind, lasts) = (stage.kind(BRIEFLY_AWAY), stage.beats(150, 250));
            stage.hit(kind, &Target::Node(other), at, lasts);
            at = at + lasts + stage.beats(30, 60);
        }
    }
}
