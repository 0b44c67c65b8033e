//! Runs of the test mode, and queries on its events.

use std::ops::Range;

use netsplit_checkers::fault_log::FaultLog;
use netsplit_report::trace::TraceFilter;
use netsplit_sim::modes;
use netsplit_testbed::run::Runnable;
use netsplit_testbed::scenario::{Scenario, ScenarioError};
use netsplit_testbed::world::World;
use netsplit_testbed::world::runtime::Runtime;

use super::test_process::Probe;
use crate::trace_util::source;
pub(crate) use crate::trace_util::{Trace, micros};

pub(crate) fn read(head: &str, faults: &[&str]) -> Result<Box<dyn Runnable>, ScenarioError> {
    modes::read(&[&Probe], &source("probe", 3, head, faults))
}

/// Fault log that the checkers get.
pub(crate) fn fault_log(head: &str, faults: &[&str]) -> FaultLog {
    let scenario = Scenario::<Probe>::read(&source("probe", 3, head, faults))
        .unwrap_or_else(|error| panic!("{error:?}"));
    World::new(&scenario, 0, Runtime::plain()).run().facts.log
}

/// Runs a scenario with these top-level lines and faults. No invariant may be violated.
pub(crate) fn simulate(seed: u64, head: &str, faults: &[&str]) -> Trace {
    let scenario = read(head, faults).unwrap_or_else(|error| panic!("{error:?}"));
    let trace = Trace::of(&*scenario, seed, TraceFilter::everything());
    assert_eq!(trace.run.violations, [], "seed {seed}\n{head}\n{faults:?}");
    trace
}

/// Runs a scenario with one fault, from 105ms until the fault phase ends.
pub(crate) fn simulate_unending(seed: u64, head: &str, effect: &str) -> Trace {
    let fault = format!("at = '105ms', for = '10s', {effect}");
    simulate(seed, head, &[&fault])
}

/// Error of an invalid scenario; `None` if it is valid.
pub(crate) fn error(head: &str, faults: &[&str]) -> Option<String> {
    read(head, faults).err().map(|error| error.to_string())
}

/// Names of the first servers.
pub(crate) fn servers(count: usize) -> Vec<String> {
    (1..=count).map(|number| format!("n{number}")).collect()
}

impl Trace {
    /// Whether a node has no event that begins with this text.
    pub(crate) fn never(&self, node: &str, text: &str) -> bool {
        self.all(node, text).is_empty()
    }

    /// Number of such events in a time range.
    pub(crate) fn count(&self, node: &str, text: &str, time: Range<u64>) -> usize {
        let when = self.when(node, text);
        when.into_iter().filter(|at| time.contains(at)).count()
    }

    /// Messages of a kind that a node received from another in a time range: time, and number.
    pub(crate) fn received(
        &self,
        node: &str,
        from: &str,
        kind: &str,
        time: Range<u64>,
    ) -> Vec<(u64, u64)> {
        self.numbers(node, &format!("hears {from}: {kind} "), time)
    }

    /// For each server, the servers whose beats it received in a time range: `n1 hears n2 n3`.
    pub(crate) fn connectivity(&self, nodes: usize, time: Range<u64>) -> Vec<String> {
        let servers = servers(nodes);
        let peers = |node: &String| {
            let heard =
                |from: &&String| !self.received(node, from, "beat", time.clone()).is_empty();
            let peers = servers.iter().filter(heard);
            peers.fold(format!("{node} hears"), |line, peer| line + " " + peer)
        };
        servers.iter().map(peers).collect()
    }

    /// Records that a node read from its disk at each restart.
    pub(crate) fn recovered(&self, node: &str) -> Vec<(u64, Vec<String>)> {
        let boots = self.all(node, "boots at ").into_iter().skip(1);
        let words = |text: &str| text.split(' ').skip(2).map(str::to_owned).collect();
        boots.map(|(at, text)| (at, words(text))).collect()
    }

    /// Reasons why the verdict is unknown.
    pub(crate) fn unknown(&self) -> &[String] {
        &self.run.unknown
    }
}

/// Times of a 10ms timer in a range, plus a delay.
pub(crate) fn ticks(time: Range<u64>, delay: u64) -> Vec<u64> {
    let ticks = time.start.div_ceil(10_000)..time.end.div_ceil(10_000);
    ticks.map(|tick| tick * 10_000 + delay).collect()
}
