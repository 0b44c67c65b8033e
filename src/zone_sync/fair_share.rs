//! Fair share of a request limit: a node admits its part of the rate even while its bucket is full.
//!
//! The buckets of two nodes get the same admissions and leak at the same rate, so a difference between their levels lasts for
//! as long as neither is empty. Under overload the node with the lowest level takes each request that leaks, and its updates
//! keep the other buckets full: the clients of those nodes get nothing (`limit.fair_share = false`).
//!
//! So a node also admits a request if its last admission for the key is `K / rate` ago, where K nodes have admitted requests
//! for the key lately. The others count that admission like any other, and the node with the lowest level gets what is left.
//! No message is added: an update of a counter shows that its node uses the key.
//!
//! # Why the limit still holds
//!
//! The shares add up to the rate at most if all nodes that take one count each other. Two rules ensure that, with N nodes:
//!
//! - A node takes its share only after it has used the key for `lag + N / rate`. By then the others have heard of it.
//! - A node that has not used the key lately admits one request in any case, or the others would never hear of it. They go on
//!   counting it after its last admission, and the share that it leaves unused then pays for its next first request.
//!
//! After the last admission that a bucket had room for, the cluster thus admits no more than the rate, and one request at each
//! node that was idle. The bound of [`rate_limit`](super::rate_limit) allows a whole burst for such a node.
//!
//! A share is not saved up. With random arrivals at twice the limit a node gets two thirds of it, and at ten times nine tenths.

use netsplit::kv::Key;
use netsplit::{NodeId, SortedMap, Span, Time};

/// Times that follow from the size of the cluster, the rate and the replication delay.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct ShareTimes {
    nodes: u64,
    rate: u32,
    lag: Span,
}

impl ShareTimes {
    pub(super) fn new(nodes: usize, rate: u32, lag: Span) -> ShareTimes {
        let nodes = nodes as u64;
        ShareTimes { nodes, rate, lag }
    }

    /// Time between two admissions of a node if this number of nodes share the rate.
    pub(super) fn spacing(self, sharers: u64) -> Span {
        Span::nanos((Span::secs(sharers).as_nanos()).div_ceil(self.rate.into()))
    }

    /// Time for which a node uses a key before it takes its share.
    pub(super) fn warm_up(self) -> Span {
        self.lag + self.spacing(self.nodes)
    }

    /// Longest time between two requests with which a node keeps its share. Random arrivals above the limit seldom exceed it.
    pub(super) fn longest_pause(self) -> Span {
        self.lag + self.spacing(self.nodes) * 4
    }

    /// Time without an admission after which a node no longer uses a key.
    fn idle_after(self) -> Span {
        self.warm_up() + self.longest_pause()
    }

    /// Time for which an update shows that its node uses the key: until the update of its next admission has arrived.
    fn peer_idle_after(self) -> Span {
        self.idle_after() + self.lag
    }
}

/// The nodes that use each key, as one node knows them. All times are on its monotonic clock.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct FairShares {
    me: NodeId,
    times: ShareTimes,
    own: SortedMap<Key, OwnUse>,
    /// Arrival of the last update of each other node's counter.
    peers: SortedMap<Key, SortedMap<NodeId, Time>>,
}

/// First and last admission of this node since it was idle.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct OwnUse {
    first: Time,
    last: Time,
}

impl FairShares {
    pub(super) fn new(me: NodeId, times: ShareTimes) -> FairShares {
        FairShares {
            me,
            times,
            own: SortedMap::new(),
            peers: SortedMap::new(),
        }
    }

    /// Whether the share of this node has room for a request.
    pub(super) fn has_room(&self, key: Key, now: Time) -> bool {
        self.own_use(key, now).is_none_or(|own| {
            now.since(own.first) >= self.times.warm_up()
                && now.since(own.last) >= self.times.spacing(self.sharers(key, now))
        })
    }

    /// Records an admission of this node, whether its bucket or its share had room for it.
    pub(super) fn on_admission(&mut self, key: Key, now: Time) {
        let first = self.own_use(key, now).map_or(now, |own| own.first);
        self.own.insert(key, OwnUse { first, last: now });
    }

    /// Records that the counter of a node has changed. After a restart a node also receives its own.
    pub(super) fn on_update(&mut self, key: Key, writer: NodeId, now: Time) {
        if writer != self.me {
            self.peers.entry(key).or_default().insert(writer, now);
        }
    }

    /// Forgets the nodes that no longer use a key.
    pub(super) fn remove_idle(&mut self, now: Time) {
        let times = self.times;
        self.own
            .retain(|_, own| now.since(own.last) <= times.idle_after());
        self.peers.retain(|_, peers| {
            peers.retain(|_, heard| now.since(*heard) <= times.peer_idle_after());
            !peers.is_empty()
        });
    }

    fn own_use(&self, key: Key, now: Time) -> Option<OwnUse> {
        let own = self.own.get(&key).copied();
        own.filter(|own| now.since(own.last) <= self.times.idle_after())
    }

    /// Number of nodes that use a key, with this one.
    fn sharers(&self, key: Key, now: Time) -> u64 {
        let heard = self.peers.get(&key).into_iter().flat_map(|it| it.values());
        let is_recent = |heard: &&Time| now.since(**heard) <= self.times.peer_idle_after();
        1 + heard.filter(is_recent).count() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_keys_take_no_memory() {
        let (me, peer) = (NodeId::new('n', 1), NodeId::new('n', 2));
        let times = ShareTimes::new(2, 10, Span::secs(2));
        let empty = FairShares::new(me, times);
        let mut shares = empty.clone();
        shares.on_admission(Key(1), Time::ZERO);
        shares.on_update(Key(2), peer, Time::ZERO);
        shares.remove_idle(Time::ZERO + Span::secs(7));
        assert_ne!(shares, empty);
        shares.remove_idle(Time::ZERO + Span::millis(7_001));
        assert_eq!(shares, empty);
    }
}
