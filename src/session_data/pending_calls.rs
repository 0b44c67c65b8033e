//! Calls that wait for a response.

use netsplit::{Incarnation, NodeId, Outbox, SortedMap, Span, Time};

use super::SessionData;
use super::ids::CallId;
use super::message::Timer;

/// Number of timeouts for which a callee counts as slow after a late response.
const SLOW_TIMEOUTS: u64 = 4;

/// Pending calls of a process, each with its callee and the state `W` that its response needs.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct PendingCalls<W> {
    last: u64,
    open: SortedMap<CallId, (NodeId, W)>,
    callees: SortedMap<NodeId, Callee>,
    /// Number of timeouts that each extended call has outlasted.
    extensions: SortedMap<CallId, u64>,
}

/// How far the responses of a node lag behind the calls to it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
struct Callee {
    /// Newest call that it has answered, in time or not.
    answered: Option<CallId>,
    /// Newest call whose timeout has fired.
    overdue: Option<CallId>,
    /// Time of the last timeout.
    timed_out: Time,
    /// Time of the last timeout that was followed by a late response.
    slow_at: Option<Time>,
}

impl<W> PendingCalls<W> {
    /// An empty set of calls.
    pub fn new(incarnation: Incarnation) -> PendingCalls<W> {
        PendingCalls {
            last: u64::from(incarnation.0) << 32,
            open: SortedMap::new(),
            callees: SortedMap::new(),
            extensions: SortedMap::new(),
        }
    }

    /// Returns a fresh call id.
    pub fn next_id(&mut self) -> CallId {
        self.last += 1;
        CallId(self.last)
    }

    /// Returns the last call id that was given out.
    pub fn last_id(&self) -> CallId {
        CallId(self.last)
    }

    /// Registers a call and sets its timeout.
    pub fn start(
        &mut self,
        to: NodeId,
        state: W,
        timeout: Span,
        out: &mut Outbox<SessionData>,
    ) -> CallId {
        let call = self.next_id();
        self.open.insert(call, (to, state));
        out.arm(Timer::CallTimeout(call), timeout);
        call
    }

    /// Completes a call. Returns `None` if the call is not pending, or went to another node.
    pub fn complete(
        &mut self,
        call: CallId,
        from: NodeId,
        out: &mut Outbox<SessionData>,
    ) -> Option<W> {
        let callee = self.callees.entry(from).or_default();
        if callee.answered < Some(call) {
            callee.answered = Some(call);
            if Some(call) <= callee.overdue {
                callee.slow_at = Some(callee.timed_out);
            }
        }
        let (to, _) = self.open.get(&call)?;
        if *to != from {
            return None;
        }
        out.disarm(Timer::CallTimeout(call));
        self.expire(call).map(|(_, state)| state)
    }

    /// Sets a timeout that has fired again if the response is probably still queued: the callee has recently responded late, and
    /// only to earlier calls. A retry would lengthen that queue. Returns whether the call goes on; it never outlasts `longest`.
    pub fn extend(
        &mut self,
        now: Time,
        call: CallId,
        timeout: Span,
        longest: Option<Span>,
        out: &mut Outbox<SessionData>,
    ) -> bool {
        let Some((to, _)) = self.open.get(&call) else {
            return false;
        };
        let callee = self.callees.entry(*to).or_default();
        callee.overdue = callee.overdue.max(Some(call));
        callee.timed_out = now;
        let is_recent = |at: Time| now.since(at) < timeout * SLOW_TIMEOUTS;
        let is_queued = callee.slow_at.is_some_and(is_recent) && callee.answered < Some(call);
        let extensions = self.extensions.get(&call).map_or(1, |count| count + 1);
        let goes_on = is_queued && longest.is_none_or(|it| timeout * (extensions + 1) <= it);
        if goes_on {
            self.extensions.insert(call, extensions);
            out.arm(Timer::CallTimeout(call), timeout);
        }
        goes_on
    }

    /// State of a pending call.
    pub fn get(&self, call: CallId) -> Option<&W> {
        self.open.get(&call).map(|(_, state)| state)
    }

    /// Removes a call whose timeout has fired.
    pub fn expire(&mut self, call: CallId) -> Option<(NodeId, W)> {
        self.extensions.remove(&call);
        self.open.remove(&call)
    }

    /// State of each pending call.
    pub fn iter(&self) -> impl Iterator<Item = &W> {
        self.open.values().map(|(_, state)| state)
    }

    /// State of each pending call, to change it.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut W> {
        self.open.values_mut().map(|(_, state)| state)
    }

    /// Whether any pending call satisfies a condition.
    pub fn any(&self, condition: impl Fn(&W) -> bool) -> bool {
        self.iter().any(condition)
    }

    /// Number of pending calls.
    pub fn len(&self) -> usize {
        self.open.len()
    }

    /// Whether no call is pending.
    pub fn is_empty(&self) -> bool {
        self.open.is_empty()
    }
}
