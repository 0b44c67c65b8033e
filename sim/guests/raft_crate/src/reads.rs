//! Pending reads, which wait for a read index (`read_index`).

use std::collections::BTreeMap;

use ::raft::eraftpb::{Message, MessageType};
use ::raft::{RawNode, ReadState};
use netsplit::kv::Key;
use netsplit::{Incarnation, NodeId, Queue};
use netsplit_raft::log::{Index, Session};

use crate::store::Store;

/// Pending reads of a server in one incarnation, numbered upwards.
#[derive(Debug)]
pub(crate) struct PendingReads {
    me: NodeId,
    life: Incarnation,
    count: u64,
    /// The newest read with a known read index, and that index. It is valid for all earlier reads.
    known: (u64, Index),
    pub(crate) waiting: Queue<Read>,
    /// Highest context that each server has forwarded to this one.
    pub(crate) forwarded: BTreeMap<u64, Vec<u8>>,
}

/// A pending read.
#[derive(Debug)]
pub(crate) struct Read {
    number: u64,
    pub(crate) session: Session,
    pub(crate) seq: u64,
    pub(crate) key: Key,
}

impl PendingReads {
    pub(crate) fn new(me: NodeId, life: Incarnation, capacity: usize) -> PendingReads {
        PendingReads {
            me,
            life,
            count: 0,
            known: (0, Index(0)),
            waiting: Queue::new(capacity),
            forwarded: BTreeMap::new(),
        }
    }

    /// Adds a read and requests its read index. Returns false if the queue is full.
    pub(crate) fn request(
        &mut self,
        node: &mut RawNode<Store>,
        session: Session,
        seq: u64,
        key: Key,
    ) -> bool {
        let number = self.count + 1;
        let read = Read {
            number,
            session,
            seq,
            key,
        };
        let has_room = self.waiting.push(read).is_ok();
        if has_room {
            self.count = number;
            node.read_index(self.context(number));
        }
        has_room
    }

    /// Requests a read index for all pending reads. Requests can be lost, and a leader drops them until it has committed an
    /// entry of its term. A response is valid for all earlier reads.
    pub(crate) fn retry(&mut self, node: &mut RawNode<Store>) {
        if !self.waiting.is_empty() {
            self.count += 1;
            node.read_index(self.context(self.count));
        }
    }

    /// Whether a message forwards a request that is no newer than an earlier one of its server. The crate would queue a finished
    /// context again, and an old response to a heartbeat would confirm it and all reads before it.
    pub(crate) fn is_repeated(&mut self, message: &Message) -> bool {
        let (MessageType::MsgReadIndex, [request]) =
            (message.get_msg_type(), message.get_entries())
        else {
            return false;
        };
        let highest = self.forwarded.entry(message.from).or_default();
        let is_new = request.data[..] > highest[..];
        if is_new {
            *highest = request.data.to_vec();
        }
        !is_new
    }

    /// Unique context of a request, which grows. The crate treats requests with equal contexts as one.
    fn context(&self, number: u64) -> Vec<u8> {
        let (me, life) = (self.me.number().to_be_bytes(), self.life.0.to_be_bytes());
        [&me[..], &life, &number.to_be_bytes()].concat()
    }

    /// Takes read indices that the crate has confirmed.
    pub(crate) fn confirm(&mut self, confirmed: &[ReadState]) {
        for state in confirmed {
            let (server, number) = state.request_ctx.split_at(8);
            let number = number.try_into().map_or(0, u64::from_be_bytes);
            if self.context(0).starts_with(server) && number > self.known.0 {
                self.known = (number, self.known.1.max(Index(state.index)));
            }
        }
    }

    /// The next read whose read index is applied.
    pub(crate) fn next(&mut self, applied: Index) -> Option<Read> {
        let (known, index) = self.known;
        let is_due = self
            .waiting
            .front()
            .is_some_and(|read| read.number <= known);
        (is_due && index <= applied).then(|| self.waiting.pop())?
    }

    /// Drops all pending reads, so that clients retry. Called when role or term have changed.
    pub(crate) fn clear(&mut self) {
        while self.waiting.pop().is_some() {}
    }
}
