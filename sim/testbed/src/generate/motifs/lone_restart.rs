//! A server is cut off, takes writes, and restarts before the partition heals. So no peer can make up for what its disk has lost.
//!
//! Without the partition, a restart shows what a server has told its peers before its disk had it.

use netsplit::Span;

use super::{Motif, Stage};
use crate::faults::Harm;
use crate::faults::target::Target;
use crate::faults::world_event::WorldEvent;
use crate::generate::clocks;
use crate::generate::episodes::BUSY;

pub(super) const MOTIF: Motif = Motif {
    name: "restart while cut off",
    weight: |stage| 10 * usize::from(stage.has_any(Harm::Restarts)),
    play: |stage| play(stage, true),
};

pub(super) const CONNECTED: Motif = Motif {
    name: "restarts under load",
    weight: |stage| 5 * usize::from(stage.has_any(Harm::Restarts)),
    play: |stage| play(stage, false),
};

/// The partition outlasts the writes by this time, in which the last restart ends.
const AFTERMATH: Span = Span::millis(300);

const MOST_STRIKES: u32 = 18;

/// A disk stalls for so long before some power losses, so that there are writes to tear.
const STALL: Span = Span::millis(100);

fn play(stage: &mut Stage, is_cut_off: bool) {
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
    // Many writes in one life make a server compact its log. Otherwise an early restart leaves what the later writes meet.
    let is_flooded = is_cut_off && stage.rng.often(35);
    let has_wrong_clock = !is_flooded && stage.has("step_clock") && stage.rng.often(50);
    for server in &servers {
        if is_cut_off && stage.has("partition") {
            stage.hit("partition", server, from, lasts + AFTERMATH);
        }
        let early = from + stage.part_of(lasts, 25, 70);
        if !is_flooded {
            restart_at(stage, server, early);
        }
        if has_wrong_clock {
            clocks::step_back_at(stage, server, from..from + lasts, early);
        }
        // It shows what the disk has of all writes.
        if is_cut_off {
            restart_at(stage, server, from + lasts);
        }
    }
    // An event names its server, which must be one of those that are alone.
    if servers.len() == stage.setup.servers.len() && !is_limited {
        // Few power losses tear a record, so servers that start quickly get many.
        let room = (lasts.as_nanos() / (start * 2 + Span::millis(50)).as_nanos()) as u32;
        let (begin, most) = match is_flooded {
            true => (lasts / 2, 2),
            false => (
                Span::ZERO,
                room.clamp(2, if is_cut_off { MOST_STRIKES } else { 4 }),
            ),
        };
        for _ in 0..stage.rng.between(most / 3, most) {
            strike_behind_event(stage, from + begin, lasts - begin);
        }
    }
    match is_flooded {
        true => stage.write(lasts, BUSY * 8),
        false => stage.work(lasts, BUSY * 2),
    }
    stage.rest(AFTERMATH);
}

fn restart_at(stage: &mut Stage, server: &Target, at: Span) {
    let (kind, down) = (restart(stage), stage.millis(1, 40));
    if kind == "power_loss" && stage.has("stall_disk") && stage.rng.often(60) {
        stage.hit("stall_disk", server, at - STALL, STALL + down / 2);
    }
    stage.hit(kind, server, at, down);
}

fn restart(stage: &mut Stage) -> &'static str {
    match stage.has("power_loss") && stage.rng.often(70) {
        true => "power_loss",
        false => stage.kind(Harm::Restarts),
    }
}

/// Restarts a server that is between two steps of writing something down.
fn strike_behind_event(stage: &mut Stage, from: Span, lasts: Span) {
    let has_disks = usize::from(stage.mode.has_disks);
    // A fault waits until its event comes, so one behind a rare event would strike in a later episode.
    let has_files =
        has_disks * usize::from(stage.setup.contract.has_kernel && stage.is_last_episode);
    let events = [
        (WorldEvent::Response, 1),
        (WorldEvent::Write, 12 * has_disks),
        (WorldEvent::Rename, 4 * has_files),
        (WorldEvent::RareSync, 4 * has_files),
    ];
    let event = stage.rng.weighted(&events).map(WorldEvent::name);
    // A crash of the process leaves its files as they are.
    let kind = match stage.has("power_loss") && event == Some(WorldEvent::Write.name()) {
        true => "power_loss",
        false => restart(stage),
    };
    let at = from + stage.part_of(lasts, 0, 80);
    let (down, flush) = (stage.millis(1, 40), stage.setup.disk.flush.max);
    let delay = stage.rng.one(&[Span::ZERO, Span::ZERO, flush * 3]);
    let fault = stage.hit(kind, &Target::ThatNode, at, down);
    fault.after(event).within(delay);
}
