//! Simulated network of directed links between all nodes, for datagrams and segments of streams.
//!
//! A link keeps the order of its messages, as a TCP connection does. Later ones overtake only by packet faults, by a slowdown or
//! clog of one kind of message, and when a slowdown of this link or the fault phase ends. A message is lost
//! if its link is cut when it is sent or when it would arrive. Faults that affect messages are rules with a scope:
//! senders, receivers and kind of message. Cuts are counted for each link instead, because they also affect messages in
//! flight. With a limited bandwidth, a link transmits one message after another, and drops those that do not fit into its
//! queue.

mod links;
mod loopback;
mod segments;

use std::cell::Cell;

use netsplit::{Span, Time};

pub use crate::faults::link_rule::{
    LATE_FACTOR, LinkFault, LinkRule, Packet, PacketFaults, REORDER_FACTOR,
};
use crate::random::{Chance, Draw};
use crate::setup::latency::Latency;
pub use crate::setup::resources::{LinkCapacity, NetworkSetup};
use links::{Links, Placement};

pub(crate) use links::pairs;

/// Headers of each message in bytes: an Ethernet frame with its gap (38), IPv4 and TCP headers (40).
pub const HEADERS: u64 = 78;

/// Delivery of a message, or the reason why there is none.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Delivery {
    /// Time of arrival, and of a duplicate's arrival if there is one.
    Arrives(Time, Option<Time>),
    /// Time at which the message arrives corrupt.
    Corrupt(Time),
    /// Held until the link is no longer clogged.
    Clogged,
    /// Lost, because the link is cut.
    Cut,
    /// Lost by a packet fault or a `drop`.
    Lost,
    /// Dropped, because the link's queue is full.
    QueueFull,
}

/// Reason why a segment of a stream is blocked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Blocked {
    /// A fault holds the segment, and continues it when it ends.
    Held,
    /// The segment is lost, and sent again after its timeout.
    Lost,
}

/// Active link rule.
#[derive(Clone)]
struct ActiveRule {
    /// Fault part that it belongs to.
    part: (usize, usize),
    rule: LinkRule,
    /// Whether it applied to a message.
    applied: Cell<bool>,
}

/// Links of a run.
#[derive(Clone)]
pub struct Network {
    /// Whether an external network carries the messages. Then they arrive there when they are sent.
    external: bool,
    pub(crate) packet_faults: PacketFaults,
    capacity: Option<LinkCapacity>,
    /// Bytes on each link between servers, with headers; empty unless the run is measured.
    sent_bytes: Vec<u64>,
    pub(crate) messages_between_servers: u64,
    distributions: Vec<Latency>,
    /// Kind for segments of streams that contain no message.
    control: usize,
    links: Links,
    rules: Vec<ActiveRule>,
    /// Slots between which faults no longer apply; empty during the fault phase.
    healed: Vec<bool>,
    /// For each slot, the node whose interfaces it uses; empty if all have their own.
    interfaces: Vec<netsplit::NodeId>,
    servers: usize,
    /// Periods in which messages between servers are under way that a rule has delayed.
    delays: Vec<(Time, Time)>,
}

impl Network {
    /// Goes on with other draws.
    pub(crate) fn vary(&mut self, salt: u64) {
        self.links.vary(salt);
    }

    /// Creates the links between nodes with these zones; the first `servers` slots are servers.
    pub fn new(
        seed: u64,
        setup: &NetworkSetup,
        zones: &[Option<u16>],
        servers: usize,
        kinds: usize,
    ) -> Network {
        let mut distributions = vec![setup.latency, setup.client_latency];
        distributions.extend(setup.between.iter().map(|(.., distribution)| *distribution));
        let placement = Placement {
            seed,
            servers,
            zones: zones.to_vec(),
            between: setup.between.iter().map(|(a, b, _)| (*a, *b)).collect(),
        };
        Network {
            external: false,
            packet_faults: setup.packet_faults,
            capacity: setup.capacity,
            sent_bytes: Vec::new(),
            messages_between_servers: 0,
            distributions,
            control: kinds,
            links: Links::new(placement, kinds + 1),
            rules: Vec::new(),
            healed: Vec::new(),
            interfaces: Vec::new(),
            servers,
            delays: Vec::new(),
        }
    }

    /// Begins to count the bytes between so many servers. Their links come first, a row for each sender.
    pub(crate) fn count_bytes(&mut self, servers: usize) {
        self.sent_bytes = vec![0; servers * servers];
    }

    pub(crate) fn bytes_between_servers(&self) -> Vec<u64> {
        self.sent_bytes.clone()
    }

    #[inline]
    fn count(&mut self, link: usize, bytes: u64) {
        if let Some(sent) = self.sent_bytes.get_mut(link) {
            *sent += bytes;
            self.messages_between_servers += 1;
        }
    }

    /// Leaves latency and loss to an external network. Other faults are still simulated here.
    pub fn use_external(&mut self) {
        self.external = true;
        self.packet_faults.loss = Chance::default();
    }

    /// Whether an external network carries the messages.
    #[inline]
    pub fn is_external(&self) -> bool {
        self.external
    }

    /// Determines the delivery of a message that is sent now; the caller schedules the arrival.
    #[inline]
    pub fn send(
        &mut self,
        now: Time,
        from: usize,
        to: usize,
        packet: impl Into<Packet>,
        bytes: u64,
    ) -> Delivery {
        let packet = packet.into();
        if self.is_loopback(from, to) {
            return Delivery::Arrives(now + loopback::LATENCY, None);
        }
        let index = self.links.index(from, to);
        let draw = self.links.draw(index, packet.kind);
        if self.is_cut(from, to) {
            return Delivery::Cut;
        }
        let (mut packet_faults, mut slow, mut is_for_one_kind) = (self.packet_faults, 1, false);
        if !self.rules.is_empty() {
            for rule in self.rules_for(from, to, packet, |_| true) {
                match rule.effect {
                    LinkFault::Drop => return Delivery::Lost,
                    LinkFault::Clog => return Delivery::Clogged,
                    LinkFault::Slow(factor) => {
                        slow = factor.max(slow);
                        is_for_one_kind |= rule.is_narrow();
                    }
                    LinkFault::PacketFaults(other) => packet_faults = packet_faults.and(other),
                }
            }
        }
        let mut departs = now;
        if self.capacity.is_some() || index < self.sent_bytes.len() {
            let bytes = bytes + HEADERS;
            if let Some(capacity) = self.capacity {
                let Some(sent) = self.enqueue(capacity, index, now, bytes) else {
                    return Delivery::QueueFull;
                };
                departs = sent;
            }
            self.count(index, bytes);
        }
        let link = &mut self.links.all[index];
        let distribution = &self.distributions[link.distribution as usize];
        let latency = distribution.draw(draw) * (u64::from(slow) - u64::from(self.external));
        let mut last = link.last;
        let delivery = if packet_faults == PacketFaults::default() {
            last = last.max(departs + latency);
            Delivery::Arrives(last, None)
        } else {
            with_packet_faults(
                &mut last,
                distribution,
                packet_faults,
                draw,
                departs,
                latency,
            )
        };
        // A rule that slows one kind of message does not delay other kinds.
        if !is_for_one_kind {
            link.last = last;
        }
        if !self.rules.is_empty()
            && let Delivery::Arrives(first, copy) = delivery
        {
            self.note_delay((from, to), now, copy.map_or(first, |it| it.max(first)));
        }
        delivery
    }

    /// Keeps the time for which a message between servers is under way, if that is longer than any latency of its link.
    #[cold]
    fn note_delay(&mut self, (from, to): (usize, usize), sent: Time, arrives: Time) {
        if from.max(to) >= self.servers {
            return;
        }
        let index = self.links.index(from, to);
        let usual = self.distributions[self.links.all[index].distribution as usize].max();
        match self.delays.last_mut() {
            _ if arrives <= sent + usual => {}
            Some((_, until)) if *until >= sent => *until = arrives.max(*until),
            _ => self.delays.push((sent, arrives)),
        }
    }

    /// Moves the periods of delayed messages to the end of a list, and joins those that overlap.
    pub(crate) fn take_delays(&mut self, all: &mut Vec<(Time, Time)>) {
        for (sent, arrives) in self.delays.drain(..) {
            match all.last_mut() {
                Some((_, until)) if *until >= sent => *until = arrives.max(*until),
                _ => all.push((sent, arrives)),
            }
        }
    }

    /// Queues a message for transmission; returns the time when it has been sent, or none if the queue is full.
    #[inline]
    fn enqueue(
        &mut self,
        capacity: LinkCapacity,
        index: usize,
        now: Time,
        bytes: u64,
    ) -> Option<Time> {
        let idle_at = &mut self.links.all[index].idle_at;
        let waits = idle_at.since(now);
        if waits > Span::ZERO && capacity.transmitted_in(waits) + bytes > capacity.queue {
            return None;
        }
        *idle_at = now + waits + capacity.transmission_time(bytes);
        Some(*idle_at)
    }

    /// Whether faults no longer apply between two nodes, or never do.
    #[inline]
    pub fn is_healed(&self, from: usize, to: usize) -> bool {
        let healed = |slot: usize| self.healed.get(slot).copied().unwrap_or(false);
        healed(from) && healed(to) || self.is_loopback(from, to)
    }

    /// Rules for a message whose effect `matters`. They count as applied.
    #[inline]
    fn rules_for(
        &self,
        from: usize,
        to: usize,
        packet: Packet,
        matters: impl Fn(LinkFault) -> bool,
    ) -> impl Iterator<Item = &LinkRule> {
        let healed = self.is_healed(from, to);
        let applies = move |active: &&ActiveRule| {
            !healed && active.rule.is_for(from, to, packet) && matters(active.rule.effect)
        };
        self.rules.iter().filter(applies).map(|active| {
            active.applied.set(true);
            &active.rule
        })
    }

    /// Whether a rule of an active fault part has applied to a message.
    pub fn has_applied(&self, part: (usize, usize)) -> bool {
        let rules = self.rules.iter();
        rules
            .filter(|active| active.part == part)
            .any(|active| active.applied.get())
    }

    /// Whether a link holds messages of this kind back.
    #[inline]
    pub fn is_clogged(&self, from: usize, to: usize, kind: usize) -> bool {
        self.rules_for(from, to, kind.into(), |it| it == LinkFault::Clog)
            .next()
            .is_some()
    }

    /// Whether `bytes` fit into a queue that holds `waiting` bytes, headers included.
    #[inline]
    pub fn has_room(&self, waiting: u64, bytes: u64) -> bool {
        waiting == 0
            || self
                .capacity
                .is_none_or(|capacity| waiting + bytes <= capacity.queue)
    }

    /// Whether a link is cut.
    #[inline]
    pub fn is_cut(&self, from: usize, to: usize) -> bool {
        self.links.is_cut(from, to) && !self.is_healed(from, to)
    }

    /// Cuts all links from `from` to `to` in this direction. Cuts are counted.
    pub fn cut(&mut self, from: &[usize], to: &[usize]) {
        self.links.cut(from, to);
    }

    /// Undoes one such cut.
    pub fn heal(&mut self, from: &[usize], to: &[usize]) {
        self.links.heal(from, to);
    }

    /// Adds the link rule of a fault part.
    pub fn begin(&mut self, part: (usize, usize), mut rule: LinkRule) {
        let named = [&mut rule.from, &mut rule.to].into_iter().flatten();
        named.for_each(|slots| slots.sort_unstable());
        self.rules.push(ActiveRule {
            part,
            rule,
            applied: Cell::new(false),
        });
    }

    /// Removes the rules of a fault part. Messages that it delayed stay delayed, but others may overtake them.
    #[inline]
    pub fn end(&mut self, part: (usize, usize), now: Time) {
        let ending = self.rules.extract_if(.., |active| active.part == part);
        let ended: Vec<LinkRule> = ending.map(|active| active.rule).collect();
        // A slowdown of one kind of message has not held up its link.
        for rule in ended
            .iter()
            .filter(|it| it.effect.delays() && !it.is_narrow())
        {
            self.allow_overtaking(now, &|from, to| rule.covers(from, to));
        }
    }

    /// Lets new messages on some links overtake messages that are later than the link's own greatest latency.
    fn allow_overtaking(&mut self, now: Time, is_affected: &dyn Fn(usize, usize) -> bool) {
        self.links.for_each(|from, to, link| {
            let latest = now + self.distributions[link.distribution as usize].max();
            if link.last > latest && is_affected(from, to) {
                link.last = latest;
            }
        });
    }

    /// Ends all faults between the given nodes for good.
    pub fn heal_between(&mut self, healed: Vec<bool>, now: Time) {
        if healed.iter().all(|healed| *healed) {
            self.rules.clear();
            self.links.forget_cuts();
        }
        self.healed = healed;
        self.allow_overtaking(now, &|_, _| true);
    }
}

/// Additional latency of a reordered message.
fn reorder_delay(distribution: &Latency, draw: Draw) -> Span {
    let bound = REORDER_FACTOR * distribution.max().as_nanos();
    Span::nanos(draw.also(3).below(bound + 1))
}

/// Delivery of a message under random packet faults.
#[inline(always)]
fn with_packet_faults(
    last: &mut Time,
    distribution: &Latency,
    packet_faults: PacketFaults,
    draw: Draw,
    departs: Time,
    latency: Span,
) -> Delivery {
    let happens = |decision, chance| chance > Chance::default() && draw.also(decision).hits(chance);
    if happens(1, packet_faults.loss) {
        return Delivery::Lost;
    }
    let mut arrival = departs + latency;
    if happens(2, packet_faults.reorder) {
        arrival += reorder_delay(distribution, draw);
    } else {
        arrival = arrival.max(*last);
        *last = arrival;
    }
    if happens(7, packet_faults.corrupt) {
        return Delivery::Corrupt(arrival);
    }
    let is_late = happens(8, packet_faults.late_duplicate);
    let again = is_late || happens(4, packet_faults.duplicate);
    // Powers of two, so that copies of all ages arrive equally often.
    let factor = if is_late {
        1 << draw.also(9).below(u64::from(LATE_FACTOR.ilog2()) + 1)
    } else {
        1
    };
    Delivery::Arrives(
        arrival,
        again.then(|| arrival + distribution.draw(draw.also(5)) * factor),
    )
}

#[cfg(test)]
mod tests;
