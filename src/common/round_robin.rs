//! Turns over many clients, for invariants whose cost in a step must not grow with their number.

/// Number of items in a turn. Generated scenarios have fewer clients, so each step checks all of them.
const TURN: usize = 16;

/// Position of the next turn.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct RoundRobin(usize);

impl RoundRobin {
    /// The items of the next turn; all of them if they are few.
    #[inline]
    pub fn next<'a, T>(&mut self, all: &'a [T]) -> &'a [T] {
        let rest = all.get(self.0..).unwrap_or_default();
        self.0 = if rest.len() > TURN { self.0 + TURN } else { 0 };
        &rest[..rest.len().min(TURN)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn turns_cover_all_items_and_begin_again() {
        for len in [1, TURN, TURN + 1, 3 * TURN] {
            let (all, mut turns) = (Vec::from_iter(0..len), RoundRobin::default());
            let twice = (0..2 * len.div_ceil(TURN)).flat_map(|_| turns.next(&all));
            assert!(twice.eq(all.iter().chain(&all)), "{len} items");
        }
    }
}
