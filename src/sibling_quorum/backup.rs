//! Backup: replication from the primary, fences of the controllers, and requests to a node that is not the primary.

use netsplit::kv::{self, Key};
use netsplit::{NodeId, Now, Outbox};

use super::SiblingQuorum;
use super::events::Event;
use super::group_config::CopyId;
use super::log::{Command, Entries, Epoch, Position, Seq};
use super::message::Payload;
use super::options::{Rules, TruncateLog};
use super::replica::{Replica, ReplicaRole};
use super::request::{Request, Response};
use super::storage::Record;

impl Replica {
    /// Appends entries of the primary if the log contains `prev`. Rejects them if a newer epoch is promised.
    pub(super) fn on_replicate(
        &mut self,
        now: Now,
        from: NodeId,
        epoch: Epoch,
        (prev, entries, accepted): (Position, Entries, Seq),
        out: &mut Outbox<SiblingQuorum>,
    ) {
        if self.refuses_old_primary(from, epoch, out) {
            return;
        }
        let Some(copy) = self.durable.copy else {
            // The primary that has begun the transfer is replaced.
            if matches!(&self.role, ReplicaRole::Joining(transfer) if transfer.copy.epoch < epoch) {
                self.role = ReplicaRole::NonMember;
                self.request_state_transfer(out);
            }
            return;
        };
        assert!(
            self.primary_epoch() != Some(epoch),
            "{from} and {} are both primary of epoch {epoch}",
            self.me
        );
        let mut written = epoch > self.durable.promised;
        self.enter_epoch(now, epoch, Some(from), out);
        if let ReplicaRole::Joining(_) = self.role {
            // The primary sends new entries, so it does not need the state transfer that had begun.
            self.role = ReplicaRole::Backup(Some(from));
        }
        let last = self.durable.log.last().seq;
        let matched = if prev.seq < self.accepted {
            // The primary's log contains everything that is accepted here. A message that reaches further will follow.
            Some(self.accepted)
        } else if self.durable.log.contains(prev)
            || (self.rules().truncate_log == TruncateLog::Never && prev.seq <= last)
            || (!self.rules().no_log_gaps && prev.seq > last)
        {
            let (matched, new) = self.append(prev.seq, &entries, out);
            written |= new;
            let reach = accepted.min(matched).min(self.durable.log.last().seq);
            self.accept_up_to(now, reach.max(self.accepted), out);
            Some(matched)
        } else {
            None
        };
        if written {
            self.flush(out);
        }
        let payload = match matched {
            Some(matched) => Payload::Confirmed {
                epoch,
                matched,
                executed: self.accepted,
                hash: self.machine.hash(),
                copy,
            },
            None => Payload::MissingEntries {
                epoch,
                prev: prev.seq,
                hint: self.durable.log.last_at_most(prev),
            },
        };
        self.send(from, payload, out);
    }

    /// Rejects a message from the primary of an older epoch than the promised one.
    pub(super) fn refuses_old_primary(
        &self,
        from: NodeId,
        epoch: Epoch,
        out: &mut Outbox<SiblingQuorum>,
    ) -> bool {
        let is_old = epoch < self.durable.promised;
        if is_old {
            out.note(Event::RefusesOldPrimary(from, epoch));
            self.send(from, Payload::StaleEpoch(self.durable.promised), out);
        }
        is_old
    }

    /// Appends the entries behind `prev` that the log does not have. Returns the position up to which the log matches the
    /// primary's, and whether a record was written.
    fn append(
        &mut self,
        prev: Seq,
        entries: &Entries,
        out: &mut Outbox<SiblingQuorum>,
    ) -> (Seq, bool) {
        let matched = Seq(prev.0 + entries.len() as u64);
        let last = self.durable.log.last().seq;
        let (place, skipped) = match self.rules().truncate_log {
            // Existing entries stay, whatever the primary sends.
            TruncateLog::Never => (last, (last.0 - prev.0.min(last.0)) as usize),
            // Without `rules.no_log_gaps`, entries behind a gap are appended as if there were none.
            TruncateLog::AtConflict | TruncateLog::Always => (prev.min(last), 0),
        };
        let skipped = skipped.min(entries.len());
        let appended = self.durable.log.append(place, &entries[skipped..], Seq(0));
        if let Some(from) = appended.truncated {
            out.note(Event::RollsBack(from));
            assert!(
                from > self.accepted || *self.rules() != Rules::default(),
                "{from} is accepted and must not be removed"
            );
            self.accepted = self.accepted.min(from.before());
        }
        let known = skipped + appended.known;
        if known < entries.len() {
            let first = Seq(place.0 + appended.known as u64 + 1);
            self.write_entries(first, entries.skip_first(known), out);
        } else if self.rules().truncate_log == TruncateLog::Always
            && matched < self.durable.log.last().seq
        {
            self.durable.log.truncate_after(matched.max(self.accepted));
            let first = self.durable.log.last().seq.next();
            self.write_entries(first, Entries::default(), out);
        } else {
            return (matched, false);
        }
        (matched, true)
    }

    fn write_entries(&self, first: Seq, entries: Entries, out: &mut Outbox<SiblingQuorum>) {
        out.write(Record::Entries {
            group: self.group,
            first,
            entries,
        });
    }

    /// Promises the epoch of a failover, and reports the end of the log, by which the controller selects a primary.
    pub(super) fn on_fence(
        &mut self,
        now: Now,
        from: NodeId,
        (epoch, copy): (Epoch, CopyId),
        out: &mut Outbox<SiblingQuorum>,
    ) {
        if epoch < self.durable.promised {
            self.send(from, Payload::StaleEpoch(self.durable.promised), out);
            return;
        }
        // A copy that is not the recorded one may lack accepted updates.
        if self.durable.copy != Some(copy) && self.rules().promote_members_only {
            return;
        }
        if self.rules().fence && epoch > self.durable.promised {
            self.enter_epoch(now, epoch, None, out);
            self.flush(out);
        }
        let last = self.durable.log.last();
        self.send(from, Payload::Fenced { epoch, last }, out);
    }

    pub(super) fn on_request(
        &mut self,
        now: Now,
        from: NodeId,
        payload: Payload,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        if let ReplicaRole::Primary(_) = self.role {
            self.on_request_as_primary(now, from, payload, out);
            return;
        }
        let Payload::Request {
            id, request, seen, ..
        } = payload
        else {
            return;
        };
        let Request::Near(key) = request else {
            let primary = match self.role {
                ReplicaRole::Backup(primary) => primary,
                _ => None,
            };
            out.note(Event::Redirects(from));
            // Needs no flush: the client uses the primary as a hint only.
            let payload = Payload::NotPrimary {
                id,
                epoch: self.durable.promised,
                primary,
            };
            self.send_unflushed(from, payload, out);
            return;
        };
        let is_new_enough = seen <= self.accepted || !self.rules().tokens;
        let payload = match self.role {
            ReplicaRole::Backup(Some(_)) if is_new_enough && self.is_voter => Payload::Response {
                id,
                response: self.read_as_backup(key),
                seen: self.accepted,
            },
            _ => {
                out.note(Event::ReadTooNew(from));
                Payload::StaleReplica(id)
            }
        };
        // Needs no flush: the state is accepted, so a quorum has it on disk.
        self.send_unflushed(from, payload, out);
    }

    /// Accepted value of a resource. Without `rules.accepted_reads`, the value of the last update in the log.
    fn read_as_backup(&self, key: Key) -> Response {
        let first = self.accepted.next();
        let tail = self.durable.log.slice(first, usize::MAX);
        let places = (first.0..).take(tail.len()).map(Seq);
        let updates = tail.iter().zip(places).filter_map(|(entry, seq)| {
            let value = match entry.command {
                Command::Update { request, .. } if request.key() == key => match request {
                    Request::Store(kv::Request::Put(_, value)) => Some(value),
                    Request::Store(kv::Request::Delete(_)) => None,
                    _ => return None,
                },
                _ => return None,
            };
            Some(Response::found(value, seq))
        });
        match updates.last() {
            Some(response) if !self.rules().accepted_reads => response,
            _ => self.machine.read(key),
        }
    }
}
