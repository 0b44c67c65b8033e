//! Values at their edges: of unusual sizes, and equal to the one that their key holds.

use netsplit::kv::Value;

use crate::random::{Chance, Key};

/// Values of a workload that differ from the usual ones.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct ValueEdges {
    /// Sizes that half of the values have.
    pub(crate) sizes: Vec<u32>,
    /// Chance that a write repeats the value of its key.
    pub(crate) equal: Chance,
}

impl ValueEdges {
    /// The value that a write takes in place of a fresh one.
    pub(super) fn vary(&self, draws: Key, fresh: Value, known: Option<Value>) -> Value {
        let draw = draws.draw(fresh.name);
        let is_equal = draw.hits(self.equal);
        let place = draw.also(1).below(2 * self.sizes.len().max(1) as u64);
        let bytes = self.sizes.get(place as usize).map_or(fresh.bytes, |it| *it);
        known
            .filter(|_| is_equal)
            .unwrap_or(Value { bytes, ..fresh })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::random::Purpose;

    #[test]
    fn values_have_every_size_and_some_repeat_the_known_one() {
        let edges = ValueEdges {
            sizes: vec![0, 513],
            equal: Chance(250_000),
        };
        let known = Value { name: 0, bytes: 1 };
        let vary = |name| {
            edges.vary(
                Key::new(1, Purpose::Core),
                Value { name, bytes: 16 },
                Some(known),
            )
        };
        let values = Vec::from_iter((1..=400).map(vary));
        let sizes = BTreeSet::from_iter(values.iter().map(|it| it.bytes));
        assert_eq!(Vec::from_iter(sizes), [0, 1, 16, 513]);
        assert!((70..130).contains(&values.iter().filter(|it| **it == known).count()));
    }
}
