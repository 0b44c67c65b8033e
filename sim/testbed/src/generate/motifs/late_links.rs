//! Delays on single links that overlap, and a pause. A server wakes when the others have gone on without it, and then gets requests
//! and answers from before, which can pass for new ones.
//!
//! One peer first hears nothing from the sleeper, for less than a failover. So it repeats its requests, and keeps its term. Its repeated
//! requests and its late answers are held back. They arrive when the sleeper is awake again, ahead of the news from the other peers.

use super::{Motif, Stage};
use crate::faults::target::Target;
use crate::generate::plan::FaultEffect;

pub(super) const MOTIF: Motif = Motif {
    name: "late links and a pause",
    weight: |stage| {
        2 * usize::from(stage.setup.servers.len() > 2 && stage.has("clog") && stage.has("pause"))
    },
    play,
};

fn play(stage: &mut Stage) {
    let clog = |from: &Target, to: &Target| FaultEffect::link("clog", from, to);
    let (chief, servers) = (stage.chief(), stage.servers());
    for at in stage.rounds(5) {
        let [named, peer, _] = &stage.three()[..] else {
            return;
        };
        // All faults of a round begin before a failover can end, so the role names one server in all of them.
        let sleeper = chief.as_ref().unwrap_or(named);
        let (lead, sleep) = (stage.beats(30, 80), stage.beats(200, 300));
        let [behind, late] = [stage.beats(5, 20), stage.beats(5, 20)];
        stage.plan.add(at, lead, clog(sleeper, peer));
        let held = lead + sleep + late - behind;
        stage.plan.add(at + behind, held, clog(peer, sleeper));
        let is_other = |server: &&Target| ![sleeper, peer].contains(server);
        for other in servers.iter().filter(is_other) {
            let held = sleep + late * 2;
            stage.plan.add(at + lead, held, clog(other, sleeper));
        }
        stage.hit("pause", sleeper, at + lead, sleep);
    }
}
