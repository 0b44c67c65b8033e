//! Services written for [madsim], under the scenario files of [`netsplit`]: its faults, recorded clients, checkers, sweeps and replays.
//!
//! A service whose dependencies are madsim's drop-in crates (`madsim-tokio` as `tokio`, `madsim-tonic` as `tonic` and others) runs
//! unchanged. Each server and each client is a madsim node with a `main` of its own. A scenario crashes, pauses and partitions these
//! nodes, and the checkers decide from the responses to the clients whether the service keeps its guarantees.
//!
//! [madsim]: https://docs.rs/madsim
//!
//! # From a service to the first verdict
//!
//! The example is a key-value store with a TCP port and two files. `sim/madsim/examples/store/` has it with its scenario. A replicated
//! service with gRPC is in `sim/guests/madsim_kv/`.
//!
//! This is the whole service:
//!
//! ```ignore
#![doc = include_str!("../examples/store/service.rs")]
//! ```
//!
//! **1. Make a program for the simulation**, beside the one for production. It needs these dependencies:
//!
//! ```toml
//! [dependencies]
//! madsim = "0.2"
//! netsplit = { path = "../netsplit", default-features = false }
//! netsplit-madsim = { path = "../netsplit/sim/madsim" }
//! netsplit-sim = { path = "../netsplit/sim", default-features = false }
//! tokio = { package = "madsim-tokio", version = "0.2", features = ["io-util", "macros", "net", "rt", "signal", "sync", "time"] }
//!
//! [profile.dev]
//! opt-level = 1                  # without optimisation runs take five to ten times as long
//! debug = "line-tables-only"
//! lto = "off"                    # builds faster, and runs take a tenth longer
//! [profile.dev.package."*"]
//! debug = false                  # of a backtrace your own lines are enough
//! incremental = false
//! ```
//!
//! madsim simulates only if it is built with its flag. In `.cargo/config.toml`:
//!
//! ```toml
//! [build]
//! rustflags = ["--cfg", "madsim"]
//! ```
//!
//! ```ignore
#![doc = include_str!("../examples/store/main.rs")]
//! ```
//!
//! **2. Write the adapter**: which `main` a server has, and how a client turns operations into requests. [`KeyValue`] is for key-value
//! stores, [`Service`] for all others: it has operations, responses, guarantees and options of its own. The name of a node is its
//! address. A store whose reads can be stale is a `Service` with a [`FINAL_READS_DELAY`](Service::FINAL_READS_DELAY).
//!
//! ```ignore
#![doc = include_str!("../examples/store/adapter.rs")]
//! ```
//!
//! **3. Write a scenario**, as `src/scenarios/crashes.toml`, and run it. `scenarios/README.md` is the reference of the format.
//!
//! ```toml
#![doc = include_str!("../examples/store/scenarios/crashes.toml")]
//! ```
//!
//! ```text
//! $ cargo run
//!  scenario  result   seeds       ok    ok/s  unknown  p50 ms   p99 ms  recovery ms     outage  msg/op  first failing
//!  crashes   pass        16    13224      80       37    14.0     22.0         72.2  723ms 20%     3.2              -
//! ```
//!
//! All commands but `bench` work: `sweep store` generates scenarios and names those that fail, `shrink` makes a failing one minimal, and
//! `replay --trace` or `--html` shows a run. They always run the service on madsim, so `--host madsim` may be left out. A test of one
//! line keeps a scenario: `netsplit_sim::assert_scenario(&[&Madsim::new(Store)], &source)`.
//!
//! # What works
//!
//! | in a scenario | on madsim |
//! |---|---|
//! | `crash`, `power_loss`, `rolling` | The node is killed, which runs the destructors of its tasks, and its `main` starts again a millisecond after the fault. Writes to it fail at once, also across a partition. A reader gets all that it had sent, and then the end of the stream. No connection stays half-open, so a read that lacks a timeout is not found. |
//! | `stop`, `rolling` with `stop` | The signal of Ctrl+C. A node that does not wait for `tokio::signal::ctrl_c` is killed. |
//! | `wipe` | As `crash`, and the node has no files afterwards, and another IP address under its name. A service that survives it says so in [`Service::lost_disks`] or [`KeyValue::fault_model`]. |
//! | `pause` | No task of the node runs. |
//! | `partition`, `partition_one_way`, `drop`, `clog`, `swizzle` | The links are cut: datagrams are lost, streams wait, and a new connection is refused if the link to its listener is cut. After the end a stream continues within ten seconds. The end of a stream that is dropped passes the cut at once. |
//! | `slow_link`, `flaky_link` with `loss` | For all links at once. Data that is sent during `slow_link` keeps its delay, and holds up its stream. |
//! | `latency` and `loss` of `[network]` | A range, for all links. No message takes less than a millisecond. Each datagram has its own latency, so they overtake each other. `loss` applies within a node too. It also refuses that share of new connections, and connecting ignores the latency. |
//! | workload, load phases, steps, zones, expectations, `heal = "core"` | As in any mode. |
//!
//! # What does not
//!
//! A scenario with one of these is refused with its line, and generated scenarios have none.
//!
//! | not simulated | reason |
//! |---|---|
//! | disk faults, `corrupt_disk`, `crash_at`, `[disk]` | Files are in memory. A crash keeps every write, synced or not, so a missing sync is not found. Nor is a rewrite in place: file operations never yield, so no crash falls between two of them. |
//! | `[clock]`, `step_clock`, `freeze_clock` | All nodes share one clock. |
//! | latencies of single links, or with another distribution than a range | madsim has one range for the whole network. |
//! | `duplicate`, `reorder`, `corrupt`; faults of single streams or kinds of messages | madsim only loses and delays packets. |
//! | `machine`, `[cpu]`, `slow_cpu`, bandwidth | The cost is fixed: each send or receive of an `Endpoint`, and each flushed chunk that a stream reads, blocks its task for a millisecond. So one task handles at most 1,000 messages a second. |
//! | roles as targets, events, invariants | The simulation sees what clients see, and nothing inside a server. |
//!
//! The command `bench` is refused too, with exit code 3. A fault of links that affects no message gets no warning. A service has no
//! injected bugs: plant one behind an option, and set it with `sweep --option`. Only a [`Service`] has options, which derive the traits
//! of `serde`. The source of its implementation for [`KeyValue`] shows the rest.
//!
//! Async code on [`netsplit_async`] has all of these, for a change of its `use` lines.
//!
//! # What makes a run repeatable
//!
//! The same scenario and seed give the same run, and `run --check-determinism` repeats each run in a fresh process to test that. The
//! digest that it compares depends on every random number that madsim has drawn, and so on the order of all tasks and messages. These
//! parts of a service are outside of madsim's control:
//!
//! | in the service | what happens | in its place |
//! |---|---|---|
//! | `tokio::select!` without `biased;` | tokio's own random numbers, which differ between runs | `biased;` |
//! | `tokio::sync::watch` with several receivers | wakes them in an order from the same numbers | one receiver each |
//! | `tokio::signal::ctrl_c` in several tasks of a node | the same, since madsim builds it on `watch` | one task that waits, and tells the others |
//! | `rand::thread_rng`, `getrandom` | may ask the operating system | `madsim::rand` |
//! | `tokio::fs` | panics: it is not simulated | `madsim::fs`, which cannot rename or remove a file, nor open an existing one for writing |
//! | `std::fs` | uses the real disk, which all nodes and runs share | `madsim::fs` |
//! | `std::thread::spawn` | panics | `tokio::spawn` |
//! | `std::process::exit` | ends the whole simulation; on Linux with glibc, as a failure | return from `main` |
//! | `static` state | all nodes and runs share it, and a restart does not clear it | state of the service |
//! | a loop that never waits: without `await`, or on `yield_now`, a closed channel or an ended stream | the run never ends, and the trace does not name the node | leave the loop at `None`, or at a read of 0 bytes |
//!
//! A `TcpStream` sends nothing before `flush`, and `shutdown` does nothing: only a drop ends it.
//! Ephemeral ports begin at 1, so give a service high ones.
//! A panic of any task ends the run as a violation of `no_panic`, which has the
//! place of the panic. madsim also prints a line `context: ...` for it.
//!
//! A crash and the end of a run drop the tasks of a node, in any order. If a destructor panics then, madsim aborts the program, which
//! prints the scenario, the seed and the panics. So do not unwrap a `send` or a `lock` in `Drop`. A destructor that spawns its own task
//! again keeps the run from ending.

#[cfg(not(madsim))]
compile_error!("madsim simulates nothing without its flag: set RUSTFLAGS=\"--cfg madsim\"");

mod mode;
mod process;
mod service;
mod unsupported;

pub use netsplit_async::{KeyValue, Node, value};

pub use self::mode::Madsim;
pub use self::process::{GuestProcess, Report};
pub use self::service::{GENERATOR, Guest, Operation, Operations, Service};
