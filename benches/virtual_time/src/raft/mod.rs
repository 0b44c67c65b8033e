//! Benchmarks of Raft, for `reports/raft.md`.

mod catch_up;
pub(crate) mod failover;
mod observer;

use crate::Selection;

pub(crate) fn print(selection: &Selection) {
    print!("{}", include_str!("introduction.md"));
    if selection.starts("failover", "Failover time", include_str!("failover.md")) {
        for fault in failover::FAULTS {
            print!("{}", failover::row(fault));
        }
    }
    let title = "Catch-up of an empty replica";
    if selection.starts("catch_up", title, include_str!("catch_up.md")) {
        print!("{}", catch_up::log(1_000_000));
        print!("{}", catch_up::snapshot(100_000));
    }
}
