//! Benchmarks of the sibling quorum, for `reports/sibling_quorum.md`.

pub(crate) mod add_backup;
pub(crate) mod failover;
mod observer;

use crate::Selection;

pub(crate) fn print(selection: &Selection) {
    print!("{}", include_str!("introduction.md"));
    if selection.starts("failover", "Failover time", include_str!("failover.md")) {
        for stops in [false, true] {
            for (timeouts, _) in failover::TIMEOUTS {
                print!("{}", failover::rows(timeouts, stops));
            }
        }
    }
    if selection.starts("register", "Adding a backup", include_str!("add_backup.md")) {
        for batch in [64, 512, 8192] {
            print!("{}", add_backup::row(batch));
        }
    }
}
