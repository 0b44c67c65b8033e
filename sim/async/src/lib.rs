//! Async code in the simulated world of [`netsplit`], with the faults, checkers, sweeps and traces that state machines have.
//!
//! A service that was written for tokio changes only its `use` lines: this crate has the modules `net`, `fs`, `time`, `task` and
//! `signal` with tokio's names. One seed decides the order of tasks, messages and timers, and every fault. So a failure can be
//! repeated, shrunk and kept as a test.
//!
//! The guide is `docs/how-to/tokio-service.md` in the repository. It leads from a service to the first bug that is found, and lists
//! what keeps a run repeatable.
//!
//! # Example
//!
//! This is the adapter of a key-value store with a log on disk and a TCP port. It says which future a server runs, and how a client turns
//! operations into requests. `examples/store/` has it with its service and its scenarios.
//!
//! ```
//! # mod rt { pub(crate) use netsplit_async::{fs, net, select, spawn}; }
//! # mod service {
#![doc = include_str!("../examples/store/service.rs")]
//! # }
//! # mod adapter {
#![doc = include_str!("../examples/store/adapter.rs")]
//! # }
//! # fn main() {}
//! ```
//!
//! # Where to begin
//!
//! | item | use |
//! |---|---|
//! | [`KeyValue`] | the adapter of a key-value store |
//! | [`Service`] | the adapter of any other service, with operations, responses, guarantees and options of its own |
//! | [`Async`] | makes a mode of an adapter, for `netsplit_sim::main` and `netsplit_sim::assert_scenario` |
//! | [`expose`] | shows the state of a server to [`Service::after_step`], [`Service::settled`] and [`Service::role`] |
//! | [`select!`], [`collections`], [`random`] | repeatable forms of `tokio::select!`, of hash maps and of random numbers |
//!
//! # An injected bug of your own
//!
//! Every service has the injected bug `skip_sync`: `sync_data` returns before anything is on disk. `bug` and `--bug` know no other.
//! Make your own bug an option: implement [`Service`], since [`KeyValue`] has no options.
//! The options need `serde` with the feature `derive`.
//!
//! ```
//! use netsplit::{Guarantee, Operation, kv};
//! use netsplit_async::{Async, Node, Operations, Service};
//! # struct Store;
//!
//! #[derive(Clone, PartialEq, Eq, Hash, Debug, Default, serde::Serialize, serde::Deserialize)]
//! #[serde(default, deny_unknown_fields)]
//! struct Options {
//!     /// Injected bug: the primary responds before its backups have the write.
//!     responds_early: bool,
//! }
//!
//! impl Service for Store {
//!     const NAME: &'static str = "store";
//!     const ABOUT: &'static str = "a key-value store with an injected bug";
//!     const OPERATIONS: &'static [Operation<Async<Store>>] = &kv::operations();
//!
//!     type Request = kv::Request;
//!     type Response = kv::Response;
//!     type Options = Options;
//!
//!     async fn server(node: Node<Options>) { /* as in the example */ }
//!     async fn client(node: Node<Options>, operations: Operations<Store>) { /* as in the example */ }
//!
//!     fn guarantees(_: &Options) -> Vec<Guarantee<Async<Store>>> {
//!         vec![Guarantee::Linearizable(kv::view), Guarantee::Durable(kv::view)]
//!     }
//!
//!     fn observed_value(request: &kv::Request, response: &kv::Response) -> Option<(kv::Key, Option<kv::Value>)> {
//!         kv::observed_value(request, response)
//!     }
//! }
//! ```
//!
//! [`Service::server`] passes `node.options.responds_early` to the service. A scenario switches the bug on, and expects the violation:
//!
//! ```toml
//! [options]
//! responds_early = true
//!
//! [expect]
//! violated = "linearizable" # ["linearizable", "durable"] if a write is still lost at the end
//! ```
//!
//! `sweep MODE --option responds_early=true` sets the option in every generated scenario. A sweep varies only the options in
//! [`Service::GENERATOR`], as in `options: &[&["responds_early = false", "responds_early = true"]]`.
//! It uses slow links only if the service declares [`Service::BANDWIDTH_LIMITS`], and wipes disks only if [`Service::fault_model`] allows that.
//!
//! # What is simulated
//!
//! * *Tasks* run on one thread, and a poll takes no time. The seed picks the next one, and lets some wait for up to a millisecond, so
//!   that the handlers of different connections interleave ([`TaskOrder`]). A panic of any task is reported as a violation.
//! * *Time* jumps from event to event.
//! * *Streams* deliver all bytes in order, in pieces of any size, with back pressure. A crash of the peer ends or resets them; a lost
//!   machine or a partition only makes them wait.
//! * *Files* survive a crash as far as each was synced, with any part of what follows ([`fs`]).
//! * *Stopping*: a process that listens ([`signal`]) finishes by itself, any other one ends at once. One that returns from
//!   `server` or `client` drops its other tasks, and is started again.
//!
//! [`fs`], [`net`], [`time`] and [`task`] each list their limits: mistakes that pass here, and can fail with tokio on Linux.

mod callers;
mod class;
pub mod collections;
mod context;
mod delays;
mod embedding;
mod errno;
mod executor;
pub mod fs;
mod inspect;
mod members;
mod message;
pub mod net;
pub mod operations;
mod process;
pub mod random;
mod reports;
mod select;
mod service;
pub mod signal;
mod slots;
mod splitmix;
pub mod task;
pub mod time;
mod timers;
pub mod value;
mod vectored;
mod waiter;

pub use self::class::{Class, Hosts};
pub use self::executor::TaskOrder;
pub use self::inspect::{Memory, expose};
pub use self::members::Members;
pub use self::process::AsyncProcess;
pub use self::service::{Async, KeyValue, Node, Operation, Operations, Service};
pub use self::service::{hosts, server_operations};
pub use self::task::spawn;

/// For the services of tests.
#[doc(hidden)]
pub use self::{
    embedding::first_letter, fs::disk::ROOT, reports::Backlog, reports::Event, reports::Reports,
};
/// For another host than the world.
#[doc(hidden)]
pub use self::{message::Message, process::Wakeup};
#[doc(hidden)]
pub use tokio as __tokio;
