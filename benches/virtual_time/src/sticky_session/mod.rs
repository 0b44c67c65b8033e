//! Benchmarks of sticky sessions, for `reports/sticky_session.md`.

pub(crate) mod detection;
pub(crate) mod latency;
pub(crate) mod loss;
mod observer;
mod scale;

use crate::Page;

pub(crate) fn measure(page: &mut Page) {
    page.add(include_str!("introduction.md"));
    let title = "Failure-detection time";
    if page.starts("detection", title, include_str!("detection.md")) {
        for misses in [3, 4] {
            page.add(&detection::row(misses));
        }
    }
    if page.starts("latency", "Commit latency", include_str!("latency.md")) {
        for is_synchronous in [true, false] {
            page.add(&latency::row(is_synchronous));
        }
    }
    let title = "Writes lost in a failover";
    if page.starts("loss", title, include_str!("loss.md")) {
        page.add(&loss::row(None));
        for millis in [100, 1_000, 3_000] {
            page.add(&loss::row(Some(millis)));
        }
    }
    let title = "Scale: up to 100,000 clients";
    if page.starts("scale", title, include_str!("scale.md")) {
        let numbers = page
            .number
            .map_or(vec![1_000, 10_000, 100_000], |number| vec![number]);
        for clients in numbers {
            page.add(&scale::row("server", clients));
            page.add(&scale::row("master", clients));
        }
    }
}
