//! The writes that wait to be sent to one peer.

use std::mem;

use crate::bugs::Bug;
use crate::table::Entry;
use crate::wire::CHUNK_BYTES;

const MAX_ENTRIES: usize = 64;
const MAX_BYTES: usize = 2 << 20;

/// A bounded queue. When it overflows, a full sync takes the place of its entries.
#[derive(Default)]
pub(crate) struct Outbox {
    queue: Vec<Entry>,
    needs_full_sync: bool,
}

pub(crate) enum Work {
    Push(Vec<Entry>),
    FullSync,
}

impl Outbox {
    pub(crate) fn push(&mut self, entry: &Entry) {
        if Bug::LargeValueNotPushed.is_on() && entry.value.len() > CHUNK_BYTES {
            return;
        }
        let bytes: usize = self.queue.iter().map(|queued| queued.value.len()).sum();
        if self.queue.len() < MAX_ENTRIES && bytes < MAX_BYTES {
            self.queue.push(entry.clone());
        } else if !Bug::OverflowWithoutSync.is_on() {
            self.request_full_sync();
        }
    }

    pub(crate) fn request_full_sync(&mut self) {
        self.needs_full_sync = true;
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.queue.is_empty() && !self.needs_full_sync
    }

    pub(crate) fn take(&mut self) -> Work {
        let queue = mem::take(&mut self.queue);
        if mem::take(&mut self.needs_full_sync) {
            Work::FullSync
        } else {
            Work::Push(queue)
        }
    }

    pub(crate) fn clear(&mut self) {
        self.queue.clear();
    }
}
