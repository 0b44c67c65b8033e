//! Benchmarks of sticky sessions, for `reports/sticky_session.md`.

pub(crate) mod detection;
pub(crate) mod latency;
pub(crate) mod loss;
mod observer;
mod scale;

use crate::Selection;

pub(crate) fn print(selection: &Selection) {
    print!("{}", include_str!("introduction.md"));
    let title = "Failure-detection time";
    if selection.starts("detection", title, include_str!("detection.md")) {
        for misses in [3, 4] {
            print!("{}", detection::row(misses));
        }
    }
    if selection.starts("latency", "Commit latency", include_str!("latency.md")) {
        for is_synchronous in [true, false] {
            print!("{}", latency::row(is_synchronous));
        }
    }
    let title = "Writes lost in a failover";
    if selection.starts("loss", title, include_str!("loss.md")) {
        print!("{}", loss::row(None));
        for millis in [100, 1_000, 3_000] {
            print!("{}", loss::row(Some(millis)));
        }
    }
    let title = "Scale: up to 100,000 clients";
    if selection.starts("scale", title, include_str!("scale.md")) {
        let numbers = selection
            .number
            .map_or(vec![1_000, 10_000, 100_000], |number| vec![number]);
        for clients in numbers {
            print!("{}", scale::row("server", clients));
            print!("{}", scale::row("master", clients));
        }
    }
}
