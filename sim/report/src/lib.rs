//! What users read of runs: text, pages and traces. [`testing`] makes a test of a scenario.
//!
//! This package promises nothing beyond the paths that the manual shows. Depend on `netsplit-sim`.

pub mod bug_detection;
pub mod chart;
pub mod ci;
pub mod convictions;
pub mod editor_schema;
pub mod history;
mod key_filter;
pub mod list;
pub mod manual;
pub mod markdown;
pub mod moment;
pub mod output;
pub mod overview;
pub mod results;
pub mod steps;
pub mod terminal;
pub mod tested;
pub mod testing;
pub mod throughput;
pub mod timeline;
pub mod trace;
pub mod verdict;

use netsplit::Time;
pub use netsplit::plural::counted;
pub use netsplit_format::diagnostic;
pub use netsplit_testbed::modes::schema;

/// Part of a run, both ends included. Without ends it is the whole run.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct TimeRange {
    /// First instant.
    pub from: Option<Time>,
    /// Last instant.
    pub until: Option<Time>,
}

impl TimeRange {
    /// Whether the range contains an instant.
    pub fn contains(self, at: Time) -> bool {
        self.from.is_none_or(|from| from <= at) && self.until.is_none_or(|until| at <= until)
    }
}

/// An item of a list. Its further lines are indented more, so that they are not taken for other items.
pub fn list_item(text: &str) -> String {
    format!("  {}", text.replace('\n', "\n    "))
}
