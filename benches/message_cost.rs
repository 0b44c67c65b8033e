//! Processor time for each message of a usual run, and how it changes with the length of the run and with its clients, for each mode.
//!
//! A run includes its invariants, its checkers and the figures of its service, as in `netsplit run`. Arguments select modes by name.

use std::time::{Duration, Instant};

use netsplit::OpKind;
use netsplit_sim::AnyMode;
use netsplit_sim::modes::SHIPPED;
use netsplit_testbed::scenario::Source;
use netsplit_testbed::world::runtime::Backend;

/// Faults of servers and of clients, which repeat for as long as a run lasts.
const FAULTS: &str = "fault = [
    { at = '7s', every = '10s', for = '1s', partition = ['minority', 'others'] },
    { at = '12s', every = '10s', for = '1s', crash = 'any' },
    { at = '6s', every = '5s', for = '300ms', crash = 'c1' },
    { at = '8s', every = '5s', for = '300ms', pause = 'c2' },
]";

/// Size of a run.
#[derive(Clone, Copy)]
struct Size {
    seconds: u32,
    clients: u32,
    /// Operations a second, of all clients together.
    rate: u32,
    keys: u32,
}

const USUAL: Size = Size {
    seconds: 20,
    clients: 5,
    rate: 100,
    keys: 10,
};

/// Nanoseconds of processor time for each message, and for each operation that clients began.
struct Cost {
    message: f64,
    operation: f64,
}

/// The smallest cluster of a mode's benchmark, under all operations but those of operators.
fn scenario(mode: &dyn AnyMode, size: Size) -> String {
    let profile = mode.load();
    let nodes = match profile.sizes[0].nodes {
        "" => profile.sizes[0].servers.to_string(),
        nodes => nodes.to_owned(),
    };
    let mut operations = mode.operations();
    operations.retain(|(_, kind)| *kind != OpKind::Admin);
    let mix = operations.iter().map(|(name, _)| format!("{name} = 1"));
    let (name, mix) = (mode.name(), mix.collect::<Vec<_>>().join(", "));
    let Size {
        seconds,
        clients,
        rate,
        keys,
    } = size;
    format!(
        "mode = '{name}'\nnodes = {nodes}\nseeds = '0..1'\nduration = '{seconds}s'\n{FAULTS}\n\
         [workload]\nclients = {clients}\nrate = '{rate}/s'\nkeys = {keys}\nmix = {{ {mix} }}\n[options]\n{}",
        profile.options
    )
}

/// User time of this process, where Linux reports it. Other processes on the machine hardly change it.
fn user_time() -> Option<Duration> {
    let status = std::fs::read_to_string("/proc/self/stat").ok()?;
    let (_, after_name) = status.rsplit_once(") ")?;
    let ticks: u64 = after_name.split(' ').nth(11)?.parse().ok()?;
    Some(Duration::from_millis(10 * ticks))
}

/// Runs seeds from 0 on, until they have taken this time.
#[expect(clippy::disallowed_methods, reason = "benches measure real time")]
fn measure(mode: &dyn AnyMode, size: Size, least: Duration) -> Cost {
    let scenario = mode.read(&Source::new("message_cost.toml", scenario(mode, size)));
    let scenario = scenario.expect("the scenario is valid");
    let start = Instant::now();
    let clock = || user_time().unwrap_or_else(|| start.elapsed());
    let (begun, mut seed, mut messages, mut operations) = (clock(), 0, 0, 0);
    while seed == 0 || clock() - begun < least {
        let run = scenario.run_and_measure_service(seed, Backend::Default);
        assert_eq!(run.violations, [], "a violation ends a run early");
        messages += run.messages;
        operations += run.ok + run.failed + run.open;
        seed += 1;
    }
    let nanos = (clock() - begun).as_nanos() as f64;
    Cost {
        message: nanos / messages as f64,
        operation: nanos / operations as f64,
    }
}

fn main() {
    let (flags, names): (Vec<_>, Vec<_>) = std::env::args()
        .skip(1)
        .partition(|arg| arg.starts_with('-'));
    // Small runs where only their correctness is tested.
    let (longer, more, least) = match flags.iter().any(|flag| flag == "--test") {
        true => (2, 2, Duration::from_millis(10)),
        false => (100, 50, Duration::from_millis(500)),
    };
    let (mut long, mut idle) = (USUAL, USUAL);
    long.seconds *= longer;
    idle.clients *= more;
    let mut busy = idle;
    busy.rate *= more;
    let mut spread = busy;
    spread.keys *= more;
    println!(
        "| mode | usual, ns a message | {longer} times the length | {more} times the clients | clients and rate | clients, rate and keys |"
    );
    println!("|---|---:|---:|---:|---:|---:|");
    for mode in SHIPPED.iter() {
        if !names.is_empty() && !names.iter().any(|name| name == mode.name()) {
            continue;
        }
        let usual = measure(*mode, USUAL, least);
        print!("| `{}` | {:.0} |", mode.name(), usual.message);
        for size in [long, idle, busy, spread] {
            let cost = measure(*mode, size, least);
            let (message, operation) = (
                cost.message / usual.message,
                cost.operation / usual.operation,
            );
            print!(" {message:.2} ({operation:.2}) |");
        }
        println!();
    }
    println!("\nMultiples of the usual time for a message; in parentheses, for an operation.");
}
