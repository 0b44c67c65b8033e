//! Outages: times in which clients asked for operations, and none succeeded.
//!
//! The start of a system is no outage, but for the part of it in which a fault is active. Nor is the wait of some clients while the
//! others are served.

mod scope;
mod waiting_clients;

use std::fmt;
use std::ops::Range;

use netsplit::{Outcome, Span, Time};

use self::scope::{Waits, under_faults};
use self::waiting_clients::WaitingClients;
use crate::fault_log::FaultLog;
use crate::history::Header;

/// Shortest time without a success that counts as an outage, however fast operations are.
const SHORTEST: Span = Span::millis(100);
/// Number of median latencies that an outage lasts at least: a slow network is no outage.
const LATENCIES: u64 = 10;
/// Time without a success that counts whatever the median is, since outages raise the median.
const LONG: Span = Span::secs(1);
/// Number of latencies of the fastest operation that replace [`LONG`] on a very slow network.
const FASTEST_LATENCIES: u64 = 3;

/// A time without service.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Outage {
    /// Duration, without the time in which all waiting clients were paused, down, or idle since their restart.
    pub lasted: Span,
    /// Beginning: the last success, or the first request after it.
    pub from: Time,
    /// End.
    pub until: Time,
}

/// Outages of a run, without those that began in the recovery phase.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Outages {
    /// The longest one.
    pub longest: Option<Outage>,
    /// Part of the fault phase that belongs to one, in thousandths.
    pub share: u64,
    /// Whether an operation had succeeded before the longest one began.
    pub interrupts_service: bool,
}

/// Circumstances of a run that decide whether a time without a success is an outage.
#[derive(Clone, Copy)]
pub struct Conditions<'a> {
    /// Fault log of the run.
    pub faults: &'a FaultLog,
    /// Times in which a `[[fault]]` was active.
    pub fault_times: &'a [Range<Time>],
    /// Times in which the workload asks for nothing.
    pub silences: &'a [Range<Time>],
    /// Length of the fault phase.
    pub phase: Span,
    /// Limit of the scenario. An outage beyond it counts, however short it is.
    pub limit: Option<Span>,
    /// Whether the operations are those of one kind. A client that was refused goes on with any kind, so the service may have been
    /// back long before the next request of this one.
    pub is_one_kind: bool,
}

impl Outages {
    /// Outages among these operations, and the end of the start. `latencies` are those of successful operations.
    pub fn among(
        operations: &mut dyn Iterator<Item = Header>,
        conditions: &Conditions<'_>,
        latencies: &[Span],
    ) -> (Outages, Option<Time>) {
        let Conditions {
            faults,
            fault_times,
            phase,
            limit,
            ..
        } = *conditions;
        let mut latencies = latencies.to_vec();
        let middle = latencies.len() / 2;
        let median = match latencies[..] {
            [] => Span::ZERO,
            _ => *latencies.select_nth_unstable(middle).1,
        };
        let fastest = latencies.iter().copied().min().unwrap_or_default();
        let shortest = (median * LATENCIES).clamp(SHORTEST, LONG.max(fastest * FASTEST_LATENCIES));
        let shortest = limit.map_or(shortest, |limit| limit.min(shortest));
        let end = Time::ZERO + phase;
        let mut found = Outages::default();
        let mut total = 0;
        let mut clients = faults.has_absent_clients().then(WaitingClients::default);
        let mut waits = Waits::new(shortest);
        let mut operations = operations.inspect(|operation| {
            waits.add(operation, faults);
            if let Some(clients) = &mut clients {
                clients.add(operation, faults);
            }
        });
        let intervals = intervals(&mut operations, conditions, shortest);
        waits.finish(faults.run_end());
        let first_fault = fault_times.iter().map(|it| it.start).min();
        let mut started = waits.first_success();
        for mut interval in intervals {
            if waits.is_of_some_clients(&interval) {
                continue;
            }
            if waits.is_start(&interval, first_fault.unwrap_or(Time::NEVER)) {
                started = started.max(Some(interval.end));
                let Some(faulty) = under_faults(&interval, fault_times) else {
                    continue;
                };
                interval = faulty;
            }
            let in_millis = |span: Span| Span::millis(span.as_nanos() / 1_000_000);
            let from = interval.start;
            let waited = |until: Time| match &clients {
                Some(clients) => clients.waited(from, until, faults),
                None => until.since(from),
            };
            let lasted = in_millis(waited(interval.end));
            if lasted < shortest {
                continue;
            }
            let until = from + in_millis(interval.end.since(from));
            found.longest = found.longest.max(Some(Outage {
                lasted,
                from,
                until,
            }));
            total += waited(until.min(end)).as_nanos();
        }
        // A violation can end a run before its fault phase is over.
        let elapsed = end.min(faults.run_end()).since(Time::ZERO);
        found.share = total * 1000 / elapsed.as_nanos().max(1);
        (found, started)
    }

    /// The end of an outage that was longer than a scenario allows, with the evidence. `what` names the operations.
    pub fn beyond(&self, limit: Span, what: &str) -> Option<(Time, String)> {
        let outage = self.longest.filter(|outage| outage.lasted > limit)?;
        let evidence = format!(
            "no {what} succeeded for {} from {} on, though clients asked (expected: at most {limit})",
            outage.lasted, outage.from
        );
        Some((outage.until, evidence))
    }
}

/// Effect of a moment on the operations that clients wait for.
#[derive(Clone, Copy)]
enum Change {
    Asked,
    Succeeded,
    Failed,
    /// The client has crashed, or the run has ended.
    Abandoned,
}

/// Beginnings and ends of operations, in order.
fn changes(
    operations: &mut dyn Iterator<Item = Header>,
    faults: &FaultLog,
) -> impl Iterator<Item = (Time, Change)> {
    // By their order in the history.
    let mut moments: Vec<Option<(Time, Change)>> = Vec::new();
    let mut abandoned = Vec::new();
    for Header {
        client,
        invoked,
        ended,
        ..
    } in operations
    {
        let last = ended.as_ref().map_or(invoked, |(ended, _)| *ended);
        moments.resize(moments.len().max(last.order as usize + 1), None);
        moments[invoked.order as usize] = Some((invoked.at, Change::Asked));
        let change = match ended {
            Some((_, Outcome::Ok(()))) => Change::Succeeded,
            Some(_) => Change::Failed,
            None => {
                let crash = faults.crashes_in(client, invoked.at, Time::NEVER).first();
                abandoned.push(crash.copied().unwrap_or(faults.run_end()).max(invoked.at));
                continue;
            }
        };
        moments[last.order as usize] = Some((last.at, change));
    }
    abandoned.sort_unstable();
    let mut abandoned = abandoned.into_iter().peekable();
    let mut moments = moments.into_iter().flatten().peekable();
    std::iter::from_fn(move || {
        let earlier = abandoned.next_if(|at| moments.peek().is_none_or(|(next, _)| at < next));
        earlier
            .map(|at| (at, Change::Abandoned))
            .or_else(|| moments.next())
    })
}

/// Times from a request that finds no service, or from the last success while others wait, to the next success, or to a phase of
/// silence in which none waits.
///
/// The crash of the last waiting client ends such a time only if no client asks again in the fault phase, or if the wait was too short
/// for an outage and no request follows soon.
fn intervals(
    operations: &mut dyn Iterator<Item = Header>,
    conditions: &Conditions<'_>,
    shortest: Span,
) -> Vec<Range<Time>> {
    let (faults, silences) = (conditions.faults, conditions.silences);
    let end = Time::ZERO + conditions.phase;
    // The last time without an open operation, if none has failed since.
    let mut idle: Option<Range<Time>> = None;
    let (mut open, mut since, mut last, mut found) = (0_u64, None, end, Vec::new());
    // A refused client asks again, so an outage goes on although no operation is open.
    let mut is_refused = false;
    let (mut previous, mut asked) = (Time::ZERO, Time::ZERO);
    let mut last_crash: Option<Time> = None;
    for (at, change) in changes(operations, faults) {
        if let (Some(from), Some(crash)) = (since, last_crash.take())
            && (at >= end || crash.since(from) < shortest && at.since(crash) >= shortest)
        {
            found.push(from..crash);
            since = None;
        }
        let is_between = |silence: &&Range<Time>| {
            // Steps go on asking during a silence.
            let is_unbroken = asked < silence.start && at.since(previous) >= shortest;
            silence.start < at && silence.end > previous && (silence.end <= at || is_unbroken)
        };
        if open == 0
            && let Some(from) = since
            && let Some(silence) = silences.iter().find(is_between)
        {
            found.push(from..silence.start.max(previous));
            (since, is_refused) = (None, false);
        }
        match (change, since.zip(idle.take())) {
            (Change::Asked, _) if open == 0 => {
                idle = (conditions.is_one_kind && since.is_some()).then_some(previous..at)
            }
            (Change::Asked, known) => idle = known.map(|(_, idle)| idle),
            (Change::Succeeded, Some((from, idle))) => {
                found.push(from..idle.start.max(from));
                since = Some(idle.end);
            }
            _ => {}
        }
        previous = at;
        last = last.max(at);
        match change {
            Change::Asked => {
                (open, asked) = (open + 1, at);
                since.get_or_insert(at);
            }
            Change::Failed => (open, is_refused) = (open - 1, true),
            Change::Abandoned if open > 1 || is_refused => open -= 1,
            Change::Abandoned => (open, last_crash) = (0, Some(at)),
            Change::Succeeded => {
                (open, is_refused) = (open - 1, false);
                let from = since.unwrap_or(at);
                since = (open > 0).then_some(at);
                if at.since(from) >= shortest {
                    found.push(from..at);
                }
            }
        }
    }
    found.extend(since.map(|from| from..last_crash.unwrap_or(last.min(faults.run_end()))));
    found.retain(|outage| outage.start < end);
    found
}

impl fmt::Display for Outages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(outage) = self.longest else {
            return f.write_str("-");
        };
        let millis = outage.lasted.as_millis_f64();
        let share = self.share.div_ceil(10);
        if millis < 1000.0 {
            write!(f, "{millis:.0}ms {share}%")
        } else {
            write!(f, "{:.1}s {share}%", millis / 1000.0)
        }
    }
}

#[cfg(test)]
mod tests {
    use netsplit::kv::{Key, Request, Response, Revision};

    use super::*;
    use crate::history::History;
    use crate::kv_mode::KvMode;
    use crate::test_util::{c, ms};

    /// Operations by invocation, end, and whether they succeeded.
    fn outages(operations: &[(u64, u64, bool)]) -> Outages {
        with_silences(operations, &[])
    }

    fn with_silences(operations: &[(u64, u64, bool)], silences: &[Range<Time>]) -> Outages {
        among(operations, silences, false)
    }

    fn among(
        operations: &[(u64, u64, bool)],
        silences: &[Range<Time>],
        is_one_kind: bool,
    ) -> Outages {
        let mut moments: Vec<(u64, usize, bool)> = Vec::new();
        for (number, (invoked, ended, _)) in operations.iter().enumerate() {
            moments.extend([(*invoked, number, true), (*ended, number, false)]);
        }
        moments.sort_unstable();
        let mut history = History::<KvMode>::default();
        let mut ops = vec![None; operations.len()];
        for (at, number, begins) in moments {
            if begins {
                ops[number] = Some(history.invoke(ms(at), c(1), Request::Get(Key(0))));
                continue;
            }
            let outcome = match operations[number].2 {
                true => Outcome::Ok(Response::Found(None, Revision(0))),
                false => Outcome::Failed,
            };
            history.end(ms(at), ops[number].expect("it has begun"), outcome);
        }
        let latencies = operations.iter().filter(|(.., ok)| *ok);
        let latencies = latencies.map(|(from, to, _)| Span::millis(to - from));
        let (latencies, mut faults) = (latencies.collect::<Vec<_>>(), FaultLog::default());
        faults.run_ended(ms(1000));
        let conditions = Conditions {
            silences,
            is_one_kind,
            ..always_faulty(&faults)
        };
        Outages::among(&mut history.headers(), &conditions, &latencies).0
    }

    /// A fault phase of a second, all of it under a fault.
    fn always_faulty(faults: &FaultLog) -> Conditions<'_> {
        const ALWAYS: Range<Time> = Time::ZERO..Time::NEVER;
        Conditions {
            faults,
            fault_times: std::slice::from_ref(&ALWAYS),
            silences: &[],
            phase: Span::secs(1),
            limit: None,
            is_one_kind: false,
        }
    }

    #[test]
    fn an_outage_lasts_from_the_last_success_to_the_next_while_clients_ask() {
        let found = outages(&[
            (0, 5, true),
            (4, 300, false),
            (310, 505, true),
            (505, 510, true),
        ]);
        let longest = found.longest.expect("there is one");
        assert_eq!((longest.from, longest.lasted), (ms(5), Span::millis(500)));
        assert_eq!(found.share, 500);
        assert_eq!(found.to_string(), "500ms 50%");
        assert!(
            found.beyond(Span::millis(499), "get").is_some()
                && found.beyond(Span::millis(500), "get").is_none()
        );
    }

    #[test]
    fn outage_of_one_kind_ends_with_its_last_failure() {
        let lasted = |operations| among(operations, &[], true).longest.map(|it| it.lasted);
        assert_eq!(
            lasted(&[(0, 5, true), (10, 15, false), (900, 905, true)]),
            None
        );
        let refused_twice = [
            (0, 5, true),
            (10, 15, false),
            (400, 410, false),
            (900, 905, true),
        ];
        assert_eq!(lasted(&refused_twice), Some(Span::millis(400)));
        let slow = [
            (0, 5, true),
            (5, 10, true),
            (10, 15, false),
            (600, 900, true),
        ];
        assert_eq!(lasted(&slow), Some(Span::millis(300)));
    }

    #[test]
    fn share_counts_only_the_part_of_the_fault_phase_that_ran() {
        let mut history = History::<KvMode>::default();
        history.invoke(ms(250), c(1), Request::Get(Key(0)));
        for (ended, share) in [(500, 500), (1000, 750), (2000, 750)] {
            let mut faults = FaultLog::default();
            faults.run_ended(ms(ended));
            let (found, _) = Outages::among(&mut history.headers(), &always_faulty(&faults), &[]);
            assert_eq!(found.share, share, "{ended}");
        }
    }

    #[test]
    fn silence_ends_an_outage_unless_steps_go_on_asking() {
        let silence = ms(150)..ms(900);
        for (operations, lasted) in [
            (&[(0, 200, false), (950, 955, true)][..], 200),
            (&[(0, 200, false), (800, 805, true)], 200),
            (&[(0, 200, false), (210, 400, false), (800, 805, true)], 805),
            (
                &[(200, 300, false), (500, 600, false), (950, 955, true)],
                400,
            ),
        ] {
            let found = with_silences(operations, std::slice::from_ref(&silence));
            let longest = found.longest.map(|outage| outage.lasted);
            assert_eq!(longest, Some(Span::millis(lasted)), "{operations:?}");
        }
    }

    #[test]
    fn outage_counts_although_it_raises_the_median_latency() {
        for (fastest, shortest) in [(5, 1000), (500, 1500)] {
            for slow in [shortest - 1, shortest] {
                let late = (fastest, fastest + slow, true);
                let found = outages(&[(0, fastest, true), late, late]);
                assert_eq!(found.longest.is_some(), slow == shortest, "{slow}");
            }
        }
    }

    #[test]
    fn idle_clients_and_a_slow_network_are_no_outage() {
        assert_eq!(
            outages(&[(0, 5, true), (800, 805, true)]),
            Outages::default()
        );
        assert_eq!(
            outages(&[(0, 300, true), (300, 600, true)]),
            Outages::default()
        );
    }
}
