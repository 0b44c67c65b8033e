//! The steps of the operations and servers that a violation is about.

use netsplit::sorted::SharedSort;
use netsplit::{Span, Violation, ViolationKind};
use netsplit_testbed::world::RECOVERS;

use super::{Step, Steps};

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
    /// Whether nothing points at a server, though the violation is about the state of some. Any one then stands for them.
    pub(super) is_arbitrary: bool,
    /// Number of the steps up to the violation.
    pub(super) end: usize,
}

impl Accused {
    pub(super) fn of(violation: &Violation, steps: &Steps) -> Accused {
        let evidence = &violation.evidence;
        let end = steps.count_until(violation.at + TICK);
        // Real servers that do not recover leave any requests open.
        let is_stuck = steps.is_of_programs && violation.broken == RECOVERS;
        let cited = evidence.operation_ids().filter(|_| !is_stuck);
        let mut operations = Vec::from_iter(cited.map(|id| u64::from(id.0)));
        operations.retain(|it| steps.operations.get(it).is_some_and(|it| it.invoked < end));
        let is_server = |step: &Step| !step.node.is_empty() && !step.is_at_client();
        let ended = operations
            .iter()
            .filter_map(|it| steps.operations[it].ended.as_ref());
        let mut answers = Vec::from_iter(ended.flat_map(|it| &steps.all[it.0].causes).copied());
        answers.shared_sort_by(|a, b| b.cmp(a));
        let last_of = |node: &str| {
            steps.all[..end]
                .iter()
                .rposition(|it| it.node == node && !it.lines.is_empty())
        };
        let servers = evidence.nodes.iter().filter(|node| !node.is_client());
        let mut named = Vec::from_iter(servers.filter_map(|node| last_of(&node.to_string())));
        // An invariant is checked behind the step that breaks it. A bound passes between steps, and the last of them means nothing.
        named.shared_sort_by_key(|it| {
            let step = &steps.all[*it];
            step.number != steps.all[end - 1].number || violation.at.since(step.at) >= TICK
        });
        let any = steps.all[..end]
            .iter()
            .rposition(|it| is_server(it) && !it.lines.is_empty());
        let (mut last_steps, is_named) = (Vec::<usize>::new(), !named.is_empty());
        for step in answers.into_iter().chain(named) {
            let node = &steps.all[step].node;
            if is_server(&steps.all[step])
                && last_steps.iter().all(|it| steps.all[*it].node != *node)
            {
                last_steps.push(step);
            }
        }
        let is_arbitrary = last_steps.is_empty() && evidence.kind == ViolationKind::ReplicasDiffer;
        last_steps.extend(any.filter(|_| last_steps.is_empty()));
        Accused {
            operations,
            last_steps,
            is_named,
            is_arbitrary,
            end,
        }
    }
}

#[cfg(test)]
mod tests {
    use netsplit::Time;

    use super::super::{Line, LineKind};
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
            let nodes = [2, 4].map(netsplit::NodeId::server);
            let evidence = netsplit::counterexample!(WrongMembers, [nodes], "n2 holds n4 alive");
            let violation = Violation::new(
                "dead_detected",
                Time::ZERO + Span::secs(2) + later,
                evidence,
            );
            let first = Accused::of(&violation, &steps).last_steps[0];
            assert_eq!(steps.all[first].node, accused);
        }
    }
}
