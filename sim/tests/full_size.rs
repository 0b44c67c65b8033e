//! Sizes of slow tests. `.ci/run --all` sets `SEEDS`, and so runs the full ones.

/// The quick size, or the full one if `SEEDS` is set to any number.
pub(crate) fn quick_or_full<T>(quick: T, full: T) -> T {
    match std::env::var_os("SEEDS") {
        None => quick,
        Some(_) => full,
    }
}
