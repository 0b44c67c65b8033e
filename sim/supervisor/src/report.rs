//! What a guest's caller must know before it blames the guest.

use std::collections::BTreeSet;
use std::path::PathBuf;

/// Where the supervisor has failed a guest so far, and what the guest consists of.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Report {
    /// The names of the system calls that it made and that are not simulated. Each one failed.
    pub unsupported_calls: BTreeSet<String>,
    /// Those that it made when it [served](Self::has_served) already.
    pub calls_while_serving: BTreeSet<String>,
    /// What it has not found in `/proc`, `/sys` and `/dev`, of which only a part is simulated.
    pub missing_files: BTreeSet<String>,
    /// The calls and files without which it went on with its work, as a program does that only probes for them.
    pub survived: BTreeSet<String>,
    /// Whether it has waited for input, and got some.
    pub has_served: bool,
    /// The limits of the supervisor at which a call has failed, such as `256 processes`.
    pub exceeded_limits: BTreeSet<String>,
    /// The sockets and named pipes in a [shared mount](crate::MountKind::Shared) by which it has tried to reach another node, in vain.
    pub unshared: BTreeSet<String>,
    /// The files of the machine that it has executed or loaded. Those that it has only read count unless they are the system's.
    pub code_files: BTreeSet<PathBuf>,
}
