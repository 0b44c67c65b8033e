//! The guarantees of the mode: the rule of the workload, and those about how many operations succeed.

use std::collections::BTreeMap;

use netsplit::plural::counted;
use netsplit::{ClientHistory, ClientOperation, CustomGuarantee, Judgement, Outcome};
use netsplit_checkers::Findings;
use netsplit_workloads::{CheckOptions, Workload, judgement};

use super::consumer::COMMIT;
use super::exchange::{Response, view};
use super::mode::Maelstrom;
use super::options::Options;
use super::record::Outcomes;
use crate::values::Availability;

pub(crate) const OPERATIONS_SUCCEED: &str = "operations_succeed";

/// Number of attempts from which on it is no bad luck that none has succeeded.
const ENOUGH_ATTEMPTS: u64 = 10;
/// The same if the node may refuse them: four of five `cas` expect another value.
const ENOUGH_REFUSALS: u64 = 200;

type History<'a> = ClientHistory<'a, Maelstrom>;

pub(crate) fn guarantees(options: &Options) -> Vec<CustomGuarantee<Maelstrom>> {
    let (workload, rules) = (options.workload.0, options.clone());
    let rule = move |history: &History<'_>| {
        let mut judgement = judgement(&judge(&rules, history), history.is_complete);
        // A run in which some kind of request never succeeds is no evidence for the rule. Other seeds may be.
        if attempts(workload, history)
            .values()
            .any(|it| !it.has_success)
        {
            judgement.judged = 0;
        }
        judgement
    };
    let about = "the replies keep the rule of the workload";
    let mut all = vec![CustomGuarantee::new("workload_rule", about, rule).essential()];
    let about = "each kind of operation succeeds at least once";
    let succeed = move |history: &History<'_>| operations_succeed(workload, history);
    all.push(CustomGuarantee::new(OPERATIONS_SUCCEED, about, succeed));
    let least = options.availability;
    if least.0 > 0 {
        let about = "the share of operations that `availability` asks for succeeds";
        all.push(CustomGuarantee::new(
            "availability",
            about,
            move |history: &History<'_>| availability(history, least),
        ));
    }
    all
}

/// What the checker of the workload finds, and the nodes that have answered no final read.
fn judge(options: &Options, history: &History<'_>) -> Findings {
    let mut rules = CheckOptions::default();
    let models = options.consistency_models.names().into_iter();
    rules.consistency_models = models.map(str::to_owned).collect();
    let mut findings = options.workload.0.judge(history, view, &rules);
    // Maelstrom leaves out a node that does not answer, and so misses what it lacks.
    let mut silent = BTreeMap::new();
    for read in history.operations.iter().filter(|it| it.is_final_read) {
        let last = silent.entry(read.request.node).or_insert(Some(read.id));
        *last = last.and(read.response().is_none().then_some(read.id));
    }
    for (node, last) in silent.into_iter().filter(|_| history.is_complete) {
        if let Some(last) = last {
            findings.report("no-final-read", || {
                let text = format!("expected n{node} to answer a read once the faults are over, but all attempts failed");
                (text, vec![last.0 as usize])
            });
        }
    }
    findings
}

/// What the rule of the workload finds in a history, for the record of its run.
pub(crate) fn findings(options: &Options, history: &History<'_>) -> Findings {
    let (mut findings, workload) = (judge(options, history), options.workload.0);
    if let Some((kind, attempts)) = attempts(workload, history)
        .iter()
        .find(|it| !it.1.has_success)
        && history.is_complete
        && findings.unknown.is_none()
    {
        findings.unknown = Some(attempts.lack(kind) + "; raise the rate or the duration");
        findings.lacks_evidence = true;
    }
    findings
}

fn is_success(operation: &ClientOperation<'_, Maelstrom>) -> bool {
    operation
        .response()
        .is_some_and(|it| !matches!(it, Response::Refused(_)))
}

/// The outcomes of each kind of operation, ordered by name.
pub(crate) fn outcomes(history: &History<'_>) -> Vec<(&'static str, Outcomes)> {
    let mut all = BTreeMap::<_, Outcomes>::new();
    for operation in &history.operations {
        let counts = all.entry(operation.request.op.f).or_default();
        match operation.outcome {
            _ if is_success(operation) => counts.ok += 1,
            Outcome::Unknown => counts.info += 1,
            _ => counts.fail += 1,
        }
    }
    all.into_iter().collect()
}

/// Requests of one type.
#[derive(Default)]
struct Attempts {
    all: u64,
    refused: u64,
    has_success: bool,
    last: Option<netsplit::OpId>,
}

impl Attempts {
    fn lack(&self, kind: &str) -> String {
        format!("no `{kind}` succeeded, in {}", counted(self.all, "attempt"))
    }

    /// Whether it is no bad luck that none has succeeded. A refusal is a right answer, and the rule of the workload judges it.
    fn have_failed(&self) -> bool {
        let enough = match self.refused {
            0 => ENOUGH_ATTEMPTS,
            _ => ENOUGH_REFUSALS,
        };
        !self.has_success && self.all >= enough
    }
}

/// The requests of a history, by their type.
fn attempts(workload: &Workload, history: &History<'_>) -> BTreeMap<&'static str, Attempts> {
    let mut kinds = BTreeMap::<_, Attempts>::new();
    for operation in &history.operations {
        let (request, response) = (operation.request, operation.response());
        // The `assign` before final polls asks no node.
        let own = workload
            .operation(request.op.f)
            .filter(|_| !(request.is_final && request.rewinds));
        let own = own.map(|it| (it.message_type(), is_success(operation)));
        let commit = match response {
            Some(Response::Committed(_, commit)) => Some((COMMIT, *commit == Outcome::Ok(()))),
            _ => None,
        };
        for (kind, is_success) in own.into_iter().chain(commit) {
            let attempts = kinds.entry(kind).or_default();
            attempts.all += 1;
            attempts.refused += u64::from(matches!(response, Some(Response::Refused(_))));
            attempts.has_success |= is_success;
            attempts.last = Some(operation.id);
        }
    }
    kinds
}

fn operations_succeed(workload: &Workload, history: &History<'_>) -> Judgement {
    let (judged, kinds) = (history.operations.len() as u64, attempts(workload, history));
    match kinds
        .iter()
        .find(|it| history.is_complete && it.1.have_failed())
    {
        Some((kind, attempts)) => {
            let what = attempts.lack(kind) + " (expected: at least one)";
            Judgement::violated(judged, what, attempts.last)
        }
        None => Judgement::holds(judged),
    }
}

fn availability(history: &History<'_>, least: Availability) -> Judgement {
    let ended = history
        .operations
        .iter()
        .filter(|it| it.ended.is_some() && !it.is_final_read);
    let (all, failed) = (
        ended.clone().count() as u64,
        ended.filter(|it| !is_success(it)),
    );
    let succeeded = all - failed.clone().count() as u64;
    // Later operations can raise a share.
    let is_decided = history.is_complete || least == Availability::TOTAL;
    if !is_decided || succeeded * u64::from(Availability::TOTAL.0) >= all * u64::from(least.0) {
        return Judgement::holds(all);
    }
    let needed = (all * u64::from(least.0)).div_ceil(Availability::TOTAL.0.into());
    let what = format!(
        "{succeeded} of {} succeeded (expected: {needed})",
        counted(all, "operation")
    );
    Judgement::violated(all, what, failed.take(3).map(|it| it.id))
}
