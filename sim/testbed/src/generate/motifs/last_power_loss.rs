//! All servers lose power at the end of the fault phase. So the final reads see what is on the disks, whenever it went wrong.

use netsplit::Span;

use super::{Motif, Stage};
use crate::faults::target::Target;

pub(super) const MOTIF: Motif = Motif {
    name: "last power loss",
    weight: |stage| {
        25 * usize::from(
            stage.mode.has_disks && stage.has("power_loss") && stage.shape.quiet_end.is_none(),
        )
    },
    play,
};

fn play(stage: &mut Stage) {
    let lasts = Span::millis(10).min(stage.setup.length / 2);
    let at = stage.setup.length - lasts;
    stage.hit("power_loss", &Target::All, at, lasts);
}
