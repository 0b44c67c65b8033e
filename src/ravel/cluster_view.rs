//! View of one cluster as a Raft group, for Raft's invariants and convergence check.

use netsplit::invariant::{Cluster, DiskView};
use netsplit::process::Damage;
use netsplit::{Incarnation, NodeId, SortedMap, SortedSet};
use raft::Raft;
use raft::membership::Members;

use super::Ravel;
use super::placement::ClusterId;
use super::roles::ADMIN;
use super::server::Server;

/// Records of a replica's disk, sorted by cluster.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DiskModel {
    /// Whether a record could not be read, in any generation.
    pub(super) is_damaged: bool,
    pub(super) generation: u32,
    pub(super) read: usize,
    pub(super) clusters: SortedMap<ClusterId, Vec<Result<raft::Record, Damage>>>,
    pub(super) dissolved: SortedSet<ClusterId>,
}

impl DiskModel {
    /// A cluster that the disk knew before it was compacted, as joined or as dissolved, and does not know any more.
    pub(super) fn lost_cluster(&self, before: &DiskModel) -> Option<ClusterId> {
        let is_base =
            |record: &Result<raft::Record, Damage>| matches!(record, Ok(raft::Record::Base(..)));
        let joined = before.clusters.iter();
        let joined = joined.filter(|(_, records)| records.iter().any(is_base));
        let mut joined = joined.map(|(cluster, _)| cluster);
        let is_lost = |cluster: &&ClusterId| {
            !self.clusters.contains_key(*cluster) && !self.dissolved.contains(*cluster)
        };
        let mut dissolved = before.dissolved.iter();
        let is_forgotten = |cluster: &&ClusterId| !self.dissolved.contains(*cluster);
        let lost = joined.find(is_lost);
        lost.or_else(|| dissolved.find(is_forgotten)).copied()
    }
}

/// A cluster as a Raft group, for the invariants of Raft.
pub struct ClusterView<'a, C> {
    all: &'a C,
    cluster: ClusterId,
    servers: &'a [NodeId],
    disks: &'a SortedMap<NodeId, DiskModel>,
}

impl<'a, C: Cluster<Ravel>> ClusterView<'a, C> {
    /// View of a cluster with the known records of its disks.
    pub fn new(
        all: &'a C,
        cluster: ClusterId,
        disks: &'a SortedMap<NodeId, DiskModel>,
    ) -> ClusterView<'a, C> {
        // Servers are grouped by class.
        let servers = all.servers();
        let admins = servers.partition_point(|id| id.letter() == ADMIN);
        ClusterView {
            all,
            cluster,
            servers: &servers[admins..],
            disks,
        }
    }

    /// Leader with the highest term.
    pub fn leader(&self) -> Option<&raft::Server> {
        let up = self.servers.iter().filter_map(|id| self.server(*id));
        let leaders = up.filter(|server| matches!(server.role, raft::Role::Leader(_)));
        leaders.max_by_key(|server| server.durable.term)
    }

    /// Members that the leader knows; none without a leader.
    pub fn members(&self) -> Members {
        self.leader()
            .map_or(Members::default(), raft::Server::members)
    }
}

impl<C: Cluster<Ravel>> Cluster<Raft> for ClusterView<'_, C> {
    fn servers(&self) -> &[NodeId] {
        self.servers
    }

    fn server(&self, id: NodeId) -> Option<&raft::Server> {
        match self.all.server(id)? {
            Server::Replica(replica) => replica.clusters.get(&self.cluster),
            Server::Admin(_) => None,
        }
    }

    fn clients(&self) -> &[NodeId] {
        &[]
    }

    fn client(&self, _: NodeId) -> Option<&raft::Client> {
        None
    }

    fn is_sound(&self, node: NodeId) -> bool {
        self.all.is_sound(node)
    }

    fn life(&self, node: NodeId) -> Incarnation {
        self.all.life(node)
    }

    fn disk(&self, node: NodeId) -> DiskView<'_, raft::Record> {
        let disk = self.disks.get(&node);
        let records = disk.and_then(|disk| disk.clusters.get(&self.cluster));
        DiskView {
            generation: disk.map_or(0, |disk| disk.generation),
            records: records.map_or(&[], Vec::as_slice),
        }
    }
}
