//! Session server of version 5: sends each change to its first owner, and periodically renews the registrations of its
//! clients.

use std::sync::Arc;

use super::super::SessionData;
use super::super::digest::Digest;
use super::super::events::Event;
use super::super::heartbeat::{Heartbeats, Updates};
use super::super::ids::{CallId, Epoch, ProcessId, RegisterId, SlotId};
use super::super::message::{ClientRequest, Message, SlotAddress, Timer};
use super::super::options::Options;
use super::super::pending_calls::PendingCalls;
use super::super::publisher_store::PublisherStore;
use super::super::server_connections::SessionServerConnections;
use super::super::session::calls::PendingCall;
use super::super::session::push::{SubscriptionServer, Subscriptions};
use super::super::version_scan::VersionScan;
use super::consistent_hash::ConsistentHash;
use super::message::{V5Message, V5Timer};
use super::write_path::WriteAcceptor;
pub use super::write_path::{Write, WriteTask};
use netsplit::kv::Key;
use netsplit::lossy_queue::LossyQueue;
use netsplit::process::{Config, Input};
use netsplit::{Incarnation, NodeId, Now, Outbox, SortedMap, StreamId};

/// Session server of version 5.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct V5Session {
    pub(in super::super) me: ProcessId,
    pub(super) config: Arc<Config<SessionData>>,
    pub(in super::super) heartbeats: Heartbeats,
    /// Registrations of the connected clients.
    pub publishers: PublisherStore,
    pub(in super::super) connections: SessionServerConnections,
    /// Owners of services, by the current list of servers.
    pub(super) ring: ConsistentHash,
    /// Writes of each client connection.
    pub(in super::super) acceptors: SortedMap<StreamId, WriteAcceptor>,
    /// Failed writes that will be sent again.
    pub(super) retries: SortedMap<CallId, WriteTask>,
    pub(super) calls: PendingCalls<PendingCall>,
    subscriptions: Subscriptions,
}

impl SubscriptionServer for V5Session {
    fn parts(&mut self) -> (&mut Subscriptions, &mut PendingCalls<PendingCall>, &Options) {
        (
            &mut self.subscriptions,
            &mut self.calls,
            &self.config.options,
        )
    }

    /// Version 5 has neither slots nor leaders: data servers ignore the address.
    fn serves(&self, service: Key) -> Option<(NodeId, SlotAddress)> {
        let of = SlotAddress {
            table: Epoch::default(),
            slot: SlotId(0),
            leader_epoch: Epoch::default(),
        };
        Some((self.ring.owner(service)?, of))
    }
}

impl V5Session {
    pub(in super::super) fn boot(
        config: &Arc<Config<SessionData>>,
        me: ProcessId,
        out: &mut Outbox<SessionData>,
    ) -> V5Session {
        let options = &config.options;
        let mut session = V5Session {
            me,
            config: Arc::clone(config),
            heartbeats: Heartbeats::new(me, config),
            publishers: PublisherStore::new(Digest::Plain, options.slots),
            connections: SessionServerConnections::default(),
            ring: ConsistentHash::default(),
            acceptors: SortedMap::new(),
            retries: SortedMap::new(),
            calls: PendingCalls::new(me.incarnation),
            subscriptions: Subscriptions::new(options.slots, options.session.pushes),
        };
        session.heartbeats.send(0, options, out);
        out.arm(Timer::Scan, options.session.scan);
        out.arm(Timer::Sweep, options.session.sweep);
        session
    }

    pub(in super::super) fn step(
        &mut self,
        now: Now,
        input: Input<SessionData>,
        out: &mut Outbox<SessionData>,
    ) {
        self.subscriptions.last_fetched = None;
        match input {
            Input::Delivered(from, message) => self.on_message(now, from, message, out),
            Input::Fired(timer) => self.on_timer(now, timer, out),
            Input::Opened { stream, .. } => self.on_opened(now, stream, out),
            Input::Arrived(stream, message) => {
                let (publishers, options) = (&self.publishers, &self.config.options);
                self.connections
                    .on_keep_alive(now, (stream, &message), publishers, options, out);
            }
            Input::Closed(stream, _) => self.on_closed(now, stream, out),
            Input::Quit => out.stop("was asked to quit"),
            // Keep-alives are few and small, so credit never runs out; and a session server writes nothing to disk.
            Input::Credit(..) | Input::Flushed(_) | Input::Failed(_) => {}
            Input::Resolved(_) | Input::Requested(..) => {}
        }
    }

    fn on_message(
        &mut self,
        now: Now,
        from: NodeId,
        message: Message,
        out: &mut Outbox<SessionData>,
    ) {
        match message {
            Message::Register {
                connection,
                incarnation,
                requests,
            } => self.on_register(now, (from, incarnation), connection, &requests, out),
            Message::V5(V5Message::Answer(call, answer)) => {
                self.on_answer(now, (call, from), answer, out);
            }
            Message::PushAck(call) => self.on_push_ack(call, from, out),
            Message::Fetched(call, datum) => self.on_fetched(call, from, datum, out),
            Message::Scanned(call, others) => self.on_scanned(call, from, others, out),
            Message::Changed(call, changes) => {
                out.send(from, Message::ChangedAck(call));
                for (service, version) in changes.iter() {
                    self.on_version(*service, *version, out);
                }
            }
            Message::HeartbeatAck {
                to,
                term,
                table,
                server_list,
            } if to == self.me.incarnation => {
                let updates = self.heartbeats.on_ack(term, table, server_list);
                self.on_updates(updates, out);
            }
            Message::Leader(leader) => self.heartbeats.on_leader(leader, &self.config.options, out),
            _ => {}
        }
    }

    fn on_updates(&mut self, updates: Updates, out: &mut Outbox<SessionData>) {
        if updates.server_list {
            let positions = self.config.options.ring.virtual_nodes;
            self.ring = self
                .ring
                .updated(&self.heartbeats.server_list.data, positions);
            let data = &self.heartbeats.server_list.data;
            self.connections
                .data
                .on_list(data, &self.config.options.client, out);
        }
    }

    fn on_timer(&mut self, now: Now, timer: Timer, out: &mut Outbox<SessionData>) {
        let config = Arc::clone(&self.config);
        let options = &config.options;
        match timer {
            Timer::Heartbeat => self.heartbeats.send(0, options, out),
            Timer::Sweep => self.sweep(now, out),
            Timer::Scan => self.scan(out),
            Timer::CallTimeout(call) => self.on_timeout(now, call, out),
            Timer::Retry(call) => {
                let task = self.retries.remove(&call);
                if let Some(task) = task.filter(|task| self.is_newest(task.write)) {
                    self.send_write(now, task, out);
                }
            }
            Timer::V5(V5Timer::Renew(connection)) => self.renew(now, connection, out),
            Timer::Fetch(service) => self.fetch(service, out),
            Timer::Push => self.push_all(out),
            _ => self.connections.data.on_timer(timer, &options.client, out),
        }
    }

    /// Handles a new connection: of a client, or to a data server. The data server is sent the client connections, which it
    /// removes when this process disconnects.
    fn on_opened(&mut self, now: Now, stream: StreamId, out: &mut Outbox<SessionData>) {
        let options = &self.config.options;
        if !self
            .connections
            .on_opened(now, (self.me, stream), options, out)
        {
            return;
        }
        if stream.opener != self.me.node {
            let acceptor = WriteAcceptor::new(options.ring.acceptor_queue);
            self.acceptors.insert(stream, acceptor);
            self.schedule_renewal(stream, true, out);
        } else {
            let connections: Arc<[StreamId]> = self.connections.clients.keys().copied().collect();
            let message = V5Message::Connections(self.me, connections);
            out.push(stream, Message::V5(message));
        }
    }

    fn on_closed(&mut self, now: Now, stream: StreamId, out: &mut Outbox<SessionData>) {
        let options = &self.config.options.client;
        if !self.connections.data.on_closed(stream, options, out) {
            self.client_off(now, stream, out);
        }
    }

    /// Closes client connections that were silent for too long.
    fn sweep(&mut self, now: Now, out: &mut Outbox<SessionData>) {
        let options = &self.config.options.session;
        out.arm(Timer::Sweep, options.sweep);
        for stream in self.connections.silent_clients(now, &self.config.options) {
            out.close(stream);
            self.client_off(now, stream, out);
        }
    }

    /// Removes a closed client connection. Every data server is told, since any of them may hold its registrations.
    fn client_off(&mut self, now: Now, connection: StreamId, out: &mut Outbox<SessionData>) {
        if self.connections.clients.remove(&connection).is_none() {
            return;
        }
        self.unsubscribe(connection);
        self.acceptors.remove(&connection);
        out.disarm(Timer::V5(V5Timer::Renew(connection)));
        let gone = self.publishers.disconnect(connection);
        out.note(Event::ClientOff(connection, gone.len()));
        let all: Vec<NodeId> = self.ring.servers().collect();
        for node in all {
            self.start_write(now, Write::ClientOff(connection, node), out);
        }
    }

    /// Handles requests of a client.
    fn on_register(
        &mut self,
        now: Now,
        (client, incarnation): (NodeId, Incarnation),
        connection: StreamId,
        requests: &Arc<[ClientRequest]>,
        out: &mut Outbox<SessionData>,
    ) {
        if !self.connections.hear_client(now, connection) {
            let held = None;
            return out.send(client, Message::RegisterAgain { connection, held });
        }
        let id = |service| RegisterId {
            service,
            client,
            incarnation,
        };
        for request in requests.iter() {
            match *request {
                ClientRequest::Subscribe(service, shown) => {
                    self.subscribe((connection, shown), service, out)
                }
                ClientRequest::Publish(service, version, value) => {
                    let change = (id(service), version, Some(value));
                    self.change(now, connection, change, out);
                }
                ClientRequest::Withdraw(service, version) => {
                    let change = (id(service), version, None);
                    self.change(now, connection, change, out);
                }
            }
        }
        let requests = Arc::clone(requests);
        out.send(
            client,
            Message::Registered {
                connection,
                requests,
            },
        );
    }

    pub(in super::super) fn queues(&mut self) -> Vec<(&'static str, &mut dyn LossyQueue)> {
        vec![("pushes", &mut self.subscriptions.queue)]
    }

    pub(in super::super) fn gauges(&self) -> Vec<(&'static str, u64)> {
        let (live, _) = self.publishers.len();
        vec![
            ("clients", self.connections.clients.len() as u64),
            ("registrations", live as u64),
            ("retries", self.retries.len() as u64),
            ("calls", self.calls.len() as u64),
        ]
    }
}
