//! State that a session server of either version keeps for each pending call.

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::{NodeId, StreamId};

use super::super::ids::{SlotId, Version};
use super::super::message::BatchItem;
use super::super::v5::message::{Publisher, Unpublish};

/// Call of a session server that waits for a response.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum PendingCall {
    /// Batch of a slot, with the number of the attempt.
    Batch(SlotId, Arc<[BatchItem]>, u32),
    /// Fetch of a service.
    Fetch(Key),
    /// Comparison of the versions of a slot's services.
    Scan(SlotId),
    /// Comparison of slot versions.
    SlotVersions,
    /// Push to a client, with the version that it carries.
    Push(PendingPush, Version),
    /// Call of a session server of version 5.
    V5(WriteTask),
}

/// Push that waits in the queue or for its response.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct PendingPush {
    /// Connection of the subscriber.
    pub connection: StreamId,
    /// Service to push.
    pub service: Key,
    /// Number of the attempt.
    pub tries: u32,
}

/// Write to a data server, with its attempts.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct WriteTask {
    /// The write.
    pub write: Write,
    /// Number of attempts.
    pub(crate) tries: u32,
}

/// Write to a data server.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Write {
    /// Registration, for the first owner at the time of sending.
    Publish(Publisher),
    /// Withdrawal, for the first owner at the time of sending.
    Unpublish(Unpublish),
    /// End of a client connection, for this data server.
    ClientOff(StreamId, NodeId),
    /// Digest of a connection's registrations that this data server owns.
    Renew(StreamId, NodeId),
    /// All registrations of a connection that this data server owns.
    Snapshot(StreamId, NodeId),
}

impl PendingCall {
    pub(super) fn batch(&self) -> Option<SlotId> {
        match self {
            PendingCall::Batch(slot, ..) => Some(*slot),
            _ => None,
        }
    }
}
