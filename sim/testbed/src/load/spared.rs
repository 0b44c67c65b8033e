//! Keys that the fault phase stops writing, so that the end of the run still shows what a crash has done to them.
//!
//! Where reads may be stale, only reads after the recovery prove that a write is lost. By then the workload would have overwritten it.
//! A single server has no stale replica, so there it is enough that a read comes first.
//! A single key cannot be spared for good, so it is read in place of each write until reads show that its last write is there.

use netsplit::Time;
use netsplit::kv::{Key, Value};

use crate::random;

/// The number of keys that are read before they are written again when all servers have been down.
const RECENT_KEYS: usize = 4;

/// The number of reads in a row that must show the last write of the only key. One could be of a replica that is about to drop it.
const CONFIRMATIONS: u32 = 6;

/// At most half of the keys, each the last that was written before some crash.
#[derive(Clone, Default)]
pub(crate) struct SparedKeys {
    keys: Vec<Key>,
    /// Key of the last acknowledged write, unless a crash has followed it.
    last_written: Option<Key>,
    /// Number of instants at which a server crashed after a write, and the last of them.
    crashes: (u64, Time),
    /// Keys that are read in place of each write to them, until a read has succeeded.
    unread: Vec<Key>,
    /// The keys that were last seen with a value.
    recent: Vec<Key>,
    /// What the operation that is ending has shown.
    seen: Option<Seen>,
    /// The last acknowledged write of `k0`, behind those that may have followed it.
    winners: Vec<Seen>,
    /// The number of reads in a row that have yet to show one of these or a later write, before `k0` is written again.
    awaited: u32,
}

/// The state of a key, and the name of the last value that had been generated when a client learnt of it.
#[derive(Clone, Copy)]
struct Seen {
    value: Option<Value>,
    at: u64,
}

impl Seen {
    /// A write that was generated no earlier than this began no earlier than the write of the state.
    fn name(self) -> u64 {
        self.value.map_or(self.at, |it| it.name)
    }
}

impl SparedKeys {
    /// Takes the state of a key that an operation has read or written, before its end. `at` is the name of the last value so far.
    pub(crate) fn observe(&mut self, key: Key, value: Option<Value>, at: u64) {
        self.seen = Some(Seen { value, at });
        self.recent.retain(|it| *it != key);
        self.recent.extend(value.map(|_| key));
        if self.recent.len() > RECENT_KEYS {
            self.recent.remove(0);
        }
    }

    pub(crate) fn on_acknowledged_write(&mut self, key: Key) {
        self.last_written = Some(key);
        if let Some(written) = self.seen.take().filter(|_| key == Key(0)) {
            self.winners
                .retain(|it| it.at >= written.name() && it.value != written.value);
            self.winners.push(written);
        }
    }

    pub(crate) fn on_read(&mut self, key: Key) {
        let is_older = |(read, last): (Seen, &Seen)| {
            read.value.is_none_or(|it| it.name < last.name())
                && self.winners.iter().all(|it| it.value != read.value)
        };
        let compared = self.seen.take().zip(self.winners.last());
        self.awaited = match compared.filter(|_| self.awaited > 0).map(is_older) {
            Some(true) => CONFIRMATIONS,
            Some(false) => self.awaited - 1,
            None => 0,
        };
        if self.awaited == 0 {
            self.unread.retain(|it| *it != key);
        }
    }

    /// Lets a read of the key of the last write precede the next write to it.
    pub(crate) fn read_last_written_first(&mut self) {
        if let Some(key) = self.last_written.take() {
            self.unread = vec![key];
        }
    }

    /// The same for the only key, until reads show its last write or a later one. If they never do, the reads at the end find the loss.
    pub(crate) fn await_last_write(&mut self) {
        if self.last_written.take().is_some() || !self.winners.is_empty() {
            (self.unread, self.awaited) = (vec![Key(0)], CONFIRMATIONS);
        }
    }

    /// Lets reads of some keys that have values precede the next writes to them.
    pub(crate) fn read_recent_keys_first(&mut self) {
        self.unread.clone_from(&self.recent);
    }

    pub(crate) fn must_read_first(&self, key: Key) -> bool {
        self.unread.contains(&key)
    }

    /// Spares the key of the last write, which is the likeliest to be lost. With more crashes than places, each has the same chance
    /// of one (reservoir sampling).
    pub(crate) fn on_crash(&mut self, now: Time, all_keys: u32, draws: random::Key) {
        let last = self.last_written.take();
        let Some(key) = last.filter(|key| self.crashes.1 < now && !self.keys.contains(key)) else {
            return;
        };
        self.crashes = (self.crashes.0 + 1, now);
        if self.keys.len() < all_keys as usize / 2 {
            return self.keys.push(key);
        }
        let place = draws.draw(self.crashes.0).below(self.crashes.0);
        if let Some(spared) = self.keys.get_mut(place as usize) {
            *spared = key;
        }
    }

    /// The key that is written in place of this one: itself, or the next that is not spared.
    pub(crate) fn writable(&self, Key(key): Key, all_keys: u32) -> Key {
        let mut from_it = (key..all_keys).chain(0..key).map(Key);
        from_it
            .find(|key| !self.keys.contains(key))
            .unwrap_or(Key(key))
    }
}

#[cfg(test)]
mod tests {
    use netsplit::Span;

    use super::*;
    use crate::random::Purpose;

    /// Keys that are not written any more, after a write of each of these keys and a crash.
    fn spared(written: &[u32], all_keys: u32, seed: u64) -> Vec<u32> {
        let mut spared = SparedKeys::default();
        for (second, key) in (1..).zip(written) {
            spared.on_acknowledged_write(Key(*key));
            let draws = random::Key::new(seed, Purpose::SparedKeys);
            spared.on_crash(Time::ZERO + Span::secs(second), all_keys, draws);
        }
        Vec::from_iter((0..all_keys).filter(|key| spared.writable(Key(*key), all_keys).0 != *key))
    }

    #[test]
    fn crash_spares_the_last_written_key_unless_it_is_the_only_one() {
        assert_eq!(spared(&[3, 1], 4, 0), [1, 3]);
        assert_eq!(spared(&[0], 1, 0), [0; 0]);
    }

    #[test]
    fn only_key_is_not_written_until_its_last_write_shows() {
        let value = |name| Some(Value { name, bytes: 8 });
        let is_held_after = |found| {
            let mut spared = SparedKeys::default();
            // The writes of 2 and 3 overlap.
            for (name, at) in [(1, 1), (2, 3), (3, 3)] {
                spared.observe(Key(0), value(name), at);
                spared.on_acknowledged_write(Key(0));
            }
            spared.await_last_write();
            for _ in 0..CONFIRMATIONS {
                assert!(spared.must_read_first(Key(0)));
                spared.observe(Key(0), found, 4);
                spared.on_read(Key(0));
            }
            spared.must_read_first(Key(0))
        };
        let found = [None, value(1), value(2), value(3), value(4)];
        assert_eq!(found.map(is_held_after), [true, true, false, false, false]);
    }

    #[test]
    fn half_of_the_keys_stay_writable_and_each_crash_gets_its_turn() {
        let mut seen = Vec::from_iter((0..32).flat_map(|seed| {
            let keys = spared(&[0, 1, 2], 3, seed);
            assert_eq!(keys.len(), 1);
            keys
        }));
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen, [0, 1, 2]);
    }
}
