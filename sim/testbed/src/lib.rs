//! The testbed of `netsplit-sim` without any protocol. A crate with its own protocol builds no other one.
//!
//! # How a run goes
//!
//! A [`scenario`] is read and validated. For each seed a [`world`] runs it: the [`workload`] sends requests, faults strike,
//! and invariants are checked after every step of a server. Then faults end, and the system has to recover: new operations
//! must succeed. The checkers in [`check`] get the [`history`] that clients saw and the log of faults, and nothing from
//! inside the processes. [`run`] sums up the results.
//!
//! Runs are samples; [`small_world`] visits every state of a system that is small enough.

pub mod check;
mod debug_text;
pub mod faults;
pub mod generate;
pub mod history;
#[cfg(test)]
mod kv_mode;
pub mod modes;
pub mod panics;
pub mod performance;
pub mod random;
pub mod run;
pub mod scenario;
pub mod service;
mod setup;
pub mod small_world;
mod sort;
pub mod workload;
pub mod workloads;
pub mod world;

pub use modes::AnyMode;
pub use netsplit_checkers as checkers;
pub use netsplit_format::Source;
