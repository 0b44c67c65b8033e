//! Changes of a file that only a sync of that file makes durable.
//!
//! The disk of the world is one log, and a flush covers all of it. So such changes are marked in the log, and a later record says that
//! they were written back. Without that record a restart leaves them out, and so does every later restart.

use std::collections::{BTreeMap, BTreeSet};

use super::record::{DirtyId, FileId, Record};
use crate::splitmix::Random;

/// One write in so many stays in the page cache, and all later changes of its file with it.
const STAYS_ONE_IN: usize = 4;

/// In one in so many of those cases the later pages of the file reach the disk all the same, and a crash leaves zeros before them.
const IS_PASSED_ONE_IN: usize = 4;

pub(super) const PAGE: u64 = 4096;

/// The files whose newest changes are only in memory.
#[derive(Default)]
pub(crate) struct PageCache {
    dirty: BTreeMap<FileId, DirtyId>,
    /// For some of them, the end of the one page that stays in the cache.
    last_pages: BTreeMap<FileId, u64>,
    last: DirtyId,
    random: Random,
}

/// Splits a log into the changes that have reached the disk and those that are only in the page cache, each in order.
pub(super) fn split<'a>(
    log: impl Iterator<Item = &'a Record> + Clone,
) -> (Vec<&'a Record>, Vec<&'a Record>) {
    let written_back = log.clone().filter_map(|record| match record {
        Record::WriteBack { dirty, .. } => Some(*dirty),
        _ => None,
    });
    let written_back: BTreeSet<DirtyId> = written_back.collect();
    log.partition(|record| match record {
        Record::Cached { dirty, .. } => written_back.contains(dirty),
        _ => true,
    })
}

impl PageCache {
    /// An empty cache at the start of a process, which uses no id of this log again.
    pub(crate) fn recover<'a>(log: impl Iterator<Item = &'a Record>, random: Random) -> PageCache {
        let ids = log.filter_map(|record| match record {
            Record::Cached { dirty, .. } | Record::WriteBack { dirty, .. } => Some(*dirty),
            _ => None,
        });
        PageCache {
            dirty: BTreeMap::new(),
            last_pages: BTreeMap::new(),
            last: ids.max().unwrap_or(0),
            random,
        }
    }

    /// The place in a file from which on writes pass those in the cache, if they do.
    pub(crate) fn passed_from(&self, file: FileId) -> Option<u64> {
        self.last_pages
            .get(&file)
            .copied()
            .filter(|_| self.dirty.contains_key(&file))
    }

    /// The record of a change: marked, if the change stays in the cache.
    pub(crate) fn record_of(&mut self, change: Record) -> Record {
        let (Record::Write { file, .. } | Record::SetLength { file, .. }) = change else {
            return change;
        };
        let bytes = match &change {
            Record::Write { at, data, .. } => Some(*at..at + data.len() as u64),
            _ => None,
        };
        match (bytes, self.passed_from(file)) {
            (Some(bytes), _)
                if !self.dirty.contains_key(&file) && self.random.one_in(STAYS_ONE_IN) =>
            {
                self.last += 1;
                self.dirty.insert(file, self.last);
                self.last_pages.remove(&file);
                self.last_pages.extend(
                    self.random
                        .one_in(IS_PASSED_ONE_IN)
                        .then_some((file, bytes.end.next_multiple_of(PAGE))),
                );
            }
            (Some(bytes), Some(end)) if bytes.start >= end => return change,
            (Some(bytes), Some(end)) if bytes.end <= end => {}
            _ => drop(self.last_pages.remove(&file)),
        }
        match self.dirty.get(&file) {
            Some(&dirty) => {
                let change = Box::new(change);
                Record::Cached { dirty, change }
            }
            None => change,
        }
    }

    /// Removes the changes of a file from the cache, and returns their number if it has any.
    pub(crate) fn remove(&mut self, file: FileId) -> Option<DirtyId> {
        self.dirty.remove(&file)
    }

    /// Takes changes back that the disk has rejected.
    pub(crate) fn restore(&mut self, file: FileId, dirty: DirtyId) {
        self.dirty.insert(file, dirty);
    }

    /// The records that write all files back.
    pub(crate) fn write_back_all(&mut self) -> impl Iterator<Item = Record> + use<> {
        let dirty = std::mem::take(&mut self.dirty).into_iter();
        dirty.map(|(file, dirty)| Record::WriteBack { file, dirty })
    }

    /// Id of the file that became dirty last.
    pub(crate) fn last(&self) -> DirtyId {
        self.last
    }

    /// Forgets the files that became dirty after `last`: their writes have failed, so a sync has nothing to write back.
    pub(crate) fn forget_after(&mut self, last: DirtyId) {
        self.dirty.retain(|_, dirty| *dirty <= last);
    }

    /// Forgets the files that no longer exist.
    pub(crate) fn retain(&mut self, exists: impl Fn(FileId) -> bool) {
        self.dirty.retain(|file, _| exists(*file));
        self.last_pages.retain(|file, _| exists(*file));
    }
}
