//! Convergence: after recovery, all servers have applied the leader's whole log, and the leader knows it.

use std::rc::Rc;

use netsplit::{Cluster, Divergence, NodeId, divergence};
use netsplit_async::Async;

use crate::invariants::joint;
use crate::mode::OpenRaft;
use crate::replica::Replica;

/// The leader. If several servers claim to lead, it is the one with the newest term.
fn leader(cluster: &impl Cluster<Async<OpenRaft>>) -> Option<(NodeId, Rc<Replica>)> {
    let replicas = cluster.servers().iter();
    let replicas = replicas.filter_map(|id| Some((*id, Replica::of(cluster, *id)?)));
    let leaders = replicas.filter(|(_, replica)| replica.metrics().state.is_leader());
    leaders.max_by_key(|(_, replica)| {
        let metrics = replica.metrics();
        (metrics.current_term, metrics.id)
    })
}

/// Checks every server that must recover. All are members: those that do not vote are learners.
///
/// # Errors
/// The first difference.
pub(crate) fn check(cluster: &impl Cluster<Async<OpenRaft>>) -> Result<(), Divergence> {
    let Some((leader, replica)) = leader(cluster) else {
        return Err("there is no leader".into());
    };
    let leading = replica.metrics();
    let members = &leading.membership_config;
    let voters = members.membership().get_joint_config();
    if voters.len() > 1 {
        return Err(divergence!(
            [leader],
            "the voters are still {}",
            joint(voters)
        ));
    }
    let end = leading.last_log_index;
    let servers = cluster.servers().iter();
    for id in servers.filter(|id| cluster.is_sound(**id)) {
        let Some(replica) = Replica::of(cluster, *id) else {
            return Err(divergence!([id], "{id} is down"));
        };
        let metrics = replica.metrics();
        let applied = metrics.last_applied.map(|last| last.index);
        if applied != end || metrics.last_log_index != end {
            return Err(divergence!(
                [id, leader],
                "{id} has applied {}, and its log ends at {}; that of {leader}, the leader, ends at {}",
                display(applied),
                display(metrics.last_log_index),
                display(end)
            ));
        }
        if metrics.membership_config != *members {
            return Err(divergence!(
                [id, leader],
                "{id} has the members {}, and {leader}, the leader, has {members}",
                metrics.membership_config
            ));
        }
    }
    for (id, number) in cluster.servers().iter().zip(1..) {
        let matching = leading.replication.as_ref();
        let matching = matching.and_then(|matching| *matching.get(&number)?);
        if cluster.is_sound(*id) && matching.map(|last| last.index) != end {
            return Err(divergence!(
                [leader, id],
                "{id} has the whole log, up to {}, and {leader}, the leader, knows of {}",
                display(end),
                display(matching.map(|last| last.index))
            ));
        }
    }
    Ok(())
}

fn display(index: Option<u64>) -> String {
    index.map_or_else(|| "nothing".into(), |index| format!("entry {index}"))
}
