//! Jepsen's total queue: what goes in comes out, in any order, and nothing else does.
//!
//! The history should empty the queue at its end, or a missing element makes the result unknown.
//! An element may be enqueued several times, and must then come out as often.

use std::collections::BTreeMap;

use crate::util::{counted, done};
use crate::{Findings, Names, Operation, Outcome};

/// An operation on a queue.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Input {
    /// Puts this element in.
    Enqueue(u64),
    /// Takes an element out.
    Dequeue,
    /// Takes all elements out.
    Drain,
}

/// The elements that a dequeue or a drain returned. That of an enqueue is ignored.
pub type Output = Vec<u64>;

/// Options of [`check`]. The default is Jepsen's rule.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// Whether a dequeue of unknown outcome may have taken an element. Jepsen expects the queue to deliver such an element again.
    pub at_most_once: bool,
}

/// What happened to one element.
#[derive(Default)]
struct Element {
    attempts: usize,
    acknowledged: usize,
    dequeued: usize,
    /// Index of the last acknowledged enqueue.
    enqueue: usize,
    /// Index of the last operation that returned it.
    dequeue: usize,
}

impl Element {
    fn lost(&self) -> usize {
        self.acknowledged.saturating_sub(self.dequeued)
    }

    /// How often it came out for an enqueue.
    fn delivered(&self) -> usize {
        self.dequeued.min(self.attempts)
    }
}

/// Why so many elements that never came out need not be lost.
fn why_undecided(lost: usize, unknown_drains: usize) -> String {
    let lost = counted(lost, "element");
    match unknown_drains {
        0 => format!(
            "the {lost} that never came out may still be in the queue: end the history with a drain"
        ),
        _ => format!("a drain of unknown outcome may have taken the {lost} that never came out"),
    }
}

/// Finds `lost` and `unexpected`. Duplicates are only counted.
pub fn check(
    history: &[Operation<Input, Output>],
    options: &Options,
    names: &dyn Names,
) -> Findings {
    let mut findings = Findings::default();
    let elements = elements(history);
    let sum = |count: fn(&Element) -> usize| elements.values().map(count).sum::<usize>();
    let unknown = |input| {
        let is_unknown =
            |it: &&Operation<_, _>| it.input == input && it.outcome == Outcome::Unknown;
        history.iter().filter(is_unknown).count()
    };
    let (lost, dequeues) = (sum(Element::lost), unknown(Input::Dequeue));
    // Only an operation that has left the queue empty shows that an element is not in it.
    let empties = |(_, it, out): &(usize, &Operation<_, _>, &Output)| {
        it.input == Input::Drain || it.input == Input::Dequeue && out.is_empty()
    };
    let drain = done(history).filter(empties).max_by_key(|it| it.1.invoked);
    let is_due =
        |it: &Element| drain.is_some_and(|last| last.1.invoked > history[it.enqueue].returned);
    let missing = elements.values().filter(|it| is_due(it)).map(Element::lost);
    let excused = if options.at_most_once { dequeues } else { 0 };
    let convicts = missing.sum::<usize>() > excused && unknown(Input::Drain) == 0;
    if lost > excused && !convicts {
        findings.unknown = Some(why_undecided(lost, unknown(Input::Drain)));
    }
    for (&value, element) in &elements {
        if convicts && element.lost() > 0 && is_due(element) {
            findings.report_loss("lost", element.enqueue, || {
                let text = format!(
                    "expected {} to come out {}, since {} enqueued it, but it came out {}",
                    names.value(value),
                    counted(element.acknowledged, "time"),
                    names.operation(element.enqueue),
                    counted(element.dequeued, "time")
                );
                let operations = [element.enqueue].into_iter().chain(drain.map(|it| it.0));
                (text, operations.collect())
            });
        }
        if element.attempts == 0 {
            findings.report("unexpected", || {
                let text = format!(
                    "expected only elements that were enqueued, but {} returned {}, which nobody tried to enqueue",
                    names.operation(element.dequeue),
                    names.value(value)
                );
                (text, vec![element.dequeue])
            });
        }
    }
    let unexpected = sum(|it| if it.attempts == 0 { it.dequeued } else { 0 });
    let surplus = sum(|it| it.dequeued - it.delivered());
    findings.count("attempt-count", sum(|it| it.attempts));
    findings.count("acknowledged-count", sum(|it| it.acknowledged));
    findings.count("ok-count", sum(Element::delivered));
    findings.count("unexpected-count", unexpected);
    findings.count("duplicated-count", surplus - unexpected);
    findings.count("lost-count", lost);
    let recovered = sum(|it| it.delivered().saturating_sub(it.acknowledged));
    findings.count("recovered-count", recovered);
    let repeats = "repeated deliveries of an element, which a queue may make";
    findings.allow(repeats, surplus - unexpected);
    if lost <= excused {
        let what = "elements that never came out, which dequeues of unknown outcome may have taken";
        findings.allow(what, lost);
    }
    findings.judged = sum(|it| it.dequeued) as u64;
    findings.or_unknown("no element came out of the queue")
}

fn elements(history: &[Operation<Input, Output>]) -> BTreeMap<u64, Element> {
    let mut elements = BTreeMap::<u64, Element>::new();
    for (index, operation) in history.iter().enumerate() {
        if let Input::Enqueue(value) = operation.input {
            let element = elements.entry(value).or_default();
            element.attempts += 1;
            if operation.output().is_some() {
                element.acknowledged += 1;
                element.enqueue = index;
            }
            continue;
        }
        for &value in operation.output().into_iter().flatten() {
            let element = elements.entry(value).or_default();
            element.dequeued += 1;
            element.dequeue = index;
        }
    }
    elements
}
