//! Two servers cannot reach each other, and both need the vote of a third. The first that wins is cut off at once, and the third
//! restarts. It must still know whom it has elected, or the other wins the same election.

use super::{Motif, Stage, after};

pub(super) const MOTIF: Motif = Motif {
    name: "split election",
    weight: |stage| {
        let has_faults =
            stage.has("partition") && stage.has_any(RESTARTS) && stage.victim.is_none();
        2 * usize::from(stage.mode.chief().is_some() && stage.setup.servers.len() > 2 && has_faults)
    },
    play,
};

const RESTARTS: &[&str] = &["power_loss", "crash"];

fn play(stage: &mut Stage) {
    let (event, winner) = stage.election();
    let when = after(&event, netsplit::Span::ZERO);
    for at in stage.rounds(5) {
        let servers = stage.rng.some(stage.setup.servers.clone(), usize::MAX);
        let names = Vec::from_iter(servers.iter().map(ToString::to_string));
        let (voter, rivals) = (&names[0], names[1..].split_at(names.len() / 2));
        let (restart, blink) = (stage.kind(RESTARTS), stage.beats(1, 3));
        let (split, reign) = (stage.beats(350, 400), stage.beats(150, 200));
        stage.write(
            at,
            split,
            &format!("partition = [{:?}, {:?}]", rivals.0, rivals.1),
        );
        // This begins the election.
        stage.add(
            (restart, stage.mode.chief().unwrap_or_default()),
            at,
            blink,
            "",
        );
        stage.add(("partition", winner), at + blink, reign, &when);
        stage.add((restart, voter), at + blink, blink, &when);
    }
}
