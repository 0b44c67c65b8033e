//! Segments of streams on a link: their arrival, and the faults that lose or hold them.

use netsplit::Time;

use super::{Blocked, Chance, HEADERS, LinkFault, Network, Packet, PacketFaults, reorder_delay};

/// Far more often than on a real link, where the checksum misses one corrupt segment in 65,536.
const UNNOTICED_ONE_IN: u64 = 8;

/// The kind of the message in a segment, if it has one, and the port of its stream.
type SegmentKind = (Option<usize>, u16);

impl Network {
    #[inline]
    fn packet(&self, (kind, port): SegmentKind) -> Packet {
        let kind = kind.unwrap_or(self.control);
        Packet { kind, port }
    }

    /// Determines the arrival of a stream's segment that is sent now, if no random loss occurs.
    ///
    /// # Errors
    /// If the segment is blocked now.
    #[inline]
    pub fn segment(
        &mut self,
        now: Time,
        from: usize,
        to: usize,
        segment: SegmentKind,
        bytes: u64,
    ) -> Result<Time, Blocked> {
        if self.is_loopback(from, to) {
            return Ok(now + super::loopback::LATENCY);
        }
        let packet = self.packet(segment);
        let index = self.links.index(from, to);
        let draw = self.links.draw(index, packet.kind);
        if self.is_cut(from, to) {
            return Err(Blocked::Lost);
        }
        let (mut reorder, mut slow) = (self.packet_faults.reorder, 1);
        if !self.rules.is_empty() {
            for rule in self.rules_for(from, to, packet, LinkFault::affects_streams) {
                match rule.effect {
                    LinkFault::Drop => return Err(Blocked::Lost),
                    LinkFault::Clog => return Err(Blocked::Held),
                    LinkFault::Slow(factor) => slow = factor.max(slow),
                    LinkFault::PacketFaults(other) => reorder = reorder.max(other.reorder),
                }
            }
        }
        self.count(index, bytes + HEADERS);
        let mut departs = now;
        if let Some(capacity) = self.capacity {
            // The window of a stream serves as its queue.
            let idle_at = &mut self.links.all[index].idle_at;
            *idle_at = now.max(*idle_at) + capacity.transmission_time(bytes + HEADERS);
            departs = *idle_at;
        }
        let distribution = &self.distributions[self.links.all[index].distribution as usize];
        let mut arrival =
            departs + distribution.draw(draw) * (u64::from(slow) - u64::from(self.external));
        if reorder > Chance::default() && draw.also(2).hits(reorder) {
            arrival += reorder_delay(distribution, draw);
        }
        if !self.rules.is_empty() {
            self.note_delay((from, to), now, arrival);
        }
        Ok(arrival)
    }

    /// Applies the present rules to a segment that is sent again after random loss. It keeps the latency of its first transmission.
    ///
    /// # Errors
    /// If the segment is blocked now.
    #[cold]
    pub fn check_retransmission(
        &self,
        from: usize,
        to: usize,
        segment: SegmentKind,
    ) -> Result<(), Blocked> {
        let packet = self.packet(segment);
        let mut rules = self.rules_for(from, to, packet, LinkFault::affects_streams);
        rules.try_for_each(|rule| match rule.effect {
            LinkFault::Drop => Err(Blocked::Lost),
            LinkFault::Clog => Err(Blocked::Held),
            LinkFault::Slow(_) | LinkFault::PacketFaults(_) => Ok(()),
        })
    }

    /// Whether random packet faults lose or corrupt a segment that arrives now.
    #[inline]
    pub fn loses_segment(&mut self, from: usize, to: usize, segment: SegmentKind) -> bool {
        let has_faults = !self.rules.is_empty() || self.packet_faults != PacketFaults::default();
        has_faults && !self.is_loopback(from, to) && self.faults_lose_segment(from, to, segment)
    }

    /// The random bits with which a fault has damaged a segment that arrives now, unnoticed by the checksum of TCP.
    #[inline]
    pub fn damages_segment(&mut self, from: usize, to: usize, packet: Packet) -> Option<u64> {
        if self.rules.is_empty() {
            return None;
        }
        let rules = self.rules_for(from, to, packet, LinkFault::affects_streams);
        let chances = rules.filter_map(|rule| match rule.effect {
            LinkFault::PacketFaults(it) => Some(it.corrupt),
            _ => None,
        });
        let chance = chances.max().filter(|it| *it > Chance::default())?;
        let index = self.links.index(from, to);
        let draw = self.links.draw(index, packet.kind);
        (draw.also(7).hits(chance) && draw.also(8).below(UNNOTICED_ONE_IN) == 0)
            .then(|| draw.also(9).bits())
    }

    fn faults_lose_segment(&mut self, from: usize, to: usize, segment: SegmentKind) -> bool {
        let packet = self.packet(segment);
        let mut packet_faults = self.packet_faults;
        for rule in self.rules_for(from, to, packet, LinkFault::affects_streams) {
            if let LinkFault::PacketFaults(other) = rule.effect {
                packet_faults = packet_faults.and(other);
            }
        }
        if packet_faults == PacketFaults::default() {
            return false;
        }
        let index = self.links.index(from, to);
        let draw = self.links.draw(index, packet.kind);
        draw.also(1).hits(packet_faults.loss) || draw.also(7).hits(packet_faults.corrupt)
    }
}
