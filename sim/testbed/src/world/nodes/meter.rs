//! Meter of a run: when each acknowledged write has reached its replicas, and how much work links, disks and processors have done.
//!
//! It reads the state whenever the clock is about to advance, and adds no event, so the run is the same with and without it.
//! To test every waiting write at every instant would take quadratic time. A write is therefore tested less often as it ages:
//! whenever the clock passes a multiple of the power of two that is a 64th of its age or less. A lag is too long by that much at most.
//! At the two ends of the window all writes are tested, so the number of writes within it is exact.

use std::collections::VecDeque;
use std::ops::Range;

use netsplit::replication::{Holding, Replicas, ServerStates, TrackedWrite};
use netsplit::{Cluster, FlushId, Mode, NodeId, OpId, Span, Time};

use super::Nodes;
use super::cluster_view::View;
use crate::world::environment::{Environment, Traffic};

/// Binary digits to which a lag is exact, and the same while more than [`LONG_BACKLOG`] writes wait.
const DIGITS: u32 = 6;
const DIGITS_OF_LONG_BACKLOG: u32 = 4;
const LONG_BACKLOG: usize = 4096;

/// An acknowledged write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct AckedWrite {
    /// Time of its request.
    pub invoked: Time,
    /// Time at which its client got the response.
    pub acked: Time,
    /// Time from which no replica lacked it; none if one still did at the end of the run.
    pub spread: Option<Time>,
    /// Time at which all flushes had ended that servers had begun by then; none if that is not known.
    pub durable: Option<Time>,
    /// Whether some replica had a newer write in its place at that time.
    pub is_replaced: bool,
}

/// Work since the start of a run.
#[derive(Default)]
pub(crate) struct Work {
    /// Bytes on each link between servers, with headers: a row for each sender.
    pub(crate) link_bytes: Vec<u64>,
    /// Messages between servers, and flushes.
    pub(crate) messages: u64,
    pub(crate) flushes: u64,
    /// What all nodes have sent, by kind of message.
    pub(crate) sent: Vec<Traffic>,
    /// Bytes that each server has flushed, if disks have a bandwidth.
    pub(crate) disk_bytes: Vec<u64>,
    /// Processor time of each server.
    pub(crate) cpu_time: Vec<Span>,
}

/// Everything that a meter has read.
#[derive(Default)]
pub(crate) struct Readings {
    /// Time in which figures count. Writes that are acknowledged later are not followed.
    pub(crate) window: Range<Time>,
    /// Whether it follows writes to their replicas. With a long backlog that costs several times as much as the run.
    pub(crate) follows_writes: bool,
    /// Writes in the order of their acknowledgement.
    pub(crate) writes: Vec<AckedWrite>,
    /// Work at the start and at the end of the window, or at the end of the run if that is earlier.
    pub(crate) work: [Work; 2],
}

impl Readings {
    pub(crate) fn new(window: Range<Time>, follows_writes: bool) -> Readings {
        Readings {
            window,
            follows_writes,
            writes: Vec::new(),
            work: Default::default(),
        }
    }

    /// Reads the work if the clock passes an end of the window on its way to `next`, and returns whether it does.
    fn read_work(&mut self, env: &Environment, next: Time) -> bool {
        let ends = [self.window.start, self.window.end].into_iter();
        let mut passes = false;
        for (end, work) in ends.zip(&mut self.work) {
            if env.now < end && end <= next {
                let servers = || env.machines[..env.servers].iter();
                *work = Work {
                    link_bytes: env.network.bytes_between_servers(),
                    messages: env.network.messages_between_servers,
                    flushes: servers().map(|it| it.ended_flushes).sum(),
                    sent: env.stats.messages.clone(),
                    disk_bytes: servers().map(|it| it.flushed_bytes).collect(),
                    cpu_time: servers().map(|it| it.cpu.worked).collect(),
                };
                passes = true;
            }
        }
        passes
    }
}

/// Meter of one run.
pub(crate) struct Meter<M: Mode> {
    pub(crate) readings: Readings,
    /// The backlog, oldest first: index of each write in the readings, its client, and its test.
    waiting: Vec<(usize, NodeId, TrackedWrite<M>)>,
    /// Writes that have spread together, with the last flush of each server at that time.
    unflushed: VecDeque<(Vec<usize>, Vec<FlushId>)>,
}

impl<M: Mode> Meter<M> {
    pub(crate) fn new(readings: Readings) -> Meter<M> {
        let (waiting, unflushed) = Default::default();
        Meter {
            readings,
            waiting,
            unflushed,
        }
    }
}

/// Age below which a write is tested while the clock goes from `now` to `next`.
fn tested_age(now: Time, next: Time, backlog: usize) -> Span {
    let digits = match backlog > LONG_BACKLOG {
        true => DIGITS_OF_LONG_BACKLOG,
        false => DIGITS,
    };
    let changed_bits = u64::BITS - (now.as_nanos() ^ next.as_nanos()).leading_zeros();
    Span::nanos(1u64.checked_shl(changed_bits + digits).unwrap_or(u64::MAX))
}

impl<M: Mode> ServerStates<M> for View<'_, M> {
    fn process(&self, id: NodeId) -> Option<&M::Server> {
        self.server(id)
    }

    fn must_recover(&self, id: NodeId) -> bool {
        self.is_sound(id)
    }

    fn client_process(&self, id: NodeId) -> Option<&M::Client> {
        self.client(id)
    }
}

impl<M: Mode> Nodes<'_, M> {
    /// Begins to follow an operation that has ended, if it is an acknowledged write.
    #[cold]
    pub(crate) fn meter_response(
        &mut self,
        env: &Environment,
        client: NodeId,
        op: OpId,
    ) -> Option<()> {
        let (track, operation) = (M::REPLICATION?, self.history.get(op)?);
        let meter = self.meter.as_mut();
        let meter =
            meter.filter(|it| it.readings.follows_writes && env.now < it.readings.window.end)?;
        let view = View {
            scenario: self.scenario,
            nodes: &self.all,
            events: &self.events,
            env,
        };
        let replicas = Replicas::new(&self.scenario.config, &view, client);
        let write = track(&replicas, &operation.request, operation.response()?)?;
        meter
            .waiting
            .push((meter.readings.writes.len(), client, write));
        meter.readings.writes.push(AckedWrite {
            invoked: operation.invoked.at,
            acked: env.now,
            spread: None,
            durable: None,
            is_replaced: false,
        });
        Some(())
    }

    /// Reads the meter before the clock advances to `next`, which is [`Time::NEVER`] at the end of the run.
    #[inline(never)]
    pub(crate) fn read_meter(&mut self, env: &Environment, next: Time) {
        let Some(Meter {
            readings,
            waiting,
            unflushed,
        }) = self.meter.as_deref_mut()
        else {
            return;
        };
        let tests_all = readings.read_work(env, next) || next == Time::NEVER;
        if const { M::REPLICATION.is_none() } || !readings.follows_writes {
            return;
        }
        let age = tested_age(env.now, next, waiting.len());
        // In a long backlog the young writes would be tested most often, and their first moments matter least.
        let middle = waiting
            .get(waiting.len() / 2)
            .filter(|_| waiting.len() > LONG_BACKLOG);
        let is_early =
            middle.is_some_and(|it| age < env.now.since(readings.writes[it.0].acked) / 2);
        let age = if is_early { Span::ZERO } else { age };
        let is_due = |index: usize| tests_all || env.now.since(readings.writes[index].acked) < age;
        let due = waiting.iter().rev().take_while(|it| is_due(it.0)).count();
        let view = View {
            scenario: self.scenario,
            nodes: &self.all,
            events: &self.events,
            env,
        };
        let config = &self.scenario.config;
        let has_spread = |(index, client, write): &mut (usize, NodeId, TrackedWrite<M>)| {
            let holding = write.test(&Replicas::new(config, &view, *client));
            if holding != Holding::Lacks {
                let write = &mut readings.writes[*index];
                (write.spread, write.is_replaced) = (Some(env.now), holding == Holding::Newer);
            }
            holding != Holding::Lacks
        };
        let first = waiting.len() - due;
        let spread = Vec::from_iter(waiting.extract_if(first.., has_spread).map(|it| it.0));
        let servers = || env.machines[..env.servers].iter();
        if !spread.is_empty() {
            unflushed.push_back((spread, servers().map(|it| it.last_flush).collect()));
        }
        let is_flushed = |(_, flushes): &mut (_, Vec<FlushId>)| {
            servers()
                .zip(&*flushes)
                .all(|(it, last)| !it.up || it.history.durable >= *last)
        };
        while let Some((writes, _)) = unflushed.pop_front_if(is_flushed) {
            writes
                .into_iter()
                .for_each(|it| readings.writes[it].durable = Some(env.now));
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn write_is_tested_again_within_a_64th_of_its_age(
            acked in 0u64..1 << 40,
            steps in prop::collection::vec(1u64..1 << 16, 1..2000),
        ) {
            let (mut now, mut untested_since) = (acked, None);
            for step in steps {
                let (from, next) = (Time::from_nanos(now), Time::from_nanos(now + step));
                // A change at the first instant without a test is dated to the instant of the next test.
                let changed = *untested_since.get_or_insert(now);
                prop_assert!((now - changed) * 64 <= now - acked);
                if Span::nanos(now - acked) < tested_age(from, next, 1) {
                    untested_since = None;
                }
                now += step;
            }
        }
    }
}
