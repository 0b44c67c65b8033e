//! Record of the servers to which load balancers send clients, for the invariant that a client stays at a server that is up.

use netsplit::{NodeId, SortedMap};

use crate::balancer::{Balancer, ConnectionEntry};
use crate::ids::ConnectionId;
use crate::options::Routing;

/// Placements of all clients.
#[derive(Clone, Debug, Default)]
pub(super) struct Placements {
    clients: SortedMap<NodeId, Placement>,
}

/// Servers of one client.
#[derive(Clone, Debug)]
struct Placement {
    /// Newest connection.
    newest: ConnectionId,
    /// Server that the client has used last.
    server: Option<NodeId>,
    /// Servers that were chosen since then, each with the connection. The client may know one of them as its server.
    chosen: Vec<(ConnectionId, NodeId)>,
    /// Last connection of which more than the first packet was forwarded, with its server.
    established: Option<(ConnectionId, NodeId)>,
    /// Servers that were down when the server was chosen. By its address, the client may belong to one of them.
    down: Vec<NodeId>,
}

impl Placements {
    /// Checks the last packet that a load balancer has forwarded. Returns the client, and the server that it was moved from
    /// though that is up.
    ///
    /// A client whose address changes has no server of its own, if load balancers go by addresses.
    pub(super) fn needless_move(&mut self, balancer: &Balancer) -> Option<(NodeId, NodeId)> {
        let options = &balancer.config.options;
        if options.routing == Routing::Address && options.client.changes_address {
            return None;
        }
        let client = balancer.last_client?;
        let entry = balancer.connections.get(&client)?;
        let connection = entry.connection;
        let new = Placement {
            newest: connection,
            server: None,
            chosen: Vec::new(),
            established: None,
            down: Vec::new(),
        };
        let known = self.clients.entry(client).or_insert(new);
        let from = match options.routing {
            Routing::Cookie => known.check_cookie(balancer, entry),
            Routing::Address => known.check_address(balancer, entry),
        };
        known.newest = known.newest.max(connection);
        Some((client, from?))
    }
}

impl Placement {
    /// A client names the server that it was connected to last, and is sent there unless that is down.
    fn check_cookie(&mut self, balancer: &Balancer, entry: &ConnectionEntry) -> Option<NodeId> {
        let ConnectionEntry {
            connection, server, ..
        } = *entry;
        if connection < self.newest {
            return None;
        }
        if connection.session.client != self.newest.session.client {
            // A restarted client has lost its cookie.
            self.server = None;
            self.chosen.clear();
        }
        if entry.is_established {
            let before = self.established.replace((connection, server));
            let moved = before.filter(|before| before.0 == connection && before.1 != server);
            if let Some((_, from)) = moved {
                return Some(from);
            }
        }
        let is_chosen = |(_, chosen): &(ConnectionId, NodeId)| *chosen == server;
        let mut from = None;
        if connection > self.newest && self.server != Some(server) {
            let is_known = self.chosen.iter().any(is_chosen);
            let chosen = self.chosen.iter().map(|(_, chosen)| *chosen);
            let mut possible = chosen.chain(self.server);
            if !is_known && possible.all(|server| balancer.is_available(server)) {
                from = self.server;
            }
        }
        let last = self.chosen.last();
        if last.is_none_or(|last| *last != (connection, server)) {
            self.chosen.push((connection, server));
        }
        if entry.is_established && self.server != Some(server) {
            self.server = Some(server);
            self.chosen.retain(|(chosen, _)| *chosen >= connection);
        }
        from
    }

    /// The servers divide the addresses among them. One that comes back takes its own share, and moves no other client.
    fn check_address(&mut self, balancer: &Balancer, entry: &ConnectionEntry) -> Option<NodeId> {
        // Later packets of a connection do not choose a server.
        if self.server.is_some() && entry.connection <= self.newest {
            return None;
        }
        let before = self.server.replace(entry.server);
        let before = before.filter(|before| {
            *before != entry.server
                && balancer.is_available(*before)
                && !self.down.contains(&entry.server)
        });
        let servers = balancer.servers.keys().copied();
        self.down = servers
            .filter(|server| !balancer.is_available(*server))
            .collect();
        before
    }
}
