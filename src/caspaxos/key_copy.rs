//! Copy of all keys to the new acceptors, in the joint configuration.
//!
//! The copy takes longer with more keys and on busier links, so no timeout can tell a slow coordinator from a dead one. Two servers
//! that copy preempt each other at every key. So a coordinator reports its progress: each report restarts the timeout of the
//! other servers, and a second coordinator that has more keys left stops.

use netsplit::kv::Key;
use netsplit::{NodeId, Outbox, SortedSet};
use netsplit_common::register::{Change, ChangeId};

use super::CasPaxos;
use super::acceptor_change::{ChangeState, ChangeStep};
use super::events::Event;
use super::message::{Message, Timer};
use super::server::Server;

/// Number of rounds in which a coordinator tries to read all keys.
const COPY_ROUNDS: usize = 8;

/// Least and largest number of keys that a coordinator reads at once. Each read preempts the proposals of its key.
const KEYS_AT_ONCE: (usize, usize) = (8, 128);

impl Server {
    /// Begins to copy the keys that a quorum of the joint configuration knows.
    pub(super) fn begin_copy(&mut self, keys: SortedSet<Key>, out: &mut Outbox<CasPaxos>) {
        out.note(Event::CopiesKeys(keys.len()));
        let (least, most) = KEYS_AT_ONCE;
        self.change.step = Some(ChangeStep::Copying {
            window: keys.len().div_ceil(COPY_ROUNDS).clamp(least, most),
            left: keys.into_iter().collect(),
            reading: SortedSet::new(),
        });
        out.disarm(Timer::AcceptorChange);
        self.copy_next(out);
    }

    /// Reads the next keys. The read of a key proposes its state again, unless a quorum of the joint configuration, and so a
    /// majority of the new acceptors, has it already (the CASPaxos paper, section 2.3).
    fn copy_next(&mut self, out: &mut Outbox<CasPaxos>) {
        while let ChangeState { step, seq, .. } = &mut self.change
            && let Some(ChangeStep::Copying {
                left,
                window,
                reading,
            }) = step
            && reading.len() < *window
            && let Some(key) = left.pop()
        {
            *seq += 1;
            reading.insert(*seq);
            let id = self.own_id();
            let actions = self.register(key).ask(id, Change::Read);
            self.carry_out(key, actions, out);
        }
        if self.keys_to_copy() == Some(0) {
            self.change.seq += 1;
            let next = self.acceptors().leave_joint().ok();
            self.decide(self.own_id(), next, out);
        }
    }

    /// Number of keys whose read is not answered yet; none if this server does not copy.
    fn keys_to_copy(&self) -> Option<usize> {
        match &self.change.step {
            Some(ChangeStep::Copying { left, reading, .. }) => Some(left.len() + reading.len()),
            _ => None,
        }
    }

    /// Handles the answer to a read of this server, and reports the progress once for each window.
    pub(super) fn on_copied(&mut self, id: ChangeId, out: &mut Outbox<CasPaxos>) {
        let Some(ChangeStep::Copying {
            left,
            window,
            reading,
        }) = &mut self.change.step
        else {
            return;
        };
        if id.life != self.life || !reading.remove(&id.seq) {
            return;
        }
        let left = left.len() + reading.len();
        if left > 0 && left.is_multiple_of(*window) {
            for to in self.config.others(self.me) {
                let configuration = self.change.configuration.clone();
                out.send(
                    to,
                    Message::CopyProgress {
                        configuration,
                        left,
                    },
                );
            }
        }
        self.copy_next(out);
    }

    /// Leaves the change to a coordinator that makes progress, unless this server is further. A report never names fewer keys than
    /// its sender has left, so two coordinators cannot both stop.
    pub(super) fn on_copy_progress(
        &mut self,
        from: NodeId,
        left: usize,
        out: &mut Outbox<CasPaxos>,
    ) {
        let is_behind = |own| (own, self.me) > (left, from);
        if self.keys_to_copy().is_some_and(is_behind) {
            self.change.step = None;
        }
        if self.change.step.is_none() {
            self.watch_change(out);
        }
    }
}
