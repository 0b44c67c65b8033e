//! Leases of session processes at a data server, and the expiry of their registrations.

use netsplit::{Now, Outbox};

use super::SessionData;
use super::data::{ChangeCause, ChangedRegistration, Data};
use super::events::Event;
use super::ids::{Epoch, ProcessId, SlotId};
use super::message::Timer;

impl Data {
    /// Renews the lease of each session process that is connected or on the list, removes the registrations of processes
    /// without a lease, and removes old tombstones.
    pub(super) fn on_lease_check(&mut self, now: Now, out: &mut Outbox<SessionData>) {
        let options = self.config.options.data.clone();
        out.arm(Timer::LeaseCheck, options.lease_check);
        for stream in self.connected.silent(now, &self.config.options) {
            out.close(stream);
            self.connected.remove(stream);
        }
        for process in self.sessions() {
            self.leases.insert(process, now.mono);
        }
        self.leases
            .retain(|_, last| now.mono.since(*last) <= options.lease);
        self.last_calls
            .retain(|process, _| self.leases.contains_key(process));
        self.expire_registrations(now, out);
        for replica in self.slots.values_mut() {
            for id in replica.store.compact(now.mono, options.tombstones) {
                let cause = ChangeCause::Compaction;
                self.changed.push(ChangedRegistration { id, cause });
            }
        }
    }

    /// Removes the registrations of session processes without a lease, in the slots that this server leads. Before the
    /// first list of servers arrives, no process can be known to be dead.
    fn expire_registrations(&mut self, now: Now, out: &mut Outbox<SessionData>) {
        if self.heartbeats.server_list.epoch == Epoch::default() {
            return;
        }
        let mut dead: Vec<(SlotId, ProcessId)> = Vec::new();
        for (id, replica) in self.slots.iter().filter(|(_, replica)| replica.leads()) {
            let owners = replica.store.owners();
            let without = owners.filter(|owner| !self.leases.contains_key(owner));
            dead.extend(without.map(|owner| (*id, owner)));
        }
        for (slot, owner) in dead {
            let Some(replica) = self.slots.get_mut(&slot) else {
                continue;
            };
            let gone = replica.expire(owner);
            out.note(Event::SessionLeaseExpired(owner, gone.len()));
            for id in gone {
                let cause = ChangeCause::Lease;
                self.changed.push(ChangedRegistration { id, cause });
                self.on_visible_change(now, slot, id.service, out);
            }
        }
    }
}
