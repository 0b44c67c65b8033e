//! Interleaved measurements. Competitors run in short turns one after another, so that other load on the machine affects all
//! of them alike. A turn is measured in processor time, which leaves out the time in which other processes had the core.

use std::hint::black_box;
use std::time::Duration;

/// Whether the bench runs as a test, which needs no stable results.
pub(crate) fn is_test() -> bool {
    std::env::args().any(|argument| argument == "--test")
}

/// Processor time of all threads of this process.
#[cfg(unix)]
fn clock() -> Duration {
    let spent = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    Duration::try_from(spent).expect("processor time is not negative")
}

/// Wall time, in place of processor time.
#[cfg(not(unix))]
fn clock() -> Duration {
    static START: std::sync::OnceLock<std::time::Instant> = std::sync::OnceLock::new();
    #[expect(clippy::disallowed_methods, reason = "benches measure real time")]
    START.get_or_init(std::time::Instant::now).elapsed()
}

/// Runs a piece of work. Returns its result and its processor time in nanoseconds. Reading the clock is a system call, so the work
/// should take tens of microseconds at least.
pub(crate) fn time<T>(work: impl FnOnce() -> T) -> (T, f64) {
    let begun = clock();
    let outcome = black_box(work());
    (outcome, (clock() - begun).as_nanos() as f64)
}

pub(crate) fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut sorted: Vec<f64> = values.collect();
    sorted.sort_unstable_by(f64::total_cmp);
    sorted[sorted.len() / 2]
}
