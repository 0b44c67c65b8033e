//! The snapshot: one file with the table, which replaces the segments of the log before it.

use std::fs::{self, File};
use std::io::{self, Write};

use serde::{Deserialize, Serialize};

use crate::bugs::Bug;
use crate::log;
use crate::table::Entry;

const PATH: &str = "snapshot";
const TEMPORARY_PATH: &str = "snapshot.new";

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    /// The first segment of the log that the snapshot does not cover.
    pub(crate) next_segment: u64,
    /// The time of the clock, which may be that of a tombstone that is gone.
    pub(crate) time: u64,
    pub(crate) entries: Vec<Entry>,
}

impl Snapshot {
    pub(crate) fn load() -> io::Result<Snapshot> {
        match fs::read(PATH) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Snapshot::default()),
            bytes => postcard::from_bytes(&bytes?).map_err(io::Error::other),
        }
    }

    pub(crate) fn save(mut self) -> io::Result<()> {
        if Bug::SnapshotOmitsTombstones.is_on() {
            self.entries.retain(|entry| !entry.head.is_tombstone);
        }
        let mut file = File::create(TEMPORARY_PATH)?;
        file.write_all(&postcard::to_vec(&self).map_err(io::Error::other)?)?;
        file.sync_all()?;
        fs::rename(TEMPORARY_PATH, PATH)?;
        log::sync_directory()?;
        log::remove_segments_before(self.next_segment)
    }
}
