//! Replication from the primary to its backups: entries, heartbeats, confirmations and resends.

use netsplit::process::Size;
use netsplit::{NodeId, Now, Outbox};

use super::SiblingQuorum;
use super::events::Event;
use super::group_config::CopyId;
use super::log::{Entries, Epoch, Log, Position, Seq};
use super::message::{GroupId, Message, Payload, Timer};
use super::options::Options;
use super::progress::{MemberState, Progress, RESEND_BYTES, ReplicationState};
use super::replica::{Replica, ReplicaRole};

/// Sends entries of the primary's log.
struct Sender<'a> {
    group: GroupId,
    log: &'a Log,
    options: &'a Options,
    epoch: Epoch,
    accepted: Seq,
    /// Entries of the previous message, with the position of the first. Backups with the same progress share them.
    cached: Option<(Seq, Entries)>,
}

impl Sender<'_> {
    /// Sends entries to a backup as far as its window allows; with `heartbeat` at least one message, possibly without
    /// entries.
    ///
    /// The messages wait for no flush. They depend only on the record that this node is the primary of the epoch, which was
    /// flushed before the first message. The primary's own copy of the entries counts separately.
    fn send(&mut self, backup: &mut Progress, heartbeat: bool, out: &mut Outbox<SiblingQuorum>) {
        let mut owes_heartbeat = heartbeat;
        loop {
            let may_send = match &backup.replication {
                ReplicationState::Probe { waiting } => !waiting,
                ReplicationState::Replicate(inflight) => inflight.len() < self.options.window,
            };
            let has_entries = may_send && backup.next <= self.log.last().seq;
            // A probe is sent even without entries.
            let probes = may_send && backup.is_probing();
            if !has_entries && !owes_heartbeat && !probes {
                return;
            }
            let prev = self.log.position(backup.next.before());
            let prev = prev.expect("`next` is behind the base and at most one beyond the log");
            let entries = if has_entries {
                self.entries_from(backup.next)
            } else {
                Entries::default()
            };
            let last = Seq(prev.seq.0 + entries.len() as u64);
            self.replicate(backup, prev, entries, out);
            owes_heartbeat = false;
            match &mut backup.replication {
                ReplicationState::Probe { waiting } => {
                    *waiting = true;
                    return;
                }
                ReplicationState::Replicate(inflight) if has_entries => {
                    inflight.push_back(last);
                    backup.next = last.next();
                }
                ReplicationState::Replicate(_) => return,
            }
        }
    }

    fn replicate(
        &self,
        backup: &mut Progress,
        prev: Position,
        entries: Entries,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let needs_response = !entries.is_empty() || backup.is_probing();
        let payload = Payload::Replicate {
            epoch: self.epoch,
            prev,
            entries,
            accepted: self.accepted,
            is_voter: backup.member_state == MemberState::Voter,
        };
        let group = self.group;
        out.send_past_flush(backup.id, Message { group, payload });
        if needs_response && !backup.timer_set {
            backup.timer_set = true;
            backup.recently_active = false;
            out.arm(Timer::Resend(group, backup.id), backup.resend_after);
        }
    }

    fn entries_from(&mut self, first: Seq) -> Entries {
        match &self.cached {
            Some((start, entries)) if *start == first => entries.clone(),
            _ => {
                let entries = Entries::from(self.log.slice(first, self.options.batch));
                self.cached = Some((first, entries.clone()));
                entries
            }
        }
    }
}

impl Replica {
    /// Sends entries to one backup, as far as its window allows.
    pub(super) fn replicate_to(&mut self, id: NodeId, out: &mut Outbox<SiblingQuorum>) {
        self.replicate(|backup| backup.id == id, false, None, out);
    }

    /// Sends entries to the wanted backups, see [`Sender::send`]. Before the record of the epoch is flushed, it sends nothing.
    pub(super) fn replicate(
        &mut self,
        wanted: impl Fn(&Progress) -> bool,
        heartbeat: bool,
        cached: Option<(Seq, Entries)>,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        if state.epoch_flush.is_some() {
            return;
        }
        let mut sender = Sender {
            group: self.group,
            log: &self.durable.log,
            options: &self.config.options,
            epoch: state.epoch,
            accepted: self.accepted,
            cached,
        };
        let replicated = state.progress.iter_mut().filter(|one| one.is_replicated());
        for backup in replicated.filter(|backup| wanted(backup)) {
            sender.send(backup, heartbeat, out);
        }
    }

    pub(super) fn on_confirmed(
        &mut self,
        now: Now,
        from: NodeId,
        (matched, executed, hash): (Seq, Seq, u64),
        copy: CopyId,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let compares = self.rules().hashes;
        let last = self.durable.log.last().seq;
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let diverged = compares && state.has_other_hash(executed, hash);
        let Some(backup) = state.progress_of(from).filter(|one| one.is_replicated()) else {
            return;
        };
        // The confirmation is late, or a deposed primary has given the node an older copy.
        if copy < backup.copy {
            let payload = Payload::CheckCopy(backup.copy);
            return self.send(from, payload, out);
        }
        if diverged {
            out.note(Event::ReplicaDiverged(from));
            return self.start_state_transfer(from, out);
        }
        // The entries that it has confirmed were lost with its previous copy.
        if backup.copy != copy && backup.matched > Seq(0) {
            return self.start_state_transfer(from, out);
        }
        let before = (backup.matched, backup.copy);
        backup.confirm(matched.min(last));
        if backup.copy != copy {
            // An earlier primary transferred this copy, and it was never recorded. The node may have lost an older copy, and
            // with it entries that it had confirmed.
            (backup.copy, backup.member_state) = (copy, MemberState::Learner);
        }
        // Most confirmations of heartbeats bring nothing new.
        let is_new = (backup.matched, backup.copy) != before;
        if self.config.options.failsafe {
            state.failsafe.last_confirmed.insert(from, now.mono);
        }
        if is_new {
            self.advance(now, out);
        }
        self.replicate_to(from, out);
    }

    pub(super) fn on_missing_entries(
        &mut self,
        from: NodeId,
        prev: Seq,
        hint: Position,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let (match_at, base) = (
            self.durable.log.last_at_most(hint).seq,
            self.durable.log.base(),
        );
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let Some(backup) = state.progress_of(from).filter(|one| one.is_replicated()) else {
            return;
        };
        // The hint of a late rejection can be older than a confirmation, and than the compaction that followed it.
        if hint.seq.max(backup.matched) < base.seq || prev <= base.seq && prev > backup.matched {
            // The logs differ at or before the base, so this log does not have all entries that the backup needs.
            return self.start_state_transfer(from, out);
        }
        // The rejection is late, or the node has another copy by now.
        if prev <= backup.matched {
            let payload = Payload::CheckCopy(backup.copy);
            return self.send(from, payload, out);
        }
        if backup.reject(prev, match_at) {
            self.replicate_to(from, out);
        }
    }

    /// Sets the resend timer of a node, unless it is set.
    pub(super) fn arm_resend(&mut self, node: NodeId, out: &mut Outbox<SiblingQuorum>) {
        let group = self.group;
        if let ReplicaRole::Primary(state) = &mut self.role
            && let Some(one) = state.progress_of(node)
            && !one.timer_set
        {
            (one.timer_set, one.recently_active) = (true, false);
            out.arm(Timer::Resend(group, node), one.resend_after);
        }
    }

    /// Resends what a node has not confirmed, without end, with a delay that doubles. A state transfer starts again if a small message
    /// of it gets no response, since the node may have restarted or lost its disk. The controllers report that only of recorded backups.
    pub(super) fn on_resend(&mut self, node: NodeId, out: &mut Outbox<SiblingQuorum>) {
        let Options {
            resend_min,
            resend_max,
            batch,
            ..
        } = self.config.options;
        let is_small = |first: Seq, next: Seq| {
            let count = batch.max((next.0 - first.0) as usize);
            let entries = self.durable.log.slice(first, count).iter();
            entries.map(Size::size).sum::<usize>() <= RESEND_BYTES
        };
        let last = self.durable.log.last().seq;
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let Some(one) = state.progress_of(node) else {
            return;
        };
        one.timer_set = false;
        let is_lost = one.resend_after == resend_max && !one.recently_active;
        one.resend_after = match one.recently_active {
            true => resend_min,
            false => (one.resend_after * 2).min(resend_max),
        };
        match one.member_state {
            MemberState::Voter | MemberState::Learner => {
                if one.matched < last || one.is_probing() {
                    let is_silent = !one.recently_active;
                    if is_silent && is_small(one.first_unconfirmed(), one.next) {
                        one.rewind();
                    }
                    if is_lost {
                        let payload = Payload::CheckCopy(one.copy);
                        self.send(node, payload, out);
                    }
                    self.replicate(|one| one.id == node, is_silent, None, out);
                    self.arm_resend(node, out);
                }
            }
            _ if one.in_transit_since.is_some() => self.send_transfer_probe(node, out),
            MemberState::StateTransfer { .. } | MemberState::Replay { .. } if is_lost => {
                self.start_state_transfer(node, out);
            }
            MemberState::StateTransfer { .. } => self.send_part(node, out),
            MemberState::Replay { .. } => self.send_replay(node, out),
        }
    }
}
