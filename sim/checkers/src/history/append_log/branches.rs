//! Index of the reads of append-only logs.
//!
//! Logs get long and are read often. But all reads of a log in one timeline should return a prefix of the same list.
//! Such reads form a [`Branch`], which keeps when they were made and how many values each returned. A branch mostly
//! continues the one of the timeline before, so only its new values are indexed.

use std::cmp::Reverse;
use std::rc::Rc;

use netsplit::kv::{Key, Value};
use netsplit::sorted::SharedSort;
use netsplit::{SortedMap, Span};

use super::{LogAppend, LogRead};
use crate::history::Moment;

/// The branches of each log, by timeline and then the longest first. Without a violation a timeline has one.
pub(crate) struct Branches<'a>(SortedMap<Key, Vec<Branch<'a>>>);

/// Reads of one log in one timeline that agree: each returned a prefix of the same list.
pub(crate) struct Branch<'a> {
    /// The read that returned the most values.
    pub(crate) longest: &'a LogRead,
    /// Number of leading values that a read of the previous branch had returned before any read of this one did.
    pub(crate) inherited: usize,
    /// Number of leading values that every read returned, in this branch and all later ones.
    stable: usize,
    /// Order of the last invocation, in this branch and all earlier ones.
    last_invoked: u64,
    /// Index among the branches of its log.
    index: usize,
    /// Those of all branches of its log, sorted.
    occurrences: Rc<Vec<Occurrence>>,
    /// In the order of their invocation.
    pub(super) reads: Vec<&'a LogRead>,
    /// For each read, the shortest among it and all later reads.
    shortest: Vec<&'a LogRead>,
}

/// A value that has the same first position in the branches `from..until` of a log.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Occurrence {
    value: Value,
    from: usize,
    position: usize,
    until: usize,
}

/// Number of copies of a log whose reads can alternate without being compared value by value each time.
const MAX_SOURCES: usize = 16;

impl<'a> Branches<'a> {
    /// Groups reads into branches.
    pub(crate) fn of(reads: impl IntoIterator<Item = &'a LogRead>) -> Branches<'a> {
        Branches::at_most(usize::MAX, reads)
    }

    /// Groups reads into at most `limit` branches for each log and timeline, and leaves out the reads that fit none of them.
    pub(crate) fn at_most(
        limit: usize,
        reads: impl IntoIterator<Item = &'a LogRead>,
    ) -> Branches<'a> {
        let mut timelines: SortedMap<(Key, u32), Vec<&LogRead>> = SortedMap::new();
        for read in reads {
            let of_timeline = timelines.entry((read.key, read.timeline)).or_default();
            of_timeline.push(read);
        }
        let mut logs: SortedMap<Key, Vec<Branch>> = SortedMap::new();
        for ((key, _), reads) in timelines {
            logs.entry(key)
                .or_default()
                .extend(Branch::group(reads, limit));
        }
        logs.values_mut().for_each(|log| link(log));
        Branches(logs)
    }

    /// The branches of each log.
    pub(crate) fn logs(&self) -> impl Iterator<Item = &[Branch<'a>]> {
        self.0.values().map(Vec::as_slice)
    }

    /// The branches of a log up to a timeline, and the later ones.
    pub(crate) fn split(&self, key: Key, timeline: u32) -> (&[Branch<'a>], &[Branch<'a>]) {
        let log = self.0.get(&key).map_or(&[][..], Vec::as_slice);
        log.split_at(log.partition_point(|branch| branch.timeline() <= timeline))
    }

    /// The branches of a log in a timeline.
    pub(crate) fn in_timeline(&self, key: Key, timeline: u32) -> &[Branch<'a>] {
        let (up_to, _) = self.split(key, timeline);
        &up_to[up_to.partition_point(|branch| branch.timeline() < timeline)..]
    }

    /// The branches of a log up to a timeline, from the first one with a read that was invoked after a moment.
    pub(crate) fn read_after(&self, key: Key, timeline: u32, after: Moment) -> &[Branch<'a>] {
        let (up_to, _) = self.split(key, timeline);
        &up_to[up_to.partition_point(|branch| branch.last_invoked < after.order)..]
    }

    /// Return of the first read that finds an acknowledged append in a timeline.
    pub(crate) fn survival(&self, append: &LogAppend, timeline: u32) -> Option<Moment> {
        let (acknowledged, _) = append.acknowledged()?;
        let branches = self.in_timeline(append.key, timeline).iter();
        let reads = branches.filter_map(|it| it.read_with(append.value, acknowledged));
        Some(reads.min_by_key(|read| read.invoked.order)?.returned)
    }

    /// The branches of a log in which a read returned a value.
    pub(crate) fn containing(&self, key: Key, value: Value) -> impl Iterator<Item = &Branch<'a>> {
        self.0.get(&key).into_iter().flat_map(move |log| {
            let occurrences = log[0].occurrences_of(value);
            occurrences.flat_map(|it| &log[it.from..it.until])
        })
    }
}

/// Sets the fields that relate the branches of one log to each other.
fn link(log: &mut [Branch]) {
    for index in 1..log.len() {
        log[index].inherited = log[index].inherited_from(&log[index - 1]);
        log[index].last_invoked = log[index].last_invoked.max(log[index - 1].last_invoked);
    }
    let (mut ended, mut current) = (Vec::new(), Vec::new());
    for (index, branch) in log.iter().enumerate() {
        let dropped = current.drain(branch.inherited..);
        ended.extend(dropped.map(|it| Occurrence { until: index, ..it }));
        current.extend(branch.new_values().map(|(position, value)| Occurrence {
            value,
            position,
            from: index,
            until: log.len(),
        }));
    }
    current.append(&mut ended);
    current.sort_unstable();
    // A duplicate stands behind the first occurrence, so no branch inherits it without that one.
    current.dedup_by(|later, first| later.value == first.value && later.from < first.until);
    let occurrences = Rc::new(current);
    let mut stable = usize::MAX;
    for (index, branch) in log.iter_mut().enumerate().rev() {
        branch.index = index;
        branch.occurrences = Rc::clone(&occurrences);
        branch.stable = branch.stable.min(stable);
        stable = branch.stable.min(branch.inherited);
    }
}

/// Splits the branches of a log into those of each timeline.
pub(crate) fn timelines<'b, 'a>(log: &'b [Branch<'a>]) -> impl Iterator<Item = &'b [Branch<'a>]> {
    log.chunk_by(|one, next| one.timeline() == next.timeline())
}

/// A read of any of these branches that lacks an append, among those invoked after a moment and at least `delay` later.
pub(crate) fn read_without<'a>(
    branches: &[Branch<'a>],
    append: &LogAppend,
    after: Moment,
    delay: Span,
) -> Option<&'a LogRead> {
    let mut branches = branches.iter();
    branches.find_map(|branch| branch.read_without(append.value, after, delay))
}

impl<'a> Branch<'a> {
    /// The branches of one log in one timeline, the longest first.
    fn group(mut reads: Vec<&'a LogRead>, limit: usize) -> Vec<Branch<'a>> {
        reads.sort_by_key(|read| Reverse(read.values.len()));
        // The reads of each branch, and those among them that were compared value by value.
        let mut branches: Vec<(Vec<&LogRead>, Vec<&LogRead>)> = Vec::new();
        'reads: for read in reads {
            let is_same = |other: &&LogRead| other.values.shares_values_with(&read.values);
            for (branch, compared) in &mut branches {
                if !compared.iter().rev().take(MAX_SOURCES).any(is_same) {
                    if !branch[0].values.starts_with(&read.values) {
                        continue;
                    }
                    compared.push(read);
                }
                branch.push(read);
                continue 'reads;
            }
            if branches.len() < limit {
                branches.push((vec![read], vec![read]));
            }
        }
        let branches = branches.into_iter();
        branches.map(|(reads, _)| Branch::of(reads)).collect()
    }

    /// The branch of reads that agree, the longest of which comes first.
    fn of(mut reads: Vec<&'a LogRead>) -> Branch<'a> {
        let longest = reads[0];
        reads.sort_by_number(|read| read.invoked.order);
        let mut shortest = reads.clone();
        for index in (1..shortest.len()).rev() {
            if shortest[index].values.len() < shortest[index - 1].values.len() {
                shortest[index - 1] = shortest[index];
            }
        }
        Branch {
            longest,
            inherited: 0,
            stable: shortest[0].values.len(),
            last_invoked: reads[reads.len() - 1].invoked.order,
            index: 0,
            occurrences: Rc::default(),
            reads,
            shortest,
        }
    }

    fn inherited_from(&self, previous: &Branch) -> usize {
        let first = self.reads.iter().map(|read| read.returned.order).min();
        let earlier = previous
            .reads
            .iter()
            .filter(|read| Some(read.returned.order) < first);
        let longest = earlier.max_by_key(|read| read.values.len());
        longest.map_or(0, |read| {
            read.values.common_prefix_len(&self.longest.values)
        })
    }

    pub(crate) fn timeline(&self) -> u32 {
        self.longest.timeline
    }

    fn new_values(&self) -> impl Iterator<Item = (usize, Value)> {
        (self.inherited..).zip(self.longest.values.iter_from(self.inherited).copied())
    }

    /// The values that are not inherited, each with its position and the first read that returned it.
    pub(crate) fn new_entries(&self) -> impl Iterator<Item = ((usize, Value), &'a LogRead)> {
        let mut reads = self.reads.clone();
        reads.sort_by_number(|read| read.returned.order);
        let mut firsts: Vec<&LogRead> = Vec::new();
        for read in reads {
            let new = read.values.len().saturating_sub(self.inherited);
            firsts.resize(firsts.len().max(new), read);
        }
        self.new_values().zip(firsts)
    }

    /// A read without a value, among those invoked after a moment and at least `delay` later.
    pub(crate) fn read_without(
        &self,
        value: Value,
        after: Moment,
        delay: Span,
    ) -> Option<&'a LogRead> {
        let is_early = |read: &&LogRead| {
            read.invoked.order < after.order || read.invoked.at < after.at + delay
        };
        let shortest = *self.shortest.get(self.reads.partition_point(is_early))?;
        let position = self.position(value);
        position
            .is_none_or(|it| it >= shortest.values.len())
            .then_some(shortest)
    }

    /// The first read with a value, among those invoked after a moment.
    pub(crate) fn read_with(&self, value: Value, after: Moment) -> Option<&'a LogRead> {
        let is_early = |read: &&LogRead| read.invoked.order < after.order;
        let later = &self.reads[self.reads.partition_point(is_early)..];
        let position = self.position(value)?;
        later
            .iter()
            .copied()
            .find(|read| position < read.values.len())
    }

    /// The read with a value that was invoked last.
    pub(crate) fn last_read_with(&self, value: Value) -> Option<&'a LogRead> {
        let position = self.position(value)?;
        self.reads
            .iter()
            .copied()
            .rfind(|read| position < read.values.len())
    }

    /// Returns true if any read returned a value.
    pub(crate) fn contains(&self, value: Value) -> bool {
        self.position(value).is_some()
    }

    /// Returns true only if every read returned a value, in this branch and all later ones.
    pub(crate) fn is_stable(&self, value: Value) -> bool {
        self.position(value).is_some_and(|it| it < self.stable)
    }

    /// The first position of a value.
    pub(crate) fn position(&self, value: Value) -> Option<usize> {
        let is_before = |it: &Occurrence| (it.value, it.until) <= (value, self.index);
        let next = self
            .occurrences
            .get(self.occurrences.partition_point(is_before))?;
        (next.value == value && next.from <= self.index).then_some(next.position)
    }

    fn occurrences_of(&self, value: Value) -> impl Iterator<Item = &Occurrence> {
        let first = self.occurrences.partition_point(|it| it.value < value);
        self.occurrences[first..]
            .iter()
            .take_while(move |it| it.value == value)
    }
}
