//! The periods of a system's own timers, from what its servers do while clients are silent.
//!
//! A thread that sleeps in a loop shows its period in its timeouts. But Go, Node.js and tokio keep all timers behind one timeout, where
//! a long period hides behind a short one. So each kind of [`Act`] is also examined for a rhythm of its own: a repair every 10 s
//! sends messages of other sizes than a heartbeat does.

use netsplit::sorted::SharedSort;
use netsplit::{NodeId, SortedMap, Span, Time};

use super::{Progress, RunOptions, Runnable, Stop};
use crate::journal::{self, Detail, Observation, Observed, Observer};
use crate::world::runtime::Backend;

/// The longest silence. It has room for two rounds of the longest period.
pub(super) const SILENCE: Span = Span::secs(250);
/// A look at a silence ends after so many steps, which is about what one or two scenarios take.
const MOST_STEPS: u64 = 15_000;
const SHORTEST: Span = Span::millis(40);
pub(super) const LONGEST: Span = Span::secs(125);
/// The runtime of Java has timeouts of a minute. So a timer that long counts only if the server acts on it.
const LONGEST_TIMEOUT: Span = Span::secs(59);
/// Acts that follow each other within such a time belong to one round. The longer time is for rounds with many round trips.
const PAUSES_IN_A_ROUND: [Span; 2] = [Span::millis(250), Span::millis(10)];
/// With so many gaps between rounds, a timer with jitter can be told from chance.
const GAPS_FOR_JITTER: usize = 8;

/// What a server does, without the details that differ from one round of a timer to the next.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Act {
    /// It sends another server so many bytes at once.
    Send(u64),
    /// The same by the logarithm of that number, for messages whose size varies.
    SendAbout(u32),
    /// It writes to its disk.
    Write,
    /// It changes the file with this name, but for its digits.
    FileChange(String),
    /// It logs a line with these words, but for those with digits.
    Log(String),
    /// It reports this event.
    Event(usize),
}

/// When a server has done something, and to which peer.
type Occurrence = (Time, NodeId, Option<NodeId>);

/// What the servers have done in a silence.
#[derive(Default)]
pub(super) struct Silence {
    from: Time,
    lasted: Span,
    acts: SortedMap<Act, Vec<Occurrence>>,
    /// The bytes that servers have sent each other at each instant.
    sent: SortedMap<Occurrence, u64>,
    /// How often each server has waited out a timeout of each length.
    timeouts: SortedMap<NodeId, SortedMap<Span, u64>>,
}

impl Observer for Silence {
    fn observe(&mut self, observation: &Observation<'_>) {
        let (at, node) = (observation.at, observation.node);
        let Some(server) = node.filter(|node| !node.is_client() && at >= self.from) else {
            return;
        };
        let act = match observation.what {
            Observed::Send { message, bytes, .. } if bytes > 0 && !message.peer.is_client() => {
                let occurrence = (at, server, Some(message.peer));
                *self.sent.entry(occurrence).or_default() += bytes;
                return;
            }
            Observed::Timeout(length) if (SHORTEST..=LONGEST_TIMEOUT).contains(&length) => {
                let counts = self.timeouts.entry(server).or_default();
                *counts.entry(nearest(length)).or_default() += 1;
                return;
            }
            Observed::Write => Act::Write,
            Observed::FileChange { file, .. } => {
                Act::FileChange(file.replace(char::is_numeric, ""))
            }
            Observed::Log => {
                let line = observation.text.to_string();
                let words = line.split(|letter: char| !letter.is_alphanumeric());
                let plain = words.filter(|word| !word.contains(char::is_numeric));
                Act::Log(plain.collect())
            }
            Observed::Event(kind) => Act::Event(kind),
            _ => return,
        };
        self.acts.entry(act).or_default().push((at, server, None));
    }

    fn detail(&self) -> Detail {
        Detail::Programs
    }
}

impl Silence {
    /// Watches a scenario whose clients are silent from this time on, for at most so long.
    pub(super) fn of(scenario: &dyn Runnable, from: Time, most: Span) -> Silence {
        let mut options = RunOptions::on(Backend::Inline);
        options.is_noiseless = true;
        let silence = Silence {
            from,
            ..Silence::default()
        };
        let (lasted, mut silence) = journal::observe(silence, || {
            let mut simulation = scenario.start(0, options);
            let (mut lasted, mut last_step) = (Span::ZERO, None);
            while let Progress::Stopped { step, .. } = simulation.advance(Stop::Time(from + lasted))
                && step < *last_step.get_or_insert(step + MOST_STEPS)
                && lasted < most
            {
                lasted = lasted + Span::millis(250);
            }
            lasted
        });
        silence.lasted = lasted;
        for (occurrence, bytes) in std::mem::take(&mut silence.sent) {
            for act in [Act::Send(bytes), Act::SendAbout(bytes.ilog2())] {
                silence.acts.entry(act).or_default().push(occurrence);
            }
        }
        silence
    }

    /// The timeouts that some server waits out all the time.
    fn sleeps(&self) -> impl Iterator<Item = Span> {
        self.timeouts.values().flat_map(|counts| {
            counts.keys().copied().filter(|length| {
                let alike = counts
                    .iter()
                    .filter(|(other, _)| is_about(**other, *length));
                let waited: Span = alike.map(|(other, count)| *other * *count).sum();
                self.is_filled_by(waited + *length)
            })
        })
    }

    fn is_filled_by(&self, time: Span) -> bool {
        time >= self.lasted - self.lasted / 10
    }

    /// The period of one kind of act. Servers that choose a peer at random have one only over all their peers.
    fn period(&self, occurrences: &[Occurrence]) -> Option<Span> {
        [true, false].into_iter().find_map(|by_peer| {
            let mut series: SortedMap<_, Vec<Time>> = SortedMap::new();
            for (at, server, peer) in occurrences {
                let peer = peer.filter(|_| by_peer);
                series.entry((*server, peer)).or_default().push(*at);
            }
            PAUSES_IN_A_ROUND.into_iter().find_map(|pause| {
                let gaps = series.values().flat_map(|times| gaps(times, pause));
                let gaps = Vec::from_iter(gaps);
                let total: Span = gaps.iter().copied().sum();
                let period = typical(gaps).filter(|period| *period >= pause * 4)?;
                // Up to a period passes before the first round, and after the last.
                let covered = total / series.len() as u64 + period * 2;
                self.is_filled_by(covered).then_some(period)
            })
        })
    }

    fn periods(&self) -> impl Iterator<Item = Span> {
        let rhythms = self.acts.values().filter_map(|times| self.period(times));
        rhythms.chain(self.sleeps())
    }

    /// The longest time that servers have taken to react in a way that `usual` lacks: by a timeout, a line of their log, or an event.
    fn slowest_reaction(&self, usual: &Silence) -> Option<Span> {
        let is_new =
            |act: &Act| matches!(act, Act::Log(_) | Act::Event(_)) && !usual.acts.contains_key(act);
        let reports = self.acts.iter().filter(|(act, _)| is_new(act));
        let delays = reports.filter_map(|(_, times)| Some(times.first()?.0.since(self.from)));
        let longest_timeout = |silence: &Silence| {
            let lengths = silence.timeouts.values().flat_map(SortedMap::keys);
            lengths.copied().max()
        };
        let timeout = longest_timeout(self).filter(|it| Some(*it) > longest_timeout(usual));
        delays.chain(timeout).filter(|it| *it <= LONGEST).max()
    }
}

/// The times from the beginning of each round to that of the next.
fn gaps(times: &[Time], pause: Span) -> Vec<Span> {
    let rounds = times.chunk_by(|earlier, later| later.since(*earlier) < pause);
    let beginnings = Vec::from_iter(rounds.map(|round| round[0]));
    let pairs = beginnings.array_windows();
    pairs.map(|[first, next]| next.since(*first)).collect()
}

/// The period that gaps have, if they are regular. The shortest and the longest tenth do not count.
fn typical(mut gaps: Vec<Span>) -> Option<Span> {
    gaps.shared_sort();
    let usual = &gaps[gaps.len() / 10..gaps.len() - gaps.len() / 10];
    let [shortest, .., longest] = *usual else {
        return None;
    };
    // An act that is missing in some rounds leaves gaps of several periods.
    let tolerance = shortest / 20;
    let is_multiple = |gap: &Span| {
        (*gap + tolerance).as_nanos() % shortest.as_nanos() <= 2 * tolerance.as_nanos()
    };
    if usual.iter().all(is_multiple) {
        return Some(shortest);
    }
    let has_jitter = usual.len() >= GAPS_FOR_JITTER && longest <= shortest * 5 / 2;
    has_jitter.then(|| usual[usual.len() / 2])
}

/// Rounds to the nearest number with two digits.
fn nearest(span: Span) -> Span {
    let digit = 10_u64.pow(span.as_nanos().max(1).ilog10().saturating_sub(1));
    Span::nanos((span.as_nanos() + digit / 2) / digit * digit)
}

/// Whether a time is the same as `longer`, or at most a fifth shorter.
fn is_about(span: Span, longer: Span) -> bool {
    (longer - longer / 5..=longer).contains(&span)
}

/// The timers of a system in ascending order, from a silence with all servers and from one in which a server is cut off.
pub(super) fn timers(together: &Silence, apart: Option<&Silence>) -> Vec<Span> {
    let mut timers = merged(together.periods());
    // Servers that miss a peer retry at all sorts of times, and only those beyond the usual timers say how long an absence must be.
    let slowest = apart.and_then(|apart| {
        let reaction = apart.slowest_reaction(together);
        merged(apart.periods().chain(reaction)).pop()
    });
    timers.extend(slowest.filter(|it| timers.last().is_none_or(|last| *it > *last + *last / 4)));
    timers
}

/// Rounds and sorts periods, and keeps the longest of those that are about equal.
fn merged(periods: impl Iterator<Item = Span>) -> Vec<Span> {
    let fitting = periods.filter(|period| (SHORTEST..=LONGEST).contains(period));
    let mut all = Vec::from_iter(fitting.map(nearest));
    all.shared_sort_by_key(|period| std::cmp::Reverse(*period));
    all.dedup_by(|shorter, longer| is_about(*shorter, *longer));
    all.reverse();
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::rng::Rng;

    /// The periods that 200 s show, in which each of three servers acts after the gaps that `gap` draws, in milliseconds.
    fn periods(mut gap: impl FnMut(u64) -> u64) -> Vec<Span> {
        let mut occurrences = Vec::new();
        for server in 1..=3 {
            let mut at = Time::ZERO;
            for turn in 0.. {
                at += Span::millis(gap(turn));
                if at > Time::ZERO + Span::secs(200) {
                    break;
                }
                occurrences.push((at, NodeId::server(server), None));
            }
        }
        let silence = Silence {
            lasted: Span::secs(200),
            acts: SortedMap::from_iter([(Act::Write, occurrences)]),
            ..Silence::default()
        };
        timers(&silence, None)
    }

    #[test]
    fn round_with_many_acts_counts_once() {
        let gap = |turn| if turn % 21 == 0 { 9_000 } else { 50 };
        assert_eq!(periods(gap), [Span::secs(10)]);
    }

    #[test]
    fn timer_with_jitter_has_its_median_period() {
        let gap = |turn| 5_000 + turn * 7 % 11 * 1_000;
        let [period] = periods(gap)[..] else {
            panic!("{:?}", periods(gap));
        };
        assert!((Span::secs(9)..=Span::secs(11)).contains(&period));
    }

    #[test]
    fn act_that_some_rounds_lack_has_the_period_of_the_rounds() {
        let gap = |turn| if turn % 3 == 0 { 10_000 } else { 20_000 };
        assert_eq!(periods(gap), [Span::secs(10)]);
    }

    #[test]
    fn acts_by_chance_or_at_the_beginning_have_no_period() {
        let mut rng = Rng::of("acts", 0);
        let by_chance = |_| 70 * (1..).find(|_| rng.often(2)).unwrap_or(1);
        assert_eq!(periods(by_chance), []);
        assert_eq!(periods(|turn| if turn < 3 { 5_000 } else { 999_000 }), []);
    }
}
