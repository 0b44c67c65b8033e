//! Jepsen's set-full, which is also Maelstrom's broadcast and g-set: a set that only grows, and is read many times.
//!
//! An element is *known* from its acknowledgement, or from the end of the first read that has it. It is *lost* if the read that began
//! last lacks it and began after it was known. It is *stable* if that read has it, and *stale* too if an earlier read lacks it although
//! it was known.
//!
//! Only the last read that lacks an element matters. So the reads are visited from the last to the first, with the elements that none has
//! lacked yet. Those are never more than the previous read had, which makes the time linear in the size of the reads.

mod elements;

use netsplit::SortedSet;
use netsplit::sorted::SharedSort;

use crate::util::{Map, counted, done};
use crate::{Figure, Findings, Names, Operation};

/// An operation on a set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Input {
    /// Adds this element.
    Add(u64),
    /// Reads the set.
    Read,
    /// Reads the set when it has had time to converge.
    FinalRead,
}

/// The elements that a read returned. That of an add is ignored.
pub type Output = Vec<u64>;

/// Options of [`check`]. The default is Jepsen's rule.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// Whether a stale element is an anomaly.
    pub linearizable: bool,
    /// Whether every final read must have every element that was acknowledged before it began. No read may then have an element twice,
    /// or one whose adds had all failed or not yet begun.
    pub strict: bool,
    /// Whether the history may go on, so that what the last read lacks can still arrive.
    pub is_prefix: bool,
    /// Whether there must be final reads, which all have the same elements.
    pub replicas_agree: bool,
    /// Whether each element that breaks the rules of a linearizable set is an anomaly of its own, for a caller that joins the findings
    /// of several sets. That caller also decides whether they have judged enough. The other options do not apply then.
    pub lists_each: bool,
}

/// What is known of an element that somebody tried to add. Operations are given by their index.
#[derive(Default)]
struct Element {
    value: u64,
    /// The first add.
    add: usize,
    /// Position at which the first add began that did not fail.
    possible: Option<u64>,
    /// The add that was acknowledged first, after the position of that.
    acknowledged: Option<(u64, usize)>,
    /// The operation whose response made it known, after the position of that.
    known: Option<(u64, usize)>,
    /// The read that began last of those that have it.
    last_present: Option<usize>,
    /// The read that began last of those that lack it.
    last_absent: Option<usize>,
    /// The read in which it was last met.
    met_in: Option<usize>,
    is_duplicated: bool,
    /// Whether a read has it that ended before any add began which did not fail.
    was_impossible: bool,
}

/// A read that was answered: its index, the operation, and its elements.
type Read<'a> = (usize, &'a Operation<Input, Output>, &'a Output);

struct Checker<'a> {
    history: &'a [Operation<Input, Output>],
    options: &'a Options,
    names: &'a dyn Names,
    elements: Vec<Element>,
    /// The place of each value in `elements`.
    places: Map<u64, usize>,
    /// Values that were read and never added, each with the first read that has it.
    unexpected: Map<u64, usize>,
    /// Positions at which elements were first acknowledged, in ascending order.
    acknowledgements: Vec<u64>,
    findings: Findings,
}

/// Finds `lost` and `unexpected`; with the options also `stale`, `incomplete-final-read`, `duplicate-elements`, `impossible-element` and
/// `final-reads-differ`.
pub fn check(
    history: &[Operation<Input, Output>],
    options: &Options,
    names: &dyn Names,
) -> Findings {
    let mut checker = Checker::new(history, options, names);
    let mut reads: Vec<_> = done(history)
        .filter(|it| !matches!(it.1.input, Input::Add(_)))
        .collect();
    reads.sort_by_number(|it| it.1.invoked);
    let mut never_absent: Vec<usize> = (0..checker.elements.len()).collect();
    for &(index, _, values) in reads.iter().rev() {
        checker.visit_read(index, values);
        never_absent.retain(|&place| {
            let element = &mut checker.elements[place];
            let is_present = element.met_in == Some(index);
            element.last_absent = (!is_present).then_some(index);
            is_present
        });
    }
    if options.lists_each {
        return elements::list(&checker, &reads);
    }
    let has_stable = checker.judge_elements();
    checker.report_unexpected();
    let mut findings = checker.findings;
    findings.judged = if has_stable { reads.len() as u64 } else { 0 };
    let finals =
        Vec::from_iter(done(history).filter(|(_, read, _)| read.input == Input::FinalRead));
    if options.strict && finals.is_empty() && !reads.is_empty() {
        let note = "No final read completed, so only the last read had to be complete.";
        findings.notes.push(note.to_owned());
    }
    let lacks_finals = options.replicas_agree && finals.is_empty();
    if options.is_prefix || lacks_finals {
        // The last read may be stale.
        findings.anomalies.retain(|anomaly| anomaly.name != "lost");
    } else if options.replicas_agree && !findings.is_violated() {
        compare_replicas(&finals, names, &mut findings);
    }
    findings.unknown = lacks_finals.then(|| "no final read completed".to_owned());
    match reads.is_empty() {
        true => findings.or_unread(false),
        false => findings.or_unknown("the last read has no element that was added"),
    }
}

/// Finds elements that only some replicas end with, although no client was told that they were added.
fn compare_replicas(finals: &[Read<'_>], names: &dyn Names, findings: &mut Findings) {
    let sets = finals
        .iter()
        .map(|(index, _, elements)| (*index, SortedSet::from_iter(*elements)));
    let sets = Vec::from_iter(sets);
    for (one, other) in sets.iter().zip(sets.iter().cycle().skip(1)) {
        if let Some(element) = one.1.iter().find(|element| !other.1.contains(*element)) {
            findings.report("final-reads-differ", || {
                let (has, lacks) = (names.operation(one.0), names.operation(other.0));
                let element = names.value(**element);
                let text = format!("expected all final reads to agree, but {has} has {element} and {lacks} lacks it");
                (text, vec![one.0, other.0])
            });
        }
    }
}

impl<'a> Checker<'a> {
    fn new(
        history: &'a [Operation<Input, Output>],
        options: &'a Options,
        names: &'a dyn Names,
    ) -> Self {
        let (mut elements, mut places) = (Vec::new(), Map::default());
        for (add, operation) in history.iter().enumerate() {
            let Input::Add(value) = operation.input else {
                continue;
            };
            let place = *places.entry(value).or_insert_with(|| {
                elements.push(Element {
                    value,
                    add,
                    ..Element::default()
                });
                elements.len() - 1
            });
            let element = &mut elements[place];
            if !operation.has_failed() {
                lower(&mut element.possible, operation.invoked);
            }
            if operation.output().is_some() {
                lower(&mut element.acknowledged, (operation.returned, add));
                element.known = element.acknowledged;
            }
        }
        let mut acknowledgements: Vec<u64> = (elements.iter())
            .filter_map(|it| Some(it.acknowledged?.0))
            .collect();
        acknowledgements.sort_unstable();
        Checker {
            history,
            options,
            names,
            elements,
            places,
            unexpected: Map::default(),
            acknowledgements,
            findings: Findings::default(),
        }
    }

    fn visit_read(&mut self, index: usize, values: &[u64]) {
        let (read, names, strict) = (&self.history[index], self.names, self.options.strict);
        let mut due_and_present = 0;
        for &value in values {
            let Some(&place) = self.places.get(&value) else {
                self.unexpected.insert(value, index);
                continue;
            };
            let element = &mut self.elements[place];
            if element.met_in.replace(index) == Some(index) {
                if !std::mem::replace(&mut element.is_duplicated, true) && strict {
                    self.findings.report("duplicate-elements", || {
                        let times = values.iter().filter(|&&it| it == value).count();
                        let (read, value) = (names.operation(index), names.value(value));
                        let text =
                            format!("expected {value} once, but {read} has it {times} times");
                        (text, vec![index])
                    });
                }
                continue;
            }
            let is_impossible = element.possible.is_none_or(|it| it > read.returned);
            element.last_present.get_or_insert(index);
            element.was_impossible |= is_impossible;
            // Jepsen takes even such a read as a sign of the element.
            if !(is_impossible && self.options.lists_each) {
                lower(&mut element.known, (read.returned, index));
            }
            due_and_present += usize::from(element.is_due(read.invoked));
            if strict && is_impossible {
                self.findings.report("impossible-element", || {
                    let text = format!(
                        "expected {} to lack {}, since every add of it failed or began later, but it has it",
                        names.operation(index),
                        names.value(value)
                    );
                    (text, vec![element.add, index])
                });
            }
        }
        if strict && read.input == Input::FinalRead {
            self.judge_final_read(index, due_and_present);
        }
    }

    fn judge_final_read(&mut self, index: usize, present: usize) {
        let (began, names) = (self.history[index].invoked, self.names);
        let due = self.acknowledgements.partition_point(|&it| it < began);
        if present == due {
            return;
        }
        self.findings.report("incomplete-final-read", || {
            let mut text = format!(
                "expected the final read {} to have the {}, but it lacks {}",
                names.operation(index),
                counted(due, "acknowledged element"),
                due - present
            );
            let mut operations = vec![index];
            let mut elements = self.elements.iter();
            if let Some(element) = elements.find(|it| it.is_due(began) && it.met_in != Some(index))
                && let Some((_, add)) = element.acknowledged
            {
                let (value, adder) = (names.value(element.value), names.operation(add));
                text += &format!(" of them, such as {value}, which {adder} added");
                operations.insert(0, add);
            }
            (text, operations)
        });
    }

    /// Returns whether an element is stable.
    fn judge_elements(&mut self) -> bool {
        let (history, names) = (self.history, self.names);
        let (mut stable, mut lost, mut stale) = (0, 0, 0);
        let (mut stable_latencies, mut lost_latencies) = (Vec::new(), Vec::new());
        let began = |read: Option<usize>| read.map(|it| (history[it].invoked, it));
        for element in &self.elements {
            let Some((known_at, known)) = element.known else {
                continue;
            };
            // A read that ended before any sign of the element says nothing about it.
            let added_at = history[element.add].invoked;
            let absent =
                (element.last_absent).filter(|&it| history[it].returned >= added_at.min(known_at));
            let missed = absent.filter(|&it| history[it].invoked > known_at);
            if began(element.last_present) > began(absent) {
                stable += 1;
                let latency = latency(history, known, missed);
                stable_latencies.extend(latency);
                let Some(read) = missed else { continue };
                // Jepsen counts whole milliseconds. The figure follows it unless it would contradict the verdict.
                stale += usize::from(self.options.linearizable || latency != Some(0));
                if self.options.linearizable {
                    let example = || element.missed_by(read, known, "", names);
                    self.findings.report("stale", example);
                }
            } else if let Some(read) = missed {
                lost += 1;
                lost_latencies.extend(latency(history, known, element.last_present));
                let example =
                    || element.missed_by(read, known, ", and no later read has it", names);
                self.findings.report_loss("lost", element.add, example);
            }
        }
        let findings = &mut self.findings;
        findings.count("attempt-count", self.elements.len());
        findings.count("stable-count", stable);
        findings.count("lost-count", lost);
        findings.count("stale-count", stale);
        findings.count("never-read-count", self.elements.len() - stable - lost);
        let duplicated = self.elements.iter().filter(|it| it.is_duplicated);
        let duplicated = duplicated.count();
        findings.count("duplicated-count", duplicated);
        if !self.options.linearizable {
            let what = "elements that a stale read lacked, which this set allows";
            findings.allow(what, stale);
        }
        if !self.options.strict {
            let what = "elements that a read had twice, which this set allows";
            findings.allow(what, duplicated);
        }
        (findings.figures).extend(quantiles("stable-latencies", stable_latencies));
        (findings.figures).extend(quantiles("lost-latencies", lost_latencies));
        stable > 0
    }

    fn report_unexpected(&mut self) {
        let mut unexpected: Vec<_> = self.unexpected.iter().map(|it| (*it.1, *it.0)).collect();
        unexpected.sort_unstable();
        for (read, value) in unexpected {
            self.findings.report("unexpected", || {
                let text = format!(
                    "expected only elements that were added, but {} has {}, which nobody tried to add",
                    self.names.operation(read),
                    self.names.value(value)
                );
                (text, vec![read])
            });
        }
    }
}

impl Element {
    /// Whether it was acknowledged before this position.
    fn is_due(&self, position: u64) -> bool {
        self.acknowledged.is_some_and(|it| it.0 < position)
    }

    fn missed_by(
        &self,
        read: usize,
        known: usize,
        ending: &str,
        names: &dyn Names,
    ) -> (String, Vec<usize>) {
        let was_added = self.acknowledged.is_some_and(|it| it.1 == known);
        let text = format!(
            "expected {} to have {}, which {} had {} before it began, but it lacks it{ending}",
            names.operation(read),
            names.value(self.value),
            names.operation(known),
            if was_added { "added" } else { "read" },
        );
        (text, vec![known, read])
    }
}

/// Keeps the lesser of two values.
fn lower<T: Ord + Copy>(least: &mut Option<T>, value: T) {
    *least = Some(least.map_or(value, |it| it.min(value)));
}

/// Milliseconds from the end of `known` to just after the start of `read`, at least 0; `None` without times.
fn latency(history: &[Operation<Input, Output>], known: usize, read: Option<usize>) -> Option<u64> {
    let from = history[known].times?.1;
    let to = match read {
        Some(read) => history[read].times?.0.saturating_add(1),
        None => 0,
    };
    Some(to.saturating_sub(from) / 1_000_000)
}

fn quantiles(name: &'static str, mut values: Vec<u64>) -> Option<(&'static str, Figure)> {
    values.sort_unstable();
    let last = values.len().checked_sub(1)?;
    let at = |percent: usize| values[(values.len() * percent / 100).min(last)];
    Some((name, Figure::Quantiles([0, 50, 95, 99, 100].map(at))))
}
