//! Random histories: the checker agrees with a pairwise definition of the rules.

use proptest::prelude::*;

use crate::fault_log::FaultWindow;
use crate::test_util::random_faults;

use super::*;

/// In milliseconds, as all instants here.
const SMALL: Bounds = Bounds {
    lag: Span::millis(3),
    gone: Span::millis(4),
    recovery: Span::millis(5),
};

/// An operation of a random history.
#[derive(Clone, Debug)]
struct PlannedOp {
    client: u32,
    key: u32,
    /// 0: a withdrawal; 1 or 2: a publication; more: a read.
    kind: u8,
    begins: u64,
    takes: u64,
    is_answered: bool,
    /// The indices of the updates whose values the read returns.
    shown: Vec<usize>,
}

fn planned_ops() -> impl Strategy<Value = Vec<PlannedOp>> {
    let what = (1..4u32, 1..3u32, 0..8u8);
    let when = (0..40u64, 0..6u64, prop::bool::weighted(0.8));
    let op = (what, when, prop::collection::vec(0..8usize, 0..3));
    let op = op.prop_map(
        |((client, key, kind), (begins, takes, is_answered), shown)| PlannedOp {
            client,
            key,
            kind,
            begins,
            takes,
            is_answered,
            shown,
        },
    );
    prop::collection::vec(op, 1..24)
}

/// The history of planned operations. Most returned values were published by the client and under the key that the read
/// names.
fn history(ops: &[PlannedOp]) -> RegistryHistory {
    let mut history = RegistryHistory::default();
    let moment = |at: u64, ends: bool, number: usize| Moment {
        at: ms(at),
        order: (2 * at + u64::from(ends)) * 1_000 + number as u64,
    };
    for (number, op) in ops.iter().enumerate().filter(|(_, op)| op.kind < 3) {
        let ended = moment(op.begins + op.takes, true, number);
        history.updates.push(RegistryUpdate {
            client: c(op.client),
            op: OpId(number as u32),
            key: Key(op.key),
            value: (op.kind > 0).then(|| value(number as u64)),
            invoked: moment(op.begins, false, number),
            acknowledged: op.is_answered.then_some(ended),
        });
    }
    for (number, op) in ops.iter().enumerate().filter(|(_, op)| op.kind > 2) {
        let published = |update: &RegistryUpdate| Some((update.client, update.value?));
        let of_key = history.updates.iter();
        let of_key = of_key.filter(|update| update.key == Key(op.key) || op.kind > 6);
        let all: Vec<(NodeId, Value)> = of_key.filter_map(published).collect();
        let shown = op.shown.iter().filter_map(|place| all.get(*place));
        history.reads.push(RegistryRead {
            client: c(op.client),
            op: OpId(number as u32),
            key: Key(op.key),
            found: shown.copied().collect(),
            invoked: moment(op.begins, false, number),
            returned: moment(op.begins + op.takes, true, number),
        });
    }
    history
}

/// Returns true if a fault excuses either of two clients.
fn is_excused(faults: &FaultLog, since: Time, until: Time, (one, other): (NodeId, NodeId)) -> bool {
    let Some(from) = since
        .as_nanos()
        .checked_sub(SMALL.recovery.as_nanos())
        .filter(|from| *from > 0)
    else {
        return true;
    };
    let from = Time::from_nanos(from);
    let touches = |fault: &FaultWindow| fault.until >= from && fault.from <= until;
    let has_fault = |client| faults.has_fault(Scope::Node(client), from, until);
    faults.fault_windows().iter().any(touches) || has_fault(one) || has_fault(other)
}

/// The updates whose values a read returned, without phantom values.
fn updates_found<'a>(
    history: &'a RegistryHistory,
    read: &'a RegistryRead,
) -> Vec<&'a RegistryUpdate> {
    let is_shown = |update: &&RegistryUpdate| {
        let shown = |value| read.found.contains(&(update.client, value));
        update.key == read.key && update.value.is_some_and(shown)
    };
    history.updates.iter().filter(is_shown).collect()
}

fn incarnation_of(faults: &FaultLog, update: &RegistryUpdate) -> usize {
    let before = faults.crashes(update.client).iter();
    before.filter(|at| **at <= update.invoked.at).count()
}

fn has_no_phantoms(history: &RegistryHistory, faults: &FaultLog, read: &RegistryRead) -> bool {
    let all = updates_found(history, read);
    let publisher = |place: usize| {
        let (client, value) = read.found[place];
        let update = all.iter().find(|update| update.value == Some(value));
        (client, update.map(|update| incarnation_of(faults, update)))
    };
    let twice = |one: &usize| (0..*one).any(|other| publisher(other) == publisher(*one));
    let is_known = |(_, value): &(NodeId, Value)| {
        let of_value = all.iter().find(|update| update.value == Some(*value));
        of_value.is_some_and(|update| update.invoked.order < read.returned.order)
    };
    read.found.iter().all(is_known) && !(0..read.found.len()).any(|one| twice(&one))
}

fn is_non_monotonic(history: &RegistryHistory, faults: &FaultLog, read: &RegistryRead) -> bool {
    let incarnation = |read: &RegistryRead| {
        faults
            .incarnation(read.client, read.invoked.at, read.returned.at)
            .map(|incarnation| (read.client, incarnation))
    };
    let binds = |before: &&RegistryRead| {
        before.key == read.key
            && incarnation(read).is_some()
            && incarnation(before) == incarnation(read)
            && before.returned.order < read.invoked.order
    };
    let older = |newer: &RegistryUpdate| {
        let is_older = |update: &&RegistryUpdate| {
            update.client == newer.client
                && incarnation_of(faults, update) == incarnation_of(faults, newer)
                && update.invoked.order < newer.invoked.order
        };
        updates_found(history, read).iter().any(is_older)
    };
    let mut before = history.reads.iter().filter(binds);
    before.any(|before| updates_found(history, before).into_iter().any(older))
}

fn is_stale(history: &RegistryHistory, faults: &FaultLog, read: &RegistryRead) -> bool {
    (1..4).map(c).any(|publisher| {
        let begun = |update: &&RegistryUpdate| {
            update.client == publisher
                && update.key == read.key
                && update.invoked.order < read.returned.order
        };
        let begun = history.updates.iter().filter(begun);
        let is_due = |it: Moment| it.at + SMALL.lag <= read.invoked.at;
        let due = begun
            .clone()
            .filter(|update| update.acknowledged.is_some_and(is_due));
        let Some(newest) = due.max_by_key(|update| update.invoked.order) else {
            return false;
        };
        let of_life = |(client, value): &&(NodeId, Value)| {
            let all = updates_found(history, read);
            let update = all.into_iter().find(|update| update.value == Some(*value));
            *client == publisher
                && update.is_some_and(|update| {
                    incarnation_of(faults, update) == incarnation_of(faults, newest)
                })
        };
        let shown = read.found.iter().rfind(of_life);
        let until = read.returned.at;
        let since = Time::ZERO + (read.invoked.at.since(Time::ZERO) - SMALL.lag);
        let returned = |client| {
            let from = Time::ZERO + (since.since(Time::ZERO) - SMALL.recovery);
            faults.has_restarted(client, from, until)
        };
        let explains = |update: &RegistryUpdate| {
            update.invoked.order >= newest.invoked.order
                && update.value == shown.map(|(_, value)| *value)
        };
        // A value from the future violates rule 1.
        !begun.chain(updates_found(history, read)).any(explains)
            && !is_excused(faults, since, until, (publisher, read.client))
            && !returned(publisher)
            && !returned(read.client)
            && !faults.has_crashed(publisher, newest.invoked.at, until)
    })
}

fn returns_crashed_publisher(
    history: &RegistryHistory,
    faults: &FaultLog,
    read: &RegistryRead,
) -> bool {
    updates_found(history, read).into_iter().any(|update| {
        let mut crashes = faults.crashes(update.client).iter();
        let Some(crashed) = crashes.find(|at| **at > update.invoked.at).copied() else {
            return false;
        };
        let until = read.returned.at;
        let since = Time::ZERO + (read.invoked.at.since(Time::ZERO) - SMALL.gone);
        let from = Time::ZERO + (since.since(Time::ZERO) - SMALL.recovery);
        read.invoked.at >= crashed + SMALL.gone
            && !is_excused(faults, since, until, (update.client, read.client))
            && !faults.has_restarted(read.client, from, until)
            && !faults.has_restarted(update.client, from, update.invoked.at)
    })
}

fn is_resurrected(history: &RegistryHistory, faults: &FaultLog, read: &RegistryRead) -> bool {
    let watcher = |read: &RegistryRead| {
        let incarnation = faults.incarnation(read.client, read.invoked.at, read.returned.at);
        Some((read.key, read.client, incarnation?))
    };
    let ended_before = |order| {
        let reads = history.reads.iter();
        let reads = reads.filter(|it| watcher(it).is_some() && watcher(it) == watcher(read));
        reads.filter(move |it| it.returned.order < order)
    };
    let Some(absent) = ended_before(read.returned.order).max_by_key(|it| it.returned.order) else {
        return false;
    };
    let (since, until) = (earlier(absent.invoked.at, SMALL.lag), read.returned.at);
    let has_restarted =
        |client| faults.has_restarted(client, earlier(since, SMALL.recovery), until);
    updates_found(history, read).into_iter().any(|update| {
        ended_before(absent.invoked.order).any(|it| updates_found(history, it).contains(&update))
            && absent.returned.order < read.invoked.order
            && absent.found.iter().all(|it| it.0 != update.client)
            && !is_excused(faults, since, until, (update.client, read.client))
            && !has_restarted(update.client)
            && !has_restarted(read.client)
    })
}

proptest! {
    #![proptest_config(crate::test_util::seeded())]

    #[test]
    fn checker_agrees_with_the_pairwise_rules(
        ops in planned_ops(),
        planned in prop::collection::vec((0..SCOPES.len(), 0..40u64, 0..10u64), 0..3),
        crashes in prop::collection::vec((1..4u32, 1..30u64, 0..6u64), 0..4),
    ) {
        let (history, faults) = (history(&ops), random_faults(&planned, &crashes));
        let registry = RegistryChecker::new(&history, &faults, SMALL);
        let some = |rule: &dyn Fn(&RegistryRead) -> bool| history.reads.iter().any(rule);
        prop_assert_eq!(
            !registry.phantom_values().is_empty(),
            some(&|read| !has_no_phantoms(&history, &faults, read))
        );
        prop_assert_eq!(!registry.non_monotonic_reads().is_empty(), some(&|read| is_non_monotonic(&history, &faults, read)));
        prop_assert_eq!(!registry.resurrections().is_empty(), some(&|read| is_resurrected(&history, &faults, read)));
        prop_assert_eq!(!registry.stale_reads().is_empty(), some(&|read| is_stale(&history, &faults, read)));
        prop_assert_eq!(!registry.crashed_publishers().is_empty(), some(&|read| returns_crashed_publisher(&history, &faults, read)));
    }
}
