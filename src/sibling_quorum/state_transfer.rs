//! State transfer: the primary sends a joining node all resources and then the updates that were logged meanwhile. The node
//! replays these, and becomes a backup.
//!
//! ```text
//!   m1 (primary)                             m4 (joining)
//!   updates must be replayed from here on
//!   |--- state_transfer 0: k0..k511 as of 17 --->|
//!   |<-- state_transfer_ack 0 -------------------|
//!   |--- state_transfer 1: k512.. as of 23 ----->|
//!   |<-- state_transfer_ack 1 -------------------|
//!   |--- replay after 16: 17, 18, .. ----------->|   skips 17 if it updates k3: the copy contains it
//!   |--- activate at 31 ------------------------>|   write everything, flush
//!   |<-- active at 31 ---------------------------|   counts once the controllers have recorded the node
//! ```

use netsplit::kv::Key;
use netsplit::process::Size;
use netsplit::{Incarnation, NodeId, Now, Outbox};

use super::SiblingQuorum;
use super::events::Event;
use super::group_config::CopyId;
use super::log::{Command, Entries, Log, Position, Seq};
use super::message::{Payload, ProbeResult, Timer, TransferStep};
use super::options::Rules;
use super::progress::{MemberState, ReplicationState};
use super::replica::{Replica, ReplicaRole};
use super::state_machine::{Resources, StateMachine, size_of_resources};
use super::storage::Record;

/// Progress of a state transfer at the joining node. It is in memory only: after a restart the transfer begins again.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct StateTransferReceiver {
    /// Id of the copy that is transferred.
    pub(super) copy: CopyId,
    /// Number of the next part.
    next_part: u64,
    /// Resources received so far.
    machine: StateMachine,
    /// For each part, its last key and the log position of its state, ordered by key.
    pub(super) parts: Vec<(Key, Seq)>,
    /// Log position at which there were no resources behind the last key; none until the last part has arrived.
    pub(super) end_as_of: Option<Seq>,
    /// True if a part, a probe or the next replay was received since [`StateTransferReceiver::take_recently_active`].
    recently_active: bool,
    /// Position up to which updates are replayed; none before the first replay.
    replayed: Option<Seq>,
}

impl StateTransferReceiver {
    fn new(copy: CopyId) -> StateTransferReceiver {
        StateTransferReceiver {
            copy,
            next_part: 0,
            machine: StateMachine::default(),
            parts: Vec::new(),
            end_as_of: None,
            recently_active: true,
            replayed: None,
        }
    }

    /// Log position of the received state of a resource, whether the resource existed or not.
    fn as_of(&self, key: Key) -> Seq {
        let place = self.parts.partition_point(|(last, _)| *last < key);
        let as_of = self.parts.get(place).map(|(_, as_of)| *as_of);
        as_of.or(self.end_as_of).unwrap_or_default()
    }

    /// Log position of the oldest part; none until all have arrived.
    ///
    /// The primary goes by acknowledgements, which a former incarnation of this node may have sent. After a restart, late
    /// duplicates can bring the first parts again, and the primary's next message does not follow them.
    fn complete_as_of(&self) -> Option<Seq> {
        let parts = self.parts.iter().map(|(_, as_of)| *as_of);
        self.end_as_of.map(|end| parts.fold(end, Seq::min))
    }

    fn expects_replay(&self, prev: Seq, rules: &Rules) -> bool {
        match self.replayed {
            Some(upto) => upto == prev,
            None => (self.complete_as_of())
                .is_some_and(|as_of| prev <= as_of || !rules.record_before_copy),
        }
    }

    pub(super) fn probe(&mut self, step: TransferStep, rules: &Rules) -> ProbeResult {
        self.recently_active = true;
        match step {
            TransferStep::Part(part) if part < self.next_part => ProbeResult::Received,
            TransferStep::Part(part) if part == self.next_part => ProbeResult::Missing,
            TransferStep::Replay(prev) if Some(prev) < self.replayed => ProbeResult::Received,
            TransferStep::Replay(prev) if self.expects_replay(prev, rules) => ProbeResult::Missing,
            _ => ProbeResult::CannotContinue,
        }
    }

    /// Returns whether a part, a probe or the next replay was received since the previous call.
    pub(super) fn take_recently_active(&mut self) -> bool {
        std::mem::take(&mut self.recently_active)
    }

    pub(super) fn out_of_order(&self) -> Option<(Key, Seq, Seq)> {
        self.machine.out_of_order
    }

    fn add_part(&mut self, resources: &Resources, as_of: Seq, last: bool) {
        self.machine.insert(resources);
        if let Some((key, _)) = resources.last() {
            self.parts.push((*key, as_of));
        }
        if last {
            self.end_as_of = Some(as_of);
        }
        self.next_part += 1;
        self.recently_active = true;
    }
}

/// Sender: the primary.
impl Replica {
    /// Starts to transfer all resources to a node. It does not count until it has a complete copy. Updates from now on will
    /// be replayed to it.
    pub(super) fn start_state_transfer(&mut self, node: NodeId, out: &mut Outbox<SiblingQuorum>) {
        let (accepted, resend_after) = (self.accepted, self.config.options.resend_min);
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        state.transfers += 1;
        let (epoch, transfer) = (state.epoch, state.transfers);
        state
            .change
            .take_if(|change| change.node == node && !change.may_be_recorded);
        let Some(receiver) = state.progress_of(node) else {
            return;
        };
        out.note(Event::StateTransfer(node));
        receiver.matched = Seq(0);
        receiver.resend_after = resend_after;
        receiver.copy = CopyId { epoch, transfer };
        receiver.member_state = MemberState::StateTransfer {
            replay_from: accepted,
            part: 0,
            after: None,
            sent: None,
        };
        self.send_part(node, out);
    }

    /// Sends the part that the joining node has not confirmed.
    pub(super) fn send_part(&mut self, node: NodeId, out: &mut Outbox<SiblingQuorum>) {
        let (limit, upto) = (self.config.options.copy_batch, self.accepted);
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let must_wait = state.epoch_flush.is_some();
        let Some(receiver) = state.progress_of(node) else {
            return;
        };
        let copy = receiver.copy;
        let MemberState::StateTransfer {
            part, after, sent, ..
        } = &mut receiver.member_state
        else {
            return;
        };
        if !must_wait {
            // The end of a part is fixed when it is first sent. A resent part may have newer values, but the same range of
            // keys.
            let end = *sent.get_or_insert_with(|| self.machine.end_of_part(*after, limit));
            let (part, resources) = (*part, self.machine.resources(*after, end));
            receiver.record_sent(size_of_resources(&resources), upto);
            let payload = Payload::StateTransfer {
                copy,
                part,
                resources,
                upto,
                last: end.is_none(),
            };
            self.send(node, payload, out);
        }
        self.arm_resend(node, out);
    }

    pub(super) fn on_state_transfer_ack(
        &mut self,
        (from, incarnation): (NodeId, Incarnation),
        copy: CopyId,
        part: u64,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let replays_all = self.rules().record_before_copy;
        let accepted = self.accepted;
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let Some(receiver) = state.progress_of(from) else {
            return;
        };
        let current = receiver.copy;
        // The node is not lost while it acknowledges resent parts. The delay stays long, since they fill a slow link.
        let is_repeated = match receiver.member_state {
            MemberState::StateTransfer { part: awaited, .. } => awaited == part + 1,
            state => matches!(state, MemberState::Replay { .. }),
        };
        if current == copy && is_repeated {
            let options = &self.config.options;
            let below_lost = options.resend_min.max(options.resend_max / 2);
            receiver.resend_after = receiver.resend_after.min(below_lost);
        }
        let MemberState::StateTransfer {
            replay_from,
            part: awaited,
            after,
            sent,
        } = &mut receiver.member_state
        else {
            return;
        };
        if (current, *awaited) != (copy, part) {
            return;
        }
        receiver.recently_active = true;
        if let Some(key) = sent.take().flatten() {
            (*after, *awaited) = (Some(key), part + 1);
            return self.send_part(from, out);
        }
        let upto = if replays_all { *replay_from } else { accepted };
        receiver.member_state = MemberState::Replay { upto, incarnation };
        out.note(Event::ReplaysLog(from));
        self.send_replay(from, out);
    }

    /// Sends a batch of updates that a joining node has not executed. With the last of them the node may become active.
    pub(super) fn send_replay(&mut self, node: NodeId, out: &mut Outbox<SiblingQuorum>) {
        let (accepted, needs_replay) = (self.accepted, self.rules().replay_before_active);
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let Some(receiver) = state.progress_of(node) else {
            return;
        };
        let copy = receiver.copy;
        let MemberState::Replay { upto, incarnation } = receiver.member_state else {
            return;
        };
        let limit = self
            .config
            .options
            .batch
            .min((accepted.0 - upto.0) as usize);
        let entries = Entries::from(self.durable.log.slice(upto.next(), limit));
        let is_complete = upto.0 + entries.len() as u64 == accepted.0 || !needs_replay;
        receiver.record_sent(entries.size(), accepted);
        let prev = upto;
        let payload = Payload::Replay {
            copy,
            prev,
            entries,
        };
        if needs_replay {
            self.send(node, payload, out);
        }
        if let Some(at) = self.durable.log.position(accepted).filter(|_| is_complete) {
            let payload = Payload::Activate {
                copy,
                at,
                incarnation,
            };
            self.send(node, payload, out);
        }
        self.arm_resend(node, out);
    }

    pub(super) fn on_replayed(
        &mut self,
        from: NodeId,
        copy: CopyId,
        upto: Seq,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let accepted = self.accepted;
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let Some(receiver) = state.progress_of(from) else {
            return;
        };
        if let MemberState::Replay { upto: known, .. } = &mut receiver.member_state
            && receiver.copy == copy
            && *known <= upto
            && upto <= accepted
        {
            let has_advanced = std::mem::replace(known, upto) < upto;
            receiver.recently_active = true;
            receiver.in_transit_since.take_if(|_| has_advanced);
            if has_advanced && upto < accepted {
                self.send_replay(from, out);
            }
        }
    }

    /// Handles a joining node's complete copy: replicates new entries to the node. Its confirmations count when the
    /// controllers have recorded it.
    pub(super) fn on_active(
        &mut self,
        now: Now,
        from: NodeId,
        copy: CopyId,
        at: Position,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let is_in_log = self.durable.log.contains(at);
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let Some(receiver) = state.progress_of(from) else {
            return;
        };
        let replays = matches!(receiver.member_state, MemberState::Replay { .. });
        if !replays || receiver.copy != copy || !is_in_log {
            return;
        }
        receiver.member_state = MemberState::Learner;
        receiver.in_transit_since = None;
        // Messages to its former copy no longer fill the window.
        receiver.replication = ReplicationState::Probe { waiting: false };
        receiver.confirm(at.seq);
        self.replicate_to(from, out);
        self.advance(now, out);
    }
}

/// Receiver: the joining node.
impl Replica {
    /// Handles a message of a state transfer.
    pub(super) fn on_state_transfer(
        &mut self,
        now: Now,
        from: NodeId,
        payload: Payload,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let (Payload::StateTransfer { copy, .. }
        | Payload::Replay { copy, .. }
        | Payload::TransferProbe { copy, .. }
        | Payload::Activate { copy, .. }) = payload
        else {
            return;
        };
        let epoch = copy.epoch;
        if self.refuses_old_primary(from, epoch, out) {
            return;
        }
        if epoch > self.durable.promised {
            self.enter_epoch(now, epoch, Some(from), out);
            self.flush(out);
        }
        let mut is_replay = matches!(payload, Payload::Replay { .. });
        if let Payload::TransferProbe { number, step, .. } = payload {
            if self.on_transfer_probe(from, (copy, number), step, out) != ProbeResult::Received {
                return;
            }
            is_replay = matches!(step, TransferStep::Replay(_));
        }
        if is_replay && self.durable.copy == Some(copy) {
            return self.repeat_active(from, copy, out);
        }
        match payload {
            Payload::StateTransfer {
                part,
                resources,
                upto,
                last,
                ..
            } => self.on_part(copy, part, (resources, upto, last)),
            Payload::Replay { prev, entries, .. } => self.on_replay(now, copy, prev, &entries),
            Payload::Activate {
                at, incarnation, ..
            } => {
                self.on_activate(from, (copy, incarnation), at, out);
                return;
            }
            _ => {}
        }
        let ReplicaRole::Joining(transfer) = &self.role else {
            return;
        };
        if transfer.copy != copy {
            return;
        }
        let ack = match (transfer.replayed, transfer.next_part.checked_sub(1)) {
            (Some(upto), _) if is_replay => Payload::Replayed { copy, upto },
            (_, Some(part)) if !is_replay => Payload::StateTransferAck {
                copy,
                part,
                incarnation: self.incarnation,
            },
            _ => return,
        };
        self.send(from, ack, out);
    }

    /// Responds to a replay of the active copy. `Active` waits for the flush of the whole copy, and meanwhile the primary must not
    /// take this node for lost.
    fn repeat_active(&mut self, to: NodeId, copy: CopyId, out: &mut Outbox<SiblingQuorum>) {
        let at = self.durable.log.base();
        let replayed = Payload::Replayed { copy, upto: at.seq };
        self.send_unflushed(to, replayed, out);
        self.send(to, Payload::Active { copy, at }, out);
    }

    /// Takes the next part of a copy. The first part starts a new transfer, unless this node has that copy or a newer one.
    fn on_part(
        &mut self,
        copy: CopyId,
        part: u64,
        (resources, as_of, last): (Resources, Seq, bool),
    ) {
        let known = match &self.role {
            ReplicaRole::Joining(transfer) => Some(transfer.copy),
            _ => self.durable.copy,
        };
        if part == 0 && known.is_none_or(|known| known < copy) {
            self.role = ReplicaRole::Joining(StateTransferReceiver::new(copy));
        }
        if let ReplicaRole::Joining(transfer) = &mut self.role
            && transfer.copy == copy
        {
            // On a slow link, resent parts delay the next one.
            transfer.recently_active |= part < transfer.next_part;
            if part == transfer.next_part {
                transfer.add_part(&resources, as_of, last);
            }
        }
    }

    /// Executes the updates that the copy does not contain.
    fn on_replay(&mut self, now: Now, copy: CopyId, prev: Seq, entries: &Entries) {
        let rules = self.rules().clone();
        let ReplicaRole::Joining(transfer) = &mut self.role else {
            return;
        };
        if transfer.copy != copy || !transfer.expects_replay(prev, &rules) {
            return;
        }
        let mut seq = prev;
        for entry in entries.iter() {
            seq = seq.next();
            let mut entry = *entry;
            if let Command::Update { request, at, .. } = &mut entry.command {
                if rules.filter_replay && seq <= transfer.as_of(request.key()) {
                    continue;
                }
                if !rules.primary_assigns_time {
                    *at = now.wall;
                }
            }
            transfer.machine.execute(seq, &entry, rules.remembered);
        }
        transfer.replayed = Some(seq);
        transfer.recently_active = true;
    }

    /// Writes the complete copy to disk, and becomes a backup. Its confirmations count when the controllers have recorded
    /// it.
    fn on_activate(
        &mut self,
        from: NodeId,
        (copy, incarnation): (CopyId, Incarnation),
        at: Position,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        // This transfer can never end. Without responses the primary begins another.
        if incarnation != self.incarnation
            && matches!(&self.role, ReplicaRole::Joining(transfer) if transfer.copy == copy)
        {
            self.role = match self.durable.copy {
                Some(_) => ReplicaRole::Backup(None),
                None => ReplicaRole::NonMember,
            };
        }
        let needs_replay = self.rules().replay_before_active;
        if let ReplicaRole::Joining(transfer) = &mut self.role
            && transfer.copy == copy
            && transfer.end_as_of.is_some()
            && (transfer.replayed == Some(at.seq) || !needs_replay)
        {
            self.machine = std::mem::take(&mut transfer.machine);
            // A crash between the next records must not leave the new log under the id of the old copy.
            if self.durable.copy.take().is_some() {
                out.write(self.promise());
            }
            self.durable.copy = Some(copy);
            self.durable.log = Log::starting_after(at);
            self.accepted = at.seq;
            self.role = ReplicaRole::Backup(Some(from));
            let group = self.group;
            let resources = self.machine.resources(None, None);
            self.base_resources = resources.clone();
            out.note(Event::BecomesActive);
            out.disarm(Timer::RequestStateTransfer(group));
            out.write(Record::Base {
                group,
                at,
                resources,
            });
            out.write(self.promise());
            self.flush(out);
        }
        // Also after a restart, or if the first response was lost.
        if self.durable.copy == Some(copy) {
            let at = self.durable.log.base();
            self.send(from, Payload::Active { copy, at }, out);
        }
    }
}
