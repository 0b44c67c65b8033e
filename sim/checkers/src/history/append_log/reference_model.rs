//! Reference model of a replicated log that satisfies every guarantee, for random histories in which no checker may
//! find a violation.
//!
//! Time advances in whole milliseconds. An append is replicated a millisecond later, unless a server is down or the
//! link is cut. The primary accepts no append while an older one than the window is not replicated. When it crashes,
//! its replica takes over with the entries that it has, in a new timeline if any are missing.

use std::collections::BTreeMap;

use netsplit::kv::{Key, Value};
use netsplit::{NodeId, ReadFrom, Span};
use proptest::prelude::*;

use super::test_history::{Action, Outcome, TestOp};
use crate::fault_log::{FaultLog, Scope};
use crate::test_util::{c, ms, n, value};

/// The bounds that the model satisfies, in milliseconds.
pub(crate) const WINDOW: u64 = 5;
pub(crate) const CACHED: u64 = 6;
pub(crate) const TOLD: u64 = 3;
pub(crate) const RECOVERY: Span = Span::millis(4);

/// The end of the run.
const END: u64 = 100;

/// The next operation of a client.
#[derive(Clone, Debug)]
pub(crate) struct PlannedOp {
    client: u32,
    key: u32,
    /// 0 to 2: a read of one of the copies; more: an append.
    kind: usize,
    /// The delay before the invocation, of the request, and of the response.
    delays: [u64; 3],
    is_answered: bool,
}

/// A fault: its kind, its start, and its length. Kinds: 0 the primary crashes, 1 the replica is cut off, 2 client c2 is
/// cut off, 3 client c3 crashes.
pub(crate) type PlannedFault = (usize, u64, u64);

pub(crate) fn planned_ops() -> impl Strategy<Value = Vec<PlannedOp>> {
    let response = prop_oneof![5 => 0..3u64, 1 => 0..30u64];
    let delays = (0..4u64, 0..3u64, response)
        .prop_map(|(before, request, response)| [before, request, response]);
    let op = (
        1..4u32,
        1..3u32,
        0..6usize,
        delays,
        prop::bool::weighted(0.9),
    );
    let op = op.prop_map(|(client, key, kind, delays, is_answered)| PlannedOp {
        client,
        key,
        kind,
        delays,
        is_answered,
    });
    prop::collection::vec(op, 1..60)
}

pub(crate) fn planned_faults() -> impl Strategy<Value = Vec<PlannedFault>> {
    prop::collection::vec((0..4usize, 2..60u64, 0..12u64), 0..5)
}

/// An entry of a log.
#[derive(Clone, Copy, Debug)]
struct Entry {
    key: Key,
    value: Value,
    at: u64,
    /// The client that received an acknowledgement.
    acknowledged_to: Option<NodeId>,
}

/// The values of a log, and their timeline.
type Snapshot = (u32, Vec<Value>);

struct Model {
    faults: FaultLog,
    timeline: u32,
    entries: Vec<Entry>,
    /// The number of entries that the replica has.
    replicated: usize,
    /// Lost appends, each with the timeline since which it is lost, and its client.
    lost: Vec<(Value, u32, NodeId)>,
    /// The active faults: the end and the kind of each.
    active_faults: Vec<(u64, usize)>,
    /// The cache, with the time at which each entry was filled in.
    cache: BTreeMap<Key, (u64, Snapshot)>,
    /// The clients' own copies.
    own_copies: BTreeMap<(NodeId, Key), Snapshot>,
    /// The longest log that each client has read: its timeline and length.
    longest_read: BTreeMap<(NodeId, Key), (u32, usize)>,
}

/// Runs the model, and returns what clients observe, and the faults.
pub(crate) fn run(ops: &[PlannedOp], faults: &[PlannedFault]) -> (Vec<TestOp>, FaultLog) {
    let mut model = Model {
        faults: FaultLog::new(vec![n(1), n(2)]),
        timeline: 1,
        entries: Vec::new(),
        replicated: 0,
        lost: Vec::new(),
        active_faults: Vec::new(),
        cache: BTreeMap::new(),
        own_copies: BTreeMap::new(),
        longest_read: BTreeMap::new(),
    };
    let mut ops = schedule(ops, faults);
    for now in 1..END {
        model.update_faults(faults, now);
        for (executed, op) in &mut ops {
            if *executed == now {
                model.execute(op, now);
            }
        }
        model.replicate(now);
    }
    model.faults.run_ended(ms(END));
    (ops.into_iter().map(|(_, op)| op).collect(), model.faults)
}

/// The time at which each operation is executed. A client has one operation open at a time, and none while it is down.
fn schedule(ops: &[PlannedOp], faults: &[PlannedFault]) -> Vec<(u64, TestOp)> {
    let mut idle_since: BTreeMap<u32, u64> = BTreeMap::new();
    let mut scheduled = Vec::new();
    for (name, op) in (1..).zip(ops) {
        let [before, request, response] = op.delays;
        let idle_since = idle_since.entry(op.client).or_insert(1);
        let invoked = *idle_since + before;
        let executed = invoked + request;
        let returned = executed + response;
        *idle_since = returned + 1;
        let of_client = |fault: &&PlannedFault| fault.0 == 3 && op.client == 3;
        let crashes = || faults.iter().filter(of_client);
        let is_down = crashes().any(|(_, at, lasts)| (*at..=at + lasts).contains(&invoked));
        if is_down || returned >= END {
            continue;
        }
        let crashes = crashes().any(|(_, at, _)| (invoked..=returned).contains(at));
        let source = [ReadFrom::Source, ReadFrom::Cache, ReadFrom::Own].get(op.kind);
        let read = |source: &ReadFrom| Action::Read(*source, [].into());
        let op = TestOp {
            client: c(op.client),
            key: Key(op.key),
            action: source.map_or(Action::Append(value(name)), read),
            invoked: ms(invoked),
            returned: ms(returned),
            outcome: match op.is_answered && !crashes {
                true => Outcome::Answered(0),
                false => Outcome::Unknown,
            },
            lost: Vec::new(),
        };
        scheduled.push((executed, op));
    }
    scheduled
}

impl Model {
    /// Ends and begins the faults that are due.
    fn update_faults(&mut self, faults: &[PlannedFault], now: u64) {
        for (_, kind) in self.active_faults.extract_if(.., |(end, _)| *end == now) {
            match kind {
                0 => self.faults.restarted(n(1), ms(now)),
                1 => self.faults.fault_ended(Scope::link(n(1), n(2)), ms(now)),
                2 => self.faults.fault_ended(Scope::Node(c(2)), ms(now)),
                _ => self.faults.client_restarted(c(3), ms(now)),
            }
        }
        for (kind, _, lasts) in faults.iter().filter(|(_, at, _)| *at == now) {
            match kind {
                // Without a replica there is no failover.
                0 if self.is_active(0) => continue,
                0 => {
                    self.faults.crashed(n(1), ms(now));
                    self.fail_over();
                }
                1 => self.faults.fault_began(Scope::link(n(1), n(2)), ms(now)),
                2 => self.faults.fault_began(Scope::Node(c(2)), ms(now)),
                _ => {
                    self.faults.client_crashed(c(3), ms(now));
                    self.own_copies.retain(|(client, _), _| *client != c(3));
                }
            }
            self.active_faults.push((now + lasts + 1, *kind));
        }
    }

    fn is_active(&self, kind: usize) -> bool {
        self.active_faults.iter().any(|(_, other)| *other == kind)
    }

    /// The replica takes over with the entries that it has.
    fn fail_over(&mut self) {
        let lost = self.entries.split_off(self.replicated);
        if !lost.is_empty() {
            self.timeline += 1;
        }
        let to_report = |entry: Entry| Some((entry.value, self.timeline, entry.acknowledged_to?));
        self.lost.extend(lost.into_iter().filter_map(to_report));
    }

    /// The present state of a log.
    fn snapshot(&self, key: Key) -> Snapshot {
        let of_key = self.entries.iter().filter(|entry| entry.key == key);
        (self.timeline, of_key.map(|entry| entry.value).collect())
    }

    /// Executes an operation, and adds the losses to report to its response.
    fn execute(&mut self, op: &mut TestOp, now: u64) {
        let is_answered = op.outcome != Outcome::Unknown;
        let (client, key) = (op.client, op.key);
        let mut timeline = self.timeline;
        match &mut op.action {
            Action::Append(value) => {
                let oldest = self.entries.get(self.replicated);
                if oldest.is_some_and(|entry| entry.at + WINDOW < now) {
                    op.outcome = Outcome::Failed;
                    return;
                }
                // A fault may lose the invalidation of the cache.
                if !self.is_active(0) && !self.is_active(1) {
                    self.cache.remove(&key);
                }
                self.entries.push(Entry {
                    key,
                    value: *value,
                    at: now,
                    acknowledged_to: is_answered.then_some(client),
                });
            }
            Action::Read(source, values) => {
                let found = match source {
                    ReadFrom::Source => self.snapshot(key),
                    ReadFrom::Cache => {
                        let snapshot = self.snapshot(key);
                        let cached = self.cache.entry(key).or_insert((now, snapshot.clone()));
                        if cached.0 + CACHED <= now {
                            *cached = (now, snapshot);
                        }
                        cached.1.clone()
                    }
                    ReadFrom::Own => {
                        let copy = self.own_copies.get(&(client, key));
                        copy.cloned().unwrap_or((1, Vec::new()))
                    }
                };
                // A client ignores a copy that is older than the longest log that it has read.
                let extent = |(timeline, values): &Snapshot| (*timeline, values.len());
                let source = self.snapshot(key);
                let longest = self.longest_read.entry((client, key)).or_default();
                let is_behind = extent(&found) < *longest;
                let found = if is_behind { source } else { found };
                *longest = extent(&found).max(*longest);
                (timeline, *values) = (found.0, found.1.into_iter().collect());
            }
        }
        if is_answered {
            let is_due =
                |(_, since, of): &mut (Value, u32, NodeId)| *since <= timeline && *of == client;
            let lost = self.lost.extract_if(.., is_due);
            op.lost = lost.map(|(value, ..)| value).collect();
            op.outcome = Outcome::Answered(timeline);
        }
    }

    /// Replicates earlier appends, and notifies the clients of new values. A client without new values does not learn
    /// of a new timeline.
    fn replicate(&mut self, now: u64) {
        if !self.is_active(0) && !self.is_active(1) {
            self.replicated = self.entries.partition_point(|entry| entry.at < now);
        }
        for client in 1..4 {
            // Fault 2 cuts off c2, and fault 3 crashes c3.
            if client > 1 && self.is_active(client as usize) {
                continue;
            }
            for key in [Key(1), Key(2)] {
                let snapshot = self.snapshot(key);
                let copy = self.own_copies.entry((c(client), key));
                let copy = copy.or_insert((1, Vec::new()));
                if copy.1 != snapshot.1 {
                    *copy = snapshot;
                }
            }
        }
    }
}

/// A mutation of one operation: its index, the kind of the mutation, and a position in the log.
pub(crate) type Mutation = (usize, u8, usize);

pub(crate) fn mutations() -> impl Strategy<Value = Vec<Mutation>> {
    prop::collection::vec((0..60usize, 0..12u8, 0..8usize), 0..6)
}

/// Mutates a history, so that it may violate guarantees.
pub(crate) fn mutate(ops: &mut [TestOp], mutations: &[Mutation]) {
    for (index, kind, position) in mutations {
        let other = value(1 + *position as u64);
        let index = index % ops.len().max(1);
        let Some(op) = ops.get_mut(index) else {
            return;
        };
        if let Outcome::Answered(timeline) = &mut op.outcome {
            match kind {
                0 => *timeline += 1,
                1 => *timeline = timeline.saturating_sub(1),
                2 => op.lost.clear(),
                3 => op.lost.push(other),
                _ => {}
            }
        }
        match &mut op.action {
            Action::Append(_) if *kind == 4 => op.outcome = Outcome::Failed,
            Action::Append(_) => {}
            Action::Read(source, _) if *kind == 5 => *source = ReadFrom::Source,
            Action::Read(_, found) => {
                let mut values: Vec<Value> = found.iter().copied().collect();
                match kind {
                    6 | 7 if *position < values.len() => {
                        values.remove(*position);
                    }
                    8 => values.truncate(*position),
                    9 if *position + 1 < values.len() => values.swap(*position, *position + 1),
                    10 => values.push(other),
                    11 => values.insert((*position).min(values.len()), other),
                    _ => {}
                }
                *found = values.into_iter().collect();
            }
        }
    }
}
