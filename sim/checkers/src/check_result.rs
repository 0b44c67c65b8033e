//! The verdict of a report on a recorded history.

/// A verdict, with its text.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CheckResult {
    /// The history is valid.
    Holds,
    /// It is not; with the evidence.
    Violated(String),
    /// The checker could not decide; with the reason.
    Unknown(String),
}

impl CheckResult {
    /// The result for one violation.
    pub fn violated(evidence: String) -> CheckResult {
        CheckResult::Violated(evidence)
    }
}
