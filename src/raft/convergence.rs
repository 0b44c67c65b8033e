//! Convergence: after recovery, all members have the leader's log and have committed it.

use netsplit::{Cluster, Divergence, NodeId, divergence};

use super::Raft;
use super::inspect::{InspectReplica, RaftSystem};

/// The leader of a group. If several servers claim to lead, it is the one with the newest term.
pub fn leader<M: RaftSystem>(cluster: &impl Cluster<M>) -> Option<(NodeId, &M::Server)> {
    let leaders = cluster.up().filter(|(_, server)| server.is_leader());
    leaders.max_by_key(|(_, server)| server.durable().term)
}

/// Number of entries that the servers that must recover lack, of the longest of their logs.
pub fn missing_entries<M: RaftSystem>(cluster: &impl Cluster<M>) -> u64 {
    let sound = cluster.up().filter(|(id, _)| cluster.is_sound(*id));
    let ends = sound.map(|(_, server)| server.durable().log.last().index.0);
    let ends: Vec<u64> = ends.collect();
    let longest = ends.iter().copied().max().unwrap_or_default();
    ends.iter().map(|end| longest - end).sum()
}

/// Number of snapshot items that the servers that must recover have received, and not installed yet.
pub fn received_items(cluster: &impl Cluster<Raft>) -> u64 {
    let sound = cluster.up().filter(|(id, _)| cluster.is_sound(*id));
    let receivers = sound.filter_map(|(_, server)| server.snapshot_receiver.as_ref());
    receivers.map(|receiver| receiver.items.len() as u64).sum()
}

/// Backlog that shrinks with the missing entries, and with each item of a snapshot that is going to bring them. One entry
/// outweighs the items, so that the backlog also shrinks when a snapshot is installed.
pub fn backlog(missing_entries: u64, received_items: u64) -> u64 {
    missing_entries
        .saturating_mul(1 << 24)
        .saturating_sub(received_items)
}

/// Checks that every member that must recover ([`Cluster::is_sound`]) has the leader's log and has committed all of it.
///
/// # Errors
/// The first difference.
pub fn check<M: RaftSystem>(cluster: &impl Cluster<M>) -> Result<(), Divergence> {
    let Some((leader, server)) = leader(cluster) else {
        return Err("there is no leader".into());
    };
    let (term, end) = (server.durable().term, server.durable().log.last());
    let members = server.members();
    if members.is_joint() {
        return Err(divergence!(
            [leader],
            "the membership is still joint: {members}"
        ));
    }
    for id in members.all().iter().filter(|id| cluster.is_sound(*id)) {
        let Some(server) = cluster.server(id) else {
            return Err(divergence!([id], "{id} is down"));
        };
        let last = server.durable().log.last();
        if last != end {
            return Err(divergence!(
                [id, leader],
                "the log of {id} ends at {last}, that of {leader}, leader of term {term}, at {end}"
            ));
        }
        if server.commit() != last.index {
            return Err(divergence!(
                [id],
                "{id} has committed up to {}, its log ends at {}",
                server.commit(),
                last.index
            ));
        }
    }
    Ok(())
}
