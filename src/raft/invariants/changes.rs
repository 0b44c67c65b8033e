//! Changes of a server that the invariants look at. Half of all steps only receive a heartbeat or its response, and change none of it.

use netsplit::NodeId;
use netsplit::invariant::Cluster;

use super::super::inspect::{InspectReplica, RaftSystem};
use super::super::log::Index;

/// State of the servers after their last steps.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Changes {
    /// By the number of the server.
    last: Vec<Seen>,
}

/// State of a server as plain numbers, which takes the least time to compare.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
struct Seen {
    /// Incarnation, role, term and vote.
    election: [u64; 4],
    /// Commit index, end and beginning of the log, end of the snapshot.
    log: [u64; 5],
    /// Generation and number of records of the disk; none before the first step.
    disk: Option<(u32, usize)>,
}

/// What has changed since the last step of a server.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Changed {
    /// Whether it has restarted, or its role, term or vote is another one.
    pub(super) election: bool,
    /// Whether its commit index, log or snapshot has changed.
    pub(super) log: bool,
    /// Whether its disk has another file or more records.
    pub(super) disk: bool,
}

impl Changed {
    fn any(self) -> bool {
        self.election || self.log || self.disk
    }
}

impl Changes {
    pub(super) fn of<M: RaftSystem>(&mut self, cluster: &impl Cluster<M>, node: NodeId) -> Changed {
        let (life, disk) = (cluster.life(node).0.into(), cluster.disk(node));
        let disk = Some((disk.generation, disk.records.len()));
        let (mut election, mut log) = ([life, 0, 0, 0], [0; 5]);
        if let Some(server) = cluster.server(node) {
            let durable = server.durable();
            let (last, base) = (durable.log.last(), durable.log.base().index.0);
            let vote = durable.vote.map_or(0, |id| id.number().into());
            let role = if server.is_leader() { 2 } else { 1 };
            let snapshot = durable.snapshot.as_ref();
            let covered = snapshot.map_or(Index(0), |snapshot| snapshot.last.index).0;
            election = [life, role, durable.term.0, vote];
            log = [server.commit().0, last.term.0, last.index.0, base, covered];
        }
        let number = node.number() as usize;
        if self.last.len() < number {
            self.last.resize(number, Seen::default());
        }
        let before = &mut self.last[number - 1];
        let changed = Changed {
            election: differ(before.election, election),
            log: differ(before.log, log),
            disk: before.disk != disk,
        };
        if changed.any() {
            *before = Seen {
                election,
                log,
                disk,
            };
        }
        changed
    }
}

/// Whether two lists of numbers differ. `!=` would store both and call `memcmp`.
#[inline]
fn differ<const N: usize>(one: [u64; N], other: [u64; N]) -> bool {
    (0..N).fold(0, |bits, place| bits | (one[place] ^ other[place])) != 0
}
