//! Histories of append-only logs, for the checkers of exactly-once appends, bounded loss and bounded staleness.
//!
//! Clients append to logs, one for each key. A failover that loses the end of a log begins a new *timeline*, in the
//! term of PostgreSQL. Timelines are numbered upwards, for all logs together. The mode names them in
//! [`LogCall::era`](netsplit::LogCall::era).
//!
//! The checkers assume three things. The timeline of a read is that of the values it returns, so it is older than the
//! source's where a copy is behind. An append is present in the timeline in which it was acknowledged. A client has one
//! operation open at a time.

use std::fmt;
use std::sync::Arc;

use netsplit::kv::{Key, Value, ValueList};
use netsplit::{Counterexample, NodeId, OpId, ReadFrom, Subject};

use crate::history::Moment;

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
    pub fn acknowledged(&self) -> Option<(Moment, u32)> {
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

pub(crate) mod branches;
impl Subject for LogAppend {
    fn cite(&self, evidence: &mut Counterexample) {
        self.op.cite(evidence);
        self.key.cite(evidence);
    }
}

impl Subject for LogRead {
    fn cite(&self, evidence: &mut Counterexample) {
        self.op.cite(evidence);
        self.key.cite(evidence);
    }
}

#[cfg(test)]
pub(crate) mod reference_model;
#[cfg(test)]
pub(crate) mod test_history;
#[cfg(test)]
mod tests;
