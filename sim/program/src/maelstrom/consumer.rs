//! What a client of `kafka` does beyond one request for each operation: it keeps an offset for each of its keys, and commits it.

use std::collections::BTreeMap;

use netsplit::{Span, Time};
use netsplit_histories::{Datum, Op};
use netsplit_testbed::random::Stream;

/// An offset for each of some keys.
pub(super) type Offsets = Vec<(u64, i64)>;

/// The type of the request that commits offsets.
pub(super) const COMMIT: &str = "commit_offsets";

/// One of so many operations chooses other keys.
const ASSIGN_ONE_IN: u64 = 64;
/// Mean time after which a client is replaced.
const LIFE: Span = Span::secs(30);

#[derive(Default, Hash)]
pub(super) struct Consumer {
    /// The offset from which it polls each of its keys.
    pub(super) positions: BTreeMap<u64, i64>,
    pub(super) replaced_at: Time,
}

fn key_of(name: &Datum) -> Option<u64> {
    name.name()?.parse().ok()
}

/// The parts of the only step of a `send` or a `poll`.
fn step(result: &Datum) -> &[Datum] {
    result.elements().first().map_or(&[], Datum::elements)
}

/// The highest offset of each key that the result of a poll has messages of.
pub(super) fn highest_offsets(polled: &Datum) -> Offsets {
    let highest = |(key, log): &(Datum, Datum)| {
        let offsets = log
            .elements()
            .iter()
            .filter_map(|it| it.elements().first()?.int());
        Some((key_of(key)?, offsets.max()?))
    };
    let logs = step(polled).get(1).map_or(&[][..], Datum::entries);
    logs.iter().filter_map(highest).collect()
}

pub(super) fn poll() -> Op {
    let value = [[Datum::Keyword("poll")]].into();
    Op {
        f: "poll",
        key: None,
        value,
    }
}

pub(super) fn assign(keys: impl Iterator<Item = u64>) -> Op {
    let value = keys.map(|key| Datum::Text(key.to_string())).collect();
    Op {
        f: "assign",
        key: None,
        value,
    }
}

impl Consumer {
    /// Whether its next operation is an `assign`.
    pub(super) fn assigns(&self, draws: &mut Stream) -> bool {
        self.positions.is_empty() || draws.next_draw().below(ASSIGN_ONE_IN) == 0
    }

    pub(super) fn draw_life(&mut self, now: Time, draws: &mut Stream) {
        self.replaced_at = now + Span::nanos(draws.next_draw().below(2 * LIFE.as_nanos()));
    }

    /// Follows the offsets in a result. `ends` has the highest acknowledged one of each key. Returns false for a poll that has brought
    /// nothing new.
    pub(super) fn learn(&mut self, op: &Op, result: &Datum, ends: &mut BTreeMap<u64, i64>) -> bool {
        match (op.f, step(result)) {
            ("send", [_, key, placed]) => {
                let offset = placed.elements().first().and_then(Datum::int);
                if let Some((key, offset)) = key_of(key).zip(offset) {
                    let end = ends.entry(key).or_insert(offset);
                    *end = offset.max(*end);
                }
            }
            // As in Maelstrom, a new key is polled from its beginning, whatever is committed.
            ("assign", _) => {
                let position = |key| (key, self.positions.get(&key).copied().unwrap_or(0));
                let keys = op.value.elements().iter().filter_map(key_of);
                self.positions = keys.map(position).collect();
            }
            ("poll", _) => {
                let mut is_progress = false;
                for (key, offset) in highest_offsets(result) {
                    if let Some(position) = self.positions.get_mut(&key) {
                        is_progress |= offset.saturating_add(1) > *position;
                        *position = (*position).max(offset.saturating_add(1));
                    }
                }
                return is_progress;
            }
            _ => {}
        }
        true
    }
}
