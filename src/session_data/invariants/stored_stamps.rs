//! Stamps that data servers have ever stored, in any incarnation.

use netsplit::{Incarnation, NodeId, SortedMap};
use netsplit_common::key_map::KeyMap;

use super::super::ids::{RegisterId, Stamp};

/// A point in the history of [`StoredStamps`]. The default one is before all stamps.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(super) struct Mark(u64);

/// Newest stamps of each registration: now at each data server, and at any of them before each [`Mark`]. A mark takes constant time,
/// where a copy would take time for all registrations of all clients that ever ran.
#[derive(Clone, Default)]
pub(super) struct StoredStamps {
    services: KeyMap<SortedMap<(NodeId, Incarnation), Registration>>,
    last_mark: Mark,
}

#[derive(Clone, Default)]
struct Registration {
    by_server: Vec<(NodeId, Stamp)>,
    /// Newest stamp of all servers after each mark, until the next one; only for marks after which it has risen.
    since_marks: Vec<(Mark, Stamp)>,
}

impl StoredStamps {
    /// Records that a data server stores a state.
    pub(super) fn add(&mut self, server: NodeId, id: RegisterId, stamp: Stamp) {
        let service = self.services.get_or_insert_with(id.service, SortedMap::new);
        let known = service.entry((id.client, id.incarnation)).or_default();
        match known.by_server.iter_mut().find(|it| it.0 == server) {
            Some((_, newest)) => *newest = stamp.max(*newest),
            None => known.by_server.push((server, stamp)),
        }
        match known.since_marks.last_mut() {
            Some((_, newest)) if *newest >= stamp => {}
            Some((mark, newest)) if *mark == self.last_mark => *newest = stamp,
            _ => known.since_marks.push((self.last_mark, stamp)),
        }
    }

    /// Marks the present.
    pub(super) fn mark(&mut self) -> Mark {
        self.last_mark.0 += 1;
        self.last_mark
    }

    /// Newest stamp that a data server has stored.
    pub(super) fn newest_at(&self, server: NodeId, id: RegisterId) -> Option<&Stamp> {
        let mut servers = self.get(id)?.by_server.iter();
        servers.find(|it| it.0 == server).map(|(_, stamp)| stamp)
    }

    /// Newest stamp that any data server had stored before a mark.
    pub(super) fn newest_before(&self, mark: Mark, id: RegisterId) -> Option<&Stamp> {
        let mut stamps = self.get(id)?.since_marks.iter();
        stamps.rfind(|it| it.0 < mark).map(|(_, stamp)| stamp)
    }

    fn get(&self, id: RegisterId) -> Option<&Registration> {
        let service = self.services.get(id.service)?;
        service.get(&(id.client, id.incarnation))
    }
}

#[cfg(test)]
mod tests {
    use netsplit::kv::Key;
    use proptest::prelude::*;

    use super::*;

    fn register(number: u32) -> RegisterId {
        RegisterId {
            service: Key(number % 2),
            client: NodeId::client(1 + number / 2 % 2),
            incarnation: Incarnation(number / 4),
        }
    }

    proptest! {
        #[test]
        fn stamps_equal_those_of_a_search_through_all_that_was_stored(
            steps in prop::collection::vec((1..3_u32, 0..8_u32, 0..6_u64, prop::bool::weighted(0.2)), 0..60),
        ) {
            let (mut stamps, mut all) = (StoredStamps::default(), Vec::new());
            let mut marks = vec![(Mark::default(), 0)];
            for (server, id, version, is_marked) in steps {
                let (server, stamp) = (NodeId::server(server), Stamp { version, connection: 0, time: 0 });
                stamps.add(server, register(id), stamp);
                all.push((server, register(id), stamp));
                marks.extend(is_marked.then(|| (stamps.mark(), all.len())));
            }
            for id in (0..8).map(register) {
                for server in (1..3).map(NodeId::server) {
                    let stored = all.iter().filter(|it| (it.0, it.1) == (server, id));
                    prop_assert_eq!(stamps.newest_at(server, id), stored.map(|it| &it.2).max());
                }
                for (mark, count) in &marks {
                    let stored = all[..*count].iter().filter(|it| it.1 == id);
                    prop_assert_eq!(stamps.newest_before(*mark, id), stored.map(|it| &it.2).max());
                }
            }
        }
    }
}
