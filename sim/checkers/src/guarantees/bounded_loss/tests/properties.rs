//! Random histories: those of the reference model are valid, and on mutated ones the checker agrees with a pairwise
//! definition of the rules.

use proptest::prelude::*;

use super::*;
use crate::append_log::reference_model::{
    self, mutate, mutations, planned_faults, planned_ops, run,
};
use crate::fault_log::FaultWindow;

const SMALL: Bounds = Bounds {
    window: Span::millis(reference_model::WINDOW),
    recovery: reference_model::RECOVERY,
};

/// Returns true if a read of the source does not return an append that was acknowledged before.
fn misses(read: &LogRead, append: &LogAppend) -> bool {
    read.source == ReadFrom::Source
        && read.key == append.key
        && !read.values.contains(&append.value)
        && append
            .acknowledged()
            .is_some_and(|(at, _)| at.order < read.invoked.order)
}

fn is_missing(history: &LogHistory, append: &LogAppend) -> bool {
    let timeline = append.acknowledged().map(|(_, timeline)| timeline);
    let was_found_before = |read: &LogRead| {
        let with_value = history.reads.iter().filter(|it| {
            (it.source, it.key, it.timeline) == (read.source, read.key, read.timeline)
                && it.values.contains(&append.value)
                && append
                    .acknowledged()
                    .is_some_and(|(at, _)| at.order < it.invoked.order)
        });
        let first = with_value.min_by_key(|it| it.invoked.order);
        first.is_some_and(|it| it.returned.order < read.invoked.order)
    };
    let mut reads = history.reads.iter().filter(|read| misses(read, append));
    reads.any(|read| Some(read.timeline) <= timeline || was_found_before(read))
}

/// The first timeline in which an append is certainly lost by a failover.
fn lost_in(history: &LogHistory, append: &LogAppend) -> Option<u32> {
    let (_, timeline) = append.acknowledged()?;
    let reads = history.reads.iter();
    let newer = reads.filter(|read| misses(read, append) && read.timeline > timeline);
    newer.map(|read| read.timeline).min()
}

fn is_old(history: &LogHistory, faults: &FaultLog, append: &LogAppend) -> bool {
    let (Some(lost), Some((at, timeline))) = (lost_in(history, append), append.acknowledged())
    else {
        return false;
    };
    let grown = at.at + SMALL.window;
    let begun = append.invoked.at.since(Time::ZERO);
    let from = Time::ZERO + (begun - SMALL.recovery);
    let touches = |fault: &FaultWindow| fault.until >= from && fault.from <= grown;
    let had_its_time = begun > SMALL.recovery
        && grown <= faults.run_end()
        && !faults.fault_windows().iter().any(touches);
    let shows = |read: &&LogRead| {
        read.source == ReadFrom::Source
            && read.key == append.key
            && read.values.contains(&append.value)
            && (timeline..lost).contains(&read.timeline)
    };
    let there = history.reads.iter().filter(shows).map(|read| read.timeline);
    let there = there.max().unwrap_or(timeline);
    let follows_replication = |read: &LogRead| {
        let mut spans = faults.fault_free_spans(SMALL.recovery).into_iter();
        read.timeline == there
            && spans.any(|(from, until)| {
                let replicated = from.max(at.at) + SMALL.window;
                replicated <= until && replicated < read.invoked.at
            })
    };
    had_its_time
        || history.reads.iter().filter(shows).any(follows_replication)
        || history.appends.iter().any(|later| {
            let went_on = |(_, other)| (timeline..=there).contains(&other);
            later.invoked.at > grown && later.acknowledged().is_some_and(went_on)
        })
}

fn is_unreported(history: &LogHistory, faults: &FaultLog, append: &LogAppend) -> bool {
    let (Some(lost), Some((at, _))) = (lost_in(history, append), append.acknowledged()) else {
        return false;
    };
    let own = || {
        history
            .responses
            .iter()
            .filter(|it| it.client == append.client)
    };
    own().any(|response| {
        let is_told = |other: &LogResponse| {
            other.returned.order <= response.returned.order && other.lost.contains(&append.value)
        };
        response.timeline >= lost
            && response.invoked.order > at.order
            && faults
                .incarnation(append.client, append.invoked.at, response.returned.at)
                .is_some()
            && !own().any(is_told)
    })
}

fn goes_on_from(history: &LogHistory, report: &LogResponse, timeline: u32) -> bool {
    let is_there = |later: &LogAppend| {
        history.reads.iter().any(|read| {
            read.source == ReadFrom::Source
                && (read.key, read.timeline) == (later.key, timeline)
                && read.values.contains(&later.value)
        })
    };
    let is_later = |later: &LogAppend| {
        let acknowledged = later.acknowledged();
        later.invoked.order > report.returned.order
            && acknowledged.is_some_and(|(_, timeline)| timeline == report.timeline)
    };
    let mut appends = history.appends.iter();
    timeline == report.timeline || appends.any(|later| is_later(later) && is_there(later))
}

fn is_back(history: &LogHistory, append: &LogAppend) -> bool {
    let reports = history.responses.iter().filter(|response| {
        response.client == append.client && response.lost.contains(&append.value)
    });
    let first = reports.min_by_key(|response| response.returned.order);
    first.is_some_and(|report| {
        let shows = |read: &LogRead| {
            read.source == ReadFrom::Source
                && read.key == append.key
                && goes_on_from(history, report, read.timeline)
                && read.values.contains(&append.value)
                && read.invoked.order > report.returned.order
        };
        history.reads.iter().any(shows)
    })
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
        let some = |rule: &dyn Fn(&LogAppend) -> bool| history.appends.iter().any(rule);
        let said = LossChecker::new(&history, &faults, SMALL).violations();
        let expected = [
            some(&|append| is_missing(&history, append)),
            some(&|append| is_old(&history, &faults, append)),
            some(&|append| is_unreported(&history, &faults, append)),
            some(&|append| is_back(&history, append)),
        ];
        prop_assert_eq!(said.map(|violations| !violations.is_empty()), expected);
    }
}
