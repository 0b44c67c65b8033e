//! Requests of operators at a controller: `register` and `remove`.
//!
//! A controller's configuration can be older than the register. If the controller has accepted a change that it has not read yet, a
//! response that needs no change waits for a read. A read for every request would preempt the renewals of the lease.

use netsplit::{NodeId, Now, Outbox};
use netsplit_common::register::Change;

use super::SiblingQuorum;
use super::config_register::Purpose;
use super::controller::GroupController;
use super::group_config::managing;
use super::log::Seq;
use super::message::Payload;
use super::request::{Request, RequestId, Response};

/// Membership change that an operator waits for.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct AdminRequest {
    pub(super) client: NodeId,
    pub(super) id: RequestId,
    pub(super) node: NodeId,
    /// True if the node is added, false if it is removed.
    pub(super) adds: bool,
}

impl GroupController {
    /// Verifies a membership change of an operator, and forwards it to the primary.
    pub(super) fn on_request(
        &mut self,
        now: Now,
        from: NodeId,
        id: RequestId,
        request: Request,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let (node, adds) = match request {
            Request::Register(_, node) => (node, true),
            Request::Remove(_, node) => (node, false),
            // A client that reads from the nearest node asks for the members.
            _ => return self.send_config(from, out),
        };

        let Some(node) = managing(&self.config).find(|id| id.number() == node) else {
            return self.respond(from, id, Response::Refused, out);
        };
        if !adds {
            self.cancel_join(from, id, node, out);
        }
        let request = AdminRequest {
            client: from,
            id,
            node,
            adds,
        };
        self.unverified.retain(|other| other.client != from);
        match self.response_without_change(request) {
            Some(_) if self.has_unread_change() => {
                self.unverified.push(request);
                self.verify_requests(now, out);
            }
            Some(response) => self.respond(from, id, response, out),
            None => self.forward(now, request, out),
        }
    }

    /// Response to a request that the known configuration fulfils or forbids.
    fn response_without_change(&self, request: AdminRequest) -> Option<Response> {
        let backups = &self.known.backups;
        if request.adds == self.known.contains(request.node) {
            Some(Response::Recorded)
        } else if !request.adds && (!backups.contains(&request.node) || backups.len() == 1) {
            Some(Response::Refused)
        } else {
            None
        }
    }

    /// Reads the register for the unverified requests, unless such a read is pending.
    fn verify_requests(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        let verifies = |purpose: &Purpose| matches!(purpose, Purpose::VerifyRequests(_));
        if !self.unverified.is_empty() && !self.is_pending(verifies) {
            let purpose = Purpose::VerifyRequests(self.unverified.clone());
            self.submit(now, purpose, Change::Read, out);
        }
    }

    /// Continues after a read of the register with the requests that had arrived before it, unless later ones have replaced them.
    pub(super) fn on_requests_verified(
        &mut self,
        now: Now,
        requests: &[AdminRequest],
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let verified = self
            .unverified
            .extract_if(.., |request| requests.contains(request));
        for request in verified.collect::<Vec<_>>() {
            match self.response_without_change(request) {
                _ if self.known.location != self.location() => {
                    self.send_config(request.client, out)
                }
                Some(response) => self.respond(request.client, request.id, response, out),
                None => self.forward(now, request, out),
            }
        }
        self.verify_requests(now, out);
    }

    /// Asks the primary for a change. The response waits until the change is recorded.
    fn forward(&mut self, now: Now, request: AdminRequest, out: &mut Outbox<SiblingQuorum>) {
        let AdminRequest {
            client, node, adds, ..
        } = request;
        self.admin_requests.retain(|other| other.client != client);
        self.admin_requests.push(request);
        let Some(primary) = self.known.primary else {
            return;
        };
        if adds {
            self.send(primary, Payload::AddBackup { node, anew: false }, out);
        } else if self.config.options.rules.joint {
            self.send(primary, Payload::RemoveBackup(node), out);
        } else {
            // Without `rules.joint` the backup is removed from the configuration first, and the primary is told afterwards.
            let mut members = self.known.member_list();
            members.version += 1;
            members.backups.retain(|backup| *backup != node);
            self.on_record_members(now, primary, self.known.epoch, members, out);
        }
    }

    /// Cancels a join that the operator asked for before the request `id`. The join of another operator goes on, since
    /// repeated removals would starve it.
    fn cancel_join(
        &mut self,
        operator: NodeId,
        id: RequestId,
        node: NodeId,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let is_join = |request: &AdminRequest| {
            request.adds && (request.client, request.node) == (operator, node) && request.id < id
        };
        if let Some(place) = self.admin_requests.iter().position(is_join) {
            self.admin_requests.remove(place);
            if let Some(primary) = self.known.primary {
                self.send(primary, Payload::RemoveBackup(node), out);
            }
        }
    }

    #[track_caller]
    pub(super) fn respond(
        &self,
        to: NodeId,
        id: RequestId,
        response: Response,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let payload = Payload::Response {
            id,
            response,
            seen: Seq(0),
        };
        self.send(to, payload, out);
    }
}
