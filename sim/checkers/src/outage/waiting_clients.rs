//! Part of an outage in which a client that has asked is running. A client that is paused or down waits for no server.

use std::cell::OnceCell;

use netsplit::{NodeId, Outcome, SortedMap, Span, Time};

use crate::fault_log::FaultLog;
use crate::history::Header;

/// Operations of each client.
#[derive(Default)]
pub(crate) struct WaitingClients(SortedMap<NodeId, Client>);

#[derive(Default)]
struct Client {
    /// Beginnings and ends of its operations, in order.
    operations: Vec<(Time, Time)>,
    /// [`Client::running_periods`], from the first query on. All operations are added before that.
    running: OnceCell<Vec<(Time, Time)>>,
}

impl Client {
    /// Periods in which it is neither paused nor down, nor idle since a restart. They are in order, and do not overlap.
    fn running_periods(&self, id: NodeId, faults: &FaultLog) -> Vec<(Time, Time)> {
        let (mut periods, mut since) = (Vec::new(), Time::ZERO);
        for (left, returned) in faults.absences(id) {
            periods.push((since, left));
            since = since.max(returned);
            // A restarted client waits only once it asks again.
            if faults.has_crashed(id, left, left) {
                let next = self.operations.partition_point(|it| it.0 < returned);
                since = since.max(self.operations.get(next).map_or(Time::NEVER, |it| it.0));
            }
        }
        periods.push((since, Time::NEVER));
        periods.retain(|(begins, ends)| begins < ends);
        periods
    }
}

impl WaitingClients {
    /// Adds the next operation of its client.
    pub(crate) fn add(&mut self, operation: &Header, faults: &FaultLog) {
        let (client, invoked) = (operation.client, operation.invoked.at);
        // A client that answers from its memory waits for no server.
        if matches!(operation.ended, Some((ended, Outcome::Ok(()))) if ended.at == invoked) {
            return;
        }
        let crash = || {
            faults
                .crashes_in(client, invoked, Time::NEVER)
                .first()
                .copied()
        };
        let ended = operation.ended.as_ref().map(|(ended, _)| ended.at);
        let ended = ended.or_else(crash).unwrap_or(Time::NEVER);
        let operations = &mut self.0.entry(client).or_default().operations;
        operations.push((invoked, ended));
    }

    /// Time in an outage during which any client is running that has had an open operation since `from`.
    pub(crate) fn waited(&self, from: Time, until: Time, faults: &FaultLog) -> Span {
        let mut running = Vec::new();
        for (id, client) in &self.0 {
            let operations = &client.operations;
            let first =
                operations.partition_point(|(invoked, ended)| *invoked < from && *ended <= from);
            let Some((since, _)) = operations.get(first).copied() else {
                continue;
            };
            let periods = client
                .running
                .get_or_init(|| client.running_periods(*id, faults));
            let periods = &periods[periods.partition_point(|(_, ends)| *ends <= from)..];
            let periods = periods.iter().take_while(|(begins, _)| *begins < until);
            running.extend(periods.map(|(begins, ends)| (since.max(*begins), until.min(*ends))));
        }
        running.sort_unstable();
        let (mut counted, mut waited) = (from, Span::ZERO);
        for (begins, ends) in running {
            let begins = begins.max(counted);
            if begins < ends {
                (counted, waited) = (ends, waited + ends.since(begins));
            }
        }
        waited
    }
}

#[cfg(test)]
mod tests {
    use netsplit::OpId;
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::test_util::{c, moment, ms, seeded};

    /// Periods in order, in units of two milliseconds.
    fn periods() -> impl Strategy<Value = Vec<(u64, u64)>> {
        vec((0..8_u64, 1..6_u64), 0..5).prop_map(|steps| {
            let periods = steps.into_iter().scan(0, |now, (before, lasts)| {
                *now += before + lasts;
                Some((*now - lasts, *now))
            });
            periods.collect()
        })
    }

    proptest! {
        #![proptest_config(seeded())]

        #[test]
        fn waited_time_is_the_number_of_milliseconds_in_which_a_client_waits(
            clients in vec((periods(), periods(), periods()), 1..4),
            (from, lasts) in (0..40_u64, 0..20_u64),
        ) {
            let (mut faults, mut waiting) = (FaultLog::default(), WaitingClients::default());
            for ((operations, downtimes, pauses), client) in clients.iter().zip((1..).map(c)) {
                for (crashed, restarted) in downtimes {
                    // Only crashes are at odd instants, so that none coincides with a restart or a pause.
                    faults.client_crashed(client, ms(2 * crashed + 1));
                    faults.client_restarted(client, ms(2 * restarted));
                }
                for (paused, resumed) in pauses {
                    faults.client_paused(client, true, ms(2 * paused));
                    faults.client_paused(client, false, ms(2 * resumed));
                }
                for (invoked, ended) in operations {
                    let invoked = moment(ms(2 * invoked), false);
                    let ended = Some((moment(ms(2 * ended), true), Outcome::Failed));
                    waiting.add(&Header { op: OpId(0), client, operation: 0, invoked, ended }, &faults);
                }
            }
            let waits = |now: &u64| clients.iter().any(|(operations, downtimes, pauses)| {
                let has_asked = |since: u64| operations.iter().any(|it| (since..=*now).contains(&(2 * it.0)));
                operations.iter().any(|(invoked, ended)| 2 * invoked <= *now && *ended > from)
                    && pauses.iter().all(|(paused, resumed)| !(2 * paused..2 * resumed).contains(now))
                    && downtimes.iter().all(|(crashed, restarted)| *now <= 2 * crashed || has_asked(2 * restarted))
            });
            let expected = (2 * from..2 * (from + lasts)).filter(waits).count() as u64;
            let found = waiting.waited(ms(2 * from), ms(2 * (from + lasts)), &faults);
            prop_assert_eq!(found, Span::millis(expected));
        }
    }
}
