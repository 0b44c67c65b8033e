//! Invariant of the stamps that order the states of a registration.

use netsplit::invariant::InvariantViolation;
use netsplit::{Incarnation, NodeId, SortedMap};

use super::super::ids::{ProcessId, RegisterId};
use super::super::store::StoredRegistration;

/// Session process that each client connection leads to: a client process numbers its connections.
#[derive(Clone, Default)]
pub(super) struct ConnectionOwners(SortedMap<(NodeId, Incarnation, u32), ProcessId>);

impl ConnectionOwners {
    /// `connections_have_one_owner`: all states that came over one connection of a client belong to one session process.
    /// Otherwise a state could outrank those of a later connection, and a live client would not be shown.
    pub(super) fn check(
        &mut self,
        (id, register): (NodeId, RegisterId),
        stored: &StoredRegistration,
        found: &mut Vec<InvariantViolation>,
    ) {
        let connection = stored.stamp.connection;
        let key = (register.client, register.incarnation, connection);
        let owner = *self.0.entry(key).or_insert(stored.owner);
        if owner != stored.owner {
            let evidence = format!(
                "{id} stores {register} {} of {}, but connection {connection} of this client leads to {owner}",
                stored.stamp, stored.owner
            );
            found.push(InvariantViolation::new(
                "connections_have_one_owner",
                evidence,
            ));
        }
    }
}
