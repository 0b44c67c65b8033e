//! A checker of [`netsplit_checkers`] as the guarantee of a mode.

use netsplit::{
    ClientHistory, ClientOperation, CustomGuarantee, Judgement, NodeId, OpId, Protocol, SortedMap,
};
use netsplit_checkers::{Findings, Names, Operation, Outcome};

/// An operation of a mode in the terms of a checker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Translation<I, O> {
    input: I,
    /// The error says why the response is no answer to the request.
    outcome: Result<Outcome<O>, String>,
    object: u64,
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

    /// Assigns it to one of several independent objects, such as the set at a key. The checker gets the history of each separately.
    #[must_use]
    pub fn of_object(self, object: u64) -> Self {
        Translation { object, ..self }
    }

    fn with(input: I, outcome: Result<Outcome<O>, String>) -> Self {
        Translation {
            input,
            outcome,
            object: 0,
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
        let mut sum = Sum::default();
        let mut objects = SortedMap::new();
        let mut sessions = Sessions::default();
        for operation in &history.operations {
            let Some(translation) = view(operation.request, operation.response()) else {
                continue;
            };
            let (operations, ids) =
                (objects.entry(translation.object)).or_insert_with(|| (Vec::new(), Vec::new()));
            operations.push(convert(operation, translation, &mut sessions, &mut sum));
            ids.push((operation.id, operation.is_final_read));
        }
        let closing = history.operations.iter().find(|it| it.is_closing_read);
        for (_, (operations, ids)) in objects {
            let names = RunNames {
                operations: ids,
                closed_from: closing.map(|it| it.id),
                is_complete: history.is_complete,
            };
            sum.add(&check(operations, &names), &names);
        }
        sum.judgement(history.is_complete)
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

fn convert<P: Protocol, I, O>(
    operation: &ClientOperation<'_, P>,
    translation: Translation<I, O>,
    sessions: &mut Sessions,
    sum: &mut Sum,
) -> Operation<I, O> {
    let outcome = match (&operation.outcome, translation.outcome) {
        (netsplit::Outcome::Ok(_), Ok(outcome)) => outcome,
        (netsplit::Outcome::Ok(_), Err(expected)) => {
            sum.malformed(operation.id, &expected);
            Outcome::Unknown
        }
        (netsplit::Outcome::Failed, _) => Outcome::Failed,
        (netsplit::Outcome::Unknown, _) => Outcome::Unknown,
    };
    let session = sessions.of(operation.client, matches!(outcome, Outcome::Unknown));
    let (invoked, ended) = (operation.invoked, operation.ended);
    let returned = ended.map_or(u64::MAX, |it| it.order);
    let mut converted =
        Operation::new(session, translation.input, outcome, invoked.order, returned);
    converted.times = Some((
        invoked.at.as_nanos(),
        ended.unwrap_or(invoked).at.as_nanos(),
    ));
    converted
}

/// Numbers of the clients. As in Jepsen, a client gets a new one after an operation of unknown outcome, which may take effect after
/// its later ones.
#[derive(Default)]
struct Sessions {
    current: SortedMap<NodeId, u32>,
    count: u32,
}

impl Sessions {
    fn of(&mut self, client: NodeId, is_last: bool) -> u32 {
        let session = *self.current.entry(client).or_insert_with(|| {
            self.count += 1;
            self.count - 1
        });
        if is_last {
            self.current.remove(&client);
        }
        session
    }
}

/// Findings of all objects.
#[derive(Default)]
struct Sum {
    judged: u64,
    /// Evidence against the first object that has anomalies.
    violation: Option<Judgement>,
    lost: Vec<OpId>,
    /// Why the operations that were judged prove nothing.
    unknown: Option<String>,
    /// Why an object had none to judge.
    empty: Option<String>,
    has_decided_object: bool,
    allowed: Vec<String>,
}

impl Sum {
    fn malformed(&mut self, op: OpId, expected: &str) {
        self.violation.get_or_insert_with(|| {
            let text =
                format!("the response to {op} does not fit its request (expected: {expected})");
            Judgement::violated(0, text, [op])
        });
    }

    fn add(&mut self, findings: &Findings, names: &RunNames) {
        self.judged += findings.judged;
        Findings::add_allowed(&mut self.allowed, &findings.allowed);
        self.lost
            .extend(findings.lost().filter_map(|it| names.id(it)));
        if self.violation.is_none() {
            self.violation = findings.violation(|index| names.id(index));
        }
        match &findings.unknown {
            // Other objects or other seeds may have the evidence. If none has, the count of judged operations shows it.
            Some(_) if findings.lacks_evidence => {}
            Some(why) if findings.judged > 0 => self.unknown = Some(why.clone()),
            Some(why) => self.empty = Some(why.clone()),
            None => self.has_decided_object = true,
        }
    }

    fn judgement(self, is_complete: bool) -> Judgement {
        let unknown = self
            .unknown
            .or(self.empty.filter(|_| !self.has_decided_object));
        let mut judgement = match (self.violation, unknown) {
            (Some(mut judgement), _) => {
                (judgement.judged, judgement.lost) = (self.judged, self.lost);
                judgement
            }
            // A run that ends early has a reason of its own.
            (None, Some(why)) if is_complete => Judgement::unknown(self.judged, why),
            (None, _) => Judgement::holds(self.judged),
        };
        judgement.allowed = self.allowed;
        judgement
    }
}
