//! A crash right behind responses, again and again. The disks of a majority are slow or stalled, and then these servers lose
//! power. The others are away for a while after that, so whatever was promised without the flush of one of them is lost.

use netsplit::Span;

use super::{Motif, Stage, dense};
use crate::faults::target::Target::Others;
use crate::generate::plan::FaultEffect;

pub(super) const MOTIF: Motif = Motif {
    name: "lost caches",
    weight: |stage| 20 * usize::from(stage.has_played(dense::MOTIF.name)),
    play,
};

fn play(stage: &mut Stage) {
    let count = stage.setup.servers.len();
    let majority = stage.rng.some(stage.servers(), count / 2 + 1);
    let delay = match stage.rng.one(&[None, Some(20), Some(100)]) {
        None => FaultEffect::on("stall_disk", majority.clone()),
        Some(factor) => FaultEffect::slowdown("slow_disk", majority.clone(), factor),
    };
    let period = stage.rng.span(stage.beat * 2, stage.beat * 4);
    let (slow_for, cut_for, crash_at) = (period / 4, period / 2, period);
    let has_faults = stage.has(delay.key) && stage.has("power_loss");
    if !stage.mode.has_disks || !has_faults || crash_at + cut_for >= stage.setup.length {
        return;
    }
    let is_cut_off = count > 2 && stage.has("partition");
    let mut add = |at: Span, lasts: Span, effect| {
        stage.plan.add(at, lasts, effect).every(period);
    };
    let blink = Span::millis(5).min(cut_for);
    add(crash_at - slow_for, slow_for + blink, delay);
    add(
        crash_at,
        blink,
        FaultEffect::on("power_loss", majority.clone()),
    );
    if is_cut_off {
        add(crash_at, cut_for, FaultEffect::partition(majority, Others));
    }
}
