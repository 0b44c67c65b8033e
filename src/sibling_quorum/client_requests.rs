//! Client requests at the primary: reads under the lease, updates that are executed once, and subscriptions.

use netsplit::kv::{self, Key};
use netsplit::{NodeId, Now, Outbox, SortedMap};

use super::SiblingQuorum;
use super::events::Event;
use super::log::{Command, Entry, Seq, UpdateId};
use super::message::{GroupId, Message, Payload};
use super::primary::{HASHES, PrimaryState};
use super::replica::{Replica, ReplicaRole};
use super::request::{Request, RequestId, Response};
use super::state_machine::StateMachine;

/// Read or subscription that waits for its response.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct PendingRead {
    client: NodeId,
    id: RequestId,
    key: Key,
    /// Read token of the client. A subscriber is notified of later updates only.
    seen: Seq,
}

fn response_to(id: RequestId, response: Response, seen: Seq) -> Payload {
    Payload::Response { id, response, seen }
}

impl Replica {
    /// Handles a client's request: responds at once if the response is known, otherwise when the update is accepted.
    pub(super) fn on_request_as_primary(
        &mut self,
        now: Now,
        from: NodeId,
        payload: Payload,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let Payload::Request {
            id,
            request,
            seen,
            is_retry,
        } = payload
        else {
            return;
        };
        let read = PendingRead {
            client: from,
            id,
            key: request.key(),
            seen,
        };
        if let Request::Near(_) = request {
            let is_new_enough = seen <= self.accepted || !self.rules().tokens;
            if is_new_enough {
                return self.respond_to_read(&read, out);
            }
            let payload = Payload::StaleReplica(id);
            return self.send_unflushed(from, payload, out);
        }
        if !self.is_confirmed_by_all(now) && !self.has_lease(now, out) {
            // Needs no flush: a rejection promises nothing.
            let payload = Payload::NotPrimary {
                id,
                epoch: self.durable.promised,
                primary: None,
            };
            return self.send_unflushed(from, payload, out);
        }
        match request {
            Request::Store(kv::Request::Get(_)) => self.read(now, read, out),
            Request::Watch(_) => self.watch(read, out),
            _ if request.is_update() => {
                let id = UpdateId {
                    client: from,
                    request: id,
                };
                self.update(now, id, request, is_retry, out);
            }
            _ => {}
        }
    }

    /// Returns false if the lease has expired. Before its first lease a primary takes updates, since the backups would
    /// reject entries of a replaced primary. Reads wait.
    fn has_lease(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) -> bool {
        let ReplicaRole::Primary(state) = &self.role else {
            return false;
        };
        let expired = state.lease.until.is_some_and(|until| until <= now.mono);
        if expired && self.rules().lease {
            out.note(Event::LeaseExpired(state.epoch));
        }
        !expired || !self.rules().lease
    }

    /// Responds with the accepted value. Needs no flush: a quorum has it on disk.
    pub(super) fn respond_to_read(&self, read: &PendingRead, out: &mut Outbox<SiblingQuorum>) {
        let payload = response_to(read.id, self.machine.read(read.key), self.accepted);
        self.send_unflushed(read.client, payload, out);
    }

    fn read(&mut self, now: Now, read: PendingRead, out: &mut Outbox<SiblingQuorum>) {
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        // A client waits for one response at a time, and repeats its request until it has it.
        let waiting = state.pending_reads.get(&read.client);
        if waiting.is_none_or(|waiting| waiting.id < read.id) {
            state.pending_reads.insert(read.client, read);
            if self.config.options.failsafe {
                let log_end = self.durable.log.last().seq;
                state.failsafe.log_ends.insert(read.client, log_end);
            }
        }
        self.answer_pending_reads(now, out);
    }

    /// Responds at once if the client has not seen the last update, otherwise with the next one.
    fn watch(&mut self, read: PendingRead, out: &mut Outbox<SiblingQuorum>) {
        let changed = self.machine.get(read.key).map(|found| found.changed);
        if changed.is_some_and(|changed| changed > read.seen) {
            return self.respond_to_read(&read, out);
        }
        if let ReplicaRole::Primary(state) = &mut self.role {
            let waiting = state.subscribers.entry(read.key).or_default();
            if waiting
                .iter()
                .any(|it| it.client == read.client && it.id > read.id)
            {
                return;
            }
            waiting.retain(|other| other.client != read.client);
            waiting.push(read);
        }
    }

    /// Executes an update once, even if the client has sent it several times or to several primaries.
    fn update(
        &mut self,
        now: Now,
        id: UpdateId,
        request: Request,
        is_retry: bool,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let ReplicaRole::Primary(state) = &self.role else {
            return;
        };
        let answered = if self.rules().remembered {
            let resource = self.machine.get(request.key());
            resource.and_then(|resource| resource.answered(id))
        } else {
            let last = state.answered.get(&id.client);
            last.and_then(|(last, response)| {
                (*last >= id.request).then(|| (*last == id.request).then_some(*response))
            })
        };
        if let Some(answered) = answered {
            out.note(Event::AnswersRetry(id.client, id.request.number));
            if let Some(response) = answered {
                // Needs no flush: the update was accepted before.
                let payload = response_to(id.request, response, self.accepted);
                self.send_unflushed(id.client, payload, out);
            }
            return;
        }
        let is_this = |entry: &Entry| matches!(entry.command, Command::Update { id: other, .. } if other == id);
        let tail = self.durable.log.slice(self.accepted.next(), usize::MAX);
        if is_retry && tail.iter().any(is_this) {
            // The response follows when the update is accepted.
            return;
        }
        let at = now.wall;
        self.log_command(now, Command::Update { id, request, at }, out);
    }

    /// Responds to waiting reads if the no-op entry is accepted and the lease is valid. The lease may have expired since it
    /// was requested; there may be another primary by then.
    pub(super) fn answer_pending_reads(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        let needs_lease = self.rules().lease;
        let ReplicaRole::Primary(state) = &mut self.role else {
            return;
        };
        let has_lease = state.lease.until.is_some_and(|until| now.mono < until);
        if state.noop <= self.accepted && (has_lease || !needs_lease) {
            for read in std::mem::take(&mut state.pending_reads).values() {
                self.respond_to_read(read, out);
            }
        } else if !has_lease && !state.pending_reads.is_empty() {
            self.answer_reads_without_lease(now, out);
        }
    }
}

impl PrimaryState {
    /// Subscriber that waits for an update which is executed already, if there is one.
    pub(super) fn missed_subscriber(&self, machine: &StateMachine) -> Option<(NodeId, Key)> {
        let waiting = self.subscribers.iter().find_map(|(key, reads)| {
            let changed = machine.get(*key)?.changed;
            reads.iter().find(|read| read.seen < changed)
        });
        waiting.map(|read| (read.client, read.key))
    }

    /// Handles an executed entry: keeps the hash, responds to the client unless `newest` has a later request of it, and notifies
    /// the subscribers of its resource.
    pub(super) fn on_executed(
        &mut self,
        group: GroupId,
        (seq, entry): (Seq, &Entry),
        machine: &StateMachine,
        (response, remembered): (Option<(UpdateId, Response)>, bool),
        newest: &SortedMap<NodeId, RequestId>,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        if self.hashes.len() == HASHES {
            self.hashes.pop_front();
            self.first_hash = self.first_hash.next();
        }
        self.hashes.push_back(machine.hash());
        let Some((id, response)) = response else {
            return;
        };
        if !remembered {
            self.answered.insert(id.client, (id.request, response));
        }
        if newest.get(&id.client) <= Some(&id.request) {
            let payload = response_to(id.request, response, seq);
            // Needs no flush: the update is on disk at a quorum and here.
            out.send_past_flush(id.client, Message { group, payload });
        }
        if let Command::Update { request, .. } = entry.command {
            self.notify_subscribers(group, (seq, request.key()), machine, out);
        }
    }

    /// Notifies the subscribers of a changed resource, unless they have seen the update: a new primary executes old updates
    /// too.
    fn notify_subscribers(
        &mut self,
        group: GroupId,
        (seq, key): (Seq, Key),
        machine: &StateMachine,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let Some(reads) = self.subscribers.get_mut(&key) else {
            return;
        };
        if machine.get(key).is_none_or(|found| found.changed != seq) {
            return;
        }
        for read in reads.extract_if(.., |read| read.seen < seq) {
            let payload = response_to(read.id, machine.read(key), seq);
            // Needs no flush: the update is on disk at a quorum and here.
            out.send_past_flush(read.client, Message { group, payload });
        }
        if reads.is_empty() {
            self.subscribers.remove(&key);
        }
    }
}
