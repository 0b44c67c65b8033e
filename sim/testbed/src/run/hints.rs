//! Hints that a setting of the scenario may be the cause of an unexpected violation.

use netsplit::plural::counted;
use netsplit::{Span, Time, Violation};

use crate::faults::FaultSpec;
use crate::setup::Setup;
use crate::world::FaultRecord;
use netsplit_checkers::fault_log::FaultLog;

/// Appends the hints that apply to the first violation.
pub(super) fn add(setup: &Setup, log: &FaultLog, violations: &mut [Violation]) {
    if setup.expect.violated.is_empty()
        && let Some(first) = violations.first_mut()
    {
        let beyond = "the scenario goes beyond the fault model, so this need not be a bug";
        let hints = [
            // Real servers have no fault model but what their file says.
            (setup.checks.beyond_fault_model && !setup.is_described_by_options)
                .then(|| beyond.to_owned()),
            clocks_apart(setup, log),
            slow_flushes(setup, first.broken),
        ];
        first.notes.extend(hints.into_iter().flatten());
        for violation in violations {
            let hint = lost_conflict(setup, log, violation);
            violation.notes.extend(hint);
        }
    }
}

/// Names the faults that have struck at a point or on one file before the first violation, each once.
pub(super) fn add_points(setup: &Setup, faults: &[FaultRecord], violations: &mut [Violation]) {
    let Some(first) = violations.first_mut() else {
        return;
    };
    let is_narrow = |spec: &FaultSpec| !spec.is_step() && spec.is_narrow();
    for (index, _) in setup
        .faults
        .iter()
        .enumerate()
        .filter(|(_, spec)| is_narrow(spec))
    {
        let mut own = faults
            .iter()
            .filter(|record| record.spec == Some(index) && record.at <= first.at);
        if let Some(FaultRecord { at, text, .. }) = own.next() {
            let again = match own.count() {
                0 => String::new(),
                more => format!(", and {}", counted(more, "more time")),
            };
            first
                .notes
                .push(format!("the fault: {text} (at {at}{again})"));
        }
    }
}

/// `durable` lets the later write in real time win. A store whose replicas only converge need not, if its servers cannot tell which that is.
fn lost_conflict(setup: &Setup, log: &FaultLog, violation: &Violation) -> Option<String> {
    let has = |name| setup.checkers.iter().any(|checker| checker.name == name);
    let only_converges = has("replicas_agree") && !has("linearizable");
    let (from, until) = (Time::ZERO, violation.at);
    let may_misorder =
        log.was_partitioned(from, until) || log.clock_skew_in(from, until) > Span::ZERO;
    (violation.broken == "durable" && only_converges && may_misorder).then(|| {
        "`durable` demands that the later write wins, also if clocks are wrong or servers are separated. \
         If the store settles conflicts by timestamps, check `last_write_wins` in its place"
            .to_owned()
    })
}

/// Clocks left the fault model. Validation sees one fault at a time, but their errors add up.
fn clocks_apart(setup: &Setup, log: &FaultLog) -> Option<String> {
    let (apart, most) = (log.clocks_apart, setup.contract.fault_model.clocks_apart?);
    (apart > most).then(|| format!(
        "the wall clocks of servers were up to {apart} apart in this run, and the mode survives up to {most}"
    ))
}

/// A flush before the request and one before the response fill a timeout. Validation does not know whether servers wait for them.
fn slow_flushes(setup: &Setup, violated: &str) -> Option<String> {
    let timeouts = setup.contract.answer_timeouts.iter();
    let shortest = timeouts
        .filter(|it| it.answers > 0)
        .min_by_key(|it| it.round_trip)?;
    let (flush, round_trip) = (setup.disk.flush.max, shortest.round_trip);
    if !matches!(violated, "recovers" | "available") || flush * 2 < round_trip {
        return None;
    }
    let remedy = shortest
        .option
        .map(|it| format!(", or raise `{it}` under [options]"));
    Some(format!(
        "a flush takes up to {flush}, and servers have to answer each other within {round_trip}: lower `flush`{}",
        remedy.unwrap_or_default()
    ))
}
