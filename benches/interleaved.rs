//! Interleaved measurements. Competitors run in short turns one after another, so that other load on the machine affects all
//! of them alike.

use std::hint::black_box;
use std::time::Instant;

/// Whether the bench runs as a test, which needs no stable results.
pub(crate) fn is_test() -> bool {
    std::env::args().any(|argument| argument == "--test")
}

/// Runs a piece of work. Returns its result and duration in nanoseconds.
#[expect(clippy::disallowed_methods, reason = "benches measure real time")]
pub(crate) fn time<T>(work: impl FnOnce() -> T) -> (T, f64) {
    let begun = Instant::now();
    let outcome = black_box(work());
    (outcome, begun.elapsed().as_nanos() as f64)
}

pub(crate) fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut sorted: Vec<f64> = values.collect();
    sorted.sort_unstable_by(f64::total_cmp);
    sorted[sorted.len() / 2]
}
