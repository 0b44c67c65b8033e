//! Properties of each checker that the rest of the testbed must know: the operations that it judges, and its requirements.

use netsplit::{Guarantee, LogView, Protocol, ReadFrom, RegistryView, Span, View};

use crate::{Call, checker_of};

/// A view that translates operations into calls of any type.
pub type ViewOf<P, T> =
    fn(&<P as Protocol>::Request, Option<&<P as Protocol>::Response>) -> Option<T>;

type Selection<P> = dyn Fn(&<P as Protocol>::Request, &<P as Protocol>::Response) -> bool;

/// Operations that a checker judges, with the view that translates them.
pub enum CheckedOperations<P: Protocol> {
    /// Calls on a key-value store. A history without a call that the function selects checks nothing.
    Store(View<P>, fn(&Call) -> bool),
    /// Appends to logs, and reads of the copies that the function selects.
    Log(LogView<P>, fn(ReadFrom) -> bool),
    /// Registrations and lookups.
    Registry(RegistryView<P>),
    /// Answered operations that the function selects. Properties about values, revisions, servers and stale reads do not apply to them.
    Answers(Box<Selection<P>>),
    /// Response times of the requests that the view translates without a response.
    ResponseTimes(View<P>),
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
    /// The evidence begins with the earliest violation anyway, and that of a prefix would describe an open operation differently.
    ShowsEarliest,
    /// The evidence is that of the shortest violating prefix alone: later operations can make a search fail at other ones.
    ShowsPrefixOnly,
}

/// Description of the checker of a guarantee.
pub struct CheckerProfile<P: Protocol> {
    /// The operations that it judges.
    pub operations: CheckedOperations<P>,
    properties: &'static [Property],
    /// Time without a fault of any server after which all rules are checked; zero if they hold under faults.
    pub fault_free_time: Span,
}

impl<P: Protocol> CheckerProfile<P> {
    /// Whether it has the property.
    pub fn has(&self, property: Property) -> bool {
        self.properties.contains(&property)
    }

    pub(crate) fn new(operations: CheckedOperations<P>, properties: &'static [Property]) -> Self {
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

    /// The profile of the checker of a guarantee.
    pub fn of(guarantee: &Guarantee<P>) -> Self {
        checker_of(guarantee).profile()
    }

    /// Profile of a checker that judges every call with a response.
    pub fn of_responses(view: View<P>, properties: &'static [Property]) -> Self {
        let responses = CheckedOperations::Store(view, |call| call.response.is_some());
        Self::new(responses, properties)
    }

    /// Profile of a checker that judges reads.
    pub fn of_reads(view: View<P>, properties: &'static [Property]) -> Self {
        let reads = CheckedOperations::Store(view, |call| call.read_revision().is_some());
        Self::new(reads, properties)
    }

    /// Profile of a checker with a view of its own, which judges the answered calls that a function selects.
    pub fn of_answers<T: 'static>(
        view: ViewOf<P, T>,
        is_judged: fn(T) -> bool,
        properties: &'static [Property],
    ) -> Self {
        let selects = move |it: &_, response: &_| view(it, Some(response)).is_some_and(is_judged);
        Self::new(CheckedOperations::Answers(Box::new(selects)), properties)
    }
}

/// View of the first of these guarantees that is linearizability of registers.
pub fn linearizable_view<P: Protocol>(guarantees: &[Guarantee<P>]) -> Option<View<P>> {
    let mut profiles = guarantees.iter().map(CheckerProfile::of);
    profiles.find_map(|it| match it.operations {
        CheckedOperations::Store(view, _) if it.has(Property::IsLinearizability) => Some(view),
        _ => None,
    })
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
    pub fn lengthen<const N: usize>(&self, bounds: [&mut Span; N]) {
        for bound in bounds {
            *bound = self.on_slowest(*bound);
        }
    }
}
