//! Grouping of reads into branches, and the conversion of histories.

use netsplit::kv::{Request, Response, Revision};
use netsplit::{Guarantee, LogCall, LogOp, Outcome, Span};

use proptest::collection::vec;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use proptest::{prop_assert, prop_assert_eq, proptest};

use super::branches::{Branches, timelines};
use super::reference_model::{self, RECOVERY, mutate, mutations, planned_faults, planned_ops, run};
use super::test_history::{log_history, read};
use super::*;
use crate::bounded_loss;
use crate::guarantees::{bounded_staleness, exactly_once};
use crate::history::{AnyView, History};
use crate::kv_mode::KvMode;
use crate::test_util::{KEY, c, evidence, findings, is_used, ms, no_faults, value};

#[test]
fn reads_of_prefixes_of_one_list_form_a_branch() {
    let shown: [&[u64]; 6] = [&[1], &[1, 2, 3], &[2, 1], &[], &[1, 2], &[2]];
    let reads = (0..).zip(shown);
    let reads = reads.map(|(at, shown)| read(1, ms(10 * at), shown));
    let other_timeline = read(1, ms(90), &[1]).in_timeline(2);
    let history = log_history(reads.chain([other_timeline]));
    let branches = Branches::of(&history.reads);
    let sizes = branches.logs().flat_map(timelines).map(|of_timeline| {
        let sizes = of_timeline.iter().map(|branch| branch.reads.len());
        sizes.collect::<Vec<_>>()
    });
    assert_eq!(sizes.collect::<Vec<_>>(), [vec![4, 2], vec![1]]);
}

#[test]
fn branch_finds_reads_with_and_without_a_value() {
    let shown: [&[u64]; 4] = [&[1], &[1, 2, 3], &[1, 2], &[1, 2, 3]];
    let reads = (1..).zip(shown);
    let reads = reads.map(|(at, shown)| read(1, ms(10 * at), shown));
    let history = log_history(reads);
    let branches = Branches::of(&history.reads);
    let branch = &branches.in_timeline(KEY, 1)[0];
    let at = |read: &LogRead| read.op.0;
    let entries = branch
        .new_entries()
        .map(|((_, value), read)| (value.name, at(read)));
    assert_eq!(entries.collect::<Vec<_>>(), [(1, 10), (2, 20), (3, 20)]);
    let after = |place: usize| history.reads[place].returned;
    let without = |name, place| {
        branch
            .read_without(value(name), after(place), Span::ZERO)
            .map(at)
    };
    assert_eq!(
        [1, 2, 3, 4].map(|name| without(name, 0)),
        [None, None, Some(30), Some(30)]
    );
    assert_eq!([3, 4].map(|name| without(name, 2)), [None, Some(40)]);
    assert_eq!(without(4, 3), None);
    // The third read is invoked at 30, which is 19 after the first returned.
    let late = |by| branch.read_without(value(3), after(0), by).map(at);
    assert_eq!(late(Span::millis(19)), Some(30));
    assert_eq!(late(Span::millis(19) + Span::nanos(1)), None);
    let with = |name, place| branch.read_with(value(name), after(place)).map(at);
    assert_eq!(
        [1, 3, 4].map(|name| with(name, 0)),
        [Some(20), Some(20), None]
    );
    assert_eq!(with(3, 1), Some(40));
}

#[test]
fn values_of_earlier_timelines_are_not_checked_again() {
    let names: Vec<u64> = (1..=100).collect();
    let reads = (1..=100).map(|n| read(1, ms(10 * n), &names[..n as usize]).in_timeline(n as u32));
    let history = log_history(reads);
    let branches = Branches::of(&history.reads);
    for (branch, name) in branches.logs().flatten().zip(1..) {
        assert_eq!(branch.new_entries().count(), 1);
        assert!(branch.is_stable(value(name)));
        let due = branches.read_after(KEY, branch.timeline(), branch.longest.invoked);
        assert_eq!(due.len(), 1);
    }
}

proptest! {
    #![proptest_config(crate::test_util::seeded())]

    #[test]
    fn index_agrees_with_a_search_of_all_reads(reads in vec((1..5u32, vec(1..4u64, 0..5)), 1..10), name in 1..4u64) {
        let reads = (1..).zip(&reads).map(|(at, (timeline, shown))| read(1, ms(10 * at), shown).in_timeline(*timeline));
        let history = log_history(reads);
        let branches = Branches::of(&history.reads);
        let (log, _) = branches.split(KEY, u32::MAX);
        let value = value(name);
        for (index, branch) in log.iter().enumerate() {
            let position = branch.longest.values.iter().position(|held| *held == value);
            prop_assert_eq!(branch.position(value), position);
            let is_listed = branches.containing(KEY, value).any(|it| it.longest.op == branch.longest.op);
            prop_assert_eq!(is_listed, position.is_some());
            let mut later = log[index..].iter().flat_map(|it| &it.reads);
            prop_assert!(!branch.is_stable(value) || later.all(|read| read.values.contains(&value)));
        }
    }
}

/// A view in which a put is an append, a get reads the source, and a compare-and-set reads a cache, and its response
/// reports the expected value as lost. The revision is the timeline.
fn view(request: &Request, response: Option<&Response>) -> Option<LogCall> {
    let found = |response: &Response| match response {
        Response::Found(found, _) => found.iter().copied().collect(),
        Response::Written(_) => [].into(),
    };
    let shown = response.map(found);
    let (op, lost) = match request {
        Request::Put(_, value) => (LogOp::Appends(*value), None),
        Request::Get(_) => (
            LogOp::Reads {
                from: ReadFrom::Source,
                values: shown.as_deref().map(Into::into),
            },
            None,
        ),
        Request::Cas(_, lost, _) => (
            LogOp::Looks {
                at: ReadFrom::Cache,
                shown,
            },
            *lost,
        ),
        Request::Delete(_) => return None,
    };
    let timeline = response.map(|response| match response {
        Response::Found(_, Revision(timeline)) | Response::Written(Revision(timeline)) => {
            *timeline as u32
        }
    });
    Some(LogCall {
        key: request.key(),
        deed: op,
        era: timeline,
        lost: lost.into_iter().collect(),
    })
}

fn written(timeline: u64) -> Option<Outcome<Response>> {
    Some(Outcome::Ok(Response::Written(Revision(timeline))))
}

fn found(name: Option<u64>, timeline: u64) -> Option<Outcome<Response>> {
    Some(Outcome::Ok(Response::Found(
        name.map(value),
        Revision(timeline),
    )))
}

/// A history of appends of c1 and reads of c2 that take a millisecond each.
fn history(
    operations: impl IntoIterator<Item = (u64, Request, Option<Outcome<Response>>)>,
) -> History<KvMode> {
    let mut history = History::default();
    for (at, request, outcome) in operations {
        let client = match request {
            Request::Put(..) => c(1),
            _ => c(2),
        };
        let op = history.invoke(ms(at), client, request);
        if let Some(outcome) = outcome {
            history.end(ms(at + 1), op, outcome);
        }
    }
    history
}

#[test]
fn history_is_converted_for_the_checkers() {
    let history = history([
        (10, Request::Put(KEY, value(1)), written(1)),
        (20, Request::Put(KEY, value(2)), Some(Outcome::Failed)),
        (30, Request::Put(KEY, value(3)), Some(Outcome::Unknown)),
        (40, Request::Put(KEY, value(4)), None),
        (50, Request::Delete(KEY), written(1)),
        (60, Request::Get(KEY), found(Some(1), 2)),
        (70, Request::Get(KEY), Some(Outcome::Failed)),
        (80, Request::Get(KEY), None),
        (
            90,
            Request::Cas(KEY, Some(value(1)), value(5)),
            found(None, 3),
        ),
    ]);
    let LogHistory {
        appends,
        reads,
        responses,
    } = history.erased().log_history(&AnyView::new(view));
    let found = appends
        .iter()
        .map(|append| (append.value.name, append.acknowledged().map(|it| it.1)));
    assert_eq!(
        found.collect::<Vec<_>>(),
        [(1, Some(1)), (2, None), (3, None), (4, None)]
    );
    let ends = appends.iter().map(|append| append.outcome).skip(1);
    assert_eq!(
        ends.collect::<Vec<_>>(),
        [
            AppendOutcome::Failed,
            AppendOutcome::Unknown,
            AppendOutcome::Unknown
        ]
    );
    assert_eq!(
        appends[0].to_string(),
        "c1 appended v1 to k1 at 0.010000s (#0)"
    );
    let found = reads
        .iter()
        .map(|read| (read.to_string(), read.timeline, read.values.len()));
    assert_eq!(
        found.collect::<Vec<_>>(),
        [
            ("c2 read k1 at 0.060000s (#5)".to_owned(), 2, 1),
            ("c2 read a cache of k1 at 0.090000s (#8)".to_owned(), 3, 0),
        ]
    );
    let found = responses
        .iter()
        .map(|response| (response.op.0, response.timeline, response.lost.len()));
    assert_eq!(found.collect::<Vec<_>>(), [(0, 1, 0), (5, 2, 0), (8, 3, 1)]);
}

/// Returns true if a guarantee is violated by a value that is acknowledged at 2001 and missing at 3000.
fn is_violated(guarantee: &Guarantee<KvMode>, read: Request, timeline: u64) -> bool {
    assert!(!is_used(guarantee, &History::default()));
    let history = history([
        (2_000, Request::Put(KEY, value(1)), written(1)),
        (3_000, read, found(None, timeline)),
    ]);
    assert!(is_used(guarantee, &history));
    evidence(findings(guarantee, &history, &no_faults())).is_some()
}

#[test]
fn guarantee_passes_its_bounds_to_the_checker() {
    let lost = |window, recovery, timeline| {
        let guarantee = Guarantee::BoundedLoss {
            view,
            window: Span::millis(window),
            recovery: Span::millis(recovery),
        };
        is_violated(&guarantee, Request::Get(KEY), timeline)
    };
    assert!(lost(100, 1_000, 1) && lost(100, 1_000, 2));
    assert!(lost(100, 1_999, 2) && !lost(100, 2_000, 2));
    assert!(lost(97_999, 1_000, 2) && !lost(98_000, 1_000, 2));
    let stale = |cached| {
        let guarantee = Guarantee::Fresh {
            view,
            cached: Span::millis(cached),
            told: Span::millis(cached),
            recovery: Span::ZERO,
        };
        is_violated(&guarantee, Request::Cas(KEY, None, value(2)), 1)
    };
    assert!(stale(999) && !stale(1_000));
    assert!(!is_violated(
        &Guarantee::ExactlyOnce(view),
        Request::Get(KEY),
        1
    ));
    let never_appended = history([(10, Request::Get(KEY), found(Some(1), 1))]);
    let result = findings(&Guarantee::ExactlyOnce(view), &never_appended, &no_faults());
    assert!(evidence(result).is_some());
}

#[test]
fn random_histories_violate_every_rule_and_the_reference_model_loses_appends() {
    let mut runner = TestRunner::deterministic();
    let strategy = (planned_ops(), planned_faults(), mutations());
    let (mut losses, mut rejections) = (0, 0);
    let mut missing = vec![
        "which failed",
        " twice",
        "has forked",
        ", and then c2 appended",
        "read less than before",
        "without a failover",
        "although there was no fault",
        "before the failover",
        "does not report it",
        "which was reported lost",
        "a cache of k1 at",
        "its copy of k1 at",
    ];
    for _ in 0..2_000 {
        if missing.is_empty() && losses.min(rejections) > 5 {
            break;
        }
        let tree = strategy.new_tree(&mut runner).expect("nothing is rejected");
        let (ops, planned, mutations) = tree.current();
        let (mut ops, faults) = run(&ops, &planned);
        let good = log_history(ops.clone());
        losses += good
            .responses
            .iter()
            .filter(|it| !it.lost.is_empty())
            .count();
        rejections += good
            .appends
            .iter()
            .filter(|it| it.outcome == AppendOutcome::Failed)
            .count();
        mutate(&mut ops, &mutations);
        let spoilt = log_history(ops);
        let recovery = RECOVERY;
        let loss = bounded_loss::Bounds {
            window: Span::millis(reference_model::WINDOW),
            recovery,
        };
        let age = bounded_staleness::Bounds {
            cached: Span::millis(reference_model::CACHED),
            told: Span::millis(reference_model::TOLD),
            recovery,
        };
        for result in [
            exactly_once::check(&spoilt, &faults),
            bounded_loss::check(&spoilt, &faults, loss),
            bounded_staleness::check(&spoilt, &faults, age),
        ] {
            if let Some(evidence) = result.evidence() {
                missing.retain(|words| !evidence.contains(words));
            }
        }
    }
    assert!(losses.min(rejections) > 5, "{losses} {rejections}");
    assert_eq!(missing, [""; 0]);
}
