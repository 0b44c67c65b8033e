//! A cache of recently read rooms.
//!
//! A server that misses gets a lease, with which it may store the room. A delete makes the lease void, so a room that was read
//! before a post is not stored after it (Nishtala and others, "Scaling Memcache at Facebook", 2013, section 3.2.1).

use std::sync::Arc;

use netsplit::kv::{Key, ValueList};
use netsplit::process::{Config, Input};
use netsplit::{Incarnation, NodeId, Now, Outbox, SortedMap, Span, SpanRange, Time};
use netsplit_common::history_variable::HistoryVariable;

use super::StickySession;
use super::events::Event;
use super::ids::{DATABASE, LogPosition};
use super::invalidations::InvalidationCursor;
use super::message::{FillLease, Message, QueryId, Timer};

/// A cache.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Cache {
    pub(super) config: Arc<Config<StickySession>>,
    /// The newest epoch that was heard of. All cached rooms are of this epoch.
    epoch: u32,
    pub(super) rooms: SortedMap<Key, CachedRoom>,
    /// Leases to store a room, each with its end.
    pub(super) leases: SortedMap<Key, (FillLease, Time)>,
    pub(super) last_lease: u64,
    cursor: Option<InvalidationCursor>,
    /// Change by the last message.
    pub(super) last_change: HistoryVariable<Option<CacheChange>>,
    /// Room that the last message has read, and the time, for invariants.
    pub(super) last_hit: HistoryVariable<Option<(Key, Time)>>,
}

/// A change of a cached room.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CacheChange {
    /// A delete has removed the room, and made all leases for it void.
    Deleted(Key),
    /// The holder of this lease has stored the room.
    Filled(Key, FillLease),
    /// A server has got this lease to store the room, at this time.
    Leased(Key, FillLease, Time),
}

/// A cached room.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct CachedRoom {
    timeline: u32,
    posts: ValueList,
    pub(super) expires: Time,
    /// When it was stored, for invariants.
    pub(super) stored: HistoryVariable<Time>,
}

impl Cache {
    pub(super) fn boot(
        config: &Arc<Config<StickySession>>,
        incarnation: Incarnation,
        out: &mut Outbox<StickySession>,
    ) -> Cache {
        let options = &config.options.cache;
        let cursor = options.repeat_invalidations.then_some(InvalidationCursor {
            incarnation,
            position: LogPosition::default(),
            trusted_until: Time::ZERO,
        });
        if cursor.is_some() {
            out.arm(Timer::Heartbeat, SpanRange::new(Span::ZERO, options.poll));
        }
        Cache {
            config: Arc::clone(config),
            epoch: 0,
            rooms: SortedMap::new(),
            leases: SortedMap::new(),
            // Leases of different incarnations differ.
            last_lease: u64::from(incarnation.0) << 32,
            cursor,
            last_change: HistoryVariable::default(),
            last_hit: HistoryVariable::default(),
        }
    }

    pub(super) fn step(
        &mut self,
        now: Now,
        input: Input<StickySession>,
        out: &mut Outbox<StickySession>,
    ) {
        let now = now.mono;
        self.last_change = HistoryVariable::default();
        self.last_hit = HistoryVariable::default();
        match input {
            Input::Delivered(from, Message::Get(query, room, epoch)) => {
                self.enter_epoch(epoch);
                self.on_get(now, (from, query, room, epoch), out);
            }
            Input::Delivered(
                _,
                Message::Fill {
                    room,
                    epoch,
                    timeline,
                    posts,
                    lease,
                },
            ) => {
                self.enter_epoch(epoch);
                let cached = CachedRoom {
                    timeline,
                    posts,
                    expires: now + self.config.options.cache.ttl,
                    stored: HistoryVariable(now),
                };
                self.on_fill(now, (room, epoch, lease), cached, out);
            }
            Input::Delivered(_, Message::Delete(room, epoch)) => {
                self.enter_epoch(epoch);
                self.rooms.remove(&room);
                self.leases.remove(&room);
                self.last_change = HistoryVariable(Some(CacheChange::Deleted(room)));
            }
            Input::Delivered(
                _,
                Message::Invalidations {
                    up_to,
                    rooms,
                    asked,
                },
            ) => {
                self.on_invalidations(up_to, rooms.as_deref(), asked);
            }
            Input::Fired(Timer::Heartbeat) => self.poll(now, out),
            Input::Quit => out.stop("was asked to quit"),
            // A cache has no stream and writes nothing.
            _ => {}
        }
    }

    /// Asks for invalidations. The cache does not know which database is the master, and the replica ignores the request.
    fn poll(&self, now: Time, out: &mut Outbox<StickySession>) {
        let Some(cursor) = self.cursor else {
            return;
        };
        out.arm(Timer::Heartbeat, self.config.options.cache.poll);
        let (after, asked) = (cursor.position, (cursor.incarnation, now));
        let nodes = self.config.servers.iter();
        for database in nodes.filter(|id| id.letter() == DATABASE) {
            out.send(*database, Message::GetInvalidations { after, asked });
        }
    }

    /// Deletes these rooms, or all, and makes their leases void. The cache is then as fresh as its request, however late the
    /// response is.
    fn on_invalidations(
        &mut self,
        up_to: LogPosition,
        rooms: Option<&[Key]>,
        (incarnation, asked): (Incarnation, Time),
    ) {
        self.enter_epoch(up_to.epoch);
        let Some(cursor) = &mut self.cursor else {
            return;
        };
        if incarnation != cursor.incarnation || up_to.epoch < self.epoch {
            return;
        }
        let until = asked + self.config.options.cache_staleness();
        cursor.trusted_until = cursor.trusted_until.max(until);
        if up_to <= cursor.position {
            return;
        }
        cursor.position = up_to;
        let Some(rooms) = rooms else {
            self.rooms.clear();
            return self.leases.clear();
        };
        for room in rooms {
            self.rooms.remove(room);
            self.leases.remove(room);
        }
    }

    /// Drops all rooms if the epoch is new: a failover may have lost posts that were read from an earlier master.
    fn enter_epoch(&mut self, epoch: u32) {
        if self.epoch < epoch && self.config.options.rules.cache_epochs {
            self.epoch = epoch;
            self.rooms.clear();
            self.leases.clear();
        }
    }

    fn on_get(
        &mut self,
        now: Time,
        (from, query, room, epoch): (NodeId, QueryId, Key, u32),
        out: &mut Outbox<StickySession>,
    ) {
        // The cache may have missed invalidations for too long. It gives no lease, since it could not show the room.
        if self.cursor.is_some_and(|it| it.trusted_until <= now) {
            return out.send(from, Message::Miss(query, room, None));
        }
        if let Some(cached) = self.rooms.get(&room).filter(|it| now < it.expires) {
            let posts = cached.posts.clone();
            self.last_hit = HistoryVariable(Some((room, now)));
            return out.send(from, Message::Hit(query, cached.timeline, posts));
        }
        // One lease at a time. Other servers read the master without storing the room.
        let is_free = self
            .leases
            .get(&room)
            .is_none_or(|(_, until)| *until <= now);
        let lease = (is_free && epoch >= self.epoch).then(|| {
            self.last_lease += 1;
            let lease = FillLease(self.last_lease);
            let until = now + self.config.options.cache.lease;
            self.leases.insert(room, (lease, until));
            self.last_change = HistoryVariable(Some(CacheChange::Leased(room, lease, now)));
            lease
        });
        out.send(from, Message::Miss(query, room, lease));
    }

    fn on_fill(
        &mut self,
        now: Time,
        (room, epoch, lease): (Key, u32, Option<FillLease>),
        cached: CachedRoom,
        out: &mut Outbox<StickySession>,
    ) {
        let current = self.leases.get(&room);
        let is_valid =
            |lease| current.is_some_and(|(current, until)| *current == lease && now < *until);
        let may = !self.config.options.rules.cache_leases || lease.is_none_or(is_valid);
        if may && epoch >= self.epoch {
            self.leases.remove(&room);
            self.rooms.insert(room, cached);
            self.last_change = HistoryVariable(lease.map(|lease| CacheChange::Filled(room, lease)));
        } else {
            out.note(Event::FillRefused(room));
        }
    }
}
