//! Interface of release 0.1.0 for checking a history of one's own. Its evidence is a `String`, so aliases are not enough.

use super::CheckResult;

/// Today [`CheckResult`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Finding {
    /// The history satisfies the guarantee.
    Holds,
    /// The history violates the guarantee; with the evidence.
    Violated(String),
    /// The checker could not decide; with the reason.
    Unknown(String),
}

impl From<CheckResult> for Finding {
    fn from(result: CheckResult) -> Finding {
        match result {
            CheckResult::Holds => Finding::Holds,
            CheckResult::Violated(evidence) => Finding::Violated(evidence.to_string()),
            CheckResult::Unknown(reason) => Finding::Unknown(reason),
        }
    }
}

/// Today [`super::no_phantom_reads`].
pub mod genuine {
    use super::Finding;
    use crate::check::{Call, no_phantom_reads};

    /// Today [`no_phantom_reads::check`].
    pub fn judge(calls: &[Call]) -> Finding {
        no_phantom_reads::check(calls).into()
    }
}

/// Today [`super::external`].
pub mod recorded {
    use std::fmt;

    use netsplit_format::source::{ScenarioError, Source};

    use super::Finding;
    use crate::check::external::{self, CheckReport};
    pub use crate::check::external::{Model, json_lines};

    /// Today [`CheckReport`].
    #[derive(Clone, PartialEq, Eq, Debug)]
    pub struct Judgement {
        /// The result, with its evidence.
        pub finding: Finding,
        report: CheckReport,
    }

    impl fmt::Display for Judgement {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            self.report.fmt(f)
        }
    }

    /// Today [`external::check`].
    ///
    /// # Errors
    /// The errors of that function.
    pub fn judge(source: &Source, model: Model, budget: u64) -> Result<Judgement, ScenarioError> {
        let report = external::check(source, model, budget)?;
        let finding = report.result.clone().into();
        Ok(Judgement { finding, report })
    }
}
