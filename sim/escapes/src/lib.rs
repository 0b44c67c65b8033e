//! Escapes: system calls by which the code under test leaves the simulation.
//!
//! Equal digests do not show that a run is simulated. A lease that is measured with `std::time::Instant` never expires in either process,
//! and a file of `std::fs` survives every power loss in both. So the runs of a test, and the fresh process of the determinism check, are
//! made under ptrace, which also sees the calls of dependencies. Between the start and the end of a run the testbed itself calls only the
//! allocator.

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod callers;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod calls;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod detour;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod fresh_process;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod memory;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod tracee;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod tracer;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod watcher;

use std::ffi::OsString;
use std::io;
use std::process::Output;
use std::sync::atomic::AtomicBool;

use netsplit::plural::counted;
use netsplit::sorted::SharedSort;
use serde::{Deserialize, Serialize};

/// Why other systems have no tracer.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
const OTHER_SYSTEM: &str = "that needs Linux on x86-64";

/// Number of different calls of one kind that are kept. A store can have thousands of files.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
const MOST_OF_A_KIND: usize = 3;

/// What an escape reaches.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Kind {
    /// The monotonic clock.
    Clock,
    /// A wait in real time.
    Sleep,
    /// A file.
    File,
    /// A socket.
    Network,
    /// A new thread.
    Thread,
    /// A new process.
    Process,
    /// The wall clock.
    Date,
    /// Randomness.
    Random,
    /// The keys of the standard library's hash maps. They do no harm unless the order of a map is used.
    HashSeed,
}

impl Kind {
    /// The kinds that a user can allow, by name.
    pub const NAMED: [(&str, Kind); 8] = [
        ("clock", Kind::Clock),
        ("sleep", Kind::Sleep),
        ("file", Kind::File),
        ("network", Kind::Network),
        ("thread", Kind::Thread),
        ("process", Kind::Process),
        ("date", Kind::Date),
        ("random", Kind::Random),
    ];

    /// The kind of this name.
    ///
    /// # Errors
    /// Lists the names.
    pub fn named(name: &str) -> Result<Kind, String> {
        let found = Kind::NAMED.iter().find(|(known, _)| *known == name);
        found.map(|(_, kind)| *kind).ok_or_else(|| {
            let known = Kind::NAMED.map(|(name, _)| name).join(", ");
            format!("there is no kind `{name}`, only {known}")
        })
    }

    /// Whether it fails the determinism check. Libraries read the date for a log line or an HTTP header, and seed generators that decide nothing.
    /// Both differ between processes, so the digests usually differ where they matter.
    pub fn fails(self) -> bool {
        !matches!(self, Kind::Date | Kind::Random | Kind::HashSeed)
    }

    /// What the code does, and what would be right.
    fn description(self) -> (&'static str, &'static str) {
        match self {
            Kind::Clock => (
                "reads the real clock, as `std::time::Instant` does",
                "take the time from `Now`, or from the simulated `time`",
            ),
            Kind::Sleep => (
                "waits in real time, as `std::thread::sleep` does",
                "arm a timer, or use the simulated `time::sleep`",
            ),
            Kind::File => (
                "uses a real file, as `std::fs` does",
                "write records, or use the simulated `fs`",
            ),
            Kind::Network => (
                "uses a real socket, as `std::net` does",
                "send messages, or use the simulated `net`",
            ),
            Kind::Thread => (
                "starts a real thread, as `std::thread::spawn` does",
                "do the work in the step, or in a simulated task",
            ),
            Kind::Process => (
                "starts a real process, as `std::process::Command` does",
                "test the whole program with `mode = \"system\"` or `Sim::binaries`",
            ),
            Kind::Date => (
                "reads the real date, as `std::time::SystemTime` does",
                "take the date from `Now`, or from the simulated `time`",
            ),
            Kind::Random => (
                "draws real randomness, as `rand::rng` does",
                "seed a generator from `Outbox::boot_seed`, or use the simulated `random`",
            ),
            Kind::HashSeed => (
                "seeds the hash maps of the standard library",
                "use `BTreeMap`, or a fixed hasher",
            ),
        }
    }
}

/// Equal calls of one run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Escape {
    /// What it reaches.
    pub kind: Kind,
    /// System call, with the argument that tells most.
    call: String,
    /// Line or function that has made it, such as `at src/lease.rs:17`.
    place: Option<String>,
    /// Node and time of the first one, such as `n2 at 0.250000s`.
    first: String,
    /// Whether it has failed without an effect.
    is_stopped: bool,
    count: u64,
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
impl Escape {
    fn new(kind: Kind, call: String, step: (netsplit::Time, Option<netsplit::NodeId>)) -> Escape {
        let first = match step {
            (at, Some(node)) => format!("{node} at {at}"),
            (at, None) => format!("outside of a step, from {at} on"),
        };
        Escape {
            kind,
            call,
            place: None,
            first,
            is_stopped: false,
            count: 1,
        }
    }
}

/// What a tracer has found.
#[derive(Default, Serialize, Deserialize)]
pub struct Found {
    /// The lowest seed that has escapes.
    pub seed: Option<u64>,
    /// The escapes of that seed.
    pub escapes: Vec<Escape>,
    /// Why there may be more.
    pub unwatched: Option<String>,
}

impl Found {
    /// The result of runs that could not be traced.
    pub fn nothing(why: impl ToString) -> Found {
        Found {
            unwatched: Some(why.to_string()),
            ..Found::default()
        }
    }

    /// Counts a call of a run.
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    fn add(&mut self, seed: u64, escape: Escape) {
        if self.seed.is_none_or(|lowest| seed < lowest) {
            (self.seed, self.escapes) = (Some(seed), Vec::new());
        }
        if self.seed != Some(seed) {
            return;
        }
        let is_same = |it: &&mut Escape| it.call == escape.call && it.place == escape.place;
        if let Some(known) = self.escapes.iter_mut().find(is_same) {
            known.count += 1;
        } else if self
            .escapes
            .iter()
            .filter(|it| it.kind == escape.kind)
            .count()
            < MOST_OF_A_KIND
        {
            self.escapes.push(escape);
        }
    }
}

/// The escapes by kind, each with its remedy; ready to print. `allow` says how the user accepts a kind with this name.
pub fn describe(escapes: &[Escape], allow: fn(&str) -> String) -> String {
    let mut sorted = Vec::from_iter(escapes);
    sorted.shared_sort_by_key(|escape| escape.kind);
    let mut lines = Vec::new();
    for calls in sorted.chunk_by(|one, other| one.kind == other.kind) {
        let (what, remedy) = calls[0].kind.description();
        lines.push(format!("  {what}"));
        for Escape {
            call,
            place,
            first,
            is_stopped,
            count,
            ..
        } in calls
        {
            let stopped = if *is_stopped { " (stopped)" } else { "" };
            lines.push(format!(
                "    {first}: {call}, {}{stopped}",
                counted(*count, "time")
            ));
            lines.extend(place.iter().map(|place| format!("      {place}")));
        }
        let name = Kind::NAMED.iter().find(|(_, kind)| *kind == calls[0].kind);
        let allow = name.map(|(name, _)| format!("; if it is harmless: {}", allow(name)));
        lines.push(format!("    {remedy}{}", allow.unwrap_or_default()));
    }
    lines.join("\n")
}

/// Lets the tracer of this process know which threads make runs.
pub fn announce_steps() {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    tracee::announce_runs();
}

/// What happens to the escapes of the runs whose digests are compared. All must be made under the same one.
#[derive(Clone, Copy)]
pub enum Guard<'a> {
    /// Each takes effect.
    Watches,
    /// Those that would change something fail, as in a test. These kinds are allowed.
    Stops(&'a [Kind]),
}

impl<'a> Guard<'a> {
    /// The kinds that are neither named nor stopped.
    pub fn allowed(self) -> &'a [Kind] {
        match self {
            Guard::Watches => &[],
            Guard::Stops(allowed) => allowed,
        }
    }

    /// Does some work in this process, whose runs it guards without naming their escapes. Where that is not possible, [`trace`] says why.
    pub fn around<R: Send>(self, work: impl Fn() -> R + Sync) -> R {
        let Guard::Stops(allowed) = self else {
            return work();
        };
        let without_effect = [Kind::Clock, Kind::Date, Kind::Random, Kind::HashSeed];
        watch(&[allowed, &without_effect].concat(), |_| work()).0
    }
}

/// Runs a command line of this program that makes one run and [announces it](announce_steps), without a variable.
///
/// # Errors
/// Why the process cannot be traced.
pub fn trace(
    command: (&[OsString], &str),
    input: &[u8],
    guard: Guard<'_>,
) -> io::Result<(Output, Found)> {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    return fresh_process::on_tracing_thread(|| fresh_process::trace(command, input, guard));
    #[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
    {
        let _ = (command, input, guard);
        Err(io::Error::other(OTHER_SYSTEM))
    }
}

/// Does some work in this process, and finds the escapes of its runs. Those with an effect are stopped. The flag is set at the first one.
///
/// Where tracing is not possible, the work is done all the same.
pub fn watch<R: Send>(allowed: &[Kind], work: impl Fn(&AtomicBool) -> R + Sync) -> (R, Found) {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    return watcher::watch(allowed, work);
    #[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
    {
        let _ = allowed;
        (work(&AtomicBool::new(false)), Found::nothing(OTHER_SYSTEM))
    }
}
