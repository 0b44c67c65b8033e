//! Rates and means within the window of a run.

use netsplit::{Span, Time};
use netsplit_testbed::performance::Performance;

/// Events a second, with a weight that falls to zero at both ends of the window.
///
/// A protocol that synchronises once in a period delivers in bursts. A plain count over four periods could be wrong by a quarter,
/// depending on where the window ends. With this weight the error is below one percent.
pub(super) fn smooth_rate(run: &Performance, events: impl Iterator<Item = Time>) -> f64 {
    let length = seconds(run.duration()).max(f64::MIN_POSITIVE);
    let weights = events.filter(|at| run.window.contains(at)).map(|at| {
        let x = seconds(at.since(run.window.start)) / length;
        30.0 * (x * (1.0 - x)) * (x * (1.0 - x))
    });
    weights.fold(0.0, |sum, weight| sum + weight) / length
}

/// Whether each operation that ended within the window has succeeded, and how long it took.
fn ended(run: &Performance) -> impl Iterator<Item = (bool, Span)> {
    run.operations.iter().filter_map(|operation| {
        let (at, _) = operation.ended.as_ref()?;
        let result = (operation.succeeded().is_some(), at.since(operation.invoked));
        run.window.contains(at).then_some(result)
    })
}

/// Share of the ended operations that succeeded, and their number.
pub(super) fn success(run: &Performance) -> (f64, f64) {
    let (ok, all) = (ended(run).filter(|it| it.0).count(), ended(run).count());
    (ok as f64 / all.max(1) as f64, all as f64)
}

/// Mean time for which an operation occupies its client, in seconds.
pub(super) fn mean_latency(run: &Performance) -> f64 {
    ended(run).map(|it| seconds(it.1)).sum::<f64>() / ended(run).count().max(1) as f64
}

pub(super) fn seconds(span: Span) -> f64 {
    span.as_millis_f64() / 1e3
}

/// Whole milliseconds.
pub(super) fn span(seconds: f64) -> Span {
    Span::millis((seconds * 1e3).round() as u64)
}
