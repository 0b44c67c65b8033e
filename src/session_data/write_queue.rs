//! Queues of a session server for data servers: changes to send, and failed batches to send again.

use std::collections::VecDeque;
use std::sync::Arc;

use netsplit::SortedMap;
use netsplit::lossy_queue::LossyQueue;

use super::ids::{CallId, SlotId};
use super::message::BatchItem;

/// Queue of changes, by slot and in order of arrival.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct WriteQueue {
    capacity: usize,
    waiting: usize,
    came: u64,
    by_slot: SortedMap<SlotId, VecDeque<(u64, BatchItem)>>,
}

impl WriteQueue {
    /// An empty queue with this capacity.
    pub fn new(capacity: usize) -> WriteQueue {
        WriteQueue {
            capacity,
            waiting: 0,
            came: 0,
            by_slot: SortedMap::new(),
        }
    }

    /// Removes the bound, for an injected bug.
    pub(super) fn unbound(&mut self) {
        self.capacity = usize::MAX;
    }

    /// Whether another change fits.
    pub fn has_room(&self) -> bool {
        self.waiting < self.capacity
    }

    /// Adds a change. Returns false if the queue is full.
    pub fn push(&mut self, slot: SlotId, item: BatchItem) -> bool {
        let has_room = self.has_room();
        if has_room {
            self.came += 1;
            self.waiting += 1;
            let queue = self.by_slot.entry(slot).or_default();
            queue.push_back((self.came, item));
        }
        has_room
    }

    /// Slots with waiting changes.
    pub fn slots(&self) -> impl Iterator<Item = SlotId> {
        self.by_slot.keys().copied()
    }

    /// Waiting changes. Invariants read them.
    pub(super) fn items(&self) -> impl Iterator<Item = &BatchItem> {
        self.by_slot.values().flatten().map(|(_, item)| item)
    }

    /// Removes the oldest changes of a slot, `most` at most.
    pub fn take(&mut self, slot: SlotId, most: usize) -> Arc<[BatchItem]> {
        let Some(queue) = self.by_slot.get_mut(&slot) else {
            return Arc::default();
        };
        let number = queue.len().min(most);
        let items: Arc<[BatchItem]> = queue.drain(..number).map(|(_, item)| item).collect();
        if queue.is_empty() {
            self.by_slot.remove(&slot);
        }
        self.waiting -= number;
        items
    }

    /// Removes the changes that `keep` refuses.
    pub fn retain(&mut self, keep: impl Fn(&BatchItem) -> bool) {
        self.by_slot.retain(|_, queue| {
            let before = queue.len();
            queue.retain(|(_, item)| keep(item));
            self.waiting -= before - queue.len();
            !queue.is_empty()
        });
    }
}

impl LossyQueue for WriteQueue {
    fn waiting(&self) -> usize {
        self.waiting
    }

    fn lose(&mut self, count: usize) {
        for _ in 0..count.min(self.waiting) {
            let newest = self.by_slot.iter();
            let newest = newest.max_by_key(|(_, queue)| queue.back().map(|(came, _)| *came));
            let Some(slot) = newest.map(|(slot, _)| *slot) else {
                return;
            };
            if let Some(queue) = self.by_slot.get_mut(&slot) {
                queue.pop_back();
                if queue.is_empty() {
                    self.by_slot.remove(&slot);
                }
            }
            self.waiting -= 1;
        }
    }
}

/// Batch that was refused or not answered.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct FailedBatch {
    /// Slot of the changes.
    pub slot: SlotId,
    /// Changes of the batch.
    pub items: Arc<[BatchItem]>,
    /// Number of the next attempt.
    pub tries: u32,
}

/// Queue of failed batches.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct RetryQueue {
    capacity: usize,
    batches: SortedMap<CallId, FailedBatch>,
}

impl RetryQueue {
    /// An empty queue with this capacity.
    pub fn new(capacity: usize) -> RetryQueue {
        RetryQueue {
            capacity,
            batches: SortedMap::new(),
        }
    }

    /// Adds a batch under its last call id. Returns the oldest batch if the queue is over capacity.
    pub fn push(&mut self, call: CallId, batch: FailedBatch) -> Option<FailedBatch> {
        self.batches.insert(call, batch);
        let over = self.batches.len() > self.capacity;
        over.then(|| self.batches.pop_first())
            .flatten()
            .map(|(_, batch)| batch)
    }

    /// Removes the changes that `keep` refuses.
    pub fn retain(&mut self, keep: impl Fn(&BatchItem) -> bool) {
        self.batches.retain(|_, batch| {
            retain_items(&mut batch.items, &keep);
            !batch.items.is_empty()
        });
    }

    /// Changes of all batches. Invariants read them.
    pub(super) fn items(&self) -> impl Iterator<Item = &BatchItem> {
        self.batches.values().flat_map(|batch| batch.items.iter())
    }

    /// Removes a batch. Returns `None` if there is nothing left to send again.
    pub fn take(&mut self, call: CallId) -> Option<FailedBatch> {
        self.batches.remove(&call)
    }
}

/// Removes the changes of a batch that `keep` refuses.
pub(super) fn retain_items(items: &mut Arc<[BatchItem]>, keep: impl Fn(&BatchItem) -> bool) {
    if !items.iter().all(&keep) {
        *items = items.iter().filter(|item| keep(item)).cloned().collect();
    }
}

impl LossyQueue for RetryQueue {
    fn waiting(&self) -> usize {
        self.batches.len()
    }

    fn lose(&mut self, count: usize) {
        for _ in 0..count {
            self.batches.pop_last();
        }
    }
}
