//! Operations of a client that are not acknowledged yet, and posts that a failover could still lose.

use std::collections::VecDeque;
use std::sync::Arc;

use netsplit::kv::Value;
use netsplit::{Span, Time};

use super::store::ClientOp;

/// Queue of a client's operations. Each is sent until the master has acknowledged it.
///
/// An operation keeps its number, also if a failover has lost some before it. So the number of the last one that a database has
/// executed tells which of them it has, whatever copy it goes on from.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ClientQueue {
    /// Number of the last operation that the databases have executed, as far as the client knows.
    done: u64,
    /// Number of the last operation.
    last: u64,
    /// Unacknowledged operations, the oldest first, each with the time when it was queued.
    pending: VecDeque<(ClientOp, Time)>,
    /// Recently acknowledged posts, each with its number and the time of the acknowledgement.
    recent: VecDeque<(u64, Time, Value)>,
    /// Lost posts that the application was not told of.
    lost: Vec<LostPost>,
    /// Age from which on a failover cannot lose an acknowledged post.
    loss_window: Span,
}

/// Acknowledged post that a failover has lost.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct LostPost {
    number: u64,
    acked: Time,
    post: Value,
    /// Number of the last operation that was lost with it.
    last: u64,
}

impl ClientQueue {
    /// An empty queue.
    pub fn new(loss_window: Span) -> ClientQueue {
        ClientQueue {
            done: 0,
            last: 0,
            pending: VecDeque::new(),
            recent: VecDeque::new(),
            lost: Vec::new(),
            loss_window,
        }
    }

    /// Adds an operation.
    pub fn push(&mut self, op: ClientOp, now: Time) {
        self.last += 1;
        self.pending.push_back((op, now));
    }

    /// Number of the last operation that the databases have executed, as far as the client knows.
    pub fn done(&self) -> u64 {
        self.done
    }

    /// Returns whether an operation is unacknowledged.
    pub fn is_pending(&self, op: ClientOp) -> bool {
        self.pending.iter().any(|(other, _)| *other == op)
    }

    /// Returns whether all operations are acknowledged.
    pub fn is_idle(&self) -> bool {
        self.pending.is_empty()
    }

    /// Number of operations that are not acknowledged.
    pub fn backlog(&self) -> usize {
        self.pending.len()
    }

    /// The first unacknowledged operations, at most `most`, and the number of the one before them.
    pub fn unacked(&self, most: usize) -> (u64, Arc<[ClientOp]>) {
        let first = self.pending.iter().take(most);
        (self.last_acked(), first.map(|(op, _)| *op).collect())
    }

    /// Number of the last operation before the unacknowledged ones.
    fn last_acked(&self) -> u64 {
        self.last - self.pending.len() as u64
    }

    /// Records that the master has executed all operations up to this number.
    ///
    /// An acknowledged operation that was queued long after an earlier acknowledgement proves that the databases had the time
    /// to replicate the earlier one: it is safe from then on.
    pub fn ack(&mut self, done: u64, now: Time) {
        while self.last_acked() < done
            && let Some((op, queued)) = self.pending.pop_front()
        {
            self.done = self.last_acked();
            let is_safe =
                |(_, acked, _): &mut (u64, Time, Value)| queued.since(*acked) > self.loss_window;
            while self.recent.pop_front_if(is_safe).is_some() {}
            if let ClientOp::Post(_, post) = op {
                self.recent.push_back((self.done, now, post));
            }
        }
    }

    /// Takes over the number of the last operation that the databases have executed, and returns the acknowledged posts that they
    /// have lost.
    pub fn reconcile(&mut self, done: u64, now: Time) -> Vec<Value> {
        self.ack(done, now);
        let is_there = |(number, ..): &(u64, Time, Value)| *number <= done;
        let there = self.recent.partition_point(is_there);
        let lost = self.recent.split_off(there);
        // A database may go on from a copy of before an earlier loss. Later operations have greater numbers than what was lost.
        let is_back = |it: &mut LostPost| (it.number..=it.last).contains(&done);
        let back = self.lost.extract_if(.., is_back);
        self.recent
            .extend(back.map(|it| (it.number, it.acked, it.post)));
        let last = lost.back().map_or(0, |(number, ..)| *number);
        let lost_posts = lost.iter().map(|(number, acked, post)| LostPost {
            number: *number,
            acked: *acked,
            post: *post,
            last,
        });
        self.lost.extend(lost_posts);
        self.done = done;
        lost.into_iter().map(|(.., post)| post).collect()
    }

    /// The lost posts that the application was not told of yet.
    pub fn take_lost(&mut self) -> Vec<Value> {
        let lost = self.lost.drain(..);
        lost.map(|it| it.post).collect()
    }

    /// Drops all unacknowledged operations, because their session has expired.
    pub fn clear(&mut self) {
        self.pending.clear();
    }
}
