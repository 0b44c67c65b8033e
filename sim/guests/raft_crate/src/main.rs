//! The crate `raft`, which is the core of TiKV's Raft, as a system under test. It runs with the scenarios, invariants and checkers
//! of this project's own Raft.
//!
//! ```text
//! cargo run --release -p netsplit-raft-crate             # all scenarios
//! cargo run --release -p netsplit-raft-crate -- sweep raft --seeds 0..1000
//! cargo run --release -p netsplit-raft-crate -- replay scenarios/raft/figure_8.toml --seed 3 --trace
//! ```
//!
//! The crate contains the algorithm, and leaves the rest to its application: [`store`] keeps the log, [`server`] persists, sends and
//! applies what a `Ready` contains, [`reads`] wait for a read index, [`admin`] changes the [`membership`], and [`tick`] drives the
//! logical clock. Records on disk, the state machine and the clients are those of this project's own Raft, so that its invariants
//! can inspect the crate.

mod admin;
mod bugs;
mod client;
mod membership;
mod message;
mod mode;
mod protocol;
mod reads;
mod requests;
mod server;
mod store;
#[cfg(test)]
mod tests;
mod tick;

use std::process::ExitCode;

use netsplit_sim::{Source, shipped};

use crate::protocol::RaftCrate;

/// Scenarios of this project's own Raft that do not fit the crate, each with the reason.
const EXCLUDED: &[(&str, &str)] = &[
    (
        "scenarios/raft/dies_in_the_middle_of_a_snapshot.toml",
        "the crate sends a snapshot in one message",
    ),
    (
        "scenarios/raft/lease_reads.toml",
        "the crate violates it: see `weakness/lease_reads.toml`",
    ),
    (
        "scenarios/raft/minority_and_majority.toml",
        "it expects a deposed leader; leaders of the crate always step down earlier",
    ),
    (
        "scenarios/weakness/raft/lease_beyond_the_drift.toml",
        "the crate violates it without clock drift",
    ),
    (
        "scenarios/weakness/raft/changes_before_its_own_term.toml",
        "the crate always waits, and has no option for it",
    ),
    (
        "scenarios/weakness/raft/snapshots_overload_the_disk.toml",
        "the crate recovers from the overload of its first seed",
    ),
    (
        "scenarios/weakness/raft/deaf_server_without_pre_vote.toml",
        "the crate recovers with its one seed",
    ),
    ("scenarios/raft/leader_with_a_hung_disk.toml", SLOW_DISKS),
    ("scenarios/raft/follower_with_a_hung_disk.toml", SLOW_DISKS),
    ("scenarios/raft/slow_disks_and_snapshots.toml", SLOW_DISKS),
    ("scenarios/weakness/raft/no_disk_timeout.toml", SLOW_DISKS),
    (
        "scenarios/weakness/raft/election_on_slow_disks.toml",
        SLOW_DISKS,
    ),
];

const SLOW_DISKS: &str = "the guest has neither `heartbeats_past_flush` nor `disk_timeout`";

/// Scenarios for the crate only.
const CRATE_ONLY: &[(&str, &str)] = &[
    (
        "must_fail/sends_before_it_persists.toml",
        include_str!("../scenarios/must_fail/sends_before_it_persists.toml"),
    ),
    (
        "must_fail/persists_in_memory.toml",
        include_str!("../scenarios/must_fail/persists_in_memory.toml"),
    ),
    (
        "must_fail/reads_without_an_index.toml",
        include_str!("../scenarios/must_fail/reads_without_an_index.toml"),
    ),
    (
        "must_fail/ticks_while_it_installs.toml",
        include_str!("../scenarios/must_fail/ticks_while_it_installs.toml"),
    ),
    (
        "must_fail/passes_duplicate_reads.toml",
        include_str!("../scenarios/must_fail/passes_duplicate_reads.toml"),
    ),
    (
        "must_fail/only_voter_leads_at_once.toml",
        include_str!("../scenarios/must_fail/only_voter_leads_at_once.toml"),
    ),
    (
        "must_fail/only_voter_ticks_while_it_flushes.toml",
        include_str!("../scenarios/must_fail/only_voter_ticks_while_it_flushes.toml"),
    ),
    (
        "must_fail/ignores_stale_candidates.toml",
        include_str!("../scenarios/must_fail/ignores_stale_candidates.toml"),
    ),
    (
        "regressions/single_voters_lose_power.toml",
        include_str!("../scenarios/regressions/single_voters_lose_power.toml"),
    ),
    (
        "regressions/voters_that_just_broke.toml",
        include_str!("../scenarios/regressions/voters_that_just_broke.toml"),
    ),
    (
        "weakness/fast_clock_blocks_elections.toml",
        include_str!("../scenarios/weakness/fast_clock_blocks_elections.toml"),
    ),
    (
        "weakness/lease_reads.toml",
        include_str!("../scenarios/weakness/lease_reads.toml"),
    ),
];

/// The scenarios and known limitations of this project's own Raft, except [`EXCLUDED`], and those in [`CRATE_ONLY`].
fn scenarios() -> Vec<Source> {
    let is_included = |source: &Source| {
        let folders = ["scenarios/raft/", "scenarios/weakness/raft/"];
        let is_raft = folders.iter().any(|folder| source.path.starts_with(folder));
        is_raft && EXCLUDED.iter().all(|(path, _)| *path != source.path)
    };
    let own = CRATE_ONLY.iter().map(|(name, text)| {
        let path = format!("sim/guests/raft_crate/scenarios/{name}");
        Source::new(path, *text)
    });
    let shared = shipped::all().into_iter().filter(is_included);
    shared.chain(own).collect()
}

fn main() -> ExitCode {
    netsplit_sim::main(&[&RaftCrate], &scenarios())
}
