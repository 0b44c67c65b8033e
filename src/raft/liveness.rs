//! Liveness: whether some servers are enough for a group to make progress, while the others are broken for good.

use netsplit::process::Config;
use netsplit::{Cluster, NodeId};

use super::Raft;
use super::inspect::InspectReplica;
use super::log::{Command, Index, Position};
use super::membership::{Members, ServerSet};
use super::message::Message;
use super::server::Role;
use super::storage::{new_member, recover};

/// Whether the core contains a quorum of every membership that can still be in force: the newest one known to be committed,
/// all that were appended since, and all that a leader is going to append for a pending change. A server that has lost its disk
/// counts once it takes part again.
pub(super) fn has_quorums(
    config: &Config<Raft>,
    cluster: &impl Cluster<Raft>,
    core: &[NodeId],
) -> bool {
    let takes_part = |id: &NodeId| match cluster.server(*id) {
        Some(server) => !server.awaits_removal(),
        None => !cluster.disk(*id).records.is_empty(),
    };
    let core: ServerSet = core.iter().copied().filter(takes_part).collect();
    let mut known: Vec<(Index, Members)> = Vec::new();
    let mut committed = Index(0);
    for id in cluster.servers() {
        if let Some(server) = cluster.server(*id) {
            let log = &server.durable.log;
            let all = log.all_members().iter();
            let done = all.clone().filter(|(index, _)| *index <= server.commit);
            committed = committed.max(done.map(|(index, _)| *index).max().unwrap_or_default());
            known.extend(all);
            if let Role::Leader(leader) = &server.role
                && let Some(change) = &leader.pending_conf_change
            {
                let (last, joint) = (log.last().index, config.options.joint_consensus);
                let mut next = server.members();
                let wanted = change.request.voters;
                // The leader may not know yet which servers are down. In the worst case those of the core leave first.
                let is_ready = |id| wanted.contains(id) || !core.contains(id);
                while let Some(step) = next.next_step(wanted, joint, *id, is_ready) {
                    known.push((last, step));
                    next = step;
                }
            }
        } else if let Ok(durable) = recover(cluster.disk(*id).records) {
            known.extend(durable.log.all_members());
        }
    }
    // A leader sends entries before its flush, so after its crash a message may hold their only copy.
    for message in core.iter().flat_map(|id| cluster.messages_in_flight(id)) {
        if let Message::Append { prev, entries, .. } = message {
            for (index, entry) in (prev.index.0 + 1..).zip(entries.iter()) {
                if let Command::ConfChange(members) = entry.command {
                    known.push((Index(index), members));
                }
            }
        }
    }
    let mut in_force = known.iter().filter(|(index, _)| *index >= committed);
    in_force.all(|(_, members)| members.is_quorum(core))
}

/// Server that can vote.
struct Voter {
    id: NodeId,
    last: Position,
    members: Members,
    /// Whether its log reaches the removal of its former self, if it has lost its disk.
    is_electable: bool,
    may_campaign: bool,
}

impl Voter {
    /// None if the server takes no part.
    fn of(cluster: &impl Cluster<Raft>, id: NodeId) -> Option<Voter> {
        if let Some(server) = cluster.server(id) {
            return (!server.awaits_removal()).then(|| Voter {
                id,
                last: server.durable.log.last(),
                members: server.members(),
                is_electable: server.durable.log.last() >= server.member_since,
                may_campaign: server.is_leader() || server.is_promotable(),
            });
        }
        let disk = cluster.disk(id).records;
        let log = recover(disk).ok()?.log;
        let (since, _) = new_member(disk).unwrap_or_default();
        let mut known = log.all_members().iter();
        Some(Voter {
            id,
            last: log.last(),
            members: log.members().1,
            is_electable: log.last() >= since,
            may_campaign: log.last() >= since
                && known.any(|(_, members)| members.all_voters().contains(id)),
        })
    }
}

/// Whether a server of the core can win an election with the votes of the core alone. A learner campaigns only after
/// it has refused a candidate.
pub(super) fn can_elect(cluster: &impl Cluster<Raft>, core: &[NodeId]) -> bool {
    let voters = core.iter().filter_map(|id| Voter::of(cluster, *id));
    let voters: Vec<Voter> = voters.collect();
    let wins = |candidate: &Voter| {
        let granted = voters.iter().filter(|voter| voter.last <= candidate.last);
        let granted: ServerSet = granted.map(|voter| voter.id).collect();
        candidate.members.is_quorum(granted)
    };
    let refuses_candidate = |learner: &Voter| {
        let asks = |it: &&Voter| it.may_campaign && it.members.all_voters().contains(learner.id);
        let mut candidates = voters.iter().filter(asks);
        learner.members.all().contains(learner.id)
            && learner.is_electable
            && candidates.any(|it| it.last < learner.last)
    };
    let campaigns = |voter: &&Voter| voter.may_campaign || refuses_candidate(voter);
    voters.iter().filter(campaigns).any(wins)
}
