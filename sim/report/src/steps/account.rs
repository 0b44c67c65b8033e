//! What the failure of real servers shows below its operations: their bytes, the lost writes, the accused server, and the steps that matter.

use std::fmt::Write as _;

use netsplit::sorted::SharedSort;
use netsplit::{SortedMap, SortedSet};

use super::accusation::Accusation;
use super::{Line, LineKind, Step, Steps, cut};
use crate::counted;

/// The most that is shown of each kind.
const OPERATIONS_WITH_BYTES: usize = 3;
const BYTES_OF_AN_OPERATION: usize = 4;
const BYTES_WIDTH: usize = 400;
const LOST_OF_A_SERVER: usize = 4;
const LOSSES: usize = 4;
const RENAMES: usize = 2;
const UPHEAVALS: usize = 6;
const LOG_LINES: usize = 6;
const LAST_STEPS: usize = 3;

/// The lines of the account, indented.
pub(super) fn text(accusation: &Accusation, steps: &Steps) -> String {
    let mut text = bytes(accusation, steps) + &lost_writes(accusation, steps);
    text += &match &accusation.server {
        Some((server, why)) => format!("    accused: {server}, {why}\n"),
        None => "    no single server can be accused\n".to_owned(),
    };
    let shown = chosen(accusation, steps);
    if !shown.is_empty() {
        text += "    the steps that matter, without timers and heartbeats:\n";
        text.extend(
            shown
                .iter()
                .map(|it| format!("    {}\n", steps.all[*it].line())),
        );
    }
    text + &log(accusation, steps)
}

fn bytes(accusation: &Accusation, steps: &Steps) -> String {
    let mut numbers = accusation.operations.clone();
    numbers.shared_sort();
    let mut text = String::new();
    for number in &numbers[numbers.len().saturating_sub(OPERATIONS_WITH_BYTES)..] {
        // The first ones may be those of a login.
        let all = &steps.operations[number].bytes;
        for (place, part) in all[all.len().saturating_sub(BYTES_OF_AN_OPERATION)..]
            .iter()
            .enumerate()
        {
            let head = if place == 0 {
                format!("#{number}")
            } else {
                String::new()
            };
            let arrow = if part.is_sent { "->" } else { "<-" };
            let _ = writeln!(
                text,
                "      {head:<5} {arrow} {}: {}",
                part.peer,
                ends(&part.text)
            );
        }
    }
    text
}

/// The beginning and the end of a long text: a body follows its headers.
fn ends(text: &str) -> String {
    let chars = Vec::from_iter(text.chars());
    match chars.len() > BYTES_WIDTH {
        true => {
            String::from_iter(&chars[..BYTES_WIDTH / 4])
                + " ... "
                + &String::from_iter(&chars[chars.len() - BYTES_WIDTH * 3 / 4..])
        }
        false => text.to_owned(),
    }
}

/// For each server that has acknowledged lost writes: how many, when, and the first and the last ones.
fn lost_writes(accusation: &Accusation, steps: &Steps) -> String {
    let mut by_server = SortedMap::<&str, Vec<(usize, u64)>>::new();
    for number in &accusation.lost {
        let operation = &steps.operations[number];
        let server = operation.server.as_deref().unwrap_or("a server");
        by_server
            .entry(server)
            .or_default()
            .extend(operation.ended.as_ref().map(|it| (it.0, *number)));
    }
    let mut text = String::new();
    for (server, writes) in by_server.iter_mut() {
        writes.shared_sort();
        let _ = writeln!(
            text,
            "    {} that {server} acknowledged:",
            counted(writes.len(), "lost write")
        );
        let hidden = LOST_OF_A_SERVER / 2..writes.len().saturating_sub(LOST_OF_A_SERVER / 2);
        for (place, (ended, number)) in writes.iter().enumerate() {
            if !hidden.contains(&place) {
                let (at, request) = (
                    steps.all[*ended].at.to_string(),
                    &steps.operations[number].request,
                );
                let _ = writeln!(text, "      #{number:<4} {at:>11}  {}", cut(request, 100));
            } else if place == hidden.start {
                let _ = writeln!(
                    text,
                    "      and {} more, which the page of --html lists",
                    hidden.len()
                );
            }
        }
    }
    text
}

/// Indexes of the steps in which servers have taken and answered the operations, of losses with what they undo, and of upheavals.
fn chosen(accusation: &Accusation, steps: &Steps) -> SortedSet<usize> {
    let (mut chosen, window) = (SortedSet::new(), accusation.window.clone());
    let server = accusation.server.as_ref().map(|it| it.0.as_str());
    for operation in accusation
        .operations
        .iter()
        .rev()
        .take(OPERATIONS_WITH_BYTES)
        .map(|it| &steps.operations[it])
    {
        let answers = operation
            .ended
            .iter()
            .flat_map(|it| &steps.all[it.0].causes);
        chosen.extend(answers.copied());
    }
    for loss in accusation.losses.iter().take(LOSSES) {
        chosen.extend([*loss].into_iter().chain(steps.all[*loss].undoes));
    }
    // A loss does harm if what it should have replaced is gone already.
    if let Some(&loss) = accusation.losses.first() {
        let earlier = std::iter::successors(Some(loss), |it| steps.all[*it].previous);
        let is_drop =
            |it: &Line| it.text.starts_with("renames ") || it.text.starts_with("removes ");
        chosen.extend(
            earlier
                .filter(|it| steps.all[*it].lines.iter().any(is_drop))
                .take(RENAMES),
        );
    }
    let is_upheaval = |step: &Step| {
        step.has(LineKind::Upheaval)
            && step.number > 0
            && (step.node.is_empty() || Some(&*step.node) == server)
    };
    // The fault under which the first operation ran may have begun before it.
    let earlier = (0..window.start)
        .rfind(|it| steps.all[*it].node.is_empty() && is_upheaval(&steps.all[*it]));
    let upheavals = Vec::from_iter(
        earlier
            .into_iter()
            .chain(window.clone().filter(|it| is_upheaval(&steps.all[*it]))),
    );
    // Without operations, the window is the whole run.
    let early = if accusation.operations.is_empty() {
        0
    } else {
        UPHEAVALS / 2
    };
    chosen.extend(
        upheavals
            .iter()
            .take(early)
            .chain(upheavals.iter().rev().take(UPHEAVALS - early))
            .copied(),
    );
    let is_own = |it: &usize| Some(&*steps.all[*it].node) == server && !steps.all[*it].is_idle();
    if accusation.operations.is_empty() {
        chosen.extend(window.rev().filter(is_own).take(LAST_STEPS));
    }
    chosen
}

/// What the accused server has logged at its first upheaval in the window, and before the violation. A violation without operations has
/// the log in its evidence.
fn log(accusation: &Accusation, steps: &Steps) -> String {
    let Some((server, _)) = accusation
        .server
        .as_ref()
        .filter(|_| !accusation.operations.is_empty())
    else {
        return String::new();
    };
    let own = || {
        steps.all[..accusation.window.end]
            .iter()
            .enumerate()
            .filter(|it| it.1.node == *server)
    };
    let logged = own().flat_map(|(index, step)| {
        let lines = step.lines.iter().filter(|it| it.kind == LineKind::Log);
        lines.map(move |line| (index, step, line))
    });
    let logged = Vec::from_iter(logged);
    let upheavals = own()
        .filter(|(index, step)| accusation.window.contains(index) && step.has(LineKind::Upheaval));
    let cause = upheavals
        .map(|it| it.0)
        .next()
        .unwrap_or(accusation.window.end);
    let end = (logged.partition_point(|it| it.0 < cause) + LOG_LINES / 2).min(logged.len());
    let mut text = String::new();
    for (_, step, line) in &logged[end.saturating_sub(LOG_LINES)..end] {
        let said = line.text.split_once(": ").map_or(&*line.text, |it| it.1);
        let _ = writeln!(
            text,
            "      {:>11}  {}",
            step.at.to_string(),
            cut(said, 200)
        );
    }
    match text.is_empty() {
        true => text,
        false => format!("    the log of {server} at that time:\n{text}"),
    }
}
