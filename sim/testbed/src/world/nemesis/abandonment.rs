//! Chooses the operations that clients abandon, and the moments at which they do.
//!
//! An abandoned operation is an additional one: the operation that was due follows it at once. So clients ask for the service as often as
//! they would without the fault, and outages are measured without the abandoned operations.

use netsplit::sorted::SharedSort;
use netsplit::{OpId, OpKind, SortedSet, Span, SpanRange};
use netsplit_checkers::history::AnyHistory;

use crate::faults::FaultAction;
use crate::load::GeneratedOp;
use crate::setup::Abandonment;
use crate::world::environment::{Environment, Processes};

/// The usual latency of an operation is the median of so many recent successes.
const SUCCESSES: usize = 5;
/// They are looked for among so many operations.
const RECENT: usize = 200;

/// The state of the faults that make clients give up.
#[derive(Clone, Default)]
pub(crate) struct Abandoning {
    /// The parts of faults that are on, by fault and part.
    active: SortedSet<(usize, usize)>,
    /// The clients whose last operation was to be abandoned.
    have_abandoned: SortedSet<usize>,
    /// That of the operation which is being invoked.
    pub(crate) present: Option<Abandonment>,
}

impl Abandoning {
    pub(super) fn toggle(&mut self, part: (usize, usize), is_on: bool) {
        match is_on {
            true => self.active.insert(part),
            false => self.active.remove(&part),
        };
    }
}

impl Environment<'_> {
    /// Invokes an operation of the fault phase as one that its client abandons, if a fault wants that. Returns whether it has.
    #[inline]
    pub(crate) fn invoke_abandoned(
        &mut self,
        nodes: &mut dyn Processes,
        client: usize,
        generated: GeneratedOp,
    ) -> bool {
        if self.schedule.abandoning.active.is_empty() {
            return false;
        }
        let Some(abandonment) = self.abandonment(nodes.history(), client, generated) else {
            return false;
        };
        self.schedule.abandoning.have_abandoned.insert(client);
        self.schedule.abandoning.present = Some(abandonment);
        self.clients.make_overdue(client);
        nodes.invoke(self, client, generated, &[]);
        self.schedule.abandoning.present = None;
        let open = self.clients.open[client].map(|(op, _)| op);
        self.log.abandoned.extend(open);
        true
    }

    #[cold]
    fn abandonment(
        &mut self,
        history: AnyHistory<'_>,
        client: usize,
        generated: GeneratedOp,
    ) -> Option<Abandonment> {
        let (schedule, slot) = (&mut self.schedule, self.servers + client);
        let is_of_operator = self.setup.workload.kinds[generated.operation] == OpKind::Admin;
        if schedule.abandoning.have_abandoned.remove(&client) || is_of_operator {
            return None;
        }
        let draw = schedule
            .abandoning
            .active
            .iter()
            .find_map(|(fault, part)| {
                let fault = &mut schedule.faults[*fault];
                let FaultAction::Abandon(share) = fault.action else {
                    return None;
                };
                let is_target = fault.parts[*part].groups[0].contains(&slot);
                let draw = is_target.then(|| fault.draws.next_draw());
                draw.filter(|draw| draw.hits(share))
            })?;
        let (fastest, usual) = latencies(history, generated.operation)?;
        // The close takes as long to the server as the request. So it finds the server at work if it follows by less than that work takes,
        // which is about what the fastest operation lacks of the usual latency. An operation with several round trips has work in each.
        let latest = match draw.also(1).below(4) {
            0 => Span::ZERO,
            1 => usual - fastest,
            _ => usual,
        };
        Some(Abandonment {
            after: draw.also(2).within(SpanRange::new(Span::ZERO, latest)),
            draw: draw.also(3),
        })
    }
}

/// The least recent latency of any operation, and the usual one of this operation; none if it has not succeeded lately.
fn latencies(history: AnyHistory<'_>, operation: usize) -> Option<(Span, Span)> {
    // Most operations have two moments.
    let recent = (0..history.length() / 2).rev().take(RECENT);
    let successes = recent.filter_map(|op| {
        let (header, _) = history.entry(OpId(op as u32))?;
        let latency = header.returned()?.at.since(header.invoked.at);
        Some((usize::from(header.operation), latency))
    });
    let own = successes.clone().filter(|(kind, _)| *kind == operation);
    let mut own = Vec::from_iter(own.map(|(_, latency)| latency).take(SUCCESSES));
    own.shared_sort();
    let fastest = successes.map(|(_, latency)| latency).min()?;
    Some((fastest, *own.get(own.len().checked_sub(1)? / 2)?))
}
