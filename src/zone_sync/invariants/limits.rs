//! Buckets of the request limits.

use netsplit::invariant::InvariantViolation;
use netsplit::kv::Key;
use netsplit::{NodeId, SortedMap, Span, Time};

use super::super::hybrid_clock::wall_micros;
use super::super::node::Node;
use super::super::rate_limit::{REQUEST, limited_key};
use super::super::record::Content;
use super::super::zone::Zone;

/// Buckets of a node at its last interval.
#[derive(Clone, Default)]
pub(super) struct SeenBuckets(SortedMap<Key, SeenBucket>);

#[derive(Clone)]
struct SeenBucket {
    level: u64,
    last_use: Time,
    /// Number of intervals since the first one that saw it like this.
    intervals: u64,
}

impl SeenBuckets {
    /// Checks at an interval that buckets without requests leak, and are removed then and not before.
    pub(super) fn check(&mut self, id: NodeId, node: &Node, found: &mut Vec<InvariantViolation>) {
        let options = &node.config.options;
        let mut before = std::mem::take(&mut self.0);
        for (key, level, last_use) in node.limiter.buckets() {
            let seen = before.remove(&key);
            let seen = seen.filter(|seen| (seen.level, seen.last_use) == (level, last_use));
            let intervals = seen.map_or(0, |seen| seen.intervals + 1);
            let leaks = Span::secs(1) * level / u64::from(options.limit.rate);
            let idle = options.interval * intervals;
            if idle > leaks + options.lag() * 3 / 2 + options.interval {
                let evidence = format!(
                    "{id} has a bucket of {key} at level {level}, which was not used for {idle}, but leaks in {leaks}"
                );
                found.push(InvariantViolation::new("idle_buckets_removed", evidence));
            }
            let seen = SeenBucket {
                level,
                last_use,
                intervals,
            };
            self.0.insert(key, seen);
        }
        for (key, removed) in &before {
            // Levels are rounded up.
            let level = removed.level.saturating_sub(1);
            let leaks = Span::secs(1) * level / u64::from(options.limit.rate);
            let idle = node.now.0.mono.since(removed.last_use);
            if idle < leaks {
                let evidence = format!(
                    "{id} has removed its bucket of {key} after {idle}, but its level of {level} leaks in {leaks}"
                );
                found.push(InvariantViolation::new("idle_buckets_removed", evidence));
            }
        }
    }
}

/// Level of each bucket of a node after its last change, and the time on the monotonic clock.
#[derive(Clone, Default)]
pub(super) struct SeenLevels(SortedMap<Key, (u64, Time)>);

impl SeenLevels {
    /// Checks the buckets of the counters that a step has changed, given in order. A counter adds its recent admissions at most, or
    /// raises the bucket to what is left of the level that its writer recorded. All else has leaked, and would refuse clients
    /// that are below their limit.
    pub(super) fn check(
        &mut self,
        (id, node): (NodeId, &Node),
        zone: &Zone,
        counters: &[Key],
        found: &mut Vec<InvariantViolation>,
    ) {
        let (options, now) = (&node.config.options.limit, node.now.0);
        if !options.per_node_counters {
            return;
        }
        let leaked = |span: Span| u64::from(options.rate).saturating_mul(span.as_nanos());
        for counters in counters.chunk_by(|one, next| limited_key(*one) == limited_key(*next)) {
            let key = limited_key(counters[0]);
            let level = node.limiter.level(key, options, now);
            let (before, at) = self.0.insert(key, (level, now.mono)).unwrap_or_default();
            let before = before.saturating_sub(leaked(now.mono.since(at)));
            // Sum of the recent admissions, and the most that a recorded level exceeds those of its own counter.
            let (mut recent, mut recorded) = (0, 0);
            for record in counters.iter().filter_map(|key| zone.stored(*key)) {
                let Content::Usage(usage) = record.content else {
                    continue;
                };
                let age = Span::micros(wall_micros(now).saturating_sub(record.stamp.time));
                let left = (usage.excess * (REQUEST / 1000) + REQUEST).saturating_sub(leaked(age));
                recent += usage.recent * REQUEST;
                recorded = left.saturating_sub(usage.recent * REQUEST).max(recorded);
            }
            let most = before.max(recorded) + recent;
            if level > most {
                let text =
                    |it: u64| format!("{}.{:03}", it / REQUEST, it % REQUEST / (REQUEST / 1000));
                let [before, level, most] = [before, level, most].map(text);
                let evidence = format!(
                    "{id} fills its bucket of {key} from {before} to {level} requests, but the counters account for {most} at most"
                );
                found.push(InvariantViolation::new(
                    "leaked_requests_do_not_count",
                    evidence,
                ));
            }
        }
    }
}
