//! Requesting side of a comparison: a leader, which compares with session servers, or a follower, which compares with its
//! leader.

use std::sync::Arc;

use netsplit::kv::Key;
use netsplit::{NodeId, Now, Outbox, SortedSet, Time};

use super::super::SessionData;
use super::super::data::{ChangeCause, ChangedRegistration, Data};
use super::super::digest::Sum;
use super::super::events::Event;
use super::super::ids::{Epoch, ProcessId, RegisterId, SlotId, Stamp};
use super::super::message::Message;
use super::super::slot_state::SlotRole;
use super::super::store::{PutResult, Registration};
use super::respond::{SlotContents, summaries};

/// Pending comparison.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum PendingComparison {
    /// Comparison of all slots with a session server, by one digest.
    All,
    /// Comparison of a single slot.
    Slot(SlotComparison),
}

/// Progress of the comparison of a slot.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SlotComparison {
    /// Slot to compare.
    slot: SlotId,
    /// Leader epoch at the start of the comparison.
    leader_epoch: Epoch,
    /// Session process whose registrations are compared; `None` for a follower, which compares all of them with its leader.
    owner: Option<ProcessId>,
    /// Process that has named the services that differ.
    responder: Option<ProcessId>,
    /// Services that differ, in order, once they are known.
    services: Arc<[Key]>,
    /// Last registration that was compared.
    after: Option<RegisterId>,
    /// Upper bound of the pending request.
    up_to: Option<RegisterId>,
    /// Number of registrations that were repaired.
    repaired: usize,
}

/// Result of comparing registrations.
struct ReceivedDiff<'a> {
    process: ProcessId,
    updated: &'a [Registration],
    removed: &'a [(RegisterId, Stamp)],
    more: Option<RegisterId>,
}

impl Data {
    /// Starts all comparisons that are due and not pending.
    pub(in super::super) fn start_due_comparisons(
        &mut self,
        now: Now,
        out: &mut Outbox<SessionData>,
    ) {
        let sessions = self.sessions();
        let options = &self.config.options;
        let (compare, follow) = (
            options.data.session_compare_interval,
            options.data.follower_compare_interval,
        );
        let compares_all = options.rules.compare_sessions && options.rules.digest_first;
        let compares_slots = options.rules.compare_sessions && !options.rules.digest_first;
        let is_due =
            |last: Option<&Time>, every| last.is_none_or(|last| now.mono.since(*last) >= every);
        let mut due_slots: Vec<(SlotId, NodeId, Option<ProcessId>)> = Vec::new();
        for (id, replica) in &self.slots {
            match &replica.role {
                SlotRole::Follower { leader, compared } => {
                    if is_due(compared.as_ref(), follow) {
                        due_slots.push((*id, *leader, None));
                    }
                }
                SlotRole::Leader(progress) if !progress.serves => {
                    let missing = sessions
                        .iter()
                        .filter(|one| !progress.compared.contains(one));
                    due_slots.extend(missing.map(|one| (*id, one.node, Some(*one))));
                }
                SlotRole::Leader(progress) if compares_slots => {
                    let due = sessions
                        .iter()
                        .filter(|one| is_due(progress.last_compared.get(&one.node), compare));
                    due_slots.extend(due.map(|one| (*id, one.node, Some(*one))));
                }
                SlotRole::Leader(_) => {}
            }
        }
        let due = sessions
            .iter()
            .filter(|one| is_due(self.compared.get(&one.node), compare));
        let due: Vec<ProcessId> = due.filter(|_| compares_all).copied().collect();
        for process in due {
            self.compare_all_slots(now, process, out);
        }
        // A restarted session server may be on the list with its old incarnation, and connected with the new one.
        let mut pending = self.pending();
        due_slots.retain(|(slot, _, owner)| pending.insert((*slot, owner.map(|owner| owner.node))));
        for (slot, with, owner) in due_slots {
            self.compare_slot(slot, with, owner, out);
        }
    }

    /// Pending comparisons of single slots: the slot, and the session server; `None` for the leader.
    fn pending(&self) -> SortedSet<(SlotId, Option<NodeId>)> {
        let of = |pending: &PendingComparison| match pending {
            PendingComparison::Slot(comparison) => {
                Some((comparison.slot, comparison.owner.map(|owner| owner.node)))
            }
            PendingComparison::All => None,
        };
        self.calls.iter().filter_map(of).collect()
    }

    /// Compares all served slots with a session process, by one digest.
    fn compare_all_slots(&mut self, now: Now, process: ProcessId, out: &mut Outbox<SessionData>) {
        let served = self.slots.iter().filter(|(_, replica)| replica.serves());
        let mut sum = Sum::default();
        let mut slots = Vec::new();
        for (id, replica) in served {
            slots.push(*id);
            sum.add(replica.store.sum(process));
        }
        if slots.is_empty() {
            return;
        }
        self.compared.insert(process.node, now.mono);
        let timeout = self.config.options.data.timeout;
        let call = self
            .calls
            .start(process.node, PendingComparison::All, timeout, out);
        let slots = slots.into();
        out.send(process.node, Message::Compare { call, slots, sum });
    }

    /// Starts the comparison of a slot.
    fn compare_slot(
        &mut self,
        slot: SlotId,
        with: NodeId,
        owner: Option<ProcessId>,
        out: &mut Outbox<SessionData>,
    ) {
        let Some(replica) = self.slots.get(&slot) else {
            return;
        };
        let service_sums: Arc<[(Key, Sum)]> = match owner {
            Some(process) => replica.store.service_sums(process).collect(),
            None => replica.store.sums().into(),
        };
        let leader_epoch = replica.leader_epoch;
        let with_tombstones = replica.leads() && !replica.serves();
        let comparison = SlotComparison {
            slot,
            leader_epoch,
            owner,
            responder: None,
            services: Arc::default(),
            after: None,
            up_to: None,
            repaired: 0,
        };
        let timeout = self.config.options.data.timeout;
        let call = self
            .calls
            .start(with, PendingComparison::Slot(comparison), timeout, out);
        out.send(
            with,
            Message::Digests {
                call,
                slot,
                leader_epoch,
                with_tombstones,
                service_sums,
            },
        );
    }

    /// Handles responses to comparisons, and requests of followers.
    pub(in super::super) fn on_comparison(
        &mut self,
        now: Now,
        from: NodeId,
        message: Message,
        out: &mut Outbox<SessionData>,
    ) {
        match message {
            Message::Compared {
                call,
                process,
                last,
                sums,
            } if self.calls.complete(call, from, out).is_some() => {
                self.leases.insert(process, now.mono);
                self.last_calls.insert(process, last);
                self.record_alive(process);
                self.compare_differing_slots(process, &sums, out);
            }
            Message::Differing {
                call,
                process,
                last,
                services,
                tombstones,
            } => {
                if let Some(PendingComparison::Slot(mut comparison)) =
                    self.calls.complete(call, from, out)
                    && self.is_current(&comparison)
                {
                    (comparison.responder, comparison.services) = (Some(process), services);
                    self.record_alive(process);
                    if let Some(replica) = self.slots.get_mut(&comparison.slot) {
                        replica.record_calls(process, last);
                    }
                    self.apply_tombstones(now, &comparison, process, &tombstones, out);
                    self.request_summaries(now, (from, process), comparison, out);
                }
            }
            Message::Publishers {
                call,
                process,
                last,
                updated,
                removed,
                tombstones,
                more,
            } => {
                if let Some(PendingComparison::Slot(comparison)) =
                    self.calls.complete(call, from, out)
                    && self.is_current(&comparison)
                {
                    if let Some(replica) = self.slots.get_mut(&comparison.slot) {
                        replica.record_calls(process, last);
                    }
                    self.apply_tombstones(now, &comparison, process, &tombstones, out);
                    let diff = ReceivedDiff {
                        process,
                        updated: &updated,
                        removed: &removed,
                        more,
                    };
                    self.apply_diff(now, from, comparison, &diff, out);
                }
            }
            Message::NotLeader(call) => {
                if let Some(pending) = self.calls.complete(call, from, out) {
                    self.comparison_failed(from, &pending);
                }
            }
            _ => self.on_follower_request(from, message, out),
        }
    }

    /// Applies the tombstones of a session server.
    fn apply_tombstones(
        &mut self,
        now: Now,
        comparison: &SlotComparison,
        process: ProcessId,
        gone: &[(RegisterId, Stamp)],
        out: &mut Outbox<SessionData>,
    ) {
        for (id, stamp) in gone {
            let gone = Registration {
                id: *id,
                content: None,
                stamp: *stamp,
                owner: process,
            };
            self.put(
                now,
                (comparison.slot, ChangeCause::Comparison(process)),
                &gone,
                out,
            );
        }
    }

    /// Starts the comparison of each slot whose digest differs.
    fn compare_differing_slots(
        &mut self,
        process: ProcessId,
        sums: &[(SlotId, Sum)],
        out: &mut Outbox<SessionData>,
    ) {
        let differs = |(slot, sum): &(SlotId, Sum)| {
            let replica = self.slots.get(slot).filter(|replica| replica.serves());
            let differs = replica.is_some_and(|replica| replica.store.sum(process) != *sum);
            differs.then_some(*slot)
        };
        let differing: Vec<SlotId> = sums.iter().filter_map(differs).collect();
        if differing.is_empty() {
            return;
        }
        let pending = self.pending();
        for slot in differing {
            if !pending.contains(&(slot, Some(process.node))) {
                self.compare_slot(slot, process.node, Some(process), out);
            }
        }
    }

    /// Whether role and leader epoch are the same as at the start of the comparison.
    fn is_current(&self, comparison: &SlotComparison) -> bool {
        let replica = self.slots.get(&comparison.slot);
        replica.is_some_and(|replica| {
            replica.leader_epoch == comparison.leader_epoch
                && replica.leads() == comparison.owner.is_some()
        })
    }

    /// Requests the next registrations of the services that differ, or finishes if there are none.
    fn request_summaries(
        &mut self,
        now: Now,
        (with, process): (NodeId, ProcessId),
        mut comparison: SlotComparison,
        out: &mut Outbox<SessionData>,
    ) {
        if comparison.services.is_empty() {
            return self.finish_comparison(now, (with, process), &comparison, out);
        }
        let Some(replica) = self.slots.get(&comparison.slot) else {
            return;
        };
        let after = comparison.after;
        let most = self.config.options.data.compare_batch;
        let (known, up_to) = summaries(
            &replica.store,
            &comparison.services,
            comparison.owner,
            after,
            most,
        );
        comparison.up_to = up_to;
        let (slot, services) = (comparison.slot, Arc::clone(&comparison.services));
        self.batch_sizes.0 = known.len();
        let timeout = self.config.options.data.timeout;
        let call = self
            .calls
            .start(with, PendingComparison::Slot(comparison), timeout, out);
        out.send(
            with,
            Message::Summaries {
                call,
                slot,
                services,
                after,
                up_to,
                known: known.into(),
                with_tombstones: replica.leads() && !replica.serves(),
            },
        );
    }

    /// Applies the differences, and continues after the last compared registration.
    fn apply_diff(
        &mut self,
        now: Now,
        from: NodeId,
        mut comparison: SlotComparison,
        diff: &ReceivedDiff<'_>,
        out: &mut Outbox<SessionData>,
    ) {
        self.batch_sizes.1 = diff.updated.len();
        let process = diff.process;
        let slot = comparison.slot;
        let mut outdated = Vec::new();
        for one in diff.updated {
            match self.put(now, (slot, ChangeCause::Comparison(process)), one, out) {
                PutResult::VisibleChange | PutResult::HiddenChange => comparison.repaired += 1,
                PutResult::Stale => outdated.push((one.id, one.stamp)),
                PutResult::Duplicate => {}
            }
        }
        for (id, stamp) in diff.removed {
            if self.remove_missing(now, &comparison, (process, *id), *stamp) {
                comparison.repaired += 1;
                self.on_visible_change(now, slot, id.service, out);
            }
        }
        if comparison.owner.is_some() {
            self.leases.insert(process, now.mono);
            let rules = &self.config.options.rules;
            if !outdated.is_empty() && rules.forget_outdated && rules.order_by_connection {
                let items = outdated.into();
                out.send(from, Message::Outdated { process, items });
            }
        }
        comparison.after = diff.more.or(comparison.up_to);
        if comparison.after.is_some() {
            self.request_summaries(now, (from, process), comparison, out);
        } else {
            self.finish_comparison(now, (from, process), &comparison, out);
        }
    }

    /// Removes a registration that the other side does not hold. A leader sets a tombstone, a follower does not.
    fn remove_missing(
        &mut self,
        now: Now,
        comparison: &SlotComparison,
        (process, id): (ProcessId, RegisterId),
        stamp: Stamp,
    ) -> bool {
        let Some(replica) = self.slots.get_mut(&comparison.slot) else {
            return false;
        };
        let is_gone = match comparison.owner {
            Some(_) => replica.store.remove(process, id, stamp, now.mono),
            None => {
                let held = replica.store.get(id);
                held.is_some_and(|held| held.stamp == stamp) && replica.store.forget(id)
            }
        };
        if is_gone {
            let cause = ChangeCause::Comparison(process);
            self.changed.push(ChangedRegistration { id, cause });
        }
        is_gone
    }

    /// Finishes the comparison of a slot.
    fn finish_comparison(
        &mut self,
        now: Now,
        (with, process): (NodeId, ProcessId),
        comparison: &SlotComparison,
        out: &mut Outbox<SessionData>,
    ) {
        if comparison.repaired > 0 {
            out.note(Event::Repairs(process, comparison.repaired));
        }
        // The other side has restarted meanwhile, and its new process may differ in other services.
        if comparison.responder != Some(process) {
            return;
        }
        let Some(replica) = self.slots.get_mut(&comparison.slot) else {
            return;
        };
        match &mut replica.role {
            SlotRole::Follower { compared, .. } => *compared = Some(now.mono),
            SlotRole::Leader(progress) => {
                progress.last_compared.insert(with, now.mono);
                if !progress.serves {
                    progress.compared.insert(process);
                    self.serve_compared_slots(now, out);
                }
            }
        }
    }

    /// Handles a failed comparison. It starts again when it is due.
    pub(in super::super) fn comparison_failed(
        &mut self,
        with: NodeId,
        pending: &PendingComparison,
    ) {
        if let PendingComparison::Slot(comparison) = pending
            && let Some(replica) = self.slots.get_mut(&comparison.slot)
            && let Some(progress) = replica.leader_progress()
        {
            *progress.failed_attempts.entry(with).or_default() += 1;
        }
    }
}
