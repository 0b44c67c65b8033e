//! Versions, from a hybrid logical clock.

use std::hash::{BuildHasher, RandomState};
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use crate::bugs::Bug;

/// The low bits of a time count the writes within one millisecond.
const COUNTER_BITS: u32 = 16;

/// The place of a write in the order of all writes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Version {
    pub(crate) time: u64,
    node: String,
    /// A number that is drawn at each start, since a server without a disk can use a time twice.
    life: u64,
}

impl Version {
    pub(crate) fn is_newer_than(&self, other: &Version) -> bool {
        if Bug::TieKeepsLocal.is_on() {
            return self.time > other.time;
        }
        self > other
    }
}

/// A clock that follows the wall clock, but stays ahead of every time that it has seen.
pub(crate) struct Clock {
    last: Version,
}

impl Clock {
    pub(crate) fn new(node: &str) -> Clock {
        let last = Version {
            time: 0,
            node: node.to_owned(),
            life: RandomState::new().hash_one(node),
        };
        Clock { last }
    }

    pub(crate) fn time(&self) -> u64 {
        self.last.time
    }

    pub(crate) fn observe(&mut self, time: u64) {
        self.last.time = self.last.time.max(time);
    }

    pub(crate) fn next_version(&mut self) -> Version {
        let wall = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        self.last.time += 1;
        self.observe((wall.as_millis() as u64) << COUNTER_BITS);
        self.last.clone()
    }
}
