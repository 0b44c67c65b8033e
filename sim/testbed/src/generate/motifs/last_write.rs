//! A few writes follow a long silence, in which a server may have restarted or lost its connections. No later write pushes them out of a
//! buffer, or shows that a connection is dead.

use netsplit::Span;

use super::{AWAY, Motif, Stage};
use crate::faults::target::Target::All;
use crate::generate::plan::FaultEffect;

pub(super) const MOTIF: Motif = Motif {
    name: "last write",
    weight: |_| 3,
    play,
};

fn play(stage: &mut Stage) {
    let (server, at) = (stage.server(), stage.now());
    if stage.has("reset_streams") && stage.setup.servers.len() > 1 && stage.rng.often(30) {
        let cut = FaultEffect::link("reset_streams", All, All);
        stage.plan.add_instant(at, cut);
    } else if stage.has_any(AWAY) {
        let (kind, lasts) = (stage.kind(AWAY), stage.length_of_fault());
        stage.hit(kind, &server, at, lasts);
        stage.rest(lasts);
    }
    let silence = stage.rng.span(Span::millis(10), stage.longest_timer() * 2);
    stage.rest(silence);
    let lasts = stage.millis(30, 150);
    stage.write(lasts, 50);
}
