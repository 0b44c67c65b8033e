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

mod index;
mod judged;

use std::fmt;
use std::sync::Arc;

use netsplit::kv::{Key, Value};
use netsplit::{NodeId, OpId, RegistryCall, SortedMap, SortedSet, Span, Time};

use self::index::{Index, Read, Update, incarnation};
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

impl Subject for RegistryUpdate {
    fn cite(&self, evidence: &mut Counterexample) {
        self.op.cite(evidence);
        self.key.cite(evidence);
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

impl Subject for RegistryRead {
    fn cite(&self, evidence: &mut Counterexample) {
        self.op.cite(evidence);
        self.key.cite(evidence);
    }
}

/// The time after which a read reflects a change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Bounds {
    /// The time after which an acknowledged update is returned.
    pub lag: Span,
    /// The time after which the registrations of a crashed client are removed.
    pub gone: Span,
    /// The time after a fault in which nothing is checked.
    pub recovery: Span,
}

impl Checker for Bounded<AnyView<RegistryCall>, Bounds> {
    fn profile(&self) -> CheckerProfile {
        let properties = &[
            NeedsUnansweredWrites,
            NeedsDeadClient,
            ComparesValues,
            AllowsStaleReads,
        ];
        let time = self.bounds.recovery + self.bounds.lag.max(self.bounds.gone);
        CheckerProfile::new(CheckedOperations::Registry(self.view.clone()), properties).after(time)
    }

    fn allow_drift(&mut self, drift: &dyn Drift) {
        let it = &mut self.bounds;
        drift.lengthen([&mut it.lag, &mut it.gone, &mut it.recovery]);
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        let history = histories.history.registry_history(&self.view);
        check(&history, faults, self.bounds)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged {
        judged::count(
            &histories.history.registry_history(&self.view),
            run,
            self.bounds,
        )
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// Number of lists of a key among which a read looks for an equal one to share. Each server may be at another one.
const RECENT_LISTS: usize = 4;

impl AnyHistory<'_> {
    /// The operations on a service registry. Failed updates are part of it, since clients retry them.
    pub fn registry_history(self, view: &AnyView<RegistryCall>) -> RegistryHistory {
        let mut history = RegistryHistory::default();
        // Most reads of a key return a recent list again, even by other clients.
        let mut recent: SortedMap<Key, [Arc<[_]>; RECENT_LISTS]> = SortedMap::new();
        for (operation, call) in self.viewed(view, |_| true) {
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
            match call {
                RegistryCall::Publishes { key, value } => {
                    history.updates.push(update(key, Some(value)));
                }
                RegistryCall::Withdraws { key } => history.updates.push(update(key, None)),
                RegistryCall::Sees { key, shown } => {
                    let Some((found, returned)) = shown.zip(returned) else {
                        continue;
                    };
                    let known = recent.entry(key).or_default();
                    let same = known.iter().position(|list| **list == *found);
                    known[..=same.unwrap_or(RECENT_LISTS - 1)].rotate_right(1);
                    if same.is_none() {
                        known[0] = found.into();
                    }
                    history.reads.push(RegistryRead {
                        client,
                        op,
                        key,
                        found: Arc::clone(&known[0]),
                        invoked,
                        returned,
                    });
                }
            }
        }
        history
    }
}

/// Checks a history. In O((c + s) log n) for n operations, where s is the number of values that all reads return, and c
/// the number of clients with an update under the key, summed over the reads.
fn check(history: &RegistryHistory, faults: &FaultLog, bounds: Bounds) -> Findings {
    let checker = RegistryChecker::new(history, faults, bounds);
    Findings::from_rules([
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
    acknowledged: Vec<Update<'a>>,
    last_withdrawal: Option<Update<'a>>,
}

impl<'a> PublisherUpdates<'a> {
    fn push(&mut self, update: Update<'a>) {
        if update.acknowledged.is_some() {
            self.acknowledged.push(update);
        }
        if update.value.is_none() {
            self.last_withdrawal = Some(update);
        }
    }

    /// The last update that was acknowledged at least `lag` before a read.
    fn last_due(&self, read: &RegistryRead, lag: Span) -> Option<Update<'a>> {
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
    index: Index<'a>,
}

impl<'a> RegistryChecker<'a> {
    fn new(
        history: &'a RegistryHistory,
        faults: &'a FaultLog,
        bounds: Bounds,
    ) -> RegistryChecker<'a> {
        RegistryChecker {
            faults,
            bounds,
            fault_free: FaultFree::new(faults, bounds.recovery),
            index: Index::of(history, faults),
        }
    }

    /// All reads, key by key.
    fn reads(&self) -> impl Iterator<Item = &Read<'a>> {
        self.index.reads.values().flatten()
    }

    /// Rule 1: returned values were published by that client, under that key, before; and each client is listed once.
    fn phantom_values(&self) -> Vec<Counterexample> {
        let mut violations = Vec::new();
        for read in self.reads() {
            if (read.list.is_genuine_from).is_some_and(|from| from <= read.returned.order) {
                continue;
            }
            let (read, mut publishers) = (&**read, SortedSet::new());
            for (client, value) in read.found.iter() {
                let update = self.index.published.get(value).map(|update| &**update);
                let incarnation = update.map(|update| incarnation(update, self.faults));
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
                violations.push(counterexample!(
                    WrongAnswer,
                    [read, update],
                    "{read} and found {client}={value}, but {why}"
                ));
            }
        }
        violations
    }

    /// The reads of each watcher under each key, in the order of their return.
    fn watchers(&self) -> impl Iterator<Item = Vec<&Read<'a>>> {
        let mut watchers: SortedMap<(Key, NodeId, usize), Vec<&Read<'a>>> = SortedMap::new();
        for read in self.reads() {
            let (from, until) = (read.invoked.at, read.returned.at);
            if let Some(incarnation) = self.faults.incarnation(read.client, from, until) {
                let watcher = watchers.entry((read.key, read.client, incarnation));
                watcher.or_default().push(read);
            }
        }
        watchers.into_values()
    }

    /// Rule 2: the values that a watcher reads of one publisher under one key never get older.
    fn non_monotonic_reads(&self) -> Vec<Counterexample> {
        // For each publisher the last watcher that has read it, its newest update there, and the read of that.
        let mut newest: Vec<Option<(usize, Update<'_>, &RegistryRead)>> =
            vec![None; self.index.publisher_count()];
        let mut violations = Vec::new();
        for (watcher, by_return) in self.watchers().enumerate() {
            let mut reads = by_return.clone();
            reads.sort_by_number(|read| read.invoked.order);
            let mut by_return = by_return.into_iter().peekable();
            for read in reads {
                let is_before = |it: &&Read<'_>| it.returned.order < read.invoked.order;
                while let Some(before) = by_return.next_if(is_before) {
                    for update in &before.list.updates {
                        let known = &mut newest[update.publisher()];
                        // The last read of a value counts, since a partition may have followed the first.
                        if known.is_none_or(|(by, it, _)| by != watcher || !update.is_before(it)) {
                            *known = Some((watcher, *update, before));
                        }
                    }
                }
                for update in &read.list.updates {
                    if let Some((by, known, before)) = newest[update.publisher()]
                        && by == watcher
                        && update.is_before(known)
                    {
                        violations.extend(self.check_regression((before, &known), (read, update)));
                    }
                }
            }
        }
        violations
    }

    /// Checks whether a partition excuses that a watcher found an older update than it had known before.
    fn check_regression(
        &self,
        (before, known): (&RegistryRead, &RegistryUpdate),
        (read, update): (&RegistryRead, &RegistryUpdate),
    ) -> Option<Counterexample> {
        (!self.was_partitioned(before, read)).then(|| {
            counterexample!(
                StaleRead,
                [before, read, update, known],
                "{} read an older value of {} than before: {before} and found {}, then {read} and found {}; \
                 {update}, and then {known}",
                read.client,
                update.client,
                describe(known.value),
                describe(update.value)
            )
        })
    }

    /// Returns true if servers may have been partitioned from each other when either of two reads was answered.
    fn was_partitioned(&self, before: &RegistryRead, read: &RegistryRead) -> bool {
        let from = earlier(before.invoked.at, self.bounds.recovery);
        self.faults.was_partitioned(from, read.returned.at)
    }

    /// Rule 3: acknowledged updates are returned within the bound.
    fn stale_reads(&self) -> Vec<Counterexample> {
        let mut violations = Vec::new();
        // The update of each publisher that the present read has found.
        let mut found: Vec<Option<Update<'_>>> = vec![None; self.index.publisher_count()];
        for (key, reads) in &self.index.reads {
            let updates = self.index.updates.get(key).map_or(&[][..], Vec::as_slice);
            let mut updates = updates.iter().copied().peekable();
            let mut publishers: SortedMap<NodeId, PublisherUpdates<'_>> = SortedMap::new();
            for read in reads
                .iter()
                .filter(|it| self.is_judged(it, self.bounds.lag))
            {
                while let Some(update) =
                    updates.next_if(|update| update.invoked.order < read.returned.order)
                {
                    publishers.entry(update.client).or_default().push(update);
                }
                for update in &read.list.updates {
                    found[update.publisher()] = Some(*update);
                }
                let stale = publishers.values().filter_map(|publisher| {
                    let last = publisher.acknowledged.last()?;
                    let is_fresh = |due: Update<'_>| {
                        let shown = found[due.publisher()].or(publisher.last_withdrawal);
                        shown.is_some_and(|shown| !shown.is_before(due))
                    };
                    // What is as new as the last acknowledged update is as new as the one that is due.
                    let is_one_life = publisher.acknowledged[0].publisher() == last.publisher();
                    if is_one_life && is_fresh(*last) {
                        return None;
                    }
                    let due = publisher.last_due(read, self.bounds.lag);
                    let due = due.filter(|due| !is_fresh(*due))?;
                    self.check_freshness(read, found[due.publisher()].and_then(|it| it.value), &due)
                });
                violations.extend(stale);
                for update in &read.list.updates {
                    found[update.publisher()] = None;
                }
            }
        }
        violations
    }

    /// Returns true if no fault of a server or of its watcher excuses a read from a bound.
    fn is_judged(&self, read: &RegistryRead, bound: Span) -> bool {
        let (since, until) = (earlier(read.invoked.at, bound), read.returned.at);
        self.fault_free.is_undisturbed(read.client, since, until)
    }

    /// Checks whether a fault excuses that a read found an older state of a client than the latest update that is due.
    fn check_freshness(
        &self,
        read: &RegistryRead,
        found: Option<Value>,
        latest: &RegistryUpdate,
    ) -> Option<Counterexample> {
        let acknowledged = latest.acknowledged?;
        let (publisher, watcher) = (latest.client, read.client);
        let (since, until) = (earlier(read.invoked.at, self.bounds.lag), read.returned.at);
        let is_excused = self.is_disturbed([publisher, watcher], since, until)
            || self.faults.has_crashed(publisher, latest.invoked.at, until)
            || since < self.faults.due_from(acknowledged.at, self.bounds.recovery);
        let age = read.invoked.at.since(acknowledged.at);
        let found = describe(found);
        (!is_excused).then(|| {
            counterexample!(
                StaleRead,
                [latest, read],
                "{latest}, which was acknowledged at {}, but {age} later {read} and found {found} of {publisher}",
                acknowledged.at
            )
        })
    }

    /// Rule 4: the values that a crashed incarnation published are removed within the bound.
    fn crashed_publishers(&self) -> Vec<Counterexample> {
        let gone = self.bounds.gone;
        let is_due = |read: &&Read<'_>| read.list.first_crash + gone <= read.invoked.at;
        let reads = self.reads().filter(is_due);
        let reads = reads.filter(|read| self.is_judged(read, gone));
        let found = reads.flat_map(|read| read.list.updates.iter().map(move |it| (read, it)));
        found
            .filter_map(|(read, update)| self.check_removal(read, update))
            .collect()
    }

    /// Checks whether a read that is judged returned an update although its publisher crashed longer than the bound ago.
    fn check_removal(
        &self,
        read: &RegistryRead,
        update: &RegistryUpdate,
    ) -> Option<Counterexample> {
        let publisher = update.client;
        let crashes = self.faults.crashes(publisher);
        let crashed = *crashes.get(incarnation(update, self.faults))?;
        if read.invoked.at < crashed + self.bounds.gone {
            return None;
        }
        let (since, until) = (earlier(read.invoked.at, self.bounds.gone), read.returned.at);
        // A restart of the publisher after this crash excuses nothing.
        let is_excused = self.fault_free.client_had_fault(publisher, since, until)
            || self
                .fault_free
                .client_restarted(publisher, since, update.invoked.at);
        let age = read.invoked.at.since(crashed);
        (!is_excused).then(|| {
            counterexample!(
                StaleRead,
                [update, read],
                "{update} and crashed at {crashed}, but {age} later {read} and still found the value"
            )
        })
    }

    /// Rule 5: a value that has vanished does not reappear.
    fn resurrections(&self) -> Vec<Counterexample> {
        let mut violations = Vec::new();
        // For each update the first read that found it, and the number of the last one. Reads that repeat a list get no number.
        let mut seen: Vec<Option<(&RegistryRead, usize)>> = vec![None; self.index.update_count()];
        let mut number = 0;
        for reads in self.watchers() {
            let (mut last, of_others) = (None, number);
            for read in reads {
                let before: Option<&RegistryRead> = last.replace(&**read);
                if before.is_some_and(|before| before.found == read.found) {
                    continue;
                }
                number += 1;
                for update in &read.list.updates {
                    let seen = &mut seen[update.number()];
                    let known = seen.filter(|(_, last)| *last > of_others);
                    *seen = Some((known.map_or(&**read, |(first, _)| first), number));
                    if let Some(((first, last), absent)) = known.zip(before)
                        && last + 1 != number
                        && absent.found.iter().all(|it| it.0 != update.client)
                    {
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
    ) -> Option<Counterexample> {
        let is_in_order = first.returned.order < absent.invoked.order
            && absent.returned.order < again.invoked.order;
        let (publisher, since) = (update.client, earlier(absent.invoked.at, self.bounds.lag));
        let is_excused = || self.is_disturbed([publisher, again.client], since, again.returned.at);
        (is_in_order && !is_excused()).then(|| {
            counterexample!(
                WrongAnswer,
                [first, absent, again],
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
}

fn describe(value: Option<Value>) -> String {
    value.map_or("nothing".to_owned(), |value| value.to_string())
}

#[cfg(test)]
mod tests;
