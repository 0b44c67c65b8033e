//! The one loop over seeds, for `sweep`, `maelstrom test` and tests.
//!
//! Results are taken in the order of their seeds. So a search ends at the same seed on every machine, with any number of threads.

use std::ops::{ControlFlow, Range};

use crate::parallel::{IsInterrupted, in_order_until};

/// A part of the seeds, so that machines can share a sweep.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Shard {
    /// Number of the part, from 1.
    pub number: u64,
    /// Number of parts.
    pub of: u64,
}

impl Shard {
    /// All seeds.
    pub const WHOLE: Shard = Shard { number: 1, of: 1 };

    /// Whether the seed is in this part.
    pub fn has(self, seed: u64) -> bool {
        seed % self.of == self.number - 1
    }
}

impl std::str::FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let numbers = text.split_once('/');
        let numbers = numbers.and_then(|(one, of)| one.parse().ok().zip(of.parse().ok()));
        match numbers {
            Some((number, of)) if (1..=of).contains(&number) => Ok(Shard { number, of }),
            _ => Err(format!(
                "`{text}` is not a part: the second of seven is 2/7"
            )),
        }
    }
}

/// Some seeds, and how they are run.
#[derive(Clone)]
pub struct Seeds<'a> {
    /// The seeds of all shards.
    pub range: Range<u64>,
    /// The part of them that is run.
    pub shard: Shard,
    /// Whether a seed is left out, since its result is known.
    pub is_done: &'a (dyn Fn(u64) -> bool + Sync),
    /// Number of threads.
    pub threads: usize,
    /// After an interruption no run begins, and results come in any order.
    pub is_interrupted: IsInterrupted<'a>,
}

impl Seeds<'_> {
    /// All seeds of a range, without interruption.
    pub fn new(range: Range<u64>, threads: usize) -> Self {
        Seeds {
            range,
            shard: Shard::WHOLE,
            is_done: &|_| false,
            threads,
            is_interrupted: &|| false,
        }
    }

    /// Calls `run` for each seed, and hands the results to `take` until it has enough.
    ///
    /// # Errors
    /// The error of the lowest seed that has one. It ends the loop.
    pub fn run<T: Send, E: Send>(
        &self,
        run: impl Fn(u64) -> Result<T, E> + Sync,
        mut take: impl FnMut(T) -> ControlFlow<()> + Send,
    ) -> Result<(), E> {
        let Some(first) = self.range.clone().find(|seed| self.shard.has(*seed)) else {
            return Ok(());
        };
        let count = (self.range.end - first).div_ceil(self.shard.of);
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        let work = |index: usize| {
            let seed = first + index as u64 * self.shard.of;
            (!(self.is_done)(seed)).then(|| run(seed))
        };
        let mut ended = Ok(());
        let take = |result| match result {
            None => ControlFlow::Continue(()),
            Some(Ok(result)) => take(result),
            Some(Err(error)) => {
                ended = Err(error);
                ControlFlow::Break(())
            }
        };
        in_order_until(self.is_interrupted, count, self.threads, work, take);
        ended
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loop_skips_other_shards_and_known_seeds_and_ends_at_the_first_error() {
        let seeds = Seeds {
            shard: Shard { number: 2, of: 3 },
            is_done: &|seed| seed == 7,
            ..Seeds::new(2..100, 4)
        };
        let mut taken = Vec::new();
        let run = |seed| if seed < 15 { Ok(seed) } else { Err(seed) };
        let ended = seeds.run(run, |seed| {
            taken.push(seed);
            ControlFlow::Continue(())
        });
        assert_eq!((taken, ended), (vec![4, 10, 13], Err(16)));
    }

    #[test]
    fn parts_share_the_seeds_whatever_their_number() {
        for of in [1, 2, 7] {
            let parts = (1..=of).map(|number| Shard { number, of });
            let mut seeds: Vec<u64> = parts
                .flat_map(|part| (0..100).filter(move |seed| part.has(*seed)))
                .collect();
            seeds.sort_unstable();
            assert_eq!(seeds, (0..100).collect::<Vec<_>>());
        }
    }

    #[test]
    fn a_part_that_does_not_exist_is_refused() {
        assert_eq!("2/7".parse(), Ok(Shard { number: 2, of: 7 }));
        for wrong in ["0/7", "8/7", "1/0", "7", "a/b"] {
            assert!(wrong.parse::<Shard>().is_err(), "{wrong}");
        }
    }
}
