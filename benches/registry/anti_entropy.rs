//! Comparison of a data server with its session servers. Requests and responses are computed as in
//! `src/session_data/anti_entropy/`; they are not put into messages, and differences are not applied.

use std::hint::black_box;

use netsplit::kv::{Key, Value};
use netsplit::{StreamId, Time};
use netsplit_session_data::anti_entropy::respond::{
    DiffRequest, SessionSlot, SlotContents, diff, differing_services, summaries,
};
use netsplit_session_data::digest::{Digest, Sum};
use netsplit_session_data::ids::{ProcessId, RegisterId, SlotId, Stamp};
use netsplit_session_data::options::Options;
use netsplit_session_data::publisher_store::{Entry, PublisherStore, SlotPublishers};
use netsplit_session_data::store::{Registration, Store};
use rand::SeedableRng;
use rand::seq::SliceRandom;
use rand_xoshiro::SplitMix64;

use super::{SESSIONS, SLOTS, owner, register, session, slot};

const VALUE: Value = Value { name: 1, bytes: 64 };

/// Stamp of the initial registrations.
const INITIAL: Stamp = Stamp {
    version: 1,
    connection: 1,
    time: 1,
};

/// Stamp of the changed registrations.
const CHANGED: Stamp = Stamp {
    version: 2,
    connection: 1,
    time: 2,
};

/// Registrations in parts, by session server, or by session server and slot.
pub(crate) type Registered = Vec<Vec<(RegisterId, Stamp)>>;

/// The registrations of all clients.
pub(crate) fn all(clients: u32) -> Registered {
    by_session(0..clients, INITIAL)
}

/// Changed registrations of `count` random clients.
pub(crate) fn changed(clients: u32, count: usize) -> Registered {
    let mut spread: Vec<u32> = (0..clients).collect();
    let (changed, _) = spread.partial_shuffle(&mut SplitMix64::seed_from_u64(7), count);
    by_session(changed.iter().copied(), CHANGED)
}

fn by_session(clients: impl Iterator<Item = u32>, stamp: Stamp) -> Registered {
    let mut registered = vec![Vec::new(); SESSIONS as usize];
    for client in clients {
        registered[owner(client) as usize].push((register(client), stamp));
    }
    registered
}

/// Splits the parts by slot.
pub(crate) fn by_slot(registered: &Registered) -> Registered {
    let mut parts = vec![Vec::new(); (SESSIONS * SLOTS) as usize];
    for (session, registered) in (0..).zip(registered) {
        for (id, stamp) in registered {
            parts[(session * SLOTS + slot(*id).0) as usize].push((*id, *stamp));
        }
    }
    parts
}

/// The slots of a data server, and the registrations of its session servers.
pub(crate) struct Servers {
    stores: Vec<Store>,
    sessions: Vec<(ProcessId, PublisherStore)>,
    options: Options,
}

impl Servers {
    /// Both sides have the same registrations.
    pub(crate) fn of(registered: &Registered) -> Servers {
        let empty = |number| (session(number), PublisherStore::new(Digest::Strong, SLOTS));
        let mut servers = Servers {
            stores: vec![Store::new(Digest::Strong); SLOTS as usize],
            sessions: (0..SESSIONS).map(empty).collect(),
            options: Options::default(),
        };
        servers.change_sessions(registered);
        for (registered, (owner, _)) in registered.iter().zip(&servers.sessions) {
            for (id, stamp) in registered {
                let registration = Registration {
                    id: *id,
                    content: Some(VALUE),
                    stamp: *stamp,
                    owner: *owner,
                };
                let store = &mut servers.stores[slot(*id).0 as usize];
                store.put(&registration, Time::default());
            }
        }
        servers
    }

    /// Adds registrations at the session servers only.
    pub(crate) fn change_sessions(&mut self, registered: &Registered) {
        for (registered, (owner, publishers)) in registered.iter().zip(&mut self.sessions) {
            for (id, stamp) in registered {
                let connection = StreamId {
                    opener: id.client,
                    number: 1,
                    to: owner.node,
                };
                let entry = Entry {
                    value: VALUE,
                    stamp: *stamp,
                    connection,
                };
                assert!(publishers.put(*id, entry), "the registration is newer");
            }
        }
    }

    /// Number of registrations that differ.
    pub(crate) fn differing(&self) -> usize {
        let mut found = 0;
        for (process, publishers) in &self.sessions {
            let mut mine = Sum::default();
            self.stores
                .iter()
                .for_each(|store| mine.add(store.sum(*process)));
            for (slot, theirs) in slot_sums(publishers, mine) {
                let store = &self.stores[slot.0 as usize];
                if store.sum(*process) != theirs {
                    let me = *process;
                    found += self.compare(
                        store,
                        &SessionSlot {
                            me,
                            publishers,
                            slot,
                        },
                    );
                }
            }
        }
        found
    }

    /// Number of registrations that differ in one slot of one session server.
    fn compare(&self, store: &Store, session: &SessionSlot<'_>) -> usize {
        let data = &self.options.data;
        let shares: Vec<(Key, Sum)> = store.service_sums(session.me).collect();
        let services = differing_services(&session.sums(), &shares);
        let (mut after, mut found) = (None, 0);
        loop {
            let (known, up_to) = summaries(
                store,
                &services,
                Some(session.me),
                after,
                data.compare_batch,
            );
            let request = DiffRequest {
                services: &services,
                after,
                up_to,
                known: &known,
            };
            let response = black_box(diff(session, &request, data.reply_batch));
            found += response.updated.len() + response.removed.len();
            after = response.more.or(up_to);
            if after.is_none() {
                return found;
            }
        }
    }
}

/// The session server's sum of each slot, if their total differs from the data server's. Otherwise there are none.
fn slot_sums(publishers: &PublisherStore, sum: Sum) -> Vec<(SlotId, Sum)> {
    let part = |slot| {
        publishers
            .in_slot(slot)
            .map(SlotPublishers::sum)
            .unwrap_or_default()
    };
    let slots = (0..SLOTS).map(SlotId);
    let sums: Vec<(SlotId, Sum)> = slots.map(|slot| (slot, part(slot))).collect();
    let mut all = Sum::default();
    sums.iter().for_each(|(_, sum)| all.add(*sum));
    if all == sum { Vec::new() } else { sums }
}
