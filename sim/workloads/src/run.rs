//! A workload as the guarantee of a mode.
//!
//! A run is judged by the text of its history. So a workload has one conversion for files and runs, and the stored `history.edn` of a run
//! has all that its verdict rests on.

use netsplit::custom_guarantee::Closing;
use netsplit::{
    ClientHistory, ClientOperation, CustomGuarantee, Judgement, NodeId, OpId, OpKind, Outcome,
    Protocol, SortedMap,
};
use netsplit_checkers::{Anomaly, Findings};
use netsplit_format::source::{ScenarioError, Source};
use netsplit_histories::{Datum, MISMATCH, Op, OpEvent, edn_lines};

use crate::check::{Check, history_of};
use crate::workload::Done;
use crate::{CheckOptions, Workload};

/// A request of a mode, and its response, in the terms of a workload.
#[derive(Clone, Debug)]
pub struct Seen<'a> {
    /// The operation.
    pub op: &'a Op,
    /// What the response says. It counts only if there is one.
    pub outcome: Outcome<&'a Datum>,
    /// Further entries of the event, such as `node`.
    pub parts: Vec<(&'static str, Datum)>,
}

impl<'a> Seen<'a> {
    /// An operation without further entries.
    pub fn new(op: &'a Op, outcome: Outcome<&'a Datum>) -> Seen<'a> {
        let parts = Vec::new();
        Seen { op, outcome, parts }
    }

    /// Says that a `cas` has failed because its key did not hold the old value.
    #[must_use]
    pub fn mismatched(mut self) -> Seen<'a> {
        self.parts.push(("error", Datum::Keyword(MISMATCH)));
        self
    }
}

/// Translates a request with its response, if there is one. It returns `None` for a request that is no operation of the workload.
pub type View<P> = for<'a> fn(
    &'a <P as Protocol>::Request,
    Option<&'a <P as Protocol>::Response>,
) -> Option<Seen<'a>>;

/// An operation of a run, as it was invoked and as it has ended.
struct Viewed<'a> {
    id: OpId,
    client: NodeId,
    invocation: OpEvent<'a>,
    completion: Option<OpEvent<'a>>,
}

/// The operations of a history that belong to the workload. With `is_closed`, only the closing reads are final.
fn viewed<'a, P: Protocol>(
    workload: &Workload,
    history: &ClientHistory<'a, P>,
    view: View<P>,
    is_closed: bool,
) -> Vec<Viewed<'a>> {
    let one = |operation: &ClientOperation<'a, P>| {
        let is_final = match is_closed {
            true => operation.is_closing_read,
            false => operation.is_final_read,
        };
        let event = |position, kind, mut seen: Seen<'a>, value: Option<&'a Datum>| {
            let mark = is_final.then(|| ("final?", true.into()));
            seen.parts.extend(mark);
            OpEvent {
                position,
                kind,
                process: 0,
                op: seen.op,
                value: value.unwrap_or(&seen.op.value),
                parts: seen.parts,
            }
        };
        let invoked = view(operation.request, None)?;
        let ended = view(operation.request, operation.response())?;
        let is_write = (workload.operation(ended.op.f)).is_some_and(|it| it.kind == OpKind::Write);
        let (kind, value) = match (&operation.outcome, &ended.outcome) {
            (Outcome::Ok(_), Outcome::Ok(value)) => ("ok", (!is_write).then_some(*value)),
            (Outcome::Failed, _) | (Outcome::Ok(_), Outcome::Failed) => ("fail", None),
            _ => ("info", None),
        };
        Some(Viewed {
            id: operation.id,
            client: operation.client,
            invocation: event(operation.invoked, "invoke", invoked, None),
            completion: (operation.ended).map(|at| event(at, kind, ended, value)),
        })
    };
    history.operations.iter().filter_map(one).collect()
}

/// As in Jepsen, a client gets a higher process number after an unknown outcome.
fn text_of(operations: Vec<Viewed<'_>>, error: &dyn Fn(OpId) -> Option<Datum>) -> String {
    let clients = operations.iter().map(|it| it.client.number()).max();
    let (mut processes, mut events) = (SortedMap::new(), Vec::new());
    for mut it in operations {
        let first = it.client.number().saturating_sub(1);
        let process = processes.entry(it.client).or_insert(first);
        it.invocation.process = *process;
        if let Some(completion) = &mut it.completion {
            completion.process = *process;
            if let Some(error) = error(it.id) {
                completion.parts.retain(|it| it.0 != "error");
                completion.parts.push(("error", error));
            }
        }
        if it.completion.as_ref().is_none_or(|it| it.kind == "info") {
            *process += clients.unwrap_or(0);
        }
        events.extend([it.invocation].into_iter().chain(it.completion));
    }
    edn_lines(events)
}

/// The `history.edn` of a run. `error` tells why an operation did not succeed.
pub fn history_text<P: Protocol>(
    workload: &Workload,
    history: &ClientHistory<'_, P>,
    view: View<P>,
    error: &dyn Fn(OpId) -> Option<Datum>,
) -> String {
    text_of(viewed(workload, history, view, false), error)
}

impl Workload {
    /// Checks the options, before there is a history.
    ///
    /// # Errors
    /// If the checker refuses one, such as an unknown consistency model.
    pub fn validate(&'static self, options: &CheckOptions) -> Result<(), String> {
        let findings = self.check_text(String::new(), &[], false, options);
        findings.map(drop).map_err(|it| it.without_place())
    }

    /// Its rule as a guarantee of this name.
    pub fn guarantee<P: Protocol>(
        &'static self,
        name: &'static str,
        options: CheckOptions,
        view: View<P>,
    ) -> CustomGuarantee<P> {
        let check = move |history: &ClientHistory<'_, P>| {
            judgement(&self.judge(history, view, &options), history.is_complete)
        };
        let guarantee = CustomGuarantee::new(name, self.about, check).convicting(self.controls);
        match self.has_final_reads() {
            true => guarantee.eventual(),
            false => guarantee,
        }
    }

    /// What its checker finds in the history of a run. The findings name operations by the numbers of their ids.
    pub fn judge<P: Protocol>(
        &'static self,
        history: &ClientHistory<'_, P>,
        view: View<P>,
        options: &CheckOptions,
    ) -> Findings {
        let is_closed = options.has_closing_reads && self.closing_reads.is_some();
        let operations = viewed(self, history, view, is_closed);
        self.judge_viewed(operations, history.is_complete, options)
    }

    /// The next round of its closing reads, each with its client.
    pub(crate) fn next_closing_reads<P: Protocol>(
        &'static self,
        closing: &Closing<'_, P>,
        view: View<P>,
        options: &CheckOptions,
    ) -> Vec<(NodeId, Op)> {
        let is_due =
            || closing.is_first() || may_only_lag(&self.judge(closing.history, view, options));
        let Some(reads) = self.closing_reads.filter(|_| is_due()) else {
            return Vec::new();
        };
        let done = closing.history.operations.iter().filter_map(|operation| {
            let Seen { op, outcome, .. } = view(operation.request, Some(operation.response()?))?;
            let client = operation.client;
            match outcome {
                Outcome::Ok(result) => Some(Done { client, op, result }),
                _ => None,
            }
        });
        reads(&Vec::from_iter(done), closing.clients)
    }

    fn judge_viewed(
        &'static self,
        operations: Vec<Viewed<'_>>,
        is_complete: bool,
        options: &CheckOptions,
    ) -> Findings {
        let ids = Vec::from_iter(operations.iter().map(|it| it.id));
        let has_keys = operations.iter().any(|it| it.invocation.op.key.is_some());
        let (text, mut options) = (text_of(operations, &|_| None), options.clone());
        options.is_prefix = !is_complete;
        let mut findings = self
            .check_text(text, &ids, has_keys, &options)
            .unwrap_or_else(|misfit| {
                let mut findings = Findings::default();
                let anomaly = Anomaly::new("malformed-response", misfit.without_place(), vec![]);
                findings.anomalies.push(anomaly);
                findings
            });
        crate::check::renumber(&mut findings, |index| ids[index].0 as usize);
        findings
    }

    fn check_text(
        &'static self,
        text: String,
        ids: &[OpId],
        has_keys: bool,
        options: &CheckOptions,
    ) -> Result<Findings, ScenarioError> {
        let (source, mut options) = (Source::new("history.edn", text), options.clone());
        options.settings.is_of_netsplit = true;
        let (options, _) = options.for_model(self);
        let mut history = history_of(&source);
        let mut check = Check::new(&mut history, self, &options, Some(has_keys));
        check.run = Some(ids);
        Ok((self.check)(&mut check)?.findings)
    }
}

/// Whether a history has anomalies, and all of them would go if its closing reads caught up.
pub(crate) fn may_only_lag(findings: &Findings) -> bool {
    let is_lag = |it: &Anomaly| ["incomplete-final-read", "stalled-watch"].contains(&it.name);
    findings.is_violated() && findings.anomalies.iter().all(is_lag)
}

/// The verdict on a run with the findings of [`Workload::judge`].
pub fn judgement(findings: &Findings, is_complete: bool) -> Judgement {
    let violation = findings.violation(|number| Some(OpId(number as u32)));
    let mut judgement = violation.unwrap_or_else(|| match &findings.unknown {
        // Other seeds may have the evidence that this one lacks, and a run that ends early has a reason of its own.
        Some(why) if is_complete && !findings.lacks_evidence => {
            Judgement::unknown(findings.judged, why)
        }
        _ => Judgement::holds(findings.judged),
    });
    judgement.allowed.clone_from(&findings.allowed);
    judgement
}
