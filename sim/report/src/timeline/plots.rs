//! Data of the plots over time: latency, throughput, lag and backlog. Times are in microseconds.

use netsplit::{Outcome, SortedMap, Time};
use netsplit_testbed::performance::{AckedWrite, Performance, TimedOperation};
use serde::Serialize;

use super::outline::Grid;
use super::scatter::{Point, Scatter};
use super::size::micros;

/// Largest number of steps in which rates are counted. The script joins them to suit its window.
const MOST_STEPS: u64 = 3000;

#[derive(Serialize)]
pub(super) struct Plots {
    /// Length of a step of the counts.
    step: u64,
    /// Operations by the time of their invocation.
    latency: Scatter,
    /// Operations that ended in each step.
    ok: Vec<u32>,
    failed: Vec<u32>,
    unknown: Vec<u32>,
    /// None if the mode does not track its writes.
    replication: Option<Replication>,
}

#[derive(Serialize)]
struct Replication {
    /// Writes by the time of their acknowledgement.
    lag: Scatter,
    /// Writes that joined the backlog in each step, and those that left it.
    acknowledged: Vec<u32>,
    replicated: Vec<u32>,
    replaced: Vec<u32>,
    /// Largest backlog of each step.
    backlog: Vec<u32>,
}

impl Plots {
    pub(super) fn of(performance: &Performance) -> Plots {
        let grid = round_grid(micros(performance.ended));
        let operations = &performance.operations;
        let ended_as = |outcome: Outcome<()>| {
            let ends = operations.iter().filter_map(|it| it.ended.as_ref());
            counts(grid, ends.filter(|it| it.1 == outcome).map(|it| it.0))
        };
        let writes = performance.writes.as_deref();
        Plots {
            step: grid.step,
            latency: latencies(operations),
            ok: ended_as(Outcome::Ok(())),
            failed: ended_as(Outcome::Failed),
            unknown: ended_as(Outcome::Unknown),
            replication: writes.map(|writes| Replication::of(writes, grid)),
        }
    }
}

impl Replication {
    fn of(writes: &[AckedWrite], grid: Grid) -> Replication {
        let left = |is_replaced: bool| {
            let writes = writes.iter().filter(|it| it.is_replaced == is_replaced);
            counts(grid, writes.filter_map(|it| it.spread))
        };
        Replication {
            lag: lags(writes),
            acknowledged: counts(grid, writes.iter().map(|it| it.acked)),
            replicated: left(false),
            replaced: left(true),
            backlog: largest_backlogs(writes, grid),
        }
    }
}

/// Steps of a round length, such as 200 ms, that cover a run.
fn round_grid(ended: u64) -> Grid {
    let lengths = (0..18).flat_map(|power| [1, 2, 5].map(|digit| digit * 10u64.pow(power)));
    let mut fitting = lengths.filter(|step| ended / step < MOST_STEPS);
    let step = fitting.next().unwrap_or(u64::MAX);
    let count = (ended / step) as usize + 1;
    Grid { step, count }
}

fn counts(grid: Grid, instants: impl Iterator<Item = Time>) -> Vec<u32> {
    let mut counts = vec![0; grid.count];
    instants.for_each(|at| counts[grid.place(micros(at))] += 1);
    counts
}

fn latencies(operations: &[TimedOperation]) -> Scatter {
    Scatter::of(operations.iter().map(|operation| {
        let outcome = match operation.ended {
            Some((_, Outcome::Ok(()))) => "ok",
            Some((_, Outcome::Failed)) => "failed",
            Some((_, Outcome::Unknown)) => "unknown",
            None => "open",
        };
        let until = operation.ended.as_ref().map(|it| it.0);
        (&*operation.name, outcome, point(operation.invoked, until))
    }))
}

fn lags(writes: &[AckedWrite]) -> Scatter {
    Scatter::of(writes.iter().map(|write| {
        let outcome = match (write.spread, write.is_replaced) {
            (None, _) => "open",
            (Some(_), false) => "replicated",
            (Some(_), true) => "replaced",
        };
        ("write", outcome, point(write.acked, write.spread))
    }))
}

fn point(from: Time, until: Option<Time>) -> Point {
    let took = until.map(|until| until.since(from).as_nanos().div_ceil(1000));
    Point::new(micros(from), took)
}

fn largest_backlogs(writes: &[AckedWrite], grid: Grid) -> Vec<u32> {
    let mut changes: SortedMap<u64, i32> = SortedMap::new();
    for write in writes {
        *changes.entry(micros(write.acked)).or_default() += 1;
        if let Some(spread) = write.spread {
            *changes.entry(micros(spread)).or_default() -= 1;
        }
    }
    let (mut changes, mut backlog) = (changes.into_iter().peekable(), 0u32);
    let largest_of_step = |place: usize| {
        let mut largest = backlog;
        while let Some((_, change)) = changes.next_if(|it| grid.place(it.0) == place) {
            backlog = backlog.saturating_add_signed(change);
            largest = largest.max(backlog);
        }
        largest
    };
    (0..grid.count).map(largest_of_step).collect()
}
