//! The guarantees of the mode: the rule of the workload, and those about how many operations succeed.

mod kafka;
mod rules;

use std::sync::mpsc;

use netsplit::plural::counted;
use netsplit::{ClientHistory, ClientOperation, CustomGuarantee, Judgement, Outcome};
use netsplit_checkers::Findings;
use netsplit_workloads::typed::{RunNames, Translation, from_checker};

use crate::mode::Maelstrom;
use crate::operation::{COMMIT, Call, Commit, Request, Response};
use crate::options::Options;
use crate::record::Outcomes;
use crate::values::Availability;

pub(crate) const OPERATIONS_SUCCEED: &str = "operations_succeed";

const RULE: (&str, &str) = ("workload_rule", "the replies keep the rule of the workload");

/// Number of attempts from which on it is no bad luck that none has succeeded.
const ENOUGH_ATTEMPTS: u64 = 10;
/// The same if the node may refuse them: four of five `cas` expect another value.
const ENOUGH_REFUSALS: u64 = 200;

type History<'a> = ClientHistory<'a, Maelstrom>;

pub(crate) fn guarantees(options: &Options) -> Vec<CustomGuarantee<Maelstrom>> {
    let about = "each kind of operation succeeds at least once";
    let mut all = vec![
        workload_rule(options).essential(),
        CustomGuarantee::new(OPERATIONS_SUCCEED, about, operations_succeed),
    ];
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

/// The rule of the workload, which hands what it finds to `keep`.
fn rule(
    options: &Options,
    keep: impl Fn(&Findings) + Send + Sync + 'static,
) -> CustomGuarantee<Maelstrom> {
    let (options, (name, about)) = (options.clone(), RULE);
    let view = |request: &Request, response: Option<&Response>| {
        Some(Translation::new(request.clone(), response.cloned()))
    };
    from_checker(name, about, view, move |history, names: &RunNames| {
        let findings = rules::check(&options, &history, names);
        keep(&findings);
        findings
    })
}

fn workload_rule(options: &Options) -> CustomGuarantee<Maelstrom> {
    let (rule, (name, about)) = (rule(options, |_| {}), RULE);
    CustomGuarantee::new(name, about, move |history: &History<'_>| {
        let mut judgement = rule.check(history);
        // A run in which some kind of request never succeeds is no evidence for the rule. Other seeds may be.
        if attempts(history).values().any(|kind| !kind.has_success) {
            judgement.judged = 0;
        }
        judgement
    })
}

/// What the rule of the workload finds in a history, for the record of its run.
pub(crate) fn findings(options: &Options, history: &History<'_>) -> Findings {
    let (sender, found) = mpsc::channel();
    rule(options, move |findings| drop(sender.send(findings.clone()))).check(history);
    let Ok(mut findings) = found.try_recv() else {
        return Findings::default();
    };
    if let Some((kind, attempts)) = attempts(history).iter().find(|it| !it.1.has_success)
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
    let mut all = std::collections::BTreeMap::<_, Outcomes>::new();
    for operation in &history.operations {
        let counts = all.entry(operation.request.call.name()).or_default();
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
fn attempts(history: &History<'_>) -> std::collections::BTreeMap<&'static str, Attempts> {
    let mut kinds = std::collections::BTreeMap::<_, Attempts>::new();
    for operation in &history.operations {
        let (call, response) = (&operation.request.call, operation.response());
        let own = (call.kind(), is_success(operation));
        let own =
            Some(own).filter(|_| !(operation.is_final_read && matches!(call, Call::Assign { .. })));
        let commit = match response {
            Some(Response::Polled(_, Some(commit))) => Some((COMMIT, *commit == Commit::Done)),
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

fn operations_succeed(history: &History<'_>) -> Judgement {
    let (judged, kinds) = (history.operations.len() as u64, attempts(history));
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
