//! Schedule of compaction for a host whose disk holds only a few registers.

use netsplit::FlushId;

/// Flushes from one compaction to the next. A prime, so that it does not always fall on the busy phase of a periodic protocol.
const INTERVAL: u64 = 257;

/// Whether a host should rewrite its disk with [`Register::needed_records`](super::Register::needed_records) when a flush has finished.
///
/// No other flush is in progress then. So the new records say nothing new, and need no flush of their own.
pub fn is_compaction_due(finished: FlushId, last_requested: FlushId) -> bool {
    finished == last_requested && finished.0.is_multiple_of(INTERVAL)
}
