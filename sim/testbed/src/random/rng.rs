//! Random choices for generated scenarios.

use netsplit::{Span, SpanRange};

use crate::random::{Key, Purpose, Stream};

/// A random source for one generated scenario.
pub(crate) struct Rng(Stream);

impl Rng {
    /// The source for one purpose, such as the theme or a motif. A change of its draws changes no draw of another purpose.
    pub(crate) fn of(purpose: &str, seed: u64) -> Rng {
        Rng::of_attempt(purpose, seed, 0)
    }

    /// The source for a purpose that draws anew when the mode refuses a scenario. `attempt` counts the refusals.
    pub(crate) fn of_attempt(purpose: &str, seed: u64, attempt: u32) -> Rng {
        let key = Key::new(seed, Purpose::Scenario(attempt));
        let letters = purpose.bytes().map(u64::from);
        Rng(letters.fold(key, Key::varied).stream())
    }

    /// One of these, with chances in proportion to their weights; none if all are 0.
    pub(crate) fn weighted<T: Copy>(&mut self, of: &[(T, usize)]) -> Option<T> {
        let mut left = self.below(of.iter().map(|it| it.1).sum::<usize>().max(1));
        let is_chosen = |(_, weight): &&(T, usize)| {
            let is_chosen = left < *weight;
            left = left.saturating_sub(*weight);
            is_chosen
        };
        of.iter().find(is_chosen).map(|it| it.0)
    }

    /// Uniform in `0..n`.
    pub(crate) fn below(&mut self, n: usize) -> usize {
        self.0.next_draw().below(n as u64) as usize
    }

    /// Uniform, both ends included.
    pub(crate) fn between(&mut self, least: u32, most: u32) -> u32 {
        least + self.below((most - least) as usize + 1) as u32
    }

    /// True with this probability, in percent.
    pub(crate) fn often(&mut self, in_a_hundred: usize) -> bool {
        self.below(100) < in_a_hundred
    }

    /// One of these.
    ///
    /// # Panics
    /// If there is none.
    pub(crate) fn one<T: Clone>(&mut self, of: &[T]) -> T {
        of[self.below(of.len())].clone()
    }

    /// This many of these, or all if there are fewer, in random order.
    pub(crate) fn some<T>(&mut self, of: Vec<T>, count: usize) -> Vec<T> {
        let mut some = self.0.shuffled(of);
        some.truncate(count);
        some
    }

    /// A length of time with two digits. Each power of two is as likely as the others, so short ones are as frequent as long
    /// ones. A draw above `most` becomes `most`, which makes that bound frequent. If the bounds contradict each other, `most` holds.
    pub(crate) fn span(&mut self, least: Span, most: Span) -> Span {
        let (least, most) = (least.min(most).as_nanos().max(1), most.as_nanos().max(1));
        let octaves = (most / least).max(1).ilog2() as usize + 1;
        let from = least << self.below(octaves);
        let nanos = from + self.0.next_draw().below(from);
        let nanos = nanos.clamp(least, most);
        let digit = 10_u64.pow(nanos.ilog10().saturating_sub(1));
        Span::nanos(nanos / digit * digit)
    }

    /// A range of lengths of time.
    pub(crate) fn range(&mut self, least: Span, most: Span) -> SpanRange {
        let (one, other) = (self.span(least, most), self.span(least, most));
        SpanRange::new(one.min(other), one.max(other))
    }
}
