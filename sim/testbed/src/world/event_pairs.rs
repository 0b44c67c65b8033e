//! Pairs of protocol events that happened close together, as a measure of coverage: some bugs need two conditions at once.

use std::collections::VecDeque;

use netsplit::{Span, Time};

/// Longest time between two events that meet: about one election timeout.
pub const MEETING: Span = Span::millis(300);

/// Kinds of events that are counted; further ones are left out.
const MOST_KINDS: usize = 128;

/// For each kind of event, the kinds of which one happened in the time [`MEETING`] before it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct EventPairs(Vec<u128>);

impl EventPairs {
    /// Whether an event of the second kind has followed one of the first.
    pub fn has(&self, first: usize, second: usize) -> bool {
        first < MOST_KINDS
            && self
                .0
                .get(second)
                .is_some_and(|before| before >> first & 1 == 1)
    }

    /// Adds the pairs of another run.
    pub fn merge(&mut self, other: &EventPairs) {
        self.0.resize(self.0.len().max(other.0.len()), 0);
        for (all, more) in self.0.iter_mut().zip(&other.0) {
            *all |= more;
        }
    }
}

/// Events of a run that can still meet others.
#[derive(Clone)]
pub(crate) struct EventPairCounter {
    pairs: EventPairs,
    /// Time and kind, by time.
    recent: VecDeque<(Time, usize)>,
    /// Time of the last event of each kind.
    last: Vec<Time>,
    /// The kinds in `recent`.
    kinds: u128,
}

impl EventPairCounter {
    pub(crate) fn new(kinds: usize) -> EventPairCounter {
        let kinds = kinds.min(MOST_KINDS);
        EventPairCounter {
            pairs: EventPairs(vec![0; kinds]),
            recent: VecDeque::new(),
            last: vec![Time::NEVER; kinds],
            kinds: 0,
        }
    }

    #[inline]
    pub(crate) fn add(&mut self, now: Time, kind: usize) {
        if kind >= self.last.len() {
            return;
        }
        while let Some((at, old)) = self.recent.front()
            && now.since(*at) > MEETING
        {
            if self.last[*old] == *at {
                self.kinds &= !(1 << old);
            }
            self.recent.pop_front();
        }
        self.pairs.0[kind] |= self.kinds;
        self.kinds |= 1 << kind;
        if self.last[kind] != now {
            self.last[kind] = now;
            self.recent.push_back((now, kind));
        }
    }

    pub(crate) fn finish(self) -> EventPairs {
        self.pairs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_meet_those_of_the_last_moments() {
        let mut events = EventPairCounter::new(3);
        for (millis, kind) in [(0, 0), (200, 1), (310, 2), (700, 1), (701, 1)] {
            events.add(Time::ZERO + Span::millis(millis), kind);
        }
        let pairs = events.finish();
        let all = (0..3).flat_map(|first| (0..3).map(move |second| (first, second)));
        let met: Vec<(usize, usize)> = all.filter(|(one, two)| pairs.has(*one, *two)).collect();
        assert_eq!(met, [(0, 1), (1, 1), (1, 2)]);
    }
}
