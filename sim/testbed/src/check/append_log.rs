//! Histories of append-only logs, for the checkers of exactly-once appends, bounded loss and bounded staleness.
//!
//! Clients append to logs, one for each key. A failover that loses the end of a log begins a new *timeline*, in the
//! term of PostgreSQL. Timelines are numbered upwards, for all logs together. The mode names them in
//! [`LogCall::era`](netsplit::LogCall::era).
//!
//! The checkers assume three things. The timeline of a read is that of the values it returns, so it is older than the
//! source's where a copy is behind. An append is present in the timeline in which it was acknowledged. A client has one
//! operation open at a time.
//!
//! Logs get long and are read often. But all reads of a log in one timeline should return a prefix of the same list.
//! Such reads form a `Branch`, which keeps when they were made and how many values each returned, so that a checker
//! need not go through their lists again.

use std::cmp::Reverse;
use std::fmt;
use std::sync::Arc;

use netsplit::kv::{Key, Value, ValueList};
use netsplit::{NodeId, OpId, ReadFrom, SortedMap, Span};

use crate::history::Moment;
use crate::sort::SortByNumber;

/// Operations of clients on append-only logs.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogHistory {
    /// The appends, with any outcome.
    pub appends: Vec<LogAppend>,
    /// The reads that were answered.
    pub reads: Vec<LogRead>,
    /// The part that responses of all kinds share.
    pub responses: Vec<LogResponse>,
}

/// Append of one value to a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogAppend {
    /// The client.
    pub client: NodeId,
    /// The operation of the history.
    pub op: OpId,
    /// The key of the log.
    pub key: Key,
    /// The value; no other operation of the run carries it.
    pub value: Value,
    /// Time of invocation.
    pub invoked: Moment,
    /// Outcome.
    pub outcome: AppendOutcome,
}

/// Outcome of an append.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AppendOutcome {
    /// The value was appended.
    Acknowledged {
        /// Time of the response.
        at: Moment,
        /// The timeline of the response.
        timeline: u32,
    },
    /// The value was not appended, and never will be.
    Failed,
    /// No response arrived: the value may be appended at any later time, or never.
    Unknown,
}

impl LogAppend {
    /// Time and timeline of the acknowledgement.
    pub(super) fn acknowledged(&self) -> Option<(Moment, u32)> {
        match self.outcome {
            AppendOutcome::Acknowledged { at, timeline } => Some((at, timeline)),
            AppendOutcome::Failed | AppendOutcome::Unknown => None,
        }
    }
}

/// As in `c1 appended v7 to k1 at 2.000000s (#41)`.
impl fmt::Display for LogAppend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let LogAppend {
            client,
            op,
            key,
            value,
            ..
        } = self;
        let at = self.invoked.at;
        write!(f, "{client} appended {value} to {key} at {at} ({op})")
    }
}

/// Read of a whole log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogRead {
    /// The client.
    pub client: NodeId,
    /// The operation of the history.
    pub op: OpId,
    /// The key of the log.
    pub key: Key,
    /// The copy that was read.
    pub source: ReadFrom,
    /// The timeline of the returned values.
    pub timeline: u32,
    /// The returned values.
    pub values: ValueList,
    /// Time of invocation.
    pub invoked: Moment,
    /// Time of the response.
    pub returned: Moment,
}

/// As in `c2 read a cache of k1 at 3.000000s (#42)`.
impl fmt::Display for LogRead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let source = match self.source {
            ReadFrom::Source => "",
            ReadFrom::Cache => "a cache of ",
            ReadFrom::Own => "its copy of ",
        };
        let (client, key, op) = (self.client, self.key, self.op);
        let at = self.invoked.at;
        write!(f, "{client} read {source}{key} at {at} ({op})")
    }
}

/// Part that every response has, whatever the request was.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogResponse {
    /// The client.
    pub client: NodeId,
    /// The operation of the history.
    pub op: OpId,
    /// The timeline of the response.
    pub timeline: u32,
    /// Acknowledged appends of the client that the response reports as lost.
    pub lost: Arc<[Value]>,
    /// Time of invocation.
    pub invoked: Moment,
    /// Time of the response.
    pub returned: Moment,
}

/// Reads of one log in one timeline that agree: each returned a prefix of the same list.
pub(super) struct Branch<'a> {
    /// The read that returned the most values.
    pub(super) longest: &'a LogRead,
    /// The first position of each value.
    positions: SortedMap<Value, usize>,
    /// In the order of their invocation.
    reads: Vec<&'a LogRead>,
    /// For each read, the shortest among it and all later reads.
    shortest: Vec<&'a LogRead>,
}

/// The branches of each log in each timeline, the longest first. Without a violation there is one.
pub(super) type Branches<'a> = SortedMap<(Key, u32), Vec<Branch<'a>>>;

/// Number of copies of a log whose reads can alternate without being compared value by value each time.
const MAX_SOURCES: usize = 16;

/// Groups reads into branches.
pub(super) fn branches<'a>(reads: impl IntoIterator<Item = &'a LogRead>) -> Branches<'a> {
    let mut logs: SortedMap<(Key, u32), Vec<&LogRead>> = SortedMap::new();
    for read in reads {
        let of_timeline = logs.entry((read.key, read.timeline)).or_default();
        of_timeline.push(read);
    }
    let logs = logs.into_iter();
    logs.map(|(log, reads)| (log, Branch::group(reads)))
        .collect()
}

impl<'a> Branch<'a> {
    /// The branches of one log in one timeline, the longest first.
    fn group(mut reads: Vec<&'a LogRead>) -> Vec<Branch<'a>> {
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
            branches.push((vec![read], vec![read]));
        }
        let branches = branches.into_iter();
        branches.map(|(reads, _)| Branch::of(reads)).collect()
    }

    /// The branch of reads that agree, the longest of which comes first.
    fn of(mut reads: Vec<&'a LogRead>) -> Branch<'a> {
        let longest = reads[0];
        let mut positions = SortedMap::new();
        for (position, value) in longest.values.iter().enumerate() {
            positions.entry(*value).or_insert(position);
        }
        reads.sort_by_number(|read| read.invoked.order);
        let mut shortest = reads.clone();
        for index in (1..shortest.len()).rev() {
            if shortest[index].values.len() < shortest[index - 1].values.len() {
                shortest[index - 1] = shortest[index];
            }
        }
        Branch {
            longest,
            positions,
            reads,
            shortest,
        }
    }

    /// The values, each with the first read that returned it.
    pub(super) fn entries(&self) -> impl Iterator<Item = (Value, &'a LogRead)> {
        let mut reads = self.reads.clone();
        reads.sort_by_number(|read| read.returned.order);
        let mut firsts: Vec<&LogRead> = Vec::new();
        for read in reads {
            firsts.resize(firsts.len().max(read.values.len()), read);
        }
        self.longest.values.iter().copied().zip(firsts)
    }

    /// A read without a value, among those invoked after a moment and at least `delay` later.
    pub(super) fn read_without(
        &self,
        value: Value,
        after: Moment,
        delay: Span,
    ) -> Option<&'a LogRead> {
        let is_early = |read: &&LogRead| {
            read.invoked.order < after.order || read.invoked.at < after.at + delay
        };
        let shortest = *self.shortest.get(self.reads.partition_point(is_early))?;
        (!self.returned(value, shortest)).then_some(shortest)
    }

    /// The first read with a value, among those invoked after a moment.
    pub(super) fn read_with(&self, value: Value, after: Moment) -> Option<&'a LogRead> {
        let is_early = |read: &&LogRead| read.invoked.order < after.order;
        let later = &self.reads[self.reads.partition_point(is_early)..];
        let mut later = later.iter().copied();
        later.find(|read| self.returned(value, read))
    }

    /// Returns true if any read returned a value.
    pub(super) fn contains(&self, value: Value) -> bool {
        self.positions.contains_key(&value)
    }

    fn returned(&self, value: Value, read: &LogRead) -> bool {
        let position = self.positions.get(&value);
        position.is_some_and(|position| *position < read.values.len())
    }
}

#[cfg(test)]
pub(super) mod reference_model;
#[cfg(test)]
pub(super) mod test_history;
#[cfg(test)]
mod tests;
