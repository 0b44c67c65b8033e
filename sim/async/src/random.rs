//! Random numbers of a process, from the seed of the run.
//!
//! Generators of the crate `rand`, in any version, take their seed from [`seed`]:
//! `StdRng::from_seed(netsplit_async::random::seed())`.

use crate::context::{system, try_system};

/// A random number.
#[must_use]
pub fn bits() -> u64 {
    system(|system| system.random.bits())
}

/// A uniform number in `0..end`; zero if `end` is zero.
#[must_use]
pub fn below(end: u64) -> u64 {
    ((u128::from(bits()) * u128::from(end)) >> 64) as u64
}

/// Fills a buffer with random bytes, as `getrandom` does.
pub fn fill(buffer: &mut [u8]) {
    for chunk in buffer.chunks_mut(8) {
        chunk.copy_from_slice(&bits().to_le_bytes()[..chunk.len()]);
    }
}

/// Seed for a generator of the crate `rand`.
#[must_use]
pub fn seed() -> [u8; 32] {
    let mut seed = [0; 32];
    fill(&mut seed);
    seed
}

/// Index of the branch that `select!` polls first.
#[doc(hidden)]
#[must_use]
pub fn first_branch(branches: u32) -> u32 {
    let first = try_system(|system| system.random.below(branches as usize));
    first.unwrap_or(0) as u32
}
