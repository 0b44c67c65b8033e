//! Requests of operators: an admin queues them, and applies all that wait in one change of the directory.
//!
//! The retries of an operator leave its request with several admins, and the first that wins a ballot applies it. The directory
//! records refusals too, so that the other copies have no effect.

use netsplit::{Now, Outbox, Time};

use super::Admin;
use crate::Ravel;
use crate::directory::{ClusterSpec, Directory};
use crate::message::Message;
use crate::placement::ClusterId;
use crate::request::{OperatorRequest, RequestId, Response};
use crate::roles::replicas;

/// Request of an operator that has no response yet.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct PendingRequest {
    pub(crate) id: RequestId,
    request: OperatorRequest,
    /// Arrival plus `operation_timeout`, by which the operator has given up. No change starts later.
    expires: Time,
}

impl Admin {
    /// Queues an operator's request. The operator sends it again until it gets a response.
    pub(super) fn on_operator_request(
        &mut self,
        now: Now,
        id: RequestId,
        request: OperatorRequest,
        out: &mut Outbox<Ravel>,
    ) {
        self.queued_requests.retain(|other| other.id.0 != id.0);
        self.queued_requests.push_back(PendingRequest {
            id,
            request,
            expires: now.mono + self.config.options.operation_timeout,
        });
        // A change of an outdated directory would fail.
        if self.register.accepted().version > self.version {
            self.read_directory(now, out);
        }
        self.apply_queued_requests(now, out);
    }

    /// Proposes the queued requests and the next step of the migrations as one change, so that neither starves the other.
    pub(super) fn apply_queued_requests(&mut self, now: Now, out: &mut Outbox<Ravel>) {
        if self.is_changing {
            return;
        }
        let mut batch: Option<Directory> = None;
        while let Some(pending) = self.queued_requests.pop_front() {
            let directory = batch.as_ref().unwrap_or(&self.directory);
            if let Some(response) = self.directory.response_to(pending.id) {
                respond(pending.id, response, out);
            } else if now.mono <= pending.expires
                && directory.response_to(pending.id).is_none()
                && let Some((next, response)) = self.apply_request(directory, pending)
            {
                batch = Some(next);
                self.proposed_requests.push((pending, response));
            }
        }
        if let Some(batch) = batch {
            let next = batch.advance(&self.progress, &self.config.options);
            self.update_directory(now, next, out);
        }
    }

    /// Returns the directory that records a request, and the response; none if the operator has to ask again.
    fn apply_request(
        &self,
        directory: &Directory,
        pending: PendingRequest,
    ) -> Option<(Directory, Response)> {
        let config = &self.config;
        let (next, response) =
            match directory.apply(pending.request, replicas(config), &config.options) {
                Ok(Some(next)) if self.changes_cluster_without_leader(directory, &next) => {
                    return None;
                }
                Ok(next) => (next, Response::Done),
                Err(error) => (None, Response::Refused(error)),
            };
        let mut next = next.unwrap_or_else(|| directory.clone());
        next.record_response(pending.id, response);
        Some((next, response))
    }

    /// Whether the members of a cluster change whose leader is unknown. It may be a new cluster, and only its initial members can
    /// form it.
    fn changes_cluster_without_leader(&self, before: &Directory, next: &Directory) -> bool {
        let is_changed = |(cluster, spec): &(&ClusterId, &ClusterSpec)| {
            let before = before.clusters.get(cluster);
            before.is_some_and(|before| before.members != spec.members)
        };
        let mut changed = next.clusters.iter().filter(is_changed);
        changed.any(|(cluster, _)| !self.leaders.contains_key(cluster))
    }

    /// Responds to the requests of a chosen change. If another admin came first, they return to the front of the queue.
    pub(super) fn finish_proposed_requests(&mut self, is_chosen: bool, out: &mut Outbox<Ravel>) {
        let proposed = self.proposed_requests.drain(..);
        if is_chosen {
            proposed.for_each(|(pending, response)| respond(pending.id, response, out));
        } else {
            proposed
                .rev()
                .for_each(|(pending, _)| self.queued_requests.push_front(pending));
        }
    }
}

#[track_caller]
fn respond((operator, life, seq): RequestId, response: Response, out: &mut Outbox<Ravel>) {
    out.send(
        operator,
        Message::OperatorResponse {
            life,
            seq,
            response,
        },
    );
}
