//! Events that the world sees in any server, so that a fault can wait for them although the code reports nothing.

use crate::name::{Name, texts};

/// Event of a server that needs no report from its code.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WorldEvent {
    /// A record joins the cache of its disk.
    Write,
    /// A flush has ended.
    Flush,
    /// New records take the place of all, as in a compaction.
    Rewrite,
    /// A message to a client leaves it, or it ends an operation itself.
    Response,
    /// It sends a message of a rare kind.
    RareMessage,
    /// It has handled a message of a rare kind.
    RareArrival,
    /// It reports another role than before.
    RoleChange,
    /// It has renamed a file.
    Rename,
    /// It has begun to sync a file that is seldom synced.
    RareSync,
    /// It sends another server a message that is no smaller than the average.
    LargeMessage,
}

impl WorldEvent {
    /// Names behind `after =`, in the order of the variants.
    pub(crate) const NAMES: [&str; 10] = [
        "a write",
        "a flush",
        "a rewrite",
        "a response",
        "a rare message",
        "a rare arrival",
        "a change of role",
        "a rename",
        "a rare sync",
        "a large message",
    ];

    pub(crate) fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }

    /// Its [kind](super::Awaited::Event) in a mode with these events of its own, which come first.
    pub(crate) fn kind(self, own: &[Name]) -> usize {
        own.len() + self as usize
    }

    /// Names of all events that a fault can wait for, by kind.
    pub(crate) fn after(own: &[Name]) -> Vec<&str> {
        [&texts(own)[..], &Self::NAMES].concat()
    }
}
