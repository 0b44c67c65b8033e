//! Recorded histories in EDN, JSON lines or a log: any text is checked or rejected.

use netsplit_report::diagnostic;
use netsplit_sim::Source;
use netsplit_workloads::{ALL, CheckOptions, check};

/// Limit of visited states, so that a hard history ends in time.
const BUDGET: u64 = 2_000;

/// Checks a text against each model, and against the one that it fits.
pub(crate) fn holds(text: &str) {
    let source = Source::new("fuzz", text);
    for model in ALL.iter().copied().map(Some).chain([None]) {
        let mut options = CheckOptions::default();
        (options.model, options.budget) = (model, BUDGET);
        let report = match check(&source, &options) {
            Ok(report) => report,
            Err(problem) => {
                // All models share most errors, and drawing one takes longer than a check.
                drop(problem.in_one_line());
                if model.is_none() {
                    drop(diagnostic::plain(&problem));
                }
                continue;
            }
        };
        drop(report.to_string());
        for operation in report.operations() {
            assert!(text.get(operation.invocation).is_some());
            assert!(operation.invoked < operation.returned);
        }
        let anomalies = report.findings().anomalies.iter();
        for index in anomalies.flat_map(|anomaly| &anomaly.operations) {
            assert!(report.operation_text(&source, *index).is_some());
        }
    }
}
