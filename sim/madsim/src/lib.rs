//! Services written for [madsim], under the scenario files of [`netsplit`]: its faults, recorded clients, checkers, sweeps and replays.
//!
//! A service whose dependencies are madsim's drop-in crates (`madsim-tokio` as `tokio`, `madsim-tonic` as `tonic` and others) runs
//! unchanged. Each server and each client is a madsim node with a `main` of its own. A scenario crashes, pauses and partitions these
//! nodes, and the checkers decide from the responses to the clients whether the service keeps its guarantees.
//!
//! The guide is `docs/how-to/madsim-service.md` in the repository. It has the dependencies, what each fault does on madsim, what
//! madsim cannot simulate, and what keeps a run repeatable.
//!
//! [madsim]: https://docs.rs/madsim
//!
//! # Example
//!
//! This is the program that simulates a key-value store. `examples/store/` has it with its service, its adapter and a scenario.
//! It must be built with `--cfg madsim`.
//!
//! ```ignore
#![doc = include_str!("../examples/store/main.rs")]
//! ```
//!
//! # Where to begin
//!
//! | item | use |
//! |---|---|
//! | [`KeyValue`] | the adapter of a key-value store: which `main` a server has, and how a client turns operations into requests |
//! | [`Service`] | the adapter of any other service, with operations, responses, guarantees and options of its own |
//! | [`Madsim`] | makes a mode of an adapter, for `netsplit_sim::main` and `netsplit_sim::assert_scenario` |
//!
//! madsim has no clock faults and few disk faults, and a scenario with one of them is refused. Async code on [`netsplit_async`] has
//! them all, for a change of its `use` lines.

#[cfg(not(madsim))]
compile_error!("madsim simulates nothing without its flag: set RUSTFLAGS=\"--cfg madsim\"");

mod mode;
mod process;
mod service;
mod unsupported;

pub use netsplit_async::{KeyValue, Node, value};

pub use self::mode::Madsim;
pub use self::service::{GENERATOR, Guest, Operation, Operations, Service};
