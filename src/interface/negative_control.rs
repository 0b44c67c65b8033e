//! Ways in which a sweep breaks a system on purpose, to see that its checks can fail.

use std::fmt;

/// A run in which the system is broken on purpose. Each guarantee says which of them it must convict.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum NegativeControl {
    /// All servers lose their disks, in the middle of the run.
    Erase,
    /// No server reaches another any more.
    Separate,
    /// No server takes a step any more.
    Freeze,
}

impl NegativeControl {
    /// All of them.
    pub const ALL: [NegativeControl; 3] = [Self::Erase, Self::Separate, Self::Freeze];

    /// Whether its fault outlasts the fault phase, and never heals.
    pub fn is_for_good(self) -> bool {
        self != Self::Erase
    }
}

/// What has happened, as in "your checks did not notice that ...".
impl fmt::Display for NegativeControl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Erase => "all data was erased",
            Self::Separate => "the servers were separated for good",
            Self::Freeze => "the servers were frozen for good",
        })
    }
}
