//! Types that protocols of netsplit share.
//!
//! - [`membership`]: sets of servers, and quorums while they change;
//! - [`entry_log`]: the log of a protocol in which one leader at a time appends entries;
//! - [`register`]: a compare-and-set register over a quorum, for protocols that need a little consensus;
//! - [`availability`]: the guarantee of a system that operators change;
//! - [`kv_view!`]: the checkers' view of such a system, if it is a key-value store;
//! - [`holding`]: whether a replica holds an acknowledged write;
//! - [`key_map`]: values by key, for stores that look one up in each step;
//! - [`node_list`]: nodes in the text of a violation;
//! - [`operation_deadline`]: whether clients observe their timeouts;
//! - [`history_variable`]: state that is no part of a process.

pub mod availability;
#[doc(hidden)]
pub mod concat;
pub mod entry_log;
pub mod history_variable;
pub mod holding;
pub mod key_map;
pub mod kv_view;
pub mod membership;
pub mod node_list;
pub mod operation_deadline;
pub mod register;
pub mod round_robin;
