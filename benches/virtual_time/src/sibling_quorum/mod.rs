//! Benchmarks of the sibling quorum, for `reports/sibling_quorum.md`.

pub(crate) mod add_backup;
pub(crate) mod failover;
mod observer;

use crate::Page;

pub(crate) fn measure(page: &mut Page) {
    page.add(include_str!("introduction.md"));
    if page.starts("failover", "Failover time", include_str!("failover.md")) {
        for stops in [false, true] {
            for (timeouts, _) in failover::TIMEOUTS {
                page.add(&failover::rows(timeouts, stops));
            }
        }
    }
    if page.starts("register", "Adding a backup", include_str!("add_backup.md")) {
        for batch in [64, 512, 8192] {
            page.add(&add_backup::row(batch));
        }
    }
}
