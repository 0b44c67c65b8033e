//! Service as clients saw it, in numbers: outages that only some requests met, lost writes, and stale answers.

pub(crate) mod staleness;

use std::fmt;
use std::ops::Range;

use netsplit::plural::counted;
use netsplit::{Span, Time};

pub use self::staleness::StaleAnswer;
use crate::scenario::Setup;
use netsplit_checkers::bounded_loss::LostAppends;
use netsplit_checkers::fault_log::FaultLog;
use netsplit_checkers::history::{AnyHistory, Header, Headers};
use netsplit_checkers::outage::{Conditions, Outage, Outages};

/// Service of one run.
#[derive(Clone, Debug, Default)]
pub struct Service {
    /// Outages of one kind of operation, or of the clients in one zone, that were longer than the outages of all.
    pub partial: Vec<(String, Outage)>,
    /// Acknowledged writes that failovers took.
    pub lost: Option<LostAppends>,
    /// The oldest stale answer, in modes that allow stale reads.
    pub stalest: Option<StaleAnswer>,
}

impl Service {
    /// Measures a run. `whole` are the outages of all requests.
    pub(crate) fn of(
        setup: &Setup,
        history: AnyHistory<'_>,
        (faults, fault_times): (&FaultLog, &[Range<Time>]),
        whole: Outages,
    ) -> Service {
        Service {
            partial: partial_outages(setup, &history.headers(), (faults, fault_times), whole),
            lost: setup.checkers.lost_appends(history, faults),
            stalest: staleness::oldest(&setup.checkers, history, faults),
        }
    }
}

/// Outages of single operations and zones that were longer than those of all requests.
fn partial_outages(
    setup: &Setup,
    operations: &Headers<'_>,
    (faults, fault_times): (&FaultLog, &[Range<Time>]),
    whole: Outages,
) -> Vec<(String, Outage)> {
    let whole = whole.longest.map_or(Span::ZERO, |outage| outage.lasted);
    let mut found = Vec::new();
    let mut measure =
        |name: String, is_one_kind, counts: &dyn Fn(u8) -> bool, group: Vec<Header>| {
            let silences = &setup.workload.silences(counts);
            let returns = group.iter().filter_map(|it| Some((it, it.returned()?)));
            let latencies = returns.map(|(it, returned)| returned.at.since(it.invoked.at));
            let (latencies, mut group) = (latencies.collect::<Vec<_>>(), group.into_iter());
            let conditions = Conditions {
                faults,
                fault_times,
                silences,
                phase: setup.length,
                limit: None,
                is_one_kind,
            };
            let longest = Outages::among(&mut group, &conditions, &latencies)
                .0
                .longest;
            // With fewer requests, the longest time without a success is somewhat longer by chance.
            let longer = longest.filter(|outage| outage.lasted > whole + whole / 4);
            found.extend(longer.map(|outage| (name, outage)));
        };
    // One pass for all kinds: a long history does not fit into the processor's cache.
    let mut kinds: Vec<Vec<Header>> = setup.operations.iter().map(|_| Vec::new()).collect();
    for header in operations.clone() {
        kinds[usize::from(header.operation)].push(header);
    }
    for (index, (operation, group)) in setup.operations.iter().zip(kinds).enumerate() {
        let name = format!("`{operation}`");
        measure(name, true, &|it| usize::from(it) == index, group);
    }
    for (zone, index) in setup.zones.names.iter().zip(0..) {
        let name = format!("operation of a client in {zone}");
        let is_inside = |it: &Header| setup.zones.of(it.client) == Some(index);
        measure(
            name,
            false,
            &|_| true,
            operations.clone().filter(is_inside).collect(),
        );
    }
    found
}

/// A span in whole milliseconds.
fn in_millis(span: Span) -> Span {
    Span::millis(span.as_nanos() / 1_000_000)
}

/// The numbers that are not zero, a line each.
impl fmt::Display for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, outage) in &self.partial {
            writeln!(
                f,
                "no {name} succeeded for {} from {} on",
                outage.lasted, outage.from
            )?;
        }
        if let Some(lost) = self.lost {
            writeln!(f, "{}", describe_loss(lost))?;
        }
        if let Some(stale) = self.stalest {
            writeln!(f, "{stale}")?;
        }
        Ok(())
    }
}

/// A sentence about the writes that failovers have lost.
pub fn describe_loss(lost: LostAppends) -> String {
    let writes = counted(lost.count, "acknowledged write");
    let window = in_millis(lost.window);
    format!("failovers lost {writes}, from up to {window} before")
}

impl fmt::Display for StaleAnswer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (at, age) = (self.at, in_millis(self.age));
        write!(
            f,
            "oldest stale answer: at {at} it lacked a write acknowledged {age} before"
        )
    }
}
