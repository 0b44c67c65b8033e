//! The testbed of `netsplit-sim` without any protocol. A crate with its own protocol builds no other one.
//!
//! # How a run goes
//!
//! A [`scenario`] is read and validated. For each seed a [`world`] runs it: the [`workload`] sends requests, faults strike,
//! and invariants are checked after every step of a server. Then faults end, and the system has to recover: new operations
//! must succeed. The checkers in [`check`] get the [`history`] that clients saw and the log of faults, and nothing from
//! inside the processes. [`run`] sums up the results, [`explore`] makes many runs on all cores, [`report`] and [`cli`]
//! present them.
//!
//! Runs are samples; [`small_world`] visits every state of a system that is small enough.

pub mod bench;
pub mod check;
pub mod cli;
pub mod explore;
pub mod generate;
pub mod history;
#[cfg(test)]
mod kv_mode;
pub mod modes;
mod plural;
pub mod random;
pub mod report;
pub mod run;
pub mod scenario;
pub mod service;
pub mod small_world;
mod source;
pub mod testing;
pub mod workload;
pub mod world;

pub use cli::main;
pub use modes::AnyMode;
pub use source::Source;
pub use testing::assert_scenario;

/// The name of [`assert_scenario`] in release 0.1.0.
#[doc(hidden)]
pub use self::prove::prove;

/// Path of release 0.1.0.
#[doc(hidden)]
pub mod prove {
    pub use crate::testing::assert_scenario as prove;
}
