//! Comparisons of the replicas: each key that was written is read at every server, when the bound on convergence has passed since the last
//! fault and the last write.
//!
//! A later write, a restart or a periodic repair hides that replicas have differed. So a run compares them whenever it can: in each
//! silence of the clients that outlasts the bound, before the recovery writes, and after that. To compare them in a fork of the run
//! whenever a fault ends finds fewer bugs in the same time (`reports/convergence_yardstick.md`).
//!
//! The bound begins when every server has answered a read, since a server that still starts cannot catch up. The network then loses
//! no packets, and TCP sends at once what it had to repeat. Until the bound has passed, some keys are watched, to measure how long
//! the replicas take. Every second key is left alone, since a read can repair its key.

use std::collections::VecDeque;

use netsplit::kv::{Key, Value};
use netsplit::sorted::SharedSort;
use netsplit::{SortedMap, Span, Time};

use super::environment::{EnvEvent, Environment, Processes};
use crate::faults::link_rule::PacketFaults;
use crate::journal::{Level, Observed};
use crate::load::{GeneratedOp, Replica};

/// Shortest wait before a read is repeated.
const LEAST_WAIT: Span = Span::millis(2);
/// A key that differs is read again after this part of the time so far. That is the precision of the measurement.
const WAITS_PER_TIME: u64 = 5;
/// Only so many keys are watched, those that were written last.
const MOST_WATCHED: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Step {
    /// No comparison is under way.
    #[default]
    Idle,
    /// Each server is asked once.
    Greeting,
    /// The bound runs since this time.
    Watching(Time),
    /// It has passed, and the reads count.
    Reading(Time),
    /// Nothing has happened since the last comparison.
    Done,
}

/// The comparisons of a run.
#[derive(Clone, Default)]
pub(crate) struct Comparisons {
    step: Step,
    /// The number of the present one.
    number: u32,
    /// The keys that clients have tried to write, each with the time of its last write.
    written: SortedMap<Key, Time>,
    /// The reads that each key gets.
    replicas: Vec<Replica>,
    /// The reads of the present round that have yet to be invoked, and the time before which none is.
    pending: VecDeque<(Key, Replica)>,
    next_read: Time,
    /// The last such time for which an event is scheduled.
    wakes_at: Time,
    /// What the present round has found first at each key, and whether another server has something else.
    found: SortedMap<Key, (Option<Value>, bool)>,
    /// The watched keys on which the servers have not been seen to agree.
    lagging: Vec<Key>,
    /// The last time at which a watched key may have differed; none if no key is watched.
    agreed: Option<Time>,
    /// The packet faults under `[network]`, while they are suspended.
    packet_faults: Option<PacketFaults>,
    /// Whether the recovery waits for a comparison, and the time that it had left when the bound began.
    is_awaited: bool,
    left: Span,
    /// The longest time that the replicas have taken to agree.
    pub(crate) longest: Option<Span>,
}

impl Comparisons {
    /// Whether its reads count.
    pub(crate) fn is_reading(&self) -> bool {
        matches!(self.step, Step::Reading(_))
    }

    /// The comparison that an operation which has just succeeded belongs to.
    pub(crate) fn of(&self, op: &GeneratedOp) -> Option<u32> {
        (self.is_reading() && op.replica.is_some()).then_some(self.number)
    }

    fn is_under_way(&self) -> bool {
        !matches!(self.step, Step::Idle | Step::Done)
    }

    /// Begins a round that reads these keys at every server.
    fn read(&mut self, keys: &[Key], from: Time) {
        let of_key = |key: &Key| {
            let key = *key;
            self.replicas.iter().map(move |replica| (key, *replica))
        };
        self.pending = keys.iter().flat_map(of_key).collect();
        self.found.clear();
        self.next_read = from;
    }

    /// The keys that were written, the last first. Those are the likeliest to differ.
    fn newest_first(&self) -> Vec<Key> {
        let mut written = Vec::from_iter(self.written.iter().map(|(key, at)| (*at, *key)));
        written.shared_sort();
        written.into_iter().rev().map(|(_, key)| key).collect()
    }

    /// Plans the next round of a watch that has begun `since`. While a key differs, it alone is read, so that a long wait takes few reads.
    fn watch(&mut self, since: Time, now: Time) {
        let found = std::mem::take(&mut self.found);
        self.lagging
            .retain(|key| found.get(key).is_none_or(|(_, differs)| *differs));
        match self.lagging.iter().find(|key| found.contains_key(key)) {
            Some(&key) => {
                let next = now + (now.since(since) / WAITS_PER_TIME).max(LEAST_WAIT);
                self.agreed = Some(next);
                self.read(&[key], next);
            }
            None => self.read(&self.lagging.clone(), now),
        }
    }
}

impl Environment<'_> {
    /// Lets each silence of the fault phase begin with a comparison, if the run has any.
    pub(crate) fn schedule_comparisons(&self, nodes: &mut dyn Processes) {
        if self.setup.contract.converges_within.is_some() {
            let silences = self.clients.workload.silences();
            for silence in silences.iter().filter(|it| it.end > self.now) {
                nodes.schedule(silence.start.max(self.now), EnvEvent::Compare);
            }
        }
    }

    /// Takes note of an operation that may change a server.
    pub(crate) fn note_write(&mut self, key: Key) {
        if self.setup.contract.converges_within.is_some() {
            self.clients.comparisons.written.insert(key, self.now);
            self.end_comparison(Step::Idle);
        }
    }

    /// Takes note of a fault of these groups that begins or ends.
    pub(crate) fn note_fault(&mut self, nodes: &mut dyn Processes, groups: &[Vec<usize>]) {
        match self.concerns_servers(groups) {
            true => self.disturb_comparison(nodes),
            false => self.resume_comparison(nodes),
        }
    }

    /// Lets the bound begin anew, since a fault of a server has begun or ended.
    ///
    /// A server that restarts by itself again and again would put a comparison off for ever. So the recovery allows that only for as
    /// long as it may take itself.
    pub(crate) fn disturb_comparison(&mut self, nodes: &mut dyn Processes) {
        let is_overdue = || self.now > self.phase_end() + self.setup.recovery_timeout();
        if self.setup.contract.converges_within.is_some() && !is_overdue() {
            self.end_comparison(Step::Idle);
        }
        self.resume_comparison(nodes);
    }

    /// Lets a comparison go on that may have waited for a node.
    pub(crate) fn resume_comparison(&self, nodes: &mut dyn Processes) {
        if self.setup.contract.converges_within.is_some() {
            nodes.schedule(self.now, EnvEvent::Compare);
        }
    }

    /// Lets the recovery wait for a comparison. One that a silence has begun goes on.
    pub(super) fn await_comparison(&mut self, nodes: &mut dyn Processes) {
        let comparisons = &mut self.clients.comparisons;
        comparisons.is_awaited = true;
        comparisons.left = self.clients.deadline.max(self.now).since(self.now);
        match comparisons.step {
            Step::Watching(since) | Step::Reading(since) => self.grant_bound(since),
            Step::Done => comparisons.step = Step::Idle,
            Step::Idle | Step::Greeting => {}
        }
        nodes.schedule(self.now, EnvEvent::Compare);
    }

    /// What the recovery lacks while it waits for a comparison.
    pub(super) fn missing_comparison(&self) -> Option<String> {
        let comparisons = &self.clients.comparisons;
        let open = self.clients.open.iter().flatten();
        let open = open.filter_map(|(_, op)| op.replica);
        let mut unanswered = open.chain(comparisons.pending.iter().map(|it| it.1));
        comparisons.is_awaited.then(|| match unanswered.next() {
            Some(Replica { server, .. }) => format!("{server} does not answer a read"),
            None => "an operation has not ended, or a server is down".to_owned(),
        })
    }

    /// Takes the end of an operation.
    pub(super) fn learn_for_comparison(
        &mut self,
        nodes: &mut dyn Processes,
        op: GeneratedOp,
        succeeded: bool,
    ) {
        if self.setup.contract.converges_within.is_none() {
            return;
        }
        if self.calm_until().is_none() {
            return self.end_comparison(Step::Idle);
        }
        let (comparisons, key) = (&mut self.clients.comparisons, op.args.key);
        match op.replica.filter(|_| comparisons.is_under_way()) {
            Some(_) if succeeded => {
                let value = self.clients.workload.known(key);
                let (first, differs) = comparisons.found.entry(key).or_insert((value, false));
                *differs |= *first != value;
            }
            Some(replica) => {
                comparisons.pending.push_back((key, replica));
                comparisons.next_read = self.now + LEAST_WAIT;
            }
            None => {}
        }
        nodes.schedule(self.now, EnvEvent::Compare);
    }

    /// Takes a comparison as far as it can go now.
    #[cold]
    pub(crate) fn compare(&mut self, nodes: &mut dyn Processes) {
        let (Some(bound), Some(calm_until)) =
            (self.setup.contract.converges_within, self.calm_until())
        else {
            return self.end_comparison(Step::Idle);
        };
        let comparisons = &mut self.clients.comparisons;
        let is_sound = |it: &Replica| self.machines[self.node_index.slot(it.server)].is_sound();
        comparisons.pending.retain(|(_, replica)| is_sound(replica));
        if self.clients.open.iter().all(Option::is_none) {
            let is_round_over = comparisons.pending.is_empty();
            match comparisons.step {
                Step::Idle if self.now + bound < calm_until => self.greet(nodes),
                Step::Greeting if is_round_over => self.begin_watch(nodes, bound),
                Step::Watching(since) if self.now >= since + bound => self.begin_reads(since),
                Step::Watching(since) if is_round_over => comparisons.watch(since, self.now),
                _ => {}
            }
            if let Step::Reading(since) = self.clients.comparisons.step
                && self.clients.comparisons.pending.is_empty()
            {
                return self.finish_comparison(nodes, since, bound);
            }
        }
        self.invoke_pending_reads(nodes);
    }

    /// The time at which clients write again, if they are silent now.
    fn calm_until(&self) -> Option<Time> {
        if self.clients.workload.is_recovering() {
            return self.clients.comparisons.is_awaited.then_some(Time::NEVER);
        }
        let end = self.clients.workload.end_of_silence(self.now)?;
        Some(if end < self.phase_end() {
            end
        } else {
            Time::NEVER
        })
    }

    /// Whether a server is down or has a fault. The faults that outlast the fault phase are meant to stay.
    fn has_faulty_server(&self) -> bool {
        let mut servers = self.machines[..self.servers].iter();
        let mut parts = self.schedule.faults.iter().flat_map(|fault| &fault.parts);
        servers.any(|server| server.is_sound() && !server.up)
            || !self.schedule.over && parts.any(|it| it.on && self.concerns_servers(&it.groups))
    }

    /// Whether a fault of these groups can affect a server. One without targets affects all links.
    fn concerns_servers(&self, groups: &[Vec<usize>]) -> bool {
        let mut slots = groups.iter().flatten().peekable();
        slots.peek().is_none() || slots.any(|slot| *slot < self.servers)
    }

    fn greet(&mut self, nodes: &mut dyn Processes) {
        if self.has_faulty_server() {
            return;
        }
        let packet_faults = std::mem::take(&mut self.network.packet_faults);
        let is_sound = Vec::from_iter(self.machines.iter().map(|it| it.is_sound()));
        if self.schedule.heals {
            self.heal_streams(nodes, &is_sound);
        }
        let (replicas, last) = (nodes.compared_replicas(self), self.last_key());
        let comparisons = &mut self.clients.comparisons;
        (comparisons.step, comparisons.replicas) = (Step::Greeting, replicas);
        comparisons.packet_faults = Some(packet_faults);
        comparisons.read(&[last], self.now);
        // Without a replica to ask, no read ends.
        nodes.schedule(self.now, EnvEvent::Compare);
    }

    /// The key by which the servers are greeted. It is among the watched ones.
    fn last_key(&self) -> Key {
        Key(self.setup.workload.keys.saturating_sub(1))
    }

    fn begin_watch(&mut self, nodes: &mut dyn Processes, bound: Span) {
        let text = format_args!("the replicas have {bound} to converge");
        self.announce(Observed::Other(Level::INFO), text);
        let (last, now) = (self.last_key(), self.now);
        let comparisons = &mut self.clients.comparisons;
        comparisons.step = Step::Watching(now);
        comparisons.lagging = comparisons.newest_first();
        comparisons.lagging.retain(|key| key.0 % 2 == last.0 % 2);
        comparisons.lagging.truncate(MOST_WATCHED);
        comparisons.agreed = (!comparisons.lagging.is_empty()).then_some(now);
        comparisons.read(&comparisons.lagging.clone(), now);
        nodes.schedule(now + bound, EnvEvent::Compare);
        if comparisons.is_awaited {
            comparisons.left = self.clients.deadline.max(now).since(now);
            self.grant_bound(now);
        }
    }

    /// Moves the deadline of the recovery behind a bound that has begun.
    fn grant_bound(&mut self, since: Time) {
        let bound = self.setup.contract.converges_within.unwrap_or_default();
        self.clients.deadline = (since + bound).max(self.now) + self.setup.recovery_timeout();
    }

    fn begin_reads(&mut self, since: Time) {
        let text = format_args!("the replicas are compared");
        self.announce(Observed::Other(Level::INFO), text);
        let comparisons = &mut self.clients.comparisons;
        (comparisons.step, comparisons.number) = (Step::Reading(since), comparisons.number + 1);
        comparisons.read(&comparisons.newest_first(), self.now);
    }

    fn invoke_pending_reads(&mut self, nodes: &mut dyn Processes) {
        let comparisons = &mut self.clients.comparisons;
        let next = comparisons.next_read;
        if self.now < next {
            if std::mem::replace(&mut comparisons.wakes_at, next) != next {
                nodes.schedule(next, EnvEvent::Compare);
            }
            return;
        }
        let is_watch_over =
            |since| Some(self.now.since(since)) >= self.setup.contract.converges_within;
        if matches!(comparisons.step, Step::Watching(since) if is_watch_over(since)) {
            return;
        }
        for client in 0..self.clients.open.len() {
            let machine = &self.machines[self.servers + client];
            if self.clients.open[client].is_none()
                && machine.up
                && machine.pause_faults == 0
                && let Some((key, replica)) = self.clients.comparisons.pending.pop_front()
            {
                self.clients.attempted[client] = self.now;
                let read = self.clients.workload.read_at(key, replica);
                nodes.invoke(self, client, read, &[]);
            }
        }
    }

    fn finish_comparison(&mut self, nodes: &mut dyn Processes, since: Time, bound: Span) {
        let comparisons = &mut self.clients.comparisons;
        if comparisons.found.values().all(|(_, differs)| !differs) {
            let took = comparisons.agreed.map(|at| at.since(since).min(bound));
            comparisons.longest = comparisons.longest.max(took);
        }
        if std::mem::take(&mut comparisons.is_awaited) {
            self.clients.deadline = self.now + comparisons.left;
            self.clients.audit_took =
                self.clients.audit_took + self.now.since(since.max(self.phase_end()));
            nodes.schedule(self.clients.deadline, EnvEvent::RecoveryDeadline);
            nodes.schedule(self.now, EnvEvent::CheckRecovery);
        }
        self.end_comparison(Step::Done);
    }

    fn end_comparison(&mut self, step: Step) {
        let comparisons = &mut self.clients.comparisons;
        comparisons.step = step;
        comparisons.pending.clear();
        if let Some(packet_faults) = comparisons.packet_faults.take() {
            self.network.packet_faults = packet_faults;
        }
    }
}
