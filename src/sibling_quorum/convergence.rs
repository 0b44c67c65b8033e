//! Convergence: when the recovery phase is over, every backup has the state of the recorded primary, and serves reads. No node
//! is still joining, and no backup is still to be removed.

use netsplit::{Cluster, Divergence, NodeId, divergence};

use super::SiblingQuorum;
use super::group_config::GroupConfig;
use super::message::GroupId;
use super::primary::PrimaryState;
use super::progress::{MemberState, Progress};
use super::replica::{Replica, ReplicaRole};
use super::server::Server;

/// Replica of a group at a node that is up.
pub(super) fn replica(
    cluster: &impl Cluster<SiblingQuorum>,
    node: NodeId,
    group: GroupId,
) -> Option<&Replica> {
    match cluster.server(node)? {
        Server::Node(node) => node.replicas.get(group.0 as usize),
        Server::Controller(_) => None,
    }
}

/// Newest configuration of a group that any running controller knows.
pub(super) fn recorded(
    cluster: &impl Cluster<SiblingQuorum>,
    group: GroupId,
) -> Option<GroupConfig> {
    let controllers = cluster.up().filter_map(|(_, server)| match server {
        Server::Controller(controller) => controller.groups.get(group.0 as usize),
        Server::Node(_) => None,
    });
    let newest = controllers.max_by_key(|controller| {
        let known = &controller.known;
        (
            known.epoch,
            known.rank(controller.location()),
            controller.version,
        )
    });
    newest.map(|controller| controller.known.clone())
}

/// Entries that sound members lack, as their primaries know it, less the parts of state transfers that have arrived. One entry
/// outweighs the parts.
pub(super) fn backlog(cluster: &impl Cluster<SiblingQuorum>) -> u64 {
    let of_replica = |replica: &Replica| {
        let ReplicaRole::Primary(state) = &replica.role else {
            return 0;
        };
        let of_member = |member: &Progress| {
            let (entries, parts) = match member.member_state {
                MemberState::StateTransfer { part, .. } => (0, part),
                MemberState::Replay { upto, .. } => (upto.0, 0),
                MemberState::Learner | MemberState::Voter => (member.matched.0, 0),
            };
            let missing = replica.durable.log.last().seq.0.saturating_sub(entries);
            (missing << 24).saturating_sub(parts)
        };
        state
            .progress
            .iter()
            .filter(|it| cluster.is_sound(it.id))
            .map(of_member)
            .sum()
    };
    let of_server = |(_, server): (NodeId, &Server)| match server {
        Server::Node(node) => node.replicas.iter().map(of_replica).sum(),
        Server::Controller(_) => 0,
    };
    let sound = cluster.up().filter(|(id, _)| cluster.is_sound(*id));
    sound.map(of_server).sum()
}

/// Checks that all groups have converged.
///
/// # Errors
/// The first difference.
pub(super) fn check(cluster: &impl Cluster<SiblingQuorum>) -> Result<(), Divergence> {
    let mut sound = cluster.servers().iter().filter(|id| cluster.is_sound(**id));
    if let Some(id) = sound.find(|id| cluster.server(**id).is_none()) {
        return Err(divergence!([id], "{id} is down"));
    }
    let groups = cluster.up().find_map(|(_, server)| match server {
        Server::Node(node) => Some(node.replicas.len() as u32),
        Server::Controller(_) => None,
    });
    let mut groups = (0..groups.unwrap_or(0)).map(GroupId);
    groups.try_for_each(|group| check_group(cluster, group))
}

/// Checks that the recorded primary serves, and that all its backups have the same log and resources.
fn check_group(cluster: &impl Cluster<SiblingQuorum>, group: GroupId) -> Result<(), Divergence> {
    let config = recorded(cluster, group).ok_or("no controller knows the configuration")?;
    let id = config
        .primary
        .ok_or_else(|| divergence!([], "{group} has no primary"))?;
    let primary = replica(cluster, id, group).ok_or_else(|| divergence!([id], "{id} is down"))?;
    let ReplicaRole::Primary(state) = &primary.role else {
        return Err(divergence!(
            [id],
            "{id} is recorded as the primary of {group}, but has not become it"
        ));
    };
    let last = primary.durable.log.last();
    if state.epoch != config.epoch || primary.accepted != last.seq {
        return Err(divergence!(
            [id],
            "{id} has accepted {} of {last} in epoch {}, and epoch {} is recorded",
            primary.accepted,
            state.epoch,
            config.epoch
        ));
    }
    if state.backups != config.backups || state.change.is_some() {
        return Err(divergence!(
            [id],
            "{id} has not finished a membership change"
        ));
    }
    for backup in config.backups.iter().filter(|id| cluster.is_sound(**id)) {
        let is_voter = |one: &Progress| one.id == *backup && one.member_state == MemberState::Voter;
        let replica = replica(cluster, *backup, group)
            .ok_or_else(|| divergence!([backup], "{backup} is down"))?;
        let end = replica.durable.log.last();
        let is_level = (end, replica.accepted) == (last, last.seq)
            && replica.durable.copy == Some(config.copy(*backup));
        if !is_level || !state.progress.iter().any(is_voter) {
            return Err(divergence!(
                [backup, id],
                "the log of {backup} ends at {end}, accepted up to {}; that of the primary {id} ends at {last}",
                replica.accepted
            ));
        }
        let follows = matches!(replica.role, ReplicaRole::Backup(Some(known)) if known == id);
        if !follows || !replica.is_voter {
            return Err(divergence!(
                [backup, id],
                "{backup} does not know that it is a backup of {id}, and serves no reads"
            ));
        }
        if replica.machine.hash() != primary.machine.hash() && primary.rules().hashes {
            return Err(divergence!(
                [backup, id],
                "the resources of {backup} differ from those of the primary {id}"
            ));
        }
    }
    check_changes(cluster, primary, state)
}

/// Checks that the primary has finished all membership changes that it can: a change needs responses.
fn check_changes(
    cluster: &impl Cluster<SiblingQuorum>,
    primary: &Replica,
    state: &PrimaryState,
) -> Result<(), Divergence> {
    let mut progress = state.progress.iter();
    let joins =
        |one: &&Progress| one.member_state != MemberState::Voter && cluster.is_sound(one.id);
    if let Some(one) = progress.find(joins) {
        return Err(divergence!(
            [one.id, primary.me],
            "{} is still joining {}",
            one.id,
            primary.me
        ));
    }
    // The last backup stays.
    let can_remove =
        state.backups.len() > 1 && state.backups.iter().all(|id| cluster.is_sound(*id));
    match state.removals.first().filter(|_| can_remove) {
        Some(node) => Err(divergence!(
            [primary.me, node],
            "{} still has to remove {node}",
            primary.me
        )),
        None => Ok(()),
    }
}
