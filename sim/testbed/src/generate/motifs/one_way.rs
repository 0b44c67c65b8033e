//! A server hears nobody, or nobody hears it, for long. The others are a majority, and it must not keep them from serving.

use netsplit::Span;

use super::{Motif, Stage};

pub(super) const MOTIF: Motif = Motif {
    name: "lasting one-way partition",
    weight: |stage| {
        let fits = stage.window.start + needed(stage) <= stage.setup.length;
        usize::from(stage.has("partition_one_way") && fits)
            * if needed(stage) > Span::ZERO { 5 } else { 1 }
    },
    play,
};

/// The time in which the bound on outages can be broken, if there is one.
fn needed(stage: &Stage) -> Span {
    stage
        .setup
        .expect
        .unavailable_with_majority
        .unwrap_or_default()
        * 3
        / 2
}

fn play(stage: &mut Stage) {
    let (target, at) = (stage.target(), stage.window.start);
    stage.window.end = stage.window.end.max(at + needed(stage));
    stage.hit("partition_one_way", &target, at, stage.window.end - at);
}
