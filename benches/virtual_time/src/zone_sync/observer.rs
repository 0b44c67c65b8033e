//! Observer of the nodes: staleness of records, traffic, and convergence after a divergence of known size.

use std::cell::Cell;

use netsplit::injected_bug::Found;
use netsplit::kv::{Key, Value};
use netsplit::{Bug, InjectedBug, Input, NodeId, Now, Outbox, Process, Span, Time};
use netsplit_testbed::world::Inspector;
use netsplit_zone_sync::storage::SavedChange;
use netsplit_zone_sync::{
    Content, FrameKind, Message, Module, Node, Record, Stamp, Timer, Zone, ZoneSync, decode,
};

use crate::run::{read, run};

/// Wall-clock time at the start of a run. No wall clock is skewed in these runs.
const WALL_START: Time = Time::from_nanos(1_000_000_000_000_000_000);

/// Data of a run, and when measurements count.
#[derive(Clone, Copy)]
pub(crate) struct Setup {
    /// Time from which measurements count.
    pub(crate) from: Time,
    /// Number of records that all nodes have from the start.
    pub(crate) records: u32,
    /// Number of them that the first node updates, and when.
    pub(crate) updates: (u32, Time),
}

/// Measurements of a run.
#[derive(Default)]
pub(crate) struct Measurements {
    /// Number of clients' requests.
    pub(crate) requests: u64,
    /// Time from a write until another node received the record, in microseconds.
    pub(crate) staleness: Vec<u32>,
    /// Bytes that the nodes sent.
    pub(crate) bytes: u64,
    /// By node: number of records that had waited for a whole interval, at the first and at the last interval that counts.
    pub(crate) backlog: Vec<Option<(usize, usize)>>,
    /// Time at which all nodes had the first node's updates, and bytes sent until then.
    pub(crate) converged: Option<(Time, u64)>,
}

/// Observer of the nodes. Vectors are indexed by node.
struct ZoneObserver {
    setup: Setup,
    measurements: Measurements,
    /// Bytes sent since the start.
    sent: Vec<u64>,
    /// Sum of `sent` when measurements began to count.
    sent_before: Option<u64>,
    /// Last version in the node's log at the previous interval.
    last_version: Vec<u64>,
    /// Whether the node has all updates of the first one.
    has_updates: Vec<bool>,
}

/// Runs a scenario and observes it.
pub(crate) fn observe(text: String, seed: u64, setup: Setup) -> Measurements {
    let mut scenario = read::<ZoneSync>(text);
    scenario.mistake = Some(&PRELOADED);
    SETUP.set(Some((setup, 0)));
    let nodes = scenario.config.servers.len();
    let mut observer = ZoneObserver {
        setup,
        measurements: Measurements {
            backlog: vec![None; nodes],
            ..Measurements::default()
        },
        sent: vec![0; nodes],
        sent_before: None,
        last_version: vec![0; nodes],
        has_updates: vec![false; nodes],
    };
    run(&scenario, seed, &mut observer);
    observer.measurements.bytes = observer.sent();
    observer.measurements
}

thread_local! {
    /// Setup of the run on this thread, and index of the next node to start. The function that makes a [`Preloaded`] takes no
    /// arguments.
    static SETUP: Cell<Option<(Setup, usize)>> = const { Cell::new(None) };
}

static PRELOADED: InjectedBug<Node> = InjectedBug {
    name: "preloaded",
    about: "no bug: nodes have records from the start, and the first one updates some of them",
    plant: || {
        let (setup, index) = SETUP.get().expect("a run has a setup");
        SETUP.set(Some((setup, index + 1)));
        let updates = index == 0;
        Box::new(Preloaded { setup, updates })
    },
};

/// Gives a node its records, and lets the first node diverge.
struct Preloaded {
    setup: Setup,
    /// Whether this node still has to update its records.
    updates: bool,
}

impl Bug<Node> for Preloaded {
    fn boot(&mut self, disk: &mut Found<Node>) {
        let keys = 0..self.setup.records;
        disk.extend(keys.map(|key| Ok(SavedChange::Set(record(key, 1, 1)))));
    }

    fn step(
        &mut self,
        node: &mut Node,
        now: Now,
        input: Input<ZoneSync>,
        out: &mut Outbox<ZoneSync>,
    ) {
        let (count, at) = self.setup.updates;
        let is_due = input == Input::Fired(Timer::Interval)
            && now.wall.since(WALL_START) >= at.since(Time::ZERO);
        if is_due && std::mem::take(&mut self.updates) {
            let zone = node
                .zone_mut(Module::Keyval)
                .expect("every node has the zone");
            let distance = self.setup.records.checked_div(count).unwrap_or(1);
            for nth in 0..count {
                write(zone, nth * distance, now.wall.as_nanos() / 1_000);
            }
        }
        node.step(now, input, out);
    }
}

impl Inspector<ZoneSync> for ZoneObserver {
    fn on_input(&mut self, at: Time, id: NodeId, node: &Node, input: &Input<ZoneSync>) {
        let counts = at >= self.setup.from;
        if counts {
            self.sent_before.get_or_insert(self.sent.iter().sum());
        }
        match input {
            Input::Delivered(_, Message::Request { .. }) if counts => {
                self.measurements.requests += 1;
            }
            Input::Arrived(_, Message::Frame(frame))
                if counts && frame.kind() == FrameKind::Live =>
            {
                let frame = decode(frame.bytes()).expect("no frame is damaged");
                let now = (WALL_START + at.since(Time::ZERO)).as_nanos() / 1_000;
                let age = |record: Record| (now - record.stamp.time) as u32;
                self.measurements.staleness.extend(frame.records().map(age));
            }
            Input::Fired(Timer::Interval) => self.measure_backlog(node, index(id), counts),
            _ => {}
        }
    }

    fn on_step(&mut self, at: Time, id: NodeId, node: &Node) {
        self.sent[index(id)] = node.traffic.bytes_out;
        self.check_convergence(node, index(id), at);
    }
}

impl ZoneObserver {
    /// Bytes sent since measurements count.
    fn sent(&self) -> u64 {
        self.sent.iter().sum::<u64>() - self.sent_before.unwrap_or_default()
    }

    /// Counts the records that have waited in a node's log for a whole interval.
    fn measure_backlog(&mut self, node: &Node, index: usize, counts: bool) {
        if let Some(zone) = node.zone(Module::Sticky) {
            let backlog = zone.pending(0) - zone.pending(self.last_version[index]);
            self.last_version[index] = zone.last_version();
            if counts {
                let first = &mut self.measurements.backlog[index];
                first.get_or_insert((backlog, backlog)).1 = backlog;
            }
        }
    }

    /// Checks whether a node has all updates now. Each record was loaded once, and each update written or received once.
    fn check_convergence(&mut self, node: &Node, index: usize, at: Time) {
        let (count, from) = self.setup.updates;
        if self.has_updates[index] || count == 0 || at < from {
            return;
        }
        let zone = node.zone(Module::Keyval).expect("every node has the zone");
        let expected = u64::from(self.setup.records) + u64::from(count);
        self.has_updates[index] = zone.mutations() == expected;
        if self.has_updates.iter().all(|has_updates| *has_updates) {
            self.measurements.converged = Some((at, self.sent()));
        }
    }
}

impl Measurements {
    /// Percentile of the staleness, by nearest rank.
    pub(crate) fn percentile(&mut self, percent: usize) -> Option<Span> {
        let rank = (self.staleness.len() * percent).div_ceil(100);
        let index = rank.checked_sub(1)?;
        let (_, staleness, _) = self.staleness.select_nth_unstable(index);
        Some(Span::micros((*staleness).into()))
    }
}

fn write(zone: &mut Zone, key: u32, time: u64) {
    let Record {
        key,
        stamp,
        content,
        ttl,
    } = record(key, time, time);
    zone.write(key, content, stamp, ttl);
}

/// A record that never expires, with 53 bytes on the wire as a session of the real system.
fn record(key: u32, time: u64, name: u64) -> Record {
    let writer = NodeId::server(1);
    let value = Value { name, bytes: 24 };
    Record {
        key: Key(key),
        stamp: Stamp { time, writer },
        content: Content::Value(value),
        ttl: u64::MAX,
    }
}

fn index(id: NodeId) -> usize {
    id.number() as usize - 1
}
