//! The service in the simulation: the same files as in production, with another `rt`.
//!
//! ```text
//! cargo run -p netsplit-kv-http                                          # its scenarios
//! cargo run -p netsplit-kv-http -- replay scenarios/crashes.toml --seed 3 --trace
//! cargo run -p netsplit-kv-http -- sweep kv_http --bug skip_sync
//! ```

mod adapter;
mod service;

/// Runtime of the service: the simulation's.
mod rt {
    pub(crate) use netsplit_async::{fs, net, select, signal, spawn, time};
}

use std::process::ExitCode;

use netsplit_async::Async;
use netsplit_sim::Source;

use crate::adapter::KvHttp;

/// Embedded scenarios.
fn scenarios() -> [Source; 5] {
    [
        (
            "scenarios/cancelled_requests.toml",
            include_str!("../scenarios/cancelled_requests.toml"),
        ),
        (
            "scenarios/crashes.toml",
            include_str!("../scenarios/crashes.toml"),
        ),
        (
            "scenarios/disk_full.toml",
            include_str!("../scenarios/disk_full.toml"),
        ),
        (
            "scenarios/partitions.toml",
            include_str!("../scenarios/partitions.toml"),
        ),
        (
            "scenarios/skip_sync.toml",
            include_str!("../scenarios/skip_sync.toml"),
        ),
    ]
    .map(|(path, text)| Source::new(path, text))
}

fn main() -> ExitCode {
    netsplit_sim::main(&[&Async::new(KvHttp)], &scenarios())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_end_as_expected() {
        for scenario in scenarios() {
            netsplit_sim::assert_scenario(&[&Async::new(KvHttp)], &scenario);
        }
    }
}
