//! Random histories: those of the reference model are valid, and on mutated ones the checker agrees with a pairwise
//! definition of the rules.

use netsplit::Time;
use proptest::prelude::*;

use super::*;
use crate::append_log::reference_model::{
    self, mutate, mutations, planned_faults, planned_ops, run,
};
use crate::fault_log::FaultWindow;

const SMALL: Bounds = Bounds {
    cached: Span::millis(reference_model::CACHED),
    told: Span::millis(reference_model::TOLD),
    recovery: reference_model::RECOVERY,
};

/// The requests that the source had answered at a moment, each with its invocation and timeline.
fn source_responses(history: &LogHistory, by: Moment) -> Vec<(Time, u32)> {
    let source = history
        .reads
        .iter()
        .filter(|it| it.source == ReadFrom::Source);
    let reads = source.map(|read| (read.returned.order, read.invoked.at, read.timeline));
    let appends = history.appends.iter().filter_map(|append| {
        let (at, timeline) = append.acknowledged()?;
        Some((at.order, append.invoked.at, timeline))
    });
    let by = reads
        .chain(appends)
        .filter(|(order, ..)| *order <= by.order);
    by.map(|(_, at, timeline)| (at, timeline)).collect()
}

/// The moment from which an acknowledged append is known to be in a timeline.
fn present_since(history: &LogHistory, append: &LogAppend, timeline: u32) -> Option<Moment> {
    let (at, acknowledged_in) = append.acknowledged()?;
    if acknowledged_in >= timeline {
        return Some(at);
    }
    let reads = history.reads.iter().filter(|read| {
        (read.source, read.key, read.timeline) == (ReadFrom::Source, append.key, timeline)
            && read.invoked.order > at.order
            && read.values.contains(&append.value)
    });
    Some(reads.min_by_key(|read| read.invoked.order)?.returned)
}

fn is_stale(history: &LogHistory, append: &LogAppend, read: &LogRead, late: Span) -> bool {
    read.key == append.key
        && !read.values.contains(&append.value)
        && present_since(history, append, read.timeline)
            .is_some_and(|at| at.order < read.invoked.order && at.at + late <= read.invoked.at)
}

/// Returns true if a server had a fault since a cached entry can have been filled in.
fn may_hold_old_entry(faults: &FaultLog, read: &LogRead) -> bool {
    let from = earlier(read.invoked.at, SMALL.told + SMALL.cached + SMALL.recovery);
    let touches = |fault: &FaultWindow| fault.until >= from && fault.from <= read.returned.at;
    from == Time::ZERO || faults.fault_windows().iter().any(touches)
}

fn is_excused(history: &LogHistory, faults: &FaultLog, read: &LogRead) -> bool {
    let since = earlier(read.invoked.at, SMALL.told);
    let until = read.returned.at;
    let touches = |from: Time| {
        let touches = |fault: &FaultWindow| fault.until >= from && fault.from <= until;
        from == Time::ZERO || faults.fault_windows().iter().any(touches)
    };
    let from = earlier(since, SMALL.recovery);
    let of_source = source_responses(history, read.returned);
    touches(from)
        || faults.has_fault(Scope::Node(read.client), from, until)
        || faults.has_restarted(read.client, from, until)
        || of_source
            .iter()
            .all(|(at, _)| touches(earlier(*at, SMALL.recovery)))
}

proptest! {
    #![proptest_config(crate::test_util::seeded())]

    #[test]
    fn reference_model_satisfies_the_guarantee(ops in planned_ops(), planned in planned_faults()) {
        let (ops, faults) = run(&ops, &planned);
        prop_assert_eq!(check(&log_history(ops), &faults, SMALL), Findings::default());
    }

    #[test]
    fn checker_agrees_with_the_pairwise_rules(ops in planned_ops(), planned in planned_faults(), mutations in mutations()) {
        let (mut ops, faults) = run(&ops, &planned);
        mutate(&mut ops, &mutations);
        let history = log_history(ops);
        let some = |rule: &dyn Fn(&LogAppend, &LogRead) -> bool| {
            let mut reads = history.reads.iter();
            reads.any(|read| history.appends.iter().any(|append| rule(append, read)))
        };
        let said = violations(&history, &faults, SMALL);
        let expected = [
            some(&|append, read| {
                let late = if may_hold_old_entry(&faults, read) { SMALL.cached } else { SMALL.told };
                read.source == ReadFrom::Cache && is_stale(&history, append, read, late)
            }),
            some(&|append, read| {
                let newest = source_responses(&history, read.returned).into_iter().map(|(_, timeline)| timeline).max();
                let timeline = newest.unwrap_or(0).max(read.timeline);
                read.source == ReadFrom::Own
                    && is_stale(&history, append, &LogRead { timeline, ..read.clone() }, SMALL.told)
                    && !is_excused(&history, &faults, read)
            }),
        ];
        prop_assert_eq!(said.map(|violations| !violations.is_empty()), expected);
    }
}
