//! Benchmarks of Raft, for `reports/raft.md`.

mod catch_up;
pub(crate) mod failover;
mod observer;

use crate::Page;

pub(crate) fn measure(page: &mut Page) {
    page.add(include_str!("introduction.md"));
    if page.starts("failover", "Failover time", include_str!("failover.md")) {
        for fault in failover::FAULTS {
            page.add(&failover::row(fault));
        }
    }
    let title = "Catch-up of an empty replica";
    if page.starts("catch_up", title, include_str!("catch_up.md")) {
        page.add(&catch_up::log(1_000_000));
        page.add(&catch_up::snapshot(100_000));
    }
}
