//! Registrations and tombstones of one slot at a data server, grouped by service.

use std::cmp::Ordering;
use std::ops::Bound;

use netsplit::kv::{Key, Value};
use netsplit::{SortedMap, Span, Time};

use super::chunked_map::ChunkedMap;
use super::digest::{Digest, Sum};
use super::ids::{ProcessId, RegisterId, Stamp, Version};

/// State of a registration, as it is sent and stored.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Registration {
    /// Id of the registration.
    pub id: RegisterId,
    /// Registered value; `None` after a withdrawal.
    pub content: Option<Value>,
    /// Stamp of the state.
    pub stamp: Stamp,
    /// Session process that owns the registration.
    pub owner: ProcessId,
}

/// Stored state of a registration.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct StoredRegistration {
    /// Registered value; `None` for a tombstone.
    pub content: Option<Value>,
    /// Stamp of the state.
    pub stamp: Stamp,
    /// Session process that owns the registration.
    pub owner: ProcessId,
    /// Monotonic time at which it was stored. The age of tombstones is counted from it.
    since: Time,
}

/// Registrations of one service.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Group {
    /// Version that is served.
    pub version: Version,
    /// Registrations and tombstones.
    pub held: SortedMap<RegisterId, StoredRegistration>,
}

/// Result of storing a registration.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PutResult {
    /// Stored; the content that subscribers see has changed.
    VisibleChange,
    /// Stored; the content that subscribers see is the same.
    HiddenChange,
    /// The same state is stored already.
    Duplicate,
    /// The stored state is newer.
    Stale,
}

/// Registrations of one slot.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Store {
    digest: Digest,
    groups: SortedMap<Key, Group>,
    /// Index of the live registrations by owner. Empty entries are omitted.
    owned: SortedMap<ProcessId, OwnerIndex>,
    live: usize,
    tombstones: usize,
}

/// Live registrations of a session process, as comparisons need them. The stamps are stored in the groups too, but finding
/// one owner's there takes time in proportion to all registrations of the services.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct OwnerIndex {
    /// Digest of all of them.
    sum: Sum,
    /// Digest of each service. Zero digests are omitted.
    service_sums: ChunkedMap<Key, Sum>,
    stamps: ChunkedMap<RegisterId, Stamp>,
}

impl Store {
    /// An empty store.
    pub fn new(digest: Digest) -> Store {
        Store {
            digest,
            groups: SortedMap::new(),
            owned: SortedMap::new(),
            live: 0,
            tombstones: 0,
        }
    }

    /// Registrations of a service, if it was ever written.
    pub fn group(&self, service: Key) -> Option<&Group> {
        self.groups.get(&service)
    }

    /// Looks up the stored state of a registration.
    pub fn get(&self, id: RegisterId) -> Option<&StoredRegistration> {
        self.groups.get(&id.service)?.held.get(&id)
    }

    /// All services, in order.
    pub fn services(&self) -> impl Iterator<Item = Key> {
        self.groups.keys().copied()
    }

    /// All registrations without tombstones, in order.
    pub fn live(&self) -> impl Iterator<Item = Registration> {
        self.groups.values().flat_map(Group::live)
    }

    /// Number of registrations and number of tombstones.
    pub fn len(&self) -> (usize, usize) {
        (self.live, self.tombstones)
    }

    /// Digest of the registrations that a session process owns.
    pub fn sum(&self, owner: ProcessId) -> Sum {
        let owned = self.owned.get(&owner);
        owned.map(|owned| owned.sum).unwrap_or_default()
    }

    /// Digest of each service in which a session process owns registrations, in order.
    pub fn service_sums(&self, owner: ProcessId) -> impl Iterator<Item = (Key, Sum)> {
        let owned = self.owned.get(&owner);
        let service_sums = owned
            .map(|owned| owned.service_sums.iter())
            .unwrap_or_default();
        service_sums.map(|(service, sum)| (*service, *sum))
    }

    /// Registrations that a session process owns under these services (sorted) after `after`, in order.
    pub fn stamps<'a>(
        &'a self,
        owner: ProcessId,
        services: &'a [Key],
        after: Option<RegisterId>,
    ) -> impl Iterator<Item = (RegisterId, Stamp)> {
        let stamps = self.owned.get(&owner).map(|owned| &owned.stamps);
        let stamps = in_services(stamps, services, after);
        stamps.map(|(id, stamp)| (*id, *stamp))
    }

    /// Digest of each owner's registrations.
    pub fn totals(&self) -> impl Iterator<Item = (ProcessId, Sum)> {
        self.owned.iter().map(|(owner, owned)| (*owner, owned.sum))
    }

    /// Session processes that own registrations.
    pub fn owners(&self) -> impl Iterator<Item = ProcessId> {
        self.owned.keys().copied()
    }

    /// Time at which the oldest tombstone was set. Invariants read it.
    pub(super) fn oldest_tombstone(&self) -> Option<Time> {
        let held = self.groups.values().flat_map(|group| group.held.values());
        let gone = held.filter(|held| held.content.is_none());
        gone.map(|held| held.since).min()
    }

    /// Sets the served version of a service.
    pub fn set_version(&mut self, service: Key, version: Version) {
        self.groups.entry(service).or_default().version = version;
    }

    /// Stores a state if it is newer than the stored one. A withdrawal is stored as a tombstone.
    pub fn put(&mut self, offered: &Registration, now: Time) -> PutResult {
        let Registration {
            id,
            content,
            stamp,
            owner,
        } = *offered;
        let held = StoredRegistration {
            content,
            stamp,
            owner,
            since: now,
        };
        let group = self.groups.entry(id.service).or_default();
        let before = match group.held.get_mut(&id) {
            Some(known) if known.stamp == stamp => return PutResult::Duplicate,
            Some(known) if known.stamp > stamp => return PutResult::Stale,
            Some(known) => Some(std::mem::replace(known, held)),
            None => group.held.insert(id, held),
        };
        self.update_index(id, before, Some(held));
        let shown = |held: Option<StoredRegistration>| held.and_then(|held| held.content);
        if shown(before) == shown(Some(held)) {
            PutResult::HiddenChange
        } else {
            PutResult::VisibleChange
        }
    }

    /// Sets a tombstone for a registration that its owner `from` has removed. Does nothing if the state is newer
    /// than `stamp`, a tombstone already, or owned by another process.
    pub fn remove(&mut self, from: ProcessId, id: RegisterId, stamp: Stamp, now: Time) -> bool {
        let Some(held) = self.get(id).copied() else {
            return false;
        };
        if held.content.is_none() || held.stamp > stamp || held.owner != from {
            return false;
        }
        let gone = Registration {
            id,
            content: None,
            stamp: held.stamp.tombstone(),
            owner: from,
        };
        self.put(&gone, now) == PutResult::VisibleChange
    }

    /// Removes a registration without a tombstone, for a follower whose leader does not hold it. Returns whether it was
    /// live.
    pub fn forget(&mut self, id: RegisterId) -> bool {
        let Some(group) = self.groups.get_mut(&id.service) else {
            return false;
        };
        let held = group.held.remove(&id);
        if let Some(held) = held {
            self.update_index(id, Some(held), None);
        }
        held.is_some_and(|held| held.content.is_some())
    }

    /// Removes all registrations that a session process owns, without tombstones, and returns their ids.
    pub fn remove_owner(&mut self, owner: ProcessId) -> Vec<RegisterId> {
        let Some(owned) = self.owned.get(&owner) else {
            return Vec::new();
        };
        let gone: Vec<RegisterId> = owned.stamps.iter().map(|(id, _)| *id).collect();
        for id in &gone {
            self.forget(*id);
        }
        gone
    }

    /// Removes tombstones that are older than `keep`, and returns their ids.
    pub fn compact(&mut self, now: Time, keep: Span) -> Vec<RegisterId> {
        if self.tombstones == 0 {
            return Vec::new();
        }
        let mut gone = Vec::new();
        for group in self.groups.values() {
            for (id, held) in &group.held {
                if held.content.is_none() && now.since(held.since) >= keep {
                    gone.push(*id);
                }
            }
        }
        for id in &gone {
            self.forget(*id);
        }
        gone
    }

    /// Adds to the digest of an owner's registrations, for an injected bug.
    pub(super) fn add_to_sum(&mut self, owner: ProcessId, sum: Sum) {
        if let Some(owned) = self.owned.get_mut(&owner) {
            owned.sum.add(sum);
        }
    }

    /// Updates counters, digests and the index of owners after a change of one registration.
    fn update_index(
        &mut self,
        id: RegisterId,
        before: Option<StoredRegistration>,
        after: Option<StoredRegistration>,
    ) {
        for (held, is_added) in [(before, false), (after, true)] {
            let Some(held) = held else {
                continue;
            };
            let count = match held.content {
                Some(_) => &mut self.live,
                None => &mut self.tombstones,
            };
            if is_added {
                *count += 1;
            } else {
                *count -= 1;
            }
            if held.content.is_some() {
                let sum = Sum::of(self.digest, id, held.stamp);
                let owned = self.owned.entry(held.owner).or_default();
                let none = Sum::default();
                if is_added {
                    owned.sum.add(sum);
                    owned.service_sums.adjust(id.service, none, sum);
                    owned.stamps.insert(id, held.stamp);
                } else {
                    owned.sum.subtract(sum);
                    owned.service_sums.adjust(id.service, sum, none);
                    // If the owner keeps the registration, the second pass inserts the new stamp in its place.
                    let stays = after
                        .is_some_and(|after| after.content.is_some() && after.owner == held.owner);
                    if !stays {
                        owned.stamps.remove(id);
                    }
                }
                if owned.stamps.is_empty() {
                    self.owned.remove(&held.owner);
                }
            }
        }
    }
}

impl Group {
    /// Registrations without tombstones, in order.
    pub fn live(&self) -> impl Iterator<Item = Registration> {
        let of = |(id, held): (&RegisterId, &StoredRegistration)| {
            let content = Some(held.content?);
            Some(Registration {
                id: *id,
                content,
                stamp: held.stamp,
                owner: held.owner,
            })
        };
        self.held.iter().filter_map(of)
    }
}

/// Entries under these services (sorted) after `after`, in order. One pass, which skips the entries between two services.
pub(super) fn in_services<'a, V>(
    all: Option<&'a ChunkedMap<RegisterId, V>>,
    services: &'a [Key],
    after: Option<RegisterId>,
) -> impl Iterator<Item = (&'a RegisterId, &'a V)> {
    let from = move |start| all.map(|all| all.iter_from(start)).unwrap_or_default();
    let mut cursor = from(after.map_or(Bound::Unbounded, Bound::Excluded));
    let mut services = services.iter();
    let mut wanted = services.next();
    let runs = std::iter::from_fn(move || {
        loop {
            let service = *wanted?;
            match cursor.peek()?.service.cmp(&service) {
                Ordering::Less => cursor = from(Bound::Included(RegisterId::first(service))),
                Ordering::Equal => return Some(cursor.take_run(|id| id.service == service)),
                Ordering::Greater => wanted = services.next(),
            }
        }
    });
    runs.flatten()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;
    use netsplit::{Incarnation, NodeId};

    /// Random operation on a store.
    #[derive(Clone, Debug)]
    enum Operation {
        Put(Registration),
        Remove(ProcessId, RegisterId, Stamp),
        Forget(RegisterId),
        Clean(ProcessId),
    }

    fn operations() -> impl Strategy<Value = Operation> {
        let owner = (1..3_u32).prop_map(|number| ProcessId {
            node: NodeId::new('s', number),
            incarnation: Incarnation(0),
        });
        let id = (0..3_u32, 1..4_u32).prop_map(|(service, client)| RegisterId {
            service: Key(service),
            client: NodeId::client(client),
            incarnation: Incarnation(0),
        });
        let stamp = (1..4_u64, 0..3_u64).prop_map(|(version, time)| Stamp {
            version,
            connection: 1,
            time,
        });
        let content = prop::option::of((0..2_u64).prop_map(|name| Value { name, bytes: 1 }));
        let put = (id.clone(), content, stamp.clone(), owner.clone());
        prop_oneof![
            6 => put.prop_map(|(id, content, stamp, owner)| Operation::Put(Registration {
                id,
                content,
                stamp,
                owner,
            })),
            2 => (owner.clone(), id.clone(), stamp).prop_map(|(owner, id, stamp)| Operation::Remove(owner, id, stamp)),
            1 => id.prop_map(Operation::Forget),
            1 => owner.prop_map(Operation::Clean),
        ]
    }

    /// Digests and stamps of an owner, recomputed from all live registrations.
    fn recomputed(
        store: &Store,
        owner: ProcessId,
    ) -> (Sum, BTreeMap<Key, Sum>, Vec<(RegisterId, Stamp)>) {
        let (mut sum, mut service_sums, mut stamps) = (Sum::default(), BTreeMap::new(), Vec::new());
        for one in store.live().filter(|one| one.owner == owner) {
            let part = Sum::of(store.digest, one.id, one.stamp);
            sum.add(part);
            let share: &mut Sum = service_sums.entry(one.id.service).or_default();
            share.add(part);
            stamps.push((one.id, one.stamp));
        }
        (sum, service_sums, stamps)
    }

    proptest! {
        #[test]
        fn skipping_iteration_equals_full_scan(
            all in prop::collection::btree_map((0..6_u32, 1..4_u32), 0..9_u8, 0..20),
            services in prop::collection::btree_set(0..6_u32, 0..6),
            after in prop::option::of((0..6_u32, 1..4_u32)),
        ) {
            let id = |service, client| RegisterId { client: NodeId::client(client), ..RegisterId::first(Key(service)) };
            let mut map = ChunkedMap::default();
            for ((service, client), held) in &all {
                map.insert(id(*service, *client), *held);
            }
            let services: Vec<Key> = services.into_iter().map(Key).collect();
            let after = after.map(|(service, client)| id(service, client));
            let is_wanted = |id: &RegisterId| services.contains(&id.service) && after.is_none_or(|after| *id > after);
            let expected: Vec<_> = map.iter().filter(|(id, _)| is_wanted(id)).collect();
            let found: Vec<_> = in_services(Some(&map), &services, after).collect();
            prop_assert_eq!(found, expected);
        }

        #[test]
        fn owner_index_matches_live_registrations(
            operations in prop::collection::vec(operations(), 1..60),
        ) {
            let mut store = Store::new(Digest::Strong);
            let services = [0, 1, 2].map(Key);
            for operation in operations {
                match operation {
                    Operation::Put(one) => {
                        store.put(&one, Time::default());
                    }
                    Operation::Remove(owner, id, stamp) => {
                        store.remove(owner, id, stamp, Time::default());
                    }
                    Operation::Forget(id) => {
                        store.forget(id);
                    }
                    Operation::Clean(owner) => {
                        store.remove_owner(owner);
                    }
                }
                for number in 1..3 {
                    let owner = ProcessId { node: NodeId::new('s', number), incarnation: Incarnation(0) };
                    let (sum, service_sums, stamps) = recomputed(&store, owner);
                    prop_assert_eq!(store.sum(owner), sum);
                    prop_assert_eq!(store.service_sums(owner).collect::<BTreeMap<_, _>>(), service_sums);
                    let known: Vec<_> = store.stamps(owner, &services, None).collect();
                    prop_assert_eq!(&known, &stamps);
                    prop_assert_eq!(store.owners().any(|one| one == owner), !stamps.is_empty());
                }
                let shown = store.live().count();
                prop_assert_eq!(store.len().0, shown);
            }
        }
    }
}
