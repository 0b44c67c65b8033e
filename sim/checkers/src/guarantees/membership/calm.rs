//! Calm periods of a run: no fault is active but that servers are down or paused, and these stay the same.

use netsplit::sorted::SharedSort;
use netsplit::{NodeId, SortedSet, Span, Time};

use super::Terms;
use crate::fault_log::{Cause, FaultLog, Scope};

type Period = (Time, Time);

/// A calm period. What happens at its two ends belongs to the faults around it.
pub(super) struct Calm {
    pub(super) from: Time,
    pub(super) until: Time,
    /// Whether no fault came before it.
    pub(super) is_first: bool,
    /// Members that run.
    pub(super) live: Vec<NodeId>,
    /// Members that are down or paused, each with the instant since which.
    pub(super) dead: Vec<(NodeId, Time)>,
}

impl Calm {
    /// The instant at which a bound is due, if the period lasts so long.
    pub(super) fn after(&self, bound: Span) -> Option<Time> {
        Some(self.from + bound).filter(|due| *due < self.until)
    }
}

/// The faults of a run, as they matter to membership.
#[derive(Default)]
pub(super) struct Timeline {
    /// Periods in which nothing is judged.
    disturbances: Vec<Period>,
    /// Periods in which a server was down or paused. Those of one server do not touch.
    pub(super) deaths: Vec<(NodeId, Period)>,
    /// Periods in which a server was leaving.
    departures: Vec<(NodeId, Period)>,
}

impl Timeline {
    pub(super) fn of(terms: &Terms, log: &FaultLog) -> Timeline {
        let mut timeline = Timeline::default();
        for (scope, cause, period) in log.periods_by_cause() {
            match (scope, cause) {
                (Scope::Node(server), Cause::Down | Cause::Paused) => {
                    timeline.deaths.push((server, period));
                }
                (Scope::Node(server), Cause::Broken) if log.views.silenced.contains(&server) => {
                    timeline.deaths.push((server, period));
                }
                (_, Cause::Network) if terms.tolerates_network => {}
                _ => timeline.disturbances.push(period),
            }
        }
        timeline.deaths.shared_sort();
        timeline.deaths.dedup_by(|(server, next), (same, last)| {
            let touches = server == same && next.0 <= last.1;
            if touches {
                last.1 = last.1.max(next.1);
            }
            touches
        });
        let disturbances = &mut timeline.disturbances;
        disturbances.extend(&log.views.delays);
        disturbances.extend(log.operator_requests());
        disturbances.extend(log.stalls().iter().filter(|_| terms.needs_quorum));
        for &server in log.servers() {
            let shown = log.views.of(server);
            for (place, it) in shown.iter().enumerate().filter(|(_, it)| it.is_leaving) {
                let next = shown.get(place + 1).map_or(Time::NEVER, |next| next.at);
                let crash = log.crashes_in(server, it.at, next).first();
                let period = (it.at, crash.copied().unwrap_or(next));
                timeline.departures.push((server, period));
            }
        }
        timeline.departures.shared_sort();
        timeline
    }

    /// The calm periods up to the end of the run, in order.
    pub(super) fn calm_periods(&self, members: &[NodeId], end: Time) -> Vec<Calm> {
        let of_servers = self.deaths.iter().chain(&self.departures).map(|it| &it.1);
        let periods = of_servers.chain(&self.disturbances);
        let mut changes = SortedSet::from_iter(periods.flat_map(|it| [it.0, it.1]));
        let first_fault = changes.iter().next().copied().unwrap_or(Time::NEVER);
        changes.extend([Time::ZERO, end]);
        let changes = Vec::from_iter(changes.into_iter().filter(|at| *at <= end));
        let mut disturbances = self.disturbances.clone();
        disturbances.shared_sort();
        let mut disturbances = disturbances.into_iter().peekable();
        let (mut disturbed_until, mut all) = (Time::ZERO, Vec::new());
        for (&from, &until) in changes.iter().zip(changes.iter().skip(1)) {
            while let Some((_, ends)) = disturbances.next_if(|(begins, _)| *begins <= from) {
                disturbed_until = disturbed_until.max(ends);
            }
            if disturbed_until > from {
                continue;
            }
            let (mut live, mut dead) = (Vec::new(), Vec::new());
            for &member in members {
                match since(&self.deaths, member, from) {
                    Some(died) => dead.push((member, died)),
                    None if since(&self.departures, member, from).is_some() => {}
                    None => live.push(member),
                }
            }
            all.push(Calm {
                from,
                until,
                is_first: from < first_fault,
                live,
                dead,
            });
        }
        all
    }
}

/// Beginning of the period of a server that goes on after an instant. The periods are ordered by server, then by time.
fn since(periods: &[(NodeId, Period)], server: NodeId, at: Time) -> Option<Time> {
    let begun = periods.partition_point(|(it, (begins, _))| (*it, *begins) <= (server, at));
    let (it, (begins, ends)) = periods[..begun].last()?;
    (*it == server && *ends > at).then_some(*begins)
}
