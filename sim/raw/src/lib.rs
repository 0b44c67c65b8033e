//! What the supervisor of netsplit cannot do in safe Rust. No other package has unsafe code.
//!
//! This package promises nothing. Depend on `netsplit-sim`.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

mod traps;

pub use traps::{cpuid, keep_traps, lift_traps, set_traps};
