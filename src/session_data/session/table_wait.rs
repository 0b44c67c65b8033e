//! Wait of a session server for its first slot table. Until it ends, a deposed leader of a slot looks like the present one.

use netsplit::Outbox;

use crate::SessionData;
use crate::message::Timer;
use crate::options::Options;

/// State of the wait.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum TableWait {
    /// The table is expected; with the term of the first meta leader that has responded.
    Active(Option<u32>),
    /// The table has arrived, or the server does without it.
    Ended,
}

impl TableWait {
    /// Waits for a lease.
    pub(super) fn begin(options: &Options, out: &mut Outbox<SessionData>) -> TableWait {
        out.arm(Timer::TableWait, options.meta.lease);
        TableWait::Active(None)
    }

    pub(super) fn is_active(self) -> bool {
        self != TableWait::Ended
    }

    /// Handles a response without a table. Only one meta leader prolongs the wait, since warm-ups may follow each other
    /// without end.
    pub(super) fn prolong(&mut self, term: u32, options: &Options, out: &mut Outbox<SessionData>) {
        if let TableWait::Active(first) = self
            && *first.get_or_insert(term) == term
        {
            out.arm(Timer::TableWait, options.meta.lease);
        }
    }
}
