//! Tests as users write them.

mod abandoning;
mod claims;
mod clusters;
mod comparisons;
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
mod streams;
#[cfg(feature = "tools")]
mod tools;
mod tutorial;
mod values;
mod workloads;
