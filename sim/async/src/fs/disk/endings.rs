//! What the world reports of the writes and flushes of a disk.

use std::task::Waker;

use netsplit::{DiskError, FlushId};

use super::{Batch, Disk, Record, ShortWrite};

impl Disk {
    /// The flush of the last batch has this id.
    pub(crate) fn flushing(&mut self, id: FlushId) {
        self.flushes.push_back((id, self.batch - 1));
    }

    /// No write of the last batch has failed.
    #[inline]
    pub(crate) fn confirm(&mut self) {
        if self.confirmed < self.batch - 1 {
            self.confirm_last_batch();
        }
    }

    fn confirm_last_batch(&mut self) {
        self.confirmed = self.batch - 1;
        self.undo.clear();
        if std::mem::take(&mut self.has_removed_files) {
            self.forget_removed_files();
        }
        self.waiting.drain(..).for_each(Waker::wake);
    }

    /// A flush is done, and all before it.
    pub(crate) fn flushed(&mut self, id: FlushId) {
        while let Some((flush, batch)) = self.flushes.front().copied()
            && flush <= id
        {
            self.flushes.pop_front();
            self.synced = batch;
            self.journal.on_flushed(batch);
        }
        self.waiting.drain(..).for_each(Waker::wake);
    }

    pub(crate) fn fail(&mut self, error: DiskError) {
        if let DiskError::Flush(id) = error {
            self.confirm();
            for (batch, file) in self.journal.on_failed_flush() {
                if let Some(content) = self.files.get_mut(&file) {
                    content.last_failed_sync = batch;
                }
            }
            let is_failed = |(flush, _): &(FlushId, Batch)| *flush <= id;
            let failed = self.flushes.iter().filter(|flush| is_failed(flush));
            self.failed_syncs.extend(failed.map(|(_, batch)| *batch));
            self.flushes.retain(|flush| !is_failed(flush));
            self.synced = self
                .synced
                .max(self.failed_syncs.last().copied().unwrap_or(0));
        } else {
            // The first write has failed, since a disk that rejects any of a batch rejects the first; the world drops what is behind it.
            let batch = self.batch - 1;
            self.flushes.retain(|(_, flushed)| *flushed != batch);
            self.failed.push((batch, error));
            self.confirmed = batch;
            self.journal.on_failed_write(batch);
            self.synced = self.synced.max(batch);
            while let Some(undo) = self.undo.pop() {
                self.take_back(undo);
            }
            let is_short = |it: &mut ShortWrite| {
                it.batch == batch && error == DiskError::Full && !it.part.is_empty()
            };
            if let Some(ShortWrite {
                file,
                at,
                part: data,
                ..
            }) = self.first_write.take_if(is_short)
            {
                self.short_writes
                    .insert((batch, file), at + data.len() as u64);
                self.change(Record::Kept(Box::new(Record::Write { file, at, data })));
            }
        }
        self.waiting.drain(..).for_each(Waker::wake);
    }
}
