//! Messages and timers.

use std::fmt;
use std::sync::Arc;

use netsplit::kv;
use netsplit::plural::counted;
use netsplit::process::{Kinds, Size};
use netsplit::{Incarnation, NodeId};
use netsplit_common::concat::concat;
use netsplit_common::register::{self, Version};
use raft::log::Term;
use raft::membership::{Members, ServerSet};
use raft::shard_ownership::{Epoch, ShardSet, ShardState};
use raft::snapshot::SnapshotItem;

use super::directory::Directory;
use super::placement::ClusterId;
use super::request::{OperatorRequest, Response};

/// Command of an admin to a cluster: bring a migration to a stage. It is idempotent.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct MigrationCommand {
    /// Cluster that executes the command.
    pub cluster: ClusterId,
    /// Number of the migration.
    pub epoch: Epoch,
    /// Stage to reach. The source cluster freezes the shards and later drops them; the target cluster serves them.
    pub stage: ShardState,
    /// Shards that migrate.
    pub shards: ShardSet,
}

/// Number of an admin's attempt to fetch or deliver the data of a migration.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct TransferId(pub u64);

/// Returns true for data whose copies would fill a slow link. It is sent again only after a probe, which costs one `reconcile_interval`.
pub(super) fn is_large(items: &[SnapshotItem]) -> bool {
    const RESEND_BYTES: usize = 16 * 1024;
    items.iter().map(Size::size).sum::<usize>() > RESEND_BYTES
}

/// A message between admins, replicas and clients.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Message {
    /// Raft message: within a cluster, from a cluster to a client, or between an admin and a cluster whose members it changes.
    Raft(ClusterId, raft::Message),
    /// Client to admin: a request.
    ClientRequest {
        /// Incarnation of the client. With the client's name it identifies the session.
        life: Incarnation,
        /// Sequence number in the session; a retry carries the same.
        seq: u64,
        /// The request.
        request: kv::Request,
    },
    /// Admin to the leader of a cluster: a client's request.
    Forward {
        /// Cluster that serves the key.
        cluster: ClusterId,
        /// Client that sent the request.
        client: NodeId,
        /// Incarnation of the client.
        life: Incarnation,
        /// Sequence number in the session.
        seq: u64,
        /// The request.
        request: kv::Request,
    },
    /// Admin or replica to client: the request cannot be served now and should be sent again soon.
    Wait {
        /// Incarnation of the client.
        life: Incarnation,
        /// Sequence number in the session.
        seq: u64,
    },
    /// Operator to admin: a change of the configuration. It is sent again until a response comes.
    OperatorRequest {
        /// Incarnation of the operator.
        life: Incarnation,
        /// Sequence number of the request.
        seq: u64,
        /// The request.
        request: OperatorRequest,
    },
    /// Admin to operator: the response.
    OperatorResponse {
        /// Incarnation of the operator.
        life: Incarnation,
        /// Sequence number of the request.
        seq: u64,
        /// The response.
        response: Response,
    },
    /// Leader of a cluster to every admin: announces itself.
    LeaderAnnounce {
        /// The cluster.
        cluster: ClusterId,
        /// Term of the leader.
        term: Term,
        /// Members of the cluster.
        members: Members,
    },
    /// Replica to an admin: asks about a cluster that it does not know, or that has no leader.
    FindCluster(ClusterId),
    /// Admin to replica: assigns it to a cluster.
    AssignCluster {
        /// The cluster.
        cluster: ClusterId,
        /// Members with which the cluster was created.
        initial_members: ServerSet,
    },
    /// Admin to replica: the cluster has been dissolved.
    ClusterDissolved(ClusterId),
    /// Admin to the leader of a cluster: bring a migration to a stage.
    Migrate {
        /// The migration and its stage.
        command: MigrationCommand,
        /// Data of the shards, if the cluster is to import them.
        items: Arc<[SnapshotItem]>,
        /// Set if the command is repeated while its data may be in transit. It then carries none, and asks for no large data.
        probe: Option<TransferId>,
    },
    /// Leader of a cluster to admin: the migration has reached the stage.
    Migrated {
        /// The migration and its stage.
        command: MigrationCommand,
        /// Data of the shards, if the cluster has frozen them.
        items: Arc<[SnapshotItem]>,
    },
    /// Leader of a cluster to admin: response to a probe that needs large data.
    /// The data sent before the probe has arrived, or is lost. Its kind is that of `Migrated`.
    MigrationProbed(TransferId),
    /// Admin to admin: message of the directory's register.
    Directory(register::Message<Directory>),
    /// Admin to admin: version of the newest directory that the sender knows. An admin with a newer one answers with it.
    DirectoryUpdated(Version),
    /// Chosen directory, for an admin that has announced an older version. Its kind is that of the announcement.
    DirectoryChosen(Version, Arc<Directory>),
}

/// A timer of an admin, a replica or a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Timer {
    /// Replica: timer of a Raft server.
    Raft(ClusterId, raft::Timer),
    /// Replica: announces itself to the admins where it leads, and asks about clusters without a leader.
    AnnounceLeader,
    /// Admin: compares the clusters with the directory.
    Reconcile,
    /// Admin: timeout of the directory's register.
    Register,
    /// Client: sends the request again, to another admin.
    Retry,
    /// Client: gives the operation up.
    OperationTimeout,
}

/// Kinds of Raft's messages; they come first.
const RAFT: &[&str] = <raft::Message as Kinds>::KINDS;

/// Kinds of all other messages.
const OWN: [&str; 13] = [
    "client_request",
    "forward",
    "wait",
    "operator_request",
    "operator_response",
    "leader_announce",
    "find_cluster",
    "assign_cluster",
    "cluster_dissolved",
    "migrate",
    "migrated",
    "directory",
    "directory_updated",
];

impl Kinds for Message {
    const KINDS: &'static [&'static str] = &concat::<_, { RAFT.len() + OWN.len() }>(RAFT, &OWN);

    fn kind(&self) -> usize {
        let own = match self {
            Message::Raft(_, message) => return message.kind(),
            Message::ClientRequest { .. } => 0,
            Message::Forward { .. } => 1,
            Message::Wait { .. } => 2,
            Message::OperatorRequest { .. } => 3,
            Message::OperatorResponse { .. } => 4,
            Message::LeaderAnnounce { .. } => 5,
            Message::FindCluster(_) => 6,
            Message::AssignCluster { .. } => 7,
            Message::ClusterDissolved(_) => 8,
            Message::Migrate { .. } => 9,
            Message::Migrated { .. } | Message::MigrationProbed(_) => 10,
            Message::Directory(_) => 11,
            Message::DirectoryUpdated(_) | Message::DirectoryChosen(..) => 12,
        };
        RAFT.len() + own
    }
}

impl Size for Message {
    fn size(&self) -> usize {
        match self {
            Message::Raft(_, message) => 4 + message.size(),
            Message::ClientRequest { request, .. } => 12 + request.size(),
            Message::Forward { request, .. } => 20 + request.size(),
            Message::Wait { .. } => 12,
            Message::OperatorRequest { .. } | Message::OperatorResponse { .. } => 20,
            Message::LeaderAnnounce { .. } => 44,
            Message::FindCluster(_) | Message::ClusterDissolved(_) => 4,
            Message::AssignCluster { .. } => 12,
            Message::Migrate { command, items, .. } | Message::Migrated { command, items } => {
                command.size() + items.iter().map(Size::size).sum::<usize>()
            }
            Message::Directory(message) => message.size(),
            Message::DirectoryUpdated(_) | Message::MigrationProbed(_) => 8,
            Message::DirectoryChosen(_, directory) => 8 + directory.size(),
        }
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Raft(cluster, message) => write!(f, "{cluster}: {message}"),
            Message::ClientRequest { seq, request, .. } => {
                write!(f, "client request {seq}: {request}")
            }
            Message::Forward {
                cluster,
                client,
                seq,
                request,
                ..
            } => write!(f, "{cluster}: forward {client}/{seq} {request}"),
            Message::Wait { seq, .. } => write!(f, "wait {seq}"),
            Message::OperatorRequest { seq, request, .. } => {
                write!(f, "operator request {seq}: {request}")
            }
            Message::OperatorResponse { seq, response, .. } => {
                write!(f, "operator response {seq}: {response}")
            }
            Message::LeaderAnnounce {
                cluster,
                term,
                members,
            } => write!(f, "{cluster}: leader of term {term}, members {members}"),
            Message::FindCluster(cluster) => write!(f, "find {cluster}"),
            Message::AssignCluster {
                cluster,
                initial_members,
            } => write!(f, "assign to {cluster}, initial members {initial_members}"),
            Message::ClusterDissolved(cluster) => write!(f, "{cluster}: dissolved"),
            Message::Migrate {
                command,
                probe: Some(TransferId(id)),
                ..
            } => write!(f, "{command}, probe {id}"),
            Message::MigrationProbed(TransferId(id)) => write!(f, "probe {id}: no data in transit"),
            Message::Migrate { command, items, .. } => write!(f, "{command}{}", count(items)),
            Message::Migrated { command, items } => write!(f, "{command}: done{}", count(items)),
            Message::Directory(message) => write!(f, "directory {message}"),
            Message::DirectoryUpdated(version) => write!(f, "directory updated {version}"),
            Message::DirectoryChosen(version, directory) => {
                write!(f, "directory updated {version}: {directory}")
            }
        }
    }
}

/// Text for the number of items in a message; empty if there are none.
fn count(items: &[SnapshotItem]) -> String {
    match items.len() {
        0 => String::new(),
        count => format!(", with {count} items"),
    }
}

impl Size for MigrationCommand {
    fn size(&self) -> usize {
        49
    }
}

/// `cluster 2: migration 7, freeze 12 shards`.
impl fmt::Display for MigrationCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let MigrationCommand {
            cluster,
            epoch,
            stage,
            shards,
        } = self;
        let verb = match stage {
            ShardState::Importing | ShardState::Serving => "serve",
            ShardState::Frozen => "freeze",
            ShardState::Dropped => "drop",
        };
        let count = shards.len();
        write!(
            f,
            "{cluster}: migration {epoch}, {verb} {}",
            counted(count, "shard")
        )
    }
}
