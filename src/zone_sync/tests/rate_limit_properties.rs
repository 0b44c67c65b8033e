//! Properties of request limits: the bound in the docs of [`rate_limit`](super::super::rate_limit) holds for any order of
//! requests and updates.

use std::cmp::Reverse;

use netsplit::{Now, Span, Time};
use proptest::prelude::*;

use super::super::hybrid_clock::{HybridClock, wall_micros};
use super::super::options::LimitOptions;
use super::super::rate_limit::{Limiter, counter_key};
use super::*;

const KEY: Key = Key(1);

/// A node that only limits requests.
struct LimiterNode {
    me: NodeId,
    limiter: Limiter,
    zone: Zone,
    clock: HybridClock,
}

impl LimiterNode {
    fn new(number: u32, lag: Span) -> LimiterNode {
        let config = ZoneConfig {
            capacity: 100,
            tie_break: true,
            tombstone_ttl: None,
        };
        LimiterNode {
            me: n(number),
            limiter: Limiter::new(lag),
            zone: Zone::new(config),
            clock: HybridClock::new(n(number), true, 1_000),
        }
    }

    /// Handles a request. Returns the record to replicate if it was admitted.
    fn request(&mut self, options: &LimitOptions, now: Now) -> Option<Record> {
        let LimiterNode {
            me,
            limiter,
            zone,
            clock,
        } = self;
        let (response, _) = limiter.request(zone, clock, *me, KEY, options, now);
        let key = if options.per_node_counters {
            counter_key(KEY, *me)
        } else {
            KEY
        };
        let admitted = response == Response::Admitted(*me);
        admitted.then(|| *self.zone.stored(key).unwrap())
    }

    fn receive(&mut self, record: Record, options: &LimitOptions, now: Now) {
        let before = self.zone.stored(record.key).copied();
        let merged = self.zone.merge(record, wall_micros(now));
        if matches!(merged, MergeResult::Inserted | MergeResult::Replaced { .. }) {
            self.clock.observe(record.stamp);
            self.limiter
                .on_counter(before.as_ref(), &record, options, now);
        }
    }
}

/// Simultaneous requests at one node, some time after the previous ones. `delays` says when each other node receives the
/// updates, in percent of the lag.
#[derive(Clone, Copy, Debug)]
struct Burst {
    pause: Span,
    node: usize,
    requests: u32,
    delays: [u64; 4],
    /// Whether the node first removes its expired records.
    expires_first: bool,
}

fn any_burst() -> impl Strategy<Value = Burst> {
    let pause = prop_oneof![
        3 => Just(Span::ZERO),
        3 => (0..400_u64).prop_map(Span::millis),
        2 => (0..6_000_u64).prop_map(Span::millis),
        1 => (0..1_000_000_000_u64).prop_map(Span::nanos),
    ];
    let delays = prop_oneof![Just(0), Just(100), 0..=100_u64];
    let delays = prop::array::uniform4(delays);
    (pause, 0..4_usize, 1..=15_u32, delays, any::<bool>()).prop_map(
        |(pause, node, requests, delays, expires_first)| Burst {
            pause,
            node,
            requests,
            delays,
            expires_first,
        },
    )
}

fn at_time(time: Time) -> Now {
    Now {
        wall: time,
        mono: time,
    }
}

/// Times at which a mesh admits requests, given the bursts and the lag of updates.
fn admissions(nodes: usize, options: &LimitOptions, lag: Span, bursts: &[Burst]) -> Vec<Time> {
    let new = |number| {
        let mut node = LimiterNode::new(number, lag);
        node.limiter = node.limiter.among(nodes, node.me, options);
        node
    };
    let mut mesh: Vec<LimiterNode> = (1..=nodes as u32).map(new).collect();
    let mut updates: Vec<(Time, usize, Record)> = Vec::new();
    let (mut admitted, mut time) = (Vec::new(), Time::from_nanos(1_000_000_000));
    for burst in bursts {
        time += burst.pause;
        // Records are read when they are sent: of simultaneous admissions at a node, only the last record counts.
        updates.sort_by_key(|(when, _, record)| (*when, Reverse(record.stamp)));
        let due = updates.partition_point(|(when, ..)| *when <= time);
        for (when, node, record) in updates.drain(..due) {
            mesh[node].receive(record, options, at_time(when));
        }
        let node = burst.node % nodes;
        if burst.expires_first {
            mesh[node].zone.expire(wall_micros(at_time(time)));
        }
        for _ in 0..burst.requests {
            let Some(record) = mesh[node].request(options, at_time(time)) else {
                break;
            };
            admitted.push(time);
            for other in (0..nodes).filter(|other| *other != node) {
                let delay = Span::nanos(lag.as_nanos() / 100 * burst.delays[other]);
                updates.push((time + delay, other, record));
            }
        }
    }
    admitted
}

/// The largest excess over the documented bound in any window, in billionths of a request; `None` if the bound holds.
fn excess(nodes: usize, options: &LimitOptions, lag: Span, admitted: &[Time]) -> Option<u64> {
    let (nodes, rate, burst) = (nodes as u64, u64::from(options.rate), options.burst);
    let drains = |span: Span| span.as_nanos() * rate;
    let slack = nodes * (u64::from(burst) + 1) * 1_000_000_000 + (nodes - 1) * drains(lag);
    let windows = admitted.iter().enumerate().flat_map(|(first, from)| {
        let last = admitted[first..].iter();
        (1..).zip(last).map(|(count, until)| {
            let bound = drains(until.since(*from)) + slack;
            (count * 1_000_000_000_u64).saturating_sub(bound)
        })
    });
    windows.max().filter(|over| *over > 0)
}

fn limit(rate: u32, burst: u32, lag: Span) -> LimitOptions {
    LimitOptions {
        rate,
        burst,
        // Longer than an update takes to arrive, and its requests to leak.
        ttl: lag + Span::secs(u64::from(burst / rate) + 2),
        ..LimitOptions::default()
    }
}

proptest! {
    #[test]
    fn per_node_counters_keep_the_documented_bound(
        nodes in 1..=4_usize,
        (rate, burst) in (1..=20_u32, 0..=12_u32),
        lag in prop_oneof![Just(0), 0..3_000_u64],
        bursts in prop::collection::vec(any_burst(), 0..60),
    ) {
        let lag = Span::millis(lag);
        let options = limit(rate, burst, lag);
        let admitted = admissions(nodes, &options, lag, &bursts);
        prop_assert_eq!(excess(nodes, &options, lag, &admitted), None);
    }

    #[test]
    fn shares_keep_the_documented_bound_while_loads_come_and_go(
        nodes in 2..=4_usize,
        (rate, burst) in (1..=20_u32, 0..=3_u32),
        lag in 0..1_000_u64,
        phases in prop::collection::vec((1..16_usize, 1..150_usize, any_burst()), 1..8),
    ) {
        // In each phase a set of nodes is asked for more than the limit.
        let phase = |(loaded, length, first): (usize, usize, Burst)| {
            let loaded = (0..4).filter(move |node| loaded >> node & 1 == 1).cycle();
            let pause = Span::millis(250) / u64::from(rate);
            let rest = loaded.take(length).map(move |node| Burst { pause, node, ..first });
            std::iter::once(first).chain(rest)
        };
        let bursts: Vec<Burst> = phases.into_iter().flat_map(phase).collect();
        let lag = Span::millis(lag);
        let options = limit(rate, burst, lag);
        let admitted = admissions(nodes, &options, lag, &bursts);
        prop_assert_eq!(excess(nodes, &options, lag, &admitted), None);
    }

    #[test]
    fn single_node_equals_a_leaky_bucket(
        (rate, burst) in (1..=20_u32, 0..=12_u32),
        pauses in prop::collection::vec(prop_oneof![Just(0), 0..400_000_000_u64], 0..100),
    ) {
        let options = limit(rate, burst, Span::ZERO);
        let mut node = LimiterNode::new(1, Span::ZERO);
        let (mut time, mut level) = (Time::from_nanos(1_000_000_000), 0_u64);
        for pause in pauses {
            time += Span::nanos(pause);
            level = level.saturating_sub(pause * u64::from(rate));
            let fits = level <= u64::from(burst) * 1_000_000_000;
            level += if fits { 1_000_000_000 } else { 0 };
            prop_assert_eq!(node.request(&options, at_time(time)).is_some(), fits);
        }
    }
}

/// Requests at three nodes in turn for half a minute, far above the limit.
fn overload() -> Vec<Burst> {
    let burst = |number: usize| Burst {
        pause: Span::millis(5),
        node: number % 3,
        requests: 1,
        delays: [100; 4],
        expires_first: false,
    };
    (0..6_000).map(burst).collect()
}

#[test]
fn shared_bucket_exceeds_the_documented_bound() {
    let lag = Span::secs(1);
    for (per_node_counters, keeps_the_bound) in [(true, true), (false, false)] {
        let options = LimitOptions {
            per_node_counters,
            ..limit(10, 20, lag)
        };
        let admitted = admissions(3, &options, lag, &overload());
        assert!(admitted.len() >= 300, "the rate is used up");
        let over = excess(3, &options, lag, &admitted);
        assert_eq!(over.is_none(), keeps_the_bound, "{over:?}");
    }
}

/// Two nodes receive each other's first update after both have used up their bursts.
#[test]
fn first_counter_of_a_node_is_added_to_local_admissions() {
    let lag = Span::millis(100);
    let options = LimitOptions {
        fair_share: false,
        ..limit(10, 10, lag)
    };
    let burst = |pause, node| Burst {
        pause,
        node,
        requests: 11,
        delays: [100; 4],
        expires_first: false,
    };
    let bursts = [
        burst(Span::ZERO, 0),
        burst(Span::ZERO, 1),
        burst(Span::millis(1_100), 0),
        burst(Span::ZERO, 1),
    ];
    let admitted = admissions(2, &options, lag, &bursts);
    assert_eq!(admitted.len(), 22);
}

/// The first record that a node has received expires as the next arrives, less than a `ttl` after the node's first request.
#[test]
fn counter_that_expires_soon_after_the_first_use_is_still_followed() {
    let lag = Span::millis(251);
    let options = limit(1, 0, lag);
    let burst = |node| Burst {
        pause: Span::millis(250),
        node,
        requests: 1,
        delays: [0, 100, 0, 0],
        expires_first: false,
    };
    let bursts: Vec<Burst> = (0..19).map(burst).collect();
    let admitted = admissions(2, &options, lag, &bursts);
    assert_eq!(excess(2, &options, lag, &admitted), None, "{admitted:?}");
}
