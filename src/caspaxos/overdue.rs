//! Backoff over all keys of a server.
//!
//! Each key repeats its requests by itself. After an outage hundreds of keys do so, and on a slow link their copies would delay
//! every reply until its ballot is preempted. So the waits grow with the number and the size of the keys that have timed out, and a
//! change is given up once its client has gone on to the next.

use netsplit::kv::Key;
use netsplit::process::Size;
use netsplit::{Incarnation, NodeId, SortedMap, Span};
use netsplit_common::register::{Action, ChangeId, Register};

use super::options::Options;
use super::storage::Content;

/// Longest wait for each overdue key. It bounds the rate of resends, so it does not depend on `patience`.
const WAIT_PER_KEY: Span = Span::millis(6);

/// A large value counts as one key for each so many bytes.
const BYTES_PER_KEY: usize = 128;

/// Keys whose timer has fired since their last answer, and the changes that clients still wait for.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct OverdueKeys {
    /// Number of timeouts of each.
    timeouts: SortedMap<Key, u32>,
    /// Newest request of each client.
    newest: SortedMap<NodeId, (Incarnation, u64)>,
}

impl OverdueKeys {
    pub(super) fn on_request(&mut self, id: ChangeId) {
        let newest = self.newest.entry(id.by).or_default();
        *newest = (id.life, id.seq).max(*newest);
    }

    /// Passes a timeout to the register of a key, drops its abandoned changes, and lengthens the wait among its actions.
    pub(super) fn on_timeout(
        &mut self,
        key: Key,
        register: &mut Register<Content>,
        options: &Options,
    ) -> Vec<Action<Content>> {
        let mut actions = register
            .on_alarm_dropping_abandoned(|id| self.newest.get(&id.by) > Some(&(id.life, id.seq)));
        if register.is_idle() {
            self.on_answer(key);
            return actions;
        }
        let timeouts = self.timeouts.entry(key).or_default();
        *timeouts += 1;
        // The size counts step by step, since the link may be fast.
        let weight =
            (register.accepted().value.size() / BYTES_PER_KEY).clamp(1, 1 << (*timeouts).min(16));
        let wait = WAIT_PER_KEY * (self.timeouts.len() * weight) as u64;
        for action in &mut actions {
            if let Action::Arm(within) = action {
                // A new request queues behind this wait, and is promised a response after five rounds.
                within.max = within.max.max(wait.min(options.contended_round() * 4));
            }
        }
        actions
    }

    pub(super) fn on_answer(&mut self, key: Key) {
        self.timeouts.remove(&key);
    }
}
