//! Registrations at a session server, made by the clients that are connected to it. They are the source of truth for data
//! servers.

use netsplit::kv::{Key, Value};
use netsplit::{Outbox, SortedMap, SortedSet, Span, StreamId, Time};

use super::SessionData;
use super::chunked_map::ChunkedMap;
use super::digest::{Digest, Sum};
use super::events::Event;
use super::ids::{RegisterId, SlotId, Stamp};
use super::message::Message;
use super::store::in_services;

/// Registration of a connected client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Entry {
    /// Registered value.
    pub value: Value,
    /// Stamp of its state.
    pub stamp: Stamp,
    /// Connection that it came over.
    pub connection: StreamId,
}

/// Registrations of one slot.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct SlotPublishers {
    entries: ChunkedMap<RegisterId, Entry>,
    sum: Sum,
    /// Digest of each service. Zero digests are omitted.
    sums: ChunkedMap<Key, Sum>,
}

/// Registrations of all slots.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct PublisherStore {
    digest: Digest,
    slots: Vec<SlotPublishers>,
    /// Ids that came over each connection. An id stays here if a later connection has taken over the registration.
    by_connection: SortedMap<StreamId, SortedSet<RegisterId>>,
    /// Tombstones: the stamp of each, and when it was set.
    tombstones: SortedMap<RegisterId, (Stamp, Time)>,
}

/// Registrations of all session servers, on which every server must agree after recovery.
pub(super) type ExpectedRegistrations = SortedMap<RegisterId, (Value, Stamp)>;

impl PublisherStore {
    /// An empty store with this number of slots.
    pub fn new(digest: Digest, slots: u32) -> PublisherStore {
        PublisherStore {
            digest,
            slots: vec![SlotPublishers::default(); slots as usize],
            by_connection: SortedMap::new(),
            tombstones: SortedMap::new(),
        }
    }

    /// Registrations of a slot; `None` if there is no such slot.
    pub fn in_slot(&self, slot: SlotId) -> Option<&SlotPublishers> {
        self.slots.get(slot.0 as usize)
    }

    /// Registrations of a slot under these services (sorted) after `after`, in order.
    pub fn in_services<'a>(
        &'a self,
        slot: SlotId,
        services: &'a [Key],
        after: Option<RegisterId>,
    ) -> impl Iterator<Item = (&'a RegisterId, &'a Entry)> {
        let entries = self.in_slot(slot).map(|publishers| &publishers.entries);
        in_services(entries, services, after)
    }

    /// Slot of a service.
    pub fn slot(&self, service: Key) -> SlotId {
        SlotId::of(service, self.slots.len() as u32)
    }

    /// Looks up a registration.
    pub fn get(&self, id: RegisterId) -> Option<&Entry> {
        self.in_slot(self.slot(id.service))?.entries.get(id)
    }

    /// All registrations, slot by slot.
    pub fn iter(&self) -> impl Iterator<Item = (RegisterId, &Entry)> {
        let slots = self
            .slots
            .iter()
            .flat_map(|publishers| publishers.entries.iter());
        slots.map(|(id, entry)| (*id, entry))
    }

    /// Registrations of a connection, in order.
    pub fn of_connection(
        &self,
        connection: StreamId,
    ) -> impl Iterator<Item = (RegisterId, &Entry)> {
        let ids = self.by_connection.get(&connection).map(SortedSet::iter);
        let ids = ids.unwrap_or_default();
        let stored = move |id: &RegisterId| {
            let entry = self.get(*id)?;
            (entry.connection == connection).then_some((*id, entry))
        };
        ids.filter_map(stored)
    }

    /// Compares a client's digest with the registrations of its connection. If they differ, sends the client what is stored.
    pub fn compare_client(
        &self,
        digest: Digest,
        connection: StreamId,
        sum: Sum,
        out: &mut Outbox<SessionData>,
    ) {
        let mut stored = Sum::default();
        for (id, entry) in self.of_connection(connection) {
            stored.add(Sum::of_version(digest, id, entry.stamp.version));
        }
        if stored != sum {
            out.note(Event::ClientMismatch(connection));
            let held = self.of_connection(connection);
            let held = held.map(|(id, entry)| (id.service, entry.stamp.version));
            let held = Some(held.collect());
            let message = Message::RegisterAgain { connection, held };
            out.send(connection.opener, message);
        }
    }

    /// Connections that registrations came over. Invariants read them.
    pub(super) fn connections(&self) -> impl Iterator<Item = StreamId> {
        self.by_connection.keys().copied()
    }

    /// Number of registrations and number of tombstones.
    pub fn len(&self) -> (usize, usize) {
        let live = self.slots.iter().map(|publishers| publishers.entries.len());
        (live.sum(), self.tombstones.len())
    }

    /// Newest stamp known of a registration, tombstones included.
    pub fn newest_stamp(&self, id: RegisterId) -> Option<Stamp> {
        let stored = self.get(id).map(|entry| entry.stamp);
        stored.max(self.tombstones.get(&id).map(|(stamp, _)| *stamp))
    }

    /// Stores a registration if it is newer than the known state. Returns whether it was.
    pub fn put(&mut self, id: RegisterId, entry: Entry) -> bool {
        if self
            .newest_stamp(id)
            .is_some_and(|known| known >= entry.stamp)
        {
            return false;
        }
        self.tombstones.remove(&id);
        self.by_connection
            .entry(entry.connection)
            .or_default()
            .insert(id);
        self.replace(id, Some(entry));
        true
    }

    /// Removes a registration, and sets a tombstone if one is given.
    pub fn remove(&mut self, id: RegisterId, tombstone: Option<(Stamp, Time)>) {
        self.replace(id, None);
        if let Some((stamp, now)) = tombstone {
            let known = self.tombstones.entry(id).or_insert((stamp, now));
            *known = (stamp.max(known.0), now);
        }
    }

    /// Removes and returns the registrations of a closed connection.
    pub fn disconnect(&mut self, connection: StreamId) -> Vec<(RegisterId, Stamp)> {
        let gone = self
            .of_connection(connection)
            .map(|(id, entry)| (id, entry.stamp));
        let gone: Vec<(RegisterId, Stamp)> = gone.collect();
        for (id, _) in &gone {
            self.replace(*id, None);
        }
        self.by_connection.remove(&connection);
        gone
    }

    /// Tombstones of a slot, in order.
    pub fn tombstones(&self, slot: SlotId) -> impl Iterator<Item = (RegisterId, Stamp)> {
        let stored = move |(id, _): &(&RegisterId, &(Stamp, Time))| self.slot(id.service) == slot;
        let gone = self.tombstones.iter().filter(stored);
        gone.map(|(id, (stamp, _))| (*id, *stamp))
    }

    /// Time at which the oldest tombstone was set. Invariants read it.
    pub(super) fn oldest_tombstone(&self) -> Option<Time> {
        self.tombstones.values().map(|(_, since)| *since).min()
    }

    /// Removes tombstones that are older than `keep`.
    pub fn compact(&mut self, now: Time, keep: Span) {
        self.tombstones
            .retain(|_, (_, since)| now.since(*since) < keep);
    }

    fn replace(&mut self, id: RegisterId, entry: Option<Entry>) {
        let slot = self.slot(id.service);
        let digest = self.digest;
        let Some(publishers) = self.slots.get_mut(slot.0 as usize) else {
            return;
        };
        let before = match entry {
            Some(entry) => publishers.entries.insert(id, entry),
            None => publishers.entries.remove(id),
        };
        let of = |entry: &Entry| Sum::of(digest, id, entry.stamp);
        let (before, after) = (before.as_ref().map(of), entry.as_ref().map(of));
        let (before, after) = (before.unwrap_or_default(), after.unwrap_or_default());
        publishers.sum.subtract(before);
        publishers.sum.add(after);
        publishers.sums.adjust(id.service, before, after);
    }
}

impl SlotPublishers {
    /// Digest of the slot.
    pub fn sum(&self) -> Sum {
        self.sum
    }

    /// Registrations of the slot, in order.
    pub fn iter(&self) -> impl Iterator<Item = (RegisterId, &Entry)> {
        self.entries.iter().map(|(id, entry)| (*id, entry))
    }

    /// Digest of each service that has registrations, in order.
    pub fn service_sums(&self) -> impl Iterator<Item = (Key, Sum)> {
        self.sums.iter().map(|(service, sum)| (*service, *sum))
    }
}
