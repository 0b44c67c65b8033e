//! Quorums of a register: a majority of its members, or of acceptors that the host can replace.

use std::sync::Arc;

use netsplit::NodeId;

use super::member::{Action, Register};
use crate::membership::{Members, ServerSet, VoteResult};

/// Acceptors, in a form that all registers of a host share.
#[derive(Clone, Debug)]
pub struct Acceptors {
    sets: Members,
    servers: Arc<[NodeId]>,
}

impl From<Members> for Acceptors {
    fn from(sets: Members) -> Acceptors {
        let servers = sets.all_voters().iter().collect();
        Acceptors { sets, servers }
    }
}

impl<V: Clone + Eq> Register<V> {
    /// Replaces the acceptors. From then on any server may propose, whether it is an acceptor or not.
    ///
    /// A proposal in progress starts again with a higher ballot, since a ballot is decided by a single configuration. That
    /// holds for the same acceptors too: this member may have missed others in between.
    ///
    /// The host makes sure of three things: a member takes no message of a member with other acceptors; quorums of successive
    /// sets intersect, by a joint set in between; and the new acceptors have each chosen state before the old ones are left.
    #[must_use]
    pub fn set_acceptors(&mut self, acceptors: &Acceptors) -> Vec<Action<V>> {
        let mut actions = Vec::new();
        self.acceptors = Some(acceptors.sets);
        self.members = Arc::clone(&acceptors.servers);
        self.propose_again(&mut actions);
        self.start_next(&mut actions);
        actions
    }

    /// Whether this member is an acceptor.
    pub(crate) fn is_acceptor(&self) -> bool {
        self.members.contains(&self.me)
    }

    /// Whether there is another acceptor to wait for.
    pub(crate) fn has_others(&self) -> bool {
        self.members.iter().any(|id| *id != self.me)
    }

    /// Whether these members are a quorum.
    pub(crate) fn is_quorum(&self, members: &[NodeId]) -> bool {
        match &self.acceptors {
            None => members.len() >= self.quorum,
            Some(acceptors) => acceptors.is_quorum(servers(members)),
        }
    }

    /// Whether no quorum is left without these members.
    pub(crate) fn is_lost_without(&self, members: &[NodeId]) -> bool {
        match &self.acceptors {
            None => members.len() > self.members.len() - self.quorum,
            Some(acceptors) => {
                let result = acceptors.vote_result(ServerSet::default(), servers(members));
                result == VoteResult::Lost
            }
        }
    }
}

fn servers(members: &[NodeId]) -> ServerSet {
    members.iter().copied().collect()
}
