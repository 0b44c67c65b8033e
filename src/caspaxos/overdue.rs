//! Backoff over all keys of a server.
//!
//! Each key repeats its requests by itself. After an outage hundreds of keys do so, and on a slow link their copies would delay
//! every reply until its ballot is preempted. So the waits grow with the number of keys that have timed out.

use netsplit::kv::Key;
use netsplit::{SortedSet, Span};
use netsplit_common::register::Action;

use super::options::Options;
use super::storage::Content;

/// Longest wait for each overdue key. It bounds the rate of resends, so it does not depend on `patience`.
const WAIT_PER_KEY: Span = Span::millis(6);

/// Keys whose timer has fired since their last answer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct OverdueKeys(SortedSet<Key>);

impl OverdueKeys {
    /// Adds a key, and lengthens the wait among the actions that follow its timeout.
    pub(super) fn on_timeout(
        &mut self,
        key: Key,
        options: &Options,
        actions: &mut [Action<Content>],
    ) {
        for action in actions {
            if let Action::Arm(within) = action {
                self.0.insert(key);
                let wait = WAIT_PER_KEY * self.0.len() as u64;
                // A new request queues behind this wait, and is promised a response after five rounds.
                within.max = within.max.max(wait.min(options.contended_round() * 4));
            }
        }
    }

    pub(super) fn on_answer(&mut self, key: Key) {
        self.0.remove(&key);
    }
}
