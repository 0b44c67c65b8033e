//! The build of the program that makes the runs. A seed repeats its run only in the same build.

use std::hash::Hasher;
use std::io::Read as _;
use std::sync::LazyLock;

/// Fingerprint of this program, protocols included.
pub static BUILD: LazyLock<u64> = LazyLock::new(|| {
    /// Bytes that are read at a time. To hold a debug build in memory takes longer than most runs.
    const PART: u64 = 1 << 16;
    let mut hasher = rustc_hash::FxHasher::default();
    if let Ok(program) = std::env::current_exe().and_then(std::fs::File::open) {
        let mut part = Vec::new();
        while let Ok(1..) = (&program).take(PART).read_to_end(&mut part) {
            hasher.write(&part);
            part.clear();
        }
    }
    hasher.finish() >> 32
});
