//! Runs of small test modes, and queries on their traces.

use std::ops::Range;

use netsplit_report::trace::{self, TraceFilter};
use netsplit_testbed::run::{Run, Runnable};
use netsplit_testbed::scenario::Source;

/// A shipped mode as the library has compiled it. To name its type instead would compile the whole testbed for it again.
pub(crate) fn shipped_mode(name: &str) -> &'static dyn netsplit_sim::AnyMode {
    let mut modes = netsplit_sim::modes::SHIPPED.into_iter();
    modes.find(|it| it.name() == name).expect("it is shipped")
}

/// Line of a trace.
pub(crate) struct Line {
    /// Time in microseconds.
    pub(crate) at: u64,
    /// Node; empty if the line is about the whole system.
    pub(crate) node: String,
    pub(crate) text: String,
}

/// Result of a run, and its trace.
pub(crate) struct Trace {
    pub(crate) run: Run,
    pub(crate) lines: Vec<Line>,
}

/// A scenario with these top-level lines and faults, and defaults for the keys that it does not set.
pub(crate) fn source(mode: &str, nodes: u32, head: &str, faults: &[&str]) -> Source {
    let defaults = [
        ("nodes", nodes.to_string()),
        ("duration", "'400ms'".into()),
        ("network.latency", "'1ms'".into()),
        ("disk.flush", "'500us'".into()),
        (
            "workload",
            "{ clients = 1, rate = '50/s', mix = { ask = 1 } }".into(),
        ),
    ];
    let mut text = format!("mode = '{mode}'\nseeds = '0..1'\n{head}\n");
    let is_set = |key: &str| {
        let mut keys = head.lines().filter_map(|line| line.split_once('='));
        keys.any(|(other, _)| other.trim() == key)
    };
    for (key, value) in defaults.iter().filter(|(key, _)| !is_set(key)) {
        text += &format!("{key} = {value}\n");
    }
    let faults: Vec<String> = faults
        .iter()
        .map(|fault| format!("{{ {fault} }}"))
        .collect();
    text += &format!("fault = [{}]\n", faults.join(", "));
    Source::new("test.toml", text)
}

/// Reads a time as traces print it, in microseconds.
pub(crate) fn micros(time: &str) -> Option<u64> {
    let (seconds, micros) = time.trim().strip_suffix('s')?.split_once('.')?;
    let number = |digits: &str| digits.parse::<u64>().ok();
    Some(number(seconds)? * 1_000_000 + number(micros)?)
}

/// Reads a line of a trace; `None` for the second and later lines of a panic message.
fn line(line: &str) -> Option<Line> {
    let (at, rest) = line.split_at_checked(12)?;
    Some(Line {
        at: micros(at)?,
        node: rest.get(..6)?.trim().to_owned(),
        text: rest.get(7..)?.to_owned(),
    })
}

impl Trace {
    /// Runs a scenario and records the events that pass the filter.
    pub(crate) fn of(scenario: &dyn Runnable, seed: u64, filter: TraceFilter) -> Trace {
        let (run, text) = trace::text(filter, || scenario.run_inline(seed));
        let lines = text.lines().filter_map(line).collect();
        Trace { run, lines }
    }

    /// Events of a node that begin with this text: time, and the rest of the text.
    pub(crate) fn all(&self, node: &str, text: &str) -> Vec<(u64, &str)> {
        let here = self.lines.iter().filter(|line| line.node == node);
        here.filter_map(|line| Some((line.at, line.text.strip_prefix(text)?)))
            .collect()
    }

    /// Times of the events of a node that begin with this text.
    pub(crate) fn when(&self, node: &str, text: &str) -> Vec<u64> {
        self.all(node, text).into_iter().map(|(at, _)| at).collect()
    }

    /// Time of the first event of a node that begins with this text.
    pub(crate) fn first(&self, node: &str, text: &str) -> Option<u64> {
        self.when(node, text).first().copied()
    }

    /// Events of a node, in a time range, that consist of this text and a number.
    pub(crate) fn numbers(&self, node: &str, text: &str, time: Range<u64>) -> Vec<(u64, u64)> {
        let all = self.all(node, text).into_iter();
        all.filter(|(at, _)| time.contains(at))
            .map(|(at, number)| (at, number.trim().parse().expect("a number")))
            .collect()
    }

    /// Faults that took effect: start, and description.
    pub(crate) fn faults(&self) -> Vec<(u64, &str)> {
        let faults = self.run.faults.iter();
        faults
            .map(|fault| (fault.at.as_nanos() / 1000, fault.text.as_str()))
            .collect()
    }
}
