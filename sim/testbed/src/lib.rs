//! The testbed of `netsplit-sim` without any protocol. A crate with its own protocol builds no other one.
//!
//! # How a run goes
//!
//! A [`scenario`] is read and validated. For each seed a [`world`] runs it: the [`load`] sends requests, faults strike,
//! and invariants are checked after every step of a server. Then faults end, and the system has to recover: new operations
//! must succeed. The checkers get the history that clients saw and the log of faults, and nothing from
//! inside the processes. [`run`] sums up the results.
//!
//! Runs are samples; the package `netsplit-model-check` visits every state of a system that is small enough.

mod debug_text;
pub mod faults;
pub mod generate;
pub mod journal;
#[cfg(test)]
#[path = "../../checkers/src/kv_mode.rs"]
mod kv_mode;
pub mod load;
pub mod modes;
mod name;
pub mod panics;
pub mod performance;
pub mod quality;
pub mod random;
pub mod run;
pub mod scenario;
mod services;
mod setup;
pub mod world;

pub use modes::AnyMode;
pub use netsplit_format::Source;
