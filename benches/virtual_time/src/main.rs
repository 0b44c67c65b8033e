//! Benchmarks of what single protocols do in virtual time: failover, repair, catch-up, scale. Results are the same on every
//! machine. `netsplit bench` measures what all modes have in common: throughput, latency and cost of a write.
//!
//! ```text
//! cargo run --release -p netsplit-benchmarks -- raft > reports/raft.md
//! ```
//!
//! The first argument is a mode, and a second one selects a section of its report (`failover`). The section `scale` takes a
//! number of clients as well; `time -v` then shows what a run of that size needs in time and memory. `famous_bugs` instead of a
//! mode sweeps with the injected bugs that repeat those of real systems.

mod famous_bugs;
mod raft;
mod run;
mod session_data;
mod sibling_quorum;
mod sticky_session;
mod zone_sync;

use std::process::ExitCode;

/// The sections of a report that are printed.
struct Selection {
    section: Option<String>,
    /// Number of clients in the section `scale`.
    number: Option<u32>,
}

impl Selection {
    /// Prints the heading and the introduction of a section if it is selected, and returns whether it is.
    fn starts(&self, section: &str, title: &str, introduction: &str) -> bool {
        let is_selected = self.section.as_deref().is_none_or(|name| name == section);
        if is_selected {
            println!("\n## {title}\n\n{introduction}");
        }
        is_selected
    }
}

fn main() -> ExitCode {
    let mut arguments = std::env::args().skip(1);
    let mode = arguments.next();
    let selection = Selection {
        section: arguments.next(),
        number: arguments
            .next()
            .and_then(|number| number.replace('_', "").parse().ok()),
    };
    match mode.as_deref() {
        Some("famous_bugs") => famous_bugs::print(),
        Some("raft") => raft::print(&selection),
        Some("session_data") => session_data::print(&selection),
        Some("sibling_quorum") => sibling_quorum::print(&selection),
        Some("sticky_session") => sticky_session::print(&selection),
        Some("zone_sync") => zone_sync::print(&selection),
        _ => {
            eprintln!(
                "the first argument must be famous_bugs or a mode: raft, session_data, sibling_quorum, sticky_session or zone_sync"
            );
            return ExitCode::from(3);
        }
    }
    ExitCode::SUCCESS
}
