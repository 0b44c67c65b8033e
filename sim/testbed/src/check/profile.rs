//! Properties of each checker that the rest of the testbed must know: the operations that it judges, and its requirements.

use netsplit::{
    Guarantee, IdView, LimitView, LogView, PresenceView, Protocol, ReadFrom, RegistryView,
    SequentialChecker, Span, View,
};

use super::Call;

/// Operations that a checker judges, with the view that translates them.
pub(crate) enum CheckedOperations<P: Protocol> {
    /// Calls on a key-value store. A history without a call that the function selects checks nothing.
    Store(View<P>, fn(&Call) -> bool),
    /// Appends to logs, and reads of the copies that the function selects.
    Log(LogView<P>, fn(ReadFrom) -> bool),
    /// Decisions of a rate limiter.
    Limiter(LimitView<P>),
    /// Registrations and lookups.
    Registry(RegistryView<P>),
    /// Lists of connected clients.
    Presence(PresenceView<P>),
    /// Issued ids.
    Ids(IdView<P>),
    /// Operations on the objects of a sequential model.
    Objects(SequentialChecker<P>),
    /// Response times of the requests that the view translates without a response.
    ResponseTimes(View<P>),
}

/// Property that only some checkers have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Property {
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
}

/// Description of the checker of a guarantee.
pub(crate) struct CheckerProfile<P: Protocol> {
    pub(crate) operations: CheckedOperations<P>,
    properties: &'static [Property],
    /// Time without a fault of any server after which all rules are checked; zero if they hold under faults.
    pub(crate) fault_free_time: Span,
}

impl<P: Protocol> CheckerProfile<P> {
    pub(crate) fn has(&self, property: Property) -> bool {
        self.properties.contains(&property)
    }

    fn new(operations: CheckedOperations<P>, properties: &'static [Property]) -> CheckerProfile<P> {
        CheckerProfile {
            operations,
            properties,
            fault_free_time: Span::ZERO,
        }
    }

    fn after(self, fault_free_time: Span) -> CheckerProfile<P> {
        CheckerProfile {
            fault_free_time,
            ..self
        }
    }

    #[expect(clippy::too_many_lines, reason = "an arm for each guarantee")]
    pub(crate) fn of(guarantee: &Guarantee<P>) -> CheckerProfile<P> {
        use Property::{
            AllowsStaleReads, ComparesValues, JudgesFinalState, NeedsDeadClient, NeedsFinalReads,
            NeedsRevisions, NeedsServers, NeedsUnansweredWrites,
        };
        let responses = |view| CheckedOperations::Store(view, |call| call.response.is_some());
        let reads = |view| CheckedOperations::Store(view, |call| call.read_revision().is_some());
        match *guarantee {
            Guarantee::Linearizable(view) => {
                CheckerProfile::new(responses(view), &[NeedsUnansweredWrites, ComparesValues])
            }
            Guarantee::Sequential(checker) => {
                CheckerProfile::new(CheckedOperations::Objects(checker), &[])
            }
            Guarantee::Durable(view) => CheckerProfile::new(
                reads(view),
                &[
                    NeedsUnansweredWrites,
                    NeedsFinalReads,
                    JudgesFinalState,
                    ComparesValues,
                ],
            ),
            Guarantee::Genuine(view) => {
                CheckerProfile::new(reads(view), &[NeedsUnansweredWrites, ComparesValues])
            }
            Guarantee::Monotonic(view) => CheckerProfile::new(
                responses(view),
                &[NeedsRevisions, NeedsServers, ComparesValues],
            ),
            Guarantee::NewestWins { view, settles } => CheckerProfile::new(
                CheckedOperations::Store(view, |call| call.observed().is_some()),
                &[
                    NeedsRevisions,
                    NeedsServers,
                    NeedsUnansweredWrites,
                    NeedsFinalReads,
                    JudgesFinalState,
                    ComparesValues,
                ],
            )
            .after(settles),
            Guarantee::ReadYourWrites {
                view,
                direct,
                recovery,
                ..
            } => CheckerProfile::new(
                responses(view),
                &[
                    NeedsRevisions,
                    NeedsServers,
                    ComparesValues,
                    AllowsStaleReads,
                ],
            )
            .after(recovery + direct),
            Guarantee::SessionOrder { view, .. } => CheckerProfile::new(
                responses(view),
                &[
                    NeedsRevisions,
                    NeedsUnansweredWrites,
                    ComparesValues,
                    AllowsStaleReads,
                ],
            ),
            Guarantee::Expires(view) => {
                let expires =
                    |call: &Call| call.life.is_some() && call.written_revision().is_some();
                CheckerProfile::new(CheckedOperations::Store(view, expires), &[ComparesValues])
            }
            Guarantee::Limited {
                view,
                lag,
                recovery,
                ..
            } => CheckerProfile::new(CheckedOperations::Limiter(view), &[]).after(recovery + lag),
            Guarantee::NoNeedlessRefusals {
                view,
                lag,
                startup,
                recovery,
                ..
            } => CheckerProfile::new(CheckedOperations::Limiter(view), &[])
                .after(startup.max(recovery) + lag),
            Guarantee::SessionAffinity {
                view,
                lag,
                startup,
                recovery,
            } => CheckerProfile::new(responses(view), &[NeedsServers])
                .after(startup.max(recovery) + lag),
            Guarantee::Registry {
                view,
                lag,
                gone,
                recovery,
            } => CheckerProfile::new(
                CheckedOperations::Registry(view),
                &[
                    NeedsUnansweredWrites,
                    NeedsDeadClient,
                    ComparesValues,
                    AllowsStaleReads,
                ],
            )
            .after(recovery + lag.max(gone)),
            Guarantee::ExactlyOnce(view) => CheckerProfile::new(
                CheckedOperations::Log(view, |_| true),
                &[NeedsUnansweredWrites, ComparesValues],
            ),
            Guarantee::BoundedLoss {
                view,
                window,
                recovery,
            } => {
                let source = CheckedOperations::Log(view, |from| from == ReadFrom::Source);
                CheckerProfile::new(source, &[NeedsFinalReads]).after(recovery + window)
            }
            Guarantee::Fresh {
                view,
                cached,
                told,
                recovery,
            } => {
                let copies = CheckedOperations::Log(view, |from| from != ReadFrom::Source);
                CheckerProfile::new(copies, &[AllowsStaleReads]).after(recovery + cached + told)
            }
            Guarantee::Presence {
                view,
                lag,
                gone,
                recovery,
            } => CheckerProfile::new(CheckedOperations::Presence(view), &[NeedsDeadClient])
                .after(recovery + lag.max(gone)),
            Guarantee::UniqueIds(view) => CheckerProfile::new(CheckedOperations::Ids(view), &[]),
            Guarantee::Available {
                view,
                within,
                recovery,
                ..
            } => CheckerProfile::new(CheckedOperations::ResponseTimes(view), &[])
                .after(recovery + within),
            Guarantee::Prompt { view, recovery, .. } => {
                CheckerProfile::new(CheckedOperations::ResponseTimes(view), &[]).after(recovery)
            }
        }
    }
}
