//! Clients write the same keys on both sides of a partition, whose clocks may differ. As it heals, a second fault may interrupt the repair.

use netsplit::Span;

use super::{AWAY, Motif, Stage};
use crate::generate::clocks;
use crate::generate::episodes::BUSY;
use crate::generate::plan::FaultEffect;

pub(super) const MOTIF: Motif = Motif {
    name: "writes on both sides",
    weight: |stage| 6 * usize::from(stage.setup.servers.len() > 1 && stage.has_any(AWAY)),
    play,
};

fn play(stage: &mut Stage) {
    let before = stage.millis(0, 400);
    stage.work(before, BUSY);
    let (servers, at, lasts) = (stage.three(), stage.now(), stage.length_of_fault());
    match stage.kind(&[
        "partition",
        "partition",
        "partition",
        "partition_one_way",
        "clog",
    ]) {
        // A third server still reaches both.
        "partition" if stage.rng.often(25) => {
            let cut = FaultEffect::partition(&servers[0], &servers[1]);
            stage.plan.add(at, lasts, cut)
        }
        kind => stage.hit(kind, &servers[0], at, lasts),
    };
    if stage.has("step_clock") && stage.rng.often(30) {
        let server = stage.rng.one(&servers);
        let step = clocks::step(stage, &server);
        stage.plan.add(at, lasts, step);
    }
    if stage.rng.often(40) {
        let (kind, server) = (stage.kind(AWAY), stage.rng.one(&servers));
        let later = stage.rng.span(Span::millis(2), Span::secs(1));
        let brief = stage.millis(20, 500);
        stage.hit(kind, &server, at + lasts + later, brief);
    }
    stage.work_during(lasts);
    stage.work_on();
}
