//! Invariants of a data server that takes over a slot, at the step in which it starts to serve it.

use netsplit::NodeId;
use netsplit::invariant::{Cluster, InvariantViolation};

use super::super::SessionData;
use super::super::data::Data;
use super::super::ids::{ProcessId, SlotId, Stamp};
use super::super::publisher_store::SlotPublishers;
use super::super::server::Server;
use super::super::slot_state::SlotReplica;
use super::SessionDataInvariants;
use super::stored_stamps::{Mark, StoredStamps};

impl SessionDataInvariants {
    /// `one_leader_per_slot_epoch`: no two data servers serve a slot under the same leader epoch.
    pub(super) fn one_leader_per_slot_epoch(
        &mut self,
        id: NodeId,
        slot: SlotId,
        data: &Data,
        found: &mut Vec<InvariantViolation>,
    ) {
        if let Some(replica) = data.slots.get(&slot) {
            let leader_epoch = replica.leader_epoch;
            let other = *self.served.entry((slot, leader_epoch)).or_insert(id);
            if other != id {
                let evidence =
                    format!("{other} and {id} both serve {slot} under leader epoch {leader_epoch}");
                found.push(InvariantViolation::new(
                    "one_leader_per_slot_epoch",
                    evidence,
                ));
            }
        }
    }
}

/// Whether a session process is on the list or connected, so that its registrations are live.
pub(super) fn is_known(data: &Data, process: ProcessId) -> bool {
    data.heartbeats.server_list.lists(process)
        || data
            .connected
            .processes()
            .any(|connected| connected == process)
}

/// `served_slot_is_complete`: when a leader starts to serve a slot, it holds all registrations of live session processes that
/// any data server had stored before it became the leader. It may miss later ones until the next comparison.
pub(super) fn served_slot_is_complete(
    cluster: &impl Cluster<SessionData>,
    (id, data): (NodeId, &Data),
    (slot, sessions): (SlotId, &[ProcessId]),
    (stamps, began): (&StoredStamps, Mark),
    found: &mut Vec<InvariantViolation>,
) {
    let rules = &data.config.options.rules;
    let Some(replica) = data.slots.get(&slot) else {
        return;
    };
    if !rules.migrate || rules.serve_without_last_session {
        return;
    }
    for &process in sessions {
        let Some(Server::Session(session)) = cluster.server(process.node) else {
            continue;
        };
        let publishers = session.publishers.in_slot(slot);
        let publishers = publishers.filter(|_| session.me == process);
        for (register, entry) in publishers.into_iter().flat_map(SlotPublishers::iter) {
            let is_newer = |stamp: &Stamp| *stamp >= entry.stamp;
            let held = replica.store.get(register).map(|held| held.stamp);
            let was_stored = || stamps.newest_before(began, register).is_some_and(is_newer);
            if held.as_ref().is_some_and(is_newer) || !was_stored() {
                continue;
            }
            // A newer state has replaced this one, and expired with its session process.
            if held.is_none() && stamps.newest_at(id, register) > Some(&entry.stamp) {
                continue;
            }
            let held = held.map_or("nothing".into(), |held| held.to_string());
            let evidence = format!(
                "{id} starts to serve {slot} with {held} of {register}, but {process} holds {}, which was stored before {id} became the leader",
                entry.stamp
            );
            found.push(InvariantViolation::new("served_slot_is_complete", evidence));
        }
    }
}

/// Owners of a replica's registrations whose session process is not running.
pub(super) fn dead_owners(
    cluster: &impl Cluster<SessionData>,
    replica: &SlotReplica,
) -> Vec<ProcessId> {
    let is_dead = |owner: &ProcessId| match cluster.server(owner.node) {
        Some(Server::Session(session)) => session.me != *owner,
        _ => true,
    };
    replica.store.owners().filter(is_dead).collect()
}

/// `dead_copies_are_not_served`: a leader serves no registrations of a session process that was dead before its leader epoch
/// began. Their clients may have changed or withdrawn them elsewhere.
pub(super) fn dead_copies_are_not_served(
    (id, data): (NodeId, &Data),
    slot: SlotId,
    dead: &[ProcessId],
    found: &mut Vec<InvariantViolation>,
) {
    let rules = &data.config.options.rules;
    let Some(replica) = data.slots.get(&slot) else {
        return;
    };
    if !rules.clean_before_serving || !rules.migrate || rules.serve_without_last_session {
        return;
    }
    let mut owners = replica.store.owners();
    if let Some(owner) = owners.find(|owner| dead.contains(owner)) {
        let evidence = format!(
            "{id} starts to serve {slot} with registrations of {owner}, which was dead before {id} became the leader"
        );
        found.push(InvariantViolation::new(
            "dead_copies_are_not_served",
            evidence,
        ));
    }
}
