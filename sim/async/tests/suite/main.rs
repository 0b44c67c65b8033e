//! Processes of async code in simulated worlds.

mod checks;
mod conformance;
mod durability;
mod files;
mod network;
mod simulate;
mod stop;
mod tasks;
