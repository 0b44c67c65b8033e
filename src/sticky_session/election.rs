//! Election of the master: a database becomes and stays master by the lease that the backup stores hold.

use std::sync::Arc;

use netsplit::recovery::majority;
use netsplit::{NodeId, Now, Outbox, SortedSet, Span, Time};
use netsplit_common::register::{self, ChangeId, Version};

use super::StickySession;
use super::database::Database;
use super::events::Event;
use super::ids::LogPosition;
use super::invalidations::PendingInvalidations;
use super::master::MasterState;
use super::master_lease::MasterLease;
use super::message::{Message, Timer};
use super::store::{Change, State};
use super::worker_ids::WorkerIds;

/// The master's lease, as a database saw it last.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct ObservedLease {
    pub(super) version: Version,
    pub(super) lease: MasterLease,
    /// When this version was first seen.
    since: Time,
}

/// A request to read or change the lease. The database sends it to one backup store after another, until one replies.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct PendingChange {
    id: ChangeId,
    pub(super) change: register::Change<MasterLease>,
    /// When it was sent first.
    pub(super) since: Time,
    attempts: usize,
}

/// Backups that were received for a restore.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct BackupSearch {
    /// Epoch of the master that has lost its disk.
    epoch: u32,
    /// Backup stores that have replied.
    heard: SortedSet<NodeId>,
    newest: Option<(LogPosition, Arc<State>)>,
}

impl Database {
    /// Renews the lease, takes it over, or reads it. A master also does its periodic work.
    pub(super) fn renew_lease(&mut self, now: Now, out: &mut Outbox<StickySession>) {
        out.arm(Timer::RenewLease, self.config.options.database.elect);
        let has_leases = self.config.options.rules.lease;
        let has_expired = |master: &MasterState| has_leases && master.lease_until <= now.mono;
        if self.master.as_ref().is_some_and(has_expired) {
            self.step_down(out);
        }
        self.tick(now, out);
        if self.pending.is_some() {
            return;
        }
        let change = self.next_change(now, out);
        self.requests += 1;
        let id = ChangeId {
            by: self.me.node,
            life: self.me.incarnation,
            seq: self.requests,
        };
        self.pending = Some(PendingChange {
            id,
            change,
            since: now.mono,
            attempts: 0,
        });
        self.send_lease_request(out);
    }

    fn send_lease_request(&self, out: &mut Outbox<StickySession>) {
        if let Some(pending) = &self.pending {
            let turn = self.first_store + pending.attempts;
            let store = self.backup_stores[turn % self.backup_stores.len()];
            let change = pending.change.clone();
            out.send(store, Message::LeaseRequest(pending.id, change));
            out.arm(Timer::LeaseRequest, self.config.options.database.answer);
        }
    }

    /// Sends the request to the next backup store. The register makes the change once, even if both receive it.
    pub(super) fn retry_lease_request(&mut self, out: &mut Outbox<StickySession>) {
        if let Some(pending) = &mut self.pending {
            pending.attempts += 1;
        }
        self.send_lease_request(out);
    }

    /// Next change of the lease: a master renews it, a replica takes it over if it can, and reads it otherwise.
    fn next_change(
        &mut self,
        now: Now,
        out: &mut Outbox<StickySession>,
    ) -> register::Change<MasterLease> {
        let Some(ObservedLease { version, lease, .. }) = self.lease else {
            return register::Change::Read;
        };
        let to = if let Some(master) = &self.master {
            let options = &self.config.options.database;
            let keeps_up = master.replica.keeps_up(now.mono, options);
            MasterLease {
                replica_complete: keeps_up && master.replica.is_complete(),
                renewals: lease.renewals + 1,
                ids_until: self.ids_until(now, lease.ids_until),
                ..lease
            }
        } else if self.can_become_master(now, out) {
            let epoch = lease.epoch + 1;
            MasterLease {
                epoch,
                master: Some(self.me.node),
                timeline: if self.may_lack_writes(&lease) {
                    epoch
                } else {
                    lease.timeline
                },
                // Behind all ids of the last master, even if its clock was ahead.
                ids_until: self.ids_until(now, lease.ids_until + self.ids_ahead()),
                ..MasterLease::ALONE
            }
        } else if self.lost_disk && self.must_report_disk_loss(&lease) {
            out.note(Event::ReportsDiskLoss);
            MasterLease {
                disk_lost: true,
                ..lease
            }
        } else {
            return register::Change::Read;
        };
        register::Change::Swap { from: version, to }
    }

    /// Returns whether the lease of this master calls the replica complete, and its next renewal will too.
    pub(super) fn keeps_replica_complete(&self) -> bool {
        let (Some(master), Some(seen), None) = (&self.master, self.lease, &self.pending) else {
            return false;
        };
        let options = &self.config.options.database;
        seen.lease.replica_complete
            && master.replica.is_complete()
            && master.replica.keeps_up(seen.since + options.elect, options)
    }

    /// Returns whether this database may lack acknowledged writes. The last master has all of them. With synchronous commit
    /// the replica has them too, except after a restore.
    fn may_lack_writes(&self, lease: &MasterLease) -> bool {
        let is_first = lease.epoch == 0;
        let is_own = lease.master == Some(self.me.node);
        let has_all = self.config.options.database.synchronous_commit && lease.master.is_some();
        !is_first && !is_own && !has_all
    }

    /// Returns whether this database was the master, the replica is not complete, and the lease does not say yet that a
    /// restore is needed.
    fn must_report_disk_loss(&self, lease: &MasterLease) -> bool {
        self.config.options.database.restore
            && lease.master == Some(self.me.node)
            && !lease.replica_complete
            && !lease.disk_lost
    }

    /// Millisecond up to which this master may lease ids. The next master begins behind it.
    fn ids_until(&self, now: Now, before: u64) -> u64 {
        let leased = self
            .master
            .as_ref()
            .map_or(0, |master| master.worker_ids.end());
        let clock = self.config.options.ids.millisecond(now);
        before.max(leased.max(clock) + self.ids_ahead())
    }

    /// Milliseconds in reserve: more than a server is leased at once.
    fn ids_ahead(&self) -> u64 {
        (self.config.options.ids.worker_id_lease * 4).as_nanos() / 1_000_000
    }

    /// Returns whether this database can take the lease: it has every acknowledged write, and the lease has run out. If the
    /// last master has lost its disk, this begins a restore.
    fn can_become_master(&mut self, now: Now, out: &mut Outbox<StickySession>) -> bool {
        let Some(ObservedLease { lease, since, .. }) = self.lease.filter(|_| !self.lost_disk)
        else {
            return false;
        };
        let options = &self.config.options;
        if lease.disk_lost {
            self.search_backups(lease.epoch, out);
            return false;
        }
        if lease.master == Some(self.me.node) || lease.master.is_none() {
            return true;
        }
        let has_expired = now.mono.since(since) >= options.database.lock_ttl;
        has_expired && (lease.replica_complete || !options.rules.promote_complete_only)
    }

    /// Asks all backup stores for their newest snapshot, and gives them some time to reply.
    fn search_backups(&mut self, epoch: u32, out: &mut Outbox<StickySession>) {
        if self.backup_search.is_some() {
            return;
        }
        self.backup_search = Some(BackupSearch {
            epoch,
            ..BackupSearch::default()
        });
        for store in &self.backup_stores {
            out.send(*store, Message::GetBackup);
        }
        let answer = self.config.options.database.answer;
        out.arm(Timer::RestoreBackup, answer * 4);
    }

    /// Asks a store again that has acknowledged a marker, but has sent no snapshot before that.
    pub(super) fn repeat_backup_request(&self, store: NodeId, out: &mut Outbox<StickySession>) {
        if let Some(search) = &self.backup_search
            && store != self.peer
            && !search.heard.contains(&store)
        {
            out.send(store, Message::GetBackup);
        }
    }

    pub(super) fn on_backup(&mut self, store: NodeId, backup: Option<(LogPosition, Arc<State>)>) {
        let Some(BackupSearch { heard, newest, .. }) = &mut self.backup_search else {
            return;
        };
        heard.insert(store);
        let position = |it: &Option<(LogPosition, _)>| it.as_ref().map(|(position, _)| *position);
        if position(newest) < position(&backup) {
            *newest = backup;
        }
    }

    /// Installs the newest backup, unless this database's own state is newer.
    ///
    /// A majority of the backup stores must have replied: then one of them has the last snapshot that a majority stored.
    pub(super) fn restore_backup(&mut self, out: &mut Outbox<StickySession>) {
        let needed = majority(self.backup_stores.len());
        let Some(search) = self.backup_search.take() else {
            return;
        };
        let is_lost =
            |it: &&mut ObservedLease| it.lease.disk_lost && it.lease.epoch == search.epoch;
        let Some(observed) = self.lease.as_mut().filter(is_lost) else {
            return;
        };
        if search.heard.len() < needed {
            // The snapshots may still be in transit.
            for store in &self.backup_stores {
                if !search.heard.contains(store) && !self.transfers.is_busy(*store) {
                    out.send(*store, self.transfers.mark(*store));
                }
            }
            self.backup_search = Some(search);
            return out.arm(
                Timer::RestoreBackup,
                self.config.options.database.answer * 4,
            );
        }
        // The next change takes the lease, as if there had been no master, and begins a new timeline.
        observed.lease.master = None;
        observed.lease.disk_lost = false;
        let takes_any = !self.config.options.rules.restore_newest;
        let is_newer = |(position, _): &(LogPosition, _)| *position > self.log.position;
        if let Some((position, state)) = search.newest.filter(|it| is_newer(it) || takes_any) {
            out.note(Event::Restores(position));
            self.log.install(position, &state);
            self.compact(out);
        }
    }

    /// Handles the result of a request: the master's lease is renewed, or another database has it.
    pub(super) fn on_lease_result(
        &mut self,
        now: Now,
        from: NodeId,
        id: ChangeId,
        made: bool,
        (version, lease): (Version, MasterLease),
        out: &mut Outbox<StickySession>,
    ) {
        let Some(pending) = self.pending.take_if(|pending| pending.id == id) else {
            return;
        };
        let store = self.backup_stores.iter().position(|store| *store == from);
        self.first_store = store.unwrap_or(self.first_store);
        out.disarm(Timer::LeaseRequest);
        let before = self.lease;
        if before.is_none_or(|before| before.version != version) {
            self.lease = Some(ObservedLease {
                version,
                lease,
                since: now.mono,
            });
        }
        if lease.master != Some(self.me.node) {
            return self.step_down(out);
        }
        if lease.disk_lost || !made {
            return;
        }
        // The lease counts from the request: the other database may have seen the new version since then.
        let until = pending.since + self.config.options.database.leader_lease;
        match &mut self.master {
            Some(master) if master.epoch == lease.epoch => {
                master.lease_until = until;
                master.ids_until = lease.ids_until;
                let was_complete = before.is_some_and(|before| before.lease.replica_complete);
                let options = &self.config.options.database;
                let keeps_up = master.replica.keeps_up(now.mono, options);
                if lease.replica_complete && !was_complete {
                    out.note(Event::ReplicaInSync(self.peer));
                }
                // Replies stop waiting for the replica only when the lease says that it is not complete.
                if !lease.replica_complete && !keeps_up && master.replica.sync_from.take().is_some()
                {
                    out.note(Event::ReplicaDropped(self.peer));
                }
                self.send_replicated(now, out);
            }
            _ if lease.renewals > 0 => {}
            // It has won the epoch too late to lead it. So nobody has leased worker ids in it.
            _ if now.mono >= until => {
                if let Some((epoch, _)) = &mut self.last_led
                    && *epoch + 1 == lease.epoch
                {
                    *epoch = lease.epoch;
                }
            }
            _ => {
                let before = before.map_or(MasterLease::FIRST, |before| before.lease);
                self.become_master(now, until, (before, lease), out);
            }
        }
    }

    fn become_master(
        &mut self,
        now: Now,
        until: Time,
        (before, lease): (MasterLease, MasterLease),
        out: &mut Outbox<StickySession>,
    ) {
        out.note(Event::BecomesMaster(lease.epoch));
        if self.log.state.timeline != lease.timeline {
            out.note(Event::NewTimeline(lease.timeline));
        }
        let worker_ids = match self.last_led.take() {
            // It was the last master itself, and so it knows all leases.
            Some((epoch, known)) if epoch == before.epoch => known,
            // Until the leases of the last master have ended, a server gets only the worker id that it holds.
            _ => {
                let wait = if before.epoch == 0 {
                    Span::ZERO
                } else {
                    self.config.options.ids.worker_id_lease * 2
                };
                WorkerIds::new(before.ids_until + 1, now.mono + wait)
            }
        };
        let first = self.log.next_position(lease.epoch);
        let repeats = self.config.options.cache.repeat_invalidations;
        let master = self.master.insert(MasterState::new(
            lease.epoch,
            (now.mono, until),
            (worker_ids, lease.ids_until),
            self.servers(),
            repeats.then(|| PendingInvalidations::new(&self.config.servers, first)),
        ));
        if before.epoch > 0 {
            master.replica.inherited = first;
        }
        let timeline = lease.timeline;
        self.append(now, Change::NewMaster { timeline }, out);
        self.back_up_inherited(out);
        self.announce_master(now, out);
        // It is unknown which notifications the last master has sent.
        let clients: Vec<NodeId> = self.log.state.sessions.keys().copied().collect();
        clients
            .into_iter()
            .for_each(|client| self.notify(now, client, out));
    }

    pub(super) fn step_down(&mut self, out: &mut Outbox<StickySession>) {
        if let Some(master) = self.master.take() {
            out.note(Event::StepsDown(master.epoch));
            self.last_led = Some((master.epoch, master.worker_ids));
            self.log.pinned = None;
        }
    }
}
