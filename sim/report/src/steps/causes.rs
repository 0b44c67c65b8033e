//! The steps that a violation depends on.
//!
//! In a cluster nearly every step happens before the violation, in Lamport's sense. So those are only the candidates, and each
//! `Reason` to show one gets a share of the lines. The *form* of a step is what it does, without numbers, nodes and values. A step
//! of a form that has been shown tells little, so of each form the first counts most.

use std::fmt::Write as _;

use netsplit::sorted::SharedSort;
use netsplit::{SortedMap, SortedSet, Violation};
use netsplit_testbed::world::RECOVERS;

use super::accusation::Accusation;
use super::evidence::{Accused, words};
use super::{LineKind, Step, Steps};
use crate::counted;

/// Steps that are shown, unless all are asked for. With their heading they fill 40 lines.
pub const SHOWN: usize = 39;

/// Longest chain of causes that is followed from the last step of a server.
const CHAIN: usize = 8;

/// The most losses of files that are shown.
const LOSSES: usize = 4;

/// Reason to show a step, the strongest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Reason {
    /// It tells what a power loss has taken, or has written that.
    Lost,
    /// It lies between the request and the response of an accused operation, or leads to the last step of an accused server.
    OnPath,
    /// A fault, a restart or a change of role.
    Upheaval,
    /// A server does for the first time what one does on the path. It can lie before the last good state.
    Origin,
    /// It names a key or a value of the evidence.
    Named,
    /// It has an event, and comes after the first step of the path.
    Meanwhile,
    /// It has an earlier event.
    Noted,
    /// It is the first of its form.
    Novel,
    /// It repeats a step that has one of the first five reasons.
    Repeated,
    Routine,
}

impl Reason {
    /// Lines that it gets before any other reason gets more than its own.
    fn share(self) -> usize {
        match self {
            Reason::Lost => 2 * LOSSES,
            Reason::OnPath => 13,
            Reason::Upheaval => 9,
            Reason::Origin | Reason::Named => 6,
            Reason::Meanwhile => 3,
            Reason::Noted => 2,
            Reason::Novel | Reason::Repeated | Reason::Routine => 0,
        }
    }
}

/// The steps that explain a violation.
pub struct Causes {
    /// Indexes of those that are shown, in order.
    pub shown: Vec<usize>,
    /// Number of the others on which it may depend.
    left_out: usize,
    /// Index of the first step after the last good state.
    first: usize,
}

/// The candidates from `first` on with their reasons, in order, and the origins before them.
fn reasons(
    violation: &Violation,
    steps: &Steps,
    [losses, path, past]: [&[usize]; 3],
    first: usize,
) -> Vec<(Reason, usize)> {
    // The key, and the values that the accused operations have written or read.
    let is_item = |word: &&str| word.starts_with(['k', 'v']) && word[1..].parse::<u64>().is_ok();
    let ids = violation.evidence.operation_ids();
    let accused = ids.filter_map(|id| steps.operations.get(&id.0.into()));
    let texts = accused.flat_map(|operation| {
        [
            Some(&operation.request),
            operation.ended.as_ref().map(|end| &end.1),
        ]
    });
    let items = texts.flatten().flat_map(|text| words(text)).filter(is_item);
    let named = Vec::from_iter(items.chain(violation.evidence.key.as_deref()));
    let of_servers = path
        .iter()
        .map(|it| &steps.all[*it])
        .filter(|it| !it.is_at_client());
    let mut unseen = SortedSet::from_iter(of_servers.map(outline));
    let (mut seen, mut reasons) = (SortedSet::new(), Vec::new());
    for &index in past {
        let step = &steps.all[index];
        let is_origin = !unseen.is_empty() && unseen.remove(&outline(step));
        if index < first && !losses.contains(&index) {
            reasons.extend(is_origin.then_some((Reason::Origin, index)));
            continue;
        }
        let names =
            || (step.lines.iter().flat_map(|it| words(&it.text))).filter(|it| named.contains(it));
        let has_event = step.has(LineKind::Note) || step.has(LineKind::Log);
        let reason = match () {
            () if losses.contains(&index) => Reason::Lost,
            () if path.binary_search(&index).is_ok() => Reason::OnPath,
            () if step.has(LineKind::Upheaval) && (step.number > 0 || step.node.is_empty()) => {
                Reason::Upheaval
            }
            () if steps.is_of_programs && step.is_idle() => Reason::Routine,
            () if is_origin => Reason::Origin,
            () if names().next().is_some() => Reason::Named,
            () if has_event && path.first().is_some_and(|it| *it < index) => Reason::Meanwhile,
            () if has_event => Reason::Noted,
            () => Reason::Novel,
        };
        // Each fault counts, and each value, and the ends of each operation.
        let is_own = step.node.is_empty()
            || reason == Reason::Lost
            || reason == Reason::OnPath && steps.is_end_of_operation(index);
        let values = String::from_iter(names().filter(|it| it.starts_with('v')));
        let is_new = seen.insert((reason, form(step), values)) || is_own;
        reasons.push(
            match (
                is_new && (step.number > 0 || is_own),
                reason <= Reason::Named,
            ) {
                (true, _) => (reason, index),
                (false, true) => (Reason::Repeated, index),
                (false, false) => (Reason::Routine, index),
            },
        );
    }
    reasons
}

impl Causes {
    /// At most [`SHOWN`] causes. With `is_complete` there are more if they are not routine.
    pub fn of(violation: &Violation, steps: &Steps, is_complete: bool) -> Causes {
        let accused = Accused::of(violation, steps);
        let path = path(&accused, steps);
        // A success of a client says nothing about replicas that differ, or about an invariant.
        let first = match path
            .first()
            .filter(|_| violation.broken != RECOVERS && !accused.operations.is_empty())
        {
            Some(before) => last_good_state(*before, &accused, steps),
            None => 0,
        };
        let losses = Accusation::losses_of(violation, steps)
            .into_iter()
            .take(LOSSES);
        let losses =
            Vec::from_iter(losses.flat_map(|it| steps.all[it].undoes.into_iter().chain([it])));
        let past = past(&[&path[..], &losses].concat(), &accused, steps);
        let mut ranked = reasons(violation, steps, [&losses, &path, &past], first);
        let mut counts: SortedMap<String, usize> = SortedMap::new();
        past.iter()
            .for_each(|it| *counts.entry(form(&steps.all[*it])).or_default() += 1);
        // Steps with effects come before those without. Then rare events and forms come first, and of the others the late ones.
        ranked.shared_sort_by_key(|(reason, index)| {
            let step = &steps.all[*index];
            let is_rated = matches!(reason, Reason::Noted | Reason::Novel);
            let often = if is_rated { counts[&form(step)] } else { 0 };
            let is_idle = step.lines.iter().all(|it| it.kind == LineKind::Input);
            let place = if matches!(reason, Reason::Origin | Reason::Named) {
                *index
            } else {
                !index
            };
            (*reason, is_idle, often, place)
        });
        let groups = ranked.chunk_by(|one, next| one.0 == next.0);
        let mut places = Vec::from_iter(groups.flat_map(|group| group.iter().enumerate()));
        places.shared_sort_by_key(|(place, (reason, _))| *place >= reason.share());
        let telling = ranked.iter().filter(|it| it.0 < Reason::Routine).count();
        let count = if is_complete {
            telling.max(SHOWN)
        } else {
            SHOWN
        };
        let mut shown = Vec::from_iter(places.iter().take(count).map(|(_, it)| it.1));
        shown.shared_sort();
        Causes {
            left_out: ranked.len() - shown.len(),
            shown,
            first,
        }
    }

    /// A heading, and a line for each step.
    pub fn text(&self, violation: &Violation, steps: &Steps) -> String {
        let since = match self.first {
            0 => "the start".to_owned(),
            first => format!("the last good state at {}", steps.all[first - 1].at),
        };
        let others = match self.left_out {
            0 => String::new(),
            count => format!("; {count} others are left out"),
        };
        let (count, broken) = (counted(self.shown.len(), "step"), violation.broken);
        let mut text = format!("{count} that `{broken}` depends on, since {since}{others}:\n");
        for index in &self.shown {
            let is_undone = self
                .shown
                .iter()
                .any(|it| steps.all[*it].undoes == Some(*index));
            let origin = match () {
                () if is_undone => "  (a power loss undoes this)",
                () if *index < self.first && !steps.all[*index].has(LineKind::Loss) => {
                    "  (earlier: the first of its kind)"
                }
                () => "",
            };
            let _ = writeln!(text, "{}{origin}", steps.all[*index].line());
        }
        text
    }
}

/// The first words of a line, without its numbers, nodes and values.
fn gist(text: &str) -> String {
    let is_word = |it: &&str| !it.contains(|c: char| c.is_ascii_digit());
    Vec::from_iter(words(text).filter(is_word).take(3)).join(" ")
}

/// The class of a step's node, its input, and whether it writes.
fn outline(step: &Step) -> (Option<char>, String, bool) {
    let input = (step.message.clone()).or_else(|| step.lines.first().map(|it| gist(&it.text)));
    (
        step.class,
        input.unwrap_or_default(),
        step.has(LineKind::Disk),
    )
}

fn form(step: &Step) -> String {
    let mut lines = Vec::from_iter(step.lines.iter().map(|it| gist(&it.text)));
    lines.dedup();
    lines.join("|")
}

/// Indexes of the steps between the request and the response of each accused operation, and of those that have led to the last step of
/// each accused server; in order.
fn path(accused: &Accused, steps: &Steps) -> Vec<usize> {
    let mut path = Vec::new();
    for operation in accused.operations.iter().map(|it| &steps.operations[it]) {
        let last = operation
            .ended
            .as_ref()
            .map_or(accused.end - 1, |it| it.0.min(accused.end - 1));
        let client = &steps.all[operation.invoked].node;
        // The client's steps meanwhile are its retries. Each step that one of them has caused is on the path if it leads to a later one.
        let mut is_reached = vec![false; last + 1 - operation.invoked];
        for (place, step) in steps.all[operation.invoked..=last].iter().enumerate() {
            let mut causes = step
                .causes
                .iter()
                .filter_map(|it| it.checked_sub(operation.invoked));
            is_reached[place] =
                step.node == *client || causes.any(|it| is_reached.get(it) == Some(&true));
        }
        let reached = (operation.invoked..=last).filter(|it| is_reached[it - operation.invoked]);
        let is_early = |index: &usize| {
            let step = &steps.all[*index];
            step.node == *client || step.causes.iter().any(|it| steps.all[*it].node == *client)
        };
        path.extend(reached.filter(is_early));
        path.extend(chain(last, steps).take_while(|it| *it >= operation.invoked));
    }
    for last in accused.last_steps.iter().take(2) {
        path.extend(chain(*last, steps).take(CHAIN));
    }
    path.shared_sort();
    path.dedup();
    path
}

/// A step, its latest cause, the cause of that, and so on.
fn chain(last: usize, steps: &Steps) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(last), |it| {
        let earlier = steps.all[*it].causes.iter().filter(|cause| *cause < it);
        earlier.max().copied()
    })
}

/// Index of the step behind the last good state before a step. There an operation has begun that nothing accuses, and that has succeeded without
/// a fault, a restart or a change of role meanwhile. It lies before the latest of these, whose damage can stay hidden for long.
fn last_good_state(before: usize, accused: &Accused, steps: &Steps) -> usize {
    let is_upheaval = |it: &Step| it.has(LineKind::Upheaval);
    let before = steps.all[..before]
        .iter()
        .rposition(is_upheaval)
        .unwrap_or(0)
        .min(before);
    let is_good = |(number, operation): &(&u64, &super::Operation)| {
        let ended = operation
            .ended
            .as_ref()
            .filter(|it| it.0 < before && it.1.starts_with("ok"));
        let is_calm =
            ended.is_some_and(|it| !steps.all[operation.invoked..it.0].iter().any(is_upheaval));
        is_calm && !accused.operations.contains(number)
    };
    let good = steps.operations.iter().rev().find(is_good);
    good.map_or(0, |(_, it)| it.invoked)
}

/// Indexes of the steps that happen before a step of the path, and of the faults among them; in order.
fn past(path: &[usize], accused: &Accused, steps: &Steps) -> Vec<usize> {
    let mut is_past = vec![false; steps.all.len()];
    path.iter().for_each(|it| is_past[*it] = true);
    for index in (0..accused.end).rev() {
        let step = &steps.all[index];
        is_past[index] |= step.has(LineKind::Upheaval);
        for earlier in step.causes.iter().chain(&step.previous) {
            is_past[*earlier] |= is_past[index];
        }
    }
    let is_shown = |it: &usize| is_past[*it] && !steps.all[*it].lines.is_empty();
    (0..accused.end).filter(is_shown).collect()
}
