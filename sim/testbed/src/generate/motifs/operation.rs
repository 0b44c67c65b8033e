//! An operator acts while a server is away, or a fault strikes while the operation is under way. The operation is a command that the
//! file defines and has no step for, or a signal, an upgrade or the like.

use netsplit::Span;

use super::{AWAY, Motif, Stage};
use crate::faults::{Facility, FaultKind, kinds};
use crate::generate::plan::PlannedStep;
use crate::name::Name;

pub(super) const MOTIF: Motif = Motif {
    name: "operation under a fault",
    weight: |stage| 5 * usize::from(is_possible(stage)),
    play,
};

/// The commands that are left. One may remove a member, so each is given once.
fn commands<'a>(stage: &Stage<'a>) -> Vec<&'a Name> {
    let all = stage.mode.actions.iter().map(|action| &action.name);
    let is_given = |name: &Name| stage.plan.steps.iter().any(|step| step.command == *name);
    let is_left = |name: &Name| !stage.setup.fault_keys.contains(name) && !is_given(name);
    Vec::from_iter(all.filter(|name| stage.mode.hosts_programs && is_left(name)))
}

fn operations(stage: &Stage) -> Vec<&'static FaultKind> {
    kinds()
        .filter(|it| it.needs == Facility::Operator && stage.has(it.key))
        .collect()
}

/// Whether an operator has something left to do.
pub(super) fn is_possible(stage: &Stage) -> bool {
    !commands(stage).is_empty() || !operations(stage).is_empty()
}

/// Adds one operation, if there is any.
pub(super) fn perform(stage: &mut Stage, at: Span) {
    let (commands, operations) = (commands(stage), operations(stage));
    if at >= stage.setup.length {
        return;
    }
    if !commands.is_empty() && (operations.is_empty() || stage.rng.often(50)) {
        let (command, target) = (stage.rng.one(&commands).clone(), stage.target());
        stage.plan.steps.push(PlannedStep {
            at,
            command,
            target: target.to_string(),
        });
    } else if !operations.is_empty() {
        let kind = stage.rng.one(&operations);
        stage.sample(kind, at);
    }
}

fn play(stage: &mut Stage) {
    for from in stage.rounds(5) {
        let at = from + stage.beats(50, 100);
        perform(stage, at);
        if stage.has_any(AWAY) {
            let (kind, target, before, lasts) = (
                stage.kind(AWAY),
                stage.target(),
                stage.beats(0, 150),
                stage.beats(100, 250),
            );
            stage.hit(kind, &target, from + before, lasts);
        }
    }
}
