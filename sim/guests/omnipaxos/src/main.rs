//! The crate `omnipaxos` as published, as a system under test: a linearizable key-value store on its log.
//!
//! ```text
//! cargo run -p netsplit-omnipaxos                                     # its scenarios
//! cargo run -p netsplit-omnipaxos -- sweep omnipaxos --seeds 0..1000
//! cargo run -p netsplit-omnipaxos -- replay sim/guests/omnipaxos/scenarios/crashes.toml --seed 3 --trace
//! ```
//!
//! The crate contains the algorithm, and leaves the rest to its application: [`storage`] keeps its state, [`links`] connect the servers,
//! [`server`] hands it messages and ticks and carries out the results, and [`state_machine`] executes decided entries. The log is never
//! compacted, and the servers never change.

mod bugs;
mod client;
mod invariants;
mod links;
mod message;
mod mode;
mod options;
mod protocol;
mod server;
mod state_machine;
mod storage;
#[cfg(test)]
mod tests;

use std::process::ExitCode;

use netsplit_sim::Source;

use crate::protocol::OmniPaxos;

macro_rules! scenarios {
    ($($name:literal),* $(,)?) => {
        vec![$(Source::new(
            concat!("sim/guests/omnipaxos/scenarios/", $name),
            include_str!(concat!("../scenarios/", $name)),
        )),*]
    };
}

/// Embedded scenarios.
fn scenarios() -> Vec<Source> {
    scenarios![
        "crashes.toml",
        "lost_disks.toml",
        "partial_connectivity.toml",
        "partitions.toml",
        "must_fail/datagrams.toml",
        "must_fail/forgets_responses.toml",
        "must_fail/overwritten_log.toml",
        "must_fail/skips_flush.toml",
        "must_fail/splits_atomic_writes.toml",
        "weakness/resent_promises.toml",
    ]
}

fn main() -> ExitCode {
    netsplit_sim::main(&[&OmniPaxos], &scenarios())
}
