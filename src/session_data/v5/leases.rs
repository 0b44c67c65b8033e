//! Removal of registrations at a data server of version 5: after a closed client connection, a disconnected session server,
//! an expired lease, or in the periodic sweep.

use netsplit::{Now, Outbox, SortedSet, StreamId, Time};

use super::super::SessionData;
use super::super::events::Event;
use super::super::ids::ProcessId;
use super::super::message::{Message, Timer};
use super::data::{QueuedChange, V5Data};
use super::message::{V5Message, V5Timer};

impl V5Data {
    /// Renews the lease of a client connection and assigns it to its session process.
    pub(super) fn renew_lease(&mut self, now: Now, process: ProcessId, connection: StreamId) {
        self.leases.insert(connection, now.mono);
        self.connections_of
            .entry(process)
            .or_default()
            .insert(connection);
    }

    /// Handles a closed client connection. Its registrations are removed after a delay.
    pub(super) fn on_client_off(
        &mut self,
        connection: StreamId,
        time: u64,
        out: &mut Outbox<SessionData>,
    ) {
        self.leases.remove(&connection);
        self.connections_of.values_mut().for_each(|connections| {
            connections.remove(&connection);
        });
        let delay = self.config.options.ring.client_off_delay;
        if self.closed_connections.insert(connection, time).is_none() {
            out.arm(Timer::V5(V5Timer::ClientOff(connection)), delay);
        }
    }

    /// Handles a keep-alive of a session server.
    pub(super) fn on_keep_alive(
        &mut self,
        now: Now,
        stream: StreamId,
        message: Message,
        out: &mut Outbox<SessionData>,
    ) {
        if !self.connected.on_keep_alive(now, stream, &message, out) {
            return;
        }
        match message {
            Message::Hello(sender) if self.disconnected.contains_key(&sender) => {
                self.disconnected.remove(&sender);
                out.disarm(Timer::V5(V5Timer::Disconnect(sender)));
            }
            Message::V5(V5Message::Connections(sender, connections)) => {
                let connections_of = self.connections_of.entry(sender).or_default();
                connections_of.extend(connections.iter().copied());
            }
            _ => {}
        }
    }

    /// Handles a closed connection. If it was the last one of a session process, that process expires after a delay.
    pub(super) fn on_closed(&mut self, now: Now, stream: StreamId, out: &mut Outbox<SessionData>) {
        let Some(process) = self.connected.remove(stream) else {
            return;
        };
        if self.connected.processes().any(|other| other == process) {
            return;
        }
        self.disconnected.insert(process, now.wall.as_nanos());
        let delay = self.config.options.ring.session_disconnect;
        out.arm(Timer::V5(V5Timer::Disconnect(process)), delay);
    }

    /// Removes the registrations of a session process that did not reconnect, as of the time when it disconnected.
    pub(super) fn on_disconnect(&mut self, process: ProcessId, out: &mut Outbox<SessionData>) {
        let Some(time) = self.disconnected.remove(&process) else {
            return;
        };
        out.note(Event::SessionDisconnected(process));
        for connection in self.connections_of.remove(&process).unwrap_or_default() {
            self.enqueue(QueuedChange::ConnectionClosed(connection, time), out);
        }
    }

    /// Closes silent connections, and evicts client connections that were not renewed.
    pub(super) fn on_lease_check(&mut self, now: Now, out: &mut Outbox<SessionData>) {
        let options = &self.config.options;
        out.arm(Timer::LeaseCheck, options.data.lease_check);
        let ttl = options.ring.ttl;
        let expires = options.ring.expires && self.accepts_renewals;
        for stream in self.connected.silent(now, options) {
            out.close(stream);
            self.on_closed(now, stream, out);
        }
        if !expires {
            return;
        }
        let old = |(_, last): &(&StreamId, &Time)| now.mono.since(**last) > ttl;
        let old = self.leases.iter().filter(old);
        let old: Vec<StreamId> = old.map(|(connection, _)| *connection).collect();
        for connection in old {
            self.leases.remove(&connection);
            self.evict(now, connection, out);
        }
    }

    fn evict(&mut self, now: Now, connection: StreamId, out: &mut Outbox<SessionData>) {
        if self.owned(connection).next().is_some() {
            out.note(Event::EvictsConnection(connection));
            self.enqueue(
                QueuedChange::ConnectionClosed(connection, now.wall.as_nanos()),
                out,
            );
        }
    }

    /// Evicts client connections without a lease. They remain if a notice of their end was ignored, or if a copy became the
    /// owner.
    pub(super) fn sweep(&mut self, now: Now, out: &mut Outbox<SessionData>) {
        let ring = &self.config.options.ring;
        out.arm(Timer::V5(V5Timer::Sweep), ring.sweep);
        if !self.accepts_renewals {
            return;
        }
        let all = self.store.connections();
        let orphans: SortedSet<StreamId> = all
            .filter(|connection| !self.leases.contains_key(connection))
            .collect();
        for connection in orphans {
            self.evict(now, connection, out);
        }
    }
}
