//! A load balancer: it forwards all packets of a connection to one server, and checks the health of the servers.
//!
//! It forwards packets unchanged, and servers reply to clients directly. Packets can be lost on the way: clients and servers
//! acknowledge and retransmit.

use std::sync::Arc;

use netsplit::process::{Config, Input};
use netsplit::{NodeId, Now, Outbox, SortedMap, Span, Time};
use netsplit_common::history_variable::HistoryVariable;

use super::StickySession;
use super::events::Event;
use super::ids::{ConnectionId, SERVER};
use super::message::{ClientMessage, Message, Reply, Route, Timer};
use super::options::Routing;
use super::routing::{by_address, least_loaded};

/// A load balancer.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Balancer {
    pub(super) config: Arc<Config<StickySession>>,
    pub(super) servers: SortedMap<NodeId, ServerHealth>,
    /// The connection of each client. A restart loses them.
    pub(super) connections: SortedMap<NodeId, ConnectionEntry>,
    /// Client of the last packet, for invariants.
    pub(super) last_client: Option<NodeId>,
    /// The last input.
    pub(super) last_input: HistoryVariable<Option<BalancerInput>>,
}

/// Input of a load balancer, for invariants.
#[derive(Clone, Copy, Debug)]
pub(super) enum BalancerInput {
    /// A packet of this connection, whether it was the first one, and the time.
    Packet(ConnectionId, bool, Time),
    /// The answer of a server to a health check.
    ProbeAck(NodeId, Time),
    /// The timer for health checks.
    ProbeTimer(Time),
}

/// Health and load of a server.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct ServerHealth {
    pub(super) last_heard: Time,
    /// How long the server was silent when it was marked down; none while it is up.
    pub(super) down_after: Option<Span>,
    /// Number of connections to the server.
    pub(super) clients: u32,
}

impl ServerHealth {
    fn is_up(&self) -> bool {
        self.down_after.is_none()
    }
}

/// A connection, with the server that its packets go to.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct ConnectionEntry {
    /// The connection.
    pub connection: ConnectionId,
    /// The server.
    pub server: NodeId,
    /// Whether the client has sent more than the first packet, so that it knows its server.
    pub(super) is_established: bool,
    /// Another server that the same connection had before, for invariants.
    pub(super) moved_from: Option<NodeId>,
    /// Time of the last packet.
    pub(super) last_used: Time,
}

impl Balancer {
    pub(super) fn boot(
        config: &Arc<Config<StickySession>>,
        now: Now,
        out: &mut Outbox<StickySession>,
    ) -> Balancer {
        let servers = config.servers.iter().copied();
        let health = ServerHealth {
            last_heard: now.mono,
            down_after: None,
            clients: 0,
        };
        let mut balancer = Balancer {
            config: Arc::clone(config),
            servers: servers
                .filter(|id| id.letter() == SERVER)
                .map(|id| (id, health))
                .collect(),
            connections: SortedMap::new(),
            last_client: None,
            last_input: HistoryVariable::default(),
        };
        balancer.probe_servers(now.mono, out);
        balancer
    }

    pub(super) fn step(
        &mut self,
        now: Now,
        input: Input<StickySession>,
        out: &mut Outbox<StickySession>,
    ) {
        self.last_input = HistoryVariable(match &input {
            Input::Delivered(_, Message::Upstream(connection, _, message)) => {
                let is_first = matches!(message, ClientMessage::Hello { .. });
                Some(BalancerInput::Packet(*connection, is_first, now.mono))
            }
            Input::Delivered(from, Message::ProbeAck) => {
                Some(BalancerInput::ProbeAck(*from, now.mono))
            }
            Input::Fired(Timer::Heartbeat) => Some(BalancerInput::ProbeTimer(now.mono)),
            _ => None,
        });
        match input {
            Input::Delivered(from, Message::Upstream(connection, route, message)) => {
                self.on_packet(now.mono, from, (connection, route, message), out);
            }
            Input::Delivered(from, Message::ProbeAck) => self.on_probe_ack(now.mono, from, out),
            Input::Fired(Timer::Heartbeat) => self.probe_servers(now.mono, out),
            Input::Quit => out.stop("was asked to quit"),
            // A load balancer has no stream and writes nothing.
            _ => {}
        }
    }

    /// Chooses a server for the first packet of a connection, and sends all later packets there.
    fn on_packet(
        &mut self,
        now: Time,
        client: NodeId,
        (connection, route, message): (ConnectionId, Route, ClientMessage),
        out: &mut Outbox<StickySession>,
    ) {
        let is_first = matches!(message, ClientMessage::Hello { .. });
        if !is_first {
            self.forget_late_hello(client, connection, route);
        }
        let known = self.connections.get_mut(&client);
        if known
            .as_ref()
            .is_some_and(|entry| entry.connection > connection)
        {
            // A late packet of an earlier connection. It must not displace the entry of the present one.
            if let Some(server) = self.server_after_restart(route) {
                out.send(server, Message::Upstream(connection, route, message));
            }
            return;
        }
        let known = known.filter(|entry| entry.connection == connection);
        let server = match known {
            Some(entry) if self.config.options.rules.sticky => {
                entry.last_used = now;
                entry.is_established |= !is_first;
                Some(entry.server)
            }
            // This load balancer has restarted since the connection was opened.
            None if !is_first => self.server_after_restart(route),
            _ => self.choose(route),
        };
        let Some(server) = server else {
            return;
        };
        if !is_first && !self.is_eligible(&self.servers[&server]) {
            // The client learns of it now, and not only when its own timeout ends.
            self.remove(client);
            return out.send(client, Message::Downstream(connection, Reply::Reset));
        }
        self.remember(now, client, (connection, !is_first), server);
        out.send(server, Message::Upstream(connection, route, message));
    }

    /// Removes the entry of a connection that is open at another server, as its cookie shows. After a restart, a late copy of the
    /// first packet looks like a new connection.
    fn forget_late_hello(&mut self, client: NodeId, connection: ConnectionId, route: Route) {
        if self.config.options.routing == Routing::Cookie
            && let Some(entry) = self.connections.get(&client)
            && entry.connection == connection
            && !entry.is_established
            && route.cookie.is_some_and(|server| server != entry.server)
        {
            self.remove(client);
        }
    }

    pub(super) fn remember(
        &mut self,
        now: Time,
        client: NodeId,
        (connection, is_established): (ConnectionId, bool),
        server: NodeId,
    ) {
        self.last_client = Some(client);
        let known = self.connections.get(&client);
        let known = known.filter(|entry| entry.connection == connection);
        let moved_from = known.map(|entry| entry.server);
        if moved_from == Some(server) {
            return;
        }
        self.remove(client);
        let entry = ConnectionEntry {
            connection,
            server,
            is_established,
            moved_from,
            last_used: now,
        };
        self.connections.insert(client, entry);
        if let Some(health) = self.servers.get_mut(&server) {
            health.clients += 1;
        }
    }

    pub(super) fn remove(&mut self, client: NodeId) {
        if let Some(entry) = self.connections.remove(&client)
            && let Some(health) = self.servers.get_mut(&entry.server)
        {
            health.clients -= 1;
        }
    }

    /// Finds the server of an open connection that is not in the table: the cookie or the address still tells it.
    fn server_after_restart(&self, route: Route) -> Option<NodeId> {
        match self.config.options.routing {
            Routing::Cookie => route
                .cookie
                .filter(|server| self.servers.contains_key(server)),
            Routing::Address => self.choose(route),
        }
    }

    /// Returns whether clients may be sent to a server: it is up, or no server is.
    ///
    /// If all servers are silent, the cause is rather that they have no master. Moving clients would not help then.
    fn is_eligible(&self, health: &ServerHealth) -> bool {
        health.is_up() || !self.servers.values().any(ServerHealth::is_up)
    }

    /// Returns whether clients may be sent to the server of this name.
    pub(super) fn is_available(&self, server: NodeId) -> bool {
        let health = self.servers.get(&server);
        health.is_some_and(|health| self.is_eligible(health))
    }

    /// Chooses a server for a new connection.
    pub(super) fn choose(&self, route: Route) -> Option<NodeId> {
        let eligible = self
            .servers
            .iter()
            .filter(|(_, health)| self.is_eligible(health));
        match self.config.options.routing {
            Routing::Address => by_address(route.address, eligible.map(|(server, _)| *server)),
            Routing::Cookie => {
                let loads = eligible.map(|(server, health)| (*server, health.clients));
                let least = || least_loaded(loads);
                let known = route.cookie.filter(|server| self.is_available(*server));
                known.or_else(least)
            }
        }
    }

    fn on_probe_ack(&mut self, now: Time, server: NodeId, out: &mut Outbox<StickySession>) {
        if let Some(health) = self.servers.get_mut(&server) {
            health.last_heard = now;
            if health.down_after.take().is_some() {
                out.note(Event::MarksUp(server));
            }
        }
    }

    /// Probes all servers, marks silent ones down, and forgets connections without traffic.
    fn probe_servers(&mut self, now: Time, out: &mut Outbox<StickySession>) {
        let options = &self.config.options;
        let timeout = options.failure_timeout();
        let mut next = options.heartbeat.every;
        for (server, health) in &mut self.servers {
            let silent = now.since(health.last_heard);
            if health.is_up() && silent >= timeout {
                health.down_after = Some(silent);
                out.note(Event::MarksDown(*server));
            } else if health.is_up() {
                next = next.min(timeout - silent);
            }
            out.send(*server, Message::Probe);
        }
        let unused: Vec<NodeId> = self
            .connections
            .iter()
            .filter(|(_, entry)| now.since(entry.last_used) > timeout)
            .map(|(client, _)| *client)
            .collect();
        unused.into_iter().for_each(|client| self.remove(client));
        out.arm(Timer::Heartbeat, next);
    }
}
