//! An operator acts while a server is away, or a fault strikes while the operation is under way. The operation is a command that the
//! file defines and has no step for, or a signal, an upgrade or the like.

use std::fmt::Write as _;

use netsplit_format::source::quoted;

use super::{AWAY, Motif, Stage};
use crate::faults::{Facility, FaultKind, Sampler, Timing, kinds};
use crate::generate::fault_kinds;
use crate::name::Name;

pub(super) const MOTIF: Motif = Motif {
    name: "operation under a fault",
    weight: |stage| 5 * usize::from(!commands(stage).is_empty() || !operations(stage).is_empty()),
    play,
};

fn commands<'a>(stage: &Stage<'a>) -> Vec<&'a Name> {
    let all = stage.mode.actions.iter().map(|it| &it.name);
    all.filter(|it| stage.mode.hosts_programs && !stage.setup.fault_keys.contains(it))
        .collect()
}

fn operations(stage: &Stage) -> Vec<&'static FaultKind> {
    kinds()
        .filter(|it| it.needs == Facility::Operator && stage.has(it.key))
        .collect()
}

fn play(stage: &mut Stage) {
    // A command may remove a member, so each is given once.
    let (mut commands, operations) = (
        stage.rng.some(commands(stage), usize::MAX),
        operations(stage),
    );
    for from in stage.rounds(5) {
        let (at, target) = (from + stage.beats(50, 100), stage.target());
        if at >= stage.setup.length {
            return;
        }
        match commands.pop_if(|_| operations.is_empty() || stage.rng.often(50)) {
            Some(command) => drop(write!(
                stage.text,
                "\n[[step]]\nat = \"{at}\"\ndo = {}\n",
                quoted(&format!("{command} {target}"))
            )),
            None if operations.is_empty() => {}
            None => operate(stage, at, &operations),
        }
        if stage.has_any(AWAY) {
            let (kind, target, before, lasts) = (
                stage.kind(AWAY),
                stage.target(),
                stage.beats(0, 150),
                stage.beats(100, 250),
            );
            stage.add((kind, &target), from + before, lasts, "");
        }
    }
}

fn operate(stage: &mut Stage, at: netsplit::Span, operations: &[&'static FaultKind]) {
    let (kind, lasts) = (stage.rng.one(operations), stage.beats(5, 50));
    let mut sampler = Sampler {
        rng: stage.rng,
        system: fault_kinds::system(stage.mode, stage.setup),
        after: None,
        companion: None,
    };
    let effect = format!("{} = {}", kind.key, (kind.generate)(&mut sampler));
    if let Some((key, value)) = sampler.companion {
        stage.write(at, lasts, &format!("{key} = {value}"));
    }
    match kind.timing {
        Timing::Instant => stage.strike(at, &effect),
        _ => stage.write(at, lasts, &effect),
    }
}
