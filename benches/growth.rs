//! Growth of a run with its length, its number of clients and its number of keys: events, sent bytes and peak memory, for each mode.
//!
//! All are counted, so they are the same on every machine. Fails if memory grows faster than the events, if a long run keeps more than
//! a kilobyte for each operation, or if a write sends more bytes the longer the run is, or under restarts more messages.

use netsplit_sim::modes::{self, SHIPPED};
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;
use peak_alloc::PeakAlloc;

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

/// Most bytes that a run may keep for each operation: the operation itself, its result, and what checkers and invariants
/// make of them.
const BYTES_PER_OPERATION: usize = 1024;

/// Events, operations, messages, sent bytes and peak memory of a run.
struct Cost {
    events: u64,
    operations: usize,
    messages: u64,
    sent_bytes: u64,
    bytes: usize,
}

impl Cost {
    /// Bytes sent for an operation.
    fn sent_each(&self) -> f64 {
        self.sent_bytes as f64 / self.operations as f64
    }
}

/// Operations of a run.
#[derive(Clone, Copy)]
enum Mix {
    Writes,
    WritesAndReads,
    /// Writes, under [`RESTARTS`].
    WritesAndRestarts,
}

/// A power failure of all servers, seldom enough for each mode to recover in between.
const RESTARTS: &str = "[[fault]]\nat = '1s'\nevery = '100s'\nfor = '1s'\npower_loss = 'all'\n";

/// Runs a small cluster under the operations of the mode's benchmark.
fn run(mode: &str, mix: Mix, seconds: u32, (clients, keys): (u32, u32)) -> Cost {
    let shipped = SHIPPED.iter().find(|known| known.name() == mode);
    let shipped = shipped.expect("the mode is shipped");
    let (profile, operations) = (shipped.load(), shipped.operations());
    let size = &profile.sizes[0];
    let nodes = match size.nodes {
        "" => size.servers.to_string(),
        nodes => nodes.to_owned(),
    };
    let (mix, faults) = match mix {
        Mix::Writes => (profile.writes, ""),
        Mix::WritesAndReads => (profile.mixed, ""),
        Mix::WritesAndRestarts => (profile.writes, RESTARTS),
    };
    let mix = match mix {
        "" => operations
            .iter()
            .map(|(name, _)| format!("{name} = 1"))
            .collect::<Vec<_>>()
            .join(", "),
        mix => mix.to_owned(),
    };
    let text = format!(
        "mode = '{mode}'\nnodes = {nodes}\nseeds = '0..1'\nlength = '{seconds}s'\n\
         [workload]\nclients = {clients}\nkeys = {keys}\nrate = '{}/s'\nmix = {{ {mix} }}\n{faults}[options]\n{}",
        10 * clients,
        profile.options
    );
    measure(text)
}

/// Runs a scenario.
fn measure(text: String) -> Cost {
    let scenario = modes::read(&SHIPPED, &Source::new("growth.toml", text));
    let scenario = scenario.expect("the scenario is valid");
    MEMORY.reset_peak_usage();
    let before = MEMORY.current_usage();
    let run = scenario.run(0, Backend::Default);
    Cost {
        events: run.events,
        operations: run.ok,
        messages: run.messages,
        sent_bytes: run.sent_bytes,
        bytes: MEMORY.peak_usage() - before,
    }
}

fn main() {
    // Short runs where only their correctness is tested.
    let seconds = if std::env::args().any(|arg| arg == "--test") {
        5
    } else {
        60
    };
    for mode in SHIPPED {
        let mode = mode.name();
        let small = run(mode, Mix::WritesAndReads, seconds, (10, 10));
        for (what, most, large) in [
            (
                "length",
                1.2,
                run(mode, Mix::WritesAndReads, 10 * seconds, (10, 10)),
            ),
            (
                "clients",
                1.2,
                run(mode, Mix::WritesAndReads, seconds, (100, 100)),
            ),
            (
                "keys",
                1.0,
                run(mode, Mix::WritesAndReads, seconds, (10, 100)),
            ),
        ] {
            let events = large.events as f64 / small.events as f64;
            let bytes = large.bytes as f64 / small.bytes as f64;
            let each = large.bytes / large.operations.max(1);
            println!(
                "{mode}: 10 times the {what}: {events:.1} times the events, {bytes:.1} times the memory, {each} bytes an operation"
            );
            assert!(
                bytes <= most * events.max(10.0),
                "memory grows faster than the work"
            );
            assert!(
                what != "length" || seconds < 60 || each <= BYTES_PER_OPERATION,
                "a long run keeps more than {BYTES_PER_OPERATION} bytes for each operation"
            );
        }
        // Some reads return all that was ever written under a key. A write has no reason to send that. A periodic backup has, so both
        // runs end before the first one, which `sticky_session` makes after a minute.
        let short = run(mode, Mix::Writes, 5, (10, 10)).sent_each();
        let long = run(mode, Mix::Writes, 50, (10, 10)).sent_each();
        println!(
            "{mode}: a write sends {short:.0} bytes, and {long:.0} in a run of 10 times the length"
        );
        assert!(long <= 1.5 * short, "a write sends more and more bytes");
        check_restarts(mode);
    }
    check_states_with_many_clients();
    check_idle_disks();
}

/// Checks that leases and other periodic writes do not pile up on a disk, which each restart would have to read.
fn check_idle_disks() {
    for (mode, nodes, mix, options) in [
        ("ravel", "admin = 3, replica = 3", "get", "clusters = 1"),
        (
            "session_data",
            "session = 1, data = 1, meta = 3",
            "look",
            "slots = 1",
        ),
        ("sibling_quorum", "managing = 4, controllers = 3", "get", ""),
    ] {
        let [short, long] = [1000, 3000].map(|seconds| {
            let text = format!(
                "mode = '{mode}'\nnodes = {{ {nodes} }}\nseeds = '0..1'\nduration = '{seconds}s'\n\
                 [workload]\nclients = 1\nrate = '1/min'\nmix = {{ {mix} = 1 }}\n[options]\n{options}"
            );
            measure(text).bytes
        });
        let each = long.saturating_sub(short) / 2000;
        println!("{mode}: an idle cluster keeps {each} bytes for each further second");
        assert!(each <= 100, "a disk grows without end");
    }
}

/// Checks that old states of `caspaxos` are freed. Each has a record of every client.
fn check_states_with_many_clients() {
    let [short, long] = [15, 45].map(|seconds| run("caspaxos", Mix::Writes, seconds, (50, 50)));
    let each = (long.bytes - short.bytes) / (long.operations - short.operations);
    println!("caspaxos: with 50 clients each further write keeps {each} bytes");
    assert!(each <= BYTES_PER_OPERATION, "old states are kept");
}

/// Checks that a restart sends no messages for all that was ever written. A new leader of `raft` responds again to the entries since its
/// snapshot, which adds up to a quarter.
fn check_restarts(mode: &str) {
    let [short, long] = [200, 2000].map(|seconds| {
        let cost = run(mode, Mix::WritesAndRestarts, seconds, (1, 10));
        cost.messages as f64 / cost.operations as f64
    });
    println!(
        "{mode}: under restarts a write takes {short:.1} messages, and {long:.1} in a run of 10 times the length"
    );
    assert!(
        long <= 1.5 * short,
        "a restart sends more and more messages"
    );
}
