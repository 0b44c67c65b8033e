//! Invariants of data servers of version 5.

use netsplit::invariant::InvariantViolation;
use netsplit::kv::Key;
use netsplit::{Incarnation, NodeId, SortedMap, SortedSet};

use super::super::v5::data::V5Data;

/// Services that each data server had at its last step.
#[derive(Clone, Default)]
pub(super) struct V5Servers(SortedMap<NodeId, (Incarnation, SortedSet<Key>)>);

impl V5Servers {
    pub(super) fn check(&mut self, data: &V5Data, found: &mut Vec<InvariantViolation>) {
        connected_sessions_do_not_expire(data, found);
        let me = data.me;
        let (incarnation, services) = self.0.entry(me.node).or_default();
        if *incarnation != me.incarnation {
            (*incarnation, *services) = (me.incarnation, SortedSet::new());
        }
        if services.len() != data.store.iter().count() {
            let held = data.store.iter().map(|(service, _)| service).collect();
            let before = std::mem::replace(services, held);
            owned_services_are_kept(data, &before, services, found);
        }
    }
}

/// `connected_sessions_do_not_expire`: a data server counts no session process as disconnected that is connected. It would remove
/// the process's registrations.
fn connected_sessions_do_not_expire(data: &V5Data, found: &mut Vec<InvariantViolation>) {
    let mut connected = data.connected.processes();
    if let Some(process) = connected.find(|process| data.disconnected.contains_key(process)) {
        let evidence = format!(
            "{} is about to remove the registrations of {process}, although it is connected",
            data.me
        );
        found.push(InvariantViolation::new(
            "connected_sessions_do_not_expire",
            evidence,
        ));
    }
}

/// `owned_services_are_kept`: a data server drops no service that it owns, first or as a copy.
fn owned_services_are_kept(
    data: &V5Data,
    before: &SortedSet<Key>,
    held: &SortedSet<Key>,
    found: &mut Vec<InvariantViolation>,
) {
    let number = data.config.options.ring.store_nodes;
    let mut dropped = before.iter().filter(|service| !held.contains(*service));
    let owned = |service: &&Key| data.ring.owners(**service, number).contains(&data.me.node);
    if let Some(service) = dropped.find(owned) {
        let evidence = format!(
            "{} dropped {service}, although it is one of its owners",
            data.me
        );
        found.push(InvariantViolation::new("owned_services_are_kept", evidence));
    }
}
