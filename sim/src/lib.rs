//! A deterministic simulation testbed for replication protocols.
//!
//! Protocols are pure state machines ([`netsplit`]). This crate runs them in a simulated world, driven by one seed: network,
//! clocks, disks and faults; and checks whether their guarantees hold.
//!
//! This page is the guide to a protocol of your own. The manual, `docs/README.md` in the repository, has a tutorial on scenarios, the
//! reference, and the guides for other code:
//!
//! | your code | runs with | guide in `docs/how-to/` |
//! |---|---|---|
//! | any async service or binary, in a test as code | [`netsplit-test`](https://docs.rs/netsplit-test) | `../tutorial/first-test.md` |
//! | a service written for tokio | [`netsplit-async`](https://docs.rs/netsplit-async) | `tokio-service.md` |
//! | a service written for madsim | [`netsplit-madsim`](https://docs.rs/netsplit-madsim) | `madsim-service.md` |
//! | a crate without IO of its own, such as `raft` | an adapter: see [`sans_io`] | `crate-without-io.md` |
//!
//! # A first protocol
//!
//! A key-value store implements [`KvProtocol`]: the type of its messages, and a function that handles one
//! event. [`KvMode`] adds clients, a workload, and checkers of linearizability and durability. This is a whole
//! program, and `cargo run -- sweep abd` tests it under generated crashes, partitions and disk faults:
//!
#![cfg_attr(
    has_example,
    doc = concat!("```no_run\n", include_str!("../examples/abd/src/main.rs"), "```")
)]
#![cfg_attr(
    not(has_example),
    doc = "See `sim/examples/abd/src/main.rs` in the repository."
)]
//!
//! `docs/tutorial/first-protocol.md` explains it, and finds a mistake in it. The next section has the manifest of such a crate, which
//! needs no `serde`.
//!
//! # Your own protocol
//!
//! Other operations than those of a key-value store, options, roles, streams or a client of your own need a
//! [`Mode`]. A crate beside a checkout needs these dependencies, and no configuration of madsim:
//!
//! ```toml
//! [dependencies]
//! netsplit = { path = "../netsplit", default-features = false }
//! netsplit-sim = { path = "../netsplit/sim", default-features = false }
//! serde = { version = "1", features = ["derive"] }
//!
//! [profile.dev]
//! opt-level = 1                  # without optimisation runs take five to ten times as long
//! debug = "line-tables-only"
//! lto = "off"                    # builds faster, and runs take a tenth longer
//! [profile.dev.package."*"]
//! debug = false                  # of a backtrace your own lines are enough
//! incremental = false
//! opt-level = 0                  # halves the first build
//! ```
//!
//! This crate re-exports the interface of `netsplit`, so one dependency is enough if your protocol may depend on its testbed.
//! Without the default features the shipped protocols are not built. Once your tests take long, delete `opt-level = 0`: runs are
//! then four times as fast. Sweeps are best run with `--release`.
//!
//! You write
//!
//! 1. the **algorithm**: a [`Process`] for servers, which handles one input at a time and returns effects.
//!    A `send` behind a `flush` leaves only when the flush is done.
//!    Clients are processes too, since they are part of the protocol: a [`RetryingClient`] asks one
//!    server after another until one responds. It does not choose the server by the request. If reads belong elsewhere than
//!    writes, servers forward them, or the protocol has a client of its own;
//! 2. the **types** of messages, records, requests and options ([`Protocol`]). With
//!    [`Mode::OPTION_DOCS`], the doc comments of options appear in `netsplit list` and the schema;
//!    `MESSAGE_DOCS`, `EVENT_DOCS` and `Invariants::DOCS` do the same for messages, events and invariants;
//! 3. the **system under test** ([`Mode`]): number of servers, operations, guarantees, recovery. A guarantee can
//!    be a data type of your own, such as a queue or a lock ([`SequentialModel`]), with
//!    operations of its own ([`Operation::new`]);
//! 4. **invariants** of the servers' state ([`Invariants`]; `()` for none), and an **injected bug** or two, to test that
//!    they are found ([`InjectedBug`]);
//! 5. **scenarios** in TOML. Add each file to `scenarios()` in `main.rs`: the program and its tests run it.
//!
//! Your program then has the whole command line ([`main()`]): sweeps, replays with a trace, shrinking, the schema for editors.
//! A scenario is a test of one line ([`assert_scenario()`]). Name the [`Source`] by its path from the root of your crate, since a
//! failure prints a replay command with that name:
//!
//! ```no_run
#![cfg_attr(feature = "modes", doc = "# use netsplit::raft::Raft as Register;")]
//! #[test]
//! fn register_survives_crashes() {
//!     let scenario = include_str!("../examples/register/scenarios/crashes.toml");
//!     netsplit_sim::assert_scenario(&[&Register], &netsplit_sim::Source::new("scenarios/crashes.toml", scenario));
//! }
//! ```
//!
//! `sim/examples/register/` in the repository is a complete protocol, as a crate with tests and scenarios: a primary copies each
//! write to its backups, and responds when it is on every disk.
//!
#![cfg_attr(
    has_example,
    doc = concat!(
        "```no_run\nmod register {\n",
        include_str!("../examples/register/src/register.rs"),
        "}\n\nmod mode {\n",
        include_str!("../examples/register/src/mode.rs"),
        r#"}

fn main() -> std::process::ExitCode {
    let scenario = "
        mode = 'register'
        nodes = 3
        seeds = '0..16'
        duration = '10s'
        workload = { clients = 4, rate = '100/s', mix = { get = 2, put = 3, cas = 1 } }
        fault = [{ at = '1s..2s', every = '2s..3s', for = '500ms', crash = 'any' }]
    ";
    let scenarios = [netsplit_sim::Source::new("scenarios/crashes.toml", scenario)];
    netsplit_sim::main(&[&mode::Register], &scenarios)
}
```"#
    )
)]
//!
//! # Eventual consistency
//!
//! For a CRDT or a store that gossips, compare the replicas in [`Mode::settled`], or in [`Mode::convergence`] to name those that
//! differ. That finds no lost write: replicas that drop every write agree too. A key-value store adds [`Guarantee::Durable`], with a
//! [`Mode::final_reads_delay`] of zero.
//!
//! # Sets, counters, transactions, and checkers of your own
//!
//! [`workloads`] has ready requests, operations and guarantees for an eventually consistent [set](workloads::set) or
//! [counter](workloads::counter), and for [transactions](workloads::transactions) under an isolation level. List the guarantee in
//! [`Mode::custom_guarantees`]. A function of your own over the history of the clients plugs in
//! there too ([`CustomGuarantee`]), and so does each of the [`checkers`].
//! `docs/how-to/sets-counters-transactions.md` has examples.
//!
//! # Replicated rate and lag
//!
//! An acknowledgement does not tell when the other servers have a write. Set [`Mode::REPLICATION`] to a
//! function that returns a test of the servers for each acknowledged write, as `track_write` above does. Runs can then measure the replicated
//! rate, lag and backlog ([`performance`]), and a scenario can bound them:
//!
//! ```toml
//! [expect]
//! replicated_rate = "50/s"
//! lag = { p99 = "20ms" }
//! ```
//!
//! [`netsplit::replication`] defines what counts. Runs that measure nothing do not call the function.
//!
//! # Several classes of servers, and streams
//!
//! [`Mode::SERVERS`] names the classes, such as gateways and shards. `Mode::Server` is then an enum, and
//! [`GeneratorConfig::nodes`] lists the cluster sizes of sweeps.
//!
//! Messages are datagrams. For ordered connections with flow control, as by TCP, set [`Mode::STREAMS`], and use
//! [`Outbox::open`] and [`Outbox::push`]. If clients open none, turn
//! [`Mode::CLIENT_STREAMS`] off, or some generated faults hit nothing.
//!
//! # Determinism
//!
//! A seed repeats its run only if each process depends on its inputs alone. Use `BTreeMap` and `BTreeSet`: the order of a
//! `HashMap` or `HashSet` differs from run to run. Take the time from [`Now`], and seed random numbers with
//! [`Outbox::boot_seed`]. [`assert_scenario()`] does not check this; the following command does, and
//! shows the first event that differs:
//!
//! ```text
//! cargo run -- run scenarios --check-determinism
//! ```
//!
//! It compares the time, kind and size of messages, the history and the final states. Contents of messages and records that affect none
//! of these can differ unnoticed.
//!
//! On Linux for x86-64 it also names the system calls by which your code or a dependency leaves the simulation, with node and time: real
//! clocks, sleeps, files, sockets, threads and randomness. That needs no feature. `docs/reference/commands.md` lists what fails.
//!
//! # Logs, exits and aborts
//!
//! All nodes share one program, also those of a service:
//!
//! | in your code | what happens |
//! |---|---|
//! | `println!` | On Unix the command line sends it to standard error. Elsewhere it mixes with results, and fails `--check-determinism`. |
//! | events of `tracing` | `NETSPLIT_LOG=my_crate=info,world=trace cargo run -- replay FILE` shows them in the trace. Those of a service for madsim have no time and node. |
//! | a global subscriber or panic hook | It applies to the simulation too, so set it only in the program for production. |
//! | `std::process::exit` | The simulation ends. On Linux with glibc that is a failure which names the run. Elsewhere, or from a thread of your own, **`exit(0)` looks like a pass**. Return from the service's `main`, or call [`Outbox::stop`]. |
//! | `panic = "abort"` in the profile | The first panic ends the program, so it cannot be shrunk. |
//! | more than 8 MiB of stack | The program aborts. Raise `RUST_MIN_STACK`. |
//!
//! # Violations that every protocol can have
//!
//! | name | usual cause |
//! |---|---|
//! | `no_panic` | a panic in a process or an invariant; a message to a node that does not exist; a second `respond` to one operation |
//! | `no_livelock` | a timer that is armed again with a delay of zero |
//! | `no_message_storm` | such a timer that also sends; messages that each cause several more |
//! | `recovers` | a lost message that is never sent again; retries that fill a slow link; a [`calm_budget`](netsplit::Mode::calm_budget) that is too short |
//!
//! # Discovery by DNS
//!
//! Return true from [`uses_dns`](netsplit::Mode::uses_dns), and call [`Outbox::resolve`]. The answer,
//! `Input::Resolved`, lists the servers of all classes; [`NodeId::letter`] tells them apart.
//!
//! # Limited bandwidth
//!
//! Sweeps use slow links and disks only if the mode declares [`BANDWIDTH_LIMITS`](netsplit::Mode::BANDWIDTH_LIMITS). Every ninth
//! scenario then has them, and `sweep MODE --shard 9/9` runs only these. The fault `slow_link` is different: it multiplies latency.
//!
//! ```
//! use netsplit::generator::BandwidthLimit;
//!
//! const BANDWIDTH_LIMITS: &[BandwidthLimit] = &[BandwidthLimit {
//!     network: "10Mbit/s",
//!     short_queue: Some("64KiB"),
//!     window: None,
//!     disk: "2MiB/s",
//!     value: "1KiB",
//!     options: &[],
//! }];
//! ```
//!
//! The [`Size`] of messages and records must count the bytes of their values, which the default does not.
//!
//! # From a bug to a regression test
//!
//! The register has one injected bug, `backup_skips_flush`: a backup acknowledges entries that it did not flush. In
//! `sim/examples/register`, a sweep runs generated scenarios, and names the seeds that fail:
//!
//! ```text
//! cargo run --release -- sweep register --bug backup_skips_flush
//! ```
//!
//! The scenario of such a seed is shrunk to a minimal one, with a description at the top. Its seed may differ:
//!
//! ```text
//! cargo run --release -- sweep register --bug backup_skips_flush --print-scenario SEED > found.toml
//! cargo run --release -- shrink found.toml --out scenarios/unflushed.toml
//! ```
//!
//! A page for the browser shows it beside the nearest passing run:
//!
//! ```text
//! cargo run --release -- replay scenarios/unflushed.toml --html run.html --compare
//! ```
//!
//! After the fix of a real bug, the scenario passes, and [`assert_scenario()`] in a test keeps it so. A scenario with an injected
//! bug expects the violation, and tests the checker: `violated`, under `[expect]`, names every guarantee and invariant that is
//! violated on its seeds, and no other.
//!
//! For a real bug, `shrink` lists rare events of the failing run under `sometimes`, so that the test still has to reach them. Delete
//! an event there if your fix prevents it.
//!
//! `scenarios/README.md` is the reference of scenario files, and `netsplit schema` prints their schema for editors. Unit tests of
//! single steps use [`netsplit::test_node`]. The model checker [`small_world`] visits every state of a system that is small enough.

#[cfg(doc)]
pub mod sans_io;
#[cfg(feature = "modes")]
pub mod shipped;

pub use netsplit_cli::main;
pub use netsplit_interface::*;
pub use netsplit_report::testing::{assert_scenario, assert_scenario_strict};
pub use netsplit_testbed::scenario::ScenarioError;
pub use netsplit_testbed::{AnyMode, Source};

/// Sweeps as tests.
pub mod testing {
    pub use netsplit_report::testing::Sweep;
}

/// The modes that a command line knows.
pub mod modes {
    #[cfg(feature = "modes")]
    pub use crate::shipped::SHIPPED;
    #[cfg(feature = "program")]
    pub use netsplit_program::MODE as PROGRAM;
    #[cfg(all(feature = "program", not(feature = "modes")))]
    pub use netsplit_program::SYSTEM;
    pub use netsplit_testbed::modes::read;

    /// The mode `system`, whose files can extend the shipped ones.
    #[cfg(all(feature = "program", feature = "modes"))]
    pub static SYSTEM: &dyn crate::AnyMode =
        &netsplit_program::system_with_files(crate::shipped::systems);

    /// The modes of the program `netsplit`: those that ship, and with the feature `program` also `program` and `system`.
    #[cfg(feature = "modes")]
    pub fn all() -> Vec<&'static dyn crate::AnyMode> {
        let modes = SHIPPED.into_iter();
        #[cfg(feature = "program")]
        let modes = modes.chain([PROGRAM, SYSTEM]);
        modes.collect()
    }
}

/// One run of a scenario. It can be stopped and forked, and continued as it was or with other random values.
///
/// ```
/// # #[cfg(feature = "modes")] {
/// use netsplit_sim::run::{Progress, RunOptions, Stop, Verdict};
/// use netsplit_sim::{Source, modes};
///
/// let text = "mode = 'raft'\nnodes = 3\nseeds = '0..1'\nduration = '2s'\nworkload = { clients = 2, rate = '10/s', mix = { put = 1, get = 1 } }";
/// let scenario = modes::read(&modes::SHIPPED, &Source::new("raft.toml", text)).expect("it is valid");
/// let mut simulation = scenario.start(7, RunOptions::default());
/// assert!(matches!(simulation.advance(Stop::Step(100)), Progress::Stopped { step: 100, .. }));
/// let mut fork = simulation.fork();
/// fork.vary(1);
/// assert_eq!(fork.finish().verdict(), Verdict::Holds);
/// assert_eq!(simulation.finish().verdict(), Verdict::Holds);
/// # }
/// ```
pub mod run {
    pub use netsplit_testbed::journal::{Observation, Observed, Observer, observe};
    pub use netsplit_testbed::run::{
        Measures, Progress, Run, RunOptions, Runnable, Simulation, Stop, Summary, Verdict,
    };
    pub use netsplit_testbed::world::runtime::Backend;
}

/// Rates, latency, lag and load of one run, with [`Measures::Performance`](run::Measures::Performance).
pub mod performance {
    pub use netsplit_testbed::performance::{
        AckedWrite, Performance, ResourceLoad, TimedOperation, per_mille, percentile,
    };
}

/// The model checker: it visits every state of a [`SmallWorld`].
pub mod small_world {
    pub use netsplit_interface::small_world::{Bounds, Next, Often, Question, Record, SmallWorld};
    pub use netsplit_model_check::{
        Action, SearchLimits, SearchResult, Trace, explore, explore_with_bug,
    };
}

/// Ready requests, operations and guarantees for a mode or a service.
///
/// [`from_checker`](workloads::from_checker) makes a guarantee of any of the [`checkers`]. `docs/how-to/sets-counters-transactions.md` has examples.
pub mod workloads {
    pub use netsplit_workloads::typed::{
        RunNames, Translation, counter, from_checker, from_final_checker, set, transactions,
    };
}

/// Checkers that take a list of operations, as those of Jepsen, Elle and Maelstrom do.
pub mod checkers {
    pub use netsplit_checkers::{
        Anomaly, Edge, Figure, Findings, Names, Numbers, Operation, Outcome, bank, counter, echo,
        eventual_counter, kafka, long_fork, multi_register, mutex, set_full, total_queue,
        transactions, unique_ids,
    };
}
