//! The crate `openraft` as published, on its own runtime, network and storage traits, in the simulated world.
//!
//! ```text
//! cargo run --profile bench -p netsplit-openraft                      # its scenarios
//! cargo run --profile bench -p netsplit-openraft -- sweep openraft --seeds 0..100
//! cargo run --profile bench -p netsplit-openraft -- replay sim/guests/openraft/scenarios/crashes.toml --seed 3 --trace
//! ```
//!
//! The default profile has openraft's debug assertions.
//!
//! Another release is built after a change of `Cargo.lock`, here 0.10.0-alpha.24. Older interfaces have features: `alpha_37` for
//! releases 30 to 37, `alpha_29`, `alpha_28` for releases 25 to 28, and `alpha_24`.
//!
//! ```text
//! cargo update openraft --precise 0.10.0-alpha.24
//! cargo run --profile bench -p netsplit-openraft --features alpha_24 -- run sim/guests/openraft/scenarios/quorum.toml
//! git checkout Cargo.lock
//! ```

#[cfg(not(feature = "alpha_37"))]
mod append;
mod client;
mod convergence;
mod invariants;
mod log;
mod message;
mod mode;
mod network;
mod operator;
mod options;
mod replica;
mod runtime;
mod server;
mod shown_log;
mod state_machine;
mod store;
#[cfg(test)]
mod tests;
mod types;

use std::process::ExitCode;

use netsplit_async::Async;
use netsplit_sim::Source;

use crate::mode::OpenRaft;

macro_rules! scenarios {
    ($($name:literal),* $(,)?) => {
        vec![$(Source::new(
            concat!("sim/guests/openraft/scenarios/", $name),
            include_str!(concat!("../scenarios/", $name)),
        )),*]
    };
}

/// Embedded scenarios.
fn scenarios() -> Vec<Source> {
    scenarios![
        "crashes.toml",
        "empty_log.toml",
        "late_reports.toml",
        "long_round_trips.toml",
        "only_voter.toml",
        "partitions.toml",
        "power_failures.toml",
        "quorum.toml",
        "restored_leader.toml",
        "reused_log_id.toml",
        "short_timeout.toml",
        "skips_recovery.toml",
        "slow_link.toml",
        "snapshot_within_log.toml",
        "snapshots.toml",
        "stale_members.toml",
        "transfers.toml",
        "transfers_in_recovery.toml",
        "voters.toml",
    ]
}

fn main() -> ExitCode {
    netsplit_sim::main(&[&Async::new(OpenRaft)], &scenarios())
}
