//! An in-memory first-in, first-out queue whose newest items a fault can drop.
//!
//! Real systems lose what waits in memory: by a crash, after the last retry, or when a buffer overflows. A process keeps
//! such items in a [`Queue`] and exposes it by name ([`crate::Process::queues`]). A fault truncates it, and the process is
//! not told.

use std::collections::VecDeque;

/// A bounded first-in, first-out queue.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Queue<T> {
    items: VecDeque<T>,
    capacity: usize,
}

/// A queue that a fault can truncate.
pub trait LossyQueue {
    /// Number of items.
    fn waiting(&self) -> usize;
    /// Drops the `count` newest items, or all if there are fewer.
    fn lose(&mut self, count: usize);
}

impl<T> Queue<T> {
    /// An empty queue for at most `capacity` items.
    pub fn new(capacity: usize) -> Queue<T> {
        Queue {
            items: VecDeque::new(),
            capacity,
        }
    }

    /// Adds an item at the end.
    ///
    /// # Errors
    /// Gives the item back if the queue is full.
    pub fn push(&mut self, item: T) -> Result<(), T> {
        if self.items.len() >= self.capacity {
            return Err(item);
        }
        self.items.push_back(item);
        Ok(())
    }

    /// Takes the oldest item.
    #[inline]
    pub fn pop(&mut self) -> Option<T> {
        self.items.pop_front()
    }

    /// The oldest item.
    #[inline]
    pub fn front(&self) -> Option<&T> {
        self.items.front()
    }

    /// The newest item.
    #[inline]
    pub fn back(&self) -> Option<&T> {
        self.items.back()
    }

    /// Number of items.
    #[inline]
    pub fn len(&self) -> usize {
        self.items.len()
    }

    /// Whether it is empty.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// Items, oldest first.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.items.iter()
    }
}

impl<T> LossyQueue for Queue<T> {
    #[inline]
    fn waiting(&self) -> usize {
        self.items.len()
    }

    #[inline]
    fn lose(&mut self, count: usize) {
        self.items.truncate(self.items.len().saturating_sub(count));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_gives_the_item_back() {
        let mut queue = Queue::new(2);
        assert_eq!(
            (queue.push('a'), queue.push('b'), queue.push('c')),
            (Ok(()), Ok(()), Err('c'))
        );
        assert_eq!(queue.pop(), Some('a'));
        assert_eq!(queue.push('c'), Ok(()));
    }

    #[test]
    fn losing_takes_the_newest() {
        let mut queue = Queue::new(8);
        (0..4).for_each(|n| queue.push(n).unwrap());
        queue.lose(1);
        assert_eq!(queue.iter().copied().collect::<Vec<_>>(), [0, 1, 2]);
        queue.lose(9);
        assert!(queue.is_empty());
    }
}
