//! Tags by which the digest of a run tells kinds of events apart.
//!
//! A delivered message has no tag: its size and its kind take the 40 bits below. Another value changes the digests of all
//! runs that have such an event.

pub(super) const TIMER: u64 = 1 << 40;
pub(super) const FLUSH: u64 = 2 << 40;
pub(super) const INVOCATION: u64 = 3 << 40;
pub(super) const RESPONSE: u64 = 4 << 40;
/// The lowest bit is set if the fault begins, and clear if it ends.
pub(super) const FAULT: u64 = 5 << 40;
pub(super) const RESTART: u64 = 6 << 40;
pub(super) const CORRUPT_MESSAGE: u64 = 7 << 40;
pub(super) const FAILED_FLUSH: u64 = 8 << 40;
pub(super) const SEGMENT: u64 = 9 << 40;
pub(super) const STOP_REQUEST: u64 = 10 << 40;
pub(super) const LOOKUP: u64 = 11 << 40;
pub(super) const PROTOCOL_EVENT: u64 = 12 << 40;
