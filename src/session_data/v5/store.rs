//! Registrations at a data server of version 5, by service, with a log of recent changes.

use std::collections::VecDeque;
use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::{SortedMap, SortedSet, Span, StreamId, Time};

use super::super::ids::{RegisterId, Version};
use super::message::{Operation, Publisher, ServiceCopy, Unpublish};

/// Registrations of all services.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Store {
    services: SortedMap<Key, Service>,
    /// Ids of the registrations of each connection.
    by_connection: SortedMap<StreamId, SortedSet<RegisterId>>,
}

/// Registrations of one service (SOFARegistry's `Datum`).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Service {
    /// Version of the content.
    pub version: Version,
    /// Registrations.
    pub publishers: SortedMap<RegisterId, Publisher>,
    /// Recent changes, oldest first: previous version, new version, time and operations.
    log: VecDeque<(Version, Version, Time, Arc<[Operation]>)>,
}

impl Store {
    /// Looks up a service.
    pub fn get(&self, service: Key) -> Option<&Service> {
        self.services.get(&service)
    }

    /// All services.
    pub fn iter(&self) -> impl Iterator<Item = (Key, &Service)> {
        self.services.iter().map(|(key, datum)| (*key, datum))
    }

    /// Version of a service; the lowest one if it is unknown.
    pub fn version(&self, service: Key) -> Version {
        self.get(service)
            .map(|datum| datum.version)
            .unwrap_or_default()
    }

    /// Connections with registrations.
    pub fn connections(&self) -> impl Iterator<Item = StreamId> {
        self.by_connection.keys().copied()
    }

    /// Registrations of a connection, in order.
    pub fn of_connection(&self, connection: StreamId) -> impl Iterator<Item = &Publisher> {
        let ids = self.by_connection.get(&connection).map(SortedSet::iter);
        let ids = ids.unwrap_or_default();
        ids.filter_map(|id| self.services.get(&id.service)?.publishers.get(id))
    }

    /// Number of registrations.
    pub fn len(&self) -> usize {
        self.services
            .values()
            .map(|datum| datum.publishers.len())
            .sum()
    }

    /// Whether there are no registrations.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Stores a registration, unless the stored one has a higher client version. Neither its time nor an earlier removal
    /// matters: there are no tombstones.
    pub fn publish(&mut self, publisher: Publisher) -> bool {
        let held = self.held(publisher.id);
        if held.is_some_and(|held| held.stamp.version > publisher.stamp.version) {
            return false;
        }
        if held == Some(&publisher) {
            return false;
        }
        self.put(publisher);
        true
    }

    /// Removes a registration that is older than the withdrawal, by the clocks of two servers.
    pub fn unpublish(&mut self, unpublish: Unpublish) -> bool {
        let held = self.held(unpublish.id);
        let is_later = held.is_some_and(|held| unpublish.time > held.stamp.time);
        if is_later {
            self.remove(unpublish.id);
        }
        is_later
    }

    fn held(&self, id: RegisterId) -> Option<&Publisher> {
        self.services.get(&id.service)?.publishers.get(&id)
    }

    /// Stores a registration unconditionally.
    pub fn put(&mut self, publisher: Publisher) {
        let id = publisher.id;
        self.remove(id);
        let datum = self.services.entry(id.service).or_default();
        datum.publishers.insert(id, publisher);
        self.by_connection
            .entry(publisher.connection)
            .or_default()
            .insert(id);
    }

    /// Removes a registration unconditionally. The service stays.
    pub fn remove(&mut self, id: RegisterId) {
        let datum = self.services.get_mut(&id.service);
        let Some(publisher) = datum.and_then(|datum| datum.publishers.remove(&id)) else {
            return;
        };
        if let Some(ids) = self.by_connection.get_mut(&publisher.connection) {
            ids.remove(&id);
            if ids.is_empty() {
                self.by_connection.remove(&publisher.connection);
            }
        }
    }

    /// Sets a service's version and logs the change. The log keeps `most` changes, and none for longer than `keep`.
    pub fn changed(
        &mut self,
        service: Key,
        (version, now): (Version, Time),
        operations: Vec<Operation>,
        (most, keep): (usize, Span),
    ) {
        let datum = self.services.entry(service).or_default();
        let before = std::mem::replace(&mut datum.version, version);
        datum
            .log
            .push_back((before, version, now, operations.into()));
        let old = |log: &VecDeque<(Version, Version, Time, _)>| {
            log.len() > most || log.front().is_some_and(|(.., at, _)| now.since(*at) > keep)
        };
        while old(&datum.log) {
            datum.log.pop_front();
        }
    }

    /// Changes of a service since a version, if the log reaches back that far; else all of its registrations.
    pub fn since(&self, service: Key, version: Version) -> (Version, ServiceCopy) {
        let Some(datum) = self.get(service) else {
            return (Version::default(), ServiceCopy::Whole(Arc::default()));
        };
        let first = datum.log.iter().position(|(before, ..)| *before == version);
        let copy = match first {
            Some(first) => {
                let mut all = Vec::new();
                for (.., operations) in datum.log.range(first..) {
                    all.extend_from_slice(operations);
                }
                ServiceCopy::Changes(all.into())
            }
            None => ServiceCopy::Whole(datum.publishers.values().copied().collect()),
        };
        (datum.version, copy)
    }

    /// Applies the copy of another owner, if it is newer. Changes apply only to the version that they were made from.
    pub fn copy(
        &mut self,
        service: Key,
        since: Version,
        (version, copy): (Version, &ServiceCopy),
    ) -> bool {
        let mine = self.version(service);
        match copy {
            ServiceCopy::Changes(all) if mine == since => {
                for operation in all.iter() {
                    match operation {
                        Operation::Put(publisher) => self.put(*publisher),
                        Operation::Remove(id) => self.remove(*id),
                    }
                }
            }
            ServiceCopy::Whole(all) if version > mine => {
                self.clear(service);
                all.iter().for_each(|publisher| self.put(*publisher));
            }
            _ => return false,
        }
        let datum = self.services.entry(service).or_default();
        datum.version = version;
        datum.log.clear();
        true
    }

    /// Removes a service.
    pub fn drop_service(&mut self, service: Key) {
        self.clear(service);
        self.services.remove(&service);
    }

    /// Removes all registrations of a service.
    fn clear(&mut self, service: Key) {
        if let Some(datum) = self.get(service) {
            let held: Vec<RegisterId> = datum.publishers.keys().copied().collect();
            held.into_iter().for_each(|id| self.remove(id));
        }
    }
}
