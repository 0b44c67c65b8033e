//! Scenario files: any text is a scenario, or gives an error with its location.

use netsplit_report::diagnostic;
use netsplit_sim::Source;
use netsplit_sim::modes::{SHIPPED, read};

/// Reads a text as a scenario.
pub(crate) fn holds(text: &str) {
    if let Err(problem) = read(&SHIPPED, &Source::new("fuzz.toml", text)) {
        assert!(!diagnostic::plain(&problem).is_empty());
    }
}
