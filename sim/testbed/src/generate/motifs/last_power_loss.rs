//! All servers lose power at the end of the fault phase. So the final reads see what is on the disks, whenever it went wrong.
//!
//! A restart also repairs what has gone wrong in memory. So a system whose replicas converge loses power only after they have been compared.

use netsplit::Span;

use super::{Motif, Stage};
use crate::faults::target::Target;

const LASTS: Span = Span::millis(10);

pub(super) const MOTIF: Motif = Motif {
    name: "last power loss",
    weight: |stage| share(stage) * usize::from(stage.setup.contract.converges_within.is_none()),
    play: |stage| {
        let lasts = LASTS.min(stage.setup.length / 2);
        let at = stage.setup.length - lasts;
        stage.hit("power_loss", &Target::All, at, lasts);
    },
};

/// The same as the last episode.
pub(super) const AFTER_COMPARISON: Motif = Motif {
    weight: share,
    play: |stage| {
        stage.hit("power_loss", &Target::All, stage.now(), LASTS);
        stage.rest(LASTS);
    },
    ..MOTIF
};

fn share(stage: &Stage) -> usize {
    25 * usize::from(
        stage.mode.has_disks && stage.has("power_loss") && stage.shape.quiet_end.is_none(),
    )
}
