//! Application of acknowledged changes at a data server of version 5.

use netsplit::kv::Key;
use netsplit::{Now, Outbox, SortedMap, SortedSet};

use super::super::SessionData;
use super::super::ids::{RegisterId, Version};
use super::data::{QueuedChange, V5Data};
use super::message::{Operation, Publisher, Unpublish};

impl V5Data {
    /// Applies the queued changes. Of several changes of one registration, the one with the latest time wins.
    pub(super) fn merge(&mut self, now: Now, out: &mut Outbox<SessionData>) {
        self.merge_scheduled = false;
        let mut window: SortedMap<RegisterId, (u64, QueuedChange)> = SortedMap::new();
        let mut done: SortedMap<Key, Vec<Operation>> = SortedMap::new();
        while let Some(change) = self.events.pop() {
            let (id, time) = match &change {
                QueuedChange::Publish(publisher) => (publisher.id, publisher.stamp.time),
                QueuedChange::Unpublish(unpublish) => (unpublish.id, unpublish.time),
                QueuedChange::ConnectionClosed(..) | QueuedChange::Snapshot(..) => {
                    self.apply_all(std::mem::take(&mut window), &mut done);
                    self.apply(change, &mut done);
                    continue;
                }
            };
            if window.get(&id).is_none_or(|(before, _)| *before <= time) {
                window.insert(id, (time, change));
            }
        }
        self.apply_all(window, &mut done);
        let mut changes: Vec<(Key, Version)> = Vec::new();
        for (service, operations) in done {
            let last = self.store.version(service);
            let version = self.advance_version(now, service, last, operations, out);
            changes.push((service, version));
        }
        self.notify(&changes, out);
    }

    fn apply_all(
        &mut self,
        window: SortedMap<RegisterId, (u64, QueuedChange)>,
        done: &mut SortedMap<Key, Vec<Operation>>,
    ) {
        for (_, change) in window.into_values() {
            self.apply(change, done);
        }
    }

    fn apply(&mut self, change: QueuedChange, done: &mut SortedMap<Key, Vec<Operation>>) {
        match change {
            QueuedChange::Publish(publisher) => self.apply_publish(publisher, done),
            QueuedChange::Unpublish(unpublish) => self.apply_unpublish(unpublish, done),
            QueuedChange::ConnectionClosed(connection, time) => {
                let of = |one: &Publisher| Unpublish {
                    id: one.id,
                    time,
                    connection,
                };
                let all: Vec<Unpublish> = self.owned(connection).map(of).collect();
                all.into_iter()
                    .for_each(|one| self.apply_unpublish(one, done));
            }
            QueuedChange::Snapshot(connection, publishers) => {
                let stays: SortedSet<RegisterId> = publishers.iter().map(|one| one.id).collect();
                let mine = self.owned(connection).map(|one| one.id);
                let gone: Vec<RegisterId> = mine.filter(|id| !stays.contains(id)).collect();
                for id in gone {
                    self.store.remove(id);
                    done.entry(id.service)
                        .or_default()
                        .push(Operation::Remove(id));
                }
                publishers
                    .iter()
                    .for_each(|one| self.apply_publish(*one, done));
            }
        }
    }

    fn apply_publish(&mut self, publisher: Publisher, done: &mut SortedMap<Key, Vec<Operation>>) {
        if self.store.publish(publisher) {
            let operations = done.entry(publisher.id.service).or_default();
            operations.push(Operation::Put(publisher));
        }
    }

    fn apply_unpublish(&mut self, unpublish: Unpublish, done: &mut SortedMap<Key, Vec<Operation>>) {
        if self.store.unpublish(unpublish) {
            let operations = done.entry(unpublish.id.service).or_default();
            operations.push(Operation::Remove(unpublish.id));
        }
    }

    /// Gives a service a version after `last` with these operations, and schedules a notification of its other owners.
    ///
    /// Versions are milliseconds of the wall clock and a counter, which goes on while the clock is behind. The last one may come
    /// from another owner, whose clock was ahead. Without monotonic versions it does not count, as in the real system: session
    /// servers, which fetch higher versions only, miss the change.
    pub(super) fn advance_version(
        &mut self,
        now: Now,
        service: Key,
        last: Version,
        operations: Vec<Operation>,
        out: &mut Outbox<SessionData>,
    ) -> Version {
        let options = &self.config.options;
        let millis = now.wall.as_nanos() / 1_000_000;
        self.clock = if options.rules.monotonic_versions {
            // The low bits name the process, since two may go on from the same version with different changes. The counter has
            // the five bits above them.
            let process =
                (u64::from(self.me.node.number()) << 8) | u64::from(self.me.incarnation.0 % 256);
            let next = (self.clock.max(last.count) >> 15) + 1;
            ((millis << 5).max(next) << 15) | process
        } else {
            (millis << 15).max(self.clock + 1)
        };
        let version = Version {
            count: self.clock,
            ..Version::default()
        };
        let limits = (options.ring.log_operations, options.ring.log_keeps);
        self.store
            .changed(service, (version, now.mono), operations, limits);
        self.schedule_copy(service, out);
        version
    }
}
