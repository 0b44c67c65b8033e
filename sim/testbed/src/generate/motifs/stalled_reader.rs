//! A server reads nothing for a while, and the others take a burst of writes. Their buffers fill, their queues overflow, and their writes
//! to it end halfway. A short stall breaks no connection, so no new one repairs what is lost.

use netsplit::Span;

use super::{Motif, Stage};
use crate::faults::target::Target::{self, Others};
use crate::generate::episodes::BURST;
use crate::generate::plan::FaultEffect;

pub(super) const MOTIF: Motif = Motif {
    name: "stalled reader",
    weight: |stage| {
        stage.if_streams_fill(4)
            * usize::from(stage.setup.servers.len() > 1 && stage.has_any(STALLS))
    },
    play,
};

const STALLS: &[&str; 6] = &[
    "stall_streams",
    "stall_streams",
    "clog",
    "clog",
    "pause",
    "stall_disk",
];

fn play(stage: &mut Stage) {
    let (kind, reader, at) = (stage.kind(STALLS), stage.server(), stage.now());
    let burst = stage.rng.span(Span::millis(100), Span::millis(700));
    let lasts = match stage.rng.often(50) {
        true => burst,
        false => stage.length_of_fault().max(burst),
    };
    let towards_it = FaultEffect::link(kind, Others, &reader);
    match kind {
        "stall_streams" => {
            let of_its_streams = FaultEffect::link(kind, &reader, Others).with("direction", "from");
            stage
                .plan
                .add(at, lasts, towards_it.with("direction", "to"));
            stage.plan.add(at, lasts, of_its_streams)
        }
        "clog" => stage.plan.add(at, lasts, towards_it),
        _ => stage.hit(kind, &reader, at, lasts),
    };
    stage.write(burst, BURST);
    if stage.has("drop_queue") && stage.rng.often(50) {
        let queue = stage.rng.one(&stage.mode.queues);
        let loss = FaultEffect::of("drop_queue").with("on", Target::All);
        stage
            .plan
            .add_instant(at + burst - Span::millis(1), loss.with("queue", queue));
    }
    stage.rest(lasts - burst);
    // A later write may show the reader that it has missed some.
    if stage.rng.often(50) {
        stage.work_on();
    }
}
