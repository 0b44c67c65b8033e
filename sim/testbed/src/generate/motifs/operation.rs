//! An operator acts while a server is away, or a fault strikes while the operation is under way. The operation is a command that the
//! file defines and has no step for, or a signal, an upgrade or the like.

use netsplit::Span;

use super::{AWAY, Motif, Stage};
use crate::faults::target::Target;
use crate::faults::{Facility, FaultKind, kinds};
use crate::generate::plan::{PlannedFault, PlannedStep};
use crate::name::Name;

pub(super) const MOTIF: Motif = Motif {
    name: "operation under a fault",
    weight: |stage| 5 * usize::from(is_possible(stage)),
    play,
};

/// It joins any other motifs.
pub(super) const DURING_FAULTS: Motif = Motif {
    name: "operations during faults",
    weight: |stage| 50 * usize::from(is_possible(stage)),
    play: during_faults,
};

/// The most operations that join the faults of other motifs.
const MOST_DURING_FAULTS: u32 = 3;

/// The commands that are left, but for those of a cycle. One may remove a member, so each is given once.
pub(in crate::generate) fn commands(stage: &Stage) -> Vec<Name> {
    let all = stage.mode.actions.iter().map(|action| action.name.clone());
    let cycles = || {
        stage
            .mode
            .servers
            .iter()
            .flat_map(|class| &class.operable.cycle)
    };
    let is_given = |name: &Name| stage.plan.steps.iter().any(|step| step.command == *name);
    let is_left = |name: &Name| {
        !stage.setup.fault_keys.contains(name)
            && !is_given(name)
            && !cycles().any(|part| part == name)
    };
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
        let (command, target) = (stage.rng.one(&commands), stage.target());
        stage
            .plan
            .steps
            .push(PlannedStep::new(at, command, &target));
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

/// Puts operations into the faults that the plan has, above all into those of a disk and into two at once.
fn during_faults(stage: &mut Stage) {
    let period = |fault: &PlannedFault| {
        let end = fault.at.min + fault.lasts?.min;
        (fault.after.is_none() && fault.at.max < end).then_some(fault.at.max..end)
    };
    let faults = stage.plan.faults.clone();
    let timed = Vec::from_iter(
        faults
            .iter()
            .filter_map(|fault| Some((fault, period(fault)?))),
    );
    let weights = Vec::from_iter(timed.iter().map(|own @ (fault, during)| {
        let is_of_disk =
            kinds().any(|kind| kind.key == fault.effect.key && kind.needs == Facility::Disk);
        let at_once = timed
            .iter()
            .filter(|(_, other)| other.contains(&during.start));
        (
            own,
            1 + 4 * usize::from(is_of_disk) + 2 * usize::from(at_once.count() > 1),
        )
    }));
    for _ in 0..stage.rng.between(1, MOST_DURING_FAULTS) {
        let Some((fault, during)) = stage.rng.weighted(&weights) else {
            return;
        };
        let (at, before) = (
            during.start + stage.part_of(during.end - during.start, 5, 60),
            stage.plan.faults.len(),
        );
        perform(stage, at);
        // The server whose disk fails is not known if the run draws it, so all of them get the command.
        let is_of_disk =
            kinds().any(|kind| kind.key == fault.effect.key && kind.needs == Facility::Disk);
        let commands = stage.plan.faults[before..]
            .iter_mut()
            .filter(|own| is_of_disk && own.effect.key == "exec");
        for command in commands {
            command.effect = command.effect.clone().with("on", Target::All);
        }
    }
}
