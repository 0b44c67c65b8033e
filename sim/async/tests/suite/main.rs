//! Processes of async code in simulated worlds.

mod checks;
mod clusters;
mod conformance;
mod differential;
mod durability;
mod example_adapter;
mod failure_detector;
mod files;
mod forks;
mod network;
mod races;
mod shared_files;
mod simulate;
mod stop;
mod tasks;

use example_adapter::service;
