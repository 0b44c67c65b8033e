//! Calls that wait for a response.

use netsplit::{Incarnation, NodeId, Outbox, SortedMap, Span};

use super::SessionData;
use super::ids::CallId;
use super::message::Timer;

/// Pending calls of a process, each with its callee and the state `W` that its response needs.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct PendingCalls<W> {
    last: u64,
    open: SortedMap<CallId, (NodeId, W)>,
}

impl<W> PendingCalls<W> {
    /// An empty set of calls.
    pub fn new(incarnation: Incarnation) -> PendingCalls<W> {
        PendingCalls {
            last: u64::from(incarnation.0) << 32,
            open: SortedMap::new(),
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
        let (to, _) = self.open.get(&call)?;
        if *to != from {
            return None;
        }
        out.disarm(Timer::CallTimeout(call));
        self.open.remove(&call).map(|(_, state)| state)
    }

    /// Removes a call whose timeout has fired.
    pub fn expire(&mut self, call: CallId) -> Option<(NodeId, W)> {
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
