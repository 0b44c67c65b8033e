//! Bugs of the master's lease, and of the backup stores that hold it.

use netsplit::injected_bug::{Bug, Found};
use netsplit::{Effect, Input, Now, Process, Time};
use netsplit_common::register::Change;

use super::super::ids::BACKUP;
use super::super::log::Record;
use super::super::master_lease::MasterLease;
use super::super::message::{Message, Timer};
use super::super::server::Server;
use super::shared::{In, Out, database, options};

pub(super) fn ignores_lock_refusal(server: &mut Server, now: Now, mut input: In, out: &mut Out) {
    let pending = database(server).and_then(|database| database.pending.as_ref());
    let wanted = pending.and_then(|pending| match pending.change {
        Change::Swap { to, .. } => Some(to),
        _ => None,
    });
    if let (Input::Delivered(_, Message::LeaseResult { made, lease, .. }), Some(wanted)) =
        (&mut input, wanted)
    {
        (*made, *lease) = (true, wanted);
    }
    server.step(now, input, out);
}

pub(super) fn leases_ids_by_clock(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Some(master) = database(server).and_then(|database| database.master.as_mut()) {
        master.worker_ids.first = now.wall.since(Time::ZERO).as_nanos() / 1_000_000;
    }
    server.step(now, input, out);
}

/// Changes what a database asks the lease to be.
fn change_request(server: &mut Server, out: &mut Out, change: impl Fn(&mut MasterLease)) {
    let pending = database(server).and_then(|database| database.pending.as_mut());
    if let Some(Change::Swap { to, .. }) = pending.map(|pending| &mut pending.change) {
        change(to);
    }
    for effect in out.effects_mut() {
        if let Effect::Send {
            message: Message::LeaseRequest(_, Change::Swap { to, .. }),
            ..
        } = effect
        {
            change(to);
        }
    }
}

pub(super) fn confirms_backups_early(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    for effect in out.effects_mut() {
        if let Effect::Send {
            message: Message::BackupStored(_),
            pass,
            ..
        } = effect
        {
            *pass = true;
        }
    }
}

pub(super) fn snapshot_drops_promises(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    for effect in out.effects_mut() {
        if let Effect::Rewrite(records) = effect {
            records.retain(|record| !matches!(record, Record::LeaseRegister(_)));
        }
    }
}

pub(super) fn takes_over_early(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let ttl = database(server).map(|database| {
        let options = &mut options(&mut database.config).database;
        std::mem::replace(&mut options.lock_ttl, options.leader_lease / 4)
    });
    server.step(now, input, out);
    if let (Some(database), Some(ttl)) = (database(server), ttl) {
        options(&mut database.config).database.lock_ttl = ttl;
    }
}

pub(super) fn incomplete_replica_takes_over(
    server: &mut Server,
    now: Now,
    input: In,
    out: &mut Out,
) {
    let rule = database(server)
        .map(|it| std::mem::take(&mut options(&mut it.config).rules.promote_complete_only));
    server.step(now, input, out);
    if let Some((database, rule)) = database(server).zip(rule) {
        options(&mut database.config).rules.promote_complete_only = rule;
    }
}

pub(super) fn trusts_late_leases(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let Input::Delivered(_, Message::LeaseResult { .. }) = &input
        && let Some(database) = database(server)
        && let Some(pending) = &mut database.pending
    {
        pending.since = now.mono;
    }
    server.step(now, input, out);
}

pub(super) fn keeps_replica_complete(server: &mut Server, now: Now, input: In, out: &mut Out) {
    let is_renewed = matches!(&input, Input::Fired(Timer::RenewLease));
    server.step(now, input, out);
    let Some(database) = database(server).filter(|_| is_renewed) else {
        return;
    };
    let was_complete = database
        .lease
        .is_some_and(|seen| seen.lease.replica_complete);
    let options = &database.config.options.database;
    if let Some(master) = &mut database.master
        && was_complete
        && !master.replica.keeps_up(now.mono, options)
    {
        master.replica.sync_from = None;
        change_request(server, out, |lease| lease.replica_complete = true);
    }
}

pub(super) fn new_master_lowers_id_mark(server: &mut Server, now: Now, input: In, out: &mut Out) {
    server.step(now, input, out);
    if database(server).is_some_and(|database| database.master.is_none()) {
        let clock = now.wall.since(Time::ZERO).as_nanos() / 1_000_000;
        change_request(server, out, |lease| lease.ids_until = clock);
    }
}

/// Drops the replica for good when it has dropped it once.
#[derive(Clone, Default)]
pub(super) struct NeverResyncsReplica {
    /// Epoch of the master that waits for the replica, or has done so.
    epoch: u32,
    is_dropped: bool,
}

impl Bug<Server> for NeverResyncsReplica {
    fn step(&mut self, server: &mut Server, now: Now, input: In, out: &mut Out) {
        server.step(now, input, out);
        let Some(master) = database(server).and_then(|database| database.master.as_mut()) else {
            return;
        };
        let waits_from = &mut master.replica.sync_from;
        if self.is_dropped && self.epoch == master.epoch {
            *waits_from = None;
            change_request(server, out, |lease| lease.replica_complete = false);
        } else if waits_from.is_some() {
            (self.epoch, self.is_dropped) = (master.epoch, false);
        } else {
            self.is_dropped = self.epoch == master.epoch;
        }
    }
}

pub(super) fn replaces_newer_backups(server: &mut Server, now: Now, input: In, out: &mut Out) {
    if let (Server::BackupStore(store), Input::Delivered(_, Message::StoreBackup(..))) =
        (&mut *server, &input)
    {
        store.newest = None;
    }
    server.step(now, input, out);
}

pub(super) struct ForgetsBackupAtRestart;

impl Bug<Server> for ForgetsBackupAtRestart {
    fn boot(&mut self, disk: &mut Found<Server>) {
        if matches!(disk.first(), Some(Ok(Record::Identity(me))) if me.letter() == BACKUP) {
            disk.retain(|record| !matches!(record, Ok(Record::Snapshot(..))));
        }
    }
}
