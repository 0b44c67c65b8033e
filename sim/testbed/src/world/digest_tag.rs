//! Tags by which the digest of a run tells kinds of events apart.
//!
//! A delivered message has no tag: its size and its kind take the 40 bits below. Another value changes the digests of all
//! runs that have such an event.

pub(crate) const TIMER: u64 = 1 << 40;
pub(crate) const FLUSH: u64 = 2 << 40;
pub(crate) const INVOCATION: u64 = 3 << 40;
pub(crate) const RESPONSE: u64 = 4 << 40;
/// The lowest bit is set if the fault begins, and clear if it ends.
pub(crate) const FAULT: u64 = 5 << 40;
pub(crate) const RESTART: u64 = 6 << 40;
pub(crate) const CORRUPT_MESSAGE: u64 = 7 << 40;
pub(crate) const FAILED_FLUSH: u64 = 8 << 40;
pub(crate) const SEGMENT: u64 = 9 << 40;
pub(crate) const STOP_REQUEST: u64 = 10 << 40;
pub(crate) const LOOKUP: u64 = 11 << 40;
pub(crate) const PROTOCOL_EVENT: u64 = 12 << 40;
