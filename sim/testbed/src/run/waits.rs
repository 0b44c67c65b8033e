//! Times in which clients waited: the start of the system, its outages, and those of only some clients.

use std::fmt;
use std::ops::Range;

use netsplit::plural::counted;
use netsplit::{NodeId, OpKind, SortedMap, Span, Time, Violation, counterexample};

use crate::setup::Setup;
use crate::world::{FaultRecord, SHORT_OUTAGES};
use netsplit_checkers::fault_log::FaultLog;
use netsplit_checkers::history::{Header, Headers};
use netsplit_checkers::outage::{Conditions, Outage, Outages};

/// Largest number of clients that a sentence names.
const NAMED: usize = 4;

/// Waits of clients that are no outage of the system.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Waits {
    /// Time from the start of the run until clients were served: to the first success, or to the first one of a kind of operation that
    /// kept all of them waiting until then. Of several runs, the longest.
    pub first_success: Option<Span>,
    /// Longest outage of some clients while others were served, if the run was made to measure its service.
    pub of_some_clients: Option<PartialOutage>,
}

/// Time in which some clients had no service, and others had.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct PartialOutage {
    /// Seed of the run.
    pub seed: u64,
    /// Clients that had no service for at least half of that time.
    pub clients: Vec<NodeId>,
    /// Number of the others.
    pub others: usize,
    /// The longest outage of one of them.
    pub outage: Outage,
}

impl Waits {
    /// Adds another run.
    pub(super) fn add(&mut self, other: &Waits) {
        self.first_success = self.first_success.max(other.first_success);
        let lasted = |it: &Waits| it.of_some_clients.as_ref().map(|it| it.outage.lasted);
        if lasted(other) > lasted(self) {
            self.of_some_clients.clone_from(&other.of_some_clients);
        }
    }
}

impl fmt::Display for PartialOutage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = Vec::from_iter(self.clients.iter().take(NAMED).map(NodeId::to_string));
        write!(f, "{}", named.join(", "))?;
        if let more @ 1.. = self.clients.len().saturating_sub(NAMED) {
            write!(f, " and {more} more")?;
        }
        let Outage { lasted, from, .. } = self.outage;
        let others = counted(self.others, "other client");
        write!(
            f,
            " had no success for {lasted} from {from} on, unlike {others}"
        )
    }
}

/// Times in which faults were active. Steps are none, and neither are clients that give up.
pub(super) fn fault_times(setup: &Setup, records: &[FaultRecord]) -> Vec<Range<Time>> {
    let spec = |record: &FaultRecord| setup.faults.get(record.spec?);
    let faults = records
        .iter()
        .filter(|it| spec(it).is_none_or(|it| !it.is_step() && !it.is_abandonment()));
    let parts = faults
        .flat_map(|it| &it.parts)
        .filter(|it| it.from < Time::NEVER);
    let end = |from, until| if until < Time::NEVER { until } else { from };
    parts.map(|it| it.from..end(it.from, it.until)).collect()
}

/// The operations of a run, with what decides whether a wait for them is an outage.
pub(super) struct Requests<'a> {
    pub(super) setup: &'a Setup,
    pub(super) headers: Headers<'a>,
    pub(super) log: &'a FaultLog,
    pub(super) fault_times: &'a [Range<Time>],
    /// Latencies of all successful operations.
    pub(super) latencies: &'a [Span],
}

impl Requests<'_> {
    /// The operations but for those that clients have abandoned.
    pub(super) fn awaited(&self) -> impl Iterator<Item = Header> {
        let counts = |it: &Header| it.returned().is_some() || !self.log.abandoned.contains(&it.op);
        self.headers.clone().filter(counts)
    }

    fn is_admin(&self, operation: u8) -> bool {
        self.setup.workload.kinds[usize::from(operation)] == OpKind::Admin
    }

    fn outages_among(
        &self,
        operations: &mut dyn Iterator<Item = Header>,
        counts: &dyn Fn(u8) -> bool,
        (limit, is_one_kind): (Option<Span>, bool),
    ) -> (Outages, Option<Time>) {
        let conditions = Conditions {
            faults: self.log,
            fault_times: self.fault_times,
            silences: &self.setup.workload.silences(counts),
            phase: self.setup.length,
            limit,
            is_one_kind,
        };
        Outages::among(operations, &conditions, self.latencies)
    }

    /// Outages of all clients, and the end of the start. Requests of operators count only if there are no others: an operator may be
    /// served while no client is.
    pub(super) fn outages(&self) -> (Outages, Waits) {
        let only_admin = self.headers.clone().all(|it| self.is_admin(it.operation));
        let counts = |operation| only_admin || !self.is_admin(operation);
        let mut operations = self.awaited().filter(|it| counts(it.operation));
        let (mut outages, started) = self.outages_among(
            &mut operations,
            &counts,
            (self.setup.expect.unavailable, false),
        );
        outages.interrupts_service = outages.longest.is_some_and(|longest| {
            let mut responses = self.headers.clone().filter_map(|it| it.returned());
            responses.any(|moment| moment.at <= longest.from)
        });
        let waits = Waits {
            first_success: started.map(|at| at.since(Time::ZERO)),
            of_some_clients: None,
        };
        (outages, waits)
    }

    /// Violation by an outage that is longer than the scenario allows: of all operations, or else of one kind, since reads from a
    /// replica may go on while no write succeeds.
    pub(super) fn long_outage(&self, whole: &Outages) -> Option<Violation> {
        let limit = self.setup.expect.unavailable?;
        let of_kind = |(kind, name): (u8, &crate::name::Name)| {
            let mut operations = self.awaited().filter(|it| it.operation == kind);
            let (outages, _) =
                self.outages_among(&mut operations, &|it| it == kind, (Some(limit), true));
            outages.beyond(limit, &format!("`{name}`"))
        };
        let kinds = (0..=u8::MAX).zip(&self.setup.operations);
        let kinds = kinds.filter(|(kind, _)| !self.is_admin(*kind));
        let (at, text) =
            (whole.beyond(limit, "operation")).or_else(|| kinds.filter_map(of_kind).min())?;
        Some(Violation::new(
            SHORT_OUTAGES,
            at,
            counterexample!(Unavailable, [], "{text}"),
        ))
    }

    /// The longest outage of a single client, if it is much longer than those of all, with the clients that shared it.
    pub(super) fn of_some_clients(&self, seed: u64, whole: Outages) -> Option<PartialOutage> {
        let mut by_client: SortedMap<NodeId, Vec<Header>> = SortedMap::new();
        for header in self.awaited().filter(|it| !self.is_admin(it.operation)) {
            by_client.entry(header.client).or_default().push(header);
        }
        let all = by_client.len();
        let longest = |(client, group): (NodeId, Vec<Header>)| {
            let counts = |operation| !self.is_admin(operation);
            let returns = group
                .iter()
                .filter_map(|it| Some(it.returned()?.at.since(it.invoked.at)));
            let own = Requests {
                latencies: &Vec::from_iter(returns),
                headers: self.headers.clone(),
                ..*self
            };
            Some((
                own.outages_among(&mut group.into_iter(), &counts, (None, false))
                    .0
                    .longest?,
                client,
            ))
        };
        let each: Vec<(Outage, NodeId)> = by_client.into_iter().filter_map(longest).collect();
        // A client that backs off finds the system again somewhat later than the others.
        let least = whole
            .longest
            .map_or(Span::ZERO, |it| it.lasted * 2)
            .max(Span::secs(1));
        let (outage, _) = *each.iter().max().filter(|(it, _)| it.lasted >= least)?;
        let shares = |(it, _): &&(Outage, NodeId)| {
            let (from, until) = (it.from.max(outage.from), it.until.min(outage.until));
            from < until && until.since(from) * 2 >= outage.lasted
        };
        let clients = Vec::from_iter(each.iter().filter(shares).map(|(_, client)| *client));
        let others = all - clients.len();
        (others > 0).then_some(PartialOutage {
            seed,
            clients,
            others,
            outage,
        })
    }
}
