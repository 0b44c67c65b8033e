//! A backup store: it keeps the newest snapshot, and a member of the register that holds the master's lease.

use std::sync::Arc;

use netsplit::process::{Config, Damage, Input};
use netsplit::recovery::{RecoveryError, readable};
use netsplit::{NodeId, Outbox, Span};
use netsplit_common::register::{
    self, Action, ChangeOutcome, Decision, Register, Timeouts, carry_out,
};

use super::StickySession;
use super::events::Event;
use super::ids::{BACKUP, LogPosition, ProcessId};
use super::log::Record;
use super::master_lease::MasterLease;
use super::message::{Message, Timer};
use super::store::State;

/// Longest first backoff of the register, with the default timeout.
const REGISTER_BACKOFF: Span = Span::millis(50);

/// A backup store.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct BackupStore {
    me: ProcessId,
    register: Register<MasterLease>,
    /// The newest snapshot.
    pub(super) newest: Option<(LogPosition, Arc<State>)>,
}

/// Adapter from the register's messages and records to those of this protocol.
struct RegisterHost;

impl register::RegisterHost<MasterLease> for RegisterHost {
    type Protocol = StickySession;

    fn message(&self, message: register::Message<MasterLease>) -> Message {
        Message::LeaseRegister(message)
    }

    fn record(&self, record: register::Record<MasterLease>) -> Record {
        Record::LeaseRegister(record)
    }

    fn timer(&self) -> Timer {
        Timer::Register
    }
}

impl BackupStore {
    pub(super) fn boot(
        config: &Arc<Config<StickySession>>,
        me: ProcessId,
        disk: &[Result<Record, Damage>],
        out: &mut Outbox<StickySession>,
    ) -> BackupStore {
        let stores = config.servers.iter().copied();
        let stores: Vec<NodeId> = stores.filter(|id| id.letter() == BACKUP).collect();
        let mut register = Register::new(
            me.node,
            &stores,
            me.incarnation,
            MasterLease::FIRST,
            Timeouts::within(config.options.database.register_timeout, REGISTER_BACKOFF),
        );
        let mut newest = None;
        // A member that has lost its promises could break them, so it must not take part again.
        match readable(disk, Record::is_identity) {
            Ok(records) => {
                for record in records {
                    match record {
                        Record::LeaseRegister(record) => register.recover(record),
                        Record::Snapshot(position, state) => {
                            newest = Some((*position, Arc::clone(state)));
                        }
                        Record::Identity(_) | Record::Entry(_) => {}
                    }
                }
            }
            Err(RecoveryError::Wiped) => {
                out.note(Event::DiskIsEmpty);
                out.stop("its disk was wiped: what it promised is lost");
            }
            Err(RecoveryError::Corrupt) => {
                out.note(Event::CorruptRecord);
                out.stop("a record on disk is corrupt: what it promised is lost");
            }
        }
        if disk.last() == Some(&Err(Damage::Torn)) {
            out.note(Event::TornTail);
        }
        BackupStore {
            me,
            register,
            newest,
        }
    }

    pub(super) fn step(&mut self, input: Input<StickySession>, out: &mut Outbox<StickySession>) {
        match input {
            Input::Delivered(from, Message::LeaseRegister(message)) => {
                let actions = self.register.on_message(from, message);
                self.carry_out(actions, out);
            }
            Input::Delivered(_, Message::LeaseRequest(id, change)) => {
                self.register.withdraw_before(id);
                let actions = self.register.ask(id, change);
                self.carry_out(actions, out);
            }
            Input::Delivered(from, Message::StoreBackup(position, state)) => {
                self.store(position, state, out);
                let newest = self.newest.as_ref().map_or(position, |(newest, _)| *newest);
                out.send(from, Message::BackupStored(newest));
            }
            Input::Delivered(from, Message::GetBackup) => {
                out.send(from, Message::Backup(self.newest.clone()));
            }
            Input::Delivered(from, Message::Marker(marker)) => {
                out.send(from, Message::MarkerAck(marker));
            }
            Input::Fired(Timer::Register) => {
                let actions = self.register.on_alarm();
                self.carry_out(actions, out);
            }
            Input::Failed(error) => {
                out.note(Event::DiskFailed(error));
                out.stop("its disk failed");
            }
            Input::Quit => out.stop("was asked to quit"),
            // A backup store has no stream.
            _ => {}
        }
    }

    /// Carries out the register's actions, and sends the results to the databases that asked.
    fn carry_out(&self, actions: Vec<Action<MasterLease>>, out: &mut Outbox<StickySession>) {
        for answer in carry_out(actions, &RegisterHost, out) {
            let result = Message::LeaseResult {
                id: answer.id,
                made: matches!(answer.outcome, ChangeOutcome::Decided(Decision::Made(_))),
                version: answer.held.version,
                lease: answer.held.value,
            };
            out.send(answer.id.by, result);
        }
    }

    /// Stores a snapshot if it is newer, in place of everything on disk.
    fn store(&mut self, position: LogPosition, state: Arc<State>, out: &mut Outbox<StickySession>) {
        let newest = self.newest.as_ref();
        if newest.is_some_and(|(newest, _)| *newest >= position) {
            return;
        }
        out.note(Event::StoresBackup(position));
        self.newest = Some((position, Arc::clone(&state)));
        let mut records = vec![Record::Identity(self.me.node)];
        records.extend(self.register.records().map(Record::LeaseRegister));
        records.push(Record::Snapshot(position, state));
        out.rewrite(records);
        out.flush();
    }
}
