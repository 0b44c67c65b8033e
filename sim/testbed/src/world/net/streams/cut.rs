//! What still arrives of a stream that breaks.

use super::*;

/// The bytes in a segment of TCP on Ethernet.
const PACKET_BYTES: u64 = 1448;

impl Direction {
    pub(super) fn bytes_in_flight(&self) -> u64 {
        let in_flight = self.segments.iter().take(self.in_flight);
        in_flight.map(|queued| queued.segment.bytes()).sum()
    }

    /// Loses what follows so many bytes, and returns whether it has cut a message for that.
    fn keep_bytes(&mut self, nodes: &dyn Processes, mut bytes: u64) -> bool {
        let mut whole = 0;
        while let Some(rest) = bytes.checked_sub(self.segments[whole].segment.bytes()) {
            (whole, bytes) = (whole + 1, rest);
        }
        let is_cut = match &mut self.segments[whole].segment {
            Segment::Data(message) => bytes > 0 && nodes.truncate(message, bytes as usize),
            _ => false,
        };
        self.truncate(whole + usize::from(is_cut));
        is_cut
    }
}

impl Environment<'_> {
    /// Keeps a random prefix of what is in flight, and returns whether that ends inside a message. Between sockets it ends after any
    /// byte in three of four cases, and otherwise between two segments.
    pub(super) fn lose_suffix(
        &mut self,
        nodes: &dyn Processes,
        id: StreamId,
        direction: usize,
        draw: Draw,
    ) -> bool {
        let Some(stream) = self.streams.all.get_mut(id) else {
            return false;
        };
        let this = &mut stream.directions[direction];
        let bytes = this.bytes_in_flight();
        if self.setup.contract.has_kernel && bytes > 1 && draw.also(2).below(4) > 0 {
            return this.keep_bytes(nodes, 1 + draw.also(3).below(bytes - 1));
        }
        this.truncate(draw.below(this.in_flight as u64 + 1) as usize);
        false
    }

    /// Breaks one direction of a stream that is reset, and tells its receiver.
    ///
    /// Behind half a message, a server may read an orderly end, as it does from a proxy or from a sender that is killed within a write.
    /// A connection that has carried less than a packet never ends so, since no write to it can have been interrupted. Neither does that
    /// of a client, which may take the end of the connection for the end of a response.
    pub(super) fn reset_direction(
        &mut self,
        nodes: &mut dyn Processes,
        id: StreamId,
        direction: usize,
        draw: Draw,
    ) {
        let Some(stream) = self.streams.all.get(id) else {
            return;
        };
        let this = &stream.directions[direction];
        let may_look_orderly = stream.ends.iter().all(|slot| *slot < self.servers)
            && u64::from(this.unreturned_credit) + this.bytes_in_flight() > PACKET_BYTES;
        let has_receiver = stream.open[1 - direction];
        let is_cut = self.lose_suffix(nodes, id, direction, draw);
        let why = match is_cut && may_look_orderly && draw.also(4).below(2) == 0 {
            true => CloseReason::Finished,
            false => CloseReason::Reset,
        };
        if has_receiver {
            self.enqueue(nodes, id, direction, self.now, Segment::End(why));
        }
    }
}
