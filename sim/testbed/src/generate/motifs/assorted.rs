//! Faults of a few kinds strike while clients write. So every kind reaches the episodes, also one that no other motif asks for.

use super::{Motif, Stage};
use crate::faults::FaultKind;
use crate::generate::episodes::BUSY;

pub(super) const MOTIF: Motif = Motif {
    name: "assorted faults",
    weight: |stage| {
        (2 + 2 * rare_kinds(stage).len()).min(12) * usize::from(!stage.possible.is_empty())
    },
    play,
};

/// The kinds that the other motifs of episodes have often, beside those that take a server away.
const FREQUENT: [&str; 4] = ["reset_streams", "stall_streams", "stall_disk", "step_clock"];

fn rare_kinds(stage: &Stage) -> Vec<&'static FaultKind> {
    let is_rare = |kind: &&FaultKind| {
        !FREQUENT.contains(&kind.key)
            && !stage.kinds(super::AWAY).iter().any(|it| it.key == kind.key)
    };
    stage.possible.iter().copied().filter(is_rare).collect()
}

fn play(stage: &mut Stage) {
    let (from, lasts) = (stage.now(), stage.millis(800, 1600));
    let mut kinds = stage.rng.some(rare_kinds(stage), 3);
    kinds.push(stage.rng.one(&stage.possible));
    kinds.dedup_by_key(|kind| kind.key);
    for kind in kinds {
        let at = from + stage.part_of(lasts, 10, 80);
        stage.sample(kind, at);
    }
    stage.work(lasts, BUSY * 2);
}
