//! The master's lease: what it says of the replica, and how long a master trusts it.

use netsplit::{Cluster, Incarnation, InvariantViolation, NodeId, SortedMap, Time};
use netsplit_common::register::Version;

use super::super::StickySession;
use super::super::database::Database;
use super::super::ids::ProcessId;
use super::super::master::MasterState;
use super::super::master_lease::MasterLease;
use super::super::server::Server;
use super::client_progress::missing_writes;
use super::{LEASE_FROM_REQUEST, LEASE_GROWS, NO_OVERLAP, REPLICA_COMPLETENESS};

/// Leases that databases have seen.
#[derive(Clone, Debug, Default)]
pub(super) struct SeenLeases {
    /// Newest version that each database has seen.
    checked: SortedMap<NodeId, Version>,
    /// Newest version of all.
    newest: Option<(Version, MasterLease)>,
    /// Whether masters lease milliseconds to servers.
    leases_ids: bool,
}

impl SeenLeases {
    /// Checks the lease that a database has seen last, if it is another than before.
    pub(super) fn check(
        &mut self,
        cluster: &impl Cluster<StickySession>,
        me: ProcessId,
        database: &Database,
        found: &mut Vec<InvariantViolation>,
    ) {
        self.leases_ids = database.config.options.rules.grants;
        let Some((version, lease)) = database.lease.map(|seen| (seen.version, seen.lease)) else {
            return;
        };
        if self.checked.insert(me.node, version) == Some(version) {
            return;
        }
        if let Some((known, before)) = self.newest
            && known < version
            && (lease.epoch, lease.timeline, lease.ids_until)
                != (
                    lease.epoch.max(before.epoch),
                    lease.timeline.max(before.timeline),
                    lease.ids_until.max(before.ids_until),
                )
        {
            let evidence = format!(
                "the lease went from epoch {}, timeline {} and ids up to {} to epoch {}, timeline {} and ids up to {}",
                before.epoch,
                before.timeline,
                before.ids_until,
                lease.epoch,
                lease.timeline,
                lease.ids_until
            );
            found.push(InvariantViolation::new(LEASE_GROWS, evidence));
        }
        if self.newest.is_none_or(|(known, _)| known < version) {
            self.newest = Some((version, lease));
        }
        let options = &database.config.options;
        // With a rule switched off, the checkers must find the loss by themselves.
        let is_guaranteed = options.database.synchronous_commit
            && options.rules.promote_complete_only
            && options.rules.session_tombstones;
        if lease.replica_complete && is_guaranteed {
            check_replica(cluster, me, (database, &lease), found);
        }
    }
}

impl SeenLeases {
    /// Millisecond up to which masters may have leased ids; none if servers make ids without a lease.
    pub(super) fn ids_until(&self) -> Option<u64> {
        let newest = self.newest.filter(|_| self.leases_ids);
        newest.map(|(_, lease)| lease.ids_until)
    }
}

/// When each database has requested its lease last.
#[derive(Clone, Debug, Default)]
pub(super) struct LeaseRequests(SortedMap<NodeId, (Incarnation, Time)>);

impl LeaseRequests {
    /// Compares the lease that a master trusts with its last request.
    pub(super) fn check(
        &mut self,
        me: ProcessId,
        database: &Database,
        found: &mut Vec<InvariantViolation>,
    ) {
        let options = &database.config.options;
        let known = self.0.get(&me.node);
        let known = known.filter(|(incarnation, _)| *incarnation == me.incarnation);
        if let Some(master) = &database.master
            && let Some((_, requested)) = known
            && options.rules.lease
            && master.lease_until > *requested + options.database.leader_lease
        {
            let evidence = format!(
                "{me} requested the lease at {requested} by its clock for {}, but trusts it until {}",
                options.database.leader_lease, master.lease_until
            );
            found.push(InvariantViolation::new(LEASE_FROM_REQUEST, evidence));
        }
        if let Some(pending) = &database.pending {
            self.0.insert(me.node, (me.incarnation, pending.since));
        }
    }
}

/// While the lease calls the replica complete, replies wait for the replica, and it has all that clients have seen.
fn check_replica(
    cluster: &impl Cluster<StickySession>,
    me: ProcessId,
    (database, lease): (&Database, &MasterLease),
    found: &mut Vec<InvariantViolation>,
) {
    let epoch = database.master.as_ref().map(|master| master.epoch);
    let is_alone = |master: &MasterState| master.replica.sync_from.is_none();
    if epoch == Some(lease.epoch) && database.master.as_ref().is_some_and(is_alone) {
        let evidence = format!(
            "the lease of {me} calls {} complete, but replies do not wait for it",
            database.peer
        );
        found.push(InvariantViolation::new(REPLICA_COMPLETENESS, evidence));
    }
    let Some(Server::Database(replica)) = cluster.server(database.peer) else {
        return;
    };
    // A replica that has lost its disk knows that it may not become master.
    if epoch != Some(lease.epoch) || replica.lost_disk {
        return;
    }
    let clients = cluster.clients().iter();
    let mut clients = clients.filter_map(|client| cluster.client(*client));
    let missing =
        clients.find_map(|client| missing_writes(client, lease.timeline, &replica.log.state));
    if let Some(missing) = missing {
        let evidence = format!(
            "the lease of {me} calls {} complete, which has {missing}",
            database.peer
        );
        found.push(InvariantViolation::new(REPLICA_COMPLETENESS, evidence));
    }
}

/// A master does not trust its lease any more when another one has begun.
pub(super) fn check_overlap(
    me: ProcessId,
    database: &Database,
    newest: Option<(&u32, &ProcessId)>,
    found: &mut Vec<InvariantViolation>,
) {
    let (Some(master), Some((epoch, other))) = (&database.master, newest) else {
        return;
    };
    if *epoch > master.epoch
        && database.config.options.rules.lease
        && master.last_step.0 < master.lease_until
    {
        let evidence = format!(
            "{me} is master of epoch {} for {} more, but {other} has begun epoch {epoch}",
            master.epoch,
            master.lease_until.since(master.last_step.0)
        );
        found.push(InvariantViolation::new(NO_OVERLAP, evidence));
    }
}
