//! Bugs of real systems, as their public threads report them, each with the injected bug that repeats it.
//!
//! They answer whether a sweep finds what has happened elsewhere, and how soon.

use std::fmt;

/// A bug of a real system.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RealBug {
    /// Repository on GitHub: `hashicorp/raft`.
    pub repository: &'static str,
    /// Number of the issue or pull request that reports it.
    pub number: u32,
    /// Name of the injected bug that repeats it.
    pub injected: &'static str,
    /// Description of the failure, in a sentence.
    pub about: &'static str,
}

impl RealBug {
    /// A bug that an issue or a pull request reports.
    pub const fn new(
        repository: &'static str,
        number: u32,
        injected: &'static str,
        about: &'static str,
    ) -> RealBug {
        RealBug {
            repository,
            number,
            injected,
            about,
        }
    }

    /// Address of the thread.
    pub fn url(&self) -> String {
        format!(
            "https://github.com/{}/issues/{}",
            self.repository, self.number
        )
    }
}

/// `hashicorp/raft#661`.
impl fmt::Display for RealBug {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.repository, self.number)
    }
}
