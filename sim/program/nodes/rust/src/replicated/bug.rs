//! The ways in which the server can be broken.

use std::io;
use std::time::Duration;

/// The age of the state from which [`Bug::Stale`] answers.
pub(crate) const STALE_LAG: Duration = Duration::from_millis(300);

/// The time from the first response of a process to its death by [`Bug::Crashes`].
pub(crate) const CRASH_DELAY: Duration = Duration::from_secs(2);

/// A planted bug.
///
/// `Stale` and `Duplicates` begin at the first restart. If a single client saw them without any fault, netsplit could not tell them from
/// a wrong request in the scenario, and the result would be UNKNOWN.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bug {
    /// The primary empties its log at each start.
    Forgets,
    /// Each server keeps a log of its own, and forwards nothing.
    Unreplicated,
    /// After a restart, each operation changes the present state, but gets the response that an old state would give.
    Stale,
    /// After a restart, each write is applied twice in a row. The client gets the first result.
    Duplicates,
    /// After a restart, the primary accepts connections and never answers.
    Hangs,
    /// Each server dies of SIGABRT, [`CRASH_DELAY`] after its first response in each life.
    Crashes,
}

const NAMES: [(&str, Bug); 6] = [
    ("forgets", Bug::Forgets),
    ("unreplicated", Bug::Unreplicated),
    ("stale", Bug::Stale),
    ("duplicates", Bug::Duplicates),
    ("hangs", Bug::Hangs),
    ("crashes", Bug::Crashes),
];

impl Bug {
    pub(crate) fn named(name: &str) -> io::Result<Bug> {
        let found = NAMES.into_iter().find(|(known, _)| *known == name);
        found.map(|(_, bug)| bug).ok_or_else(|| {
            let names = NAMES.map(|(known, _)| known).join(", ");
            io::Error::other(format!("`{name}` is no bug. Use one of {names}"))
        })
    }

    /// Whether the first life of a server is free of this bug.
    pub(crate) fn needs_restart(self) -> bool {
        matches!(self, Bug::Stale | Bug::Duplicates | Bug::Hangs)
    }
}
