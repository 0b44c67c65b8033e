//! History of a run: every operation that clients invoked, and how it ended, in the order of world time.

pub mod append_log;
pub(crate) mod call;
pub(crate) mod checker_histories;
pub(crate) mod kv_calls;
mod view;

use netsplit::{NodeId, OpId, Outcome, Protocol, SortedMap, Span, Time};

pub use self::view::{AnyView, Exchange, Payload, Selection};

/// Instant of an invocation or return, with its position in the order of all of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Moment {
    /// The instant, in world time.
    pub at: Time,
    /// The position in the history; no two moments share one.
    pub order: u64,
}

/// Operation of a client.
#[derive(Clone, Debug)]
pub struct Operation<P: Protocol> {
    /// The client that invoked it.
    pub client: NodeId,
    /// Index of the operation in the list of its mode.
    pub operation: u8,
    /// The request.
    pub request: P::Request,
    /// Time of invocation.
    pub invoked: Moment,
    /// Time and outcome of its end; none while it is open. An operation stays open for ever if its client crashed.
    pub ended: Option<(Moment, Outcome<P::Response>)>,
}

impl<P: Protocol> Operation<P> {
    /// The response, if the operation succeeded.
    pub fn response(&self) -> Option<&P::Response> {
        match &self.ended {
            Some((_, Outcome::Ok(response))) => Some(response),
            _ => None,
        }
    }
}

/// An [`Operation`] without its request and response. Code that reads only this is compiled once for all protocols.
pub struct Header {
    /// Id.
    pub op: OpId,
    /// Client.
    pub client: NodeId,
    /// Index in the operations of the mode.
    pub operation: u8,
    /// Invocation.
    pub invoked: Moment,
    /// End, and its outcome.
    pub ended: Option<(Moment, Outcome<()>)>,
}

impl Header {
    /// Moment of the response, if the operation succeeded.
    pub fn returned(&self) -> Option<Moment> {
        match self.ended {
            Some((moment, Outcome::Ok(()))) => Some(moment),
            _ => None,
        }
    }

    pub(crate) fn is_answered(&self) -> bool {
        self.returned().is_some()
    }

    pub(crate) fn may_have_effect(&self) -> bool {
        !self.has_failed()
    }

    /// Whether the operation certainly had no effect.
    pub fn has_failed(&self) -> bool {
        matches!(self.ended, Some((_, Outcome::Failed)))
    }
}

/// The operations of a [`History`] of any protocol.
trait Operations {
    fn entry(&self, op: OpId) -> Option<(Header, Exchange<'_>)>;
}

impl<P: Protocol> Operations for History<P> {
    fn entry(&self, op: OpId) -> Option<(Header, Exchange<'_>)> {
        let operation = self.get(op)?;
        let mut exchange = Exchange::of(&operation.request);
        let ended = match &operation.ended {
            Some((moment, Outcome::Ok(response))) => {
                exchange.response = Some(response);
                Some((*moment, Outcome::Ok(())))
            }
            Some((moment, Outcome::Failed)) => Some((*moment, Outcome::Failed)),
            Some((moment, Outcome::Unknown)) => Some((*moment, Outcome::Unknown)),
            None => None,
        };
        let header = Header {
            op,
            client: operation.client,
            operation: operation.operation,
            invoked: operation.invoked,
            ended,
        };
        Some((header, exchange))
    }
}

/// A [`History`] of any protocol, or a prefix of one. Code that reads only this is compiled once.
#[derive(Clone, Copy)]
pub struct AnyHistory<'a> {
    operations: &'a dyn Operations,
    /// Number of moments that it has.
    length: u64,
    first_final_read: Option<OpId>,
    first_closing_read: Option<OpId>,
    comparisons: &'a SortedMap<OpId, u32>,
}

impl<'a> AnyHistory<'a> {
    /// An operation, with its request and its response.
    pub fn entry(self, op: OpId) -> Option<(Header, Exchange<'a>)> {
        let (mut header, mut exchange) = self.operations.entry(op)?;
        if matches!(header.ended, Some((moment, _)) if moment.order > self.length) {
            (header.ended, exchange.response) = (None, None);
        }
        (header.invoked.order <= self.length).then_some((header, exchange))
    }

    /// Number of its invocations and ends.
    pub fn length(self) -> u64 {
        self.length
    }

    /// All operations, in the order of their invocation.
    pub fn entries(self) -> impl Iterator<Item = (Header, Exchange<'a>)> + Clone {
        (0..).map_while(move |op| self.entry(OpId(op)))
    }

    /// The operations without their requests and responses.
    pub fn headers(self) -> Headers<'a> {
        Headers {
            history: self,
            next: OpId(0),
        }
    }

    /// The translations of the operations that `keeps` accepts. The view sees no others.
    pub(crate) fn viewed<T: 'static>(
        self,
        view: &AnyView<T>,
        keeps: fn(&Header) -> bool,
    ) -> impl Iterator<Item = (Header, T)> {
        let kept = self.entries().filter(move |(header, _)| keeps(header));
        kept.filter_map(|(header, exchange)| Some((header, view.apply(exchange)?)))
    }

    /// The history up to its first `length` moments: later operations are missing, and those that ended later are open.
    pub(crate) fn prefix(self, length: usize) -> AnyHistory<'a> {
        let length = length as u64;
        AnyHistory { length, ..self }
    }

    pub(crate) fn is_final_read(self, op: OpId) -> bool {
        self.first_final_read.is_some_and(|first| op.0 >= first.0)
    }

    pub(crate) fn is_closing_read(self, op: OpId) -> bool {
        self.first_closing_read.is_some_and(|first| op.0 >= first.0)
    }

    /// The [comparison](netsplit::ClientOperation::comparison) that a read belongs to.
    pub(crate) fn comparison_of(self, op: OpId) -> Option<u32> {
        self.comparisons.get(&op).copied()
    }

    /// The times of all moments, by their order.
    pub(crate) fn moments(self) -> Vec<Time> {
        let mut times = vec![Time::ZERO; self.length as usize];
        for operation in self.headers() {
            let ended = operation.ended.iter().map(|(moment, _)| *moment);
            for moment in ended.chain([operation.invoked]) {
                times[moment.order as usize - 1] = moment.at;
            }
        }
        // A moment that ended nothing, since the operation had ended before.
        for place in 1..times.len() {
            times[place] = times[place].max(times[place - 1]);
        }
        times
    }
}

/// Iterator over the headers of a history, in the order of invocation.
#[derive(Clone)]
pub struct Headers<'a> {
    history: AnyHistory<'a>,
    next: OpId,
}

impl Iterator for Headers<'_> {
    type Item = Header;

    fn next(&mut self) -> Option<Header> {
        let op = self.next;
        self.next.0 += 1;
        Some(self.history.entry(op)?.0)
    }
}

/// All operations of a run, by their [`OpId`].
#[derive(Clone, Debug)]
pub struct History<P: Protocol> {
    operations: Vec<Operation<P>>,
    moments: u64,
    /// The first of the final reads; all later operations are such reads too.
    first_final_read: Option<OpId>,
    /// The same for the last round of closing reads.
    first_closing_read: Option<OpId>,
    /// The reads for which the replicas have had the time to converge, each with the number of its comparison.
    comparisons: SortedMap<OpId, u32>,
}

impl<P: Protocol> Default for History<P> {
    fn default() -> Self {
        History {
            operations: Vec::new(),
            moments: 0,
            first_final_read: None,
            first_closing_read: None,
            comparisons: SortedMap::new(),
        }
    }
}

impl<P: Protocol> History<P> {
    fn moment(&mut self, at: Time) -> Moment {
        self.moments += 1;
        Moment {
            at,
            order: self.moments,
        }
    }

    /// Records the invocation of the first operation of a mode.
    pub fn invoke(&mut self, at: Time, client: NodeId, request: P::Request) -> OpId {
        self.invoke_operation(at, client, 0, request)
    }

    /// Records the invocation of an operation, given its index in the list of its mode.
    pub fn invoke_operation(
        &mut self,
        at: Time,
        client: NodeId,
        operation: usize,
        request: P::Request,
    ) -> OpId {
        let invoked = self.moment(at);
        self.operations.push(Operation {
            client,
            operation: operation as u8,
            request,
            invoked,
            ended: None,
        });
        OpId(self.operations.len() as u32 - 1)
    }

    /// Records the end of an operation, and returns its latency. Returns none if it has ended before, which only a
    /// faulty client does.
    pub fn end(&mut self, at: Time, op: OpId, outcome: Outcome<P::Response>) -> Option<Span> {
        let moment = self.moment(at);
        let operation = self.operations.get_mut(op.0 as usize)?;
        if operation.ended.is_some() {
            return None;
        }
        operation.ended = Some((moment, outcome));
        Some(at.since(operation.invoked.at))
    }

    /// Records that an operation is one of the reads with which the recovery ends.
    pub fn mark_final_read(&mut self, op: OpId) {
        self.first_final_read.get_or_insert(op);
    }

    /// Records that a read belongs to the [comparison](netsplit::ClientOperation::comparison) with this number.
    pub fn mark_compared(&mut self, op: OpId, comparison: u32) {
        self.comparisons.insert(op, comparison);
    }

    /// Records that the run goes on behind the reads that were marked.
    pub fn unmark_final_reads(&mut self) {
        self.first_final_read = None;
    }

    /// Records that a round of closing reads begins with the next operation, and returns its id.
    pub fn begin_closing_reads(&mut self) -> OpId {
        *(self.first_closing_read).insert(OpId(self.operations.len() as u32))
    }

    /// The history without the types of its protocol.
    pub fn erased(&self) -> AnyHistory<'_> {
        AnyHistory {
            operations: self,
            length: self.moments,
            first_final_read: self.first_final_read,
            first_closing_read: self.first_closing_read,
            comparisons: &self.comparisons,
        }
    }

    /// The operations without their requests and responses.
    pub fn headers(&self) -> Headers<'_> {
        self.erased().headers()
    }

    /// The operations, in the order of their invocation.
    pub fn operations(&self) -> &[Operation<P>] {
        &self.operations
    }

    /// One operation.
    pub fn get(&self, op: OpId) -> Option<&Operation<P>> {
        self.operations.get(op.0 as usize)
    }
}

/// Latencies of the operations that succeeded, and the numbers of those that failed or have an unknown outcome.
pub fn outcomes_of(operations: &mut dyn Iterator<Item = Header>) -> (Vec<Span>, usize, usize) {
    let (mut latencies, mut failed, mut open) = (Vec::new(), 0, 0);
    for operation in operations {
        match &operation.ended {
            Some((moment, Outcome::Ok(_))) => {
                latencies.push(moment.at.since(operation.invoked.at));
            }
            Some((_, Outcome::Failed)) => failed += 1,
            Some((_, Outcome::Unknown)) | None => open += 1,
        }
    }
    (latencies, failed, open)
}
