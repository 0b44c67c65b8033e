//! The linked list of events in which the search lifts operations and puts them back.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// The end of the list.
pub(super) const END: u32 = u32::MAX;

/// The invocations and returns that are not lifted, in order: a doubly linked list over indices.
///
/// Event `2i` is the invocation of step `i` and `2i + 1` its return, which only a required step has.
pub(super) struct Events {
    next: Vec<u32>,
    prev: Vec<u32>,
}

impl Events {
    /// Creates the list from the invocation and the return of each step, `u64::MAX` where there is none.
    ///
    /// The steps with a return must be in the order of their invocations. So only the events of concurrent steps need sorting.
    pub(super) fn of(spans: impl ExactSizeIterator<Item = (u64, u64)> + Clone) -> Events {
        // The last element is the head of the list.
        let head = 2 * spans.len();
        let (mut next, mut prev) = (vec![END; head + 1], vec![END; head + 1]);
        let mut last = (0, head as u32);
        let mut append = |(at, event): (u64, u32)| {
            assert!(at >= last.0, "events are in order");
            next[last.1 as usize] = event;
            prev[event as usize] = last.1;
            last = (at, event);
        };
        let spans = spans.zip((0..).step_by(2));
        let optional = spans.clone().filter(|(span, _)| span.1 == u64::MAX);
        let optional = optional.map(|((invoked, _), event)| Reverse((invoked, event)));
        let mut pending: BinaryHeap<_> = optional.collect();
        for ((invoked, returned), event) in spans.filter(|(span, _)| span.1 != u64::MAX) {
            while let Some(&Reverse(first)) = pending.peek()
                && first < (invoked, event)
            {
                append(first);
                pending.pop();
            }
            append((invoked, event));
            pending.push(Reverse((returned, event + 1)));
        }
        while let Some(Reverse(first)) = pending.pop() {
            append(first);
        }
        Events { next, prev }
    }

    pub(super) fn first(&self) -> u32 {
        self.next[self.next.len() - 1]
    }

    pub(super) fn after(&self, event: u32) -> u32 {
        self.next[event as usize]
    }

    /// The steps that may come next: all that are invoked before the first return.
    pub(super) fn open(&self) -> impl Iterator<Item = u32> {
        let invocations = self.all().take_while(|event| Events::is_invocation(*event));
        invocations.map(Events::step)
    }

    /// The step that returns first.
    pub(super) fn first_return(&self) -> Option<u32> {
        let mut returns = self.all().filter(|event| !Events::is_invocation(*event));
        returns.next().map(Events::step)
    }

    fn all(&self) -> impl Iterator<Item = u32> {
        let there = |event: u32| (event != END).then_some(event);
        std::iter::successors(there(self.first()), move |event| there(self.after(*event)))
    }

    pub(super) fn is_invocation(event: u32) -> bool {
        event.is_multiple_of(2)
    }

    pub(super) fn step(event: u32) -> u32 {
        event / 2
    }

    pub(super) fn lift(&mut self, step: u32, has_return: bool) {
        // The return comes first, so that a scan at the invocation does not reach it.
        if has_return {
            self.unlink(2 * step + 1);
        }
        self.unlink(2 * step);
    }

    /// Puts a step back. The order must be the reverse of that of lifting, since a lifted event keeps its neighbours.
    pub(super) fn put_back(&mut self, step: u32, has_return: bool) {
        self.link(2 * step);
        if has_return {
            self.link(2 * step + 1);
        }
    }

    fn unlink(&mut self, event: u32) {
        let (prev, next) = (self.prev[event as usize], self.next[event as usize]);
        self.next[prev as usize] = next;
        if next != END {
            self.prev[next as usize] = prev;
        }
    }

    fn link(&mut self, event: u32) {
        let (prev, next) = (self.prev[event as usize], self.next[event as usize]);
        self.next[prev as usize] = event;
        if next != END {
            self.prev[next as usize] = event;
        }
    }
}
