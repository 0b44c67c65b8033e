//! Messages between the members of a register.

use std::fmt;
use std::sync::Arc;

use netsplit::process::{Kinds, Size};

use super::ballot::Ballot;
use super::state::RegisterState;

/// A message of the protocol. All but [`Message::Refused`] wait for the sender's flushes where they depend on its disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Message<V> {
    /// Proposer to the other acceptors, phase 1: asks for a promise to accept nothing below this ballot.
    Prepare {
        /// Ballot of the proposal.
        ballot: Ballot,
    },
    /// Acceptor to proposer: the promise, which is on disk.
    Promise {
        /// Ballot of the proposal.
        ballot: Ballot,
        /// Highest ballot that the acceptor has accepted; [`Ballot::ZERO`] if none.
        accepted: Ballot,
        /// State that it accepted with that ballot.
        held: Arc<RegisterState<V>>,
    },
    /// Proposer to the other acceptors, phase 2: asks to accept a state.
    Accept {
        /// Ballot of the proposal, which a majority has promised.
        ballot: Ballot,
        /// State to accept.
        held: Arc<RegisterState<V>>,
    },
    /// Acceptor to proposer: the state is accepted, and on disk.
    Accepted {
        /// Ballot of the proposal.
        ballot: Ballot,
    },
    /// Acceptor to proposer: rejection, since a higher ballot is promised.
    Refused {
        /// Ballot of the proposal.
        ballot: Ballot,
        /// The higher ballot.
        promised: Ballot,
    },
}

impl<V> Kinds for Message<V> {
    const KINDS: &'static [&'static str] = &["prepare", "promise", "accept", "accepted", "refused"];

    fn kind(&self) -> usize {
        match self {
            Message::Prepare { .. } => 0,
            Message::Promise { .. } => 1,
            Message::Accept { .. } => 2,
            Message::Accepted { .. } => 3,
            Message::Refused { .. } => 4,
        }
    }
}

impl<V: Size> Size for Message<V> {
    fn size(&self) -> usize {
        match self {
            Message::Prepare { .. } | Message::Accepted { .. } => 16,
            Message::Promise { held, .. } => 32 + held.size(),
            Message::Accept { held, .. } => 16 + held.size(),
            Message::Refused { .. } => 32,
        }
    }
}

impl<V: fmt::Display> fmt::Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Prepare { ballot } => write!(f, "prepare {ballot}"),
            Message::Promise {
                ballot,
                accepted,
                held,
            } => write!(f, "promise {ballot}, accepted {accepted}: {held}"),
            Message::Accept { ballot, held } => write!(f, "accept {ballot}: {held}"),
            Message::Accepted { ballot } => write!(f, "accepted {ballot}"),
            Message::Refused { ballot, promised } => {
                write!(f, "refused {ballot}, promised {promised}")
            }
        }
    }
}
