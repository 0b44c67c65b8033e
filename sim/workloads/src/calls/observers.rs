//! Replication, measured from outside: a further client for each replica reads a sample of the writes there until it finds them.
//!
//! The first read comes within a millisecond of the acknowledgement, and each further one when the write is a quarter older. The write
//! counts as having arrived halfway between the last miss and the hit. So a lag is exact to an eighth, plus a millisecond and half a read.

use std::collections::BTreeMap;

use netsplit::{NodeId, Span, Time};
use netsplit_histories::{Datum, Op};

use super::call::Call;
use super::choice::Choice;
use super::exchange::Response;

/// The shortest time between two reads of a write, and the longest for the oldest that a replica lacks.
const LEAST_GAP: Span = Span::millis(1);
const MOST_GAP: Span = Span::millis(100);
/// At most one write in so many is sampled, and only while no replica has had more than one read for so many writes. So the reads add
/// little load.
const WRITES_OF_A_SAMPLE: usize = 20;
const WRITES_OF_A_READ: usize = 5;
/// A write is sampled all the same if none was for so long.
const LONGEST_PAUSE: Span = Span::millis(200);

/// When a write was invoked, was acknowledged, and had reached all replicas.
type Sampled = (Time, Time, Option<Time>);

/// What is known of a sampled write at one replica.
#[derive(Clone, Copy)]
struct Sighting {
    /// When the replica last lacked it, and when it is asked next.
    missed: Option<Time>,
    due: Time,
}

struct Sample {
    call: Call,
    invoked: Time,
    acked: Time,
    /// When the last replica so far has got it.
    arrived: Time,
}

/// The observers of one run. They are its last clients, one for each server.
pub struct Observers {
    replicas: Vec<NodeId>,
    /// The number of the first one.
    first: u32,
    /// The read of the workload, if one shows single writes.
    read: Option<(&'static str, &'static str)>,
    /// For each key: its open writes, whether they have overlapped, and when the last began.
    open: BTreeMap<Option<u64>, (u32, bool, Time)>,
    acks: Vec<Time>,
    samples: Vec<Sample>,
    acks_at_last_sample: usize,
    /// For each replica: the samples that it may lack, and the number of its reads.
    lacking: Vec<(BTreeMap<usize, Sighting>, usize)>,
    /// For each server that was asked for a write, whether it has ever done one.
    takes_writes: BTreeMap<NodeId, bool>,
}

/// A read that an observer has begun.
#[derive(Clone, Copy)]
pub struct Look {
    /// The server to ask.
    pub replica: NodeId,
    place: usize,
    sample: usize,
    sent: Time,
}

impl Observers {
    /// The observers of these replicas, in a run with so many clients and servers.
    pub fn new(
        options: &impl Choice,
        replicas: Vec<NodeId>,
        (clients, servers): (u32, usize),
    ) -> Observers {
        let shows_writes = [
            "kv",
            "register",
            "cas-register",
            "set",
            "set-full",
            "g-set",
            "broadcast",
        ]
        .contains(&options.workload().name);
        let read = options
            .operations()
            .find(|it| shows_writes && ["get", "read"].contains(&it.0));
        Observers {
            lacking: vec![Default::default(); replicas.len()],
            replicas,
            first: clients.saturating_sub(servers as u32) + 1,
            read: read.map(|(name, operation)| (name, operation.name)),
            open: BTreeMap::new(),
            acks: Vec::new(),
            samples: Vec::new(),
            acks_at_last_sample: 0,
            takes_writes: BTreeMap::new(),
        }
    }

    /// Whether a client is one of them. It then never ends its first operation.
    pub fn has(&self, client: NodeId) -> bool {
        client.number() >= self.first
    }

    /// The server that another client asks. That is its own, unless that has only refused writes, as a backup does.
    pub fn server_for(&self, client: NodeId, own: NodeId) -> NodeId {
        let willing = Vec::from_iter(self.takes_writes.iter().filter(|it| *it.1).map(|it| *it.0));
        match self.takes_writes.get(&own) {
            Some(false) if !willing.is_empty() => willing[client.number() as usize % willing.len()],
            _ => own,
        }
    }

    /// Notes that another client begins an operation.
    pub fn begun(&mut self, call: &Call, now: Time) {
        if !call.is_read() {
            let (count, has_overlapped, began) = self.open.entry(call.op.key).or_default();
            (*count, *has_overlapped, *began) = (*count + 1, *count > 0, now);
        }
    }

    /// Notes how it has ended at a server.
    pub fn ended(&mut self, call: &Call, server: NodeId, response: Option<&Response>, now: Time) {
        let Some((count, has_overlapped, invoked)) =
            self.open.get_mut(&call.op.key).filter(|_| !call.is_read())
        else {
            return;
        };
        *count = count.saturating_sub(1);
        *self.takes_writes.entry(server).or_default() |= response.is_some();
        if response.is_none() {
            return;
        }
        self.acks.push(now);
        // Of two values that are written at once, either may win.
        let is_clear =
            call.op.f == "add" || !*has_overlapped && !call.op.value.is_nil() && !call.is_cas();
        let has_room = self.acks.len() >= self.acks_at_last_sample + WRITES_OF_A_SAMPLE
            && self
                .lacking
                .iter()
                .all(|it| it.1 * WRITES_OF_A_READ <= self.acks.len());
        // An observer that is behind would see a write late, and take its own delay for lag.
        let is_idle = |it: &(BTreeMap<_, Sighting>, _)| it.0.values().all(|it| it.due > now);
        let has_room = has_room && self.lacking.iter().all(is_idle);
        let is_due = self
            .samples
            .last()
            .is_none_or(|it| now.since(it.acked) >= LONGEST_PAUSE);
        if is_clear && self.read.is_some() && (has_room || is_due) {
            let sighting = Sighting {
                missed: None,
                due: now,
            };
            self.lacking
                .iter_mut()
                .for_each(|it| it.0.extend([(self.samples.len(), sighting)]));
            self.samples.push(Sample {
                call: call.clone(),
                invoked: *invoked,
                acked: now,
                arrived: now,
            });
            self.acks_at_last_sample = self.acks.len();
        }
    }

    /// The next read of an observer.
    ///
    /// # Errors
    /// The time after which it should ask again.
    pub fn next_read(&mut self, observer: NodeId, now: Time) -> Result<(Call, Look), Span> {
        let place = (observer.number() - self.first) as usize;
        let (Some((name, f)), Some((lacking, reads))) = (self.read, self.lacking.get_mut(place))
        else {
            return Err(Span::secs(3600));
        };
        let (&sample, _) = lacking
            .iter()
            .filter(|it| it.1.due <= now)
            .min_by_key(|it| it.1.due)
            .ok_or(LEAST_GAP)?;
        *reads += 1;
        let (write, replica) = (&self.samples[sample].call, self.replicas[place]);
        let op = Op {
            f,
            key: write.op.key,
            value: Datum::Nil,
        };
        Ok((
            Call::new(name, write.workload, op),
            Look {
                replica,
                place,
                sample,
                sent: now,
            },
        ))
    }

    /// Takes the response to a read, or its failure.
    pub fn answered(&mut self, look: Look, response: Option<&Response>, now: Time) {
        let (sample, lacking) = (
            &mut self.samples[look.sample],
            &mut self.lacking[look.place].0,
        );
        let (written, seen_at) = (&sample.call.op.value, look.sent + now.since(look.sent) / 2);
        let is_there = match response {
            Some(Response::Found {
                value: Datum::List(elements),
                ..
            }) => elements.contains(written),
            // Later writes have greater values.
            Some(Response::Found { value, .. }) => value.int() >= written.int(),
            _ => false,
        };
        let age = seen_at.since(sample.acked);
        if !is_there {
            let is_oldest = lacking.keys().next() == Some(&look.sample);
            let gap = if is_oldest {
                (age / 4).min(MOST_GAP)
            } else {
                age / 4
            };
            lacking.insert(
                look.sample,
                Sighting {
                    missed: Some(seen_at),
                    due: look.sent + gap.max(LEAST_GAP),
                },
            );
            return;
        }
        if let Some(missed) = lacking.remove(&look.sample).and_then(|it| it.missed) {
            sample.arrived = sample.arrived.max(missed + seen_at.since(missed) / 2);
        }
        // A replica that was behind for long may be catching up.
        if let Some(mut next) = lacking.first_entry().filter(|_| age / 4 > MOST_GAP) {
            let next = next.get_mut();
            (next.due, next.missed) = (now, next.missed.map(|_| seen_at));
        }
    }

    /// When each write was acknowledged, and the sampled ones. There are none of those if no read of the workload shows single writes.
    pub fn results(&self) -> (Vec<Time>, Vec<Sampled>) {
        let result = |(place, sample): (usize, &Sample)| {
            let has_spread = self.lacking.iter().all(|it| !it.0.contains_key(&place));
            let was_missed = self
                .lacking
                .iter()
                .any(|it| it.0.get(&place).is_some_and(|it| it.missed.is_some()));
            (has_spread || was_missed).then_some((
                sample.invoked,
                sample.acked,
                has_spread.then_some(sample.arrived),
            ))
        };
        (
            self.acks.clone(),
            self.samples.iter().enumerate().filter_map(result).collect(),
        )
    }
}
