//! Recovery from the snapshot and the log, and the choice of when to save a snapshot.

use std::io;
use std::thread::{self, JoinHandle};

use crate::bugs::Bug;
use crate::log::Log;
use crate::snapshot::Snapshot;
use crate::table::Entry;

/// A snapshot is due when the log has this many records, and no fewer than the table has keys.
const SNAPSHOT_RECORDS: usize = 128;

pub(crate) struct Disk {
    log: Log,
    records_since_snapshot: usize,
    /// The thread that saves a snapshot, while writes go on.
    saver: Option<JoinHandle<()>>,
}

impl Disk {
    /// Also returns the snapshot, with the entries of the log behind its own.
    pub(crate) fn recover() -> io::Result<(Disk, Snapshot)> {
        let mut snapshot = Snapshot::load()?;
        let in_snapshot = snapshot.entries.len();
        let disk = Disk {
            log: Log::recover(snapshot.next_segment, &mut snapshot.entries)?,
            records_since_snapshot: snapshot.entries.len() - in_snapshot,
            saver: None,
        };
        Ok((disk, snapshot))
    }

    pub(crate) fn append<'a>(
        &mut self,
        entries: impl ExactSizeIterator<Item = &'a Entry>,
    ) -> io::Result<()> {
        let has_saved = self.saver.take_if(|saver| saver.is_finished()).is_some();
        if has_saved && Bug::SnapshotCutsLaterWrites.is_on() {
            self.log.begin_segment()?;
        }
        self.records_since_snapshot += entries.len();
        self.log.append(entries)
    }

    /// Ends a full segment, and starts a snapshot if one is due. `copy` gives the clock's time and all that was appended.
    pub(crate) fn compact(
        &mut self,
        keys: usize,
        copy: impl FnOnce() -> (u64, Vec<Entry>),
    ) -> io::Result<()> {
        if !self.log.is_full() {
            return Ok(());
        }
        self.log.begin_segment()?;
        if self.saver.is_some() || self.records_since_snapshot < SNAPSHOT_RECORDS.max(keys) {
            return Ok(());
        }
        let (time, entries) = copy();
        let snapshot = Snapshot {
            next_segment: self.log.segment + u64::from(Bug::SnapshotCutsLaterWrites.is_on()),
            time,
            entries,
        };
        self.records_since_snapshot = 0;
        self.saver = Some(thread::spawn(|| {
            crate::report(format_args!("saves a snapshot"));
            snapshot.save().unwrap_or_else(|error| crate::fail(&error));
        }));
        Ok(())
    }
}
