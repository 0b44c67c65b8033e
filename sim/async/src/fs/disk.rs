//! The file system of a process: what it shows, and how far the disk has followed.
//!
//! A change is visible at once, and becomes a record when the step ends. The world reports a failed write before the next input.
//! So the next input of any other kind confirms all records of the last step, and a failure takes them all back.

mod endings;
mod events;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::path::{Component, Path, PathBuf};
use std::task::{Poll, Waker};
use std::vec::Drain;

use bytes::Bytes;
use netsplit::{Damage, DiskError, FlushId};

use super::journal::Journal;
use super::page_cache::{self, PageCache};
use super::record::{Batch, DirtyId, FileId, Record};
use crate::errno::io_error;
use crate::splitmix::Random;

#[derive(Default)]
pub(crate) struct FileContent {
    pub(crate) data: Vec<u8>,
    /// Number of open handles: a removed file lives as long as one is left.
    pub(crate) handles: u32,
    /// Whether a record that may belong to it cannot be read.
    is_damaged: bool,
    last_failed_sync: Batch,
}

/// Changes of one step, as the disk gets them.
pub(crate) struct WriteBatch<'a> {
    pub(crate) records: Drain<'a, Record>,
    /// Records that replace all earlier ones first.
    pub(crate) replacement: Option<Vec<Record>>,
    /// Whether a flush follows.
    pub(crate) flushes: bool,
}

/// What a full disk takes of a write.
struct ShortWrite {
    batch: Batch,
    file: FileId,
    at: u64,
    part: Bytes,
}

/// Reversal of a change.
enum Undo {
    Names(Vec<(PathBuf, Option<FileId>)>),
    /// This directory existed, or did not.
    Directory(PathBuf, bool),
    /// These were the names of all files and directories.
    Tree(BTreeMap<PathBuf, FileId>, BTreeSet<PathBuf>),
    /// The file had this length, and these bytes at this place.
    Content(FileId, usize, usize, Vec<u8>),
    /// The page cache had no id above this one.
    Cached(DirtyId),
    /// The file had these changes in the page cache.
    WriteBack(FileId, DirtyId),
    /// The file was unreadable, with this content.
    Damaged(FileId, Vec<u8>),
    Nothing,
}

#[derive(Default)]
pub(crate) struct Disk {
    pub(crate) names: BTreeMap<PathBuf, FileId>,
    pub(crate) files: BTreeMap<FileId, FileContent>,
    pub(crate) directories: BTreeSet<PathBuf>,
    last_file: FileId,
    page_cache: PageCache,
    /// Records of this step, and whether it asks for a flush.
    records: Vec<Record>,
    wants_flush: bool,
    /// Reversals of the changes that are not confirmed.
    undo: Vec<Undo>,
    /// Batch of the last change.
    last_change: Batch,
    /// The present batch; all before it were handed to the world.
    batch: Batch,
    confirmed: Batch,
    failed: Vec<(Batch, DiskError)>,
    /// The first write of the last batch that had one, and the end of each that was short, by its batch and file.
    first_write: Option<ShortWrite>,
    short_writes: BTreeMap<(Batch, FileId), u64>,
    /// The files that are synced in this step.
    syncing: Vec<FileId>,
    /// Whether an operation waits to be confirmed, so that an input is needed.
    pub(crate) wants_input: bool,
    /// Running flushes, each with its batch.
    flushes: VecDeque<(FlushId, Batch)>,
    /// Batch of the last flush that has ended, done or failed.
    synced: Batch,
    failed_syncs: Vec<Batch>,
    waiting: Vec<Waker>,
    /// Whether to look for files that can be forgotten, once their removal is confirmed.
    has_removed_files: bool,
    journal: Journal,
    /// Whether the end of the process has tried to flush what a failure has left. One attempt lets it end under a lasting fault.
    has_tried_repair: bool,
}

/// Another name of the root. No machine has it, so a real call with such a path finds nothing.
pub const ROOT: &str = "/netsplit-simulated-disk";

/// A path without `.` and `..`. The working directory is the root.
pub(crate) fn normalized(path: &Path) -> PathBuf {
    let mut normalized = PathBuf::new();
    for component in path.strip_prefix(ROOT).unwrap_or(path).components() {
        match component {
            Component::Normal(name) => normalized.push(name),
            Component::ParentDir => drop(normalized.pop()),
            Component::Prefix(_) | Component::RootDir | Component::CurDir => {}
        }
    }
    normalized
}

impl Disk {
    /// Reads the disk at the start of the process. A torn record was never complete, and is left out.
    pub(crate) fn recover(records: &[Result<Record, Damage>], random: Random) -> Disk {
        let log = records.iter().flatten().map(Record::original);
        let mut disk = Disk::replay(&page_cache::split(log.clone()).0);
        if records.contains(&Err(Damage::Rotten)) {
            let files = disk.files.values_mut();
            files.for_each(|file| file.is_damaged = true);
        }
        let of_journal = Random::new(random.clone().bits());
        Disk {
            batch: 1,
            page_cache: PageCache::recover(log, random),
            journal: Journal::recover(records, disk.snapshot(), of_journal),
            ..disk
        }
    }

    fn replay(records: &[&Record]) -> Disk {
        let mut disk = Disk::default();
        for record in records {
            disk.apply(record);
            // The record that creates a parent may be corrupt.
            if let Record::Create { path, .. }
            | Record::CreateDirectory { path }
            | Record::Rename { to: path, .. } = record
            {
                let parents = path.ancestors().skip(1).filter(|it| it.parent().is_some());
                disk.directories.extend(parents.map(Path::to_path_buf));
            }
        }
        disk
    }

    /// Fewer records with the same meaning.
    fn compact(log: &[Record]) -> Vec<Record> {
        let (on_disk, cached) = page_cache::split(log.iter());
        let mut disk = Disk::replay(&on_disk);
        let mut records = disk.snapshot();
        // Earlier changes of a file in the page cache were lost with a failed sync.
        let newest: BTreeMap<FileId, DirtyId> =
            cached.iter().filter_map(|it| it.cached()).collect();
        for record in cached {
            if record
                .cached()
                .is_some_and(|(file, dirty)| newest[&file] == dirty)
            {
                disk.apply(record);
            }
        }
        for &file in disk.names.values() {
            if let Some(&dirty) = newest.get(&file) {
                let content = &disk.files[&file];
                let data = Bytes::copy_from_slice(&content.data);
                let changes = [
                    Record::SetLength { file, length: 0 },
                    Record::Write { file, at: 0, data },
                ];
                let damage = content.is_damaged.then_some(Record::Damaged { file });
                let changes = changes.into_iter().chain(damage).map(Box::new);
                records.extend(changes.map(|change| Record::Cached { dirty, change }));
            }
        }
        records
    }

    pub(crate) fn new_file(&self) -> FileId {
        self.last_file + 1
    }

    /// Content of a file.
    ///
    /// # Errors
    /// If a record that may belong to it cannot be read.
    pub(crate) fn content(&self, file: FileId) -> io::Result<&[u8]> {
        match self.files.get(&file) {
            Some(file) if file.is_damaged => Err(io_error(DiskError::Write)),
            Some(file) => Ok(&file.data),
            None => Ok(&[]),
        }
    }

    /// Makes a change, which is on disk only after a sync.
    pub(crate) fn change(&mut self, record: Record) -> Batch {
        crate::callers::note("write");
        if self.undo.is_empty() {
            self.undo.push(Undo::Cached(self.page_cache.last()));
        }
        let undo = self.apply(&record);
        self.undo.push(undo);
        self.records.push(self.page_cache.record_of(record));
        self.last_change = self.batch;
        self.batch
    }

    /// Writes bytes. Every second write reaches the disk in two parts, between which a crash can fall.
    pub(crate) fn write(
        &mut self,
        file: FileId,
        at: u64,
        data: &[u8],
        random: &mut Random,
    ) -> Batch {
        let to_page = self
            .page_cache
            .passed_from(file)
            .map_or(0, |end| end.saturating_sub(at) as usize);
        let cut = match data.len() {
            length if (1..length).contains(&to_page) => to_page,
            length if length > 1 && random.one_in(2) => 1 + random.below(length - 1),
            length => length,
        };
        if self
            .first_write
            .as_ref()
            .is_none_or(|it| it.batch != self.batch)
        {
            // The last page of a file has its space, also on a full disk.
            let length = self.files.get(&file).map_or(0, |it| it.data.len() as u64);
            let room = length.next_multiple_of(page_cache::PAGE).saturating_sub(at) as usize;
            let part = Bytes::copy_from_slice(&data[..if room < data.len() { room } else { 0 }]);
            self.first_write = Some(ShortWrite {
                batch: self.batch,
                file,
                at,
                part,
            });
        }
        let (first, rest) = data.split_at(cut);
        let data = Bytes::copy_from_slice(first);
        self.change(Record::Write { file, at, data });
        if !rest.is_empty() {
            let (at, data) = (at + cut as u64, Bytes::copy_from_slice(rest));
            self.change(Record::Write { file, at, data });
        }
        self.batch
    }

    fn apply(&mut self, record: &Record) -> Undo {
        match record {
            Record::Create { path, file } => {
                self.last_file = self.last_file.max(*file);
                self.files.entry(*file).or_default();
                let replaced = self.names.insert(path.clone(), *file);
                Undo::Names(vec![(path.clone(), replaced)])
            }
            Record::Write { file, at, data } => {
                // The record that creates the file may be corrupt, or compacted after its removal.
                let Some(content) = self.files.get_mut(file) else {
                    return Undo::Nothing;
                };
                let (length, at) = (content.data.len(), *at as usize);
                let end = at + data.len();
                if end > length {
                    content.data.resize(end, 0);
                }
                let replaced = content.data[at.min(length)..end.min(length)].to_vec();
                content.data[at..end].copy_from_slice(data);
                Undo::Content(*file, length, at, replaced)
            }
            Record::SetLength { file, length } => {
                let Some(content) = self.files.get_mut(file) else {
                    return Undo::Nothing;
                };
                if *length == 0 && std::mem::take(&mut content.is_damaged) {
                    return Undo::Damaged(*file, std::mem::take(&mut content.data));
                }
                let (old, new) = (content.data.len(), *length as usize);
                let cut = content.data[new.min(old)..].to_vec();
                content.data.resize(new, 0);
                Undo::Content(*file, old, new, cut)
            }
            Record::Rename { from, to } => {
                let Some(file) = self.names.remove(from) else {
                    return self.rename_directory(from, to);
                };
                let replaced = self.names.insert(to.clone(), file);
                Undo::Names(vec![(from.clone(), Some(file)), (to.clone(), replaced)])
            }
            Record::CreateDirectory { path } => {
                Undo::Directory(path.clone(), !self.directories.insert(path.clone()))
            }
            Record::Remove { path } => {
                if self.directories.remove(path) {
                    return Undo::Directory(path.clone(), true);
                }
                let removed = self.names.remove(path);
                Undo::Names(vec![(path.clone(), removed)])
            }
            Record::Damaged { file } => {
                self.files.entry(*file).or_default().is_damaged = true;
                Undo::Nothing
            }
            Record::Cached { change, .. } | Record::Kept(change) => self.apply(change),
            Record::WriteBack { .. } | Record::Reserve => Undo::Nothing,
        }
    }

    fn rename_directory(&mut self, from: &Path, to: &Path) -> Undo {
        let moved = |path: &PathBuf| match path.strip_prefix(from) {
            Ok(rest) => to.iter().chain(rest).collect(),
            Err(_) => path.clone(),
        };
        let names = std::mem::take(&mut self.names);
        let directories = std::mem::take(&mut self.directories);
        self.names = names
            .iter()
            .map(|(path, file)| (moved(path), *file))
            .collect();
        self.directories = directories.iter().map(moved).collect();
        Undo::Tree(names, directories)
    }

    fn take_back(&mut self, undo: Undo) {
        match undo {
            Undo::Names(names) => {
                // Backwards, since a file can be renamed to its own name.
                for (path, file) in names.into_iter().rev() {
                    match file {
                        Some(file) => drop(self.names.insert(path, file)),
                        None => drop(self.names.remove(&path)),
                    }
                }
            }
            Undo::Content(file, length, at, replaced) => {
                if let Some(content) = self.files.get_mut(&file) {
                    content.data.resize(length, 0);
                    let end = at + replaced.len();
                    if !replaced.is_empty() {
                        content.data[at..end].copy_from_slice(&replaced);
                    }
                }
            }
            Undo::Directory(path, true) => drop(self.directories.insert(path)),
            Undo::Directory(path, false) => drop(self.directories.remove(&path)),
            Undo::Tree(names, directories) => (self.names, self.directories) = (names, directories),
            Undo::Cached(last) => self.page_cache.forget_after(last),
            Undo::Damaged(file, data) => {
                let content = self.files.entry(file).or_default();
                (content.data, content.is_damaged) = (data, true);
            }
            Undo::WriteBack(file, dirty) => self.page_cache.restore(file, dirty),
            Undo::Nothing => {}
        }
    }

    /// Writes all files back from the page cache.
    fn write_back(&mut self) {
        for record in self.page_cache.write_back_all() {
            self.change(record);
        }
    }

    /// Flushes all changes, as the operating system does in time when their process has ended; returns whether some are left.
    pub(crate) fn flush_at_exit(&mut self) -> bool {
        // A full disk would reject the write-back together with the writes of this step.
        if self.batch_that_needs_space().is_some() {
            self.wants_input = true;
            return true;
        }
        self.write_back();
        // A failed write moves `synced` past changes that no flush has covered.
        let is_skipped = self.last_change <= self.synced && self.journal.has_unflushed();
        if (self.journal.has_gap || is_skipped)
            && !std::mem::replace(&mut self.has_tried_repair, true)
        {
            self.last_change = self.batch;
        }
        let is_dirty = self.last_change > self.synced;
        let flushing = self.flushes.back().map_or(0, |(_, batch)| *batch);
        self.wants_flush |= is_dirty && self.last_change > flushing;
        is_dirty
    }

    /// Writes a file back, and asks for a flush at the end of this step.
    pub(crate) fn sync(&mut self, file: FileId) -> Batch {
        crate::callers::note("flush");
        if let Some(dirty) = self.page_cache.remove(file) {
            self.change(Record::WriteBack { file, dirty });
            self.undo.push(Undo::WriteBack(file, dirty));
        }
        self.syncing.push(file);
        self.journal.on_sync(self.batch, file);
        self.wants_flush = true;
        self.batch
    }

    /// Whether the changes of a batch were accepted, as a write that returns shows.
    pub(crate) fn poll_written(&mut self, batch: Batch, waker: &Waker) -> Poll<io::Result<()>> {
        if let Some(error) = self.error_of(batch) {
            return Poll::Ready(Err(error));
        }
        if batch <= self.confirmed {
            return Poll::Ready(Ok(()));
        }
        self.wants_input = true;
        self.waiting.push(waker.clone());
        Poll::Pending
    }

    /// The end of the part that a full disk has taken of the failed write to a file in this batch, if it has taken any.
    pub(crate) fn take_short_write(&mut self, batch: Batch, file: FileId) -> Option<u64> {
        self.short_writes.remove(&(batch, file))
    }

    /// Error of the writes in a batch, if they have failed by now.
    pub(crate) fn error_of(&self, batch: Batch) -> Option<io::Error> {
        let failed = self.failed.iter().find(|(failed, _)| *failed == batch);
        failed.map(|(_, error)| io_error(*error))
    }

    /// Whether the flush of a batch is done.
    pub(crate) fn poll_synced(&mut self, batch: Batch, waker: &Waker) -> Poll<io::Result<()>> {
        if let Some(error) = self.error_of(batch) {
            return Poll::Ready(Err(error));
        }
        if self.failed_syncs.contains(&batch) {
            return Poll::Ready(Err(io_error(DiskError::Write)));
        }
        // A failed write moves `synced` past the flushes that still run.
        let is_running = self.flushes.iter().any(|(_, flushed)| *flushed == batch);
        if batch <= self.synced && !is_running {
            return Poll::Ready(Ok(()));
        }
        self.waiting.push(waker.clone());
        Poll::Pending
    }

    /// The present batch, if a full disk would reject it.
    pub(crate) fn batch_that_needs_space(&self) -> Option<Batch> {
        let needs_space = self.records.iter().any(Record::needs_space);
        needs_space.then_some(self.batch)
    }

    /// The present batch, if it has changes that the disk can still reject.
    pub(crate) fn unconfirmed_batch(&self) -> Option<Batch> {
        (!self.records.is_empty()).then_some(self.batch)
    }

    /// The present batch, if it changes the content of this file.
    pub(crate) fn batch_that_changes(&self, file: FileId) -> Option<Batch> {
        let changes =
            |it: &Undo| matches!(it, Undo::Content(id, ..) | Undo::Damaged(id, _) if *id == file);
        self.undo.iter().any(changes).then_some(self.batch)
    }

    /// Batch of the last sync of a file that has failed; 0 if none has.
    pub(crate) fn last_failed_sync(&self, file: FileId) -> Batch {
        self.files.get(&file).map_or(0, |it| it.last_failed_sync)
    }

    /// Hands over the changes of this step, if there are any.
    #[inline]
    pub(crate) fn take_batch(&mut self) -> Option<WriteBatch<'_>> {
        let has_changes = !self.records.is_empty() || self.wants_flush;
        has_changes.then(|| self.take_changes())
    }

    fn take_changes(&mut self) -> WriteBatch<'_> {
        let needs_space = self.batch_that_needs_space().is_some();
        if needs_space && !self.records[0].needs_space() {
            self.records.insert(0, Record::Reserve);
        }
        let replacement = self
            .journal
            .append(self.batch, &self.records, Disk::compact);
        self.has_removed_files |= replacement.is_some();
        self.batch += 1;
        WriteBatch {
            records: self.records.drain(..),
            replacement,
            flushes: std::mem::take(&mut self.wants_flush),
        }
    }

    /// Records of the present files and directories only.
    fn snapshot(&self) -> Vec<Record> {
        let names = self.names.iter().map(|(path, file)| Record::Create {
            path: path.clone(),
            file: *file,
        });
        let contents = self.names.values().filter_map(|file| {
            let content = self.files.get(file)?;
            Some(Record::Write {
                file: *file,
                at: 0,
                data: Bytes::copy_from_slice(&content.data),
            })
        });
        let directories = self.directories.iter().cloned();
        let directories = directories.map(|path| Record::CreateDirectory { path });
        let damaged = self.names.values().filter(|it| self.content(**it).is_err());
        let damaged = damaged.map(|&file| Record::Damaged { file });
        directories
            .chain(names)
            .chain(contents)
            .chain(damaged)
            .collect()
    }

    /// Forgets files that have neither a name nor a handle.
    fn forget_removed_files(&mut self) {
        let named: BTreeSet<FileId> = self.names.values().copied().collect();
        self.files
            .retain(|file, content| content.handles > 0 || named.contains(file));
        let files = &self.files;
        self.page_cache.retain(|file| files.contains_key(&file));
    }
}

#[cfg(test)]
mod tests;
