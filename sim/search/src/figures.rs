//! Figures of a run as plain numbers, and their median and range over seeds.
//!
//! A [`Performance`] lists every operation. It is reduced to these as soon as its run ends, so memory does not grow with the seeds.

use netsplit::sorted::SharedSort;
use netsplit::{Span, Time};
use netsplit_testbed::performance::{Performance, percentile};
use netsplit_testbed::run::Run;

/// A measured quantity. Rates are a second, and times in virtual milliseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Figure {
    /// Operations that clients begin.
    Offered,
    /// Operations that succeed.
    Ok,
    /// Writes that reach every replica.
    Replicated,
    /// Writes that a newer one replaces on their way.
    Replaced,
    /// Median latency of the operations.
    LatencyP50,
    /// Its 99th percentile.
    LatencyP99,
    /// Its maximum.
    LatencyMax,
    /// Median time until a write has reached every replica.
    LagP50,
    /// Its 99th percentile.
    LagP99,
    /// Its maximum.
    LagMax,
    /// Writes that are still on their way.
    Backlog,
    /// Bytes sent for each replicated write.
    Bytes,
    /// Longest time in which no operation succeeded.
    Outage,
    /// Time until the first operation succeeds.
    FirstSuccess,
}

impl Figure {
    pub(crate) const LATENCY: [Figure; 3] =
        [Figure::LatencyP50, Figure::LatencyP99, Figure::LatencyMax];

    /// All figures in the order of their declaration, each with its key in files and its heading in tables.
    const TABLE: [(Figure, &str, &str); 14] = [
        (Figure::Offered, "offered_per_s", "offered/s"),
        (Figure::Ok, "ok_per_s", "ok/s"),
        (Figure::Replicated, "replicated_per_s", "replicated/s"),
        (Figure::Replaced, "replaced_per_s", "replaced/s"),
        (Figure::LatencyP50, "latency_ms.p50", "p50 ms"),
        (Figure::LatencyP99, "latency_ms.p99", "p99 ms"),
        (Figure::LatencyMax, "latency_ms.max", "max ms"),
        (Figure::LagP50, "lag_ms.p50", "lag p50 ms"),
        (Figure::LagP99, "lag_ms.p99", "lag p99 ms"),
        (Figure::LagMax, "lag_ms.max", "lag max ms"),
        (Figure::Backlog, "backlog", "backlog"),
        (Figure::Bytes, "bytes_per_replicated_write", "B/write"),
        (Figure::Outage, "outage_ms", "outage ms"),
        (Figure::FirstSuccess, "first_success_ms", "start ms"),
    ];

    /// In the order of tables.
    pub fn all() -> impl Iterator<Item = Figure> {
        Figure::TABLE.into_iter().map(|row| row.0)
    }

    /// Key in JSON and CSV. A dot separates an object from its member.
    pub fn key(self) -> &'static str {
        Figure::TABLE[self as usize].1
    }

    /// Heading in tables.
    pub fn heading(self) -> &'static str {
        Figure::TABLE[self as usize].2
    }
}

/// Figures of one run. One that the run has no samples for is missing.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct Figures([Option<f64>; Figure::TABLE.len()]);

impl Figures {
    /// Figures within the window of a measurement.
    pub fn of(performance: &Performance) -> Figures {
        let mut figures = Figures::default();
        let invoked = performance.operations.iter().map(|it| it.invoked);
        let begun = invoked.filter(|at| performance.window.contains(at));
        for (figure, count) in [
            (Figure::Offered, Some(begun.count())),
            (Figure::Ok, Some(performance.succeeded())),
            (Figure::Replicated, performance.replicated()),
            (Figure::Replaced, performance.replaced()),
        ] {
            figures.set(figure, count.map(|count| performance.per_second(count)));
        }
        figures.set_times(Figure::LATENCY, &performance.latencies());
        let lag = [Figure::LagP50, Figure::LagP99, Figure::LagMax];
        figures.set_times(lag, &performance.lags().unwrap_or_default());
        let backlog = performance.largest_backlog();
        figures.set(Figure::Backlog, backlog.map(|writes| writes as f64));
        figures.set(Figure::Bytes, performance.bytes_per_replicated_write());
        figures
    }

    /// Figures of a checked run, which has an outage too.
    pub fn of_run(run: &Run, performance: Option<&Performance>) -> Figures {
        let mut figures = performance.map(Figures::of).unwrap_or_default();
        let outage = run.outages.longest.map(|it| it.lasted);
        let outage = outage
            .or_else(|| longest_short_wait(performance?, run.origin + run.waits.first_success?));
        let outage = outage.unwrap_or(Span::ZERO);
        figures.set(Figure::Outage, Some(outage.as_millis_f64()));
        figures.set(
            Figure::FirstSuccess,
            run.waits.first_success.map(Span::as_millis_f64),
        );
        figures
    }

    pub(crate) fn set_times(&mut self, figures: [Figure; 3], ascending: &[Span]) {
        for (figure, percent) in figures.into_iter().zip([50, 99, 100]) {
            let time = percentile(ascending, percent);
            self.set(figure, time.map(Span::as_millis_f64));
        }
    }

    /// The value of a figure, if the run has one.
    pub fn get(&self, figure: Figure) -> Option<f64> {
        self.0[figure as usize]
    }

    /// Sets or removes the value of a figure.
    pub fn set(&mut self, figure: Figure, value: Option<f64>) {
        self.0[figure as usize] = value;
    }
}

/// Longest time below a second in which a client waited, and no operation succeeded, after the system had `started`.
///
/// A run takes a wait of less than ten latencies for no outage. Across regions that can be a whole failover, and its cell would seem the
/// best with an outage of zero. A longer wait that the run has not counted is one of a client that was paused.
fn longest_short_wait(performance: &Performance, started: Time) -> Option<Span> {
    let operations = performance.operations.iter();
    let served = operations.filter_map(|it| Some((it.succeeded()?, it.invoked)));
    let mut served = Vec::from_iter(served.filter(|it| performance.window.contains(&it.1)));
    served.sort_unstable();
    let mut waiting_since = Time::NEVER;
    let waits = (0..served.len()).rev().map(|place| {
        let (response, invoked) = served[place];
        waiting_since = waiting_since.min(invoked);
        let before = place.checked_sub(1).map_or(Time::ZERO, |it| served[it].0);
        response
            .max(started)
            .since(waiting_since.max(before).max(started))
    });
    waits.filter(|wait| *wait < Span::secs(1)).max()
}

/// A figure over several seeds.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Spread {
    /// Smallest value.
    pub least: f64,
    /// Of an even number of seeds, the mean of the two in the middle.
    pub median: f64,
    /// Largest value.
    pub most: f64,
}

impl Spread {
    /// Spread over the runs that have the figure.
    pub fn of(runs: &[Figures], figure: Figure) -> Option<Spread> {
        let mut values: Vec<f64> = runs.iter().filter_map(|it| it.get(figure)).collect();
        values.shared_sort_by(f64::total_cmp);
        let (least, most) = (*values.first()?, *values.last()?);
        let median = f64::midpoint(values[(values.len() - 1) / 2], values[values.len() / 2]);
        Some(Spread {
            least,
            median,
            most,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_is_in_the_order_of_the_variants() {
        assert!(Figure::all().zip(0..).all(|(it, at)| it as usize == at));
    }

    #[test]
    fn spread_leaves_out_runs_without_the_figure() {
        let runs = [Some(9.0), None, Some(1.0), Some(2.0), Some(4.0)].map(|value| {
            let mut figures = Figures::default();
            figures.set(Figure::LagMax, value);
            figures
        });
        let spread = Spread::of(&runs, Figure::LagMax).unwrap();
        assert_eq!((spread.least, spread.median, spread.most), (1.0, 3.0, 9.0));
        assert_eq!(Spread::of(&runs, Figure::Ok), None);
    }
}
