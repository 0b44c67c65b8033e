//! Failures of streams: crashes of processes and machines, resets, stalls, and the end of the fault phase.

use netsplit::sorted::SharedSort;
use netsplit::{MachineEvent, Span};

use super::*;
use crate::world::net::network::Blocked;

/// Linux gives up a connection that is not open after this time, and one whose segments do not arrive after that: see tcp(7).
const CONNECT_TIMEOUT: Span = Span::secs(127);
const DELIVERY_TIMEOUT: Span = Span::millis(924_600);

impl Environment<'_> {
    /// Ends the streams of a process that crashed. A random prefix of its segments in flight arrives. Then its system
    /// resets the stream, unless the machine is off as well. A system that is on repeats segments after random loss, and no others.
    ///
    /// Linux closes the sockets of a killed process in order, unless input is unread. So a process with a kernel resets one in
    /// four of the streams that have brought it bytes, and no others.
    pub(crate) fn end_streams(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        power_loss: bool,
        draw: Draw,
    ) {
        let has_kernel = self.setup.contract.has_kernel;
        for id in std::mem::take(&mut self.machines[slot].streams) {
            let Some((stream, end)) = self.stream_at(slot, id) else {
                continue;
            };
            stream.open[end] = false;
            if !stream.open[1 - end] {
                self.streams.all.remove(id);
                continue;
            }
            let (input, draw) = (
                &stream.directions[1 - end],
                draw.also(100 + u64::from(id.number)),
            );
            let is_unread = (input.unreturned_credit > 0 || !input.segments.is_empty())
                && draw.also(1).below(4) == 0;
            if has_kernel && !power_loss && !is_unread {
                self.enqueue(
                    nodes,
                    id,
                    end,
                    self.now,
                    Segment::End(CloseReason::Finished),
                );
                continue;
            }
            stream.directions[end].sender_dead = true;
            if power_loss {
                stream.directions[end].lose_power();
            }
            self.lose_suffix(nodes, id, end, draw);
            if !power_loss {
                self.enqueue(nodes, id, end, self.now, Segment::End(CloseReason::Reset));
            }
            self.retry_open(nodes, id);
            self.probe(nodes, id, 1 - end);
        }
    }

    /// Ends a stream for a sender whose first segment is too old to be sent again, and returns whether it has. The supervisor of a
    /// program does that itself, by the options of the socket.
    #[cold]
    pub(super) fn time_out(&mut self, nodes: &mut dyn Processes, id: StreamId, end: usize) -> bool {
        let (now, contract) = (self.now, &self.setup.contract);
        let Some(stream) = self.streams.all.get_mut(id).filter(|it| it.open[end]) else {
            return false;
        };
        let timeout = if end == 0 && !stream.accepted {
            CONNECT_TIMEOUT
        } else {
            DELIVERY_TIMEOUT
        };
        let is_due = stream.directions[end]
            .segments
            .front()
            .is_some_and(|it| it.sent_at + timeout <= now);
        if !is_due || !contract.has_kernel || contract.hosts_programs {
            return false;
        }
        let slot = stream.ends[end];
        stream.directions[end].truncate(0);
        self.debug(slot, format_args!("{id} times out"));
        self.close_end(nodes, slot, id, CloseReason::Reset);
        nodes.notify(self, slot, MachineEvent::TimedOut(id));
        self.notify_end(nodes, slot, id, EnvInput::Closed(id, CloseReason::Reset));
        true
    }

    /// Lists the streams of a process with the bytes that it has pushed and that have not arrived.
    pub(crate) fn list_undelivered(&self, slot: usize, list: &mut Vec<(StreamId, u32)>) {
        list.clear();
        for id in &self.machines[slot].streams {
            let own = self
                .streams
                .all
                .get(*id)
                .map(|it| &it.directions[usize::from(it.ends[0] != slot)]);
            let bytes: u64 = own
                .iter()
                .flat_map(|it| &it.segments)
                .map(|it| it.segment.bytes())
                .sum();
            list.extend((bytes > 0).then_some((*id, bytes as u32)));
        }
    }

    /// Loses the unsent segments of a machine that lost power, for processes that closed their streams or died before.
    pub(crate) fn lose_unsent_segments(&mut self, nodes: &mut dyn Processes, slot: usize) {
        let mut affected = Vec::new();
        for (id, stream) in self.streams.all.iter_mut() {
            for end in (0..2).filter(|end| stream.ends[*end] == slot) {
                let this = &mut stream.directions[end];
                if !stream.open[end] && !this.segments.is_empty() {
                    this.lose_power();
                    affected.push((id, end));
                }
            }
        }
        affected.shared_sort();
        for (id, end) in affected {
            self.retry_open(nodes, id);
            self.probe(nodes, id, 1 - end);
        }
    }

    /// Sends a zero window probe if at least half of the window is used, as TCP does. The credit may have been lost with
    /// the peer, and the probe detects that the peer is gone.
    fn probe(&mut self, nodes: &mut dyn Processes, id: StreamId, end: usize) {
        let half = self.streams.window / 2;
        let Some(stream) = self.streams.all.get(id) else {
            return;
        };
        let this = &stream.directions[end];
        let is_open = stream.open[end] && (end == 1 || stream.accepted);
        if is_open && this.credit <= half && this.segments.is_empty() {
            self.enqueue(nodes, id, end, self.now, Segment::Probe);
        }
    }

    /// Opens a stream again after a timeout, if the peer died before its answer to the opener was delivered.
    fn retry_open(&mut self, nodes: &mut dyn Processes, id: StreamId) {
        let (streams, mut transport) = self.transport(nodes);
        if let Some(stream) = streams.get_mut(id) {
            stream.retry_open(&mut transport, id);
        }
    }

    /// The streams that one group has opened to another, at this port if one is given.
    pub(crate) fn streams_between(
        &self,
        from: &[usize],
        to: &[usize],
        port: Option<u16>,
    ) -> Vec<StreamId> {
        let mut ids = Vec::new();
        for slot in from {
            let opened = self.streams_of(*slot).filter(|(_, it)| it.ends[0] == *slot);
            let opened = opened.filter(|(_, it)| !self.network.is_loopback(*slot, it.ends[1]));
            ids.extend(
                opened
                    .filter(|(_, it)| to.contains(&it.ends[1]))
                    .map(|(id, _)| id),
            );
        }
        ids.extend(self.closing_streams(from, to));
        ids.retain(|id| port.is_none_or(|port| port == self.streams.port(*id)));
        ids
    }

    /// Resets a stream whose push or close was lost with a failed flush, so that the peer sees no gap.
    pub(crate) fn break_stream(
        &mut self,
        nodes: &mut dyn Processes,
        slot: usize,
        id: StreamId,
        draw: Draw,
    ) {
        if self.stream_at(slot, id).is_some() {
            self.reset_stream(nodes, id, draw);
        }
        if self.machines[slot].closing.contains(&id) {
            self.close_stream(nodes, slot, id);
        }
    }

    /// Resets a stream. Both ends are told, and a random suffix of the segments in flight is lost in both directions.
    pub(crate) fn reset_stream(&mut self, nodes: &mut dyn Processes, id: StreamId, draw: Draw) {
        let opener = self.node_index.slot(id.opener);
        self.debug(opener, format_args!("{id} is reset"));
        for direction in 0..2 {
            let draw = draw.also(u64::from(id.number) << 1 | direction as u64);
            self.reset_direction(nodes, id, direction, draw);
        }
    }

    /// The streams that a process has open.
    fn streams_of(&self, slot: usize) -> impl Iterator<Item = (StreamId, &Stream)> {
        let ids = self.machines[slot].streams.iter();
        ids.filter_map(|id| Some((*id, self.streams.all.get(*id)?)))
    }

    /// The streams to a node of `to` that a node of `from` has opened and closed, and whose last bytes its kernel still sends.
    fn closing_streams(&self, from: &[usize], to: &[usize]) -> impl Iterator<Item = StreamId> {
        let receivers = to.iter().filter(|_| self.setup.contract.has_kernel);
        let streams = receivers.flat_map(|slot| self.streams_of(*slot));
        let is_closing = |stream: &Stream| {
            !stream.open[0]
                && !self.network.is_loopback(stream.ends[0], stream.ends[1])
                && from.contains(&stream.ends[0])
                && stream.directions[0].bytes_in_flight() > 0
        };
        streams.filter_map(move |(id, stream)| is_closing(stream).then_some(id))
    }

    /// Begins a stall, or ends it.
    pub(crate) fn stall_streams(
        &mut self,
        nodes: &mut dyn Processes,
        part: (usize, usize),
        stall: Option<StreamStall>,
    ) {
        match stall {
            Some(mut stall) => {
                stall.from.sort_unstable();
                stall.to.sort_unstable();
                self.streams.stalls.push((part, stall));
            }
            None => {
                self.streams.stalls.retain(|(other, _)| *other != part);
                self.continue_streams(nodes);
            }
        }
    }

    /// Resends all undelivered segments between the nodes that have to recover, without waiting for their timeouts.
    pub(crate) fn heal_streams(&mut self, nodes: &mut dyn Processes, recovering: &[bool]) {
        for (_, stream) in self.streams.all.iter_mut() {
            if stream.ends.iter().all(|slot| recovering[*slot]) {
                for this in &mut stream.directions {
                    this.in_flight = 0;
                    this.blocked = Some(Blocked::Held);
                }
            }
        }
        self.continue_streams(nodes);
    }

    /// Continues the segments that were held, because a clog or a stall has ended.
    pub(crate) fn continue_streams(&mut self, nodes: &mut dyn Processes) {
        let mut held: Vec<(StreamId, usize)> = Vec::new();
        for (id, stream) in self.streams.all.iter_mut() {
            let directions = stream.directions.iter().enumerate();
            let held_directions =
                directions.filter(|(_, this)| this.blocked == Some(Blocked::Held));
            held.extend(held_directions.map(|(direction, _)| (id, direction)));
        }
        held.shared_sort();
        for (id, direction) in held {
            self.send_waiting(nodes, id, direction);
        }
    }
}
