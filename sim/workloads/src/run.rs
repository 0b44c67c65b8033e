//! A workload as the guarantee of a mode.
//!
//! The operations of a run reach a workload in the same form as those of a file. So a workload has one conversion for both, and the stored
//! `history.edn` of a run has all that its verdict rests on.

use netsplit::custom_guarantee::Closing;
use netsplit::{
    ClientHistory, ClientOperation, CustomGuarantee, Judgement, NodeId, OpId, OpKind, Outcome,
    Protocol, SortedMap,
};
use netsplit_checkers::{Anomaly, Findings};
use netsplit_format::source::{ScenarioError, Source};
use netsplit_histories::{Datum, History, MISMATCH, Op, RunOperation, edn_lines};

use crate::check::{Check, renumber};
use crate::workload::Done;
use crate::{CheckOptions, Workload};

/// The anomaly of a response that is no answer to its request.
pub(crate) const MALFORMED: &str = "malformed-response";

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

/// Numbers of the clients. As in Jepsen, a client gets a higher one after an operation of unknown outcome, which may take effect after
/// its later ones.
pub(crate) struct Processes {
    clients: u32,
    current: SortedMap<NodeId, u32>,
}

impl Processes {
    pub(crate) fn of<P: Protocol>(history: &ClientHistory<'_, P>) -> Processes {
        let numbers = history.operations.iter().map(|it| it.client.number());
        Processes {
            clients: numbers.max().unwrap_or(0),
            current: SortedMap::new(),
        }
    }

    /// The number of a client for its next operation.
    pub(crate) fn next(&mut self, client: NodeId, is_unknown: bool) -> u32 {
        let first = client.number().saturating_sub(1);
        let current = self.current.entry(client).or_insert(first);
        let process = *current;
        if is_unknown {
            *current += self.clients;
        }
        process
    }
}

/// The operations of a history that belong to the workload. With `is_closed`, only the closing reads are final.
fn viewed<'a, P: Protocol>(
    workload: &Workload,
    history: &ClientHistory<'a, P>,
    view: View<P>,
    is_closed: bool,
) -> Vec<RunOperation<'a>> {
    let mut processes = Processes::of(history);
    let one = |operation: &ClientOperation<'a, P>| {
        let invoked = view(operation.request, None)?;
        let Seen { op, outcome, parts } = view(operation.request, operation.response())?;
        let is_write = (workload.operation(op.f)).is_some_and(|it| it.kind == OpKind::Write);
        let outcome = match (&operation.outcome, outcome) {
            (Outcome::Ok(_), Outcome::Ok(_)) if is_write => Outcome::Ok(&op.value),
            (Outcome::Ok(_), outcome) => outcome,
            (Outcome::Failed, _) => Outcome::Failed,
            (Outcome::Unknown, _) => Outcome::Unknown,
        };
        let process = processes.next(operation.client, outcome == Outcome::Unknown);
        Some(RunOperation {
            id: operation.id,
            process: process.to_string(),
            op,
            outcome,
            invoked: operation.invoked,
            ended: operation.ended,
            is_final: match is_closed {
                true => operation.is_closing_read,
                false => operation.is_final_read,
            },
            parts: [invoked.parts, parts],
        })
    };
    history.operations.iter().filter_map(one).collect()
}

/// The `history.edn` of a run. `error` tells why an operation did not succeed.
pub fn history_text<P: Protocol>(
    workload: &Workload,
    history: &ClientHistory<'_, P>,
    view: View<P>,
    error: &dyn Fn(OpId) -> Option<Datum>,
) -> String {
    let mut operations = viewed(workload, history, view, false);
    for operation in &mut operations {
        if let Some(error) = error(operation.id) {
            let [_, completion] = &mut operation.parts;
            completion.retain(|(name, _)| *name != "error");
            completion.push(("error", error));
        }
    }
    edn_lines(&operations)
}

impl Workload {
    /// Checks the options, before there is a history.
    ///
    /// # Errors
    /// If the checker refuses one, such as an unknown consistency model.
    pub fn validate(&'static self, options: &CheckOptions) -> Result<(), String> {
        let findings = self.check_run(&[], true, options);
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
        self.judge_viewed(&operations, history.is_complete, options)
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
        run: &[RunOperation<'_>],
        is_complete: bool,
        options: &CheckOptions,
    ) -> Findings {
        let checked = self.check_run(run, is_complete, options);
        let mut findings = checked.unwrap_or_else(|misfit| {
            let mut findings = Findings::default();
            findings.report(MALFORMED, || (misfit.without_place(), Vec::new()));
            findings
        });
        renumber(&mut findings, |index| run[index].id.0 as usize);
        findings
    }

    fn check_run(
        &'static self,
        run: &[RunOperation<'_>],
        is_complete: bool,
        options: &CheckOptions,
    ) -> Result<Findings, ScenarioError> {
        let (source, mut options) = (Source::new("history.edn", ""), options.clone());
        (options.settings.is_of_netsplit, options.is_prefix) = (true, !is_complete);
        let (options, _) = options.for_model(self);
        let mut history = History::of_run(&source, run);
        let mut check = Check::new(&mut history, self, &options, Some(false));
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
    let violation = findings.violation(|number| number.try_into().ok().map(OpId));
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
