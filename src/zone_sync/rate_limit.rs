//! Distributed request limit: a leaky bucket for each key, which the requests at all nodes fill.
//!
//! The real system promises that the limit holds on average, and does not publish how it merges the buckets of two nodes.
//! By its general rule the newer record would replace the older one: admissions at the other node would be forgotten, and a
//! cluster of N nodes would admit N times the rate (`per_node_counters = false`). Here each node counts its admissions in a
//! record that only it writes. A counter only grows while its node runs, and the growth of another node's counter is
//! added to the local bucket. A counter that first arrives in a snapshot only raises the bucket to its own level.
//!
//! With N nodes and a replication delay of at most `lag`, any window of length `w` admits at most
//!
//! ```text
//! rate * w + N * (burst + 1) + (N - 1) * rate * lag
//! ```
//!
//! requests. The node that admits the last request of the window has counted its own admissions at once, and those of the
//! others up to `lag` ago. In that time each other node admitted at most `burst + 1 + rate * lag`.
//!
//! A node whose bucket is full still admits its share of the rate, so that one node cannot take all of it (`fair_share.rs`).
//!
//! # Counters that a node has not followed
//!
//! A node that has restarted, or was cut off, receives counters that grew for a long time. Most of that growth has leaked,
//! and adding it up would refuse clients that are far below their limit. So a record also states how many of the
//! admissions are recent. If the counter grew by more than that, the node has missed updates, and takes over the level that
//! the other node recorded instead. The same applies to an unknown counter in a snapshot: the recorded levels of several
//! nodes cover the same admissions. Records of a snapshot can be old as well, and those that have waited for a paused node,
//! so what has leaked since their stamps does not count.

use netsplit::kv::Key;
use netsplit::{Config, NodeId, Now, SortedMap, Span, Time};

use super::ZoneSync;
use super::fair_share::{FairShares, ShareTimes};
use super::hybrid_clock::{HybridClock, wall_micros};
use super::module::Handled;
use super::options::{LimitOptions, Options};
use super::record::{Content, Record, Usage};
use super::request::Response;
use super::zone::Zone;

/// Level of one request. In this unit a bucket that leaks `rate` requests a second leaks `rate` a nanosecond.
pub(super) const REQUEST: u64 = 1_000_000_000;

/// Leaky buckets of one node. They are in memory only, and empty after a restart.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Limiter {
    buckets: SortedMap<Key, Bucket>,
    /// Longest time until an admission at one node has reached the others.
    lag: Span,
    /// First use, on the monotonic clock.
    since: Option<Time>,
    /// `None` if only the buckets decide.
    shares: Option<FairShares>,
    /// Level up to which admissions within the share fill a bucket.
    ceiling: u64,
}

/// Level of a bucket at a time.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
struct Bucket {
    level: u64,
    /// On the monotonic clock.
    at: Time,
    recent: RecentAdmissions,
}

/// Admissions of this node in the present slice of time and in those before it, which together cover one `lag`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
struct RecentAdmissions {
    /// Start of the present slice on the monotonic clock.
    since: Time,
    /// The present slice first.
    counts: [u64; SLICES + 1],
}

/// Number of slices in one `lag`.
const SLICES: usize = 4;

/// Longest time for which an admission counts as recent.
pub(super) fn recent_span(lag: Span) -> Span {
    lag + lag / SLICES as u64
}

impl Bucket {
    fn level_at(self, rate: u32, now: Time) -> u64 {
        let leaked = u64::from(rate).saturating_mul(now.since(self.at).as_nanos());
        self.level.saturating_sub(leaked)
    }
}

impl RecentAdmissions {
    /// The counts with the slice that contains `now`.
    fn at(mut self, lag: Span, now: Time) -> RecentAdmissions {
        let slice = lag / SLICES as u64 + Span::nanos(1);
        for _ in 0..=SLICES {
            if now.since(self.since) < slice {
                return self;
            }
            self.since += slice;
            self.counts.rotate_right(1);
            self.counts[0] = 0;
        }
        RecentAdmissions {
            since: now,
            ..RecentAdmissions::default()
        }
    }

    fn total(self) -> u64 {
        self.counts.iter().sum()
    }
}

/// Key of the record in which a node counts its admissions for a limited key. Node numbers are below 1,024.
pub fn counter_key(key: Key, node: NodeId) -> Key {
    Key(key.0 << 10 | node.number())
}

/// The limited key of a counter.
pub(super) fn limited_key(counter: Key) -> Key {
    Key(counter.0 >> 10)
}

impl Limiter {
    /// Empty buckets, given the longest time until an admission at one node has reached the others. The limiter does not
    /// know the size of the cluster, so it takes no fair share.
    pub fn new(lag: Span) -> Limiter {
        Limiter {
            buckets: SortedMap::new(),
            lag,
            since: None,
            shares: None,
            ceiling: 0,
        }
    }

    /// Empty buckets for a node of a cluster.
    pub(super) fn of_node(config: &Config<ZoneSync>, me: NodeId) -> Limiter {
        let options = &config.options;
        Limiter::new(options.lag()).among(config.servers.len(), me, &options.limit)
    }

    /// The same with a fair share among this number of nodes, if the options ask for it.
    pub(super) fn among(mut self, nodes: usize, me: NodeId, options: &LimitOptions) -> Limiter {
        if options.fair_share && nodes > 1 {
            let times = ShareTimes::new(nodes, options.rate, self.lag);
            self.shares = Some(FairShares::new(me, times));
            // Connected nodes stay below it. A peer that does not hear this node takes the whole rate, and the share would
            // fill the bucket without end.
            let others = self.max_growth(options).saturating_mul(nodes as u64 - 1);
            self.ceiling = others.saturating_add(full_level(options));
        }
        self
    }

    /// Admits or refuses a request under the limit of a key.
    pub fn request(
        &mut self,
        zone: &mut Zone,
        clock: &mut HybridClock,
        me: NodeId,
        key: Key,
        options: &LimitOptions,
        now: Now,
    ) -> Handled {
        if !options.per_node_counters {
            return request_under_shared_bucket(zone, clock, me, key, options, now);
        }
        let before = self.level(key, options, now);
        let mut level = before.saturating_add(REQUEST);
        if level > full_level(options) {
            let shares = self.shares.as_ref();
            if !shares.is_some_and(|shares| shares.has_room(key, now.mono)) {
                return (Response::Refused(me), None);
            }
            level = level.min(self.ceiling).max(before);
        }
        if let Some(shares) = &mut self.shares {
            shares.on_admission(key, now.mono);
        }
        let lag = self.lag;
        self.since.get_or_insert(now.mono);
        let bucket = self.set_level(key, level, now);
        bucket.recent = bucket.recent.at(lag, now.mono);
        bucket.recent.counts[0] += 1;
        let counter = counter_key(key, me);
        let usage = Usage {
            total: total(zone.get(counter, wall_micros(now))).saturating_add(1),
            // A node that takes this level over needs to know no more than that the bucket is full.
            excess: (level.min(full_level(options)) - REQUEST) / (REQUEST / 1000),
            recent: bucket.recent.total(),
        };
        let ttl = Options::in_micros(options.ttl);
        let written = zone.write(counter, Content::Usage(usage), clock.stamp(now), ttl);
        (Response::Admitted(me), Some(written))
    }

    /// Adds the growth of another node's counter to the bucket, given the previous record. Without one the whole counter is
    /// growth; after it expired, only the recent admissions.
    ///
    /// If the growth exceeds the recent admissions, this node has missed updates: after its own restart, a partition or a
    /// stalled stream. Then it takes over the level that the other node recorded, less what has leaked since.
    ///
    /// Changes arrive within the lag. Records of a snapshot can be older, and so are those that have waited for a paused node:
    /// of their growth counts what has not leaked in the meantime, by the wall clocks, and the recorded level at least.
    pub fn on_counter(
        &mut self,
        previous: Option<&Record>,
        record: &Record,
        options: &LimitOptions,
        now: Now,
    ) {
        let Content::Usage(usage) = record.content else {
            return;
        };
        if !options.per_node_counters {
            return;
        }
        let key = limited_key(record.key);
        if let Some(shares) = &mut self.shares {
            shares.on_update(key, record.stamp.writer, now.mono);
        }
        let level = self.level(key, options, now);
        let previous = previous.filter(|previous| wall_micros(now) < previous.deadline());
        // A smaller counter was restarted from 0.
        let growth = usage.total.checked_sub(total(previous));
        let growth = growth.unwrap_or(usage.total);
        // This node has followed the counter until its record expired: what is not recent was counted then, and has leaked.
        // The record was written up to one lag before it arrived.
        let since = *self.since.get_or_insert(now.mono);
        let has_expired = previous.is_none() && now.mono.since(since) + self.lag >= options.ttl;
        let growth = if has_expired && usage.recent > 0 {
            growth.min(usage.recent)
        } else {
            growth
        };
        let age = Span::micros(wall_micros(now).saturating_sub(record.stamp.time));
        let leaked = |span: Span| u64::from(options.rate).saturating_mul(span.as_nanos());
        let has_missed = growth > usage.recent;
        let recorded = usage.excess.saturating_mul(REQUEST / 1000);
        let recorded = recorded.saturating_add(REQUEST).saturating_sub(leaked(age));
        let growth = growth.saturating_mul(REQUEST).min(self.max_growth(options));
        let late = age - self.lag;
        let followed = level.saturating_add(growth.saturating_sub(leaked(late)));
        // A restarted counter can reach its old total. Then all its admissions are recent, although earlier ones are not.
        let is_old = |it: &Record| {
            matches!(it.content, Content::Usage(old) if old.total > old.recent)
                || Span::micros(record.stamp.time.saturating_sub(it.stamp.time)) > self.lag * 2
        };
        let is_restarted = usage.total <= usage.recent && previous.is_some_and(is_old);
        let level = match (has_missed, late == Span::ZERO) {
            (true, _) => level.max(recorded),
            // Only its own admissions: the other counters bring the rest of its level.
            (false, true) if is_restarted => {
                let own = usage.total.saturating_mul(REQUEST);
                followed.max(recorded.min(level.saturating_add(own)))
            }
            (false, true) => followed,
            (false, false) => followed.max(recorded),
        };
        self.set_level(key, level, now);
    }

    /// Takes over the level that another node recorded, since this node has not followed its counter. Other nodes may have
    /// counted the same admissions in theirs, even recent ones.
    pub fn on_unknown_counter(&mut self, mut record: Record, options: &LimitOptions, now: Now) {
        if let Content::Usage(usage) = &mut record.content {
            usage.recent = 0;
        }
        self.on_counter(None, &record, options, now);
    }

    /// Level of the most requests that another node can have admitted before its update arrives.
    fn max_growth(&self, options: &LimitOptions) -> u64 {
        u64::from(options.rate)
            .saturating_mul(self.lag.as_nanos())
            .saturating_add(full_level(options))
    }

    pub(super) fn level(&self, key: Key, options: &LimitOptions, now: Now) -> u64 {
        let bucket = self.buckets.get(&key);
        bucket.map_or(0, |bucket| bucket.level_at(options.rate, now.mono))
    }

    fn set_level(&mut self, key: Key, level: u64, now: Now) -> &mut Bucket {
        let bucket = self.buckets.entry(key).or_default();
        (bucket.level, bucket.at) = (level, now.mono);
        bucket
    }

    /// Key, level and last use of each bucket. Levels are in requests, rounded up.
    pub(super) fn buckets(&self) -> impl Iterator<Item = (Key, u64, Time)> {
        let buckets = self.buckets.iter();
        buckets.map(|(key, bucket)| (*key, bucket.level.div_ceil(REQUEST), bucket.at))
    }

    /// Whether it has no buckets.
    #[cfg(test)]
    pub fn is_empty(&self) -> bool {
        self.buckets.is_empty()
    }

    /// Removes the buckets that are empty, and without recent admissions.
    pub fn remove_empty(&mut self, options: &LimitOptions, now: Now) {
        let lag = self.lag;
        self.buckets.retain(|_, bucket| {
            bucket.level_at(options.rate, now.mono) > 0
                || bucket.recent.at(lag, now.mono).total() > 0
        });
        if let Some(shares) = &mut self.shares {
            shares.remove_idle(now.mono);
        }
    }
}

/// Level of a bucket that has admitted a whole burst.
fn full_level(options: &LimitOptions) -> u64 {
    (u64::from(options.burst) + 1) * REQUEST
}

fn total(record: Option<&Record>) -> u64 {
    match record.map(|record| record.content) {
        Some(Content::Usage(usage)) => usage.total,
        _ => 0,
    }
}

/// Admits or refuses a request with one record for all nodes, of which the newest wins.
fn request_under_shared_bucket(
    zone: &mut Zone,
    clock: &mut HybridClock,
    me: NodeId,
    key: Key,
    options: &LimitOptions,
    now: Now,
) -> Handled {
    let previous = zone.get(key, wall_micros(now));
    let excess = match previous.map(|record| (record.content, record.stamp.time)) {
        Some((Content::Usage(usage), since)) => {
            let leaked = u64::from(options.rate) * wall_micros(now).saturating_sub(since) / 1000;
            usage.excess.saturating_add(1000).saturating_sub(leaked)
        }
        _ => 0,
    };
    if excess > u64::from(options.burst) * 1000 {
        return (Response::Refused(me), None);
    }
    let usage = Usage {
        total: total(previous) + 1,
        excess,
        recent: 0,
    };
    let ttl = Options::in_micros(options.ttl);
    let written = zone.write(key, Content::Usage(usage), clock.stamp(now), ttl);
    (Response::Admitted(me), Some(written))
}
