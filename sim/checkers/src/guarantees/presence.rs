//! Presence: the list of connected clients, each with its server, is complete and current.
//!
//! Every response names the server to which its client is connected, whatever the request was. A client is connected to
//! one server at a time. Four rules follow:
//!
//! 1. *No duplicates.* A list names each client once, also if it is connected to another server.
//! 2. *The reader is listed*, at the server to which it is connected.
//! 3. *Crashed clients are removed.* A read that is invoked `gone` after a client crashed, or later, does not list it,
//!    unless it restarted before the read returned.
//! 4. *Connected clients are listed.* A read that is invoked `lag` after a client received a response, or later, lists
//!    it at the server that the response names, unless a later response names another.
//!
//! The first two rules hold under any fault. The third is checked if there was no fault for `recovery` and then for
//! `gone` before the read was invoked, and until it returned. The fourth is checked if there was no fault from
//! `recovery` before the request of the listed client until the read returned: only the client knows its connection,
//! and a fault may have moved it since.
//!
//! Faults of any server count, unless the mode [holds despite](netsplit::Mode::holds_despite) them. So do faults of the reading and
//! of the listed client, restarts of either, since their connections are new, and the start-up of the cluster. Faults of other clients
//! do not. A client has one request open at a time.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use netsplit::{NodeId, OpId, PresenceCall, SortedMap, Span, Time};

use super::prelude::*;

/// Connected clients, each with its server.
type List = [(NodeId, NodeId)];

/// Response of a server with the client's connection, and the list of all connections if the client asked for it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct PresenceResponse {
    /// The client that received it.
    pub(crate) client: NodeId,
    /// The operation of the history.
    pub(crate) op: OpId,
    /// The server to which the client is connected.
    pub(crate) server: NodeId,
    /// The connected clients, each with its server.
    pub(crate) listed: Option<Arc<[(NodeId, NodeId)]>>,
    /// Time of invocation.
    pub(crate) invoked: Moment,
    /// Time of the response.
    pub(crate) returned: Moment,
}

/// As in `the request of c2 at 3.000000s (#42)`.
impl fmt::Display for PresenceResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (client, at, op) = (self.client, self.invoked.at, self.op);
        write!(f, "the request of {client} at {at} ({op})")
    }
}

/// The time after which the list reflects a change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Bounds {
    /// The time after which a connected client is listed.
    pub(crate) lag: Span,
    /// The time after which a crashed client is removed.
    pub(crate) gone: Span,
    /// The time after a fault in which nothing is checked.
    pub(crate) recovery: Span,
}

impl Checker for Bounded<AnyView<PresenceCall>, Bounds> {
    fn profile(&self) -> CheckerProfile {
        let time = self.bounds.recovery + self.bounds.lag.max(self.bounds.gone);
        CheckerProfile::of_answers(&self.view, is_list, &[NeedsDeadClient]).after(time)
    }

    fn allow_drift(&mut self, drift: &dyn Drift) {
        let it = &mut self.bounds;
        drift.lengthen([&mut it.lag, &mut it.gone, &mut it.recovery]);
    }

    fn check(&self, histories: &mut CheckerHistories<'_>, faults: &FaultLog) -> Findings {
        let responses = presence_responses(histories.history, &self.view);
        check(&responses, faults, self.bounds)
    }

    fn judged(&self, histories: &mut CheckerHistories<'_>, run: FinishedRun<'_>) -> Judged {
        let responses = presence_responses(histories.history, &self.view);
        PresenceChecker::new(&responses, run.faults, self.bounds).judged(run)
    }

    fn controls(&self) -> &'static [NegativeControl] {
        &[]
    }
}

/// The responses that name the connection of a client.
fn presence_responses(
    history: AnyHistory<'_>,
    view: &AnyView<PresenceCall>,
) -> Vec<PresenceResponse> {
    let response = |(operation, call): (Header, PresenceCall)| {
        Some(PresenceResponse {
            client: operation.client,
            op: operation.op,
            server: call.at,
            listed: call.shown,
            invoked: operation.invoked,
            returned: operation.returned()?,
        })
    };
    history
        .viewed(view, Header::is_answered)
        .filter_map(response)
        .collect()
}

fn is_list(call: PresenceCall) -> bool {
    call.shown.is_some()
}

/// Checks a history. In O((s + l c) log n) for n responses and c clients, where s is the length of all lists, and l
/// their number.
pub(crate) fn check(responses: &[PresenceResponse], faults: &FaultLog, bounds: Bounds) -> Findings {
    Findings::from_rules(PresenceChecker::new(responses, faults, bounds).violations())
}

/// A history, indexed for the rules.
struct PresenceChecker<'a> {
    faults: &'a FaultLog,
    bounds: Bounds,
    fault_free: FaultFree<'a>,
    /// The responses with a list.
    reads: Vec<(&'a PresenceResponse, &'a List)>,
    /// The responses to each client, in order.
    responses: SortedMap<NodeId, Vec<&'a PresenceResponse>>,
}

impl<'a> PresenceChecker<'a> {
    fn new(
        responses: &'a [PresenceResponse],
        faults: &'a FaultLog,
        bounds: Bounds,
    ) -> PresenceChecker<'a> {
        let read = |response: &'a PresenceResponse| Some((response, response.listed.as_deref()?));
        let mut checker = PresenceChecker {
            faults,
            bounds,
            fault_free: FaultFree::new(faults, bounds.recovery),
            reads: responses.iter().filter_map(read).collect(),
            responses: SortedMap::new(),
        };
        for response in responses {
            let of_client = checker.responses.entry(response.client).or_default();
            of_client.push(response);
        }
        for responses in checker.responses.values_mut() {
            responses.sort_by_number(|response| response.returned.order);
        }
        checker
    }

    /// The violations of each rule.
    fn violations(&self) -> [Vec<Counterexample>; 4] {
        let of = |rule: &dyn Fn(&PresenceResponse, &List) -> Vec<Counterexample>| {
            let reads = self.reads.iter();
            reads.flat_map(|(read, list)| rule(read, list)).collect()
        };
        [
            of(&duplicate_clients),
            of(&|read, list| missing_reader(read, list).into_iter().collect()),
            of(&|read, list| self.crashed_clients(read, list)),
            of(&|read, list| self.missing_clients(read, list)),
        ]
    }

    /// Counts the reads under rule 4. If a client crashed, rule 3 must forbid some read to list one.
    fn judged(&self, run: FinishedRun<'_>) -> Judged {
        let Bounds {
            lag,
            gone,
            recovery,
        } = self.bounds;
        let reads = || self.reads.iter().map(|(read, _)| *read);
        let is_removed = |client| reads().any(|it| self.crash_to_reflect(it, client).is_some());
        let are_judged = reads().map(|read| (read.invoked.at, self.is_judged(read, lag)));
        run.count(are_judged, || run.lacks(recovery, lag))
            .or_lacks(|| {
                self.faults.crashed_clients().next()?;
                let is_checked = self.faults.crashed_clients().any(is_removed);
                (!is_checked).then_some(Requirement::DeadClient(gone))
            })
    }

    /// Rule 3: crashed clients are removed.
    fn crashed_clients(&self, read: &PresenceResponse, list: &List) -> Vec<Counterexample> {
        if !self.is_judged(read, self.bounds.gone) {
            return Vec::new();
        }
        let crashed = list.iter().filter_map(|(client, server)| {
            let crashed = self.crash_to_reflect(read, *client)?;
            let age = read.invoked.at.since(crashed);
            Some(counterexample!(
                StaleRead,
                [read.op, server],
                "{client} crashed at {crashed}, but {age} later {read} still found it at {server}"
            ))
        });
        crashed.collect()
    }

    /// Returns true if neither a server nor the reading client had a fault during a read, or for a time before it.
    fn is_judged(&self, read: &PresenceResponse, time: Span) -> bool {
        let (since, until) = (earlier(read.invoked.at, time), read.returned.at);
        self.fault_free.is_undisturbed(read.client, since, until)
    }

    /// The crash of a client after which a read must not list it.
    fn crash_to_reflect(&self, read: &PresenceResponse, client: NodeId) -> Option<Time> {
        let (invoked, until) = (read.invoked.at, read.returned.at);
        let crashes = self.faults.crashes(client);
        let before = crashes.partition_point(|at| *at <= invoked);
        let crashed = *crashes[..before].last()?;
        let is_due = crashed + self.bounds.gone <= invoked
            && !self.faults.has_restarted(client, crashed, until);
        if !is_due {
            return None;
        }
        let since = earlier(invoked, self.bounds.gone);
        let is_excused = !self.fault_free.contains(since, until)
            || self.fault_free.client_disturbed(read.client, since, until)
            || self.fault_free.client_disturbed(client, since, until);
        (!is_excused).then_some(crashed)
    }

    /// Rule 4: a client that has been connected for a while is listed, with its server.
    fn missing_clients(&self, read: &PresenceResponse, list: &List) -> Vec<Counterexample> {
        if !self.is_judged(read, self.bounds.lag) {
            return Vec::new();
        }
        let mut connections = Cow::from(list);
        if !connections.is_sorted() {
            connections.to_mut().sort_unstable();
        }
        let others = self.responses.iter().filter(|(it, _)| **it != read.client);
        let missing = others.filter_map(|(client, responses)| {
            let is_due = |response: &&PresenceResponse| {
                response.returned.order < read.invoked.order
                    && response.returned.at + self.bounds.lag <= read.invoked.at
            };
            let due = responses.partition_point(is_due);
            let (last, later) = (responses[due.checked_sub(1)?], &responses[due..]);
            let is_listed = connections.binary_search(&(*client, last.server)).is_ok();
            if is_listed || !self.stays_connected(last, later, read) {
                return None;
            }
            let age = read.invoked.at.since(last.returned.at);
            Some(counterexample!(
                StaleRead,
                [last.op, read.op, last.server],
                "{last} was answered at {}, but {age} later {read} found {client} {}",
                last.server,
                place(list, *client)
            ))
        });
        missing.collect()
    }

    /// Returns true if a client was certainly connected to the same server from the request of its `last` response
    /// until a read returned, by its `later` responses.
    fn stays_connected(
        &self,
        last: &PresenceResponse,
        later: &[&PresenceResponse],
        read: &PresenceResponse,
    ) -> bool {
        let (from, until) = (last.invoked.at, read.returned.at);
        self.fault_free.contains(from, until)
            && !self.fault_free.client_disturbed(read.client, from, until)
            && !self.fault_free.client_disturbed(last.client, from, until)
            && !self.faults.has_crashed(last.client, from, until)
            && later
                .iter()
                .take_while(|response| response.invoked.order < read.returned.order)
                .all(|response| response.server == last.server)
    }
}

/// Rule 1: no client is listed twice.
fn duplicate_clients(read: &PresenceResponse, list: &List) -> Vec<Counterexample> {
    if list.is_sorted_by(|one, next| one.0 < next.0) {
        return Vec::new();
    }
    let mut known: SortedMap<NodeId, NodeId> = SortedMap::new();
    let duplicates = list.iter().filter_map(|(client, server)| {
        let before = known.insert(*client, *server)?;
        Some(counterexample!(
            WrongAnswer,
            [read.op, before, server],
            "{read} found {client} twice: at {before}, and at {server}"
        ))
    });
    duplicates.collect()
}

/// Rule 2: the reader is listed, with its server.
fn missing_reader(read: &PresenceResponse, list: &List) -> Option<Counterexample> {
    let (client, server) = (read.client, read.server);
    if list.contains(&(client, server)) {
        return None;
    }
    Some(counterexample!(
        WrongAnswer,
        [read.op, server],
        "{read} found {client} {}, but it was connected to {server}",
        place(list, client)
    ))
}

/// As in `at n1`, or `nowhere`.
fn place(list: &List, client: NodeId) -> String {
    let found = list.iter().find(|(other, _)| *other == client);
    found.map_or("nowhere".to_owned(), |(_, server)| format!("at {server}"))
}

#[cfg(test)]
mod tests;
