//! What servers send each other.

use serde::{Deserialize, Serialize};

use crate::storage::{Entry, Snapshot};

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Message {
    /// The term and the index of the candidate's last entry. A trial changes no term.
    Ask {
        last: (u64, u64),
        is_trial: bool,
    },
    Grant {
        is_trial: bool,
    },
    /// The term and the index of the entry before these.
    Append {
        before: (u64, u64),
        entries: Vec<Entry>,
        commit: u64,
        round: u64,
    },
    Install {
        snapshot: Snapshot,
        round: u64,
    },
    /// The index up to which the follower has the leader's entries on its disk, and the next that it needs if some have not fitted.
    Ack {
        holds: u64,
        needs: Option<u64>,
        round: u64,
    },
}

/// A message with the sender's term.
pub(crate) type Envelope = (u64, Message);
