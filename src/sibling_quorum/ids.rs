//! Group ids, epochs and sequence numbers.

use std::fmt;

use netsplit::kv::Key;
use netsplit_common::entry_log::ordinals;

/// Id of a replication group: the resources whose ids have the same server part. Each group has one primary, one list of
/// backups and one log. Numbered from 0.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct GroupId(pub u32);

impl GroupId {
    /// Group of a resource, given the number of groups.
    pub fn of(key: Key, groups: u32) -> GroupId {
        GroupId(key.0 % groups)
    }
}

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "g{}", self.0)
    }
}

/// Period with one primary at most, like a term in Raft. The location controllers assign epochs in ascending order, from 1.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Epoch(pub u64);

/// Sequence number of a log entry, from 1. 0 is the position before the first entry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Seq(pub u64);

ordinals!(Epoch, Seq);
