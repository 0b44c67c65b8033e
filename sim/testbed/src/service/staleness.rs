//! Staleness of reads.
//!
//! For each acknowledged write: the time until the start of the last read that returned something older; zero if there is
//! none. Reads are samples, so the result can be too short by the time between two of them.

use std::borrow::Cow;

use hashbrown::HashMap;
use netsplit::kv::{Key, Request, Value};
use netsplit::{Guarantee, Mode, NodeId, SortedMap, Span, Time};
use rustc_hash::FxBuildHasher;

use crate::check::Call;
use crate::check::append_log::{AppendOutcome, LogHistory, LogRead};
use crate::check::fault_log::FaultLog;
use crate::check::profile::{CheckedOperations, CheckerProfile, Property};
use crate::check::service_registry::{RegistryHistory, RegistryRead};
use crate::history::History;
use crate::scenario::Scenario;
use crate::sort::SortByNumber;

/// Writes and reads of one key, each with its position in the order of the key.
#[derive(Default)]
struct KeyHistory {
    /// Acknowledgements of writes.
    changes: Vec<(Time, u64)>,
    /// Starts of reads, with the position of what they returned.
    reads: Vec<(Time, u64)>,
}

/// Staleness of the writes acknowledged in the first two thirds of a span. Later ones leave too little time for reads.
pub(crate) fn lags<M: Mode>(
    scenario: &Scenario<M>,
    history: &History<M>,
    faults: &FaultLog,
    span: (Time, Time),
) -> Vec<Span> {
    let mut linearizable = None;
    for guarantee in &M::promises(&scenario.config) {
        // Weaker guarantees of the same mode allow staler reads, so they are measured first.
        if let Some(keys) = of_weak_reads(guarantee, history, faults, false) {
            return lags_within(keys, span);
        }
        if let Guarantee::Linearizable(view) = guarantee {
            linearizable.get_or_insert(*view);
        }
    }
    match linearizable {
        Some(view) => lags_within(of_calls(&history.calls(view), None), span),
        None => Vec::new(),
    }
}

fn lags_within(keys: Vec<KeyHistory>, (from, until): (Time, Time)) -> Vec<Span> {
    let counted = from..from + until.since(from) * 2 / 3;
    let mut lags = Vec::new();
    for key in keys {
        let changes = key.changes.iter().filter(|(at, _)| counted.contains(at));
        lags.extend(changes.map(|change| key.lag(*change)));
    }
    lags
}

/// The history of each key under a guarantee, if that allows stale reads.
fn of_weak_reads<M: Mode>(
    guarantee: &Guarantee<M>,
    history: &History<M>,
    faults: &FaultLog,
    values_expire: bool,
) -> Option<Vec<KeyHistory>> {
    let profile = CheckerProfile::of(guarantee);
    if !profile.has(Property::AllowsStaleReads) {
        return None;
    }
    match profile.operations {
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
pub(super) fn oldest<M: Mode>(
    guarantees: &[Guarantee<M>],
    history: &History<M>,
    faults: &FaultLog,
) -> Option<StaleAnswer> {
    let expires = |it: &Guarantee<M>| matches!(it, Guarantee::Expires(_));
    let expires = guarantees.iter().any(expires);
    let mut oldest = None;
    for guarantee in guarantees {
        for key in of_weak_reads(guarantee, history, faults, expires).unwrap_or_default() {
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

    fn lag(&self, (acknowledged, order): (Time, u64)) -> Span {
        let is_behind = |(at, shown): &&(Time, u64)| *at > acknowledged && *shown < order;
        let behind = self.reads.iter().filter(is_behind);
        behind
            .map(|(at, _)| at.since(acknowledged))
            .max()
            .unwrap_or_default()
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

/// Each client has its own value under each key. A read without it shows the last withdrawal that began before the read ended.
/// A crash withdraws all that the client has registered.
fn of_registry(history: &RegistryHistory, faults: &FaultLog) -> Vec<KeyHistory> {
    // For each publisher also the positions of its withdrawals.
    let mut histories: SortedMap<Key, SortedMap<NodeId, (KeyHistory, Vec<u64>)>> = SortedMap::new();
    let mut orders: HashMap<Value, u64, FxBuildHasher> = HashMap::default();
    for change in &history.updates {
        let order = change.invoked.order;
        let of_key = histories.entry(change.key).or_default();
        let (history_of_key, withdrawals) = of_key.entry(change.client).or_default();
        let acknowledged = change.acknowledged.iter();
        history_of_key
            .changes
            .extend(acknowledged.map(|at| (at.at, order)));
        match change.value {
            Some(value) => drop(orders.insert(value, order)),
            None => withdrawals.insert(withdrawals.partition_point(|it| *it < order), order),
        }
    }
    // The publishers of one key fit into the processor's cache.
    let mut reads: Vec<&RegistryRead> = history.reads.iter().collect();
    reads.sort_by_number(|read| read.key.0.into());
    for read in reads {
        let mut found = Cow::from(&*read.found);
        if !found.is_sorted_by_key(|(client, _)| *client) {
            found.to_mut().sort_by_key(|(client, _)| *client);
        }
        let mut found = found.iter().peekable();
        let publishers = histories.get_mut(&read.key).into_iter().flatten();
        for (client, (history_of_key, withdrawals)) in publishers {
            while found.next_if(|(other, _)| other < client).is_some() {}
            let order = match found.next_if(|(other, _)| other == client) {
                Some((_, value)) => orders.get(value),
                None => {
                    let begun = withdrawals.partition_point(|it| *it < read.returned.order);
                    let crash = faults
                        .crashes_in(*client, Time::ZERO, read.returned.at)
                        .last();
                    let changes = &history_of_key.changes;
                    let lost = crash.and_then(|crash| {
                        changes[..changes.partition_point(|(at, _)| at <= crash)].last()
                    });
                    withdrawals[..begun]
                        .last()
                        .max(lost.map(|(_, order)| order))
                }
            };
            history_of_key.add_read(read.invoked.at, order.copied().unwrap_or_default());
        }
    }
    let publishers = histories.into_values().flat_map(SortedMap::into_values);
    publishers.map(|(history, _)| history).collect()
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
    for read in &history.reads {
        let shown = read.values.common_prefix_len(&newest[&read.key].values);
        let history_of_key = histories.entry(read.key).or_default();
        history_of_key.add_read(read.invoked.at, shown as u64);
    }
    let places: SortedMap<Value, u64> = newest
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

    use super::*;
    use crate::check::append_log::LogAppend;
    use crate::check::service_registry::RegistryUpdate;
    use crate::check::test_util::{delete, get, put};
    use crate::history::Moment;

    #[test]
    fn missing_value_is_stale_until_it_may_have_expired_or_been_deleted() {
        let age = |read_at, skew, more: &[Call]| {
            let write = put(1, (10, 20), 7, 5).with_ttl(100);
            let calls = [&[write, get(2, (read_at, read_at), None, 0)], more].concat();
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
        assert_eq!(age(50, 0, &[delete(1, (1, 2), 4)]), Some(Span::millis(30)));
        assert_eq!(age(50, 0, &[delete(1, (30, 40), 6)]), None);
        assert_eq!(age(50, 0, &[delete(1, (1, 2), 4).unanswered()]), None);
        let permanent = put(1, (30, 40), 8, 6);
        assert_eq!(age(110, 0, &[permanent]), Some(Span::millis(70)));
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
