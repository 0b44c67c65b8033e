//! How fast a system is. Generated faults begin after its start, and their lengths are multiples of its failover.

use netsplit::Span;

use crate::name::Name;
use crate::random::rng::Rng;
use crate::setup::latency::Latency;

/// A scenario has room for so many failovers, unless that makes it [`MOST_TIMES_LONGER`] than it would be.
const FAILOVERS: u64 = 16;
const MOST_TIMES_LONGER: u64 = 4;

/// What [`measure_pace`](crate::run::measure_pace) has seen of a system.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Pace {
    /// Time until it serves; none if it never has.
    pub(crate) start: Option<Span>,
    /// Time from which the times of its file count.
    pub(crate) origin: Span,
    /// Time in which it replaces a server that matters; none if it has not done so, or needs not.
    pub(crate) failover: Option<Span>,
    /// The same until clients are served again. Those that wait for the lost server have to time out first.
    pub(crate) outage: Option<Span>,
    /// The latency between its servers, if its own settings give one.
    pub(crate) latency: Option<Latency>,
    /// The periods of its own timers in ascending order, if its replicas must converge. The last may be the time after which it reacts
    /// to the absence of a server.
    pub(crate) timers: Vec<Span>,
    /// The roles that servers have while nothing fails.
    pub(crate) roles: Vec<Name>,
    /// One that a single server has.
    pub(crate) chief: Option<Name>,
    /// Whether it works with more keys than its file has.
    pub(crate) takes_more_keys: bool,
    /// Whether its clients send values of any size. Only its mode can tell.
    pub takes_any_value: bool,
}

impl Pace {
    /// The pace of one scenario. Half of them go by the time that clients need, so that these reach a new chief while a fault lasts.
    pub(super) fn of_seed(&self, seed: u64) -> Pace {
        let of_clients = self.outage.filter(|_| Rng::of("pace", seed).often(50));
        let of_clients = of_clients.map(|it| Span::millis(it.as_nanos() / 10_000_000 * 7));
        Pace {
            failover: self.failover.max(of_clients),
            ..self.clone()
        }
    }

    /// The time before the first fault, and the duration, of a scenario that would have this length.
    pub(super) fn times(&self, length: Span) -> (Span, Span) {
        let Some(start) = self.start else {
            return (length / 4, length);
        };
        let calm = start + self.failover.unwrap_or(length / 8);
        let needed = calm + self.failover.map_or(length / 2, |it| it * FAILOVERS);
        (
            calm,
            needed.min(calm + length * MOST_TIMES_LONGER).max(length),
        )
    }

    /// For the comment at the top of a scenario.
    pub(super) fn story(&self) -> Option<String> {
        let start = self.start?;
        let story = match self.failover {
            Some(failover) => {
                format!("The system starts in {start}, and a failover counts as {failover}.")
            }
            None => format!("The system starts in {start}. No failover was seen."),
        };
        let timers = Vec::from_iter(self.timers.iter().map(Span::to_string));
        Some(match &timers[..] {
            [] => story,
            [only] => format!("{story} Its timer has a period of {only}."),
            [shorter @ .., longest] => {
                let shorter = shorter.join(", ");
                format!("{story} Its timers have periods of {shorter} and {longest}.")
            }
        })
    }
}
