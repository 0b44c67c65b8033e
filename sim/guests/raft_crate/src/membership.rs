//! Conversion of server ids and memberships between the crate and this project.
//!
//! The crate applies a change when its entry is applied, this project's own Raft when the entry is appended. Each change is
//! therefore computed by both, and the results are compared.

use ::raft::eraftpb::{
    ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, ConfState,
};
use netsplit::NodeId;
use netsplit_raft::membership::{ConfChange, Members, ServerSet};

/// Converts an id of the crate, where 0 means none.
pub(crate) fn node_id(id: u64) -> Option<NodeId> {
    (id > 0).then(|| NodeId::server(id as u32))
}

/// Converts a server's name to an id of the crate.
pub(crate) fn raft_id(server: NodeId) -> u64 {
    u64::from(server.number())
}

/// The change to propose to the crate to get from one membership to another. The crate leaves a joint configuration by
/// itself.
pub(crate) fn conf_change(from: Members, to: Members) -> ConfChangeV2 {
    let mut change = ConfChangeV2::default();
    if from.is_joint() {
        return change;
    }
    for server in from.all().union(to.all()).iter() {
        let wanted = change_type(&to, server);
        if change_type(&from, server) != wanted {
            let mut single = ConfChangeSingle::default();
            single.set_change_type(wanted);
            single.node_id = raft_id(server);
            change.mut_changes().push(single);
        }
    }
    if to.is_joint() {
        change.set_transition(ConfChangeTransition::Implicit);
    }
    change
}

/// The change that gives a server its role in a membership.
fn change_type(members: &Members, server: NodeId) -> ConfChangeType {
    if members.voters.contains(server) {
        ConfChangeType::AddNode
    } else if members.learners.union(members.demoted).contains(server) {
        ConfChangeType::AddLearnerNode
    } else {
        ConfChangeType::RemoveNode
    }
}

/// The membership after a change.
pub(crate) fn apply_change(members: Members, change: &ConfChangeV2) -> Members {
    let convert = |single: &ConfChangeSingle| {
        let server = node_id(single.node_id).expect("a change names a server");
        match single.get_change_type() {
            ConfChangeType::AddNode => ConfChange::AddVoter(server),
            ConfChangeType::AddLearnerNode => ConfChange::AddLearner(server),
            ConfChangeType::RemoveNode => ConfChange::Remove(server),
        }
    };
    let changes: Vec<ConfChange> = change.changes.iter().map(convert).collect();
    let next = if changes.is_empty() {
        members.leave_joint()
    } else if change.get_transition() == ConfChangeTransition::Auto {
        members.change(&changes)
    } else {
        members.enter_joint(&changes)
    };
    next.expect("a leader appends only valid changes")
}

/// Converts a membership of the crate.
pub(crate) fn from_conf_state(state: &ConfState) -> Members {
    let servers = |ids: &[u64]| ids.iter().copied().filter_map(node_id).collect();
    Members {
        voters: servers(state.get_voters()),
        outgoing: servers(state.get_voters_outgoing()),
        learners: servers(state.get_learners()),
        demoted: servers(state.get_learners_next()),
    }
}

/// Converts a membership for the crate.
pub(crate) fn to_conf_state(members: Members) -> ConfState {
    let ids = |servers: ServerSet| servers.iter().map(raft_id);
    let mut state = ConfState::from((ids(members.voters), ids(members.learners)));
    state.mut_voters_outgoing().extend(ids(members.outgoing));
    state.mut_learners_next().extend(ids(members.demoted));
    state.auto_leave = members.is_joint();
    state
}
