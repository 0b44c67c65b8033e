//! The reads with which a run ends. Every node is read, also one that has no client.

use netsplit_histories::Op;

use super::consumer::{self, Consumer, Offsets};
use super::exchange::Request;

/// Number of keys in a final poll. One of all keys could take longer than a client waits.
const BATCH: usize = 8;

/// The final reads of one client.
pub(crate) struct FinalReads {
    /// The nodes that are left, the present one last.
    nodes: Vec<u32>,
    /// Attempts in a row that have brought nothing.
    failures: u32,
    /// Their number after which the node is given up.
    patience: u32,
    /// The reads of the workload.
    reads: Vec<Op>,
    /// For a consumer: the highest acknowledged offset of each key.
    logs: Offsets,
    /// Number of the reads that are done at this node, or of the logs that have been assigned.
    done: usize,
    /// The read that goes on with the last one, as to empty a queue.
    follow_up: Option<Op>,
    /// How many more of these it may have. A queue that repeats an element would never end.
    follow_ups_left: u64,
}

impl FinalReads {
    pub(crate) fn new(
        nodes: Vec<u32>,
        patience: u32,
        reads: Vec<Op>,
        logs: Offsets,
        operations: u64,
    ) -> FinalReads {
        let count = nodes.len() as u64;
        FinalReads {
            nodes,
            failures: 0,
            patience,
            reads,
            logs,
            done: 0,
            follow_up: None,
            follow_ups_left: 2 * operations * count,
        }
    }

    /// Whether the next request repeats one, and so waits a moment.
    pub(crate) fn repeats(&self) -> bool {
        self.failures > 0
    }

    pub(super) fn next(&mut self, consumer: Option<&Consumer>) -> Option<Request> {
        loop {
            let node = *self.nodes.last()?;
            let request = match consumer {
                Some(consumer) => self.next_of_logs(node, consumer),
                None if self.failures >= self.patience => None,
                None => (self.follow_up.as_ref().or(self.reads.get(self.done)))
                    .map(|op| Request::new(node, op.clone())),
            };
            if let Some(request) = request {
                return Some(Request {
                    is_final: true,
                    ..request
                });
            }
            self.nodes.pop();
            (self.failures, self.done, self.follow_up) = (0, 0, None);
        }
    }

    fn next_of_logs(&mut self, node: u32, consumer: &Consumer) -> Option<Request> {
        let (polled, rest) = self.logs.split_at(self.done);
        let behind = polled.iter().rev().take(BATCH).filter_map(|(key, last)| {
            Some((*key, *consumer.positions.get(key).filter(|it| *it <= last)?))
        });
        // A node that is slow to answer gets less to do.
        let offsets = Vec::from_iter(behind.take(if self.repeats() { 1 } else { BATCH }));
        if !offsets.is_empty() && self.failures < self.patience {
            return Some(Request {
                offsets,
                ..Request::new(node, consumer::poll())
            });
        }
        if self.failures >= self.patience {
            // The other keys get one attempt each, so that the report tells how much is missing.
            (self.failures, self.patience) = (0, 1);
        }
        let keys = rest.iter().take(BATCH).map(|it| it.0);
        self.done += keys.len();
        let assign = Request::new(node, consumer::assign(keys));
        (!rest.is_empty()).then_some(Request {
            rewinds: true,
            ..assign
        })
    }

    /// Takes the end of a read or a poll, whether it has brought anything new, and the read that follows from its result.
    pub(crate) fn ended(&mut self, is_progress: bool, follow_up: Option<Op>) {
        self.failures = if is_progress { 0 } else { self.failures + 1 };
        if is_progress {
            self.follow_up = follow_up.filter(|_| self.follow_ups_left > 0);
            self.follow_ups_left = self.follow_ups_left.saturating_sub(1);
            self.done += usize::from(self.follow_up.is_none() && !self.reads.is_empty());
        }
    }
}
