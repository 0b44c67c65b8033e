//! Two servers cannot reach each other, and both need the vote of a third. The first that wins is cut off at once, and the third
//! restarts. It must still know whom it has elected, or the other wins the same election.

use super::{Motif, Stage};
use crate::generate::plan::FaultEffect;

pub(super) const MOTIF: Motif = Motif {
    name: "split election",
    weight: |stage| {
        let has_faults = stage.has("partition")
            && stage.has_any(RESTARTS)
            && stage.mode.only_without_power.is_none();
        2 * usize::from(stage.mode.chief().is_some() && stage.setup.servers.len() > 2 && has_faults)
    },
    play,
};

/// A graceful stop would save the vote.
const RESTARTS: &[&str; 2] = &["power_loss", "crash"];

fn play(stage: &mut Stage) {
    let chief = stage.chief().expect("the motif has no weight without it");
    let (event, winner) = stage.election(&chief);
    for at in stage.rounds(5) {
        let servers = stage.rng.some(stage.servers(), usize::MAX);
        let (voter, rivals) = (&servers[0], servers[1..].split_at(servers.len() / 2));
        let (restart, blink) = (stage.kind(RESTARTS), stage.beats(1, 3));
        let (split, reign) = (stage.beats(350, 400), stage.beats(150, 200));
        let apart = FaultEffect::partition(rivals.0.to_vec(), rivals.1.to_vec());
        stage.plan.add(at, split, apart);
        // This begins the election.
        stage.hit(restart, &chief, at, blink);
        let at = at + blink;
        stage.hit("partition", &winner, at, reign).after(&*event);
        stage.hit(restart, voter, at, blink).after(&*event);
    }
}
