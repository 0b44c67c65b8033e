//! Health checks: what load balancers conclude from them, and how servers answer.

use netsplit::{InvariantViolation, NodeId, SortedMap, Time};

use super::super::app_server::AppServer;
use super::super::balancer::{Balancer, BalancerInput};
use super::super::ids::ProcessId;
use super::{HEALTH, NO_EARLY_DETECTION, NOTHING_OVERDUE, PACKETS_FORWARDED};

/// When each load balancer has heard each server last.
#[derive(Clone, Debug, Default)]
pub(super) struct HealthChecks(SortedMap<(ProcessId, NodeId), Time>);

impl HealthChecks {
    /// Checks a load balancer after its step.
    pub(super) fn check(
        &mut self,
        me: ProcessId,
        balancer: &Balancer,
        found: &mut Vec<InvariantViolation>,
    ) {
        match balancer.last_input.0 {
            Some(BalancerInput::ProbeAck(server, at)) => {
                self.0.insert((me, server), at);
                let known = balancer.servers.get(&server);
                if let Some(known) =
                    known.filter(|known| known.last_heard != at || known.down_after.is_some())
                {
                    let evidence = format!(
                        "{me} heard {server} at {at} by its clock, but counts its silence from {}",
                        known.last_heard
                    );
                    found.push(InvariantViolation::new(NO_EARLY_DETECTION, evidence));
                }
            }
            Some(BalancerInput::ProbeTimer(now)) => self.check_timeouts(me, balancer, now, found),
            Some(BalancerInput::Packet(connection, is_first, now)) => {
                let entry = balancer.connections.get(&connection.client());
                if let Some(entry) = entry.filter(|entry| entry.connection == connection)
                    && entry.last_used != now
                    && balancer.config.options.rules.sticky
                {
                    let evidence = format!(
                        "{me} forwarded a packet of {connection} at {now} by its clock, but counts its silence from {}",
                        entry.last_used
                    );
                    found.push(InvariantViolation::new(PACKETS_FORWARDED, evidence));
                }
                // A late packet of an earlier connection leaves no trace.
                let is_forwarded = entry.is_some_and(|entry| entry.connection >= connection);
                let mut servers = balancer.servers.values();
                if !is_forwarded && (is_first || servers.all(|health| health.down_after.is_some()))
                {
                    let evidence = format!(
                        "{me} sent a packet of {connection} to no server, though none is better than another"
                    );
                    found.push(InvariantViolation::new(PACKETS_FORWARDED, evidence));
                }
            }
            None => {}
        }
    }

    /// At each health check, a load balancer marks silent servers down, and forgets connections without traffic.
    fn check_timeouts(
        &mut self,
        me: ProcessId,
        balancer: &Balancer,
        now: Time,
        found: &mut Vec<InvariantViolation>,
    ) {
        let timeout = balancer.config.options.failure_timeout();
        for (server, health) in &balancer.servers {
            let heard = *self.0.entry((me, *server)).or_insert(now);
            let silent = now.since(heard);
            if silent >= timeout && health.down_after.is_none() {
                let evidence = format!("{me} takes {server} for alive after {silent} of silence");
                found.push(InvariantViolation::new(NOTHING_OVERDUE, evidence));
            }
        }
        for entry in balancer.connections.values() {
            let silent = now.since(entry.last_used);
            if silent > timeout {
                let connection = entry.connection;
                let evidence = format!("{me} keeps {connection} after {silent} without a packet");
                return found.push(InvariantViolation::new(NOTHING_OVERDUE, evidence));
            }
        }
    }
}

/// A server passes a health check if it has heard a master lately, and only then.
pub(super) fn check_answer(me: ProcessId, server: &AppServer, found: &mut Vec<InvariantViolation>) {
    let Some((at, is_healthy)) = server.last_probe.0 else {
        return;
    };
    let announced = server.last_announced.0;
    if announced.is_some_and(|announced| announced >= at) {
        return;
    }
    let heartbeat = &server.config.options.heartbeat;
    let most = heartbeat.every + heartbeat.answer;
    let silent = announced.map(|announced| at.since(announced));
    if silent.is_some_and(|silent| silent <= most) != is_healthy {
        let result = if is_healthy { "passed" } else { "failed" };
        let heard = silent.map_or("never".into(), |silent| format!("{silent} before"));
        let evidence = format!("{me} {result} a health check, and had heard a master {heard}");
        found.push(InvariantViolation::new(HEALTH, evidence));
    }
}
