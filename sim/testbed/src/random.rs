//! Random values (*draws*), each a function of seed, purpose and ordinal.
//!
//! Draws do not share a stream, so removing one message changes no draw of another purpose, and turning loss on
//! changes no latency. The generator is SplitMix64 (Steele, Lea and Flood, 2014) in counter mode: each draw is the first
//! output for a state of its own.

pub(crate) mod rng;

use netsplit::hash::mix;
use netsplit::{Span, SpanRange};
use rand::{Rng, SeedableRng};
use rand_xoshiro::SplitMix64;

/// Purpose of a draw.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Purpose {
    /// Messages on a directed link; their kind is part of the ordinal.
    Link {
        /// Slot of the sender.
        from: u32,
        /// Slot of the receiver.
        to: u32,
    },
    /// Timers of a host.
    Timer(u32),
    /// Disk of a host.
    Disk(u32),
    /// Clock of a host.
    Clock(u32),
    /// Uptime of a machine when its process first starts.
    Uptime(u32),
    /// Order in which a host handles the inputs that arrived during a pause.
    Wake(u32),
    /// Fault of the scenario: start, duration and targets.
    Fault(u32),
    /// Choice of the core that recovers.
    Core,
    /// Operations of a client, and the time between them.
    Workload(u32),
    /// Responses of the name service to a host.
    Resolver(u32),
    /// Generated scenario, by attempt: a mode may reject the first ones.
    Scenario(u32),
    /// Random numbers that a process draws itself, by host; the ordinal is its incarnation.
    Process(u32),
    /// Choice of the crashes whose last write is not overwritten.
    SparedKeys,
}

/// Key of all draws of one purpose.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Key(u64);

/// Draws of one purpose, in order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Stream {
    key: Key,
    ordinal: u64,
}

/// Probability in parts per million.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Chance(pub u32);

/// First output of the generator with this state. Draws use [`mix`], which gives the same without a call into another crate.
#[inline]
fn scramble(state: u64) -> u64 {
    SplitMix64::from_seed(state.to_le_bytes()).next_u64()
}

impl Key {
    /// Derives the key of a purpose from a seed.
    #[inline]
    pub fn new(seed: u64, purpose: Purpose) -> Key {
        let (tag, a, b): (u64, u32, u32) = match purpose {
            Purpose::Link { from, to } => (1, from, to),
            Purpose::Timer(host) => (2, host, 0),
            Purpose::Disk(host) => (3, host, 0),
            Purpose::Clock(host) => (4, host, 0),
            Purpose::Wake(host) => (5, host, 0),
            Purpose::Fault(fault) => (6, fault, 0),
            Purpose::Workload(client) => (7, client, 0),
            Purpose::Core => (8, 0, 0),
            Purpose::Resolver(host) => (9, host, 0),
            Purpose::Scenario(attempt) => (10, attempt, 0),
            Purpose::Uptime(host) => (11, host, 0),
            Purpose::Process(host) => (13, host, 0),
            Purpose::SparedKeys => (15, 0, 0),
        };
        let place = u64::from(a) << 32 | u64::from(b);
        Key(scramble(scramble(seed ^ scramble(tag)) ^ scramble(!place)))
    }

    /// Draw with this ordinal.
    #[inline]
    pub fn draw(self, ordinal: u64) -> Draw {
        Draw(mix(self.0 ^ ordinal))
    }

    /// The key of the same purpose in another continuation of the run.
    pub(crate) fn varied(self, salt: u64) -> Key {
        Key(scramble(self.0 ^ salt))
    }

    /// Stream of all draws, from the first ordinal.
    #[inline]
    pub fn stream(self) -> Stream {
        Stream {
            key: self,
            ordinal: 0,
        }
    }
}

impl Stream {
    /// Goes on with the draws of another continuation of the run.
    pub(crate) fn vary(&mut self, salt: u64) {
        self.key = self.key.varied(salt);
    }

    /// Shuffles a list.
    #[inline]
    pub fn shuffled<T>(&mut self, mut from: Vec<T>) -> Vec<T> {
        let mut order = Vec::with_capacity(from.len());
        while !from.is_empty() {
            order.push(from.swap_remove(self.next_draw().below(from.len() as u64) as usize));
        }
        order
    }

    /// Next draw.
    #[inline]
    pub fn next_draw(&mut self) -> Draw {
        self.ordinal += 1;
        self.key.draw(self.ordinal)
    }
}

/// Random draw: 64 bits, from which any number of independent decisions can be derived.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Draw(u64);

impl Draw {
    /// Independent draw for another decision about the same thing.
    #[inline]
    pub fn also(self, decision: u64) -> Draw {
        Draw(mix(self.0 ^ decision))
    }

    /// Draw with these bits.
    #[cfg(test)]
    #[inline]
    pub(crate) fn of(bits: u64) -> Draw {
        Draw(bits)
    }

    /// The 64 bits.
    #[inline]
    pub fn bits(self) -> u64 {
        self.0
    }

    /// Uniform number in `0..n`; zero if `n` is zero.
    #[inline]
    pub fn below(self, n: u64) -> u64 {
        // This is the high half of the product. It needs no division and no rejection, so each decision takes exactly one
        // draw. The bias is below n / 2^64.
        ((u128::from(self.0) * u128::from(n)) >> 64) as u64
    }

    /// Uniform time in the range, both ends included.
    #[inline]
    pub fn within(self, range: SpanRange) -> Span {
        let width = range.max.as_nanos() - range.min.as_nanos();
        range.min + Span::nanos(self.below(width.saturating_add(1)))
    }

    /// Whether an event of this probability occurs.
    #[inline]
    pub fn hits(self, chance: Chance) -> bool {
        self.below(1_000_000) < u64::from(chance.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn draw_is_first_output_of_the_generator() {
        for state in [0, 1, 0x0123_4567_89AB_CDEF, u64::MAX] {
            assert_eq!(Key(state).draw(0).bits(), scramble(state));
        }
    }

    #[test]
    fn draw_within_range_reaches_both_ends() {
        let range = SpanRange::new(Span::nanos(3), Span::nanos(6));
        let mut stream = Key::new(7, Purpose::Timer(0)).stream();
        let drawn: std::collections::BTreeSet<u64> = (0..200)
            .map(|_| stream.next_draw().within(range).as_nanos())
            .collect();
        assert_eq!(drawn.into_iter().collect::<Vec<_>>(), [3, 4, 5, 6]);
    }

    #[test]
    fn chance_zero_never_hits_and_chance_one_always() {
        let mut stream = Key::new(1, Purpose::Fault(0)).stream();
        for _ in 0..1000 {
            let draw = stream.next_draw();
            assert!(!draw.hits(Chance(0)) && draw.hits(Chance(1_000_000)));
        }
    }

    #[test]
    fn draws_of_different_purposes_differ() {
        let link = |from, to| Key::new(3, Purpose::Link { from, to });
        let keys = [
            link(0, 1),
            link(1, 0),
            Key::new(3, Purpose::Timer(0)),
            Key::new(3, Purpose::Timer(1)),
            Key::new(3, Purpose::Disk(0)),
            Key::new(4, Purpose::Disk(0)),
        ];
        let firsts: std::collections::BTreeSet<u64> =
            keys.iter().map(|key| key.draw(0).0).collect();
        assert_eq!(firsts.len(), keys.len());
    }
}
