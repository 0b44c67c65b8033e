//! Clients give up requests while a server works on them. A server that cancels its handler then may stop between two steps that belong
//! together, such as a write and its replication.

use super::{Motif, Stage};
use crate::faults::percent;
use crate::faults::target::Target;
use crate::generate::plan::FaultEffect;

pub(super) const MOTIF: Motif = Motif {
    name: "impatient clients",
    weight,
    play,
};

fn weight(stage: &Stage) -> usize {
    // Abandoned operations are further load, which a bound on the performance does not expect.
    let is_possible = stage.mode.clients_abandon
        && !stage.mode.excludes("abandon")
        && stage.setup.expect.performance.is_empty();
    match stage.setup.contract.converges_within {
        _ if !is_possible => 0,
        Some(_) => 25,
        None => 10,
    }
}

/// The fault lasts to the end of the fault phase, so that few later writes overwrite what it has left.
fn play(stage: &mut Stage) {
    let length = stage.setup.length;
    let lasts = length / stage.rng.one(&[1, 2, 4]);
    let effect = FaultEffect::of("abandon")
        .with("on", Target::Clients)
        .with("share", percent(stage.rng.one(&[20, 50, 100])));
    stage.plan.add(length - lasts, lasts, effect);
}
