//! A loss of power soon after a restart. It takes what the recovery has read from a cache, or has repaired without a sync, and shows
//! whether new records can be found behind torn ones.

use super::{Motif, Stage};
use crate::faults::target::Target;

pub(super) const MOTIF: Motif = Motif {
    name: "second power loss",
    weight: |stage| 3 * usize::from(stage.mode.has_disks && stage.has("power_loss")),
    play,
};

fn play(stage: &mut Stage) {
    for at in stage.rounds(5) {
        let target = if stage.has_blackouts() && stage.rng.often(70) {
            Target::All
        } else {
            stage.three().remove(0)
        };
        let (stall, down) = (stage.beats(10, 40), stage.beats(2, 20));
        if stage.has("stall_disk") && stage.rng.often(70) {
            stage.hit("stall_disk", &target, at, stall + down / 2);
        }
        let first = if stage.has("crash") && stage.rng.often(40) {
            "crash"
        } else {
            "power_loss"
        };
        stage.hit(first, &target, at + stall, down);
        // The second comes during the recovery, or when the servers have begun to serve again. What a crash has left in a cache is
        // there only until the first new write is synced.
        let (event, delay) = match stage.rng.often(30) {
            _ if first == "crash" => ("a flush", stage.beats(10, 60)),
            true => ("a write", stage.beats(0, 5)),
            false => ("a flush", stage.beats(100, 300)),
        };
        let second = stage.hit("power_loss", &target, at + stall + down, down);
        second.after(event).within(delay);
    }
}
