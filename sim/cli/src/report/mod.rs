//! Texts and pages for users.

pub mod bug_detection;
pub mod chart;
pub mod ci;
pub(crate) mod convictions;
pub mod editor_schema;
pub(crate) mod fields;
pub(crate) mod fresh_thread;
pub(crate) mod history;
mod key_filter;
pub mod list;
pub mod manual;
pub(crate) mod markdown;
pub(crate) mod moment;
pub(crate) mod overview;
pub mod results;
pub(crate) mod steps;
pub(crate) mod terminal;
pub(crate) mod tested;
pub mod throughput;
pub mod timeline;
pub mod trace;
pub mod verdict;

use netsplit::Time;
pub use netsplit::plural::counted;
pub use netsplit_format::diagnostic;
pub use netsplit_testbed::modes::schema;

/// Path of release 0.1.0.
#[doc(hidden)]
pub mod transcript {
    pub use super::trace::{TraceFilter as Wanted, VARIABLE, of, text};
}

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
pub(crate) fn list_item(text: &str) -> String {
    format!("  {}", text.replace('\n', "\n    "))
}
