//! Types and functions that checkers share: the fault log, calls, evidence, and the steps before and after a check.

pub mod append_log;
pub mod assumptions;
pub mod call;
pub mod checker_histories;
mod clock_skew;
pub mod evidence;
pub mod fault_free;
pub mod fault_log;
pub mod final_reads;
pub mod judged;
pub mod kv_calls;
pub mod outage;
mod outage_scope;
pub mod profile;
pub mod queue_drops;
pub mod unchecked;
pub mod usage;
pub mod value_sizes;
pub mod view_log;
pub mod violation_time;
mod waiting_clients;
