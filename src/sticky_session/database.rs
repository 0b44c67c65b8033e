//! A database: master or replica, as the backup stores agree.
//!
//! This file has the replica's part: it appends the entries of its master. `election` decides which database is the master,
//! and `master` has the master's part.

use std::sync::Arc;

use netsplit::process::{Config, Damage, Input, Role};
use netsplit::recovery::RecoveryError;
use netsplit::{Incarnation, NodeId, Now, Outbox, Span, SpanRange, Time};
use netsplit_common::history_variable::HistoryVariable;

use super::StickySession;
use super::election::{BackupSearch, ObservedLease, PendingChange};
use super::events::Event;
use super::ids::{BACKUP, DATABASE, LogPosition, ProcessId};
use super::log::{AppendResult, Log, Record};
use super::master::MasterState;
use super::message::{Message, Timer};
use super::store::{Entry, State};
use super::transfers::Transfers;
use super::worker_ids::WorkerIds;

/// A database.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Database {
    pub(super) config: Arc<Config<StickySession>>,
    pub(super) me: ProcessId,
    /// The other database.
    pub(super) peer: NodeId,
    pub(super) backup_stores: Vec<NodeId>,
    /// Index of the backup store that gets a lease request first: the last one that answered, so that a dead one delays one renewal only.
    pub(super) first_store: usize,
    /// The log and its state.
    pub log: Log,
    /// Whether the disk was lost, and no data of the master was received since.
    pub lost_disk: bool,
    /// The master's lease, as far as it is known.
    pub(super) lease: Option<ObservedLease>,
    /// The request to the backup stores that is under way.
    pub(super) pending: Option<PendingChange>,
    /// Number of requests so far.
    pub(super) requests: u64,
    /// Backups that were received for a restore.
    pub(super) backup_search: Option<BackupSearch>,
    /// Large messages in transit.
    pub(super) transfers: Transfers,
    /// Position at which missing entries were last asked for.
    gap: Option<LogPosition>,
    /// The state of a master; none at the replica.
    pub master: Option<MasterState>,
    /// The epoch of which it was the master last, with the worker ids that it leased.
    pub(super) last_led: Option<(u32, WorkerIds)>,
    /// Timer that caused the last step, and the time, for invariants.
    pub(super) last_timer: HistoryVariable<Option<(Timer, Time)>>,
}

impl Database {
    pub(super) fn boot(
        config: &Arc<Config<StickySession>>,
        me: ProcessId,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<StickySession>,
    ) -> Database {
        let of = |letter| {
            let servers = config.servers.iter().copied();
            servers.filter(move |id| id.letter() == letter)
        };
        if disk.last() == Some(&Err(Damage::Torn)) {
            out.note(Event::TornTail);
        }
        let log = Log::recover(disk);
        match &log {
            Ok(_) => {}
            Err(RecoveryError::Wiped) => out.note(Event::DiskIsEmpty),
            Err(RecoveryError::Corrupt) => out.note(Event::CorruptRecord),
        }
        let options = &config.options.database;
        out.arm(Timer::RenewLease, SpanRange::new(Span::ZERO, options.elect));
        out.arm(
            Timer::PullLog,
            SpanRange::new(Span::ZERO, options.replication_interval),
        );
        out.arm(Timer::SendBackup, options.backup);
        Database {
            config: Arc::clone(config),
            me,
            peer: of(DATABASE)
                .find(|id| *id != me.node)
                .expect("a system has two databases"),
            backup_stores: of(BACKUP).collect(),
            first_store: me.node.number() as usize,
            lost_disk: log.is_err(),
            log: log.unwrap_or_default(),
            lease: None,
            pending: None,
            requests: 0,
            backup_search: None,
            transfers: Transfers::default(),
            gap: None,
            master: None,
            last_led: None,
            last_timer: HistoryVariable::default(),
        }
    }

    pub(super) fn step(
        &mut self,
        now: Now,
        input: Input<StickySession>,
        out: &mut Outbox<StickySession>,
    ) {
        if let Some(master) = &mut self.master {
            master.last_step = HistoryVariable(now.mono);
            master.last_work = HistoryVariable::default();
        }
        self.last_timer = HistoryVariable(match &input {
            Input::Fired(timer) => Some((*timer, now.mono)),
            _ => None,
        });
        match input {
            Input::Delivered(from, message) => self.on_message(now, from, message, out),
            Input::Fired(Timer::RenewLease) => {
                self.transfers.repeat_markers(out);
                self.renew_lease(now, out);
            }
            Input::Fired(Timer::LeaseRequest) => self.retry_lease_request(out),
            Input::Fired(Timer::RestoreBackup) => self.restore_backup(out),
            Input::Fired(Timer::PullLog) => {
                out.arm(
                    Timer::PullLog,
                    self.config.options.database.replication_interval,
                );
                self.transfers.repeat_markers(out);
                self.gap = None;
                self.report_position(true, out);
            }
            Input::Fired(Timer::SendBackup) => {
                out.arm(Timer::SendBackup, self.config.options.database.backup);
                self.send_periodic_backup(out);
            }
            Input::Failed(error) => {
                out.note(Event::DiskFailed(error));
                out.stop("its disk failed");
            }
            Input::Quit => out.stop("was asked to quit"),
            // A database has no stream, and only its outbox waits for flushes.
            _ => {}
        }
    }

    fn on_message(
        &mut self,
        now: Now,
        from: NodeId,
        message: Message,
        out: &mut Outbox<StickySession>,
    ) {
        match message {
            Message::LogEntries { to, after, entries } if self.master.is_none() => {
                self.on_log_entries(to, after, &entries, out);
            }
            Message::FullState {
                to,
                position,
                state,
            } if self.master.is_none() => {
                self.on_full_state(to, position, &state, out);
            }
            Message::LeaseResult {
                id,
                made,
                version,
                lease,
            } => self.on_lease_result(now, from, id, made, (version, lease), out),
            Message::Marker(marker) => out.send(from, Message::MarkerAck(marker)),
            Message::MarkerAck(marker) => self.on_marker_ack(now.mono, from, marker, out),
            Message::Backup(backup) => self.on_backup(from, backup),
            message => self.on_master_message(now, from, message, out),
        }
    }

    /// Returns whether log data that was sent to an incarnation can be used.
    ///
    /// After the loss of the disk, data for an earlier incarnation is not enough: its sender took earlier entries for replicated.
    /// And the lease must not name this database: then the sender is a deposed master, and with its data this database would
    /// go on in its own timeline as if it had lost nothing.
    fn accepts(&self, to: Incarnation) -> bool {
        let names_other = |seen: ObservedLease| seen.lease.master != Some(self.me.node);
        !self.lost_disk || (to == self.me.incarnation && self.lease.is_some_and(names_other))
    }

    /// Appends entries of the master.
    fn on_log_entries(
        &mut self,
        to: Incarnation,
        after: LogPosition,
        entries: &[Entry],
        out: &mut Outbox<StickySession>,
    ) {
        if !self.accepts(to) {
            return;
        }
        match self.log.check(after, entries) {
            AppendResult::Follows => {
                let last = self.log.position;
                for entry in entries.iter().filter(|entry| entry.position > last) {
                    self.log.append(entry.clone(), &mut Vec::new());
                    out.write(Record::Entry(entry.clone()));
                }
                self.persist(out);
                self.report_position(false, out);
            }
            AppendResult::Duplicate => self.report_position(false, out),
            // Later entries will not follow either: one request is enough.
            AppendResult::Gap if self.gap == Some(self.log.position) => {}
            AppendResult::Gap => {
                self.gap = Some(self.log.position);
                self.report_position(true, out);
            }
        }
    }

    /// Replaces the log by the master's state, because the logs differ or this one is too far behind.
    fn on_full_state(
        &mut self,
        to: Incarnation,
        position: LogPosition,
        state: &State,
        out: &mut Outbox<StickySession>,
    ) {
        if !self.accepts(to) || (position <= self.log.position && !self.lost_disk) {
            return;
        }
        if self.log.position > LogPosition::default() {
            out.note(Event::RollsBack(self.log.position));
        }
        self.log.install(position, state);
        self.write_snapshot(out);
        self.report_position(false, out);
    }

    /// Flushes written entries, or a snapshot in their place: see [`super::options::Database::compact`].
    pub(super) fn persist(&mut self, out: &mut Outbox<StickySession>) {
        let entries = self.config.options.database.compact;
        if self.log.is_compaction_due(entries) {
            self.compact(out);
        } else if self.lost_disk {
            self.write_snapshot(out);
        } else {
            out.flush();
        }
    }

    /// Replaces the entries on disk by a snapshot, and drops the older ones in memory.
    pub(super) fn compact(&mut self, out: &mut Outbox<StickySession>) {
        out.note(Event::CompactsLog(self.log.position));
        self.log.keep_last(self.config.options.database.compact);
        self.write_snapshot(out);
    }

    fn write_snapshot(&mut self, out: &mut Outbox<StickySession>) {
        self.lost_disk = false;
        self.log.on_snapshot_written();
        let state = Arc::new(self.log.state.clone());
        out.rewrite(vec![
            Record::Identity(self.me.node),
            Record::Snapshot(self.log.position, state),
        ]);
        out.flush();
    }

    fn report_position(&self, wants_more: bool, out: &mut Outbox<StickySession>) {
        if self.master.is_none() {
            let report = Message::ReplicaPosition {
                incarnation: self.me.incarnation,
                position: self.log.position,
                wants_more,
            };
            out.send(self.peer, report);
        }
    }

    pub(super) fn role(&self) -> Role {
        match &self.master {
            Some(master) => Role {
                name: "master",
                rank: master.epoch.into(),
            },
            None => Role {
                name: "replica",
                rank: 0,
            },
        }
    }
}
