//! State of a register, and how a change applies to it.

use std::fmt;
use std::sync::Arc;

use netsplit::process::Size;
use netsplit::{Incarnation, NodeId, SortedMap};

use super::ballot::{Ballot, ChangeId, Version};

/// A change of a register.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Change<V> {
    /// Reads the value.
    Read,
    /// Replaces the value unconditionally.
    Set(V),
    /// Replaces the value if its version is `from`.
    Swap {
        /// Expected version.
        from: Version,
        /// New value.
        to: V,
    },
    /// Replaces the value if it equals `from`.
    Replace {
        /// Expected value.
        from: V,
        /// New value.
        to: V,
    },
}

/// Decision on a conditional or unconditional write. It is taken once and remembered.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Decision<V> {
    /// The change was made, and produced this version.
    Made(Version),
    /// The condition did not hold: the register had this version and value.
    Mismatch(Version, V),
}

/// Deduplication record: the last decided change of one author.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct LastChange<V> {
    /// Incarnation of the author.
    pub life: Incarnation,
    /// Sequence number of the change.
    pub seq: u64,
    /// Decision on the change.
    pub decision: Decision<V>,
}

/// State of a register, as acceptors store it and proposers exchange it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct RegisterState<V> {
    /// Version of the value.
    pub version: Version,
    /// The value.
    pub value: V,
    /// Last decided change of each author, so that a change is made once although another proposer may complete it.
    /// Failed conditions are remembered too: the author may have asked a second member, which must not make the change after
    /// the first has reported that the condition failed.
    pub latest: SortedMap<NodeId, LastChange<V>>,
}

/// Outcome of a change, as its author learns it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum ChangeOutcome<V> {
    /// The change was a read.
    Read,
    /// The write was decided, now or earlier.
    Decided(Decision<V>),
    /// A later change of the same author is decided already. This one may have been made before that, and will not be made
    /// from now on. The author has given up on it: it asks for one change at a time.
    Superseded,
}

/// Answer to a change.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Answer<V> {
    /// Identifier of the change.
    pub id: ChangeId,
    /// Outcome of the change.
    pub outcome: ChangeOutcome<V>,
    /// Ballot with which the state below was chosen.
    pub ballot: Ballot,
    /// Chosen state, the change included.
    pub held: Arc<RegisterState<V>>,
}

impl<V> Answer<V> {
    /// Returns the version that the change produced, if it was made.
    pub fn made(&self) -> Option<Version> {
        match self.outcome {
            ChangeOutcome::Decided(Decision::Made(version)) => Some(version),
            _ => None,
        }
    }
}

impl<V: Clone + Eq> RegisterState<V> {
    /// The initial state, which the register is formatted with.
    pub fn formatted(value: V) -> RegisterState<V> {
        RegisterState {
            version: Version(0),
            value,
            latest: SortedMap::new(),
        }
    }

    /// Applies a change. Returns the new state, if it differs from this one, and the outcome.
    pub fn apply(
        &self,
        id: ChangeId,
        change: &Change<V>,
    ) -> (Option<RegisterState<V>>, ChangeOutcome<V>) {
        if *change == Change::Read {
            return (None, ChangeOutcome::Read);
        }
        if let Some(last) = self.latest.get(&id.by) {
            let sequence = (last.life, last.seq);
            if sequence == id.sequence() {
                return (None, ChangeOutcome::Decided(last.decision.clone()));
            }
            if sequence > id.sequence() {
                return (None, ChangeOutcome::Superseded);
            }
        }
        let to = match change {
            Change::Read => None,
            Change::Set(to) => Some(to),
            Change::Swap { from, to } => (*from == self.version).then_some(to),
            Change::Replace { from, to } => (*from == self.value).then_some(to),
        };
        let mut next = self.clone();
        let decision = match to {
            Some(to) => {
                next.version = self.version.next();
                next.value = to.clone();
                Decision::Made(next.version)
            }
            None => Decision::Mismatch(self.version, self.value.clone()),
        };
        let (life, seq) = id.sequence();
        let last = LastChange {
            life,
            seq,
            decision: decision.clone(),
        };
        next.latest.insert(id.by, last);
        (Some(next), ChangeOutcome::Decided(decision))
    }

    /// Returns true if changes can lead from `other` to this state: no value and no decision of `other` is undone.
    pub fn descends_from(&self, other: &RegisterState<V>) -> bool {
        // Both are ordered by author.
        let mut own = self.latest.iter();
        let keeps = |(author, then): (&NodeId, &LastChange<V>)| {
            let now = own.find(|(other, _)| *other == author);
            now.is_some_and(|(_, now)| (now.life, now.seq) >= (then.life, then.seq))
        };
        let same = self.version == other.version && self.value == other.value;
        (self.version > other.version || same) && other.latest.iter().all(keeps)
    }
}

impl<V: Size> Size for RegisterState<V> {
    fn size(&self) -> usize {
        let last_changes = self.latest.values().map(|last| match &last.decision {
            Decision::Made(_) => 24,
            Decision::Mismatch(_, value) => 24 + value.size(),
        });
        8 + self.value.size() + last_changes.sum::<usize>()
    }
}

impl<V: fmt::Display> fmt::Display for RegisterState<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.value, self.version)
    }
}

impl<V: fmt::Display> fmt::Display for Change<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Read => f.write_str("read"),
            Change::Set(to) => write!(f, "set {to}"),
            Change::Swap { from, to } => write!(f, "swap {from}->{to}"),
            Change::Replace { from, to } => write!(f, "replace {from}->{to}"),
        }
    }
}
