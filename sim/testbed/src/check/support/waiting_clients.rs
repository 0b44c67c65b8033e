//! Part of an outage in which a client that has asked is running. A client that is paused or down waits for no server.

use netsplit::{NodeId, Outcome, SortedMap, Span, Time};

use super::fault_log::FaultLog;
use crate::history::Header;

/// Beginnings and ends of the operations of each client, in order.
#[derive(Default)]
pub(crate) struct WaitingClients(SortedMap<NodeId, Vec<(Time, Time)>>);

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
        self.0.entry(client).or_default().push((invoked, ended));
    }

    /// Time in an outage during which any client is running that has had an open operation since `from`.
    pub(crate) fn waited(&self, from: Time, until: Time, faults: &FaultLog) -> Span {
        let mut running = Vec::new();
        for (client, operations) in &self.0 {
            let first =
                operations.partition_point(|(invoked, ended)| *invoked < from && *ended <= from);
            let Some((mut since, _)) = operations.get(first).copied() else {
                continue;
            };
            for (left, returned) in faults.absences(*client) {
                running.push((since, left.min(until)));
                since = since.max(returned);
                // A restarted client waits only once it asks again.
                if !faults.crashes_in(*client, left, left).is_empty() {
                    let next = operations.partition_point(|(invoked, _)| *invoked < returned);
                    since = since.max(operations.get(next).map_or(Time::NEVER, |it| it.0));
                }
            }
            running.push((since, until));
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
