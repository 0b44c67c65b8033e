//! Checker of sets, element by element.
//!
//! The rule is that of Jepsen's `set-full` for linearizable sets. An element is *known* from the first return of its
//! `add`, or of a read that returns it. Every read that is invoked after that must return it. An element is *lost* if
//! the last of these reads does not return it, *stale* if only earlier ones do not, and *never read* if there is none,
//! which proves nothing.
//!
//! Jepsen reports a stale element only if it is told that the set is linearizable. This checker always reports it. It
//! also has the rule of Jepsen's `set` that a read returns no element that no client tried to add. Jepsen allows an
//! element whose `add` failed, which is an anomaly here, as it is in a register. The order in which elements appear is
//! not checked.

use netsplit::{SortedMap, SortedSet};
use netsplit_format::source::{ScenarioError, Source};

use super::model::{Model, unknown_operation};
use super::read::edn::{Form, FormKind};
use super::read::history::{Operation, Outcome, RecordedHistory};
use netsplit_checkers::sort::SortByNumber;

/// Violation of the rule by one element.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Anomaly {
    /// As Jepsen names it.
    pub(super) name: &'static str,
    pub(super) description: &'static str,
    pub(super) element: String,
    /// The operations that show it. The last one is the read that violates the rule.
    pub(super) operations: Vec<usize>,
}

/// Result for one set.
#[derive(Default, Debug)]
pub(super) struct SetResult {
    /// In the order in which the violating reads returned.
    pub(super) anomalies: Vec<Anomaly>,
    /// The number of elements that some read had to return, or did return.
    pub(super) read: usize,
    /// The number of known elements without a later read.
    pub(super) never_read: usize,
}

/// State of an element.
struct Element {
    /// The first invocation of an `add` that did not fail.
    added: Option<u64>,
    /// The position from which every read must return it, and the operation that shows so.
    known: Option<(u64, usize)>,
}

/// A read that was answered, with the elements that it returned.
struct SetRead<'o> {
    position: usize,
    operation: &'o Operation<'o>,
    found: SortedSet<String>,
}

/// Checks the operations at these positions, all on one set.
pub(super) fn check<'o>(
    source: &Source,
    recorded: &'o RecordedHistory<'o>,
    positions: &[usize],
) -> Result<SetResult, ScenarioError> {
    let mut elements: SortedMap<String, Element> = SortedMap::new();
    let mut reads: Vec<SetRead<'_>> = Vec::new();
    let mut result = SetResult::default();
    for &position in positions {
        let operation = &recorded.operations[position];
        match operation.f {
            "add" => {
                let element = elements.entry(operation.input.to_string());
                let element = element.or_insert(Element {
                    added: None,
                    known: None,
                });
                if operation.end != Outcome::Failed {
                    element.added.get_or_insert(operation.invoked);
                }
                if let Outcome::Done(_) = operation.end {
                    element.mark_known(operation.returned, position);
                }
            }
            "read" => {
                let Some(answer) = operation.output() else {
                    continue;
                };
                let (found, twice) = elements_of(source, answer)?;
                result.anomalies.extend(twice.map(|element| Anomaly {
                    name: "duplicate",
                    description: "was returned twice by one read",
                    element,
                    operations: vec![position],
                }));
                reads.push(SetRead {
                    position,
                    operation,
                    found,
                });
            }
            _ => return Err(unknown_operation(source, Model::Set, operation)),
        }
    }
    result
        .anomalies
        .extend(phantom_elements(&mut elements, &reads));
    reads.sort_by_number(|read| read.operation.invoked);
    for (name, element) in elements {
        result.check_element(name, &element, &reads);
    }
    let place = |anomaly: &Anomaly| {
        anomaly
            .operations
            .last()
            .map(|&at| recorded.operations[at].returned)
    };
    result.anomalies.sort_by_cached_key(place);
    Ok(result)
}

impl Element {
    fn mark_known(&mut self, place: u64, position: usize) {
        if self.known.is_none_or(|(earlier, _)| place < earlier) {
            self.known = Some((place, position));
        }
    }
}

impl SetResult {
    /// Checks whether the reads after an element is known return it.
    fn check_element(&mut self, name: String, element: &Element, reads: &[SetRead<'_>]) {
        let Some((known, by)) = element.known else {
            return;
        };
        let after = reads.partition_point(|read| read.operation.invoked < known);
        let returned = |read: &&SetRead<'_>| read.found.contains(&name);
        let Some(last) = reads[after..].last() else {
            // An element may be returned while it is being added.
            match reads.iter().any(|read| returned(&read)) {
                true => self.read += 1,
                false => self.never_read += 1,
            }
            return;
        };
        self.read += 1;
        let Some(without) = reads[after..].iter().find(|read| !returned(read)) else {
            return;
        };
        let description = match returned(&last) {
            true => "is stale: a read that was invoked after it was known does not return it",
            false => "is lost: the last read does not return it",
        };
        self.anomalies.push(Anomaly {
            name: if returned(&last) { "stale" } else { "lost" },
            description,
            element: name,
            operations: vec![by, without.position],
        });
    }
}

/// Finds elements that no client can have added, each once, and marks all other elements that were read as known.
fn phantom_elements(
    elements: &mut SortedMap<String, Element>,
    reads: &[SetRead<'_>],
) -> Vec<Anomaly> {
    let mut phantoms: SortedMap<&String, Anomaly> = SortedMap::new();
    for read in reads {
        for name in &read.found {
            let element = elements.get_mut(name);
            let added = element.as_ref().map(|element| element.added);
            let description = match (element, added.flatten()) {
                (Some(element), Some(added)) if added < read.operation.returned => {
                    element.mark_known(read.operation.returned, read.position);
                    continue;
                }
                (_, Some(_)) => "was read before its add was invoked",
                (Some(_), None) => "was read although its add failed",
                (None, _) => "was read although no client added it",
            };
            phantoms.entry(name).or_insert(Anomaly {
                name: "unexpected",
                description,
                element: name.clone(),
                operations: vec![read.position],
            });
        }
    }
    phantoms.into_values().collect()
}

/// The elements that a read returned, and one that it returned twice.
fn elements_of(
    source: &Source,
    answer: &Form<'_>,
) -> Result<(SortedSet<String>, Option<String>), ScenarioError> {
    let elements = match &answer.kind {
        FormKind::Set(elements) | FormKind::List(elements) => &elements[..],
        FormKind::Nil => &[],
        _ => {
            let message = "a read of a set returns its elements";
            let problem = ScenarioError::new(source, Some(answer.at.clone()), message);
            return Err(problem.help("as in :value #{1 2 3}"));
        }
    };
    let (mut found, mut twice) = (SortedSet::new(), None);
    for element in elements {
        let element = element.to_string();
        if !found.insert(element.clone()) {
            twice.get_or_insert(element);
        }
    }
    Ok((found, twice))
}
