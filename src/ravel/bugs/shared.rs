//! Type aliases and accessors that the injected bugs share.

use netsplit::{Input, Outbox};

use crate::Ravel;
use crate::placement::ClusterId;
use crate::replica::is_leader;
use crate::server::Server;

pub(super) type In = Input<Ravel>;
pub(super) type Out = Outbox<Ravel>;

/// Raft server of a cluster, if it leads the cluster.
pub(super) fn leader_of(server: &Server, cluster: ClusterId) -> Option<&raft::Server> {
    match server {
        Server::Replica(replica) => {
            let server = replica.clusters.get(&cluster);
            server.filter(|server| is_leader(server))
        }
        Server::Admin(_) => None,
    }
}
