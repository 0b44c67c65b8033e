//! Replication as a measured quantity: a change is replicated once every data server that holds its service has it.
//!
//! Those are the leader and the followers of the slot, by the newest table at a data server; in version 5, the owners by the newest list.
//! A follower copies only when it compares, so `data.follower_compare_interval` decides the lag.
//!
//! Followers and version 5 keep no tombstones. A server without the registration therefore holds a withdrawal only if it had the registration
//! when that was acknowledged. Otherwise nothing travels, and the withdrawal counts as replaced. So does a registration that its client
//! withdraws, or loses in a crash, before it arrives.

use netsplit::NodeId;
use netsplit::kv::{Key, Value};
use netsplit::replication::{Holding, Replicas, TrackedWrite};

use super::SessionData;
use super::ids::{DATA, RegisterId, SlotId};
use super::request::{Request, Response};
use super::server::Server;

pub(super) fn track(
    replicas: &Replicas<'_, SessionData>,
    request: &Request,
    _: &Response,
) -> Option<TrackedWrite<SessionData>> {
    let (Request::Publish(service, _) | Request::Withdraw(service)) = *request else {
        return None;
    };
    let client = replicas.writer()?;
    let publication = client.publications.get(&service)?;
    let mut change = Change {
        id: client.id(service),
        slot: SlotId::of(service, replicas.config().options.slots),
        version: publication.version,
        value: publication.value,
        removes_at: Vec::new(),
    };
    if change.value.is_none() {
        let is_registered = |server: &Server| matches!(change.stored(server), Some((_, Some(_))));
        let holders = data_servers(replicas).filter(|(_, server)| is_registered(server));
        change.removes_at = holders.map(|(id, _)| id).collect();
    }
    Some(TrackedWrite::new(move |replicas| {
        let has_ended = change.has_ended(replicas);
        let holders = holders(replicas, service, change.slot);
        replicas.all(holders, |server| change.at(server, has_ended))
    }))
}

/// Data servers that are up. The search begins at the end, since the session servers before them can be many.
fn data_servers<'a>(
    replicas: &Replicas<'a, SessionData>,
) -> impl Iterator<Item = (NodeId, &'a Server)> {
    let from_last = replicas.config().servers.iter().rev();
    let data = from_last.skip_while(|id| id.letter() != DATA);
    let data = data.take_while(|id| id.letter() == DATA);
    data.filter_map(|id| Some((*id, replicas.server(*id)?)))
}

/// Data servers that should hold a service. Followers come first, since a test ends at the first that lacks the write.
fn holders(replicas: &Replicas<'_, SessionData>, service: Key, slot: SlotId) -> Vec<NodeId> {
    let newest = data_servers(replicas).max_by_key(|(_, server)| match server {
        Server::Data(data) => Some(data.heartbeats.table.epoch),
        Server::V5Data(data) => Some(data.heartbeats.server_list.epoch),
        _ => None,
    });
    match newest {
        Some((_, Server::Data(data))) => {
            let assigned = data.heartbeats.table.slot(slot);
            let all = assigned.and_then(|it| Some([&it.followers[..], &[it.leader?]].concat()));
            all.unwrap_or_default()
        }
        Some((_, Server::V5Data(data))) => {
            let copies = data.config.options.ring.store_nodes;
            data.ring.owners(service, copies)
        }
        _ => Vec::new(),
    }
}

/// An acknowledged registration or withdrawal.
struct Change {
    id: RegisterId,
    slot: SlotId,
    /// The client's version, which stays the same when it repeats the change at another session server.
    version: u64,
    value: Option<Value>,
    /// Data servers that had the registration when its withdrawal was acknowledged.
    removes_at: Vec<NodeId>,
}

impl Change {
    /// Version and value of the registration at a data server, or of its tombstone.
    fn stored(&self, server: &Server) -> Option<(u64, Option<Value>)> {
        match server {
            Server::Data(data) => {
                let stored = data.slots.get(&self.slot)?.store.get(self.id)?;
                Some((stored.stamp.version, stored.content))
            }
            Server::V5Data(data) => {
                let stored = data.store.get(self.id.service)?.publishers.get(&self.id)?;
                Some((stored.stamp.version, Some(stored.value)))
            }
            _ => None,
        }
    }

    /// Whether the client wants no registration any more.
    fn has_ended(&self, replicas: &Replicas<'_, SessionData>) -> bool {
        let service = self.id.service;
        let client = replicas.writer().filter(|it| it.id(service) == self.id);
        client
            .and_then(|it| it.publications.get(&service)?.value)
            .is_none()
    }

    fn at(&self, server: &Server, has_ended: bool) -> Holding {
        let is_withdrawal = self.value.is_none();
        match self.stored(server) {
            Some(stored) if stored == (self.version, self.value) => Holding::Holds,
            Some((version, _)) if version > self.version => Holding::Newer,
            Some((_, Some(_))) => Holding::Lacks,
            _ if node_of(server).is_some_and(|id| self.removes_at.contains(&id)) => Holding::Holds,
            _ if is_withdrawal || has_ended => Holding::Newer,
            _ => Holding::Lacks,
        }
    }
}

fn node_of(server: &Server) -> Option<NodeId> {
    super::convergence::member(server).map(|(me, ..)| me.node)
}
