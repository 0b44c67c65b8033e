//! A server is away for longer than the timers of the system, and misses some writes and deletes. Meanwhile the others may give it up,
//! drop what they had kept for it, or collect their tombstones.

use netsplit::Span;

use super::{Motif, Stage};
use crate::faults::Harm;
use crate::generate::episodes::BUSY;

pub(super) const MOTIF: Motif = Motif {
    name: "long absence",
    weight: |stage| 4 * usize::from(stage.setup.servers.len() > 1 && stage.has_any(AWAY)),
    play,
};

const AWAY: &[&str; 6] = &[
    "partition",
    "partition",
    "partition",
    "crash",
    "power_loss",
    "pause",
];

/// Most time by which an absence outlasts the timer. Even an idle server costs something.
const MOST_BEYOND: Span = Span::secs(45);

fn play(stage: &mut Stage) {
    let before = stage.millis(200, 600);
    stage.work(before, BUSY);
    let (servers, timer) = (stage.three(), stage.longest_timer());
    // A time to live is often a few periods of the timer that enforces it.
    let beyond = stage.part_of(timer, 10, 300).min(MOST_BEYOND);
    let (at, lasts) = (stage.now(), timer + beyond + Span::secs(2));
    let kind = stage.kind(AWAY);
    stage.hit(kind, &servers[0], at, lasts);
    stage.work_during(lasts);
    // Only their disks then know what it has missed.
    if stage.has_any(Harm::Restarts) && stage.rng.often(30) {
        for other in &servers[1..] {
            let (kind, at) = (
                stage.kind(Harm::Restarts),
                at + stage.part_of(lasts, 40, 90),
            );
            stage.hit(kind, other, at, Span::millis(20));
        }
    }
    stage.work_on();
}
