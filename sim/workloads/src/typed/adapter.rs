//! A checker of [`netsplit_checkers`] as the guarantee of a mode.

use netsplit::{ClientHistory, ClientOperation, CustomGuarantee, OpId, Protocol, SortedMap};
use netsplit_checkers::{Findings, Names, Operation, Outcome};

use crate::check::{renumber, sum};
use crate::run::{MALFORMED, Processes, judgement};

/// An operation of a mode in the terms of a checker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Translation<I, O> {
    input: I,
    /// The error says why the response is no answer to the request.
    outcome: Result<Outcome<O>, String>,
    object: Option<u64>,
}

impl<I, O> Translation<I, O> {
    /// An operation with its output. Without one its outcome is unknown, unless its client knows that it has failed.
    pub fn new(input: I, output: Option<O>) -> Self {
        Self::with(input, Ok(output.map_or(Outcome::Unknown, Outcome::Ok)))
    }

    /// An operation whose response says that it was not done, such as an aborted transaction.
    pub fn failed(input: I) -> Self {
        Self::with(input, Ok(Outcome::Failed))
    }

    /// An operation whose response does not fit its request, which is a violation. `expected` says what would be right.
    pub fn malformed(input: I, expected: impl Into<String>) -> Self {
        Self::with(input, Err(expected.into()))
    }

    /// Assigns it to one of several independent objects, such as the set at a key. The checker gets the history of each separately,
    /// and a violation names the object as its key.
    #[must_use]
    pub fn of_object(self, object: u64) -> Self {
        Translation {
            object: Some(object),
            ..self
        }
    }

    fn with(input: I, outcome: Result<Outcome<O>, String>) -> Self {
        Translation {
            input,
            outcome,
            object: None,
        }
    }
}

/// The [`Names`] of a run, as its trace has them: `k3`, `v7`, `#41`. It also tells a checker which operations are final reads.
#[derive(Clone, Debug)]
pub struct RunNames {
    /// The id of each operation that the checker gets, and whether it is a final read.
    operations: Vec<(OpId, bool)>,
    /// The first of the closing reads.
    closed_from: Option<OpId>,
    is_complete: bool,
}

impl RunNames {
    /// Whether the operation with this index is in the last round of closing reads.
    pub(super) fn is_closing_read(&self, index: usize) -> bool {
        (self.closed_from.zip(self.id(index))).is_some_and(|(first, id)| id.0 >= first.0)
    }

    /// Whether the operation with this index is one of the reads with which the recovery ends.
    pub fn is_final_read(&self, index: usize) -> bool {
        self.operations.get(index).is_some_and(|it| it.1)
    }

    /// Replaces the input `read` by `final_read` in the final reads, for a checker that tells them apart. The recovery can end with
    /// operations that write too ([`OpKind::ReadWrite`](netsplit::OpKind::ReadWrite)); then no read counts as final that comes later.
    pub fn mark_final_reads<I: Clone + PartialEq, O>(
        &self,
        history: &mut [Operation<I, O>],
        read: I,
        final_read: I,
    ) {
        let finals = history.iter_mut().zip(&self.operations).filter(|it| it.1.1);
        for (operation, _) in finals.take_while(|it| it.0.input == read) {
            operation.input = final_read.clone();
        }
    }

    /// See [`ClientHistory::is_complete`].
    pub fn is_complete(&self) -> bool {
        self.is_complete
    }

    fn id(&self, index: usize) -> Option<OpId> {
        Some(self.operations.get(index)?.0)
    }
}

impl Names for RunNames {
    fn key(&self, key: u64) -> String {
        format!("k{key}")
    }

    fn value(&self, value: u64) -> String {
        format!("v{value}")
    }

    fn operation(&self, index: usize) -> String {
        let id = self.id(index);
        id.map_or_else(|| "an unknown operation".to_owned(), |id| id.to_string())
    }
}

/// A guarantee whose checker also gets prefixes of the history, so that a violation has the time at which it first shows. No later
/// operation may refute an anomaly that it reports: otherwise use [`from_final_checker`].
///
/// `view` translates a request with its response, if there is one. It returns `None` for operations that the guarantee is not about.
pub fn from_checker<P: Protocol, I, O>(
    name: &'static str,
    about: &'static str,
    view: impl Fn(&P::Request, Option<&P::Response>) -> Option<Translation<I, O>>
    + Send
    + Sync
    + 'static,
    check: impl Fn(Vec<Operation<I, O>>, &RunNames) -> Findings + Send + Sync + 'static,
) -> CustomGuarantee<P> {
    CustomGuarantee::new(name, about, move |history: &ClientHistory<'_, P>| {
        judgement(&findings(history, &view, &check), history.is_complete)
    })
}

/// A guarantee about the state on which the replicas end ([`CustomGuarantee::eventual`]). Its checker gets only the history of a run
/// that has recovered, so it may report as lost what the reads do not show.
pub fn from_final_checker<P: Protocol, I, O>(
    name: &'static str,
    about: &'static str,
    view: impl Fn(&P::Request, Option<&P::Response>) -> Option<Translation<I, O>>
    + Send
    + Sync
    + 'static,
    check: impl Fn(Vec<Operation<I, O>>, &RunNames) -> Findings + Send + Sync + 'static,
) -> CustomGuarantee<P> {
    let check = move |operations, names: &RunNames| match names.is_complete {
        true => check(operations, names),
        false => Findings::default(),
    };
    from_checker(name, about, view, check).eventual()
}

/// What a checker finds in all objects of a history. The findings name operations by the numbers of their ids.
pub(super) fn findings<P: Protocol, I, O>(
    history: &ClientHistory<'_, P>,
    view: impl Fn(&P::Request, Option<&P::Response>) -> Option<Translation<I, O>>,
    check: impl Fn(Vec<Operation<I, O>>, &RunNames) -> Findings,
) -> Findings {
    let (mut objects, mut has_keys) = (SortedMap::new(), false);
    let (mut processes, mut malformed) = (Processes::of(history), Findings::default());
    for operation in &history.operations {
        let Some(translation) = view(operation.request, operation.response()) else {
            continue;
        };
        has_keys |= translation.object.is_some();
        let object = objects.entry(translation.object.unwrap_or(0));
        let (operations, ids) = object.or_insert_with(|| (Vec::new(), Vec::new()));
        operations.push(convert(
            operation,
            translation,
            &mut processes,
            &mut malformed,
        ));
        ids.push((operation.id, operation.is_final_read));
    }
    let closing = history.operations.iter().find(|it| it.is_closing_read);
    let mut of_objects = Vec::new();
    for (object, (operations, ids)) in objects {
        let names = RunNames {
            operations: ids,
            closed_from: closing.map(|it| it.id),
            is_complete: history.is_complete,
        };
        let mut findings = check(operations, &names);
        // The checker of a user can name an operation that it did not get.
        renumber(&mut findings, |index| {
            names.id(index).map_or(usize::MAX, |id| id.0 as usize)
        });
        let key = has_keys.then(|| object.to_string());
        of_objects.push((key.unwrap_or_default(), findings));
    }
    let mut all = sum_of_objects(of_objects);
    all.anomalies.splice(..0, malformed.anomalies);
    all
}

/// The findings of all objects together. One that has judged nothing, for whatever reason, leaves the verdict to those that are decided.
fn sum_of_objects(mut of_objects: Vec<(String, Findings)>) -> Findings {
    let has_decided = of_objects.iter().any(|(_, it)| it.unknown.is_none());
    let of_keys = of_objects.iter_mut().map(|(key, findings)| {
        findings.lacks_evidence |= has_decided && findings.judged == 0;
        (key.as_str(), std::mem::take(findings))
    });
    sum(of_keys.collect(), true)
}

fn convert<P: Protocol, I, O>(
    operation: &ClientOperation<'_, P>,
    translation: Translation<I, O>,
    processes: &mut Processes,
    malformed: &mut Findings,
) -> Operation<I, O> {
    let outcome = match (&operation.outcome, translation.outcome) {
        (netsplit::Outcome::Ok(_), Ok(outcome)) => outcome,
        (netsplit::Outcome::Ok(_), Err(expected)) => {
            malformed.report(MALFORMED, || {
                let id = operation.id;
                let text =
                    format!("the response to {id} does not fit its request (expected: {expected})");
                (text, vec![id.0 as usize])
            });
            Outcome::Unknown
        }
        (netsplit::Outcome::Failed, _) => Outcome::Failed,
        (netsplit::Outcome::Unknown, _) => Outcome::Unknown,
    };
    let process = processes.next(operation.client, matches!(outcome, Outcome::Unknown));
    let (invoked, ended) = (operation.invoked, operation.ended);
    let returned = ended.map_or(u64::MAX, |it| it.order);
    let mut converted =
        Operation::new(process, translation.input, outcome, invoked.order, returned);
    converted.times = Some((
        invoked.at.as_nanos(),
        ended.unwrap_or(invoked).at.as_nanos(),
    ));
    converted
}
