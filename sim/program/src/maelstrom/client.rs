//! Maelstrom's client. It belongs to one node, has one request open, and never sends it again.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use netsplit::{
    Config, Damage, Incarnation, Input, NodeId, Now, OpId, OpKind, Outbox, Outcome, Process, Span,
    counterexample,
};
use netsplit_histories::Datum;
use netsplit_testbed::random::{Key, Purpose, Stream};
use netsplit_testbed::world::latency::Latency;
use netsplit_workloads::{Keys, Operation, Workload};

use super::body;
use super::consumer::{COMMIT, Consumer, highest_offsets};
use super::exchange::{self, Request, Response};
use super::final_reads::FinalReads;
use super::invariants::VALID_REPLY;
use super::message::{Address, Message};
use super::mode::{Formatted, Maelstrom, Timer, node_id};
use super::session::{Session, Shared};

const TIMEOUT: Span = Span::secs(5);
/// Time before a final read is repeated.
const RETRY: Span = Span::secs(1);
/// Attempts at a final read; more if messages are still lost.
const PATIENCE: u32 = 10;
const PATIENCE_WITH_LOSS: u32 = 200;
/// The workloads whose clients keep their names after an operation of unknown outcome, as they do in Maelstrom.
const REUSABLE: [&str; 4] = ["cas-register", "ids", "list-append", "rw-register"];

struct Open {
    op: OpId,
    request: Request,
    operation: &'static Operation,
    /// The result of a poll whose commit is open.
    polled: Option<Datum>,
}

impl Open {
    /// The `type` of its open request.
    fn kind(&self) -> &'static str {
        match self.polled {
            Some(_) => COMMIT,
            None => self.operation.message_type(),
        }
    }
}

pub(crate) struct Client {
    session: Shared,
    workload: &'static Workload,
    /// Its place among the clients, from 0.
    place: usize,
    name: Address,
    /// That of its last request.
    msg_id: u64,
    open: Option<Open>,
    draws: Stream,
    /// Only a client of logs has one.
    consumer: Option<Consumer>,
    final_reads: Option<FinalReads>,
}

impl Client {
    /// Its next operation, if it has one.
    pub(crate) fn choose(&mut self, is_final: bool) -> Option<Request> {
        let shared = self.session.clone();
        let session = &mut *shared.borrow_mut();
        if is_final {
            if self.final_reads.is_none() {
                self.final_reads = Some(self.plan_final_reads(session));
            }
            return self.final_reads.as_mut()?.next(self.consumer.as_ref());
        }
        if session.starting > 0 {
            return None;
        }
        let assigns = (self.consumer.as_ref()).is_some_and(|it| it.assigns(&mut self.draws));
        let draws = &mut || self.draws.next_draw().bits();
        let op = match assigns {
            true => session.generator.named("assign", None, self.place, draws)?,
            false => session.generator.next(self.place, draws),
        };
        let mut request = Request::new((self.place % session.setting.nodes) as u32, op);
        if let Some(consumer) = &self.consumer {
            request.rewinds = consumer.positions.is_empty();
            if request.op.f == "poll" {
                request.offsets.extend(consumer.positions.clone());
            }
        }
        Some(request)
    }

    /// Each client reads its own node, and its share of those that have none. Logs are long, and one client reads those of a node.
    fn plan_final_reads(&self, session: &Session) -> FinalReads {
        let setting = &session.setting;
        let first = match self.consumer {
            Some(_) => self.place,
            None => self.place % setting.nodes,
        };
        let nodes = (first..setting.nodes).step_by(setting.clients).rev();
        let patience = match setting.is_lossy {
            true => PATIENCE_WITH_LOSS,
            false => PATIENCE,
        };
        let (reads, logs) = (self.workload.final_reads(None), session.offsets.clone());
        FinalReads::new(
            nodes.map(|it| it as u32).collect(),
            patience,
            reads,
            Vec::from_iter(logs),
            session.network.operations,
        )
    }

    fn timeout(&self, session: &Session) -> Span {
        let mean = match session.setting.latency {
            Latency::Uniform(range) | Latency::Bimodal { usual: range, .. } => {
                (range.min + range.max) / 2
            }
            Latency::Exponential { least, mean } => least + mean,
        };
        match self.workload.keys {
            Keys::Required => (mean * 10).max(Span::secs(1)),
            _ => TIMEOUT,
        }
    }

    /// Sends the request of the open operation, or the commit of its poll.
    fn send(&mut self, session: &mut Session, out: &mut Outbox<Maelstrom>) {
        let Some(open) = &self.open else {
            return;
        };
        let request = &open.request;
        let fields = match &open.polled {
            Some(polled) => vec![exchange::offsets_field(&highest_offsets(polled))],
            None => request.fields(open.operation),
        };
        self.msg_id += 1;
        let body = body::request(open.kind(), &fields, self.msg_id);
        let message = session.message(self.name, Address::Node(request.node), &body);
        session.requests_in_flight.insert(message.id);
        out.send(node_id(request.node), message);
        out.arm(Timer::Timeout, self.timeout(session));
    }

    fn on_request(
        &mut self,
        session: &mut Session,
        op: OpId,
        request: Request,
        out: &mut Outbox<Maelstrom>,
    ) {
        session.network.operations += 1;
        if let Some(consumer) = self
            .consumer
            .as_mut()
            .filter(|_| request.is_final && request.rewinds)
        {
            consumer.positions.clear();
            consumer.learn(&request.op, &Datum::Nil, &mut session.offsets);
            return out.respond(op, Outcome::Ok(Response::Done));
        }
        let Some(operation) = self.workload.operation(request.op.f) else {
            return out.respond(op, Outcome::Failed);
        };
        self.open = Some(Open {
            op,
            request,
            operation,
            polled: None,
        });
        if self.final_reads.as_ref().is_some_and(FinalReads::repeats) {
            // A late reply to the attempt before is none to this one.
            self.msg_id += 1;
            return out.arm(Timer::Retry, RETRY);
        }
        self.send(session, out);
    }

    fn on_message(
        &mut self,
        session: &mut Session,
        from: NodeId,
        reply: &Message,
        out: &mut Outbox<Maelstrom>,
    ) {
        session.count_received(reply);
        let body = reply.body();
        let is_awaited = reply.dest == self.name && body.get("in_reply_to") == Some(self.msg_id);
        let Some(open) = self.open.as_ref().filter(|_| is_awaited) else {
            return;
        };
        let (op, kind) = (&open.request.op, open.kind());
        if body.kind() == "error" {
            let code = body.get("code").unwrap_or(-1);
            let outcome = exchange::outcome_of_error(op, open.operation.kind, code);
            let error = body::error(code, body.get("text").unwrap_or_default());
            self.note_error(session, &format_args!("{from} answered {reply}"), error);
            return self.on_outcome(session, outcome, out);
        }
        let response = match open.polled {
            Some(_) => exchange::check_form(&body, COMMIT, None).map(|()| Response::Done),
            None => exchange::result(open.operation, op, &body),
        };
        match response {
            Ok(response) => {
                session.last_errors.insert(kind, None);
                self.on_outcome(session, Outcome::Ok(response), out);
            }
            Err(expected) => {
                let (op, request) = (open.op, &open.request);
                let what = counterexample!(
                    WrongAnswer,
                    [op],
                    "{from} sent a wrong reply to `{kind}` (expected: {expected})\n  {op} {request}\n  {reply}"
                );
                session.guests.fail(VALID_REPLY, what);
                self.on_outcome(session, Outcome::Unknown, out);
            }
        }
    }

    /// Notes why the open request has not succeeded: in words, and for the history.
    fn note_error(&self, session: &mut Session, what: &dyn fmt::Display, error: Datum) {
        let Some(open) = &self.open else {
            return;
        };
        if let Some(last) = session
            .last_errors
            .entry(open.kind())
            .or_insert(Some(String::new()))
        {
            *last = what.to_string();
        }
        if let Some(recording) = &mut session.recording {
            recording.errors.insert(open.op, error);
        }
    }

    /// Takes the outcome of the open request, and ends its operation unless a commit follows.
    fn on_outcome(
        &mut self,
        session: &mut Session,
        outcome: Outcome<Response>,
        out: &mut Outbox<Maelstrom>,
    ) {
        let Some(mut open) = self.open.take() else {
            return;
        };
        let op = &open.request.op;
        let is_progress = match (&outcome, &mut self.consumer) {
            (Outcome::Ok(Response::Found(result)), Some(consumer)) => {
                consumer.learn(op, result, &mut session.offsets)
            }
            _ => matches!(outcome, Outcome::Ok(_)),
        };
        let commits = self.consumer.is_some() && op.f == "poll" && !open.request.is_final;
        // What changes nothing has failed if its outcome is unknown.
        let is_read =
            open.operation.kind == OpKind::Read || self.consumer.is_some() && op.f == "assign";
        let outcome = match (outcome, open.polled.take()) {
            (Outcome::Ok(_), Some(polled)) => {
                Outcome::Ok(Response::Committed(polled, Outcome::Ok(())))
            }
            (Outcome::Failed, Some(polled)) => {
                Outcome::Ok(Response::Committed(polled, Outcome::Failed))
            }
            (Outcome::Unknown, Some(polled)) => {
                Outcome::Ok(Response::Committed(polled, Outcome::Unknown))
            }
            (Outcome::Ok(Response::Found(polled)), None)
                if commits && !highest_offsets(&polled).is_empty() =>
            {
                open.polled = Some(polled);
                self.open = Some(open);
                return self.send(session, out);
            }
            (Outcome::Unknown, None) if is_read => Outcome::Failed,
            (outcome, None) => outcome,
        };
        if outcome == Outcome::Unknown {
            session.generator.note_unknown(op);
            if !REUSABLE.contains(&self.workload.name) {
                self.replace(session);
            }
        }
        let result = match &outcome {
            Outcome::Ok(Response::Found(result)) => Some(result),
            _ => None,
        };
        session.generator.learn(self.place, op, result);
        if let Some(final_reads) = &mut self.final_reads {
            final_reads.ended(
                is_progress,
                result.and_then(|it| self.workload.follow_up(op, it)),
            );
        }
        out.disarm(Timer::Timeout);
        out.disarm(Timer::Retry);
        out.respond(open.op, outcome);
    }

    /// Becomes a new client.
    fn replace(&mut self, session: &mut Session) {
        (self.name, self.msg_id) = (session.new_client(Some(self.place)), 0);
        if let Some(consumer) = &mut self.consumer {
            consumer.positions.clear();
        }
    }
}

impl Process for Client {
    type Protocol = Maelstrom;

    fn boot(
        config: &Arc<Config<Maelstrom>>,
        me: NodeId,
        life: Incarnation,
        now: Now,
        _: &[Result<Formatted, Damage>],
        out: &mut Outbox<Maelstrom>,
    ) -> Client {
        let shared: Shared = out.shared().expect("a run has a session");
        let mut client = Client {
            session: shared.clone(),
            workload: config.options.workload.0,
            place: me.number() as usize - 1,
            name: Address::Client(me.number()),
            msg_id: 0,
            open: None,
            draws: Key::new(*out.boot_seed(), Purpose::Workload(0)).stream(),
            consumer: config.options.workload.has_logs().then(Consumer::default),
            final_reads: None,
        };
        if life.0 > 0 {
            client.replace(&mut shared.borrow_mut());
        }
        if let Some(consumer) = &mut client.consumer {
            consumer.draw_life(now.mono, &mut client.draws);
        }
        client
    }

    fn step(&mut self, now: Now, input: Input<Maelstrom>, out: &mut Outbox<Maelstrom>) {
        let shared = self.session.clone();
        let session = &mut *shared.borrow_mut();
        match input {
            Input::Requested(op, request) => self.on_request(session, op, request, out),
            Input::Delivered(from, message) => self.on_message(session, from, &message, out),
            Input::Fired(Timer::Retry) => self.send(session, out),
            Input::Fired(Timer::Timeout) => {
                let timeout = self.timeout(session);
                let what = format_args!(
                    "no reply with its `msg_id` as `in_reply_to` came within {timeout}"
                );
                self.note_error(session, &what, Datum::Keyword("net-timeout"));
                self.on_outcome(session, Outcome::Unknown, out);
            }
            Input::Quit => out.stop("was asked to stop"),
            _ => {}
        }
        if let Some(consumer) = &mut self.consumer
            && now.mono >= consumer.replaced_at
            && self.open.is_none()
            && self.final_reads.is_none()
        {
            consumer.draw_life(now.mono, &mut self.draws);
            self.replace(session);
        }
    }
}

impl Hash for Client {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.msg_id, &self.consumer).hash(state);
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} after request {}", self.name, self.msg_id)
    }
}

#[cfg(test)]
mod tests;
