//! The workloads of netsplit.

pub mod external;
pub mod typed;
