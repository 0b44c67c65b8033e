//! Operations on a key-value store, as the checkers see them.

use std::fmt;
use std::ops::Deref;

use netsplit::kv::KvCall;
use netsplit::violation::Mention;
use netsplit::{Counterexample, NodeId, OpId, Subject, Time};

/// One operation on a key-value store. Histories leave out operations that certainly failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Call {
    /// The client that invoked it.
    pub client: NodeId,
    /// The operation of the history.
    pub op: OpId,
    /// The request, and the response; no response if the outcome is unknown.
    pub exchange: KvCall,
    /// Its position in the order of all invocations and returns of the history; no two share one.
    pub invoked: u64,
    /// The position of its return; `u64::MAX` if the outcome is unknown: it may take effect at any later time, or
    /// never.
    pub returned: u64,
    /// Time of invocation, in world time.
    pub invoked_at: Time,
    /// Time of the response, in world time; none if the outcome is unknown.
    pub returned_at: Option<Time>,
}

impl Deref for Call {
    type Target = KvCall;

    fn deref(&self) -> &KvCall {
        &self.exchange
    }
}

impl Call {
    /// As in `c2 get k3 -> found v7 @12`, or `c2 get k3 -> found v7 @12 from n1`.
    fn description(&self) -> impl fmt::Display {
        fmt::from_fn(|f| {
            write!(f, "{} {} -> ", self.client, self.request)?;
            match self.response {
                Some(response) => write!(f, "{response}")?,
                None => f.write_str("no response")?,
            }
            self.server
                .map_or(Ok(()), |server| write!(f, " from {server}"))
        })
    }
}

/// As in `c2 get k3 -> found v7 @12 (#41)`.
impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.description(), self.op)
    }
}

impl Subject for Call {
    fn cite(&self, evidence: &mut Counterexample) {
        evidence.add_operation(self.op, Mention::Inline(self.description().to_string()));
        self.server.cite(evidence);
        self.request.key().cite(evidence);
    }
}
