//! Performance of one run: rate and latency of operations, replication of writes, and the load of links, disks and processors.
//!
//! [`netsplit::replication`] defines what counts as replicated. All times are virtual, so the figures are the same on every machine.

pub(crate) mod bounds;

use std::ops::Range;

use netsplit::{Outcome, Span, Time};

use crate::name::Name;
use crate::setup::Setup;
pub use crate::setup::bounds::PerformanceBounds;
use crate::world::Traffic;
pub use crate::world::nodes::meter::AckedWrite;
use crate::world::nodes::meter::{Readings, Work};
use netsplit_checkers::history::Headers;

/// When a write was invoked, was acknowledged, and had reached all replicas.
type Sampled = (Time, Time, Option<Time>);

/// Measurements of one run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Performance {
    /// Time in which figures count: the fault phase without a warm-up, up to the end of the run.
    pub window: Range<Time>,
    /// End of the run.
    pub ended: Time,
    /// All operations, in the order of their invocation.
    pub operations: Vec<TimedOperation>,
    /// Writes that were acknowledged before the end of the window, in that order; none if the mode has no
    /// [`REPLICATION`](netsplit::Mode::REPLICATION).
    pub writes: Option<Vec<AckedWrite>>,
    /// In place of these, if replication is measured from outside: when each write was acknowledged, and a sample of them.
    pub sample: Option<(Vec<Time>, Vec<AckedWrite>)>,
    /// Messages that servers sent each other within the window. On a stream each piece counts, and so does each grant of room.
    pub server_messages: u64,
    /// Flushes that have ended on servers within the window.
    pub flushes: u64,
    /// Bytes that servers sent each other within the window, with the headers of packets.
    pub server_bytes: u64,
    /// Messages that servers and clients sent within the window, by kind. Their bytes are without headers.
    pub sent: Vec<(&'static str, Traffic)>,
    /// For each write, the time from its acknowledgement until the start of the last read that missed it, ascending. Only
    /// [`Measures::Traffic`](crate::run::Measures::Traffic) fills it.
    pub staleness: Vec<Span>,
    /// The busiest link between servers, disk and processor of a server, as far as the scenario limits them.
    pub loads: Vec<ResourceLoad>,
}

/// An operation of a client, with its times.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TimedOperation {
    /// Name of its kind.
    pub name: Name,
    /// Time of its invocation.
    pub invoked: Time,
    /// Time and outcome of its end; none if it stayed open.
    pub ended: Option<(Time, Outcome<()>)>,
}

impl TimedOperation {
    /// Time of its response, if it succeeded.
    pub fn succeeded(&self) -> Option<Time> {
        match self.ended {
            Some((at, Outcome::Ok(()))) => Some(at),
            _ => None,
        }
    }
}

/// Load of a link, a disk or a processor.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ResourceLoad {
    /// `link`, `disk` or `processor`.
    pub kind: &'static str,
    /// Its server, or both ends of a link: `n1 to n2`.
    pub name: String,
    /// Time that the work of the window takes. For a disk that is the time of its bytes, since one flush can cover any number of writes.
    pub busy: Span,
}

impl Performance {
    pub(crate) fn new(
        setup: &Setup,
        headers: Headers<'_>,
        readings: Readings,
        (origin, ended): (Time, Time),
    ) -> Performance {
        let operations = headers.map(|it| TimedOperation {
            name: setup.operations[usize::from(it.operation)].clone(),
            invoked: it.invoked.at,
            ended: it.ended.map(|(moment, outcome)| (moment.at, outcome)),
        });
        let [before, after] = &readings.work;
        let link_bytes = growth(&before.link_bytes, &after.link_bytes);
        // Only real servers have another origin, and of these the meter follows no writes.
        let Range { start, end } = readings.window;
        let [start, end] = [start, end].map(|time| origin + time.since(Time::ZERO));
        Performance {
            window: start.min(ended)..end.min(ended),
            ended,
            operations: operations.collect(),
            sample: None,
            server_messages: after.messages.saturating_sub(before.messages),
            flushes: after.flushes.saturating_sub(before.flushes),
            server_bytes: link_bytes.iter().sum(),
            sent: sent(setup, &readings.work),
            staleness: Vec::new(),
            loads: loads(setup, &link_bytes, &readings.work),
            writes: readings.follows_writes.then_some(readings.writes),
        }
    }

    /// Adds what was measured from outside: when each write was acknowledged, and a sample of them.
    pub fn add_sample(&mut self, (acks, sampled): (Vec<Time>, Vec<Sampled>)) {
        let write = |(invoked, acked, spread)| AckedWrite {
            invoked,
            acked,
            spread,
            durable: None,
            is_replaced: false,
        };
        self.sample = Some((acks, sampled.into_iter().map(write).collect()));
    }

    /// Adds the load of the busiest processor of a program.
    pub fn add_processor(&mut self, name: String, busy: Span) {
        self.loads.push(ResourceLoad {
            kind: "processor",
            name,
            busy,
        });
    }

    /// The writes whose way to the replicas is known: all, or a sample.
    pub fn followed(&self) -> Option<&[AckedWrite]> {
        self.writes
            .as_deref()
            .or(self.sample.as_ref().map(|it| &it.1[..]))
    }

    /// Length of the window.
    pub fn duration(&self) -> Span {
        self.window.end.since(self.window.start)
    }

    /// A count within the window as a rate a second.
    pub fn per_second(&self, count: usize) -> f64 {
        count as f64 * 1e9 / self.duration().as_nanos().max(1) as f64
    }

    /// Number of operations that succeeded within the window.
    pub fn succeeded(&self) -> usize {
        let responses = self.operations.iter().filter_map(TimedOperation::succeeded);
        responses.filter(|at| self.window.contains(at)).count()
    }

    /// Latencies of the successful operations that began within the window, ascending.
    pub fn latencies(&self) -> Vec<Span> {
        let begun = self.operations.iter();
        let begun = begun.filter(|it| self.window.contains(&it.invoked));
        ascending(begun.filter_map(|it| Some(it.succeeded()?.since(it.invoked))))
    }

    fn count_writes(&self, counts: impl Fn(&AckedWrite) -> bool) -> Option<usize> {
        Some(self.writes.as_ref()?.iter().filter(|it| counts(it)).count())
    }

    fn spreads_in_window(&self, write: &AckedWrite) -> bool {
        write.spread.is_some_and(|at| self.window.contains(&at))
    }

    /// Number of writes that were acknowledged within the window.
    pub fn acknowledged(&self) -> Option<usize> {
        let of_sample = || {
            Some(
                self.sample
                    .as_ref()?
                    .0
                    .iter()
                    .filter(|it| self.window.contains(it))
                    .count(),
            )
        };
        self.count_writes(|it| self.window.contains(&it.acked))
            .or_else(of_sample)
    }

    /// Number of writes that reached their last replica within the window.
    pub fn replicated(&self) -> Option<usize> {
        self.count_writes(|it| !it.is_replaced && self.spreads_in_window(it))
    }

    /// Number of writes that left the backlog within the window because newer ones replaced them.
    pub fn replaced(&self) -> Option<usize> {
        self.count_writes(|it| it.is_replaced && self.spreads_in_window(it))
    }

    /// Number of acknowledged writes that some replica lacked just before an instant.
    pub fn backlog_at(&self, at: Time) -> Option<usize> {
        self.count_writes(|it| it.acked < at && it.spread.is_none_or(|spread| spread >= at))
    }

    /// Largest backlog within the window.
    pub fn largest_backlog(&self) -> Option<usize> {
        let writes = self.writes.as_ref()?;
        let spread = writes.iter().filter_map(|it| it.spread);
        let spread = ascending(spread.map(|at| at.since(Time::ZERO)));
        let after_each = (1..)
            .zip(writes)
            .filter(|it| it.1.acked >= self.window.start);
        let backlogs = after_each.map(|(acked, write): (usize, _)| {
            let gone = spread.partition_point(|at| Time::ZERO + *at <= write.acked);
            acked.saturating_sub(gone)
        });
        backlogs.chain(self.backlog_at(self.window.start)).max()
    }

    /// Lag of a write. One that some replica still lacks counts with its age at the end of the run.
    pub fn lag(&self, write: &AckedWrite) -> Span {
        write.spread.unwrap_or(self.ended).since(write.acked)
    }

    /// Lags of the writes that were acknowledged within the window, ascending.
    pub fn lags(&self) -> Option<Vec<Span>> {
        let writes = self.followed()?.iter();
        let writes = writes.filter(|it| self.window.contains(&it.acked));
        Some(ascending(writes.map(|it| self.lag(it))))
    }

    /// Time from an instant until every replica has the writes that were acknowledged before it; none if one still lacks some at the
    /// end of the run.
    pub fn catch_up(&self, from: Time) -> Option<Span> {
        let writes = self.followed().into_iter().flatten();
        let mut missed = writes.filter(|it| it.acked < from);
        let last = missed.try_fold(from, |last, it| Some(last.max(it.spread?)))?;
        Some(last.since(from))
    }

    /// Bytes between servers for each replicated write; none if no write was replicated.
    pub fn bytes_per_replicated_write(&self) -> Option<f64> {
        let replicated = self.replicated().filter(|count| *count > 0)?;
        Some(self.server_bytes as f64 / replicated as f64)
    }
}

pub(crate) fn ascending(spans: impl Iterator<Item = Span>) -> Vec<Span> {
    let mut spans: Vec<Span> = spans.collect();
    spans.sort_unstable();
    spans
}

/// Growth of each counter. Before the first reading there are none.
fn growth(before: &[u64], after: &[u64]) -> Vec<u64> {
    let before = before.iter().chain(std::iter::repeat(&0));
    after.iter().zip(before).map(|(a, b)| a - b).collect()
}

fn sent(setup: &Setup, [before, after]: &[Work; 2]) -> Vec<(&'static str, Traffic)> {
    let growth = after.sent.iter().enumerate().map(|(kind, after)| {
        let before = before.sent.get(kind).copied().unwrap_or_default();
        Traffic {
            messages: after.messages - before.messages,
            bytes: after.bytes - before.bytes,
        }
    });
    setup.messages.iter().copied().zip(growth).collect()
}

fn loads(setup: &Setup, link_bytes: &[u64], [before, after]: &[Work; 2]) -> Vec<ResourceLoad> {
    let busiest = |work: &[u64]| {
        (0..work.len())
            .rev()
            .zip(work.iter().copied().rev())
            .max_by_key(|it| it.1)
    };
    let (servers, mut loads) = (&setup.servers, Vec::new());
    let mut add = |kind, name, busy| loads.push(ResourceLoad { kind, name, busy });
    if let Some((capacity, (link, bytes))) = setup.network.capacity.zip(busiest(link_bytes)) {
        let (from, to) = (servers[link / servers.len()], servers[link % servers.len()]);
        add(
            "link",
            format!("{from} to {to}"),
            capacity.transmission_time(bytes),
        );
    }
    let disk = busiest(&growth(&before.disk_bytes, &after.disk_bytes));
    if let Some((bandwidth, (server, bytes))) = setup.disk.bandwidth.zip(disk) {
        let nanos = u128::from(bytes) * 1_000_000_000 / u128::from(bandwidth);
        add(
            "disk",
            servers[server].to_string(),
            Span::nanos(nanos as u64),
        );
    }
    let nanos =
        |work: &Work| -> Vec<u64> { work.cpu_time.iter().map(|it| it.as_nanos()).collect() };
    let cpu = busiest(&growth(&nanos(before), &nanos(after)));
    if let Some((server, nanos)) = cpu.filter(|_| setup.cpu.counts()) {
        add("processor", servers[server].to_string(), Span::nanos(nanos));
    }
    loads
}

/// Percentile of sorted samples, by nearest rank.
pub fn percentile(sorted: &[Span], percent: usize) -> Option<Span> {
    per_mille(sorted, percent * 10)
}

/// The same in thousandths.
pub fn per_mille(sorted: &[Span], of_a_thousand: usize) -> Option<Span> {
    let rank = (sorted.len() * of_a_thousand).div_ceil(1000).max(1);
    sorted.get(rank - 1).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_by_nearest_rank() {
        let samples: Vec<Span> = (1..=100).map(Span::millis).collect();
        assert_eq!(percentile(&samples, 50), Some(Span::millis(50)));
        assert_eq!(percentile(&samples, 99), Some(Span::millis(99)));
        assert_eq!(percentile(&samples[..1], 99), Some(Span::millis(1)));
        assert_eq!(percentile(&[], 50), None);
    }
}
