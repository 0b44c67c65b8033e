//! Properties of each checker that the rest of the testbed must know: the operations that it judges, and its requirements.

use netsplit::kv::KvCall;
use netsplit::{LimitCall, LogCall, ReadFrom, RegistryCall, Span};

use crate::Call;
use crate::history::{AnyView, Exchange, Selection};

/// Operations that a checker judges, with the view that translates them.
pub enum CheckedOperations {
    /// Calls on a key-value store. A history without a call that the function selects checks nothing.
    Store(AnyView<KvCall>, fn(&Call) -> bool),
    /// Appends to logs, and reads of the copies that the function selects.
    Log(AnyView<LogCall>, fn(ReadFrom) -> bool),
    /// Registrations and lookups.
    Registry(AnyView<RegistryCall>),
    /// Requests that a rate limiter has admitted.
    Admissions(AnyView<LimitCall>),
    /// Answered operations. Properties about values, revisions, servers and stale reads do not apply to them.
    Answers(Selection),
    /// Response times of the requests that are selected without a response.
    ResponseTimes(Selection),
    /// Those that the checker of a [`CustomGuarantee`](netsplit::CustomGuarantee) chooses itself.
    Custom,
    /// None: the checker judges the views of a membership protocol.
    Members,
}

impl CheckedOperations {
    /// Whether the view is known to translate an operation.
    pub fn translates(&self, exchange: Exchange<'_>) -> bool {
        match self {
            Self::Store(view, _) => view.selects(exchange),
            Self::Log(view, _) => view.selects(exchange),
            Self::Registry(view) => view.selects(exchange),
            Self::ResponseTimes(view) => view.selects(exchange),
            Self::Admissions(_) | Self::Answers(_) | Self::Custom | Self::Members => false,
        }
    }
}

/// Property that only some checkers have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Property {
    /// The result is unknown if all writes have revision 0.
    NeedsRevisions,
    /// The result is unknown if no response names its server.
    NeedsServers,
    /// The view must translate writes without a response, or their values count as never written.
    NeedsUnansweredWrites,
    /// The final reads must include an operation that the checker judges.
    NeedsFinalReads,
    /// Generated scenarios must leave a client dead for long enough.
    NeedsDeadClient,
    /// The checker is about the last value of each key. It runs only on complete histories, and the recovery must not hide a loss by
    /// overwriting every key.
    JudgesFinalState,
    /// The evidence names values, so a value that is read with another size gets a remark.
    ComparesValues,
    /// Reads may be stale, and a run measures by how much.
    AllowsStaleReads,
    /// The guarantee is linearizability of registers: no read is stale, and an external checker can judge the calls.
    IsLinearizability,
    /// The guarantee is that acknowledged writes are there at the end.
    IsDurability,
    /// The guarantee is that values expire, so a read that finds none need not be stale.
    IsExpiry,
    /// The guarantee is [about the state on which the replicas end](netsplit::CustomGuarantee::eventual).
    IsEventual,
    /// Every scenario [is about the guarantee](netsplit::CustomGuarantee::essential).
    IsEssential,
    /// The evidence begins with the earliest violation anyway, and that of a prefix would describe an open operation differently.
    ShowsEarliest,
    /// The evidence is that of the shortest violating prefix alone: later operations can make a search fail at other ones.
    ShowsPrefixOnly,
}

/// Description of the checker of a guarantee.
pub struct CheckerProfile {
    /// The operations that it judges.
    pub operations: CheckedOperations,
    properties: &'static [Property],
    /// Time without a fault of any server after which all rules are checked; zero if they hold under faults.
    pub fault_free_time: Span,
}

impl CheckerProfile {
    /// Whether it has the property.
    pub fn has(&self, property: Property) -> bool {
        self.properties.contains(&property)
    }

    pub(crate) fn new(operations: CheckedOperations, properties: &'static [Property]) -> Self {
        CheckerProfile {
            operations,
            properties,
            fault_free_time: Span::ZERO,
        }
    }

    pub(crate) fn after(mut self, fault_free_time: Span) -> Self {
        self.fault_free_time = fault_free_time;
        self
    }

    /// Profile of a checker that judges every call with a response.
    pub(crate) fn of_responses(view: &AnyView<KvCall>, properties: &'static [Property]) -> Self {
        let responses = CheckedOperations::Store(view.clone(), |call| call.response.is_some());
        Self::new(responses, properties)
    }

    /// Profile of a checker that judges reads.
    pub(crate) fn of_reads(view: &AnyView<KvCall>, properties: &'static [Property]) -> Self {
        let reads = CheckedOperations::Store(view.clone(), |call| call.read_revision().is_some());
        Self::new(reads, properties)
    }

    /// Profile of a checker with a view of its own, which judges the answered calls that a function selects.
    pub(crate) fn of_answers<T: Clone + 'static>(
        view: &AnyView<T>,
        is_judged: fn(T) -> bool,
        properties: &'static [Property],
    ) -> Self {
        Self::new(
            CheckedOperations::Answers(view.clone().filter(is_judged)),
            properties,
        )
    }
}

/// Drift of clocks. A mode derives its bounds from its timers, as an exact clock counts them. Checkers measure simulated time, in which a
/// timer on a slow clock takes longer, and one on a fast clock less.
pub trait Drift {
    /// Simulated time in which the slowest possible clock counts `span`.
    fn on_slowest(&self, span: Span) -> Span;
    /// Simulated time in which the fastest possible clock counts `span`.
    fn on_fastest(&self, span: Span) -> Span;
}

impl dyn Drift + '_ {
    /// Lengthens bounds as a timer on the slowest clock is lengthened.
    pub(crate) fn lengthen<const N: usize>(&self, bounds: [&mut Span; N]) {
        for bound in bounds {
            *bound = self.on_slowest(*bound);
        }
    }
}
