//! Membership: voters and learners, quorums over them, and the steps from one membership to another.
//!
//! During a change by joint consensus the membership has two sets of voters, and every election and commitment needs a majority
//! of each (Raft paper, section 6). Sets that differ by one voter need no joint membership in between, since any two of their
//! majorities share a server (Raft thesis, section 4.1).

use std::fmt;

use netsplit::NodeId;
use netsplit::process::Size;
use netsplit::recovery::majority;
use netsplit::sorted::sort_few;

/// Maximum number of voters in a set. So quorums can be counted in an array on the stack.
pub const MAX_VOTERS: usize = 15;

/// Maximum number in the id of a server.
pub const MAX_NUMBER: u32 = 64;

/// Set of servers, one bit for each.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct ServerSet(u64);

impl ServerSet {
    /// Whether the set contains a node. It never contains a client.
    #[inline]
    pub fn contains(self, id: NodeId) -> bool {
        self.0 & bit(id) != 0
    }

    /// The set with this server added.
    #[must_use]
    #[inline]
    pub fn with(self, id: NodeId) -> ServerSet {
        ServerSet(self.0 | bit(id))
    }

    /// The set with this server removed.
    #[must_use]
    #[inline]
    pub fn without(self, id: NodeId) -> ServerSet {
        ServerSet(self.0 & !bit(id))
    }

    /// Union of two sets.
    #[must_use]
    #[inline]
    pub fn union(self, other: ServerSet) -> ServerSet {
        ServerSet(self.0 | other.0)
    }

    /// Servers of this set that are not in the other.
    #[must_use]
    #[inline]
    pub fn difference(self, other: ServerSet) -> ServerSet {
        ServerSet(self.0 & !other.0)
    }

    /// Number of servers.
    #[inline]
    pub fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Whether the set is empty.
    #[inline]
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// The servers, in order.
    #[inline]
    pub fn iter(self) -> impl Iterator<Item = NodeId> {
        let mut left = self.0;
        std::iter::from_fn(move || {
            let lowest = (left != 0).then(|| NodeId::server(left.trailing_zeros() + 1));
            left &= left.wrapping_sub(1);
            lowest
        })
    }

    /// Whether a majority of this set is in the other.
    #[inline]
    fn has_majority_in(self, other: ServerSet) -> bool {
        ServerSet(self.0 & other.0).len() >= majority(self.len())
    }
}

impl FromIterator<NodeId> for ServerSet {
    #[inline]
    fn from_iter<I: IntoIterator<Item = NodeId>>(ids: I) -> ServerSet {
        ids.into_iter().fold(ServerSet::default(), ServerSet::with)
    }
}

/// The bit of a server; 0 for any other node.
#[inline]
fn bit(id: NodeId) -> u64 {
    if id.letter() == 'n' && id.number() <= MAX_NUMBER {
        1 << (id.number() - 1)
    } else {
        0
    }
}

/// Membership of a group, joint or not.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Members {
    /// The voters; in a joint membership, the new ones.
    pub voters: ServerSet,
    /// The old voters of a joint membership; else empty.
    pub outgoing: ServerSet,
    /// Members that get all entries and have no vote.
    pub learners: ServerSet,
    /// Old voters of a joint membership that become learners at its end.
    pub demoted: ServerSet,
}

/// Change of one server's membership.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ConfChange {
    /// Make it a voter.
    AddVoter(NodeId),
    /// Make it a learner.
    AddLearner(NodeId),
    /// Remove it.
    Remove(NodeId),
}

/// Reason why a membership cannot change as requested.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ConfChangeError {
    /// There would be no voter.
    NoVoters,
    /// There would be more than [`MAX_VOTERS`].
    TooManyVoters,
    /// More than one voter would change, which needs joint consensus.
    NeedsJoint,
    /// The membership is joint, and has to leave that state first.
    IsJoint,
    /// The membership is not joint, so there is no such state to leave.
    IsNotJoint,
}

/// A random set of servers, no fewer than `least`. `random` selects them.
pub fn some_servers(servers: &[NodeId], least: usize, random: u64) -> ServerSet {
    let mut random = spread(random);
    let mut next = |below: usize| {
        random = spread(random);
        (random >> 33) as usize % below
    };
    let mut left = servers.to_vec();
    let count = least + next(servers.len() - least + 1);
    (0..count)
        .map(|_| left.swap_remove(next(left.len())))
        .collect()
}

/// One step of Knuth's linear congruential generator (MMIX), which maps consecutive numbers to distant ones.
pub fn spread(number: u64) -> u64 {
    let product = number.wrapping_mul(6_364_136_223_846_793_005);
    product.wrapping_add(1_442_695_040_888_963_407)
}

/// Result of a vote.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VoteResult {
    /// A quorum has granted it.
    Won,
    /// Too many voters have refused it.
    Lost,
    /// Missing votes can decide it either way.
    Pending,
}

impl Size for Members {
    /// Two bytes for each set, as there are at most [`MAX_VOTERS`].
    fn size(&self) -> usize {
        8
    }
}

impl Members {
    /// Membership of these voters, without learners.
    pub fn of(voters: impl IntoIterator<Item = NodeId>) -> Members {
        Members {
            voters: voters.into_iter().collect(),
            ..Members::default()
        }
    }

    /// Whether a change by joint consensus is in progress.
    #[inline]
    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// The voters, new and old.
    #[inline]
    pub fn all_voters(&self) -> ServerSet {
        self.voters.union(self.outgoing)
    }

    /// All members, voters and learners.
    #[inline]
    pub fn all(&self) -> ServerSet {
        self.all_voters().union(self.learners)
    }

    /// Whether these servers are a quorum.
    #[inline]
    pub fn is_quorum(&self, servers: ServerSet) -> bool {
        let agrees = |half: ServerSet| half.is_empty() || half.has_majority_in(servers);
        !self.all_voters().is_empty() && agrees(self.voters) && agrees(self.outgoing)
    }

    /// Result of a vote that some servers have granted and others refused.
    pub fn vote_result(&self, granted: ServerSet, refused: ServerSet) -> VoteResult {
        let halves = [self.voters, self.outgoing];
        let mut halves = halves.iter().filter(|half| !half.is_empty()).peekable();
        let is_lost = |half: &&ServerSet| !half.has_majority_in(half.difference(refused));
        if halves.peek().is_none() || halves.clone().any(|half| is_lost(&half)) {
            VoteResult::Lost
        } else if halves.all(|half| half.has_majority_in(granted)) {
            VoteResult::Won
        } else {
            VoteResult::Pending
        }
    }

    /// The greatest value that a quorum has reached, given the value of each server. A voter without a value counts as 0, and
    /// so does a membership without voters. For the last durable index of each server, this is the index that can be committed.
    pub fn reached_by_quorum<T: Ord + Copy + Default>(
        &self,
        all: impl Iterator<Item = (NodeId, T)> + Clone,
    ) -> T {
        let reached_by_majority = |half: ServerSet| {
            let (mut values, mut place) = ([T::default(); MAX_VOTERS], 0);
            for (_, value) in all.clone().filter(|(id, _)| half.contains(*id)) {
                values[place] = value;
                place += 1;
            }
            let voters = half.len();
            sort_few(&mut values[..voters]);
            values[voters - majority(voters)]
        };
        match (self.voters.is_empty(), self.is_joint()) {
            (true, _) => T::default(),
            (false, false) => reached_by_majority(self.voters),
            (false, true) => {
                reached_by_majority(self.voters).min(reached_by_majority(self.outgoing))
            }
        }
    }

    /// The membership after changes that add or remove at most one voter.
    ///
    /// # Errors
    /// If more voters change, if there would be none, or if the membership is joint.
    pub fn change(self, changes: &[ConfChange]) -> Result<Members, ConfChangeError> {
        if self.is_joint() {
            return Err(ConfChangeError::IsJoint);
        }
        let next = self.with_all(changes);
        next.check()?;
        let added = next.voters.difference(self.voters);
        let removed = self.voters.difference(next.voters);
        if added.len() + removed.len() > 1 {
            return Err(ConfChangeError::NeedsJoint);
        }
        Ok(next)
    }

    /// The joint membership at the start of changes to any number of voters.
    ///
    /// # Errors
    /// If the membership is joint already, or if there are no voters before or after the changes.
    pub fn enter_joint(self, changes: &[ConfChange]) -> Result<Members, ConfChangeError> {
        if self.is_joint() {
            return Err(ConfChangeError::IsJoint);
        }
        self.check()?;
        let joint = Members {
            outgoing: self.voters,
            ..self
        };
        let next = joint.with_all(changes);
        next.check()?;
        Ok(next)
    }

    /// The membership at the end of a joint one: its new voters alone.
    ///
    /// # Errors
    /// If the membership is not joint.
    pub fn leave_joint(self) -> Result<Members, ConfChangeError> {
        if !self.is_joint() {
            return Err(ConfChangeError::IsNotJoint);
        }
        Ok(Members {
            voters: self.voters,
            learners: self.learners.union(self.demoted),
            ..Members::default()
        })
    }

    /// The next membership on the way to a wanted set of voters; none if it is reached, or if a future voter is not ready.
    ///
    /// New voters first become learners, until `is_ready` holds for all wanted voters. With `joint` all voters then change at
    /// once, else one at a time: additions first, then removals, that of `last` at the end. Servers that are not ready are removed
    /// before others, which may be needed for a quorum until then.
    pub fn next_step(
        self,
        wanted: ServerSet,
        joint: bool,
        last: NodeId,
        is_ready: impl Fn(NodeId) -> bool,
    ) -> Option<Members> {
        if self.is_joint() {
            return self.leave_joint().ok();
        }
        let learners = wanted.difference(self.voters);
        if self.learners != learners {
            return Some(Members { learners, ..self });
        }
        if self.voters == wanted || !wanted.iter().all(&is_ready) {
            return None;
        }
        let removed = self.voters.difference(wanted);
        let additions = learners.iter().map(ConfChange::AddVoter);
        let ready: ServerSet = removed.iter().filter(|id| is_ready(*id)).collect();
        let removals = removed.difference(ready).iter().chain(ready.iter());
        let removals = removals.filter(|id| *id != last).map(ConfChange::Remove);
        let last_removal = removed.contains(last).then_some(ConfChange::Remove(last));
        let changes: Vec<ConfChange> = additions.chain(removals).chain(last_removal).collect();
        if joint {
            self.enter_joint(&changes).ok()
        } else {
            self.change(&changes[..1]).ok()
        }
    }

    /// Whether a step removes a single voter, and the ready servers are no quorum of the rest. The leader must wait then: the
    /// removed voter may only be slow, and others down.
    pub fn risks_quorum(self, next: Members, is_ready: impl Fn(NodeId) -> bool) -> bool {
        let ready = next.voters.iter().filter(|id| is_ready(*id)).collect();
        !next.is_joint() && next.voters.len() < self.voters.len() && !next.is_quorum(ready)
    }

    fn check(&self) -> Result<(), ConfChangeError> {
        match self.voters.len() {
            0 => Err(ConfChangeError::NoVoters),
            1..=MAX_VOTERS => Ok(()),
            _ => Err(ConfChangeError::TooManyVoters),
        }
    }

    #[inline]
    fn with_all(self, changes: &[ConfChange]) -> Members {
        let changes = changes.iter().copied();
        changes.fold(self, Members::with)
    }

    /// The membership after one change, joint or not.
    fn with(self, change: ConfChange) -> Members {
        let (ConfChange::AddVoter(id) | ConfChange::AddLearner(id) | ConfChange::Remove(id)) =
            change;
        let mut next = Members {
            voters: self.voters.without(id),
            outgoing: self.outgoing,
            learners: self.learners.without(id),
            demoted: self.demoted.without(id),
        };
        match change {
            ConfChange::AddVoter(_) => next.voters = next.voters.with(id),
            ConfChange::AddLearner(_) if self.outgoing.contains(id) => {
                next.demoted = next.demoted.with(id)
            }
            ConfChange::AddLearner(_) => next.learners = next.learners.with(id),
            ConfChange::Remove(_) => {}
        }
        next
    }
}

/// The ids, separated by spaces, or `none`.
impl fmt::Display for ServerSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<String> = self.iter().map(|id| id.to_string()).collect();
        f.write_str(if names.is_empty() { "none" } else { "" })?;
        f.write_str(&names.join(" "))
    }
}

/// `n1 n2 n3`; in a joint membership with a learner, `n1 n2 joint with n1 n3, learners n4`.
impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.voters)?;
        if self.is_joint() {
            write!(f, " joint with {}", self.outgoing)?;
        }
        let learners = self.learners.union(self.demoted);
        if !learners.is_empty() {
            write!(f, ", learners {learners}")?;
        }
        Ok(())
    }
}

impl fmt::Display for ConfChangeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ConfChangeError::NoVoters => "no voter would be left",
            ConfChangeError::TooManyVoters => "there would be more than 15 voters",
            ConfChangeError::NeedsJoint => "more than one voter would change",
            ConfChangeError::IsJoint => "a joint change is in progress",
            ConfChangeError::IsNotJoint => "no joint change is in progress",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn some_servers_are_a_subset_of_any_allowed_size() {
        let servers: Vec<NodeId> = (1..=5).map(NodeId::server).collect();
        let mut sizes = [false; 6];
        for random in 0..200 {
            let some = some_servers(&servers, 3, random);
            assert!(some.iter().all(|id| servers.contains(&id)));
            sizes[some.len()] = true;
        }
        assert_eq!(sizes, [false, false, false, true, true, true]);
    }

    #[test]
    fn removal_needs_a_ready_quorum_of_the_remaining_voters() {
        let first = |count| Members::of((1..=count).map(NodeId::server));
        let ready = |count| move |id| first(count).voters.contains(id);
        assert!(first(7).risks_quorum(first(6), ready(3)));
        assert!(!first(7).risks_quorum(first(6), ready(4)));
        assert!(!first(6).risks_quorum(first(7), ready(3)));
    }

    #[test]
    fn servers_that_are_down_are_removed_before_others() {
        let servers = |ids: &'static [u32]| ids.iter().map(|id| NodeId::server(*id));
        let mut members = Members::of(servers(&[1, 2, 3, 4, 5, 6, 7]));
        let wanted: ServerSet = servers(&[3, 4, 5]).collect();
        let up: ServerSet = servers(&[1, 3, 4, 5]).collect();
        let mut steps = Vec::new();
        while let Some(next) =
            members.next_step(wanted, false, NodeId::server(5), |id| up.contains(id))
        {
            assert!(next.is_quorum(up), "{next} has no majority");
            steps.push(next.to_string());
            members = next;
        }
        let expected = [
            "n1 n3 n4 n5 n6 n7",
            "n1 n3 n4 n5 n7",
            "n1 n3 n4 n5",
            "n3 n4 n5",
        ];
        assert_eq!(steps, expected);
    }
}
