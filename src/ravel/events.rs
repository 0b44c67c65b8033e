//! Events of admins, replicas and clients, for traces and coverage.

use std::fmt;

use netsplit::process::{DiskError, Kinds};
use netsplit_common::concat::concat;
use raft;

use super::directory::Directory;
use super::message::MigrationCommand;
use super::placement::ClusterId;
use super::request::Request;

/// An event.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Event {
    /// Replica: event of a Raft server.
    Raft(ClusterId, raft::Event),
    /// Admin: its change of the directory was made.
    ChangesDirectory(Box<Directory>),
    /// Replica: it joins a cluster.
    JoinsCluster(ClusterId),
    /// Replica: it leaves a cluster that has been dissolved.
    LeavesCluster(ClusterId),
    /// Replica: its cluster has brought a migration to a stage.
    MigratesShards(MigrationCommand),
    /// Server: at boot, the last record on disk is torn.
    TornTail,
    /// Server: at boot, a record on disk is corrupt.
    CorruptRecord,
    /// Server: at boot, the disk is empty.
    DiskEmpty,
    /// Server: a disk operation failed.
    DiskFailed(DiskError),
    /// Client: an operation took too long.
    RequestTimeout(Request),
}

/// Kinds of Raft's events; they come first.
const RAFT: &[&str] = <raft::Event as Kinds>::KINDS;

/// Kinds of all other events. Events of disks and clients count as Raft's.
const OWN: [&str; 4] = [
    "changes directory",
    "joins cluster",
    "leaves cluster",
    "migrates shards",
];

impl Kinds for Event {
    const KINDS: &'static [&'static str] = &concat::<_, { RAFT.len() + OWN.len() }>(RAFT, &OWN);

    fn kind(&self) -> usize {
        let own = match self {
            Event::Raft(_, event) => return event.kind(),
            Event::TornTail => return raft::Event::FindsTornTail.kind(),
            Event::CorruptRecord => return raft::Event::CorruptRecord.kind(),
            Event::DiskEmpty => return raft::Event::DiskIsEmpty.kind(),
            Event::DiskFailed(error) => return raft::Event::DiskFailed(*error).kind(),
            Event::RequestTimeout(_) => {
                let kind = RAFT.iter().position(|name| *name == "client timeout");
                return kind.expect("Raft has that event");
            }
            Event::ChangesDirectory(_) => 0,
            Event::JoinsCluster(_) => 1,
            Event::LeavesCluster(_) => 2,
            Event::MigratesShards(_) => 3,
        };
        RAFT.len() + own
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::Raft(cluster, event) => write!(f, "{cluster}: {event}"),
            Event::ChangesDirectory(directory) => write!(f, "changes directory: {directory}"),
            Event::JoinsCluster(cluster) => write!(f, "joins {cluster}"),
            Event::LeavesCluster(cluster) => write!(f, "leaves {cluster}, which is dissolved"),
            Event::MigratesShards(command) => write!(f, "migrates shards: {command}"),
            Event::TornTail => raft::Event::FindsTornTail.fmt(f),
            Event::CorruptRecord => raft::Event::CorruptRecord.fmt(f),
            Event::DiskEmpty => raft::Event::DiskIsEmpty.fmt(f),
            Event::DiskFailed(error) => raft::Event::DiskFailed(*error).fmt(f),
            Event::RequestTimeout(request) => write!(f, "client timeout: {request}"),
        }
    }
}
