//! Guarantees and bounds in time that a run did not check, and why.

use std::fmt;

use netsplit::{Guarantee, LogOp, Protocol, ReadFrom, RegistryCall, Span, Time};

use super::availability::ServedRequest;
use super::fault_free::{FaultFree, earlier, lacks_time, time_needed};
use super::fault_log::FaultLog;
use super::promptness::{self, FEWEST};
use super::{needless_refusals, presence, session_affinity};
use crate::history::History;

/// What a run lacked to check a bound. The greater of two has to be provided first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Requirement {
    /// An operation that no fault disturbs, not even one of its client.
    Operation,
    /// Enough such operations for a median, while no operator is at work.
    Sample,
    /// A key of which no request is lost or disturbed for a while.
    UndisturbedKey,
    /// Sessions that do not expire before all servers know them.
    LongerTtl,
    /// A read after a crashed client was down so long, at a time without faults.
    DeadClient(Span),
    /// So much time without a fault of a server.
    FaultFree(Span),
    /// Links, disks and processors in front of which nothing queues.
    NoQueues,
    /// Options with which the mode gives the guarantee, as it does by default.
    Options,
}

impl fmt::Display for Requirement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Operation => f.write_str("an operation long enough after the start and after faults, also those of its client"),
            Self::Sample => write!(f, "{FEWEST} operations undisturbed by the start, by operators and by faults, also those of clients"),
            Self::UndisturbedKey => f.write_str("a request long enough after the start, after timeouts of its key and after faults, also those of other clients of the key"),
            Self::LongerTtl => f.write_str("a time to live above the replication delay plus twice the largest error of a clock"),
            Self::DeadClient(span) => write!(f, "a read after a crashed client was down for {span}, long enough after the start and after faults, also those of the two clients"),
            Self::FaultFree(span) => write!(f, "{span} without faults, and no loss, duplication, reordering or corruption under [network]"),
            Self::NoQueues => f.write_str("unlimited bandwidth and no processing costs"),
            Self::Options => f.write_str("other values under [options]"),
        }
    }
}

/// Guarantees that are disabled, or have a bound that a run did not check. Of several bounds with one name, the greatest requirement is given.
pub(crate) fn unchecked_bounds<P: Protocol>(
    guarantees: &[Guarantee<P>],
    disabled: &[&'static str],
    history: &History<P>,
    faults: &FaultLog,
    phase_end: Time,
) -> Vec<(&'static str, Requirement)> {
    let mut unchecked: Vec<(_, Requirement)> = Vec::new();
    for guarantee in guarantees {
        let Some(needed) = requirement(guarantee, history, faults, phase_end) else {
            continue;
        };
        match unchecked
            .iter_mut()
            .find(|(name, _)| *name == guarantee.name())
        {
            Some((_, known)) => *known = needed.max(*known),
            None => unchecked.push((guarantee.name(), needed)),
        }
    }
    let disabled = disabled.iter().map(|name| (*name, Requirement::Options));
    disabled.chain(unchecked).collect()
}

/// Operations that the workload never asks for are not missed.
fn requirement<P: Protocol>(
    guarantee: &Guarantee<P>,
    history: &History<P>,
    faults: &FaultLog,
    phase_end: Time,
) -> Option<Requirement> {
    let time =
        lacks_time(guarantee, faults).then(|| Requirement::FaultFree(time_needed(guarantee)));
    match *guarantee {
        Guarantee::Available {
            view,
            within,
            recovery,
            ..
        } => {
            let requests = history.served_requests(|request| view(request, None).is_some());
            let fault_free = FaultFree::new(faults, recovery);
            let is_checked = |request: &ServedRequest| {
                let (from, due) = (request.invoked_at, request.invoked_at + within);
                fault_free.is_undisturbed(request.client, from, due)
            };
            let is_missed = !requests.is_empty() && !requests.iter().any(is_checked);
            is_missed.then(|| time.unwrap_or(Requirement::Operation))
        }
        Guarantee::Prompt {
            view,
            messages,
            flushes,
            is_operator_request,
            recovery,
        } => {
            let Some(delays) = faults.usual_delays() else {
                return Some(Requirement::NoQueues);
            };
            let within = delays.message * messages + delays.flush * flushes;
            let requests = history.served_requests(|request| view(request, None).is_some());
            let by_operators = history.served_requests(is_operator_request);
            let sample = promptness::latencies(&requests, &by_operators, faults, within, recovery);
            let is_missed = !requests.is_empty() && sample.len() < FEWEST;
            is_missed.then(|| time.unwrap_or(Requirement::Sample))
        }
        _ => time
            .or_else(|| missing_operation(guarantee, history, faults, phase_end))
            .or_else(|| {
                are_all_reads_disturbed(guarantee, history, faults)
                    .then_some(Requirement::Operation)
            }),
    }
}

/// The requirement of a checker that had enough time without faults, but no operation to judge in it.
fn missing_operation<P: Protocol>(
    guarantee: &Guarantee<P>,
    history: &History<P>,
    faults: &FaultLog,
    phase_end: Time,
) -> Option<Requirement> {
    match *guarantee {
        Guarantee::Limited { view, recovery, .. } => {
            let mut requests = history.admitted_requests(view);
            // The few requests of the recovery phase cannot exceed a limit.
            requests.retain(|it| it.invoked_at < phase_end);
            let fault_free = FaultFree::new(faults, recovery);
            let is_checked = requests
                .iter()
                .any(|it| fault_free.contains(it.invoked_at, it.returned_at));
            (!requests.is_empty() && !is_checked).then_some(Requirement::Operation)
        }
        Guarantee::NoNeedlessRefusals {
            view,
            startup,
            recovery,
            ..
        } => {
            let requests = history.limited_requests(view);
            let is_checked = needless_refusals::judges_any(&requests, faults, startup, recovery);
            (!requests.is_empty() && !is_checked).then_some(Requirement::UndisturbedKey)
        }
        Guarantee::SessionAffinity {
            view,
            lag,
            startup,
            recovery,
        } => {
            let calls = history.calls(view);
            let bounds = session_affinity::Bounds {
                lag,
                startup,
                recovery,
            };
            let mut alive =
                session_affinity::outlive_replication(&calls, faults, bounds).peekable();
            match alive.peek() {
                None => (!calls.is_empty()).then_some(Requirement::Operation),
                Some(_) => (!alive.any(|it| it)).then_some(Requirement::LongerTtl),
            }
        }
        Guarantee::Presence {
            view,
            lag,
            gone,
            recovery,
        } => {
            faults.crashed_clients().next()?;
            let bounds = presence::Bounds {
                lag,
                gone,
                recovery,
            };
            let is_checked =
                presence::checks_removal(&history.presence_responses(view), faults, bounds);
            (!is_checked).then_some(Requirement::DeadClient(gone))
        }
        _ => None,
    }
}

/// Whether a guarantee has reads that faults of their clients excuse, and faults disturbed each of them.
fn are_all_reads_disturbed<P: Protocol>(
    guarantee: &Guarantee<P>,
    history: &History<P>,
    faults: &FaultLog,
) -> bool {
    let (Guarantee::Presence { lag, recovery, .. }
    | Guarantee::Registry { lag, recovery, .. }
    | Guarantee::Fresh {
        told: lag,
        recovery,
        ..
    }) = *guarantee
    else {
        return false;
    };
    let fault_free = FaultFree::new(faults, recovery);
    let undisturbed = history.operations().iter().filter_map(|op| {
        let (request, response) = (&op.request, Some(op.response()?));
        let is_read = match guarantee {
            Guarantee::Presence { view, .. } => view(request, response)?.shown.is_some(),
            Guarantee::Registry { view, .. } => {
                matches!(view(request, response)?, RegistryCall::Sees { .. })
            }
            Guarantee::Fresh { view, .. } => match view(request, response)?.deed {
                LogOp::Reads { from, .. } | LogOp::Looks { at: from, .. } => from == ReadFrom::Own,
                LogOp::Appends(_) => false,
            },
            _ => false,
        };
        let (since, until) = (earlier(op.invoked.at, lag), op.ended.as_ref()?.0.at);
        is_read.then(|| fault_free.is_undisturbed(op.client, since, until))
    });
    let mut undisturbed = undisturbed.peekable();
    undisturbed.peek().is_some() && !undisturbed.any(|it| it)
}
