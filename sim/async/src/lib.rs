//! Async code in the simulated world of [`netsplit`], with the faults, checkers, sweeps and traces that state machines have.
//!
//! A service that was written for tokio changes only its `use` lines: this crate has the modules `net`, `fs`, `time`, `task` and
//! `signal` with tokio's names. One seed decides the order of tasks, messages and timers, and every fault. So a failure can be
//! repeated, shrunk and kept as a test.
//!
//! # From a service to the first verdict
//!
//! The example is a key-value store with a log on disk and a TCP port. `sim/async/examples/store/` has it with its scenarios.
//!
//! **1. Let the service name its runtime in one place.** In its files, `tokio::net`, `tokio::fs`, `tokio::time`, `tokio::select!` and
//! `tokio::spawn` become `crate::rt::net` and so on. `tokio::io`, `tokio::sync` and other crates without a runtime of their own stay.
//! In production, `rt` is tokio:
//!
//! ```ignore
//! mod rt {
//!     pub(crate) use tokio::{fs, net, select, spawn};
//! }
//! ```
//!
//! This is the whole service:
//!
//! ```
//! # mod rt { pub(crate) use netsplit_async::{fs, net, select, spawn}; }
//! # mod service {
#![doc = include_str!("../examples/store/service.rs")]
//! # }
//! # fn main() {}
//! ```
//!
//! **2. Make a program for the simulation**, beside the one for production. Both declare `mod service;` and their own `mod rt`, so
//! Cargo compiles the same files once for each runtime. The service must be a module of each program: in a library, `crate::rt`
//! would be the library's. There are two layouts:
//!
//! * One package with two `[[bin]]` targets, `path = "src/production.rs"` and `path = "src/simulated.rs"`, beside `src/service/`.
//! * A package `sim/` for the simulation, which keeps netsplit out of production's dependencies. Its `src/main.rs` has
//!   `#[path = "../../src/service/mod.rs"] mod service;`, and its manifest repeats the service's dependencies.
//!
//! The simulation needs these dependencies:
//!
//! ```toml
//! [dependencies]
//! netsplit = { path = "../netsplit", default-features = false }
//! netsplit-async = { path = "../netsplit/sim/async" }
//! netsplit-sim = { path = "../netsplit/sim", default-features = false }
//! tokio = { version = "1", features = ["io-util", "sync"] }
//!
//! [profile.dev]
//! opt-level = 1                  # without optimisation runs take five to ten times as long
//! debug = "line-tables-only"
//! lto = "off"                    # builds faster, and runs take a tenth longer
//! [profile.dev.package."*"]
//! debug = false                  # of a backtrace your own lines are enough
//! incremental = false
//! opt-level = 0                  # shortens the first build; delete it once your tests take long
//! ```
//!
//! ```ignore
//! mod adapter;
//! mod service;
//!
//! mod rt {
//!     pub(crate) use netsplit_async::{fs, net, select, spawn};
//! }
//!
//! fn main() -> std::process::ExitCode {
//!     let scenario = include_str!("scenarios/crashes.toml");
//!     let scenarios = [netsplit_sim::Source::new("src/scenarios/crashes.toml", scenario)];
//!     netsplit_sim::main(&[&netsplit_async::Async::new(adapter::Store)], &scenarios)
//! }
//! ```
//!
//! **3. Write the adapter**: which future a server runs, and how a client turns operations into requests. [`KeyValue`] is for
//! key-value stores, [`Service`] for all others: it has operations, responses, guarantees and options of its own. An operation
//! that cannot have reached a server, as after a refused connection, has failed; after a timeout its outcome is unknown.
//! A store without revisions returns `Revision(0)` in every response. One whose reads can be stale is a `Service` with a
//! [`FINAL_READS_DELAY`](Service::FINAL_READS_DELAY).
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
//! **4. Write a scenario** in `src/scenarios/`, and run it. `scenarios/README.md` is the reference of the format.
//!
//! ```toml
#![doc = include_str!("../examples/store/scenarios/crashes.toml")]
//! ```
//!
//! ```text
//! $ cargo run
//!  scenario  result   seeds       ok    ok/s  unknown  p50 ms   p99 ms  recovery ms     outage  msg/op  first failing
//!  crashes   pass        16    11656      70      170    25.9     36.2        139.8   1.3s 21%     6.1              -
//! ```
//!
//! **5. Look into the servers**, if responses to clients show too little. A server shows its state with [`expose`], and the service
//! reads it in [`Service::after_step`] for invariants, in [`Service::settled`] for convergence after recovery, and in
//! [`Service::role`], so that faults can target a leader.
//!
//! # From a bug to a regression test
//!
//! Every service has the injected bug `skip_sync`: `sync_data` returns before anything is on disk. It shows whether the scenarios
//! would notice a missing sync. A sweep generates scenarios, and names the seeds that fail; one of them is shrunk to a minimal
//! scenario, and replayed:
//!
//! ```text
//! cargo run -- sweep store --bug skip_sync
//! cargo run -- sweep store --bug skip_sync --print-scenario SEED > found.toml
//! cargo run -- shrink found.toml --out src/scenarios/skip_sync.toml
//! cargo run -- replay src/scenarios/skip_sync.toml --trace
//! ```
//!
//! In the trace, `c1/1` is the first connection that `c1` has opened, and `fires Written` means that the disk has accepted writes, which
//! are not yet durable. A crash also loses the writes `to the page cache`, which its count of `writes not flushed` can omit.
//! `records in place of all` is bookkeeping of the simulated file system.
//!
//! A test of one line keeps a scenario: `netsplit_sim::assert_scenario(&[&Async::new(Store)], &source)`.
//!
//! # An injected bug of your own
//!
//! `bug` and `--bug` know only `skip_sync`. Make your own bug an option: implement [`Service`], since [`KeyValue`] has no options.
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
//!     async fn server(node: Node<Options>) { /* as before */ }
//!     async fn client(node: Node<Options>, operations: Operations<Store>) { /* as before */ }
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
//! # A replicated service with `hyper`
//!
//! `sim/guests/kv_http/` is a primary with backups that speak HTTP through `hyper`, as published. `src/service/` is the whole service.
//! `src/production.rs` and `src/simulated.rs` are its two programs: each has a `main` and an `rt`, and the second also the adapter.
//! `hyper` needs no runtime of its own: a connection is a future over a `TcpStream` in `TokioIo`, which the service spawns.
//!
//! With `skip_sync` its servers answer before a write is on disk. In the checkout:
//!
//! ```text
//! cargo run -p netsplit-kv-http -- sweep kv_http --bug skip_sync --seeds 0..20
//! cargo run -p netsplit-kv-http -- sweep kv_http --bug skip_sync --print-scenario SEED > found.toml
//! cargo run -p netsplit-kv-http -- shrink found.toml --out small.toml
//! cargo run -p netsplit-kv-http -- replay small.toml --html run.html
//! ```
//!
//! In a seed that the sweep names, a crash loses an acknowledged write, and mostly a read shows it.
//! `run.html` is the timeline: the requests and responses of HTTP, the writes that no flush follows, the crash, and the read.
//!
//! # What makes a run repeatable
//!
//! The same scenario and seed give the same run, if the code takes time and randomness from this crate only. `run
//! --check-determinism` repeats each run in a fresh process, and names the first event that differs. The digest that it compares
//! contains every byte that a process sends or writes.
//!
//! | source of nondeterminism | in its place |
//! |---|---|
//! | `tokio::select!` without `biased;` | [`select!`], with the same syntax |
//! | `futures::select!` | `futures::select_biased!`, or [`select!`] |
//! | `std::collections::HashMap` and `HashSet`, where their order matters | [`collections`], or a `BTreeMap` |
//! | `tokio::sync::watch` with several receivers | a task for each receiver, since the seed orders tasks; in one `FuturesUnordered` they wake in random order |
//! | `std::time::Instant::now` | [`time::Instant::now`] |
//! | `std::time::SystemTime::now` | [`time::system_time`] |
//! | `rand::rng()`, `getrandom` | a generator with [`random::seed`], or [`random::fill`] |
//! | `date` header of hyper | `auto_date_header(false)` |
//! | threads, `std::fs`, `std::net` | [`task::spawn_blocking`], [`fs`], [`net`] |
//! | `static` and thread-local state | state of the service: all nodes share a thread, and a restart does not clear it |
//!
//! A dependency that calls `tokio::spawn` or `tokio::time::sleep` itself panics, since there is no runtime of tokio. So does
//! `send_timeout` of its channels: put `send` into [`time::timeout`]. `blocking_recv` and the like hang ([`task`](task#limits)).
//!
//! All nodes share one program: see "Logs, exits and aborts" in the guide of `netsplit_sim`.
//!
//! # What is simulated
//!
//! * *Tasks* run on one thread, until none is ready; that takes no time. The seed picks the next one ([`TaskOrder`]). A panic of any
//!   task is reported as a violation.
//! * *Time* jumps from event to event.
//! * *Streams* deliver all bytes in order, in pieces of any size, with back pressure. A crash of the peer resets them; a lost
//!   machine or a partition only makes them wait.
//! * *Files* survive a crash as far as each was synced, with any part of what follows ([`fs`]).
//! * *Stopping*: a process that listens ([`signal`]) finishes by itself, any other one ends at once. One that returns from
//!   `server` or `client` drops its other tasks, and is started again.
//!
//! [`fs`], [`net`], [`time`] and [`task`] each list their limits: mistakes that pass here, and can fail with tokio on Linux.

pub mod collections;
mod context;
mod executor;
pub mod fs;
mod inspect;
mod message;
pub mod net;
pub mod operations;
mod process;
pub mod random;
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

pub use self::executor::TaskOrder;
pub use self::inspect::{Memory, ServiceInvariants, expose};
pub use self::message::Message;
pub use self::process::{AsyncProcess, Wakeup};
pub use self::service::{Async, KeyValue, Node, Operation, Operations, Service};
pub use self::task::spawn;

#[doc(hidden)]
pub use tokio as __tokio;
