//! Shares of the nodes in a request limit.
//!
//! This is an invariant and no checker of histories, since clients cannot count the admissions of a node: a response can be
//! lost, and of a duplicated request the client may see the copy that was refused. Each node is judged by its own decisions
//! and its own clock, so no fault needs an excuse.

use netsplit::invariant::InvariantViolation;
use netsplit::kv::Key;
use netsplit::{Incarnation, NodeId, SortedMap, Span, Time};

use super::super::fair_share::ShareTimes;
use super::super::node::Node;

/// Number of requests in the even share of one window.
const EVEN_SHARE: u64 = 20;

/// Shortest window: at a high rate, twenty requests are too few to show more than the phase of an interval.
const SHORTEST_WINDOW: Span = Span::secs(10);

/// For each key, the nodes that were asked for it in this run, each with its present window.
#[derive(Clone, Default)]
pub(super) struct SeenShares(SortedMap<Key, SortedMap<NodeId, Window>>);

/// Requests for one key at one node, without a long pause. Times are on the monotonic clock of that node.
#[derive(Clone)]
struct Window {
    incarnation: Incarnation,
    start: Time,
    last_request: Time,
    requests: u64,
    admitted: u64,
    /// Number of requests that lie at least the spacing of an even share apart, and the last of them. A crowd of requests at one
    /// moment is no lasting load.
    spaced: (u64, Option<Time>),
}

impl Window {
    fn new(incarnation: Incarnation, start: Time, now: Time) -> Window {
        Window {
            incarnation,
            start,
            last_request: now,
            requests: 0,
            admitted: 0,
            spaced: (0, None),
        }
    }

    fn count(&mut self, now: Time, is_admitted: bool, spacing: Span) {
        self.requests += 1;
        self.admitted += u64::from(is_admitted);
        let (spaced, last) = self.spaced;
        if last.is_none_or(|last| now.since(last) >= spacing) {
            self.spaced = (spaced + 1, Some(now));
        }
    }
}

impl SeenShares {
    /// Checks after a request that the node admits half of its even share in each window, if it is asked for that much. The
    /// even share is the rate, divided by the number of nodes that were asked for the key.
    pub(super) fn check(
        &mut self,
        (id, incarnation): (NodeId, Incarnation),
        node: &Node,
        found: &mut Vec<InvariantViolation>,
    ) {
        let (options, now) = (&node.config.options, node.now.0.mono);
        let last_call = node.last_call.0;
        let Some((key, is_admitted)) = last_call.filter(|_| options.limit.per_node_counters) else {
            return;
        };
        let times = ShareTimes::new(node.config.servers.len(), options.limit.rate, options.lag());
        let first = || Window::new(incarnation, now + times.warm_up(), now);
        let windows = self.0.entry(key).or_default();
        let sharers = windows.len() as u64 + u64::from(!windows.contains_key(&id));
        let window = windows.entry(id).or_insert_with(first);
        let pause = now.since(std::mem::replace(&mut window.last_request, now));
        if window.incarnation != incarnation || pause > times.longest_pause() {
            *window = first();
        }
        if now < window.start {
            return;
        }
        let (spacing, length) = (times.spacing(sharers), now.since(window.start));
        window.count(now, is_admitted, spacing);
        if length < SHORTEST_WINDOW.max(spacing * EVEN_SHARE) {
            return;
        }
        let share = length.as_nanos() / spacing.as_nanos();
        // The first request of a window can follow an admission closely.
        let due = share.div_ceil(2).min(window.spaced.0 - 1);
        if window.admitted < due {
            let (admitted, requests) = (window.admitted, window.requests);
            let evidence = format!(
                "{id} admitted {admitted} of {requests} requests for {key} in {length}, but its even share among {sharers} nodes is {share} (expected: at least {due})"
            );
            found.push(InvariantViolation::new("fair_share", evidence));
        }
        *window = Window::new(incarnation, now, now);
    }
}
