//! Who has made a call. The tracer is the same program as the traced process, so its own symbols name the frames of that one.

use std::sync::{LazyLock, Mutex, PoisonError};
use std::{env, ptr};

use netsplit::SortedMap;

use super::Kind;
use super::memory::Mapping;
use super::tracee::{address_of, report_stack};

/// Starts of the names of functions whose calls decide nothing in a run: observers, loggers, backtraces, and the count of cores by which
/// concurrent maps size themselves.
const HARMLESS_STARTS: [&str; 9] = [
    "netsplit_testbed::journal::record",
    "tracing_core::event::Event::dispatch",
    "tracing_subscriber::",
    "log::__private_api::log",
    "slog::Logger",
    "std::backtrace",
    "backtrace::",
    "std::thread::available_parallelism",
    "std::thread::functions::available_parallelism",
];

/// Starts of the names of mimalloc's and jemalloc's functions, which read the clock to give memory back.
const C_ALLOCATORS: [&str; 3] = ["mi_", "_mi_", "_rjem_"];

/// The same for other parts of names, which also cover allocators and the hooks of panics.
const HARMLESS_PARTS: [&str; 8] = [
    " as tracing_core::subscriber::Subscriber>",
    " as log::Log>",
    " as core::alloc::global::GlobalAlloc>",
    "__rust_alloc",
    "__rust_dealloc",
    "__rust_realloc",
    "panic_with_hook",
    "std::backtrace_rs::",
];

/// The same by two parts of the path of a source file. With `debug = "line-tables-only"` a name lacks its crate.
const HARMLESS_SOURCES: [[&str; 2]; 7] = [
    ["/tracing-core", "/src/event.rs"],
    ["/tracing-subscriber", "/src/"],
    ["/log", "/src/__private_api.rs"],
    ["/slog-", "/src/"],
    ["/backtrace-", "/src/"],
    ["/mimalloc-", "/src/"],
    ["jemallocator-", "/src/"],
];

/// Crates that call the code under test. The frames from theirs on are not its own.
const SIMULATION: [&str; 2] = ["netsplit_async::", "netsplit_testbed::"];
const SIMULATION_SOURCES: [&str; 2] = ["sim/async/src/", "sim/testbed/src/"];
const STANDARD_LIBRARY: [&str; 3] = ["std::", "core::", "alloc::"];
/// Parts of the paths of the standard library's sources.
const STANDARD_SOURCES: [&str; 3] = ["/rustc/", "/rust/deps/", "/rustlib/src/"];
/// Parts of the paths at which Cargo keeps dependencies.
const DEPENDENCY_SOURCES: [&str; 2] = ["/registry/src/", "/git/checkouts/"];

/// A function on a stack, which may be inlined.
struct Frame {
    name: String,
    /// File and line, if the program has debug information.
    line: Option<String>,
    is_harmless: bool,
}

impl Frame {
    fn of(symbol: &backtrace::Symbol) -> Frame {
        let name = symbol.name().map(|it| format!("{it:#}"));
        let name = name.unwrap_or_default();
        let line = symbol.filename().zip(symbol.lineno()).map(|(file, line)| {
            let folder = env::current_dir().unwrap_or_default();
            let file = file.strip_prefix(folder).unwrap_or(file);
            format!("{}:{line}", file.display())
        });
        // Type arguments say nothing about what a function does.
        let name = name.split("::<").next().unwrap_or_default().to_owned();
        let frame = Frame {
            name,
            line,
            is_harmless: false,
        };
        Frame {
            is_harmless: frame.is_listed_as_harmless(),
            ..frame
        }
    }

    fn is_listed_as_harmless(&self) -> bool {
        let is_source = |parts: &[&str; 2]| parts.iter().all(|part| self.is_below(&[part]));
        self.starts_with(&HARMLESS_STARTS)
            || HARMLESS_PARTS.iter().any(|part| self.name.contains(part))
            || !self.has_path() && self.starts_with(&C_ALLOCATORS)
            || HARMLESS_SOURCES.iter().any(is_source)
    }

    /// Whether its name has a path, which a function of C has not.
    fn has_path(&self) -> bool {
        self.name.contains("::")
    }

    fn starts_with(&self, starts: &[&str]) -> bool {
        let name = self.name.trim_start_matches(['<', '&']);
        starts.iter().any(|start| name.starts_with(start))
    }

    fn is_below(&self, folders: &[&str]) -> bool {
        (self.line.iter()).any(|line| folders.iter().any(|folder| line.contains(folder)))
    }

    /// Whether it is of the standard library of Rust or C.
    fn is_standard(&self) -> bool {
        let is_of_c = !self.has_path() && self.line.is_none();
        is_of_c || self.starts_with(&STANDARD_LIBRARY) || self.is_below(&STANDARD_SOURCES)
    }
}

/// The frames of a stack that are in this program, from the innermost on, up to the first harmless one.
pub(super) struct Callers(Vec<&'static Frame>);

impl Callers {
    /// Names the return addresses of a process in which [`report_stack`] has the address `anchor`.
    pub(super) fn of(addresses: &[u64], anchor: u64) -> Callers {
        static KNOWN: Mutex<SortedMap<u64, &[Frame]>> = Mutex::new(SortedMap::new());
        static CODE: LazyLock<Option<Mapping>> =
            LazyLock::new(|| Mapping::own(address_of(report_stack)));
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        let shift = address_of(report_stack).wrapping_sub(anchor);
        let callers = addresses.iter().filter(|it| **it != anchor + 1);
        let own = callers.map(|it| it.wrapping_add(shift));
        let mut frames = Vec::new();
        for address in own.filter(|it| CODE.iter().any(|code| code.addresses.contains(it))) {
            let named = *known.entry(address).or_insert_with(|| {
                let mut inlined = Vec::new();
                let address = ptr::without_provenance_mut(address as usize);
                backtrace::resolve(address, |symbol| inlined.push(Frame::of(symbol)));
                inlined.leak()
            });
            frames.extend(named);
            if named.iter().any(|it| it.is_harmless) {
                break;
            }
        }
        Callers(frames)
    }

    /// The frames of the code under test, and of its dependencies.
    fn under_test(&self) -> impl Iterator<Item = &Frame> {
        let frames = self.0.iter().copied().filter(|it| !it.is_standard());
        frames.take_while(|it| !it.starts_with(&SIMULATION) && !it.is_below(&SIMULATION_SOURCES))
    }

    /// Whether a call of this kind decides nothing in the run.
    pub(super) fn are_harmless(&self, kind: Kind) -> bool {
        // hyper reads the date even if it sends no header with it.
        let is_hyper = |it: &Frame| it.starts_with(&["hyper::"]) || it.is_below(&["/hyper-1."]);
        self.0.iter().any(|it| it.is_harmless)
            || kind == Kind::Date && self.under_test().next().is_some_and(is_hyper)
    }

    /// The innermost line of the user's own source, or else the function that has made the call.
    pub(super) fn place(&self) -> Option<String> {
        let is_own = |it: &&Frame| it.line.is_some() && !it.is_below(&DEPENDENCY_SOURCES);
        let frame = self.under_test().find(is_own);
        let Frame { name, line, .. } = frame.or_else(|| self.under_test().next())?;
        Some(match line {
            Some(line) => format!("at {line}"),
            None => format!("in {name}"),
        })
    }
}
