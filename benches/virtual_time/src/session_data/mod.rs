//! Benchmarks of the registry, for `reports/session_data.md`.

pub(crate) mod idle;
mod observer;
pub(crate) mod push;
pub(crate) mod repair;
mod scale;

use crate::Page;

pub(crate) fn measure(page: &mut Page) {
    page.add(include_str!("introduction.md"));
    let title = "Five causes of inconsistency";
    if page.starts("causes", title, include_str!("causes.md")) {
        for cause in ["1", "2", "3", "4", "5"] {
            page.add(&repair::cause(cause));
        }
    }
    if page.starts("repair", "Repair time", include_str!("repair.md")) {
        for bound in ["i12", "i13", "i14", "i15", "i16"] {
            page.add(&repair::bound(bound));
        }
    }
    if page.starts("push", "Notification latency", include_str!("push.md")) {
        for services in [10, 100, 1_000] {
            page.add(&push::row(services));
        }
    }
    if page.starts("idle", "Idle traffic", include_str!("idle.md")) {
        for sessions in [10, 100, 300] {
            page.add(&idle::rows(sessions));
        }
    }
    let title = "Scale: 100 session servers, up to 1,000,000 publishers";
    if page.starts("scale", title, include_str!("scale.md")) {
        let numbers = page
            .number
            .map_or(vec![10_000, 100_000, 1_000_000], |number| vec![number]);
        for publishers in numbers {
            page.add(&scale::row(publishers));
        }
    }
}
