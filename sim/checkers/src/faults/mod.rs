//! What checkers know of a run beside its history: the faults, the errors of clocks, dropped datagrams, and the views of members.

mod clock_skew;
pub(crate) mod fault_free;
pub mod fault_log;
mod queue_drops;
pub mod view_log;
