//! Tests as users write them.

mod claims;
mod clusters;
mod escapes;
mod failures;
mod faults;
mod settings;
#[path = "../src/smallest.rs"]
mod smallest;
mod store;
mod tutorial;
