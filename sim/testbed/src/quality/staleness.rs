//! Staleness of reads.
//!
//! For each acknowledged write: the time until the start of the last read that returned something older; zero if there is
//! none. Reads are samples, so the result can be too short by the time between two of them.

use std::borrow::Cow;
use std::ops::Range;

use hashbrown::HashMap;
use netsplit::kv::{Key, Request, Value, ValueList};
use netsplit::sorted::SharedSort;
use netsplit::{NodeId, SortedMap, Span, Time};
use rustc_hash::FxBuildHasher;

use netsplit_checkers::append_log::{AppendOutcome, LogHistory, LogRead};
use netsplit_checkers::fault_log::FaultLog;
use netsplit_checkers::history::AnyHistory;
use netsplit_checkers::profile::{CheckedOperations, CheckerProfile, Property};
use netsplit_checkers::service_registry::{RegistryHistory, RegistryRead};
use netsplit_checkers::{Call, Checkers};

/// Writes and reads of one key, each with its position in the order of the key.
#[derive(Default)]
struct KeyHistory {
    /// Acknowledgements of writes.
    changes: Vec<(Time, u64)>,
    /// Starts of reads, with the position of what they returned.
    reads: Vec<(Time, u64)>,
}

/// Staleness of the writes acknowledged in the first two thirds of a span. Later ones leave too little time for reads.
pub(crate) fn lags(
    checkers: &Checkers,
    history: AnyHistory<'_>,
    faults: &FaultLog,
    span: (Time, Time),
) -> Vec<Span> {
    // Weaker guarantees of the same mode allow staler reads, so they are measured first.
    let weak = checkers
        .iter()
        .find_map(|it| of_weak_reads(&it.profile, history, faults, false));
    let linearizable = || {
        Some(of_calls(
            &history.calls(checkers.linearizable_view()?),
            None,
        ))
    };
    lags_within(weak.or_else(linearizable).unwrap_or_default(), span)
}

fn lags_within(keys: Vec<KeyHistory>, (from, until): (Time, Time)) -> Vec<Span> {
    let counted = from..from + until.since(from) * 2 / 3;
    let mut lags = Vec::new();
    for key in keys {
        lags.extend(key.lags(&counted));
    }
    lags
}

/// The history of each key under a guarantee, if that allows stale reads.
fn of_weak_reads(
    profile: &CheckerProfile,
    history: AnyHistory<'_>,
    faults: &FaultLog,
    values_expire: bool,
) -> Option<Vec<KeyHistory>> {
    if !profile.has(Property::AllowsStaleReads) {
        return None;
    }
    match &profile.operations {
        CheckedOperations::Store(view, _) => {
            let calls = history.calls(view);
            let skew = || faults.clock_skew_in(Time::ZERO, Time::NEVER) * 2;
            let removals = values_expire.then(|| Removals::of(&calls, skew()));
            Some(of_calls(&calls, removals.as_ref()))
        }
        CheckedOperations::Registry(view) => {
            Some(of_registry(&history.registry_history(view), faults))
        }
        CheckedOperations::Log(view, _) => Some(of_logs(&history.log_history(view))),
        _ => None,
    }
}

/// Answer that did not show a write acknowledged before the read began.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct StaleAnswer {
    /// Time since the acknowledgement of the first write that was missing.
    pub age: Span,
    /// Start of the read.
    pub at: Time,
}

/// The oldest stale answer of a run, for modes that allow stale reads.
pub(super) fn oldest(
    checkers: &Checkers,
    history: AnyHistory<'_>,
    faults: &FaultLog,
) -> Option<StaleAnswer> {
    let expires = checkers.any_has(Property::IsExpiry);
    let mut oldest = None;
    for guarantee in checkers.iter() {
        for key in of_weak_reads(&guarantee.profile, history, faults, expires).unwrap_or_default() {
            oldest = oldest.max(key.oldest_answer());
        }
    }
    oldest
}

impl KeyHistory {
    /// Adds a read. Of successive reads with the same result only the last one is kept, since it is the stalest.
    fn add_read(&mut self, at: Time, shown: u64) {
        match self.reads.last_mut() {
            Some((last, same)) if *same == shown => *last = at.max(*last),
            _ => self.reads.push((at, shown)),
        }
    }

    fn oldest_answer(mut self) -> Option<StaleAnswer> {
        // Acknowledgement of the earliest write from each position on.
        self.changes.sort_by_number(|(_, order)| *order);
        let mut earliest = Time::NEVER;
        for (at, _) in self.changes.iter_mut().rev() {
            earliest = earliest.min(*at);
            *at = earliest;
        }
        let answers = self.reads.iter().filter_map(|(at, shown)| {
            let newer = self.changes.partition_point(|(_, order)| order <= shown);
            let (acknowledged, _) = self.changes.get(newer)?;
            (at > acknowledged).then(|| StaleAnswer {
                age: at.since(*acknowledged),
                at: *at,
            })
        });
        answers.max()
    }

    /// Staleness of the writes that were acknowledged in a span.
    fn lags(mut self, counted: &Range<Time>) -> Vec<Span> {
        // Start of the last read up to each position.
        self.reads.sort_by_number(|(_, shown)| *shown);
        let mut last = Time::ZERO;
        for (at, _) in &mut self.reads {
            last = last.max(*at);
            *at = last;
        }
        let lag = |(acknowledged, order): &(Time, u64)| {
            let behind = &self.reads[..self.reads.partition_point(|(_, shown)| shown < order)];
            let later = behind.last().filter(|(at, _)| at > acknowledged);
            later.map_or(Span::ZERO, |(at, _)| at.since(*acknowledged))
        };
        let changes = self.changes.iter().filter(|(at, _)| counted.contains(at));
        changes.map(lag).collect()
    }
}

/// For each key, the newest revision that may have expired or been deleted by each time, in the order of time.
struct Removals(SortedMap<Key, Vec<(Time, u64)>>);

impl Removals {
    /// Removals by these calls, if clocks can end a life earlier by `skew`. A write of unknown outcome may have any revision.
    fn of(calls: &[Call], skew: Span) -> Removals {
        let mut keys: SortedMap<Key, Vec<(Time, u64)>> = SortedMap::new();
        for call in calls {
            if matches!(call.request, Request::Get(_)) || call.read_revision().is_some() {
                continue;
            }
            let life = match (call.value_to_write(), call.life) {
                (Some(_), Some(life)) => life,
                (Some(_), None) => continue,
                (None, _) => Span::ZERO,
            };
            let at = call.invoked_at + (life - skew);
            let revision = call.written_revision().map_or(u64::MAX, |it| it.0);
            keys.entry(call.request.key())
                .or_default()
                .push((at, revision));
        }
        for removals in keys.values_mut() {
            removals.sort_by_number(|(at, _)| at.as_nanos());
            removals.dedup_by(|(_, later), (_, earlier)| later <= earlier);
        }
        Removals(keys)
    }

    /// The newest revision whose removal explains a read that found nothing.
    fn newest_for(&self, read: &Call) -> Option<u64> {
        let removals = self.0.get(&read.request.key())?;
        let due = removals.partition_point(|(at, _)| Some(*at) <= read.returned_at);
        removals[..due].last().map(|(_, revision)| *revision)
    }
}

fn of_calls(calls: &[Call], removals: Option<&Removals>) -> Vec<KeyHistory> {
    let mut histories: SortedMap<Key, KeyHistory> = SortedMap::new();
    for call in calls {
        let history_of_key = histories.entry(call.request.key()).or_default();
        if let (Some(made), Some(at)) = (call.written_revision(), call.returned_at) {
            history_of_key.changes.push((at, made.0));
        } else if let Some(shown) = call.read_revision() {
            let removed = removals
                .filter(|_| call.found_nothing())
                .and_then(|it| it.newest_for(call));
            history_of_key.add_read(call.invoked_at, shown.0.max(removed.unwrap_or(0)));
        }
    }
    histories.into_values().collect()
}

/// Registration of one client under one key.
#[derive(Default)]
struct Publisher<'a> {
    history: KeyHistory,
    /// Positions of its withdrawals, in order.
    withdrawals: Vec<u64>,
    crashes: &'a [Time],
    /// Value that a read has found last, with its position. Most reads find the same again.
    shown: Option<(Value, u64)>,
}

impl Publisher<'_> {
    /// Position that a read shows if it lacks this publisher.
    fn absence(&self, read: &RegistryRead) -> u64 {
        let begun = self
            .withdrawals
            .partition_point(|it| *it < read.returned.order);
        let crashed = self.crashes.partition_point(|at| *at <= read.returned.at);
        let changes = &self.history.changes;
        let lost = self.crashes[..crashed]
            .last()
            .and_then(|crash| changes[..changes.partition_point(|(at, _)| at <= crash)].last());
        let withdrawn = self.withdrawals[..begun].last();
        *withdrawn.max(lost.map(|(_, order)| order)).unwrap_or(&0)
    }
}

/// Each client has its own value under each key. A read without it shows the last withdrawal that began before the read ended.
/// A crash withdraws all that the client has registered.
fn of_registry(history: &RegistryHistory, faults: &FaultLog) -> Vec<KeyHistory> {
    let mut keys: SortedMap<Key, SortedMap<NodeId, Publisher<'_>>> = SortedMap::new();
    // The publishers of one key fit into the processor's cache.
    let mut updates: Vec<_> = history.updates.iter().collect();
    updates.sort_by_number(|update| update.key.0.into());
    for change in updates {
        let order = change.invoked.order;
        let of_key = keys.entry(change.key).or_default();
        let publisher = of_key.entry(change.client).or_insert_with(|| Publisher {
            crashes: faults.crashes(change.client),
            ..Publisher::default()
        });
        let acknowledged = change.acknowledged.map(|at| (at.at, order));
        publisher.history.changes.extend(acknowledged);
        if change.value.is_none() {
            let withdrawals = &mut publisher.withdrawals;
            withdrawals.insert(withdrawals.partition_point(|it| *it < order), order);
        }
    }
    let published = history.updates.iter();
    let published = published.filter_map(|it| Some((it.value?, it.invoked.order)));
    let orders: HashMap<Value, u64, FxBuildHasher> = published.collect();
    let mut reads: Vec<&RegistryRead> = history.reads.iter().collect();
    reads.sort_by_number(|read| read.key.0.into());
    for read in reads {
        let mut found = Cow::from(&*read.found);
        if !found.is_sorted_by_key(|(client, _)| *client) {
            found.to_mut().sort_by_key(|(client, _)| *client);
        }
        let mut found = found.iter().peekable();
        for (client, publisher) in keys.get_mut(&read.key).into_iter().flatten() {
            while found.next_if(|(other, _)| other < client).is_some() {}
            let order = match (found.next_if(|it| it.0 == *client), publisher.shown) {
                (Some((_, value)), Some((shown, order))) if shown == *value => order,
                (Some((_, value)), _) => {
                    let order = orders.get(value).copied().unwrap_or_default();
                    publisher.shown = Some((*value, order));
                    order
                }
                (None, _) => publisher.absence(read),
            };
            publisher.history.add_read(read.invoked.at, order);
        }
    }
    let publishers = keys.into_values().flat_map(SortedMap::into_values);
    publishers.map(|publisher| publisher.history).collect()
}

/// Common prefixes of many lists with one. Replicas build equal lists in memory of their own, and to compare each read anew would take
/// the square of a run's length.
struct CommonPrefixes<'a> {
    with: &'a ValueList,
    /// The longest known state of some recent lists, each with the length of its common prefix.
    recent: Vec<(&'a ValueList, usize)>,
}

impl<'a> CommonPrefixes<'a> {
    /// Number of lists that are remembered: more than the replicas that serve reads at one time.
    const RECENT: usize = 8;

    fn len(&mut self, list: &'a ValueList) -> usize {
        let mut recent = self.recent.iter_mut().rev();
        let Some((known, common)) = recent.find(|it| it.0.shares_values_with(list)) else {
            let common = list.common_prefix_len(self.with);
            if common > 0 {
                let forgotten = self.recent.len().saturating_sub(Self::RECENT - 1);
                self.recent.drain(..forgotten);
                self.recent.push((list, common));
            }
            return common;
        };
        if *common == known.len() && list.len() > known.len() {
            let rest = list.iter_from(*common).zip(self.with.iter_from(*common));
            *common += rest.take_while(|(one, other)| one == other).count();
            *known = list;
        }
        list.len().min(*common)
    }
}

/// Positions are those in the longest list of the newest timeline, so an append that a failover has lost makes no read stale.
fn of_logs(history: &LogHistory) -> Vec<KeyHistory> {
    let mut newest: SortedMap<Key, &LogRead> = SortedMap::new();
    for read in &history.reads {
        let known = newest.entry(read.key).or_insert(read);
        if (read.timeline, read.values.len()) > (known.timeline, known.values.len()) {
            *known = read;
        }
    }
    let mut histories: SortedMap<Key, KeyHistory> = SortedMap::new();
    let mut prefixes: SortedMap<Key, CommonPrefixes<'_>> = SortedMap::new();
    for read in &history.reads {
        let of_key = prefixes.entry(read.key).or_insert_with(|| CommonPrefixes {
            with: &newest[&read.key].values,
            recent: Vec::new(),
        });
        let shown = of_key.len(&read.values);
        let history_of_key = histories.entry(read.key).or_default();
        history_of_key.add_read(read.invoked.at, shown as u64);
    }
    let places: HashMap<Value, u64, FxBuildHasher> = newest
        .values()
        .flat_map(|read| read.values.iter().copied().zip(1..))
        .collect();
    for append in &history.appends {
        if let (AppendOutcome::Acknowledged { at, .. }, Some(place)) =
            (append.outcome, places.get(&append.value))
        {
            let history_of_key = histories.entry(append.key).or_default();
            history_of_key.changes.push((at.at, *place));
        }
    }
    histories.into_values().collect()
}

#[cfg(test)]
mod tests {
    use netsplit::OpId;
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use netsplit::kv::{self, KvCall};
    use netsplit_checkers::append_log::LogAppend;
    use netsplit_checkers::history::Moment;
    use netsplit_checkers::service_registry::RegistryUpdate;

    const KEY: kv::Key = kv::Key(1);

    /// A call between two times in milliseconds. Without a response it never returns.
    fn call(
        (from, until): (u64, u64),
        request: kv::Request,
        response: Option<kv::Response>,
    ) -> Call {
        let at = |millis| Time::ZERO + Span::millis(millis);
        Call {
            client: netsplit::NodeId::client(1),
            op: OpId(0),
            invoked: 2 * from,
            returned: response.map_or(u64::MAX, |_| 2 * until + 1),
            invoked_at: at(from),
            returned_at: response.map(|_| at(until)),
            exchange: KvCall::new(request, response),
        }
    }

    fn put(at: (u64, u64), name: u64, revision: u64) -> Call {
        let request = kv::Request::Put(KEY, kv::Value { name, bytes: 16 });
        call(
            at,
            request,
            Some(kv::Response::Written(kv::Revision(revision))),
        )
    }

    fn delete(at: (u64, u64), revision: Option<u64>) -> Call {
        let written = revision.map(|it| kv::Response::Written(kv::Revision(it)));
        call(at, kv::Request::Delete(KEY), written)
    }

    #[test]
    fn missing_value_is_stale_until_it_may_have_expired_or_been_deleted() {
        let age = |read_at, skew, more: &[Call]| {
            let mut write = put((10, 20), 7, 5);
            write.exchange.life = Some(Span::millis(100));
            let absent = Some(kv::Response::Found(None, kv::Revision(0)));
            let calls = [
                &[
                    write,
                    call((read_at, read_at), kv::Request::Get(KEY), absent),
                ],
                more,
            ]
            .concat();
            let removals = Removals::of(&calls, Span::millis(skew));
            Some(
                of_calls(&calls, Some(&removals))
                    .pop()?
                    .oldest_answer()?
                    .age,
            )
        };
        assert_eq!(age(109, 0, &[]), Some(Span::millis(89)));
        assert_eq!(age(110, 0, &[]), None);
        assert_eq!(age(109, 1, &[]), None);
        assert_eq!(
            age(50, 0, &[delete((1, 2), Some(4))]),
            Some(Span::millis(30))
        );
        assert_eq!(age(50, 0, &[delete((30, 40), Some(6))]), None);
        assert_eq!(age(50, 0, &[delete((1, 2), None)]), None);
        let permanent = put((30, 40), 8, 6);
        assert_eq!(age(110, 0, &[permanent]), Some(Span::millis(70)));
    }

    proptest! {
        #[test]
        fn lag_lasts_until_the_last_read_of_an_older_position(
            changes in vec((0..20_u64, 0..8_u64), 0..8),
            reads in vec((0..20_u64, 0..8_u64), 0..8),
        ) {
            let timed = |all: &[(u64, u64)]| all.iter().map(|it| (second(it.0).at, it.1)).collect();
            let history = KeyHistory { changes: timed(&changes), reads: timed(&reads) };
            let expected = changes.iter().filter(|it| it.0 < 15).map(|(acknowledged, order)| {
                let behind = reads.iter().filter(|(_, shown)| shown < order);
                Span::secs(behind.map(|(at, _)| at.saturating_sub(*acknowledged)).max().unwrap_or(0))
            });
            prop_assert_eq!(history.lags(&(Time::ZERO..second(15).at)), expected.collect::<Vec<_>>());
        }

        #[test]
        fn remembered_prefixes_equal_those_of_a_comparison(
            steps in vec((0..12_usize, prop::bool::weighted(0.1), any::<bool>()), 1..120),
        ) {
            let value = |name: usize| Value { name: name as u64, bytes: 16 };
            let with: ValueList = (0..8).map(value).collect();
            // Each replica goes on from its last list or from an earlier one, mostly as `with` does.
            let (mut replicas, mut lists) = (vec![ValueList::default(); 12], Vec::new());
            for (replica, differs, is_kept) in steps {
                let mut list = replicas[replica].clone();
                list.push(value(if differs { 99 } else { list.len() }));
                lists.extend([list.clone(), replicas[replica].clone()]);
                if is_kept || !differs {
                    replicas[replica] = list;
                }
            }
            let mut prefixes = CommonPrefixes { with: &with, recent: Vec::new() };
            for list in &lists {
                prop_assert_eq!(prefixes.len(list), list.common_prefix_len(&with));
            }
        }
    }

    fn second(order: u64) -> Moment {
        let at = Time::ZERO + Span::secs(order);
        Moment { at, order }
    }

    #[test]
    fn read_of_a_log_is_stale_only_without_an_append_that_survives() {
        let (client, op, key) = (NodeId::new('c', 1), OpId(1), Key(0));
        let value = |name| Value { name, bytes: 16 };
        let append = |name| LogAppend {
            client,
            op,
            key,
            value: value(name),
            invoked: second(name),
            outcome: AppendOutcome::Acknowledged {
                at: second(name),
                timeline: 0,
            },
        };
        let read = |at, timeline, length| LogRead {
            client,
            op,
            key,
            source: netsplit::ReadFrom::Source,
            timeline,
            values: (1..=length).map(value).collect(),
            invoked: second(at),
            returned: second(at),
        };
        let age = |timeline| {
            let history = LogHistory {
                appends: vec![append(1), append(2)],
                reads: vec![read(3, 0, 2), read(9, timeline, 1)],
                responses: Vec::new(),
            };
            Some(of_logs(&history).pop()?.oldest_answer()?.age)
        };
        assert_eq!(age(0), Some(Span::secs(7)));
        assert_eq!(age(1), None);
    }

    /// Staleness of a read that finds nothing at 20 s, after updates that are acknowledged at 2 s, 4 s and so on.
    fn age_of_empty_read(values: &[Option<Value>]) -> Option<Span> {
        let (client, op, key) = (NodeId::new('c', 1), OpId(1), Key(0));
        let update = |(value, turn): (&Option<Value>, u64)| RegistryUpdate {
            client,
            op,
            key,
            value: *value,
            invoked: second(2 * turn - 1),
            acknowledged: Some(second(2 * turn)),
        };
        let history = RegistryHistory {
            updates: values.iter().zip(1..).map(update).collect(),
            reads: vec![RegistryRead {
                client,
                op,
                key,
                found: [].into(),
                invoked: second(20),
                returned: second(21),
            }],
        };
        let oldest = of_registry(&history, &FaultLog::default())
            .pop()?
            .oldest_answer()?;
        Some(oldest.age)
    }

    #[test]
    fn empty_read_of_a_registry_is_as_new_as_the_last_withdrawal() {
        let published = |name| Some(Value { name, bytes: 16 });
        assert_eq!(age_of_empty_read(&[published(1)]), Some(Span::secs(18)));
        assert_eq!(age_of_empty_read(&[published(1), None]), None);
        let again = [published(1), None, published(2)];
        assert_eq!(age_of_empty_read(&again), Some(Span::secs(14)));
    }
}
