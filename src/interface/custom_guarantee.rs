//! Guarantees that bring their own checker.
//!
//! A [`CustomGuarantee`] is a name, a description and a function from the [`ClientHistory`] of a run to a [`Judgement`]. A mode lists
//! them in [`Mode::custom_guarantees`](crate::Mode::custom_guarantees), and scenarios, sweeps and reports treat them like any
//! [`Guarantee`](crate::Guarantee). `netsplit_sim::workloads` has ready ones for sets, counters and transactions.
//!
//! ```
//! use netsplit::{ClientHistory, CustomGuarantee, Judgement, Protocol};
//!
//! fn echo<P: Protocol<Request = u64, Response = u64>>() -> CustomGuarantee<P> {
//!     CustomGuarantee::new("echo", "each response repeats its request", |history: &ClientHistory<'_, P>| {
//!         let mut judged = 0;
//!         for operation in &history.operations {
//!             let Some(response) = operation.response() else { continue };
//!             judged += 1;
//!             if response != operation.request {
//!                 let evidence = format!("{} returned {response} (expected: {})", operation.id, operation.request);
//!                 return Judgement::violated(judged, evidence, [operation.id]);
//!             }
//!         }
//!         Judgement::holds(judged)
//!     })
//! }
//! ```

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::kv::Key;
use crate::process::{Outcome, Protocol};
use crate::{NegativeControl, NodeId, OpArgs, OpId, Time, ViolationKind};

type Check<P> = dyn Fn(&ClientHistory<'_, P>) -> Judgement + Send + Sync;
type ReadAt<P> = dyn Fn(Key, NodeId) -> Option<<P as Protocol>::Request> + Send + Sync;
type ClosingReads<P> =
    dyn Fn(&Closing<'_, P>) -> Vec<(NodeId, <P as Protocol>::Request)> + Send + Sync;

/// A guarantee with its checker.
#[derive(Clone)]
pub struct CustomGuarantee<P: Protocol> {
    name: &'static str,
    about: &'static str,
    check: Arc<Check<P>>,
    is_eventual: bool,
    is_essential: bool,
    compares_replicas: bool,
    controls: &'static [NegativeControl],
    read_at: Option<Arc<ReadAt<P>>>,
    closing_reads: Option<Arc<ClosingReads<P>>>,
}

impl<P: Protocol> CustomGuarantee<P> {
    /// A guarantee with its name in scenario files, a description in a few words, and its checker.
    ///
    /// The checker must be deterministic. It also gets prefixes of a history that violates the guarantee: the shortest one that it
    /// convicts gives the time of the violation. So a rule that later operations can still satisfy has to wait for
    /// [`ClientHistory::is_complete`].
    pub fn new(
        name: &'static str,
        about: &'static str,
        check: impl Fn(&ClientHistory<'_, P>) -> Judgement + Send + Sync + 'static,
    ) -> CustomGuarantee<P> {
        CustomGuarantee {
            name,
            about,
            check: Arc::new(check),
            is_eventual: false,
            is_essential: false,
            compares_replicas: false,
            controls: &[],
            read_at: None,
            closing_reads: None,
        }
    }

    /// The same under another name, for a mode that gives it for two kinds of objects.
    #[must_use]
    pub fn named(self, name: &'static str, about: &'static str) -> CustomGuarantee<P> {
        CustomGuarantee {
            name,
            about,
            ..self
        }
    }

    /// Makes it a guarantee about the state on which the replicas end.
    ///
    /// The final reads then wait for [`Mode::settled`](crate::Mode::settled) and for
    /// [`Mode::final_reads_delay`](crate::Mode::final_reads_delay), or for the recovery timeout if the mode gives no delay. The
    /// recovery writes only half of the keys, since a new write can repair what a fault has lost.
    #[must_use]
    pub fn eventual(mut self) -> CustomGuarantee<P> {
        self.is_eventual = true;
        self
    }

    /// Makes it what every scenario is about: one in which it judges nothing, in any seed, is unknown.
    #[must_use]
    pub fn essential(mut self) -> CustomGuarantee<P> {
        self.is_essential = true;
        self
    }

    /// Says which controls violate it. A sweep is unknown if the checker does not convict each of them.
    #[must_use]
    pub fn convicting(mut self, controls: &'static [NegativeControl]) -> CustomGuarantee<P> {
        self.controls = controls;
        self
    }

    /// The controls that it must convict.
    pub fn controls(&self) -> &'static [NegativeControl] {
        self.controls
    }

    /// Adds a final read of every key at every server that has to recover ([`Cluster::is_sound`](crate::Cluster::is_sound)).
    ///
    /// `read_at` makes the request, which the client must send to that server alone. It returns `None` for a server that holds no
    /// replica of the key.
    #[must_use]
    pub fn with_final_reads(
        mut self,
        read_at: impl Fn(Key, NodeId) -> Option<P::Request> + Send + Sync + 'static,
    ) -> CustomGuarantee<P> {
        self.read_at = Some(Arc::new(read_at));
        self
    }

    /// Makes [`Mode::final_reads_delay`](crate::Mode::final_reads_delay) the bound within which the replicas must converge.
    ///
    /// Whenever that time has passed since the last fault and the last write, the run makes the
    /// [final reads](CustomGuarantee::with_final_reads) of each key that was written. They form a [comparison](ClientOperation::comparison).
    /// The mode needs [`Mode::observed_value`](crate::Mode::observed_value).
    #[must_use]
    pub fn comparing_replicas(mut self) -> CustomGuarantee<P> {
        self.compares_replicas = true;
        self
    }

    /// Whether it is [`CustomGuarantee::comparing_replicas`].
    pub fn compares_replicas(&self) -> bool {
        self.compares_replicas
    }

    /// Adds reads that depend on the run, such as those of the keys that it has written. They follow all other final reads.
    ///
    /// `reads` returns a round of requests, each with its client. It is asked again after each round, until it returns none or the
    /// recovery timeout has passed. So a replica that lags gets time, and one that does not costs none. Only the last round
    /// [counts](ClientOperation::is_closing_read).
    #[must_use]
    pub fn with_closing_reads(
        mut self,
        reads: impl Fn(&Closing<'_, P>) -> Vec<(NodeId, P::Request)> + Send + Sync + 'static,
    ) -> CustomGuarantee<P> {
        self.closing_reads = Some(Arc::new(reads));
        self
    }

    /// Whether it has [`CustomGuarantee::with_closing_reads`].
    pub fn has_closing_reads(&self) -> bool {
        self.closing_reads.is_some()
    }

    /// The next round of [`CustomGuarantee::with_closing_reads`].
    pub fn closing_reads(&self, closing: &Closing<'_, P>) -> Vec<(NodeId, P::Request)> {
        (self.closing_reads.as_ref()).map_or_else(Vec::new, |reads| reads(closing))
    }

    /// Name in scenario files and results.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Description in a few words.
    pub fn about(&self) -> &'static str {
        self.about
    }

    /// Whether it is [`CustomGuarantee::essential`].
    pub fn is_essential(&self) -> bool {
        self.is_essential
    }

    /// Whether it is [`CustomGuarantee::eventual`].
    pub fn is_eventual(&self) -> bool {
        self.is_eventual
    }

    /// The request of [`CustomGuarantee::with_final_reads`] for a key at a server.
    pub fn final_read(&self, key: Key, server: NodeId) -> Option<P::Request> {
        self.read_at.as_ref()?(key, server)
    }

    /// Runs the checker.
    pub fn check(&self, history: &ClientHistory<'_, P>) -> Judgement {
        (self.check)(history)
    }
}

impl<P: Protocol> fmt::Debug for CustomGuarantee<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// A run that has recovered, before a round of [closing reads](CustomGuarantee::with_closing_reads).
#[non_exhaustive]
pub struct Closing<'a, P: Protocol> {
    /// Its history so far, which counts as complete.
    pub history: &'a ClientHistory<'a, P>,
    /// All clients.
    pub clients: &'a [NodeId],
    /// Makes a request of the mode's first operation that only reads, if it has one.
    pub read: &'a dyn Fn(OpArgs) -> Option<P::Request>,
}

impl<'a, P: Protocol> Closing<'a, P> {
    /// A run with these fields.
    pub fn new(
        history: &'a ClientHistory<'a, P>,
        clients: &'a [NodeId],
        read: &'a dyn Fn(OpArgs) -> Option<P::Request>,
    ) -> Self {
        Closing {
            history,
            clients,
            read,
        }
    }

    /// Whether no round has been read yet.
    pub fn is_first(&self) -> bool {
        (self.history.operations.last()).is_none_or(|it| !it.is_closing_read)
    }
}

impl<P: Protocol> fmt::Debug for Closing<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Closing").finish_non_exhaustive()
    }
}

/// What the clients of a run asked and saw.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ClientHistory<'a, P: Protocol> {
    /// All operations, whatever their outcome, in the order of their invocation.
    pub operations: Vec<ClientOperation<'a, P>>,
    /// Whether it goes up to the end of a run that has recovered, so that all final reads are in it.
    pub is_complete: bool,
}

impl<'a, P: Protocol> ClientHistory<'a, P> {
    /// A history of these operations.
    pub fn new(operations: Vec<ClientOperation<'a, P>>, is_complete: bool) -> Self {
        ClientHistory {
            operations,
            is_complete,
        }
    }
}

/// An operation of a client.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ClientOperation<'a, P: Protocol> {
    /// Its number, which traces and pages print as `#41`.
    pub id: OpId,
    /// The client. It invokes one operation at a time, but one of unknown outcome may take effect after later ones.
    pub client: NodeId,
    /// The request.
    pub request: &'a P::Request,
    /// The outcome; unknown too if the operation is still open, or its client has crashed.
    pub outcome: Outcome<&'a P::Response>,
    /// Its invocation.
    pub invoked: Position,
    /// Its end; `None` if it is still open, or its client has crashed.
    pub ended: Option<Position>,
    /// Whether it is one of the reads of every key with which the recovery ends.
    pub is_final_read: bool,
    /// Whether it is in the last round of [closing reads](CustomGuarantee::with_closing_reads) of a complete history.
    pub is_closing_read: bool,
    /// The number of its [comparison](CustomGuarantee::comparing_replicas), if it is a read for which the replicas have had the whole
    /// time to converge. No fault and no write lies between the reads of one comparison.
    pub comparison: Option<u32>,
}

impl<'a, P: Protocol> ClientOperation<'a, P> {
    /// An operation that is still open, and no final read.
    pub fn new(id: OpId, client: NodeId, request: &'a P::Request, invoked: Position) -> Self {
        ClientOperation {
            id,
            client,
            request,
            outcome: Outcome::Unknown,
            invoked,
            ended: None,
            is_final_read: false,
            is_closing_read: false,
            comparison: None,
        }
    }

    /// The response, if the operation succeeded.
    pub fn response(&self) -> Option<&'a P::Response> {
        match self.outcome {
            Outcome::Ok(response) => Some(response),
            Outcome::Failed | Outcome::Unknown => None,
        }
    }
}

/// Place of an invocation or an end in a history. Positions compare by their `order`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub struct Position {
    /// Number among all invocations and ends; no two share one.
    pub order: u64,
    /// World time, which several can share.
    pub at: Time,
}

impl Position {
    /// A position.
    pub fn new(order: u64, at: Time) -> Position {
        Position { order, at }
    }
}

/// Result of a checker.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Judgement {
    /// Whether the guarantee holds.
    pub verdict: Verdict,
    /// Number of operations whose wrong result would have been a violation. With none, the guarantee counts as untested.
    pub judged: u64,
    /// All acknowledged writes that a violation has lost. The report of real servers lists them.
    pub lost: Vec<OpId>,
    /// What the checker has found and its rule allows, such as elements that were delivered twice. The user gets each as a note.
    pub allowed: Vec<Allowed>,
    /// What has gone wrong, if the guarantee is violated.
    pub kind: ViolationKind,
    /// The key that a violation is about, if it is about one.
    pub key: Option<String>,
    /// Further cases of a violation. Each begins a line of its own under the evidence.
    pub notes: Vec<String>,
}

/// Something that a checker has found, and its rule allows.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Allowed {
    /// What it is, such as `elements that came twice`.
    pub what: String,
    /// How often it has happened, if it is counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
}

impl Allowed {
    /// Adds what another part of a history, or another run, has allowed. Counts of the same thing are added up.
    pub fn add_all(all: &mut Vec<Allowed>, more: &[Allowed]) {
        for new in more {
            match all.iter_mut().find(|known| known.what == new.what) {
                Some(known) => {
                    let added = new.count.unwrap_or(0);
                    known.count = known.count.map(|count| count.saturating_add(added));
                }
                None => all.push(new.clone()),
            }
        }
    }
}

impl fmt::Display for Allowed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)?;
        self.count.map_or(Ok(()), |count| write!(f, ": {count}"))
    }
}

/// Whether a history keeps a guarantee.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Verdict {
    /// It does.
    Holds,
    /// It does not.
    Violated {
        /// What was expected and what was found, in one or a few lines.
        evidence: String,
        /// The operations that show it. Each gets a line under the evidence, with its request, response and times.
        operations: Vec<OpId>,
    },
    /// The checker cannot tell, for this reason. The run ends as UNKNOWN.
    Unknown(String),
}

impl Judgement {
    /// The guarantee holds for this number of judged operations.
    pub fn holds(judged: u64) -> Judgement {
        Judgement {
            verdict: Verdict::Holds,
            judged,
            lost: Vec::new(),
            allowed: Vec::new(),
            kind: ViolationKind::WrongAnswer,
            key: None,
            notes: Vec::new(),
        }
    }

    /// The guarantee is violated, as these operations show.
    pub fn violated(
        judged: u64,
        evidence: impl Into<String>,
        operations: impl IntoIterator<Item = OpId>,
    ) -> Judgement {
        let verdict = Verdict::Violated {
            evidence: evidence.into(),
            operations: operations.into_iter().collect(),
        };
        Judgement {
            verdict,
            ..Judgement::holds(judged)
        }
    }

    /// The checker cannot tell.
    pub fn unknown(judged: u64, why: impl Into<String>) -> Judgement {
        let verdict = Verdict::Unknown(why.into());
        Judgement {
            verdict,
            ..Judgement::holds(judged)
        }
    }
}
