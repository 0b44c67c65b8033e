//! The clock of a server jumps, and jumps back, while clients write. The server may restart in between, and forget how far it was.

use netsplit::Span;

use super::{Motif, Stage};
use crate::faults::Harm;
use crate::generate::clocks;
use crate::generate::episodes::BUSY;

pub(super) const MOTIF: Motif = Motif {
    name: "clock jumps",
    weight: |stage| 3 * usize::from(stage.has("step_clock")),
    play,
};

fn play(stage: &mut Stage) {
    let (server, lasts) = (stage.server(), stage.millis(300, 700));
    stage.work(lasts / 2, BUSY);
    let (at, step) = (stage.now(), clocks::step(stage, &server));
    stage.plan.add(at, lasts, step);
    if stage.has_any(Harm::Restarts) && stage.rng.often(50) {
        let (kind, jump) = (stage.kind(Harm::Restarts), stage.rng.one(&[at, at + lasts]));
        stage.hit(kind, &server, jump, Span::millis(10));
    }
    stage.work(lasts * 2, BUSY);
}
