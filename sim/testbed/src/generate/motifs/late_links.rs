//! Delays on single links that overlap, and a pause. A server wakes when the others have gone on without it, and then gets requests
//! and answers from before, which can pass for new ones.

use super::{Motif, Stage};

pub(super) const MOTIF: Motif = Motif {
    name: "late links and a pause",
    weight: |stage| {
        2 * usize::from(stage.setup.servers.len() > 2 && stage.has("clog") && stage.has("pause"))
    },
    play,
};

fn play(stage: &mut Stage) {
    let clog = |from: &str, to: &str| format!("clog = {{ from = \"{from}\", to = \"{to}\" }}");
    for at in stage.rounds(5) {
        let [sleeper, first, _] = &stage.three()[..] else {
            return;
        };
        let (lead, sleep) = (stage.beats(20, 60), stage.beats(150, 250));
        let [behind, late] = [stage.beats(0, 20), stage.beats(5, 30)];
        // The chief has no name before the run. So half of the rounds hold all of its links at once.
        match stage.mode.chief().filter(|_| stage.rng.often(50)) {
            Some(chief) => {
                stage.write(at, lead + sleep + late, &clog("others", chief));
                stage.add(("pause", chief), at + behind, lead + sleep - behind, "");
            }
            None => {
                stage.write(at, lead, &clog(sleeper, first));
                stage.write(
                    at + behind,
                    lead + sleep + late - behind,
                    &clog(first, sleeper),
                );
                for other in stage
                    .setup
                    .servers
                    .iter()
                    .map(ToString::to_string)
                    .filter(|it| it != sleeper && it != first)
                {
                    stage.write(at + lead, sleep + late * 3, &clog(&other, sleeper));
                }
                stage.add(("pause", sleeper), at + lead, sleep, "");
            }
        }
    }
}
