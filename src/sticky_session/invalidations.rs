//! Invalidations that the master repeats until a cache acknowledges them (`cache.repeat_invalidations`).
//!
//! A server deletes a room from its cache once after a post. That message can be lost, and the server can die before it sends
//! it. So the master, which knows every post, also keeps the changed rooms of each cache. The cache asks for them regularly:
//!
//! ```text
//!  m1                                      d1 (master)
//!  |-- get_invalidations after 1:5 ------->|
//!  |     x<-- invalidations up to 1:7: k1 -|   lost
//!  |-- get_invalidations after 1:5 ------->|
//!  |<-------- invalidations up to 1:7: k1 -|
//!  |-- get_invalidations after 1:7 ------->|   acknowledges k1
//! ```
//!
//! A response covers all posts that were acknowledged before its request was sent. A cache gives hits only until
//! `cache.max_staleness` after the last request that was answered. So the bound holds during an outage too, and a cache that
//! comes back from a longer one gives no hit before it has caught up.
//!
//! The master keeps the rooms in memory only, and at most [`MAX_PENDING`] for a cache. If it cannot tell what a cache has missed,
//! after an overflow or because an earlier master had the list, the cache drops all rooms. A master whose lease has run out
//! does not respond, since another one may have acknowledged posts.

use netsplit::kv::Key;
use netsplit::{Incarnation, NodeId, Now, Outbox, SortedMap, Time};

use super::StickySession;
use super::database::Database;
use super::ids::{CACHE, LogPosition};
use super::message::Message;
use super::routing::by_address;
use super::store::{Change, ClientOp, Entry};

/// Most rooms that a master keeps for one cache.
pub(super) const MAX_PENDING: usize = 1_024;

/// The invalidations that each cache has yet to acknowledge to a master.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct PendingInvalidations(SortedMap<NodeId, PendingRooms>);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct PendingRooms {
    /// Position up to which posts are not recorded. A cache that is behind it drops all rooms.
    unknown_up_to: LogPosition,
    /// The rooms, each with the position of its last post.
    rooms: SortedMap<Key, LogPosition>,
}

impl PendingInvalidations {
    /// No invalidations, for a master whose epoch begins at this position.
    pub(super) fn new(nodes: &[NodeId], first: LogPosition) -> PendingInvalidations {
        let none = PendingRooms {
            unknown_up_to: first,
            rooms: SortedMap::new(),
        };
        let caches = nodes.iter().filter(|id| id.letter() == CACHE);
        PendingInvalidations(caches.map(|id| (*id, none.clone())).collect())
    }

    /// Records the rooms in which an entry posts.
    pub(super) fn on_append(&mut self, entry: &Entry) {
        let Change::Execute { ops, .. } = &entry.change else {
            return;
        };
        for room in ops.iter().filter_map(ClientOp::posts_in) {
            let cache = by_address(room.0.into(), self.0.keys().copied());
            let Some(pending) = cache.and_then(|cache| self.0.get_mut(&cache)) else {
                continue;
            };
            pending.rooms.insert(room, entry.position);
            if pending.rooms.len() > MAX_PENDING {
                pending.rooms.clear();
                pending.unknown_up_to = entry.position;
            }
        }
    }
}

impl Database {
    /// Drops the invalidations that a cache acknowledges, and sends it the others.
    ///
    /// A late request gets too few rooms for its position. That does no harm: its cache has acknowledged the missing ones.
    pub(super) fn on_get_invalidations(
        &mut self,
        now: Now,
        (cache, after): (NodeId, LogPosition),
        asked: (Incarnation, Time),
        out: &mut Outbox<StickySession>,
    ) {
        let trusts_lease = |until: Time| now.mono < until || !self.config.options.rules.lease;
        let master = self.master.as_mut();
        let master = master.filter(|master| trusts_lease(master.lease_until));
        let all = master.and_then(|master| master.invalidations.as_mut());
        let Some(pending) = all.and_then(|all| all.0.get_mut(&cache)) else {
            return;
        };
        pending.rooms.retain(|_, posted| *posted > after);
        let is_known = after >= pending.unknown_up_to;
        let response = Message::Invalidations {
            up_to: self.log.position,
            rooms: is_known.then(|| pending.rooms.keys().copied().collect()),
            asked,
        };
        out.send(cache, response);
    }
}

/// How far a cache has followed the invalidations of the masters.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct InvalidationCursor {
    /// Incarnation of the cache. The times in responses to an earlier one are of another clock.
    pub(super) incarnation: Incarnation,
    /// Position up to which the rooms of all posts were deleted.
    pub(super) position: LogPosition,
    /// Time until which the cache gives hits.
    pub(super) trusted_until: Time,
}
