//! Runs of the test mode, and queries on the events of its streams.

use std::ops::Range;

use netsplit_report::trace::TraceFilter;
use netsplit_sim::modes;
use netsplit_testbed::run::Runnable;

use super::test_process::Pipes;
pub(crate) use crate::trace_util::Trace;
use crate::trace_util::source;

/// A scenario with these top-level lines and faults.
pub(crate) fn read(head: &str, faults: &[&str]) -> Box<dyn Runnable> {
    modes::read(&[&Pipes], &source("pipes", 2, head, faults))
        .unwrap_or_else(|error| panic!("{error:?}"))
}

/// Runs a scenario that may violate invariants. Its trace has all events but single messages.
pub(crate) fn simulate_any(seed: u64, head: &str, faults: &[&str]) -> Trace {
    Trace::of(&*read(head, faults), seed, TraceFilter::story())
}

/// Runs a scenario, and traces messages too.
pub(crate) fn simulate_with_messages(seed: u64, head: &str, faults: &[&str]) -> Trace {
    Trace::of(&*read(head, faults), seed, TraceFilter::everything())
}

/// Runs a scenario. No invariant may be violated.
pub(crate) fn simulate(seed: u64, head: &str, faults: &[&str]) -> Trace {
    let trace = simulate_any(seed, head, faults);
    assert_eq!(trace.run.violations, [], "seed {seed}\n{head}\n{faults:?}");
    trace
}

impl Trace {
    /// Items of a stream that a node received in a time range: time, and number.
    pub(crate) fn items(&self, node: &str, stream: &str, time: Range<u64>) -> Vec<(u64, u64)> {
        self.numbers(node, &format!("got {stream} "), time)
    }

    /// Number of the last item of a stream that a node received; 0 if there is none.
    pub(crate) fn last_item(&self, node: &str, stream: &str) -> u64 {
        let items = self.items(node, stream, 0..u64::MAX);
        items.last().map_or(0, |(_, number)| *number)
    }

    /// Ends of a node's streams: time, stream and reason.
    pub(crate) fn closed(&self, node: &str) -> Vec<(u64, &str)> {
        self.all(node, "closed ")
    }
}

/// Items that are pushed every 10ms in a time range and arrive after a delay; `first` is the number of the first.
pub(crate) fn ticks(time: Range<u64>, first: u64, delay: u64) -> Vec<(u64, u64)> {
    let ticks = time.start.div_ceil(10_000)..time.end.div_ceil(10_000);
    ticks
        .zip(first..)
        .map(|(tick, number)| (tick * 10_000 + delay, number))
        .collect()
}

/// Items that arrive at one time.
pub(crate) fn at_once(at: u64, numbers: Range<u64>) -> Vec<(u64, u64)> {
    numbers.map(|number| (at, number)).collect()
}

/// Items that arrive before `end`, if item `first` arrives late, at `until`, and holds up those behind it.
pub(crate) fn delayed(first: u64, until: u64, end: u64) -> Vec<(u64, u64)> {
    let mut items = ticks(10_000..end, 1, 1_000);
    for (at, _) in items.iter_mut().filter(|(_, number)| *number >= first) {
        *at = until.max(*at);
    }
    items
}
