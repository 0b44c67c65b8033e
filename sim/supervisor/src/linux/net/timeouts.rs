//! TCP's own timeouts, as in tcp(7): of a connect, of bytes that do not arrive, and of keepalives.

use nix::errno::Errno;
use nix::libc;

use super::{Peer, Socket, SocketId, Sockets, State};
use crate::linux::clocks::{MILLISECOND, NEVER, SECOND};
use crate::{ConnectionId, Segment, WINDOW_BYTES};

/// Linux sends a SYN seven times, and gives up after this time.
const CONNECT_TIMEOUT: u64 = 127 * SECOND;

/// The same for other segments, with the default of `tcp_retries2`.
const DELIVERY_TIMEOUT: u64 = 924_600 * MILLISECOND;

impl Socket {
    fn user_timeout(&self) -> Option<u64> {
        let milliseconds = self.number(libc::IPPROTO_TCP, libc::TCP_USER_TIMEOUT);
        (milliseconds > 0).then(|| milliseconds as u64 * MILLISECOND)
    }

    fn seconds(&self, option: i32) -> u64 {
        self.number(libc::IPPROTO_TCP, option).max(1) as u64 * SECOND
    }

    /// The bytes that it has sent and that have not arrived. Half of the window counts as its peer's buffer.
    pub(crate) fn send_queue(&self) -> usize {
        match self.is_unix() {
            true => self.outstanding,
            false => self
                .outstanding
                .saturating_sub(WINDOW_BYTES as usize / 2)
                .max(self.in_flight.iter().map(|it| it.1).sum()),
        }
    }

    /// When it gives up connecting or sending, if it does either. Without `TCP_USER_TIMEOUT` it waits for a reader for ever.
    fn sending_deadline(&self) -> Option<u64> {
        let timeout = self.user_timeout();
        match (&self.state, self.in_flight.front()) {
            (State::Connecting, _) => Some(
                self.quiet_since + timeout.map_or(CONNECT_TIMEOUT, |it| it.min(CONNECT_TIMEOUT)),
            ),
            (State::Open, Some((sent, _))) => Some(sent + timeout.unwrap_or(DELIVERY_TIMEOUT)),
            (State::Open, None) if self.room() == 0 => timeout.map(|it| self.full_since + it),
            _ => None,
        }
    }

    /// That, or else the time of its next keepalive.
    pub(super) fn deadline(&self) -> u64 {
        let probes = self.state == State::Open
            && self.peer == Peer::Remote
            && self.is_set(libc::SOL_SOCKET, libc::SO_KEEPALIVE);
        let interval = || {
            self.seconds(if self.probes == 0 {
                libc::TCP_KEEPIDLE
            } else {
                libc::TCP_KEEPINTVL
            })
        };
        self.sending_deadline()
            .or_else(|| probes.then(|| self.quiet_since + interval()))
            .unwrap_or(NEVER)
    }

    /// Whether it gives up at its deadline, and sends no further keepalive.
    fn gives_up(&self) -> bool {
        let silence =
            self.seconds(libc::TCP_KEEPIDLE) + self.probes * self.seconds(libc::TCP_KEEPINTVL);
        self.sending_deadline().is_some()
            || match self.user_timeout() {
                Some(timeout) => self.probes > 0 && silence >= timeout,
                None => {
                    self.probes >= self.number(libc::IPPROTO_TCP, libc::TCP_KEEPCNT).max(1) as u64
                }
            }
    }
}

impl Sockets {
    /// Learns how many of the last bytes of each connection have not arrived.
    pub(crate) fn acknowledge(&mut self, undelivered: &dyn Fn(ConnectionId) -> usize) {
        for id in std::mem::take(&mut self.sending) {
            let Some(socket) = self.all.get_mut(&id) else {
                continue;
            };
            let mut arrived = socket
                .in_flight
                .iter()
                .map(|it| it.1)
                .sum::<usize>()
                .saturating_sub(undelivered(id));
            while arrived > 0
                && let Some((sent, bytes)) = socket.in_flight.front_mut()
            {
                let part = arrived.min(*bytes);
                (arrived, *bytes, socket.quiet_since) =
                    (arrived - part, *bytes - part, socket.quiet_since.max(*sent));
                socket.in_flight.pop_front_if(|it| it.1 == 0);
            }
            self.sending
                .extend((!socket.in_flight.is_empty()).then_some(id));
            self.watch(id);
        }
    }

    /// Sends the keepalives that are due, and ends the connections whose time is up.
    pub(crate) fn expire(&mut self, now: u64) {
        if self.next_deadline > now {
            return;
        }
        let mut segments = Vec::new();
        for (id, socket) in self.all.iter_mut().filter(|it| it.1.deadline() <= now) {
            if socket.gives_up() {
                segments.push((*id, socket.peer, Segment::Reset));
                socket.break_with(Errno::ETIMEDOUT);
            } else {
                segments.push((*id, socket.peer, Segment::Probe));
                (socket.quiet_since, socket.probes) = (now, socket.probes + 1);
            }
        }
        segments
            .into_iter()
            .for_each(|(id, peer, segment)| self.tell(id, peer, segment));
        self.next_deadline = self
            .all
            .values()
            .map(Socket::deadline)
            .min()
            .unwrap_or(NEVER);
    }

    /// Notes that the deadline of a socket may have come closer.
    pub(crate) fn watch(&mut self, id: SocketId) {
        let deadline = self.all.get(&id).map_or(NEVER, Socket::deadline);
        self.next_deadline = self.next_deadline.min(deadline);
    }
}
