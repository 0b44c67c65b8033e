//! A store for tokio on the simulated network and disk, with the whole command line of netsplit.
//!
//! ```text
//! cargo run --example store                    # its scenarios
//! cargo run --example store -- sweep store --bug skip_sync
//! ```

mod adapter;
mod service;

/// Runtime of the service: the simulation's.
mod rt {
    pub(crate) use netsplit_async::{fs, net, select, spawn};
}

use std::process::ExitCode;

use netsplit_async::Async;
use netsplit_sim::Source;

use crate::adapter::Store;

fn scenarios() -> [Source; 3] {
    [
        Source::new(
            "scenarios/crashes.toml",
            include_str!("scenarios/crashes.toml"),
        ),
        Source::new(
            "scenarios/disk_full.toml",
            include_str!("scenarios/disk_full.toml"),
        ),
        Source::new(
            "scenarios/skip_sync.toml",
            include_str!("scenarios/skip_sync.toml"),
        ),
    ]
}

fn main() -> ExitCode {
    netsplit_sim::main(&[&Async::new(Store)], &scenarios())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_end_as_expected() {
        for scenario in scenarios() {
            netsplit_sim::assert_scenario(&[&Async::new(Store)], &scenario);
        }
    }
}
