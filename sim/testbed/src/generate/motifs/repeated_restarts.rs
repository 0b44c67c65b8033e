//! Restarts that repeat throughout the fault phase, under conditions that random faults seldom meet.

use netsplit::Span;

use super::{Motif, Stage, noise, random};
use crate::faults::percent;
use crate::faults::target::Target::{All, Any, ThatNode};
use crate::generate::plan::FaultEffect;

pub(super) const INSTANT: Motif = Motif {
    name: "instant restarts",
    weight: |stage| 12 * usize::from(random::takes_company(stage)),
    play: instant_restarts,
};

pub(super) const DURING_FLUSHES: Motif = Motif {
    name: "crashes during flushes",
    weight: |stage| 10 * usize::from(random::takes_company(stage)),
    play: crashes_during_flushes,
};

pub(super) const WITH_LATE_MESSAGES: Motif = Motif {
    name: "messages from before a restart",
    weight: |stage| 10 * usize::from(random::takes_company(stage)),
    play: messages_of_earlier_incarnation,
};

/// Servers restart within a round trip, some of them again soon after an event. No peer notices, and the new incarnation gets
/// the responses to the requests of the old one.
fn instant_restarts(stage: &mut Stage) {
    let end = stage.rng.one(&["crash", "power_loss"]);
    if !stage.has(end) {
        return;
    }
    if stage.rng.often(50) && stage.has_packet_fault("late_duplicate") {
        noise::late_duplicates(stage);
    }
    if stage.rng.often(50) && stage.has("slow_disk") {
        noise::slow_disks(stage);
    }
    let target = stage.rng.one(&[Any, stage.chief().unwrap_or(Any)]);
    let mut restarts = vec![(target, None, Span::ZERO)];
    if !stage.events.is_empty() {
        let event = stage.rng.one(&stage.events);
        let delay = stage.rng.span(Span::millis(10), Span::millis(200));
        restarts.push((ThatNode, Some(event), delay));
    }
    let length = stage.setup.length;
    for (target, event, delay) in restarts {
        let every = stage.rng.range(length / 64, length / 8);
        let restart = stage.hit(end, &target, length / 8, Span::millis(1));
        restart.every(every).after(event).within(delay);
    }
}

/// Flushes take longer than round trips, and servers crash again and again. So most crashes lose writes, after clients and peers
/// have had the time to see them.
fn crashes_during_flushes(stage: &mut Stage) {
    if !stage.has("slow_disk") || !stage.has("crash") {
        return;
    }
    noise::slow_disks(stage);
    // A protocol that keeps its data in memory excludes the loss of all servers.
    let target = match stage.rng.often(60) && stage.has("power_loss") {
        true => All,
        false => stage.chief().unwrap_or(Any),
    };
    let (length, crash) = (stage.setup.length, FaultEffect::on("crash", target));
    let every = stage.rng.range(length / 32, length / 8);
    let lasts = Span::millis(10)..=Span::millis(100);
    stage.plan.add(length / 8, lasts, crash).every(every);
}

/// Some of a server's messages are late, and it restarts or loses its disk meanwhile. So messages of its earlier incarnation
/// arrive when it may have lost the state that they report.
fn messages_of_earlier_incarnation(stage: &mut Stage) {
    let mut ends = vec!["crash", "power_loss", "wipe"];
    ends.retain(|kind| stage.has(kind));
    if ends.is_empty() || !stage.has("slow_link") {
        return;
    }
    let (server, length) = (stage.server(), stage.setup.length);
    let from_server = |key| FaultEffect::of(key).with("from", &server);
    let late = if stage.rng.often(50) && stage.has_packet_fault("reorder") {
        from_server("flaky_link").with("reorder", percent(stage.rng.between(10, 60)))
    } else if stage.mode.messages.is_empty() {
        from_server("slow_link").with("factor", 50)
    } else {
        from_server("slow_link")
            .with("message", stage.rng.one(stage.mode.messages))
            .with("factor", stage.rng.one(&[50, 200, 500]))
    };
    stage.plan.add(length / 16, length / 2, late);
    let end = FaultEffect::on(stage.rng.one(&ends), server);
    let at = stage.rng.range(length / 12, length / 6);
    let every = stage.rng.range(length / 20, length / 5);
    let lasts = stage.rng.range(Span::millis(10), Span::millis(200));
    stage.plan.add(at, lasts, end).every(every);
}
