//! Keys that the fault phase stops writing, so that the end of the run still shows what a crash has done to them.
//!
//! Where reads may be stale, only reads after the recovery prove that a write is lost. By then the workload would have overwritten it.
//! A single server has no stale replica, so there it is enough that a read comes first. A single key cannot be spared, and gets that too.

use netsplit::Time;
use netsplit::kv::Key;

use crate::random;

/// At most half of the keys, each the last that was written before some crash.
#[derive(Clone, Default)]
pub(crate) struct SparedKeys {
    keys: Vec<Key>,
    /// Key of the last acknowledged write, unless a crash has followed it.
    last_written: Option<Key>,
    /// Number of instants at which a server crashed after a write, and the last of them.
    crashes: (u64, Time),
    /// Key that is read in place of each write to it, until a read has succeeded.
    unread: Option<Key>,
}

impl SparedKeys {
    pub(crate) fn on_acknowledged_write(&mut self, key: Key) {
        self.last_written = Some(key);
    }

    pub(crate) fn on_read(&mut self, key: Key) {
        self.unread.take_if(|unread| *unread == key);
    }

    /// Lets a read of the key of the last write precede the next write to it.
    pub(crate) fn read_last_written_first(&mut self) {
        self.unread = self.last_written.take().or(self.unread);
    }

    pub(crate) fn must_read_first(&self, key: Key) -> bool {
        self.unread == Some(key)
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
