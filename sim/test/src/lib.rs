//! Tests of a distributed system as code, with one dev-dependency and no trait to implement.
//!
//! Servers and the test run on a simulated network, disk and clock. One seed decides the order of everything, so a failure repeats.
//!
//! ```
#![doc = include_str!("smallest.rs")]
//! # fn main() {}
//! ```
//!
//! | item | use |
//! |---|---|
//! | [`Sim`] | describes the servers, and runs a [test](Sim::test) or a [sweep](Sim::sweep) of generated faults |
//! | [`Control`] | what a test injects faults with |
//! | [`Sweep`] | sweeps a state machine, or any other mode |
//! | [`queue`], [`role`], [`event`], [`show`] | what a service lets faults hit, and reports of itself; `netsplit-tokio` has them for production |
//! | [`net`], [`fs`], [`time`], [`task`], [`signal`], [`io`], [`sync`], [`select!`] | what a service uses in place of tokio's modules |
//!
//! The tutorial is `docs/tutorial/first-test.md` in the repository. Each test is a scenario of the same engine that the command line has.
#![expect(
    clippy::test_attr_in_doctest,
    reason = "the example is a test, and the suite runs it"
)]

mod abandoning;
#[cfg(feature = "binaries")]
mod binaries;
#[cfg(feature = "binaries")]
mod bridge;
mod clients;
mod control;
mod ending;
mod kv;
mod node;
mod plan;
pub mod queue;
mod reported;
mod service;
mod settings;
mod sim;
mod statements;
mod tools;
mod workload;

use std::time::Duration;

pub use netsplit_async::{
    Members, collections, expose, fs, net, random, select, signal, spawn, task, time,
};
pub use netsplit_report::testing::Sweep;
pub use tokio::{io, join, pin, sync, try_join};

pub use self::control::{Control, Fault, Names};
pub use self::ending::Ending;
pub use self::node::Node;
pub use self::reported::{event, role, show};
pub use self::sim::Sim;
pub use self::workload::{Answer, Op};

/// So many seconds.
#[must_use]
pub const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// So many milliseconds.
#[must_use]
pub const fn millis(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}
