//! Tests as users write them.

mod claims;
mod clusters;
mod convergence;
mod escapes;
mod failures;
mod faults;
mod last_write_wins;
mod reports;
mod settings;
#[path = "../src/smallest.rs"]
mod smallest;
mod store;
#[cfg(feature = "tools")]
mod tools;
mod tutorial;
mod workloads;
