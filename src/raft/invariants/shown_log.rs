//! A replica as the ready-made invariants of a replicated log see it.

use std::ops::Deref;

use netsplit::NodeId;
use netsplit::replicated_log::ReplicatedLog;

use super::super::inspect::InspectReplica;
use super::super::log::{Entry, Index};
use super::membership::count_voters;

/// A pointer to any [`InspectReplica`], as a [`ReplicatedLog`].
pub(super) struct ShownLog<P>(pub(super) P);

impl<P: Deref<Target: InspectReplica>> ReplicatedLog for ShownLog<P> {
    type Entry = Entry;

    #[inline]
    fn term(&self) -> u64 {
        self.0.durable().term.0
    }

    #[inline]
    fn is_leader(&self) -> bool {
        self.0.is_leader()
    }

    #[inline]
    fn commit_index(&self) -> u64 {
        self.0.commit().0
    }

    #[inline]
    fn first_index(&self) -> u64 {
        self.0.durable().log.base().index.next().0
    }

    #[inline]
    fn last_index(&self) -> u64 {
        self.0.durable().log.last().index.0
    }

    #[inline]
    fn entry(&self, index: u64) -> Option<Entry> {
        self.0.durable().log.get(Index(index)).copied()
    }

    #[inline]
    fn term_at(&self, index: u64) -> Option<u64> {
        Some(self.0.durable().log.term_at(Index(index))?.0)
    }

    fn is_quorum(&self, index: u64, servers: &[NodeId], has: impl Fn(NodeId) -> bool) -> bool {
        let holders = servers.iter().copied().filter(|id| has(*id));
        self.0.was_quorum(Index(index), holders.collect())
    }

    fn describe_holders(&self, _: &[NodeId], holders: &[NodeId]) -> String {
        count_voters(&self.0.members(), holders.iter().copied().collect())
    }
}
