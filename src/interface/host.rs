//! The machine of a process that hosts a real program.

use crate::{DiskError, FlushId};

/// What a process needs to know of its machine to play the operating system. See [`crate::Extras::hosts_programs`].
///
/// The counts cover the whole run, so a process that starts can tell what has happened while it was down.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Host {
    /// The error of a write that needs space, now.
    pub write_error: Option<DiskError>,
    /// The newest flush that has succeeded, and was no lie.
    pub durable: FlushId,
    /// How often the machine has lost power.
    pub power_losses: u32,
    /// How often its disk has been wiped.
    pub wipes: u32,
    /// How often its disk has been corrupted.
    pub corruptions: u32,
}
