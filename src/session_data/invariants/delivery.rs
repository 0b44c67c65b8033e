//! Invariants of the messages between session and data servers: their order and their repetition, and the connections that they
//! need.

use netsplit::invariant::{Cluster, InvariantViolation};
use netsplit::{NodeId, SortedMap};

use super::super::SessionData;
use super::super::connection::Connection;
use super::super::data::{ChangeCause, Data};
use super::super::ids::{CallId, ProcessId, SlotId};
use super::super::session::Session;

/// Calls between one data process and session servers.
#[derive(Clone, Default)]
pub(super) struct Calls {
    /// Last call of each session process whose batch was applied, by slot.
    applied: SortedMap<(SlotId, ProcessId), CallId>,
    /// For each pending notification and some that have ended, how often it was sent.
    notified: SortedMap<CallId, u32>,
}

impl Calls {
    pub(super) fn check(&mut self, data: &Data, found: &mut Vec<InvariantViolation>) {
        if data.config.options.rules.in_order {
            self.batches_apply_in_order(data, found);
        }
        self.notifications_end(data, found);
    }

    /// Forgets the batches of slots that a new slot table has taken away.
    pub(super) fn on_slot_table(&mut self, data: &Data) {
        self.applied
            .retain(|(slot, _), _| data.slots.contains_key(slot));
    }

    /// `batches_apply_in_order`: a data server applies no batch of a session process that is older than another one, or than the
    /// last comparison. It would bring back registrations that were withdrawn since.
    fn batches_apply_in_order(&mut self, data: &Data, found: &mut Vec<InvariantViolation>) {
        if let Some((slot, process, call)) = data.applied {
            let last = self.applied.entry((slot, process)).or_insert(call);
            // A step that applies a batch ends no comparison.
            let newest = (*last).max(data.last_calls.get(&process).copied().unwrap_or(call));
            *last = call.max(*last);
            if newest > call {
                let evidence = format!(
                    "{} applied the batch of call {} of {process} to {slot}, but call {} was reflected before",
                    data.me, call.0, newest.0
                );
                found.push(InvariantViolation::new("batches_apply_in_order", evidence));
            }
        }
        // The last calls of a session process are forgotten with its lease.
        if data
            .changed
            .iter()
            .any(|one| one.cause == ChangeCause::Lease)
        {
            self.applied.clear();
        }
    }

    /// `notifications_end`: a data server sends a notification again only as often as its option allows. Otherwise it would send to
    /// a dead session server for ever.
    fn notifications_end(&mut self, data: &Data, found: &mut Vec<InvariantViolation>) {
        let most = data.config.options.data.notice_retries + 1;
        for call in &data.notified {
            let sent = self.notified.entry(*call).or_default();
            *sent += 1;
            if *sent > most {
                let evidence = format!(
                    "{} sent the notification of call {} {sent} times ({most} allowed)",
                    data.me, call.0
                );
                found.push(InvariantViolation::new("notifications_end", evidence));
            }
        }
        // Ended ones are removed in bulk: to look for each would take time for each session server.
        if !data.notified.is_empty() && self.notified.len() > 2 * data.notifications.len() {
            self.notified
                .retain(|call, _| data.notifications.contains_key(call));
        }
    }
}

/// `live_connections_kept`: a client or session server gives up an established connection only after unanswered pings. Each lost
/// connection removes its registrations for a while.
pub(super) fn live_connections_kept(
    cluster: &impl Cluster<SessionData>,
    clients: &[NodeId],
    (id, session): (NodeId, &Session),
    found: &mut Vec<InvariantViolation>,
) {
    let allowed = session.config.options.client.misses;
    let clients = clients.iter();
    let clients = clients.filter_map(|id| Some((*id, cluster.client(*id)?.given_up?)));
    let own = session
        .connections
        .data
        .given_up
        .map(|given_up| (id, given_up));
    for (opener, given_up) in clients.chain(own) {
        if let Connection::Up { stream, misses } = given_up
            && misses <= allowed
        {
            let evidence = format!(
                "{opener} gave up {stream} with its count of unanswered pings at {misses} ({allowed} allowed)"
            );
            found.push(InvariantViolation::new("live_connections_kept", evidence));
        }
    }
}
