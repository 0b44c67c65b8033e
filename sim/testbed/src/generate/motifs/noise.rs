//! Mild faults that last while the others come and go. They widen the windows between a write and its flush, and between a message and
//! its copy.

use std::collections::BTreeSet;

use netsplit::Span;

use super::{Motif, Stage, dense, random};
use crate::faults::percent;
use crate::faults::target::Target::{All, Any};
use crate::generate::plan::FaultEffect;

pub(super) const BACKGROUND: Motif = Motif {
    name: "background noise",
    weight: |stage| 100 * usize::from(stage.has_played(dense::MOTIF.name)),
    play: background,
};

pub(super) const LATE_COPIES: Motif = Motif {
    name: "late copies",
    weight: |stage| 10 * usize::from(random::takes_company(stage)),
    play: late_copies,
};

pub(super) const SERVER_DELAYS: Motif = Motif {
    name: "server delays",
    weight: |stage| {
        // A kind of fault that is alone stays so, for the reason that `random` gives.
        let kinds = BTreeSet::from_iter(stage.plan.faults.iter().map(|fault| fault.effect.key));
        let is_mixed = stage.has_played(random::MOTIF.name) && kinds.len() > 1;
        let is_free = stage.theme.is_none() && stage.shape.quiet_end.is_none();
        50 * usize::from(is_mixed && is_free && stage.has("slow_link"))
    },
    play: server_delays,
};

fn background(stage: &mut Stage) {
    let flaky = |key| FaultEffect::of("flaky_link").with(key, percent(20));
    // A row has the key that a system must survive, the percentage of scenarios, and the fault.
    for (key, share, effect) in [
        ("slow_disk", 15, FaultEffect::slowdown("slow_disk", All, 20)),
        ("slow_disk", 15, FaultEffect::slowdown("slow_disk", Any, 50)),
        ("late_duplicate", 30, flaky("late_duplicate")),
        ("reorder", 15, flaky("reorder")),
    ] {
        if stage.rng.often(share) && !stage.mode.excludes(key) && stage.has(effect.key) {
            stage.add_lasting(effect);
        }
    }
}

/// Copies of one kind of message arrive up to seconds later: in another term, epoch or incarnation, or when the response to a
/// later request is due.
fn late_copies(stage: &mut Stage) {
    if !stage.has_packet_fault("late_duplicate") || stage.mode.messages.is_empty() {
        return;
    }
    let copies = FaultEffect::of("flaky_link")
        .with("message", stage.rng.one(stage.mode.messages))
        .with("late_duplicate", percent(stage.rng.between(10, 60)));
    stage.add_lasting(copies);
}

/// Random delays for each server, changed up to twice: they cause orders of events that chance alone hardly ever
/// produces (PCT: Burckhardt et al., ASPLOS 2010).
fn server_delays(stage: &mut Stage) {
    let periods = u64::from(stage.rng.between(1, 3));
    let lasts = stage.setup.length / periods;
    for period in 0..periods {
        for server in stage.servers() {
            let factor = stage.rng.one(&[1, 1, 3, 10, 30]);
            if factor > 1 {
                let links = FaultEffect::of("slow_link").with("from", server);
                let delay = links.with("factor", factor);
                stage.plan.add(lasts * period, lasts, delay);
            }
        }
    }
}

/// All flushes take longer than round trips.
pub(super) fn slow_disks(stage: &mut Stage) {
    let flush = stage.rng.span(Span::millis(40), Span::millis(150));
    let factor = flush.as_nanos() / stage.setup.disk.flush.max.as_nanos().max(1);
    let factor = factor.clamp(2, 10_000) as u32;
    stage.add_lasting(FaultEffect::slowdown("slow_disk", All, factor));
}

/// Messages of all kinds have late copies.
pub(super) fn late_duplicates(stage: &mut Stage) {
    let share = percent(stage.rng.between(10, 50));
    stage.add_lasting(FaultEffect::of("flaky_link").with("late_duplicate", share));
}
