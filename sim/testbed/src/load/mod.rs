//! Workload: the operations of the clients, generated from the seed on demand, and those that must succeed in the
//! recovery phase.

pub(crate) mod edges;
mod key_limit;
mod recovery;
mod spared;

use netsplit::kv::{Key, Value};
use netsplit::{NodeId, OpArgs, OpKind, Span, Time};

use self::edges::ValueEdges;
pub use self::key_limit::KeyLimit;
use self::key_limit::KeyUse;
use self::recovery::RecoveryOps;
use self::spared::SparedKeys;
use crate::name::Name;
use crate::random::{self, Purpose, Stream};

/// Keeps the draws for the edges of values apart from those of the first client.
const EDGE_DRAWS: u64 = 0x6564_6765 << 32;

/// Workload of a scenario.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WorkloadConfig {
    /// The number of clients.
    pub clients: u32,
    /// How many of them, the last ones, only read.
    pub readers: u32,
    /// The mean time from one operation of a client to its next. A client has one operation open at a time, so the next
    /// one is delayed if the last has not ended.
    pub interval: Span,
    /// The number of keys.
    pub keys: u32,
    /// How often each key is written, if that is limited.
    pub key_limit: Option<KeyLimit>,
    /// The kind of each operation, in the mode's order.
    pub kinds: Vec<OpKind>,
    /// The weight of each operation.
    pub mix: Vec<u32>,
    /// The size of a value in bytes.
    pub value_bytes: u32,
    /// Phases with another load, in order and apart.
    pub phases: Vec<LoadPhase>,
}

impl WorkloadConfig {
    /// Moves all load behind a silence.
    pub(crate) fn delay(&mut self, by: Span) {
        for phase in &mut self.phases {
            (phase.from, phase.until) = (phase.from + by, phase.until + by);
        }
        let silence = LoadPhase {
            from: Time::ZERO,
            until: Time::ZERO + by,
            interval: LoadInterval::Quiet,
            mix: None,
        };
        self.phases.insert(0, silence);
    }

    /// Times in which clients begin no operation that counts, in order. `counts` takes the index of an operation.
    pub(crate) fn silences(&self, counts: &dyn Fn(u8) -> bool) -> Vec<std::ops::Range<Time>> {
        let has_none = |mix: &Vec<u32>| {
            (0..=u8::MAX)
                .zip(mix)
                .all(|(it, weight)| *weight == 0 || !counts(it))
        };
        let mut silences: Vec<std::ops::Range<Time>> = Vec::new();
        let mut from = Time::ZERO;
        while from < Time::NEVER {
            let (phase, until) = self.phase(from);
            let mix = phase.and_then(|it| it.mix.as_ref()).unwrap_or(&self.mix);
            if has_none(mix) || phase.is_some_and(|it| it.interval == LoadInterval::Quiet) {
                let adjacent = silences.pop_if(|last| last.end == from);
                silences.push(adjacent.map_or(from, |it| it.start)..until);
            }
            from = until;
        }
        silences
    }

    /// The phase at an instant, and the next instant at which the load changes.
    fn phase(&self, at: Time) -> (Option<&LoadPhase>, Time) {
        let next = self.phases.partition_point(|phase| phase.until <= at);
        match self.phases.get(next) {
            Some(phase) if phase.from <= at => (Some(phase), phase.until),
            Some(phase) => (None, phase.from),
            None => (None, Time::NEVER),
        }
    }
}

/// Phase of the run with another load.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoadPhase {
    /// Beginning.
    pub from: Time,
    /// End.
    pub until: Time,
    /// Time from one operation of a client to its next.
    pub interval: LoadInterval,
    /// The weight of each operation, if it differs.
    pub mix: Option<Vec<u32>>,
}

/// Time from one operation of a client to its next in a phase.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LoadInterval {
    /// That of the workload.
    Usual,
    /// Another mean.
    Mean(Span),
    /// Clients ask for nothing.
    Quiet,
}

/// Generator of the operations of a run.
#[derive(Clone)]
pub struct Workload {
    config: WorkloadConfig,
    clients: Vec<Stream>,
    /// The name of the last value; each is used once.
    values: u64,
    /// The last value observed at each key, for operations that compare.
    known: Vec<Option<Value>>,
    /// The operations of the recovery phase; none in the fault phase.
    recovery: Option<RecoveryOps>,
    edges: Option<(ValueEdges, random::Key)>,
    /// Whether a client has observed the state of a key.
    has_registers: bool,
    pub(crate) spared: SparedKeys,
    key_use: Option<KeyUse>,
}

/// Operation of a step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StepAction {
    /// Index of the operation in the mode's list, and its name.
    pub operation: (usize, Name),
    /// Key; none for a random one.
    pub key: Option<Key>,
    /// Servers that it is for; none for random ones.
    pub servers: Vec<NodeId>,
}

/// A generated operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct GeneratedOp {
    /// The index of the operation in the mode's list.
    pub operation: usize,
    /// Its arguments.
    pub args: OpArgs,
    /// Whether the recovery phase requires it to succeed.
    is_required: bool,
    /// The server, if it is a final read of a single one.
    pub(crate) replica: Option<Replica>,
}

/// A server whose copy of a key a final read is for. A closing read has its client here, and its number in the round.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Replica {
    pub(crate) server: NodeId,
    /// Index of the custom guarantee that makes the request.
    pub(crate) guarantee: u32,
}

impl Workload {
    /// Creates the workload of a run.
    pub fn new(seed: u64, config: &WorkloadConfig) -> Workload {
        let stream = |client| random::Key::new(seed, Purpose::Workload(client)).stream();
        Workload {
            clients: (0..config.clients).map(stream).collect(),
            known: vec![None; config.keys as usize],
            config: config.clone(),
            values: 0,
            recovery: None,
            edges: None,
            has_registers: false,
            spared: SparedKeys::default(),
            key_use: (config.key_limit).map(|it| KeyUse::new(it, config.keys, config.clients)),
        }
    }

    /// Varies the values of the fault phase.
    pub(crate) fn with_edges(mut self, seed: u64, edges: &ValueEdges) -> Workload {
        let draws = random::Key::new(seed ^ EDGE_DRAWS, Purpose::Workload(0));
        self.edges = (*edges != ValueEdges::default()).then(|| (edges.clone(), draws));
        self
    }

    /// Moves all load behind a silence.
    pub(crate) fn delay(&mut self, by: Span) {
        self.config.delay(by);
    }

    /// Goes on with other draws.
    pub(crate) fn vary(&mut self, salt: u64) {
        self.clients.iter_mut().for_each(|it| it.vary(salt));
    }

    /// Returns true in a phase in which clients ask for nothing.
    pub fn is_quiet(&self, at: Time) -> bool {
        let (phase, _) = self.config.phase(at);
        phase.is_some_and(|phase| phase.interval == LoadInterval::Quiet)
    }

    /// The times in which clients ask for nothing.
    pub(crate) fn silences(&self) -> Vec<std::ops::Range<Time>> {
        self.config.silences(&|_| true)
    }

    /// The end of the time around an instant in which clients ask for nothing, if they do not.
    pub(crate) fn end_of_silence(&self, at: Time) -> Option<Time> {
        let mut end = at;
        while self.is_quiet(end) {
            end = self.config.phase(end).1;
        }
        (end > at).then_some(end)
    }

    /// Samples the time of the next operation of a client. Where the load changes before it, the time is sampled anew from
    /// there, so that a client that asks seldom takes part in a burst.
    pub fn next_time(&mut self, client: usize, now: Time) -> Time {
        let mut from = now;
        loop {
            let (phase, change) = self.config.phase(from);
            let interval = match phase.map(|phase| phase.interval) {
                None | Some(LoadInterval::Usual) => Some(self.config.interval),
                Some(LoadInterval::Mean(interval)) => Some(interval),
                Some(LoadInterval::Quiet) => None,
            };
            if let Some(interval) = interval {
                let draw = self.clients[client].next_draw();
                let limit = 2 * interval.as_nanos() + 1;
                let mut wait = draw.below(limit);
                if from > now {
                    // The rest of a uniform wait, seen from any instant, is distributed as the shorter of two. A whole wait would
                    // halve the rate after each change.
                    wait = wait.min(draw.also(1).below(limit));
                }
                let next = from + Span::nanos(wait);
                if next < change {
                    return next;
                }
            }
            from = change;
        }
    }

    /// Generates the next operation of a client in the fault phase.
    pub fn next_op(&mut self, client: usize, now: Time) -> GeneratedOp {
        let (phase, _) = self.config.phase(now);
        let mix = phase.and_then(|phase| phase.mix.as_ref());
        let mix = mix.unwrap_or(&self.config.mix);
        let is_read = |(weight, kind): (&u32, &OpKind)| *weight > 0 && *kind == OpKind::Read;
        let mix = || mix.iter().zip(&self.config.kinds);
        let is_reader =
            client as u32 + self.config.readers >= self.config.clients && mix().any(is_read);
        let weights = || mix().map(|it| u64::from(*it.0) * u64::from(!is_reader || is_read(it)));
        let stream = &mut self.clients[client];
        let mut sample = stream.next_draw().below(weights().sum());
        let operation = weights().position(|weight| {
            let is_chosen = sample < weight;
            sample = sample.saturating_sub(weight);
            is_chosen
        });
        let (operation, draw) = (operation.unwrap_or_default(), stream.next_draw());
        let key = Key(draw.below(u64::from(self.config.keys)) as u32);
        let (operation, key) = match self.config.kinds[operation] {
            kind if let Some(keys) = &mut self.key_use => {
                keys.choose(client, (operation, kind), mix().position(is_read), draw)
            }
            OpKind::Write | OpKind::ReadWrite if self.spared.must_read_first(key) => {
                let read = self.config.kinds.iter().position(|it| *it == OpKind::Read);
                (read.unwrap_or(operation), key)
            }
            OpKind::Write | OpKind::ReadWrite => {
                (operation, self.spared.writable(key, self.config.keys))
            }
            _ => (operation, key),
        };
        let mut op = self.generate(operation, key);
        if let Some((edges, draws)) = &self.edges
            && matches!(
                self.config.kinds[op.operation],
                OpKind::Write | OpKind::ReadWrite
            )
        {
            op.args.value = edges.vary(*draws, op.args.value, op.args.known);
        }
        op
    }

    /// The operation of a step, which a client invokes beside those of the workload.
    pub fn op_of_step(&mut self, client: usize, action: &StepAction) -> GeneratedOp {
        let draw = self.clients[client].next_draw();
        let random = || Key(draw.below(u64::from(self.config.keys)) as u32);
        let key = action.key.unwrap_or_else(random);
        let mut op = self.generate(action.operation.0, key);
        if self.config.kinds[op.operation] == OpKind::Admin {
            // Modes select servers by the value, and the number of values before a step can be the same for all seeds.
            op.args.value.name = draw.also(1).bits();
        }
        op
    }

    /// Stands for a final request that a client chooses itself. The client also decides whether to repeat it.
    pub(crate) fn chosen_op(&mut self) -> GeneratedOp {
        GeneratedOp {
            is_required: false,
            ..self.generate(0, Key(0))
        }
    }

    /// A read of a key at one server, which the recovery does not repeat.
    pub(crate) fn read_at(&mut self, key: Key, replica: Replica) -> GeneratedOp {
        // The history counts it under an operation of the mode.
        let mut kinds = self.config.kinds.iter();
        let operation = kinds.position(|it| *it == OpKind::Read).unwrap_or_default();
        GeneratedOp {
            replica: Some(replica),
            is_required: false,
            ..self.generate(operation, key)
        }
    }

    fn generate(&mut self, operation: usize, key: Key) -> GeneratedOp {
        // A read needs no value of its own.
        if self.config.kinds[operation] != OpKind::Read {
            self.values += 1;
        }
        let value = Value {
            name: self.values,
            bytes: self.config.value_bytes,
        };
        let known = self.known[key.0 as usize];
        GeneratedOp {
            operation,
            args: OpArgs { key, value, known },
            is_required: self.is_recovering(),
            replica: None,
        }
    }

    /// Stores the value that a client observed at a key.
    pub fn observe(&mut self, key: Key, value: Option<Value>) {
        self.known[key.0 as usize] = value;
        self.has_registers = true;
        self.spared.observe(key, value, self.values);
    }

    /// The value that a client has observed last at a key.
    pub(crate) fn known(&self, key: Key) -> Option<Value> {
        self.known[key.0 as usize]
    }

    /// Whether a write replaces what its key holds, as far as the responses so far show. One to a set or a counter does not.
    pub(crate) fn has_registers(&self) -> bool {
        self.has_registers
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn config() -> WorkloadConfig {
        WorkloadConfig {
            key_limit: None,
            clients: 3,
            readers: 0,
            interval: Span::secs(1),
            keys: 5,
            kinds: vec![OpKind::Read, OpKind::Write],
            mix: vec![1, 1],
            value_bytes: 8,
            phases: Vec::new(),
        }
    }

    fn at(secs: u64) -> Time {
        Time::ZERO + Span::secs(secs)
    }

    #[test]
    fn last_clients_only_read() {
        let mut workload = Workload::new(
            1,
            &WorkloadConfig {
                readers: 2,
                ..config()
            },
        );
        let writes =
            [0, 1, 2].map(|client| (0..40).any(|_| workload.next_op(client, at(0)).operation == 1));
        assert_eq!(writes, [true, false, false]);
    }

    #[test]
    fn changes_of_the_load_keep_the_rate() {
        let phase = |second| LoadPhase {
            from: at(second),
            until: at(second + 1),
            interval: LoadInterval::Usual,
            mix: None,
        };
        let phases = (0..2000).map(phase).collect();
        let mut workload = Workload::new(1, &WorkloadConfig { phases, ..config() });
        let times = std::iter::successors(Some(at(0)), |now| Some(workload.next_time(0, *now)));
        let count = times.take_while(|now| *now < at(2000)).count();
        assert!((1900..2100).contains(&count), "{count}");
    }

    /// Times at which a client asks before the hundredth second, and the operations.
    fn requests(phase: LoadPhase) -> Vec<(Time, usize)> {
        let mut workload = Workload::new(
            1,
            &WorkloadConfig {
                phases: vec![phase],
                ..config()
            },
        );
        let mut requests = Vec::new();
        let mut now = workload.next_time(0, Time::ZERO);
        while now < at(100) {
            requests.push((now, workload.next_op(0, now).operation));
            now = workload.next_time(0, now);
        }
        requests
    }

    #[test]
    fn client_asks_for_nothing_in_quiet_phase() {
        let requests = requests(LoadPhase {
            from: at(20),
            until: at(60),
            interval: LoadInterval::Quiet,
            mix: None,
        });
        let within = |from, until| {
            let is_within = |(time, _): &&(Time, usize)| *time >= at(from) && *time < at(until);
            requests.iter().filter(is_within).count()
        };
        assert_eq!(within(20, 60), 0);
        assert!(within(0, 20) > 10 && within(60, 100) > 20, "{requests:?}");
    }

    #[test]
    fn burst_has_its_own_rate_and_mix() {
        let requests = requests(LoadPhase {
            from: at(20),
            until: at(30),
            interval: LoadInterval::Mean(Span::millis(10)),
            mix: Some(vec![0, 1]),
        });
        let is_in_burst = |(time, _): &(Time, usize)| *time >= at(20) && *time < at(30);
        let (burst, rest): (Vec<_>, Vec<_>) = requests.into_iter().partition(is_in_burst);
        assert!((900..1100).contains(&burst.len()), "{}", burst.len());
        assert!(burst.iter().all(|(_, operation)| *operation == 1));
        assert!((70..110).contains(&rest.len()), "{}", rest.len());
        assert!(rest.iter().any(|(_, operation)| *operation == 0));
    }

    #[test]
    fn step_of_an_operator_differs_between_seeds() {
        let kinds = vec![OpKind::Read, OpKind::Admin];
        let config = WorkloadConfig { kinds, ..config() };
        let lead = StepAction {
            operation: (1, "lead".into()),
            key: None,
            servers: Vec::new(),
        };
        let value = |seed| Workload::new(seed, &config).op_of_step(0, &lead).args.value;
        assert_ne!(value(0), value(1));
    }
}
