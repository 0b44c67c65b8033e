//! The random operations of a run. All clients share one generator, since elements and values are unique in a run.

use netsplit::{OpArgs, SortedMap, Span};
use netsplit_histories::{Datum, Op};

use crate::{Keys, Workload};

/// An independent key is replaced after this many operations, or writes of unknown outcome. Both make its check expensive.
const OPERATIONS_PER_KEY: u32 = 500;
const UNKNOWN_PER_KEY: u32 = 8;

/// The first of a generator's own values in a run whose world gives values too.
const ABOVE_GIVEN: u64 = 1 << 30;

/// The size of a run, and of its transactions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The number of clients.
    pub clients: usize,
    /// The number of servers that they ask.
    pub nodes: usize,
    /// The number of keys that transactions and logs use at a time.
    pub key_count: u32,
    /// The most steps of a transaction.
    pub max_txn_length: u32,
    /// The number of writes after which a new key takes the place of such a key.
    pub max_writes_per_key: u32,
    /// The lease for which clients take a lock.
    pub lease: Span,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            clients: 1,
            nodes: 1,
            key_count: 10,
            max_txn_length: 4,
            max_writes_per_key: 16,
            lease: Span::secs(2),
        }
    }
}

impl Limits {
    /// The number of clients that share an independent key: two for each node, as in Maelstrom.
    fn group(&self) -> usize {
        2 * self.nodes.max(1)
    }
}

/// A key in use.
#[derive(Clone, Copy, Default, Debug)]
struct ActiveKey {
    name: u64,
    /// Writes so far; of an independent key all operations.
    uses: u32,
    unknown: u32,
}

/// The source of the operations of one run.
#[derive(Clone, Debug)]
pub struct Generator {
    workload: &'static Workload,
    limits: Limits,
    keys: Vec<ActiveKey>,
    /// The next new key, and the next new value.
    fresh_key: u64,
    fresh_value: u64,
    /// What each client remembers of each key.
    memory: SortedMap<(usize, Option<u64>), i64>,
}

impl Generator {
    /// The generator of a workload that has [generated operations](Workload::generated_operations).
    pub fn new(workload: &'static Workload, limits: Limits) -> Generator {
        let count = match workload.keys {
            Keys::Required => limits.clients.div_ceil(limits.group()) as u64,
            Keys::Optional | Keys::InValue => limits.key_count.into(),
        };
        let key = |name| ActiveKey {
            name,
            ..ActiveKey::default()
        };
        Generator {
            workload,
            limits,
            keys: (0..count.max(1)).map(key).collect(),
            fresh_key: count.max(1),
            fresh_value: 0,
            memory: SortedMap::new(),
        }
    }

    /// The next operation of a client, by the mix of the workload. Each call of `draws` gives 64 random bits.
    ///
    /// # Panics
    /// If the workload generates no operation, or chooses one that it lacks.
    pub fn next(&mut self, client: usize, draws: &mut dyn FnMut() -> u64) -> Op {
        let workload = self.workload;
        let mut turn = self.turn(client, None, draws);
        let f = match workload.choose {
            Some(choose) => Some(choose(&mut turn)),
            None => {
                let mut all = workload.generated_operations();
                let count = all.clone().count() as u64;
                let place = count.saturating_sub(1 + turn.below(count));
                all.nth(place as usize).map(|it| it.name)
            }
        };
        let op = f.and_then(|f| turn.op(f));
        op.expect("a workload chooses among the operations that it generates")
    }

    /// An operation of this name; none if the workload does not generate it. With `args` the world has chosen its key and its value.
    pub fn named(
        &mut self,
        f: &str,
        args: impl Into<Option<OpArgs>>,
        client: usize,
        draws: &mut dyn FnMut() -> u64,
    ) -> Option<Op> {
        self.turn(client, args.into(), draws).op(f)
    }

    /// The operation that a client does when the world asks it for one. A holder of a lease chooses its own.
    pub(crate) fn asked(
        &mut self,
        f: &str,
        args: OpArgs,
        client: usize,
        draws: &mut dyn FnMut() -> u64,
    ) -> Option<Op> {
        let own = self.workload.choose.filter(|_| self.workload.has_leases);
        let mut turn = self.turn(client, Some(args), draws);
        let f = own.map_or(f, |choose| choose(&mut turn));
        turn.op(f)
    }

    /// Takes the end of an operation of a client, with its result if it was done.
    pub fn learn(&mut self, client: usize, op: &Op, result: Option<&Datum>) {
        if let Some(remember) = self.workload.operation(op.f).and_then(|it| it.remember) {
            let number = remember(result, self.memory.remove(&(client, op.key)));
            self.memory.extend(number.map(|it| ((client, op.key), it)));
        }
    }

    /// Notes that the outcome of a write is unknown.
    pub fn note_unknown(&mut self, op: &Op) {
        if let Some(key) = self.keys.iter_mut().find(|it| Some(it.name) == op.key) {
            key.unknown += 1;
        }
    }

    fn turn<'t>(
        &'t mut self,
        client: usize,
        mut given: Option<OpArgs>,
        draws: &'t mut dyn FnMut() -> u64,
    ) -> Turn<'t> {
        // A holder stays with its key.
        if let Some(given) = given.as_mut().filter(|_| self.workload.has_leases)
            && let Some(((_, Some(held)), _)) =
                self.memory.range((client, None)..(client + 1, None)).next()
        {
            given.key.0 = *held as u32;
        }
        Turn {
            generator: self,
            client,
            given,
            has_used_value: false,
            draws,
        }
    }

    /// Counts a use of the key at a place, after replacing it if it is used up.
    fn use_key(&mut self, place: usize, most: u32) -> ActiveKey {
        let place = place % self.keys.len();
        let key = &mut self.keys[place];
        if key.uses >= most || key.unknown >= UNKNOWN_PER_KEY {
            *key = ActiveKey {
                name: self.fresh_key,
                ..ActiveKey::default()
            };
            self.fresh_key += 1;
        }
        key.uses += 1;
        *key
    }
}

/// What a workload draws one operation from.
pub(crate) struct Turn<'t> {
    generator: &'t mut Generator,
    /// The place of the client, from 0.
    pub(crate) client: usize,
    /// The choices of the world, in a mode whose scenarios set keys and values. Values are then unique, where Maelstrom's are few.
    pub(crate) given: Option<OpArgs>,
    has_used_value: bool,
    draws: &'t mut dyn FnMut() -> u64,
}

impl Turn<'_> {
    fn op(&mut self, f: &str) -> Option<Op> {
        let workload = self.generator.workload;
        let operation = workload.operation(f)?;
        let value = operation.value?(self);
        let key = match (workload.keys, self.given) {
            (Keys::InValue, _) | (Keys::Optional, None) => None,
            (_, Some(given)) => Some(given.key.0.into()),
            (Keys::Required, None) => {
                let place = self.client / self.generator.limits.group();
                Some(self.generator.use_key(place, OPERATIONS_PER_KEY).name)
            }
        };
        let f = operation.name;
        Some(Op { f, key, value })
    }

    /// A random number from 0 to `end`, without `end`.
    pub(crate) fn below(&mut self, end: u64) -> u64 {
        ((u128::from((self.draws)()) * u128::from(end)) >> 64) as u64
    }

    /// A value that the run has not had yet.
    pub(crate) fn fresh(&mut self) -> u64 {
        let is_first = !std::mem::replace(&mut self.has_used_value, true);
        let own = self.count();
        match self.given {
            Some(given) if is_first => given.value.name,
            Some(_) => ABOVE_GIVEN + own,
            None => own,
        }
    }

    /// The next number from 0 on.
    pub(crate) fn count(&mut self) -> u64 {
        self.generator.fresh_value += 1;
        self.generator.fresh_value - 1
    }

    /// The number that [`Turn::count`] gives next.
    pub(crate) fn counted(&self) -> u64 {
        self.generator.fresh_value
    }

    /// What the client remembers of its key.
    pub(crate) fn remembered(&self) -> Option<i64> {
        let key = self.given.map(|it| it.key.0.into());
        self.generator.memory.get(&(self.client, key)).copied()
    }

    pub(crate) fn lease_ms(&self) -> u64 {
        self.generator.limits.lease.as_nanos() / 1_000_000
    }

    /// Whether the client reads its independent key now. The first half of a group reads, and the other half writes. In an incomplete
    /// group each client does both.
    pub(crate) fn is_reader(&mut self) -> bool {
        let (clients, group) = (self.generator.limits.clients, self.generator.limits.group());
        match (self.client / group + 1) * group <= clients {
            true => self.client % group < group / 2,
            false => self.below(2) == 0,
        }
    }

    /// The number of steps of a transaction.
    pub(crate) fn length(&mut self) -> u64 {
        1 + self.below(self.generator.limits.max_txn_length.into())
    }

    /// One of the keys in use, for a step.
    pub(crate) fn some_key(&mut self) -> u64 {
        let place = self.place();
        self.generator.keys[place].name
    }

    /// One of the keys in use, and a value that it has not had.
    pub(crate) fn key_and_new_value(&mut self) -> (u64, u64) {
        let (place, most) = (self.place(), self.generator.limits.max_writes_per_key);
        let key = self.generator.use_key(place, most);
        (key.name, key.uses.into())
    }

    /// The place of a key. As in Elle, each is half as likely as its neighbour.
    fn place(&mut self) -> usize {
        (self.draws)().trailing_zeros() as usize % self.generator.keys.len()
    }
}
