//! Replication progress of one backup or joining node, as its primary tracks it.

use std::collections::VecDeque;

use netsplit::kv::Key;
use netsplit::{Incarnation, NodeId, Span};

use super::group_config::CopyId;
use super::log::Seq;

/// Most bytes that the timer resends. More may still be in transit, and their copies would fill a slow link.
/// The timer then sends a small message, whose response shows a loss. That costs a round trip.
pub(super) const RESEND_BYTES: usize = 16 * 1024;

/// Replication progress of one backup or joining node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Progress {
    /// The node.
    pub id: NodeId,
    /// Its state in the group.
    pub member_state: MemberState,
    /// Position up to which its log is known to match the primary's. Only confirmations raise it; a state transfer resets it.
    pub matched: Seq,
    /// Next entry to send. Invariant: greater than `matched`.
    pub(super) next: Seq,
    pub(super) replication: ReplicationState,
    /// Delay of the next resend.
    pub(super) resend_after: Span,
    /// Id of its copy, or of the copy that is being transferred to it.
    pub copy: CopyId,
    /// True if the resend timer is set.
    pub(super) timer_set: bool,
    /// True if the node has made progress, or answered a replay or a probe, since the timer was set.
    pub(super) recently_active: bool,
    /// Number of large parts and replays that were sent to it.
    pub(super) large_messages: u64,
    /// Accepted position at which the last of them was sent, while it may be in transit. Meanwhile the node's silence means nothing.
    pub(super) in_transit_since: Option<Seq>,
}

/// State of a backup or joining node. A node that joins passes through them from the last to the first.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum MemberState {
    /// Recorded by the controllers: its confirmations count.
    Voter,
    /// Receives the log, but is not recorded yet.
    Learner,
    /// Receives copies of the resources.
    StateTransfer {
        /// Position behind which updates must be replayed.
        replay_from: Seq,
        /// Number of the part that is not confirmed.
        part: u64,
        /// Last key of the part before.
        after: Option<Key>,
        /// Last key of the part, once it was sent; `Some(None)` for the last part.
        sent: Option<Option<Key>>,
    },
    /// Receives the updates that were logged during the state transfer.
    Replay {
        /// Position up to which it has executed them.
        upto: Seq,
        /// Incarnation that has received the last part.
        incarnation: Incarnation,
    },
}

/// How entries are sent. (etcd's `tracker` calls these states the same.)
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum ReplicationState {
    /// One message at a time, until the position is found at which the logs match.
    Probe { waiting: bool },
    /// Up to a window of unconfirmed messages; the last position of each.
    Replicate(VecDeque<Seq>),
}

impl Progress {
    /// Progress of a node of which nothing is known. Replication probes at the end of the primary's log first.
    pub(super) fn new(
        id: NodeId,
        member_state: MemberState,
        next: Seq,
        resend_after: Span,
    ) -> Progress {
        Progress {
            id,
            member_state,
            matched: Seq(0),
            next,
            replication: ReplicationState::Probe { waiting: false },
            resend_after,
            copy: CopyId::default(),
            timer_set: false,
            recently_active: false,
            large_messages: 0,
            in_transit_since: None,
        }
    }

    /// Records the size of a part or replay that is sent.
    pub(super) fn record_sent(&mut self, bytes: usize, accepted: Seq) {
        self.in_transit_since = (bytes > RESEND_BYTES).then_some(accepted);
        self.large_messages += u64::from(self.in_transit_since.is_some());
    }

    /// True if the node receives new entries of the log.
    pub(super) fn is_replicated(&self) -> bool {
        matches!(self.member_state, MemberState::Voter | MemberState::Learner)
    }

    /// True while the position is unknown at which the node's log matches the primary's.
    pub(super) fn is_probing(&self) -> bool {
        matches!(self.replication, ReplicationState::Probe { .. })
    }

    /// Records a confirmation up to `matched`, and continues from there with a window.
    pub(super) fn confirm(&mut self, matched: Seq) {
        self.recently_active |= matched > self.matched;
        self.matched = self.matched.max(matched);
        match &mut self.replication {
            ReplicationState::Probe { .. } => {
                self.next = self.matched.next();
                self.replication = ReplicationState::Replicate(VecDeque::new());
            }
            ReplicationState::Replicate(inflight) => {
                while inflight.pop_front_if(|last| *last <= matched).is_some() {}
                self.next = self.next.max(self.matched.next());
            }
        }
    }

    /// Records that the node has rejected `prev`, and probes at `hint` or before. Returns false for a delayed rejection.
    ///
    /// `matched` does not change: the hint is where the logs could match, not where they do.
    pub(super) fn reject(&mut self, prev: Seq, hint: Seq) -> bool {
        let expected = match self.replication {
            ReplicationState::Probe { .. } => prev == self.next.before(),
            ReplicationState::Replicate(_) => true,
        };
        // A rejection of a confirmed position is older than the confirmation.
        let current = expected && prev > self.matched;
        if current {
            self.recently_active = true;
            self.next = prev.min(hint.next()).max(self.matched.next());
            self.replication = ReplicationState::Probe { waiting: false };
        }
        current
    }

    /// First entry of a resend.
    pub(super) fn first_unconfirmed(&self) -> Seq {
        match self.replication {
            // The logs' common position is still unknown: probe at the same position again.
            ReplicationState::Probe { .. } => self.next,
            ReplicationState::Replicate(_) => self.matched.next(),
        }
    }

    /// Returns to the last confirmed position, since later messages may be lost.
    pub(super) fn rewind(&mut self) {
        self.next = self.first_unconfirmed();
        self.replication = ReplicationState::Probe { waiting: false };
    }
}
