//! Compaction of logs, so that a restart does not execute all that was ever written.
//!
//! Only accepted entries that every member has confirmed are removed. A backup that lacked a removed entry would need a state
//! transfer, and would count for no quorum until its new copy is recorded. So logs grow while a member is down.

use netsplit::Outbox;

use super::SiblingQuorum;
use super::events::Event;
use super::ids::GroupId;
use super::log::Seq;
use super::message::Payload;
use super::node::Node;
use super::options::Rules;
use super::replica::{Replica, ReplicaRole};
use super::state_machine::StateMachine;
use super::storage::{DurableState, Record};

/// Least number of removed entries for each resource, so that writing all resources adds at most a quarter to the work of the disk.
const ENTRIES_PER_RESOURCE: u64 = 4;

impl Node {
    /// Compacts the log of a group up to a position, as far as it is accepted here, and rewrites the disk. That needs no flush, since
    /// the old records lead to the same state.
    pub(super) fn compact(&mut self, group: GroupId, upto: Seq, out: &mut Outbox<SiblingQuorum>) {
        let Some(replica) = self.replica(group) else {
            return;
        };
        let upto = upto.min(replica.accepted);
        if !replica.move_base(upto) {
            return;
        }
        let mut records = vec![Record::Identity(replica.me)];
        for replica in &self.replicas {
            if replica.durable != DurableState::default() {
                let base = replica.base_resources.clone();
                records.extend(replica.durable.records(replica.group, base));
            }
        }
        out.note(Event::Compacts(upto));
        out.rewrite(records);
    }
}

impl Replica {
    /// Tells the backups to compact their logs, if this primary has enough entries that all members have. Returns the last of them.
    pub(super) fn request_compaction(&self, out: &mut Outbox<SiblingQuorum>) -> Option<Seq> {
        let ReplicaRole::Primary(state) = &self.role else {
            return None;
        };
        let mut upto = self.accepted;
        for member in &state.progress {
            // A joining node is still to be sent the entries since its transfer began.
            upto = upto.min(member.is_replicated().then_some(member.matched)?);
        }
        let entries = upto.0.saturating_sub(self.durable.log.base().seq.0);
        let least = ENTRIES_PER_RESOURCE * self.machine.count() as u64;
        let least = least.max(self.config.options.compact_after);
        // With a rule switched off, equal positions can have different entries or results.
        if entries <= least || *self.rules() != Rules::default() {
            return None;
        }
        for member in &state.progress {
            // Needs no flush: a primary accepts only what is on its own disk.
            self.send_unflushed(member.id, Payload::Compact(upto), out);
        }
        Some(upto)
    }

    /// Replaces the entries up to a position by the resources that they lead to. Returns false if there are none.
    fn move_base(&mut self, upto: Seq) -> bool {
        let log = &mut self.durable.log;
        let before = log.base().seq;
        let Some(base) = log.position(upto).filter(|_| upto > before) else {
            return false;
        };
        let mut machine = StateMachine::from_resources(&self.base_resources);
        let entries = log.slice(before.next(), (upto.0 - before.0) as usize);
        for (entry, seq) in entries.iter().zip(before.0 + 1..) {
            machine.execute(Seq(seq), entry, true);
        }
        log.compact(base);
        self.base_resources = machine.resources(None, None);
        true
    }
}
