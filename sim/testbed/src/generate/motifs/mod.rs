//! Motifs: faults that are coupled in their targets and times, in ways that have broken real systems.
//!
//! A scenario has one to three, one after another. Each plays its round again and again, and leaves the system time to go on between
//! them, so that there is something to lose.
//!
//! To add one, write a file with a `MOTIF` and list it in [`ALL`].

mod aimed;
mod blackout;
mod damaged_heir;
mod handover;
mod late_links;
mod lost_backlog;
mod one_way;
mod operation;
mod second_loss;
mod short_reigns;
mod silent_restart;
mod split_election;
mod two_faults;

use netsplit::{Span, SpanRange};

use super::stage::{AWAY, Stage};

const ALL: &[Motif] = &[
    short_reigns::MOTIF,
    split_election::MOTIF,
    blackout::MOTIF,
    second_loss::MOTIF,
    handover::MOTIF,
    two_faults::MOTIF,
    one_way::MOTIF,
    late_links::MOTIF,
    aimed::MOTIF,
    operation::MOTIF,
    lost_backlog::MOTIF,
    silent_restart::MOTIF,
    damaged_heir::MOTIF,
];

/// Faults after which a server starts anew.
const RESTARTS: &[&str] = &["crash", "stop", "power_loss"];

/// A motif gets at least so many beats.
const LEAST_BEATS: u64 = 6;

struct Motif {
    name: &'static str,
    /// How often it is chosen; 0 if the system cannot have it.
    weight: fn(&Stage) -> usize,
    play: fn(&mut Stage),
}

/// Adds the faults, steps and loads of some motifs. The first begins at `from`.
pub(super) fn add(stage: &mut Stage, from: Span) {
    let (end, first) = (stage.setup.length, stage.plan.faults.len());
    let room = ((end - from).as_nanos() / (stage.beat * LEAST_BEATS).as_nanos()).clamp(1, 3);
    let count = u64::from(stage.rng.between(1, room as u32));
    stage.window = from..from;
    for left in (1..=count).rev() {
        // A motif may have taken more than its share.
        let start = stage.window.end;
        let rest = end - start.min(end);
        stage.window = start..start + rest / left;
        let unused = ALL
            .iter()
            .filter(|motif| !stage.plan.motifs.contains(&motif.name));
        let weights = Vec::from_iter(unused.map(|motif| (motif, (motif.weight)(stage))));
        let has_room = rest >= stage.beat || stage.plan.motifs.is_empty();
        let Some(motif) = stage.rng.weighted(&weights).filter(|_| has_room) else {
            break;
        };
        (motif.play)(stage);
        stage.plan.motifs.push(motif.name);
    }
    // A fault ends with the fault phase at the latest, and is left out if it would begin later.
    for mut fault in stage.plan.faults.split_off(first) {
        if fault.at.min < end {
            let fit = |lasts: Span| lasts.max(Span::millis(1)).min(end - fault.at.min);
            fault.lasts = fault
                .lasts
                .map(|lasts| SpanRange::new(fit(lasts.min), fit(lasts.max)));
            stage.plan.faults.push(fault);
        }
    }
}
