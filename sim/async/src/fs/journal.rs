//! The process's copy of the log that the disk of the world holds.
//!
//! From time to time the copy replaces the log: to bound its size, to close the gap that a failed flush leaves, and to confine a
//! corrupt record to the files of its time. A real file system has no such step, so it takes neither time nor space, and it leaves
//! changes in the page cache as they are.

use std::collections::VecDeque;

use netsplit::{Damage, Size};

use super::record::{Batch, FileId, Record};
use crate::splitmix::Random;

/// Size of the flushed records from which on they are compacted, if they have doubled since the last time.
const MIN_COMPACTED: usize = 1 << 20;

#[derive(Default)]
pub(super) struct Journal {
    flushed: Vec<Record>,
    unflushed: VecDeque<(Batch, Record)>,
    /// Files whose sync has not ended.
    syncs: VecDeque<(Batch, FileId)>,
    /// Size of the flushed records, and the size at which they are compacted.
    size: usize,
    compacts_at: usize,
    /// Whether the log may lack records of the copy.
    pub(super) has_gap: bool,
    /// Batch that has closed the last gap.
    repair: Batch,
    random: Random,
}

fn size_of_all<'a>(records: impl Iterator<Item = &'a Record>) -> usize {
    records.map(|record| record.original().size()).sum()
}

impl Journal {
    /// Creates the copy of a log from the snapshot of its files.
    pub(super) fn recover(
        log: &[Result<Record, Damage>],
        snapshot: Vec<Record>,
        random: Random,
    ) -> Journal {
        Journal {
            size: size_of_all(log.iter().flatten()),
            compacts_at: MIN_COMPACTED.max(2 * size_of_all(snapshot.iter())),
            flushed: snapshot,
            has_gap: log.contains(&Err(Damage::Rotten)),
            random,
            ..Journal::default()
        }
    }

    /// Adds a batch. Returns the records that replace the log before it, if that is due.
    pub(super) fn append(
        &mut self,
        batch: Batch,
        records: &[Record],
        compact: fn(&[Record]) -> Vec<Record>,
    ) -> Option<Vec<Record>> {
        let compacts = self.size > self.compacts_at && !records.is_empty();
        if compacts {
            self.flushed = compact(&self.flushed);
            self.size = size_of_all(self.flushed.iter());
            self.compacts_at = MIN_COMPACTED.max(2 * self.size);
        }
        if std::mem::take(&mut self.has_gap) {
            self.repair = batch;
        }
        let replacement = (compacts || self.repair == batch).then(|| {
            // A full disk rejects an empty replacement.
            let all = self.flushed.iter().chain([&Record::Reserve]);
            let all = all.chain(self.unflushed.iter().map(|(_, record)| record));
            all.map(|it| Record::Kept(Box::new(it.clone()))).collect()
        });
        self.unflushed
            .extend(records.iter().map(|it| (batch, it.clone())));
        replacement
    }

    pub(super) fn has_unflushed(&self) -> bool {
        !self.unflushed.is_empty()
    }

    pub(super) fn on_sync(&mut self, batch: Batch, file: FileId) {
        self.syncs.push_back((batch, file));
    }

    /// Removes the last batch, which the disk has rejected.
    pub(super) fn on_failed_write(&mut self, batch: Batch) {
        while self.unflushed.pop_back_if(|it| it.0 == batch).is_some() {}
        self.syncs.retain(|it| it.0 != batch);
        self.has_gap |= self.repair == batch;
    }

    /// Marks the records up to a batch as durable.
    pub(super) fn on_flushed(&mut self, batch: Batch) {
        while let Some((_, record)) = self.unflushed.pop_front_if(|it| it.0 <= batch) {
            self.size += record.size();
            self.flushed.push(record);
        }
        self.syncs.retain(|it| it.0 > batch);
    }

    /// Drops a random suffix of the unflushed data of the files whose sync has failed. Linux reports a failed write-back for each
    /// file that it affects, so other files and all names lose nothing. Returns these syncs.
    pub(super) fn on_failed_flush(&mut self) -> VecDeque<(Batch, FileId)> {
        let syncs = std::mem::take(&mut self.syncs);
        let is_kept = |(_, record): &(Batch, Record)| match record {
            Record::Write { file, .. } | Record::WriteBack { file, .. } => {
                syncs.iter().all(|(_, synced)| synced != file)
            }
            _ => true,
        };
        let written = self.random.below(self.unflushed.len() + 1);
        let rest = self.unflushed.split_off(written);
        self.unflushed.extend(rest.into_iter().filter(is_kept));
        self.has_gap = true;
        syncs
    }
}
