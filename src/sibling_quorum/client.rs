//! Client: sends a request to the primary, then to other members under the same id, and reads from the nearest member.

use std::sync::Arc;

use netsplit::process::{Config, Damage, Input, Outcome, Process};
use netsplit::{Incarnation, NodeId, Now, OpId, Outbox, SortedMap, Time};
use netsplit_common::operation_deadline::precedes_first_retry;

use super::SiblingQuorum;
use super::events::Event;
use super::group_config::{GroupConfig, is_controller};
use super::log::{Epoch, Seq};
use super::message::{GroupId, Message, Payload, Timer};
use super::request::{Request, RequestId, Response};
use super::routing::Route;
use super::storage::Record;

/// Client, with at most one pending request.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    config: Arc<Config<SiblingQuorum>>,
    incarnation: Incarnation,
    routes: SortedMap<GroupId, Route>,
    /// Read tokens: the newest log position of each group that the client has seen.
    seen: SortedMap<GroupId, Seq>,
    number: u64,
    /// Index of the controller that was asked last.
    controller: usize,
    /// Time from which the client may ask a controller for the members again.
    next_config_request: Time,
    pending: Option<PendingRequest>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct PendingRequest {
    op: OpId,
    request: Request,
    group: GroupId,
    /// Node that was asked last, and when.
    asked: Option<(NodeId, Time)>,
    /// Nodes that have not responded, or whose state was too old.
    tried: Vec<NodeId>,
    /// True if the client was redirected, so that the last node has responded.
    redirected: bool,
}

impl Process for Client {
    type Protocol = SiblingQuorum;

    fn boot(
        config: &Arc<Config<SiblingQuorum>>,
        me: NodeId,
        incarnation: Incarnation,
        _: Now,
        _: &[Result<Record, Damage>],
        _: &mut Outbox<SiblingQuorum>,
    ) -> Client {
        let groups = (0..config.options.groups).map(GroupId);
        let initial = |group| Route::new(&GroupConfig::initial(config, group));
        Client {
            config: Arc::clone(config),
            incarnation,
            routes: groups.map(|group| (group, initial(group))).collect(),
            seen: SortedMap::new(),
            number: 0,
            controller: me.number() as usize,
            next_config_request: Time::ZERO,
            pending: None,
        }
    }

    fn step(&mut self, now: Now, input: Input<SiblingQuorum>, out: &mut Outbox<SiblingQuorum>) {
        match input {
            Input::Requested(op, request) => self.on_invoke(now, op, request, out),
            Input::Delivered(from, Message { group, payload }) => {
                self.on_message(now, from, group, payload, out);
            }
            Input::Fired(Timer::Retry) => self.on_retry(now, out),
            Input::Fired(Timer::WatchTimeout) => self.on_watch_timeout(now, out),
            Input::Fired(Timer::OperationTimeout) => self.on_operation_timeout(now, out),
            // The protocol uses datagrams, and clients know the servers from their configuration.
            Input::Opened { .. } | Input::Arrived(..) | Input::Credit(..) | Input::Closed(..) => {}
            Input::Resolved(_) => {}
            Input::Quit => out.stop("was asked to quit"),
            // A client writes nothing to disk.
            Input::Flushed(_) | Input::Failed(_) => {}
            // Timers of servers.
            Input::Fired(_) => {}
        }
    }
}

impl Client {
    fn on_invoke(&mut self, now: Now, op: OpId, request: Request, out: &mut Outbox<SiblingQuorum>) {
        assert!(
            self.pending.is_none(),
            "a client has one pending request at most"
        );
        self.number += 1;
        self.pending = Some(PendingRequest {
            op,
            request,
            group: GroupId::of(request.key(), self.config.options.groups),
            asked: None,
            tried: Vec::new(),
            redirected: false,
        });
        out.arm(
            Timer::OperationTimeout,
            self.config.options.operation_timeout,
        );
        if let Request::Watch(_) = request {
            out.arm(Timer::WatchTimeout, self.config.options.watch);
        }
        self.send_request(now, out);
    }

    /// Sends the pending request to the next node.
    fn send_request(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        let pending = self.pending.as_ref();
        let Some((group, request)) = pending.map(|pending| (pending.group, pending.request)) else {
            return;
        };
        let target = match request {
            Request::Near(_) => self.nearest(group),
            Request::Register(..) | Request::Remove(..) => self.next_controller(),
            _ => self.routes[&group].target(),
        };
        let id = self.request_id();
        let Some(pending) = &mut self.pending else {
            return;
        };
        let is_retry = pending.asked.is_some();
        pending.redirected = false;
        pending.asked = Some((target, now.mono));
        let payload = Payload::Request {
            id,
            request,
            seen: self.seen.get(&group).copied().unwrap_or_default(),
            is_retry,
        };
        out.arm(Timer::Retry, self.config.options.request_timeout);
        if matches!(request, Request::Near(_)) && now.mono >= self.next_config_request {
            // Learns of new members, which may be nearer, and of removed ones.
            self.next_config_request = now.mono + self.config.options.failure_timeout;
            let controller = self.next_controller();
            let payload = payload.clone();
            out.send(controller, Message { group, payload });
        }
        out.send(target, Message { group, payload });
    }

    /// Nearest member that was not tried. When all were tried, the client starts again.
    fn nearest(&mut self, group: GroupId) -> NodeId {
        let route = &self.routes[&group];
        let Some(pending) = &mut self.pending else {
            return route.target();
        };
        route.nearest(&pending.tried).unwrap_or_else(|| {
            pending.tried.clear();
            route.target()
        })
    }

    fn request_id(&self) -> RequestId {
        RequestId {
            incarnation: self.incarnation,
            number: self.number,
        }
    }

    fn next_controller(&mut self) -> NodeId {
        let servers = self.config.servers.iter().copied();
        let controllers: Vec<NodeId> = servers.filter(|id| is_controller(*id)).collect();
        self.controller += 1;
        controllers[self.controller % controllers.len()]
    }

    fn on_message(
        &mut self,
        now: Now,
        from: NodeId,
        group: GroupId,
        payload: Payload,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let current = self.request_id();
        match payload {
            Payload::Response { id, response, seen } if id == current => {
                self.on_response(now, from, (response, seen), out);
            }
            Payload::NotPrimary { id, epoch, primary } if id == current => {
                self.on_not_primary(from, epoch, primary, out);
            }
            Payload::StaleReplica(id) if id == current => {
                self.on_stale_replica(now, from, out);
            }
            Payload::Config(group_config) => self.on_config(group, &group_config, out),
            // Responses to earlier requests, and messages for servers.
            _ => {}
        }
    }

    fn on_response(
        &mut self,
        now: Now,
        from: NodeId,
        (response, seen): (Response, Seq),
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let Some(pending) = self.pending.take() else {
            return;
        };
        let known = self.seen.entry(pending.group).or_default();
        *known = (*known).max(seen);
        let is_near = matches!(pending.request, Request::Near(_));
        if let Some((_, at)) = pending.asked.filter(|(asked, _)| *asked == from && is_near)
            && let Some(route) = self.routes.get_mut(&pending.group)
        {
            route.record_latency(from, now.mono.since(at));
        }
        self.cancel_timers(out);
        out.respond(pending.op, Outcome::Ok(response));
    }

    fn cancel_timers(&self, out: &mut Outbox<SiblingQuorum>) {
        out.disarm(Timer::Retry);
        out.disarm(Timer::WatchTimeout);
        out.disarm(Timer::OperationTimeout);
    }

    /// Follows a redirect after a delay, so that two nodes that name each other are not asked without pause.
    fn on_not_primary(
        &mut self,
        from: NodeId,
        epoch: Epoch,
        primary: Option<NodeId>,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let Some(pending) = &mut self.pending else {
            return;
        };
        let is_asked = pending.asked.is_some_and(|(asked, _)| asked == from);
        if let Some(route) = self.routes.get_mut(&pending.group)
            && is_asked
            && route.follow(epoch, primary)
        {
            pending.redirected = true;
            out.arm(Timer::Retry, self.config.options.redirect);
        }
    }

    /// Tries the next nearest member, if there is one.
    fn on_stale_replica(&mut self, now: Now, from: NodeId, out: &mut Outbox<SiblingQuorum>) {
        let Some(pending) = &mut self.pending else {
            return;
        };
        // A request for each duplicate would multiply the requests from member to member.
        if pending.tried.contains(&from) {
            return;
        }
        pending.tried.push(from);
        let Some(route) = self.routes.get(&pending.group) else {
            return;
        };
        if route.nearest(&pending.tried).is_some() {
            self.send_request(now, out);
        }
    }

    fn on_config(
        &mut self,
        group: GroupId,
        group_config: &GroupConfig,
        out: &mut Outbox<SiblingQuorum>,
    ) {
        let Some(route) = self.routes.get_mut(&group) else {
            return;
        };
        let has_other_primary = route.update(group_config);
        let pending = self.pending.as_mut();
        if let Some(pending) = pending.filter(|pending| pending.group == group)
            && has_other_primary
            && pending.request.is_for_primary()
        {
            pending.redirected = true;
            out.arm(Timer::Retry, self.config.options.redirect);
        }
    }

    /// Sends the request to the next node under the same id.
    fn on_retry(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        self.leave_silent_node(now, out);
        self.send_request(now, out);
    }

    /// Turns away from the node that has not responded, and reports it if it is the primary.
    fn leave_silent_node(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        let Some(pending) = &mut self.pending else {
            return;
        };
        let (group, request, redirected) = (pending.group, pending.request, pending.redirected);
        if let Some((asked, at)) = pending.asked.filter(|_| !redirected) {
            pending.tried.push(asked);
            match (request, self.routes.get_mut(&group)) {
                // There may have been no update.
                (Request::Watch(_), _) => {}
                (Request::Near(_), Some(route)) => {
                    route.record_latency(asked, now.mono.since(at));
                }
                _ if request.is_for_primary() => self.report_primary(asked, group, out),
                _ => {}
            }
        }
    }

    /// Reports the primary to a controller, and turns to the next member, which may be the new primary.
    fn report_primary(&mut self, asked: NodeId, group: GroupId, out: &mut Outbox<SiblingQuorum>) {
        let controller = self.next_controller();
        if let Some(route) = self.routes.get_mut(&group) {
            out.note(Event::ReportsPrimary(asked));
            let payload = Payload::ReportPrimary(route.epoch);
            out.send(controller, Message { group, payload });
            route.try_next();
        }
    }

    /// Reads the present value of the watched resource, since there was no update in time.
    fn on_watch_timeout(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        if let Some(pending) = &mut self.pending
            && let Request::Watch(key) = pending.request
        {
            pending.request = Request::Near(key);
            pending.tried.clear();
            self.send_request(now, out);
        }
    }

    fn on_operation_timeout(&mut self, now: Now, out: &mut Outbox<SiblingQuorum>) {
        let options = &self.config.options;
        if precedes_first_retry(options.operation_timeout, options.request_timeout) {
            self.leave_silent_node(now, out);
        }
        let Some(pending) = self.pending.take() else {
            return;
        };
        out.note(Event::ClientTimeout(pending.request));
        self.cancel_timers(out);
        let outcome = if pending.request.is_read() {
            Outcome::Failed
        } else {
            Outcome::Unknown
        };
        out.respond(pending.op, outcome);
    }
}
