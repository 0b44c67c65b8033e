//! A server is cut off, takes writes, and restarts before the partition heals. So no peer can make up for what its disk has lost.

use netsplit::Span;

use super::{Motif, Stage};
use crate::faults::Harm;
use crate::faults::target::Target;
use crate::faults::world_event::WorldEvent;
use crate::generate::clocks;
use crate::generate::episodes::BUSY;

pub(super) const MOTIF: Motif = Motif {
    name: "restart while cut off",
    weight: |stage| 7 * usize::from(stage.has_any(Harm::Restarts)),
    play,
};

/// The partition outlasts the writes by this time, in which the last restart ends.
const AFTERMATH: Span = Span::millis(300);

fn play(stage: &mut Stage) {
    let before = stage.millis(0, 400);
    stage.work(before, BUSY);
    // Each server that is alone is a trial of its own.
    let mut servers = stage.three();
    let is_limited = stage.mode.only_without_power.is_some();
    if is_limited || stage.rng.often(20) {
        servers.truncate(1);
    }
    let (from, start) = (stage.now(), stage.pace.start.unwrap_or_default());
    let lasts = stage.millis(800, 2000) + start * 2;
    let is_slow = stage.has("slow_disk") && stage.rng.often(15);
    let has_wrong_clock = stage.has("step_clock") && stage.rng.often(35);
    for server in &servers {
        if stage.has("partition") {
            stage.hit("partition", server, from, lasts + AFTERMATH);
        }
        if is_slow {
            stage.hit("slow_disk", server, from, lasts);
        }
        // The first restart leaves what the writes after it meet, and the last one shows what the disk has of all.
        let first = stage.part_of(lasts, 25, 70);
        for (at, share) in [(first, 70), (lasts, 80)] {
            if stage.rng.often(share) || has_wrong_clock {
                let (kind, down) = (restart(stage), stage.millis(1, 40));
                stage.hit(kind, server, from + at, down);
            }
        }
        if has_wrong_clock {
            clocks::step_back_at(stage, server, from..from + lasts, from + first);
        }
    }
    // An event names its server, which must be one of those that are alone.
    if servers.len() == stage.setup.servers.len() && !is_limited {
        for _ in 0..stage.rng.between(1, 5) {
            strike_behind_event(stage, from, lasts);
        }
    }
    // Many writes make a server compact its log.
    let rate = stage.rng.one(&[BUSY * 2, BUSY * 2, BUSY * 7]);
    stage.work(lasts, rate);
    stage.rest(AFTERMATH);
}

fn restart(stage: &mut Stage) -> &'static str {
    match stage.has("power_loss") && stage.rng.often(60) {
        true => "power_loss",
        false => stage.kind(Harm::Restarts),
    }
}

/// Restarts a server that is between two steps of writing something down.
fn strike_behind_event(stage: &mut Stage, from: Span, lasts: Span) {
    let has_disks = usize::from(stage.mode.has_disks);
    let has_files = has_disks * usize::from(stage.setup.contract.has_kernel);
    let events = [
        (WorldEvent::Response, 1),
        (WorldEvent::Write, 5 * has_disks),
        (WorldEvent::Rename, 2 * has_files),
        (WorldEvent::RareSync, 2 * has_files),
    ];
    let event = stage.rng.weighted(&events).map(WorldEvent::name);
    let (kind, at) = (restart(stage), from + stage.part_of(lasts, 0, 60));
    let (down, flush) = (stage.millis(1, 40), stage.setup.disk.flush.max);
    let delay = stage.rng.one(&[Span::ZERO, Span::ZERO, flush * 3]);
    let fault = stage.hit(kind, &Target::ThatNode, at, down);
    fault.after(event).within(delay);
}
