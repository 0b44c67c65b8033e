//! What the supervisor of netsplit cannot do in safe Rust. No other package has unsafe code.
//!
//! This package promises nothing. Depend on `netsplit-sim`.
//!
//! | module | holds |
//! |---|---|
//! | `traps` | the traps of `rdtsc` and `cpuid` in the supervisor's own threads |
//! | `area`, `heap` | memory that a thread shares with its guests, and the allocator that uses it |
//! | `visit`, `carrier`, `switch` | the supervisor's own code, run in the process of a guest |
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

mod area;
mod carrier;
mod heap;
mod switch;
mod traps;
mod visit;

pub use area::{AREAS, allow_visits, shared_memory};
pub use carrier::within;
pub use heap::Heap;
pub use traps::{cpuid, keep_traps, lift_traps, set_traps};
pub use visit::{Calls, Host, NEVER, Ran, VECTOR_BYTES, go_home, trampoline};
