//! Keys that are written only a few times, so that no later write replaces what a fault has done to them (`puts_per_key`).
//!
//! New keys come into use one after the other. A second write goes to the newest key, which some replicas have not seen yet, or to an old
//! one, which all have. Mostly its client reads the key first: that shows the checkers which write is the newer one.

use netsplit::OpKind;
use netsplit::kv::Key;

use crate::random::Draw;

/// Of a hundred writes, so many try a new key, and so many the one that was written last, by any client or by their own. The rest try an old one.
const PUTS: [u64; 2] = [40, 30];
const DELETES: [u64; 2] = [10, 30];

/// Of a hundred writes to a key that is in use, so many follow a read of it.
const READ_FIRST: u64 = 70;

/// How often a key is written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeyLimit {
    /// The most writes of a value.
    pub puts: u32,
    /// The index of the operation that deletes a key, which each key gets once at most.
    pub delete: Option<usize>,
}

/// What the clients have done to the keys.
#[derive(Clone)]
pub(super) struct KeyUse {
    limit: KeyLimit,
    /// The puts and the deletes of each key that is in use.
    writes: Vec<[u32; 2]>,
    keys: u32,
    /// The next new key. When all are in use, they count as new again, one after the other.
    next: u32,
    newest: Key,
    /// For each client the key that it has written last, and the write that follows its read.
    clients: Vec<(Key, Option<usize>)>,
}

impl KeyUse {
    pub(super) fn new(limit: KeyLimit, keys: u32, clients: u32) -> KeyUse {
        KeyUse {
            limit,
            writes: Vec::new(),
            keys,
            next: 0,
            newest: Key(0),
            clients: vec![(Key(0), None); clients as usize],
        }
    }

    /// The next operation of a client with its key, given one that was drawn. `read` is an operation that may precede a write.
    pub(super) fn choose(
        &mut self,
        client: usize,
        (operation, kind): (usize, OpKind),
        read: Option<usize>,
        draw: Draw,
    ) -> (usize, Key) {
        let (own, planned) = &mut self.clients[client];
        let old = Key(draw.also(1).below(self.writes.len().max(1) as u64) as u32);
        if !matches!(kind, OpKind::Write | OpKind::ReadWrite) {
            return (operation, [*own, self.newest, old][draw.below(3) as usize]);
        }
        if let Some(write) = planned.take() {
            return (write, *own);
        }
        let is_delete = self.limit.delete == Some(operation);
        let ([new, newest], most) = match is_delete {
            true => (DELETES, 1),
            false => (PUTS, self.limit.puts),
        };
        let used = match draw.below(100) {
            share if share < new => None,
            share if share < new + newest => {
                Some([self.newest, self.newest, *own][share as usize % 3])
            }
            _ => Some(old),
        };
        let has_room = |key: &Key| {
            let writes = self.writes.get(key.0 as usize);
            writes.is_some_and(|writes| writes[usize::from(is_delete)] < most)
        };
        let used = used.filter(has_room);
        let key = used.unwrap_or_else(|| self.new_key());
        self.writes[key.0 as usize][usize::from(is_delete)] += 1;
        let read = read.filter(|_| used.is_some() && draw.also(2).below(100) < READ_FIRST);
        (self.newest, self.clients[client]) = (key, (key, read.map(|_| operation)));
        (read.unwrap_or(operation), key)
    }

    fn new_key(&mut self) -> Key {
        let key = self.next;
        self.next = (key + 1) % self.keys;
        match self.writes.get_mut(key as usize) {
            Some(writes) => *writes = [0; 2],
            None => self.writes.push([0; 2]),
        }
        Key(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::{self, Purpose};

    const GET: usize = 0;
    const PUT: usize = 1;
    const DELETE: usize = 2;

    /// The operations of three clients that put and delete in turn.
    fn operations(puts: u32, keys: u32) -> Vec<(usize, Key)> {
        let delete = Some(DELETE);
        let mut keys = KeyUse::new(KeyLimit { puts, delete }, keys, 3);
        let draws = random::Key::new(1, Purpose::Workload(0));
        let next = |turn: usize| {
            let write = ([PUT, PUT, PUT, DELETE][turn % 4], OpKind::Write);
            keys.choose(turn % 3, write, Some(GET), draws.draw(turn as u64))
        };
        (0..600).map(next).collect()
    }

    #[test]
    fn key_gets_its_puts_and_one_delete_at_most() {
        for puts in [1, 3] {
            let all = operations(puts, 1000);
            let most = |operation| {
                let count = |key| {
                    all.iter()
                        .filter(|it| **it == (operation, Key(key)))
                        .count()
                };
                (0..1000).map(count).max()
            };
            assert_eq!([most(PUT), most(DELETE)], [Some(puts as usize), Some(1)]);
        }
    }

    #[test]
    fn client_writes_the_key_that_it_has_read() {
        let all = operations(3, 1000);
        let reads = Vec::from_iter(all.windows(4).filter(|it| it[0].0 == GET));
        assert!(reads.len() > 50);
        assert!(reads.iter().all(|it| it[3].0 != GET && it[3].1 == it[0].1));
    }

    #[test]
    fn keys_are_used_again_when_none_is_new() {
        let keys = operations(1, 5).into_iter().map(|(_, key)| key);
        assert_eq!(keys.max(), Some(Key(4)));
    }
}
