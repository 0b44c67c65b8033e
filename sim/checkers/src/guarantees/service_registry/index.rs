//! Index of a registry's history. A read returns a value of each publisher, and many reads return the same list. So each list is looked
//! up once, and publishers and updates get numbers, by which the rules keep their state in vectors.

use std::ops::Deref;
use std::rc::Rc;
use std::sync::Arc;

use hashbrown::HashMap;
use netsplit::kv::{Key, Value};
use netsplit::sorted::SharedSort;
use netsplit::{NodeId, SortedMap, Time};
use rustc_hash::FxBuildHasher;

use super::{RegistryHistory, RegistryRead, RegistryUpdate};
use crate::fault_log::FaultLog;

/// An update with its numbers.
#[derive(Clone, Copy)]
pub(super) struct Update<'a> {
    update: &'a RegistryUpdate,
    number: u32,
    publisher: u32,
}

impl Update<'_> {
    /// Its number, below [`Index::update_count`].
    pub(super) fn number(self) -> usize {
        self.number as usize
    }

    /// Number of its publisher, which is one incarnation of a client under one key; below [`Index::publisher_count`].
    pub(super) fn publisher(self) -> usize {
        self.publisher as usize
    }

    /// Whether it was invoked before another one.
    pub(super) fn is_before(self, other: Update<'_>) -> bool {
        self.number != other.number && self.invoked.order < other.invoked.order
    }
}

impl Deref for Update<'_> {
    type Target = RegistryUpdate;

    fn deref(&self) -> &RegistryUpdate {
        self.update
    }
}

/// A read with what is known of its list.
pub(super) struct Read<'a> {
    read: &'a RegistryRead,
    pub(super) list: Rc<List<'a>>,
}

impl Deref for Read<'_> {
    type Target = RegistryRead;

    fn deref(&self) -> &RegistryRead {
        self.read
    }
}

/// A list that reads of one key returned.
pub(super) struct List<'a> {
    /// The updates whose values it has, without phantom values.
    pub(super) updates: Vec<Update<'a>>,
    /// Position in the history from which a read may return it; none if it has a phantom value, or a publisher twice.
    pub(super) is_genuine_from: Option<u64>,
    /// First crash of one of its publishers; [`Time::NEVER`] if there is none.
    pub(super) first_crash: Time,
}

/// Updates and reads by key.
#[derive(Default)]
pub(super) struct Index<'a> {
    pub(super) published: HashMap<Value, Update<'a>, FxBuildHasher>,
    /// In the order of their invocation.
    pub(super) updates: SortedMap<Key, Vec<Update<'a>>>,
    /// In the order of their return.
    pub(super) reads: SortedMap<Key, Vec<Read<'a>>>,
    /// The crash that ended each publisher; [`Time::NEVER`] if there is none.
    crashes: Vec<Time>,
}

impl<'a> Index<'a> {
    pub(super) fn of(history: &'a RegistryHistory, faults: &FaultLog) -> Index<'a> {
        let mut index = Index::default();
        let mut publishers: HashMap<(Key, NodeId, usize), u32, FxBuildHasher> = HashMap::default();
        for (update, number) in history.updates.iter().zip(0..) {
            let incarnation = incarnation(update, faults);
            let publisher = publishers.entry((update.key, update.client, incarnation));
            let publisher = *publisher.or_insert_with(|| {
                let crash = faults.crashes(update.client).get(incarnation);
                index.crashes.push(crash.copied().unwrap_or(Time::NEVER));
                index.crashes.len() as u32 - 1
            });
            let update = Update {
                update,
                number,
                publisher,
            };
            index.published.extend(update.value.map(|it| (it, update)));
            index.updates.entry(update.key).or_default().push(update);
        }
        let mut lists: HashMap<(Key, usize), Rc<List<'a>>, FxBuildHasher> = HashMap::default();
        for read in &history.reads {
            let list = lists.entry((read.key, Arc::as_ptr(&read.found).addr()));
            let list = Rc::clone(list.or_insert_with(|| Rc::new(index.list_of(read))));
            let of_key = index.reads.entry(read.key).or_default();
            of_key.push(Read { read, list });
        }
        let (updates, reads) = (index.updates.values_mut(), index.reads.values_mut());
        updates.for_each(|updates| updates.sort_by_number(|update| update.invoked.order));
        reads.for_each(|reads| reads.sort_by_number(|read| read.returned.order));
        index
    }

    fn list_of(&self, read: &RegistryRead) -> List<'a> {
        let mut updates = Vec::with_capacity(read.found.len());
        updates.extend(read.found.iter().filter_map(|(client, value)| {
            let update = *self.published.get(value)?;
            (update.client == *client && update.key == read.key).then_some(update)
        }));
        let are_distinct = || {
            let mut publishers: Vec<u32> = updates.iter().map(|it| it.publisher).collect();
            publishers.sort_unstable();
            publishers.is_sorted_by(|one, next| one < next)
        };
        let is_genuine = updates.len() == read.found.len()
            && (read.found.is_sorted_by(|one, next| one.0 < next.0) || are_distinct());
        let newest = updates.iter().map(|update| update.invoked.order).max();
        let crashes = updates.iter().map(|it| self.crashes[it.publisher()]);
        List {
            is_genuine_from: is_genuine.then_some(newest.unwrap_or(0)),
            first_crash: crashes.min().unwrap_or(Time::NEVER),
            updates,
        }
    }

    pub(super) fn update_count(&self) -> usize {
        self.updates.values().map(Vec::len).sum()
    }

    pub(super) fn publisher_count(&self) -> usize {
        self.crashes.len()
    }
}

/// The incarnation of the publisher in which an update was invoked. An update at the instant of a crash belongs to
/// the next one, since the client may have restarted at once.
pub(super) fn incarnation(update: &RegistryUpdate, faults: &FaultLog) -> usize {
    let crashes = faults.crashes(update.client);
    crashes.partition_point(|at| *at <= update.invoked.at)
}
