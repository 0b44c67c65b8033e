//! Runtime below a simulation: none, or madsim. No other module of the testbed knows madsim.
//!
//! With `--cfg madsim`, a run executes on a fresh OS thread inside a madsim runtime whose clock follows the simulated
//! time ([`netsplit::Mode::READS_SYSTEM_CLOCK`]). Foreign code that reads the time, random numbers or a hash seed then gets a deterministic result. Without the
//! flag, the same event queue runs alone. Digests are equal, because all randomness, time and order come from the
//! simulation. madsim is a dependency under `cfg(madsim)` only, which this workspace sets, so an external crate has
//! nothing to set up. `replay` runs without a madsim runtime, so `--check-determinism` finds such reads in either build.
//!
//! Message delivery does not go through madsim's network by default. That network has one latency for all links, no
//! duplication, no settings for single links, and a minimum of 1 ms for each message, and a message costs many times as
//! much.
//!
//! With [`Backend::Madsim`], madsim executes the run: its nodes, clock and network replace the event queue and the
//! simulated network. Processes, disks, clients, faults and checkers stay. This shows whether a protocol only works
//! because of the way in which our queue and network order events. The differences:
//!
//! * Latencies are madsim's: one range for all links, at least 2 ms, and messages overtake each other. Scenarios with
//!   latencies for single links, or with other distributions, are refused.
//! * Events of the same time happen in random order and take time. So a scenario in which a process stops the time is
//!   left out.
//! * A partition loses messages that are sent after its beginning, and not those in flight.
//! * madsim has no faults of single messages. The simulation drops, holds, delays or duplicates them at the sender, as a
//!   packet filter does, and limits the bandwidth there too.
//! * madsim's network has datagrams only. All ready segments of a stream go as one datagram, which is sent again after a
//!   timeout.
//!
//! Code that was written for madsim needs this backend: a [`guest::GuestNode`] runs it. The crate `netsplit-madsim` makes a
//! mode of such a service.

#[cfg(madsim)]
pub mod guest;
#[cfg(madsim)]
mod madsim_backend;
#[cfg(madsim)]
mod task;

use std::thread;

use netsplit::Span;

use super::scheduler::ExternalSimulator;
use crate::journal::Listeners;
pub use crate::setup::Backend;
use crate::setup::Setup;
use crate::world::net::network::NetworkSetup;

/// Time that madsim adds to the latency of each message: a millisecond each for sending and receiving.
const MADSIM_DELAY: Span = Span::millis(2);

impl Backend {
    /// The backends that a command line offers, each with its name and a description.
    pub const CHOICES: [(Backend, &'static str, &'static str); 2] = [
        (
            Backend::Default,
            "world",
            "The simulation's own event queue and network, inside a madsim runtime where that is compiled in",
        ),
        (
            Backend::Madsim,
            "madsim",
            "madsim: a node for each server and client, with tasks on madsim's clock and network. A message takes 2 ms or more",
        ),
    ];

    /// Whether a run can be stopped and continued. madsim keeps the thread until its run is over.
    pub fn can_stop(self) -> bool {
        self != Backend::Madsim
    }

    /// The same backend on the thread of the caller, if it can run there.
    #[must_use]
    pub fn inline(self) -> Backend {
        if self.can_stop() {
            Backend::Inline
        } else {
            self
        }
    }

    /// Reason why a scenario cannot run if this backend is asked for; none if it can.
    pub(crate) fn refuses_scenario(self, setup: &Setup) -> Option<String> {
        let backend = setup.backend.unwrap_or(self);
        if self == Backend::Madsim && setup.program.is_some() {
            Some("a program runs under its supervisor, not on madsim".into())
        } else if backend == Backend::Madsim && setup.expect.violated.contains(&"no_livelock") {
            Some("a livelock cannot stop the time there".into())
        } else {
            backend.refuses(&setup.network)
        }
    }

    /// Command line flags that select this backend.
    pub fn flags(self) -> &'static [&'static str] {
        match self {
            Backend::Default | Backend::Plain | Backend::Inline => &[],
            Backend::Madsim => &["--host", "madsim"],
        }
    }

    /// Time that a message takes even if the scenario sets a lower latency.
    pub(crate) fn least_latency(self) -> Span {
        match self {
            Backend::Default | Backend::Plain | Backend::Inline => Span::ZERO,
            Backend::Madsim => MADSIM_DELAY,
        }
    }

    /// Reason why the backend cannot simulate such a network; none if it can.
    pub fn refuses(self, network: &NetworkSetup) -> Option<String> {
        match self {
            Backend::Default | Backend::Plain | Backend::Inline => None,
            #[cfg(madsim)]
            Backend::Madsim => madsim_backend::config(network).err(),
            #[cfg(not(madsim))]
            Backend::Madsim => {
                let _ = network;
                Some(
                    "this program was built without madsim: set `--cfg madsim` in `RUSTFLAGS`"
                        .into(),
                )
            }
        }
    }
}

/// Runtime of a running simulation.
pub struct Runtime {
    #[cfg(madsim)]
    clock: Option<madsim::time::TimeHandle>,
    /// The madsim runtime, if it executes the run, and the network that it has for guests.
    #[cfg(madsim)]
    host: Option<(std::rc::Rc<madsim::runtime::Runtime>, madsim::net::Config)>,
}

impl Runtime {
    /// Creates a runtime without madsim.
    pub fn plain() -> Runtime {
        Runtime {
            #[cfg(madsim)]
            clock: None,
            #[cfg(madsim)]
            host: None,
        }
    }

    /// Advances the clock of the madsim runtime.
    #[cfg_attr(
        not(madsim),
        expect(
            clippy::unused_self,
            reason = "a runtime without madsim has no clock to move"
        )
    )]
    pub fn advance(&self, by: Span) {
        #[cfg(madsim)]
        if let Some(clock) = &self.clock {
            clock.advance(std::time::Duration::from_nanos(by.as_nanos()));
        }
        #[cfg(not(madsim))]
        let _ = by;
    }

    /// Creates `count` madsim nodes that are switched off, if madsim executes the run.
    #[cfg_attr(
        not(madsim),
        expect(clippy::unused_self, reason = "a runtime without madsim has no nodes")
    )]
    pub(super) fn nodes(&self, count: usize) -> Option<Box<dyn ExternalSimulator>> {
        #[cfg(madsim)]
        if let Some((runtime, guest_network)) = self.host.clone() {
            crate::panics::RUNNING_GUEST.get_or_init(|| guest::running);
            let nodes = madsim_backend::MadsimNodes::new(runtime, guest_network, count);
            return Some(Box::new(nodes));
        }
        let _ = count;
        None
    }
}

/// Runs `work` with the chosen backend, on a fresh OS thread unless that is [`Backend::Inline`]. The [`Listeners`] of this thread are active there too.
///
/// The thread is fresh because a madsim runtime seeds thread-local state: hash seeds and task ids.
///
/// # Panics
/// If `work` panics, if the backend cannot simulate such a network, or if the system cannot start a thread.
pub fn start<R: Send>(
    seed: u64,
    backend: Backend,
    network: &NetworkSetup,
    work: impl FnOnce(Runtime) -> R + Send,
) -> R {
    let (mut work, mut result) = (Some(work), None);
    on_backend(seed, backend, network, &mut |runtime| {
        result = work.take().map(|work| work(runtime));
    });
    result.expect("a thread that has ended has done its work")
}

/// Runs `work` on a fresh thread, with the [`Listeners`] of this one.
///
/// `netsplit run` gives each run a thread of its own. A repetition needs one too, or it has another stack, and finds what an earlier
/// run has left in the thread-locals of the code under test.
pub fn on_fresh_thread<R: Send>(work: impl Fn() -> R + Sync) -> R {
    let mut result = None;
    spawn_and_join(&mut || result = Some(work()));
    result.expect("a thread that has ended has done its work")
}

/// Part of [`on_fresh_thread`] that is compiled once.
fn spawn_and_join(work: &mut (dyn FnMut() + Send)) {
    let listeners = Listeners::of_this_thread();
    let outcome = thread::scope(|scope| {
        let thread = thread_builder().spawn_scoped(scope, || listeners.during(&mut *work));
        thread.map(thread::ScopedJoinHandle::join)
    });
    match outcome {
        Ok(Ok(())) => {}
        Ok(Err(panic)) => std::panic::resume_unwind(panic),
        // The machine is short of threads, and most runs do not depend on theirs.
        Err(_) => work(),
    }
}

/// Builder of a thread for the code under test. Its stack is as large as that of a main thread on Linux, where `replay` and a service
/// in production run, unless `RUST_MIN_STACK` sets the size.
#[expect(
    clippy::disallowed_methods,
    reason = "the size of a stack decides nothing in a run"
)]
pub fn thread_builder() -> thread::Builder {
    match std::env::var("RUST_MIN_STACK") {
        Ok(_) => thread::Builder::new(),
        Err(_) => thread::Builder::new().stack_size(8 << 20),
    }
}

/// Part of [`start`] that is compiled once, because a runtime with its thread is much code.
fn on_backend(
    seed: u64,
    backend: Backend,
    network: &NetworkSetup,
    work: &mut (dyn FnMut(Runtime) + Send),
) {
    if backend == Backend::Inline {
        return work(Runtime::plain());
    }
    let listeners = Listeners::of_this_thread();
    thread::scope(|scope| {
        let run = thread_builder()
            .name(format!("seed-{seed}"))
            .spawn_scoped(scope, || {
                listeners.during(|| run_on(seed, backend, network, work));
            });
        let run = run.expect("a system that cannot start a thread cannot run a simulation");
        run.join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    });
}

#[cfg(madsim)]
fn run_on(seed: u64, backend: Backend, network: &NetworkSetup, work: &mut dyn FnMut(Runtime)) {
    use madsim::runtime::Runtime as Madsim;
    use madsim::time::TimeHandle;

    let (config, guest_network) = match backend {
        Backend::Plain | Backend::Inline => return work(Runtime::plain()),
        Backend::Default => (madsim::Config::default(), None),
        Backend::Madsim => {
            let config = madsim_backend::config(network);
            let config = config.unwrap_or_else(|refusal| panic!("{refusal}"));
            (config, madsim_backend::guest_config(network).ok())
        }
    };
    let runtime = std::rc::Rc::new(Madsim::with_seed_and_config(seed, config));
    runtime.block_on(async {
        work(Runtime {
            clock: guest_network.is_none().then(TimeHandle::current),
            host: guest_network.map(|network| (runtime.clone(), network)),
        });
    });
}

#[cfg(not(madsim))]
fn run_on(_: u64, backend: Backend, network: &NetworkSetup, work: &mut dyn FnMut(Runtime)) {
    if let Some(refusal) = backend.refuses(network) {
        panic!("{refusal}");
    }
    work(Runtime::plain());
}
