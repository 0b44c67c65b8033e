//! Committed pages on bug detection are up to date: the first seed of each injected bug is run again.
#![cfg(feature = "modes")]

use netsplit_sim::explore;
use netsplit_sim::modes::SHIPPED;

/// A committed report; empty if it does not exist.
fn report(path: &str) -> String {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../reports");
    std::fs::read_to_string(format!("{folder}/{path}")).unwrap_or_default()
}

#[test]
fn bug_detection_is_up_to_date() {
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    for mode in SHIPPED {
        let name = mode.name();
        let page = report(&format!("bug_detection/{name}.md"));
        let inputs = explore::bug_detection::inputs(mode, threads)
            .unwrap_or_else(|problem| panic!("{problem}"));
        assert!(
            page.contains(&inputs),
            "reports/bug_detection/{name}.md is stale; `cargo run --release -- detect-bugs {name} --seeds 2000 --out reports/bug_detection` makes it anew, in some minutes"
        );
    }
}
