//! Primary: appends updates, replicates them, accepts them when 51 % of the backups have confirmed, and keeps its lease.

use std::collections::VecDeque;

use netsplit::kv::Key;
use netsplit::{FlushId, NodeId, Now, Outbox, SortedMap};

use super::SiblingQuorum;
use super::client_requests::PendingRead;
use super::events::Event;
use super::failsafe::FailsafeState;
use super::group_config::{CopyId, GroupConfig};
use super::lease::Lease;
use super::log::{Command, Entries, Entry, Epoch, Seq};
use super::membership::MembershipChange;
use super::message::{Payload, Timer};
use super::progress::{MemberState, Progress};
use super::quorum::{MAX_BACKUPS, QuorumRule, reached_by};
use super::replica::{Replica, ReplicaRole};
use super::request::{RequestId, Response};
use super::storage::Record;

/// Number of its own hashes that a primary keeps. A backup that is further behind is compared when it has caught up.
pub(super) const HASHES: usize = 4096;

/// Volatile state of a primary, for one epoch.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct PrimaryState {
    /// Its epoch.
    pub epoch: Epoch,
    /// Backups, as the controllers have recorded them.
    pub backups: Vec<NodeId>,
    /// Replication progress of backups and joining nodes.
    pub progress: Vec<Progress>,
    /// Copies of the members, as recorded.
    pub(super) copies: SortedMap<NodeId, CopyId>,
    /// Version of the recorded members.
    pub(super) members_version: u64,
    /// Rule for the number of backups that must confirm an update.
    pub(super) quorum_rule: QuorumRule,
    /// Membership change under way.
    pub change: Option<MembershipChange>,
    /// Backups that are to be removed.
    pub(super) removals: Vec<NodeId>,
    /// Number of state transfers that were started.
    pub(super) transfers: u64,
    /// Flush of the record that this node is the primary of the epoch. Before it is done, the primary replicates nothing.
    pub(super) epoch_flush: Option<FlushId>,
    /// Position of the no-op entry that began the epoch. Everything that earlier primaries have accepted is before it.
    pub noop: Seq,
    /// Position up to which the primary's own log is durable.
    durable: Seq,
    /// Pending flushes, each with the last position that it covers.
    flushes: VecDeque<(FlushId, Seq)>,
    /// Its lease.
    pub(super) lease: Lease,
    /// What it needs to serve without a lease; empty unless `failsafe` is on.
    pub(super) failsafe: FailsafeState,
    /// Reads that wait for the no-op entry or the lease, by client.
    pub(super) pending_reads: SortedMap<NodeId, PendingRead>,
    /// Clients that wait for the next update of a resource.
    pub(super) subscribers: SortedMap<Key, Vec<PendingRead>>,
    /// Hash of the resources at each of the last positions.
    pub(super) hashes: VecDeque<u64>,
    /// Position of the first of these hashes.
    pub(super) first_hash: Seq,
    /// Last response to each client, if `rules.remembered` is off.
    pub(super) answered: SortedMap<NodeId, (RequestId, Response)>,
}

impl Replica {
    /// Handles a message of a backup, a joining node or a controller to the primary.
    pub(super) fn on_message_to_primary(
        &mut self,
        now: Now,
        from: NodeId,
        payload: Payload,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let Some(mine) = self.primary_epoch() else {
            return;
        };
        match payload {
            Payload::Confirmed {
                epoch,
                matched,
                executed,
                hash,
                copy,
            } if epoch == mine => {
                self.on_confirmed(now, from, (matched, executed, hash), copy, out);
            }
            Payload::MissingEntries { epoch, prev, hint } if epoch == mine => {
                self.on_missing_entries(from, prev, hint, out);
            }
            Payload::StateTransferAck {
                copy,
                part,
                incarnation,
            } => {
                self.on_state_transfer_ack((from, incarnation), copy, part, out);
            }
            Payload::Replayed { copy, upto } => self.on_replayed(from, copy, upto, out),
            Payload::TransferProbed {
                copy,
                number,
                result,
            } => self.on_transfer_probed(from, (copy, number), result, out),
            Payload::Active { copy, at } => self.on_active(now, from, copy, at, out),
            Payload::LeaseRenewed { epoch, renewal } => {
                self.on_lease_renewed(now, epoch, renewal, out);
            }
            Payload::AddBackup { node, anew } => self.on_add_backup(node, anew, out),
            Payload::NoCopy(copy) => self.on_no_copy(from, copy, out),
            Payload::RemoveBackup(node) => self.on_remove_backup(node, out),
            Payload::MembersRecorded { epoch, members } if epoch == mine => {
                self.on_members_recorded(now, members, out);
            }
            // Messages of another epoch, or for controllers and clients.
            _ => {}
        }
    }

    /// Becomes the primary and appends a no-op entry: entries of earlier epochs are accepted only through one of the own
    /// epoch.
    ///
    /// A node becomes the primary of an epoch once. After a restart it declines.
    pub(super) fn on_promote(
        &mut self,
        now: Now,
        from: NodeId,
        group_config: GroupConfig,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let epoch = group_config.epoch;
        // Epochs never decrease along a log, so the log's last epoch is a limit even without `rules.fence`.
        let is_old = epoch < self.durable.promised
            && (self.rules().fence || epoch < self.durable.log.last().epoch);
        if is_old {
            self.send(from, Payload::StaleEpoch(self.durable.promised), out);
            return;
        }
        let recorded = Some(group_config.copy(self.me));
        let has_copy = self.durable.copy == recorded || !self.rules().promote_members_only;
        if group_config.primary != Some(self.me) || self.primary_epoch() == Some(epoch) || !has_copy
        {
            return;
        }
        if epoch <= self.durable.last_led {
            self.announce_step_down(epoch, out);
            return;
        }
        self.enter_epoch(now, epoch.max(self.durable.promised), None, out);
        out.note(Event::BecomesPrimary(epoch));
        self.durable.last_led = epoch;
        self.durable.copy = recorded;
        out.write(self.promise());
        let next = self.durable.log.last().seq.next();
        let resend_after = self.config.options.resend_min;
        let progress = |id: &NodeId| Progress {
            copy: group_config.copy(*id),
            ..Progress::new(*id, MemberState::Voter, next, resend_after)
        };
        self.role = ReplicaRole::Primary(Box::new(PrimaryState {
            epoch,
            progress: group_config.backups.iter().map(progress).collect(),
            backups: group_config.backups,
            copies: group_config.copies,
            members_version: group_config.members_version,
            quorum_rule: group_config.quorum_rule,
            change: None,
            removals: Vec::new(),
            transfers: 0,
            // Replaced below by the flush of the no-op entry, which includes the record above.
            epoch_flush: Some(FlushId(u64::MAX)),
            noop: next,
            durable: next.before(),
            flushes: VecDeque::new(),
            lease: Lease::new(now.mono),
            failsafe: FailsafeState::default(),
            pending_reads: SortedMap::new(),
            subscribers: SortedMap::new(),
            hashes: VecDeque::from([self.machine.hash()]),
            first_hash: self.accepted,
            answered: SortedMap::new(),
        }));
        self.log_command(now, Command::Noop, out);
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        state.epoch_flush = state.flushes.back().map(|(flush, _)| *flush);
        self.on_heartbeat(now, out);
    }

    /// Appends a command to the log and replicates it. The primary's own copy counts when it is flushed.
    pub(super) fn log_command(
        &mut self,
        now: Now,
        command: Command,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let quorum = self.rules().quorum;
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let entry = Entry {
            epoch: state.epoch,
            command,
        };
        let first = self.durable.log.push(entry);
        let entries = Entries::from([entry]);
        out.write(Record::Entries {
            group: self.group,
            first,
            entries: entries.clone(),
        });
        state.flushes.push_back((out.flush(), first));
        self.replicate(|_| true, false, Some((first, entries)), out);
        if !quorum {
            self.accept_up_to(now, first, out);
        }
    }

    pub(super) fn on_heartbeat(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        let controllers: Vec<NodeId> = self.local_controllers().collect();
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        out.arm(Timer::Heartbeat(self.group), self.config.options.heartbeat);
        let lease = &mut state.lease;
        // A primary that receives nothing cannot serve. It must not keep its role by heartbeats, so it reports itself.
        let is_cut_off = now.mono.since(lease.last_heard) > self.config.options.lease;
        // A report requests no renewal, so none must be awaited for it.
        let renewal = match is_cut_off {
            true => None,
            false => lease.next_renewal(now.mono, self.config.options.lease),
        };
        let (epoch, asked) = (state.epoch, lease.controller);
        state
            .change
            .iter_mut()
            .for_each(MembershipChange::request_again);
        for (place, controller) in controllers.iter().enumerate() {
            let renewal = renewal.filter(|_| place == asked % controllers.len());
            let payload = match is_cut_off {
                true => Payload::ReportPrimary(epoch),
                false => Payload::Heartbeat { epoch, renewal },
            };
            self.send(*controller, payload, out);
        }
        self.advance_change(out);
        // Without a membership change that was given up, more may be accepted.
        self.advance(now, out);
        self.replicate(|_| true, true, None, out);
    }

    pub(super) fn on_lease_renewed(
        &mut self,
        now: Now,
        epoch: Epoch,
        renewal: u64,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        state.lease.last_heard = now.mono;
        let duration = self.config.options.lease;
        if state.epoch == epoch && state.lease.on_granted(renewal, now.mono, duration) {
            self.answer_pending_reads(now, out);
        }
    }

    pub(super) fn on_log_flushed(
        &mut self,
        now: Now,
        flush: FlushId,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        while let Some((_, seq)) = state.flushes.pop_front_if(|(pending, _)| *pending <= flush) {
            state.durable = seq;
        }
        if state
            .epoch_flush
            .take_if(|pending| *pending <= flush)
            .is_some()
        {
            self.replicate(|_| true, true, None, out);
        }
        self.advance(now, out);
    }

    /// Position up to which the log is on disk at this primary and at a quorum of the backups. During a membership change,
    /// it is at quorums of both the old and the new backups.
    pub fn quorum_position(&self) -> Seq {
        let ReplicaRole::Primary(state) = &self.role else {
            return Seq(0);
        };
        let joint = self.rules().joint;
        let mut reached = state.reached(&state.backups, false, !joint);
        if let Some(change) = state.change.as_ref().filter(|_| joint) {
            reached = reached.min(state.reached_by_new_quorum(change));
        }
        reached.min(state.durable)
    }

    /// Accepts what a quorum has on disk, if the last of these entries is of the own epoch. Entries of earlier epochs are
    /// accepted with it.
    pub(super) fn advance(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        let seq = self.quorum_position();
        let ReplicaRole::Primary(state) = &self.role else {
            return;
        };
        let (epoch, noop) = (state.epoch, state.noop);
        let is_own = self.durable.log.term_at(seq) == Some(epoch) || !self.rules().own_epoch;
        if seq > self.accepted && is_own {
            let before = self.accepted;
            self.accept_up_to(now, seq, out);
            if before < noop && noop <= seq {
                out.note(Event::Serves(epoch));
                self.answer_pending_reads(now, out);
            }
        }
        if self.config.options.failsafe {
            self.answer_pending_reads(now, out);
        }
        self.advance_change(out);
    }
}

impl PrimaryState {
    pub(super) fn progress_of(&mut self, id: NodeId) -> Option<&mut Progress> {
        self.progress.iter_mut().find(|one| one.id == id)
    }

    /// Position that a quorum of the given backups has reached.
    ///
    /// `learners` count for a list that is to be recorded. Without `rules.joint`, `anyone` that receives the log counts.
    fn reached(&self, backups: &[NodeId], learners: bool, anyone: bool) -> Seq {
        let mut reached = [Seq(0); 2 * MAX_BACKUPS];
        let mut votes = 0;
        for one in &self.progress {
            let counts = match one.member_state {
                MemberState::Voter => true,
                MemberState::Learner => learners || anyone,
                MemberState::StateTransfer { .. } | MemberState::Replay { .. } => false,
            };
            if counts && (backups.contains(&one.id) || anyone) && votes < reached.len() {
                reached[votes] = one.matched;
                votes += 1;
            }
        }
        let quorum = self.quorum_rule.accept_quorum(backups.len());
        // Backups that do not count have reached position 0.
        let votes = &mut reached[..votes.max(quorum)];
        reached_by(votes, quorum, Seq(u64::MAX))
    }

    /// Position that a quorum of the new backups has reached.
    pub(super) fn reached_by_new_quorum(&self, change: &MembershipChange) -> Seq {
        self.reached(&change.backups, true, false)
    }

    /// Drops all hashes, for the bounded model, which compares none.
    pub(super) fn clear_hashes(&mut self) {
        self.hashes.clear();
        self.first_hash = Seq(0);
    }

    /// True if the primary had another hash at this position.
    pub(super) fn has_other_hash(&self, executed: Seq, hash: u64) -> bool {
        let place = executed.0.checked_sub(self.first_hash.0);
        let own = place.and_then(|place| self.hashes.get(place as usize));
        own.is_some_and(|own| *own != hash)
    }
}
