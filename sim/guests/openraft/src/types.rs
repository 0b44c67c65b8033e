//! openraft's types, as this guest configures them.

use openraft::alias::{EntryOf, LogIdOf, SnapshotMetaOf, StoredMembershipOf, VoteOf};

use crate::runtime::Simulated;
use crate::store::{Command, Reply, Store};

openraft::declare_raft_types!(
    /// Types of the key-value store.
    pub(crate) Types:
        D = Command,
        R = Reply,
        AsyncRuntime = Simulated,
        #[cfg(feature = "alpha_28")]
        SnapshotData = Store,
);

pub(crate) type Entry = EntryOf<Types>;
pub(crate) type LogId = LogIdOf<Types>;
pub(crate) type SnapshotMeta = SnapshotMetaOf<Types>;
pub(crate) type StoredMembership = StoredMembershipOf<Types>;
pub(crate) type Vote = VoteOf<Types>;

#[cfg(feature = "alpha_28")]
pub(crate) type Snapshot = openraft::alias::SnapshotOf<Types>;
#[cfg(not(feature = "alpha_28"))]
pub(crate) type Snapshot = openraft::alias::SnapshotOf<Types, Store>;

/// Answer to a request to take the leadership over.
#[cfg(feature = "alpha_24")]
pub(crate) type TransferResponse = ();
#[cfg(not(feature = "alpha_24"))]
pub(crate) type TransferResponse = openraft::raft::TransferLeaderResponse<Types>;

#[cfg(not(feature = "alpha_37"))]
pub(crate) use crate::append::{AppendResponse, SentAppendResponse};
#[cfg(feature = "alpha_37")]
pub(crate) type AppendResponse = openraft::raft::AppendEntriesResponse<Types>;
#[cfg(feature = "alpha_37")]
pub(crate) type SentAppendResponse = AppendResponse;
