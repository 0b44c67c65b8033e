//! Compaction of the disk: only the newest promise and the newest accepted state of each register stay.

use netsplit::{FlushId, Outbox};

use super::CasPaxos;
use super::events::Event;
use super::server::Server;
use super::storage::Record;

impl Server {
    /// Sets the flush at which a disk that has this number of records now is compacted.
    pub(super) fn plan_compaction(&mut self, on_disk: usize, out: &mut Outbox<CasPaxos>) {
        // Two records for each key, two for the configuration register, the configuration and the identity.
        let current = 2 * self.registers.keys().count() as u64 + 4;
        let limit = current.saturating_add(current.max(self.config.options.compact_after));
        let room = limit.saturating_sub(on_disk as u64);
        self.compact_at = FlushId(out.last_flush().0.saturating_add(room));
    }

    /// Rewrites the disk if it is due and all writes were durable before this step. The new records then say nothing new, so they
    /// need no flush of their own, and the invariants have read all that they replace.
    pub(super) fn compact_if_due(&mut self, out: &mut Outbox<CasPaxos>) {
        if self.flushed < self.compact_at || self.flushed != *out.last_flush() {
            return;
        }
        let mut records = vec![Record::Identity(self.me)];
        records.extend(self.change.configuration.clone().map(Record::Configuration));
        if let Some(register) = &self.change.register {
            records.extend(register.needed_records().map(Record::ConfigurationRegister));
        }
        for (key, register) in self.registers.iter() {
            records.extend(
                register
                    .needed_records()
                    .map(|record| Record::Register(key, record)),
            );
        }
        self.plan_compaction(records.len(), out);
        out.note(Event::Compacts(records.len()));
        out.rewrite(records);
    }
}
