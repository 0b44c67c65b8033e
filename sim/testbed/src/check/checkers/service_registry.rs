//! Service registry: a read returns what clients have published under a key, within a bound, and nothing of crashed
//! clients.
//!
//! A client has at most one registration under each key, and replaces or withdraws it. It retries its last update for
//! as long as it lives, whatever the operation returned. So a read may return an update from its invocation on. It must
//! return an update only if that was acknowledged, and may return a later one in its place. Values are unique, so each
//! identifies the update that published it. Five rules follow:
//!
//! 1. *No phantom values.* Every value returned for a client was published by that client, under that key, by an update
//!    invoked before the read returned. No client is listed twice in one incarnation.
//! 2. *Monotonic reads.* Once a watcher, which is one incarnation of a client, has read a value of a publisher, no
//!    later read returns an older value that the same incarnation of the publisher had under this key. An absence does
//!    not count, since a registration may expire under a fault and be renewed. A watcher can move from one side of a
//!    partition between servers to the other, so any watcher may read an older value until `recovery` after the partition.
//!    A `drop` of all kinds of messages is a partition too. A `clog` or `swizzle` is none, so that late messages are judged.
//! 3. *Reads are fresh.* A read that is invoked `lag` after an update of a client was acknowledged, or later,
//!    returns its value, or nothing of that incarnation if it withdrew. Or it returns the result of a later update.
//! 4. *Crashed clients are removed.* A read that is invoked `gone` after a client crashed, or later, returns nothing
//!    that the crashed incarnation published.
//! 5. *No resurrection.* A value that a watcher has read does not reappear right after a read that lists nothing of its publisher.
//!
//! A client that restarts is a new publisher, and for a while a read may return values of both incarnations.
//!
//! The first rule holds under any fault, and the second under any but the partitions named. The others are checked
//! if there was no fault for `recovery` and then for `lag`, or `gone` in rule 4, before the read was invoked, and until it
//! returned; in rule 5 that spans the last two reads.
//! Faults of any server count, since a registry may store and relay an update at any of them. Faults of the
//! publisher count, whose registration expires if it sends no heartbeats, and those of the watcher, which may return
//! what it knew before. Faults of other clients do not. A restart of either client after an earlier crash counts as a
//! fault, since its connections are new, and so does the start of the run. A crashed client has no registration to
//! return until it publishes again.

use std::fmt;
use std::sync::Arc;

use hashbrown::HashMap;
use netsplit::kv::{Key, Value};
use netsplit::{NodeId, OpId, RegistryCall, RegistryView, SortedMap, SortedSet, Span, Time};
use rustc_hash::FxBuildHasher;

use super::prelude::*;

/// Operations of clients on a service registry.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RegistryHistory {
    /// The publications and withdrawals, with any outcome.
    pub updates: Vec<RegistryUpdate>,
    /// The reads that were answered.
    pub reads: Vec<RegistryRead>,
}

/// Change of a client's registration under a key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RegistryUpdate {
    /// The publisher.
    pub client: NodeId,
    /// The operation of the history.
    pub op: OpId,
    /// The key.
    pub key: Key,
    /// The published value; none if the client withdraws.
    pub value: Option<Value>,
    /// Time of invocation.
    pub invoked: Moment,
    /// Time of the acknowledgement; none if it never was.
    pub acknowledged: Option<Moment>,
}

/// As in `c1 published k1=v7 at 2.000000s (#41)`.
impl fmt::Display for RegistryUpdate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.value {
            Some(value) => write!(f, "{} published {}={value}", self.client, self.key)?,
            None => write!(f, "{} withdrew from {}", self.client, self.key)?,
        }
        write!(f, " at {} ({})", self.invoked.at, self.op)
    }
}

/// Read of the registrations under a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RegistryRead {
    /// The watcher.
    pub client: NodeId,
    /// The operation of the history.
    pub op: OpId,
    /// The key.
    pub key: Key,
    /// The publishers, each with its value.
    pub found: Arc<[(NodeId, Value)]>,
    /// Time of invocation.
    pub invoked: Moment,
    /// Time of the response.
    pub returned: Moment,
}

/// As in `c2 read k1 at 3.000000s (#42)`.
impl fmt::Display for RegistryRead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (client, key, op) = (self.client, self.key, self.op);
        write!(f, "{client} read {key} at {} ({op})", self.invoked.at)
    }
}

/// The time after which a read reflects a change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// The time after which an acknowledged update is returned.
    pub lag: Span,
    /// The time after which the registrations of a crashed client are removed.
    pub gone: Span,
    /// The time after a fault in which nothing is checked.
    pub recovery: Span,
}

impl<P: Protocol> Checker<P> for Bounded<RegistryView<P>, Bounds> {
    fn profile(&self) -> CheckerProfile<P> {
        let properties = &[
            NeedsUnansweredWrites,
            NeedsDeadClient,
            ComparesValues,
            AllowsStaleReads,
        ];
        let time = self.bounds.recovery + self.bounds.lag.max(self.bounds.gone);
        CheckerProfile::new(CheckedOperations::Registry(self.view), properties).after(time)
    }

    fn allow_drift(&mut self, drift: &dyn Drift) {
        let it = &mut self.bounds;
        drift.lengthen([&mut it.lag, &mut it.gone, &mut it.recovery]);
    }

    fn check(&self, histories: &mut CheckerHistories<'_, P>, faults: &FaultLog) -> CheckResult {
        let history = histories.history.registry_history(self.view);
        check(&history, faults, self.bounds)
    }

    fn unchecked(&self, run: &CheckedRun<'_, P>) -> Option<Requirement> {
        let is_read = |call| matches!(call, RegistryCall::Sees { .. });
        run.missing_time()
            .or_else(|| run.missing_read(self.view, is_read, self.bounds.lag, self.bounds.recovery))
    }
}

impl<P: Protocol> History<P> {
    /// The operations on a service registry. Failed updates are part of it, since clients retry them.
    pub fn registry_history(&self, view: RegistryView<P>) -> RegistryHistory {
        registry_history(self.headers(), &|op| self.view(op, view))
    }
}

fn registry_history(operations: Headers<'_>, view: Viewed<'_, RegistryCall>) -> RegistryHistory {
    let mut history = RegistryHistory::default();
    // Most reads of a key return the same list as the one before, even by other clients.
    let mut last: SortedMap<Key, Arc<[(NodeId, Value)]>> = SortedMap::new();
    for operation in operations {
        let (client, invoked) = (operation.client, operation.invoked);
        let (op, returned) = (operation.op, operation.returned());
        let update = |key, value| RegistryUpdate {
            client,
            op,
            key,
            value,
            invoked,
            acknowledged: returned,
        };
        match view(op) {
            Some(RegistryCall::Publishes { key, value }) => {
                history.updates.push(update(key, Some(value)));
            }
            Some(RegistryCall::Withdraws { key }) => history.updates.push(update(key, None)),
            Some(RegistryCall::Sees { key, shown }) => {
                let Some((found, returned)) = shown.zip(returned) else {
                    continue;
                };
                let known = last.entry(key).or_default();
                if **known != *found {
                    *known = found.into();
                }
                history.reads.push(RegistryRead {
                    client,
                    op,
                    key,
                    found: Arc::clone(known),
                    invoked,
                    returned,
                });
            }
            None => {}
        }
    }
    history
}

/// Checks a history. In O((c + s) log n) for n operations, where s is the number of values that all reads return, and c
/// the number of clients with an update under the key, summed over the reads.
pub fn check(history: &RegistryHistory, faults: &FaultLog, bounds: Bounds) -> CheckResult {
    let checker = RegistryChecker::new(history, faults, bounds);
    CheckResult::from_rules([
        checker.phantom_values(),
        checker.non_monotonic_reads(),
        checker.stale_reads(),
        checker.crashed_publishers(),
        checker.resurrections(),
    ])
}

/// Updates of one client under one key.
#[derive(Default)]
struct PublisherUpdates<'a> {
    /// In the order of their invocation.
    acknowledged: Vec<&'a RegistryUpdate>,
    last_withdrawal: Option<&'a RegistryUpdate>,
}

impl<'a> PublisherUpdates<'a> {
    fn push(&mut self, update: &'a RegistryUpdate) {
        if update.acknowledged.is_some() {
            self.acknowledged.push(update);
        }
        if update.value.is_none() {
            self.last_withdrawal = Some(update);
        }
    }

    /// The last update that was acknowledged at least `lag` before a read.
    fn last_due(&self, read: &RegistryRead, lag: Span) -> Option<&'a RegistryUpdate> {
        let is_due = |it: Moment| it.order < read.invoked.order && it.at + lag <= read.invoked.at;
        let invoked = self.acknowledged.partition_point(|it| is_due(it.invoked));
        let mut updates = self.acknowledged[..invoked].iter().copied();
        updates.rfind(|update| update.acknowledged.is_some_and(is_due))
    }
}

/// A history, indexed for the rules.
struct RegistryChecker<'a> {
    faults: &'a FaultLog,
    bounds: Bounds,
    fault_free: FaultFree<'a>,
    published: HashMap<Value, &'a RegistryUpdate, FxBuildHasher>,
    /// In the order of their invocation.
    updates: SortedMap<Key, Vec<&'a RegistryUpdate>>,
    /// In the order of their return.
    reads: SortedMap<Key, Vec<&'a RegistryRead>>,
}

impl<'a> RegistryChecker<'a> {
    fn new(
        history: &'a RegistryHistory,
        faults: &'a FaultLog,
        bounds: Bounds,
    ) -> RegistryChecker<'a> {
        let published = |update: &'a RegistryUpdate| Some((update.value?, update));
        let mut checker = RegistryChecker {
            faults,
            bounds,
            fault_free: FaultFree::new(faults, bounds.recovery),
            published: history.updates.iter().filter_map(published).collect(),
            updates: SortedMap::new(),
            reads: SortedMap::new(),
        };
        for update in &history.updates {
            let of_key = checker.updates.entry(update.key).or_default();
            of_key.push(update);
        }
        for read in &history.reads {
            checker.reads.entry(read.key).or_default().push(read);
        }
        let (updates, reads) = (checker.updates.values_mut(), checker.reads.values_mut());
        updates.for_each(|updates| updates.sort_by_number(|update| update.invoked.order));
        reads.for_each(|reads| reads.sort_by_number(|read| read.returned.order));
        checker
    }

    /// Rule 1: returned values were published by that client, under that key, before; and each client is listed once.
    fn phantom_values(&self) -> Vec<String> {
        let mut violations = Vec::new();
        for read in self.reads.values().flatten() {
            let mut publishers = SortedSet::new();
            for (client, value) in read.found.iter() {
                let update = self.published.get(value);
                let incarnation = update.map(|update| self.incarnation(update));
                let is_duplicate = !publishers.insert((client, incarnation));
                let why = match update {
                    None => "no client published that".to_owned(),
                    Some(update) if update.client != *client || update.key != read.key => {
                        update.to_string()
                    }
                    Some(update) if update.invoked.order > read.returned.order => {
                        format!("{update}, after the read had returned")
                    }
                    Some(_) if is_duplicate => format!("{client} is listed twice"),
                    Some(_) => continue,
                };
                violations.push(format!("{read} and found {client}={value}, but {why}"));
            }
        }
        violations
    }

    /// The reads of each watcher under each key, in the order of their return.
    fn watchers(&self) -> impl Iterator<Item = Vec<&'a RegistryRead>> {
        let mut watchers: SortedMap<(Key, NodeId, usize), Vec<&RegistryRead>> = SortedMap::new();
        for read in self.reads.values().flatten().copied() {
            let (from, until) = (read.invoked.at, read.returned.at);
            if let Some(incarnation) = self.faults.incarnation(read.client, from, until) {
                let watcher = watchers.entry((read.key, read.client, incarnation));
                watcher.or_default().push(read);
            }
        }
        watchers.into_values()
    }

    /// Rule 2: the values that a watcher reads of one publisher under one key never get older.
    fn non_monotonic_reads(&self) -> Vec<String> {
        let reads = self.watchers();
        reads.flat_map(|reads| self.check_watcher(reads)).collect()
    }

    /// Checks the reads of one watcher, given in the order of their return.
    fn check_watcher(&self, by_return: Vec<&'a RegistryRead>) -> Vec<String> {
        let mut reads = by_return.clone();
        reads.sort_by_number(|read| read.invoked.order);
        let mut by_return = by_return.into_iter().peekable();
        let mut newest: SortedMap<(NodeId, usize), (&RegistryUpdate, &RegistryRead)> =
            SortedMap::new();
        let publisher = |update: &RegistryUpdate| (update.client, self.incarnation(update));
        let mut violations = Vec::new();
        for read in reads {
            while let Some(before) = by_return.next_if(|it| it.returned.order < read.invoked.order)
            {
                for update in self.updates_found(before) {
                    let known = newest.entry(publisher(update)).or_insert((update, before));
                    // The last read of a value counts, since a partition may have followed the first.
                    if known.0.invoked.order <= update.invoked.order {
                        *known = (update, before);
                    }
                }
            }
            for update in self.updates_found(read) {
                if let Some((known, before)) = newest.get(&publisher(update))
                    && update.invoked.order < known.invoked.order
                    && !self.was_partitioned(before, read)
                {
                    violations.push(format!(
                        "{} read an older value of {} than before: {before} and found {}, then {read} and found {}; \
                         {update}, and then {known}",
                        read.client,
                        update.client,
                        describe(known.value),
                        describe(update.value)
                    ));
                }
            }
        }
        violations
    }

    /// Returns true if servers may have been partitioned from each other when either of two reads was answered.
    fn was_partitioned(&self, before: &RegistryRead, read: &RegistryRead) -> bool {
        let from = earlier(before.invoked.at, self.bounds.recovery);
        self.faults.was_partitioned(from, read.returned.at)
    }

    /// Rule 3: acknowledged updates are returned within the bound.
    fn stale_reads(&self) -> Vec<String> {
        let mut violations = Vec::new();
        for (key, reads) in &self.reads {
            let updates = self.updates.get(key).map_or(&[][..], Vec::as_slice);
            let mut updates = updates.iter().copied().peekable();
            let mut publishers: SortedMap<NodeId, PublisherUpdates<'_>> = SortedMap::new();
            for read in reads {
                while let Some(update) =
                    updates.next_if(|update| update.invoked.order < read.returned.order)
                {
                    publishers.entry(update.client).or_default().push(update);
                }
                let found = self.updates_found(read);
                let found = found.map(|update| ((update.client, self.incarnation(update)), update));
                let found: SortedMap<(NodeId, usize), &RegistryUpdate> = found.collect();
                let stale = publishers.values().filter_map(|publisher| {
                    let due = publisher.last_due(read, self.bounds.lag)?;
                    let found = found.get(&(due.client, self.incarnation(due))).copied();
                    match found.or(publisher.last_withdrawal) {
                        Some(shown) if shown.invoked.order >= due.invoked.order => None,
                        _ => self.check_freshness(read, found.and_then(|it| it.value), due),
                    }
                });
                violations.extend(stale);
            }
        }
        violations
    }

    /// Checks whether a fault excuses that a read found an older state of a client than the latest update that is due.
    fn check_freshness(
        &self,
        read: &RegistryRead,
        found: Option<Value>,
        latest: &RegistryUpdate,
    ) -> Option<String> {
        let acknowledged = latest.acknowledged?;
        let (publisher, watcher) = (latest.client, read.client);
        let (since, until) = (earlier(read.invoked.at, self.bounds.lag), read.returned.at);
        let is_excused = self.is_disturbed([publisher, watcher], since, until)
            || self.faults.has_crashed(publisher, latest.invoked.at, until);
        let age = read.invoked.at.since(acknowledged.at);
        let found = describe(found);
        (!is_excused).then(|| {
            format!(
                "{latest}, which was acknowledged at {}, but {age} later {read} and found {found} of {publisher}",
                acknowledged.at
            )
        })
    }

    /// Rule 4: the values that a crashed incarnation published are removed within the bound.
    fn crashed_publishers(&self) -> Vec<String> {
        let reads = self.reads.values().flatten().copied();
        let found = reads.flat_map(|read| self.updates_found(read).map(move |it| (read, it)));
        found
            .filter_map(|(read, update)| self.check_removal(read, update))
            .collect()
    }

    /// Checks whether a read returned an update although its publisher crashed longer than the bound ago.
    fn check_removal(&self, read: &RegistryRead, update: &RegistryUpdate) -> Option<String> {
        let (publisher, watcher) = (update.client, read.client);
        let crashes = self.faults.crashes(publisher);
        let crashed = *crashes.get(self.incarnation(update))?;
        if read.invoked.at < crashed + self.bounds.gone {
            return None;
        }
        let (since, until) = (earlier(read.invoked.at, self.bounds.gone), read.returned.at);
        // A restart of the publisher after this crash excuses nothing.
        let is_excused = !self.fault_free.contains(since, until)
            || self.fault_free.client_disturbed(watcher, since, until)
            || self.fault_free.client_had_fault(publisher, since, until)
            || self
                .fault_free
                .client_restarted(publisher, since, update.invoked.at);
        let age = read.invoked.at.since(crashed);
        (!is_excused).then(|| {
            format!(
                "{update} and crashed at {crashed}, but {age} later {read} and still found the value"
            )
        })
    }

    /// Rule 5: a value that has vanished does not reappear.
    fn resurrections(&self) -> Vec<String> {
        let mut violations = Vec::new();
        for reads in self.watchers() {
            let mut first_reads: HashMap<OpId, &RegistryRead, FxBuildHasher> = HashMap::default();
            let mut last = None;
            for read in reads {
                let before: Option<&RegistryRead> = last.replace(read);
                if before.is_some_and(|before| before.found == read.found) {
                    continue;
                }
                let listed = before.iter().flat_map(|before| before.found.iter());
                let listed: SortedSet<NodeId> = listed.map(|(client, _)| *client).collect();
                for update in self.updates_found(read) {
                    let first = *first_reads.entry(update.op).or_insert(read);
                    if let Some(absent) = before.filter(|_| !listed.contains(&update.client)) {
                        violations.extend(self.check_resurrection(update, [first, absent, read]));
                    }
                }
            }
        }
        violations
    }

    /// Checks three reads of a watcher, of which the first and the last found an update.
    fn check_resurrection(
        &self,
        update: &RegistryUpdate,
        [first, absent, again]: [&RegistryRead; 3],
    ) -> Option<String> {
        let is_in_order = first.returned.order < absent.invoked.order
            && absent.returned.order < again.invoked.order;
        let (publisher, since) = (update.client, earlier(absent.invoked.at, self.bounds.lag));
        let is_excused = || self.is_disturbed([publisher, again.client], since, again.returned.at);
        (is_in_order && !is_excused()).then(|| {
            format!(
                "a value of {publisher} came back without a fault: {first} and found {0}, {absent} and found nothing of \
                 {publisher}, then {again} and found {0}",
                describe(update.value)
            )
        })
    }

    /// Returns true if a server or one of two clients had a fault.
    fn is_disturbed(&self, clients: [NodeId; 2], since: Time, until: Time) -> bool {
        let is_disturbed = |client| self.fault_free.client_disturbed(client, since, until);
        !self.fault_free.contains(since, until) || clients.into_iter().any(is_disturbed)
    }

    /// The updates whose values a read returned, without phantom values.
    fn updates_found(&self, read: &'a RegistryRead) -> impl Iterator<Item = &'a RegistryUpdate> {
        read.found.iter().filter_map(move |(client, value)| {
            let update = *self.published.get(value)?;
            (update.client == *client && update.key == read.key).then_some(update)
        })
    }

    /// The incarnation of the publisher in which an update was invoked. An update at the instant of a crash belongs to
    /// the next one, since the client may have restarted at once.
    fn incarnation(&self, update: &RegistryUpdate) -> usize {
        let crashes = self.faults.crashes(update.client);
        crashes.partition_point(|at| *at <= update.invoked.at)
    }
}

fn describe(value: Option<Value>) -> String {
    value.map_or("nothing".to_owned(), |value| value.to_string())
}

#[cfg(test)]
mod tests;
