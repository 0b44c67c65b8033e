//! Strikes right behind an event that servers report, a rename, or the sync of a file that is seldom synced. There a server is between
//! two steps of something that it does seldom, such as a vote or a snapshot.

use netsplit::Span;

use super::{AWAY, Motif, Stage};
use crate::faults::target::Target;
use crate::faults::world_event::WorldEvent;
use crate::name::texts;

pub(super) const MOTIF: Motif = Motif {
    name: "aimed strikes",
    weight: |stage| 4 * usize::from(stage.has_any(AWAY)),
    play,
};

fn play(stage: &mut Stage) {
    // Much of what is seldom happens only when the chief is lost, or a server lags.
    for at in stage.rounds(6) {
        let (kind, target, lasts) = (
            stage.kind(&["partition", "pause"]),
            stage.target(),
            stage.beats(150, 300),
        );
        if stage.rng.often(50) && stage.setup.servers.len() > 1 {
            stage.hit(kind, &target, at, lasts);
        }
    }
    stage.rounds(2).into_iter().for_each(|at| strike(stage, at));
}

fn strike(stage: &mut Stage, at: Span) {
    let (mode, setup) = (stage.mode, stage.setup);
    let of_world = match setup.contract.has_kernel && mode.has_disks {
        // An application has its steps between messages, and seldom renames a file.
        _ if setup.has_suite => [WorldEvent::Response, WorldEvent::LargeMessage],
        true => [WorldEvent::Rename, WorldEvent::RareSync],
        false => [WorldEvent::RareMessage, WorldEvent::RareArrival],
    };
    let event = match &texts(&mode.events)[..] {
        own @ [_, ..] if stage.rng.often(if setup.has_suite { 20 } else { 50 }) => {
            stage.rng.one(own)
        }
        _ => stage.rng.one(&of_world).name(),
    };
    let kind = stage.kind(&[
        "power_loss",
        "power_loss",
        "power_loss",
        "power_loss",
        "crash",
        "partition",
        "pause",
    ]);
    let target = if kind == "power_loss" && stage.has_blackouts() && stage.rng.often(50) {
        Target::All
    } else {
        Target::ThatNode
    };
    let lasts = match kind {
        "power_loss" | "crash" if stage.rng.often(80) => stage.beats(0, 5),
        _ => stage.beats(100, 200),
    };
    // Replacing a file takes two syncs, and replacing two files four.
    let delay = stage.rng.one(&[
        Span::ZERO,
        setup.disk.flush.max * 2,
        setup.disk.flush.max * 5,
        stage.beat / 4,
    ]);
    let fault = stage.hit(kind, &target, at, lasts);
    fault.after(event).within(delay);
}
