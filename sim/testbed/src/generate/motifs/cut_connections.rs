//! Connections between servers are cut again and again while clients write: in the middle of a message, and during the sync that follows
//! the cut before.

use netsplit::Span;

use super::{Motif, Stage};
use crate::faults::target::Target::{All, Any, Others};
use crate::faults::world_event::WorldEvent;
use crate::generate::episodes::BUSY;
use crate::generate::plan::FaultEffect;

pub(super) const MOTIF: Motif = Motif {
    name: "cut connections",
    weight: |stage| {
        stage.if_streams_fill(3)
            * usize::from(stage.setup.servers.len() > 1 && stage.has("reset_streams"))
    },
    play,
};

fn play(stage: &mut Stage) {
    let (from, lasts) = (stage.now(), stage.millis(400, 1500));
    for _ in 0..stage.rng.between(2, 8) {
        let at = from + stage.part_of(lasts, 10, 100);
        let (opener, other) = stage.rng.one(&[(Any, Others), (All, All)]);
        // At a random time a connection seldom has anything in flight.
        let is_aimed = opener == All && at < from + lasts * 3 / 4;
        let cut = FaultEffect::link("reset_streams", opener, other);
        let event = is_aimed.then(|| WorldEvent::LargeMessage.name());
        stage.plan.add_instant(at, cut).after(event);
    }
    stage.work(lasts + Span::millis(1), BUSY * 2);
    stage.work_on();
}
