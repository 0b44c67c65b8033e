//! What the evidence of a violation names: operations as `#17`, and nodes.

use netsplit::{Span, Violation};
use netsplit_testbed::world::RECOVERS;

pub(super) use netsplit_testbed::run::first_case;

use super::{Steps, operations_in};

/// Times are traced in whole microseconds.
const TICK: Span = Span::micros(1);

/// The words of a text, such as `k7` or `n1`.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric())
        .filter(|it| !it.is_empty())
}

/// The operations and servers that a violation is about.
pub(super) struct Accused {
    /// Numbers of operations, as the evidence names them.
    pub(super) operations: Vec<u64>,
    /// Index of the last step of each server that the evidence names, or that has answered one of the operations; the most suspect first.
    pub(super) last_steps: Vec<usize>,
    /// Whether the evidence names a server.
    pub(super) is_named: bool,
    /// Number of the steps up to the violation.
    pub(super) end: usize,
}

impl Accused {
    pub(super) fn of(violation: &Violation, steps: &Steps) -> Accused {
        let evidence = first_case(&violation.evidence);
        let end = steps.count_until(violation.at + TICK);
        // Real servers that do not recover leave any requests open, and clients complain of any server. One that is at fault has a line.
        let is_stuck = steps.is_of_programs && violation.broken == RECOVERS;
        let heads =
            Vec::from_iter(evidence.lines().filter_map(|it| words(it).next()).take(2)).join(" ");
        let evidence = if is_stuck { &heads } else { evidence };
        let mut operations = operations_in(evidence);
        operations.retain(|it| steps.operations.get(it).is_some_and(|it| it.invoked < end));
        let is_server = |node: &str| !node.is_empty() && !node.starts_with('c');
        let ended = operations
            .iter()
            .filter_map(|it| steps.operations[it].ended.as_ref());
        let mut answers = Vec::from_iter(ended.flat_map(|it| &steps.all[it.0].causes).copied());
        answers.sort_unstable_by(|a, b| b.cmp(a));
        let last_of = |node: &str| {
            steps.all[..end]
                .iter()
                .rposition(|it| it.node == node && !it.lines.is_empty())
        };
        let is_name = |word: &&str| {
            is_server(word) && word.len() <= 4 && word.ends_with(|c: char| c.is_ascii_digit())
        };
        // The further lines of real servers are logs and details, which may name any server.
        let head = evidence.lines().next().filter(|_| steps.is_of_programs);
        let mut named = Vec::from_iter(
            words(head.unwrap_or(evidence))
                .filter(is_name)
                .filter_map(last_of),
        );
        // An invariant is checked behind the step that breaks it. A bound passes between steps, and the last of them means nothing.
        named.sort_by_key(|it| {
            let step = &steps.all[*it];
            step.number != steps.all[end - 1].number || violation.at.since(step.at) >= TICK
        });
        let any = steps.all[..end]
            .iter()
            .rposition(|it| is_server(&it.node) && !it.lines.is_empty());
        let (mut last_steps, is_named) = (Vec::<usize>::new(), !named.is_empty());
        for step in answers.into_iter().chain(named) {
            let node = &steps.all[step].node;
            if is_server(node) && last_steps.iter().all(|it| steps.all[*it].node != *node) {
                last_steps.push(step);
            }
        }
        last_steps.extend(any.filter(|_| last_steps.is_empty()));
        Accused {
            operations,
            last_steps,
            is_named,
            end,
        }
    }
}

#[cfg(test)]
mod tests {
    use netsplit::Time;

    use super::super::{Line, LineKind, Step};
    use super::*;

    #[test]
    fn last_step_is_accused_only_if_the_violation_follows_at_once() {
        let step = |number: u64, node: &str| Step {
            number,
            at: Time::ZERO + Span::secs(number),
            node: node.to_owned(),
            lines: vec![Line {
                kind: LineKind::Input,
                text: "fires Tick".to_owned(),
                source: None,
            }],
            ..Step::default()
        };
        let steps = Steps {
            all: vec![step(1, "n2"), step(2, "n4")],
            ..Steps::default()
        };
        for (later, accused) in [(Span::nanos(700), "n4"), (Span::millis(90), "n2")] {
            let violation = Violation {
                broken: "dead_detected",
                at: Time::ZERO + Span::secs(2) + later,
                evidence: "the view of n2 is [n2 n4]".to_owned(),
            };
            let first = Accused::of(&violation, &steps).last_steps[0];
            assert_eq!(steps.all[first].node, accused);
        }
    }
}
