//! Maelstrom's client. It belongs to one node, has one request open, and never sends it again.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use netsplit::{
    Config, Damage, Incarnation, Input, NodeId, Now, OpId, Outbox, Outcome, Process, Span, Time,
};
use netsplit_testbed::random::{Key, Purpose, Stream};
use netsplit_testbed::world::latency::Latency;

use crate::final_reads::FinalReads;
use crate::invariants::VALID_REPLY;
use crate::message::{Address, Message};
use crate::mode::{Formatted, Maelstrom, Timer, node_id};
use crate::names::Workload;
use crate::operation::{
    Batches, COMMIT, Call, Commit, Request, Response, highest_offsets, offsets_field,
};
use crate::session::{Session, Shared};
use crate::{edn, reply};

const TIMEOUT: Span = Span::secs(5);
/// Time before a final read is repeated.
const RETRY: Span = Span::secs(1);
/// Attempts at a final read; more if messages are still lost.
const PATIENCE: u32 = 10;
const PATIENCE_WITH_LOSS: u32 = 200;
/// One of so many operations of `kafka` chooses other keys.
const ASSIGN_ONE_IN: u64 = 64;
/// Mean time after which a client of `kafka` is replaced.
const CONSUMER_LIFE: Span = Span::secs(30);

struct Open {
    op: OpId,
    request: Request,
    /// The result of a poll whose commit is open.
    polled: Option<Batches>,
}

pub(crate) struct Client {
    session: Shared,
    workload: Workload,
    /// Its place among the clients, from 0.
    place: usize,
    name: Address,
    /// That of its last request.
    msg_id: u64,
    open: Option<Open>,
    draws: Stream,
    /// In `kafka`: the offset from which it polls each of its keys, and when it is replaced.
    positions: BTreeMap<u64, i64>,
    replaced_at: Time,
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
            return self.final_reads.as_mut()?.next(&self.positions);
        }
        if session.starting > 0 {
            return None;
        }
        let rewinds = self.positions.is_empty();
        let assigns = self.workload == Workload::Kafka
            && (rewinds || self.draws.next_draw().below(ASSIGN_ONE_IN) == 0);
        let mut call = match assigns {
            true => Call::Assign {
                keys: session.generator.some_keys(&mut self.draws),
                rewinds,
            },
            false => session.generator.next(self.place, &mut self.draws),
        };
        if let Call::Poll(offsets) = &mut call {
            offsets.extend(self.positions.clone());
        }
        let node = (self.place % session.setting.nodes) as u32;
        Some(Request { node, call })
    }

    /// Each client reads its own node, and its share of those that have none. Logs are long, and one client reads those of a node.
    fn plan_final_reads(&self, session: &Session) -> FinalReads {
        let (setting, is_kafka) = (&session.setting, self.workload == Workload::Kafka);
        let first = if is_kafka {
            self.place
        } else {
            self.place % setting.nodes
        };
        let nodes = (first..setting.nodes).step_by(setting.clients).rev();
        let nodes = nodes.filter(|_| self.workload.has_final_reads());
        let patience = if setting.is_lossy {
            PATIENCE_WITH_LOSS
        } else {
            PATIENCE
        };
        let logs = is_kafka.then(|| Vec::from_iter(session.offsets.clone()));
        FinalReads::new(nodes.map(|it| it as u32).collect(), patience, logs)
    }

    fn timeout(&self, session: &Session) -> Span {
        let mean = match session.setting.latency {
            Latency::Uniform(range) | Latency::Bimodal { usual: range, .. } => {
                (range.min + range.max) / 2
            }
            Latency::Exponential { least, mean } => least + mean,
        };
        match self.workload {
            Workload::LinKv => (mean * 10).max(Span::secs(1)),
            _ => TIMEOUT,
        }
    }

    /// Sends the request of the open operation, or the commit of its poll.
    fn send(&mut self, session: &mut Session, out: &mut Outbox<Maelstrom>) {
        let Some(Open {
            request, polled, ..
        }) = &self.open
        else {
            return;
        };
        let (kind, fields) = match polled {
            Some(batches) => (COMMIT, offsets_field(&highest_offsets(batches))),
            None => (request.call.kind(), request.call.fields()),
        };
        self.msg_id += 1;
        let body = format!(r#"{{"type":"{kind}"{fields},"msg_id":{}}}"#, self.msg_id);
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
        if let (Some(_), Call::Assign { keys, .. }) = (&self.final_reads, &request.call) {
            self.positions = keys.iter().map(|key| (*key, 0)).collect();
            return out.respond(op, Outcome::Ok(Response::Done));
        }
        self.open = Some(Open {
            op,
            request,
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
        let (call, commits) = (&open.request.call, open.polled.is_some());
        let kind = if commits { COMMIT } else { call.kind() };
        if body.kind() == "error" {
            let code = body.get("code").unwrap_or(-1);
            let outcome = match (call, code) {
                (Call::ReadKey(_), 20) | (Call::Cas { .. }, 20 | 22) => {
                    Outcome::Ok(Response::Refused(code))
                }
                _ if reply::is_definite(code) => Outcome::Failed,
                _ => Outcome::Unknown,
            };
            let error = edn::error(code, &body.get::<String>("text").unwrap_or_default());
            self.note_error(session, &format_args!("{from} answered {reply}"), error);
            return self.on_outcome(session, outcome, out);
        }
        let response = match commits {
            true => reply::check_form(&body, COMMIT, None).map(|()| Response::Done),
            false => reply::read(self.workload, call, &body),
        };
        match response {
            Ok(response) => {
                session.last_errors.insert(kind, None);
                self.on_outcome(session, Outcome::Ok(response), out);
            }
            Err(expected) => {
                let (op, request) = (open.op, &open.request);
                let what = format!(
                    "{from} sent a wrong reply to `{kind}` (expected: {expected})\n  {op} {request}\n  {reply}"
                );
                session.fail(VALID_REPLY, what);
                self.on_outcome(session, Outcome::Unknown, out);
            }
        }
    }

    /// Notes why the open request has not succeeded: in words, and for the history.
    fn note_error(&self, session: &mut Session, what: &dyn fmt::Display, edn: String) {
        let Some(open) = &self.open else {
            return;
        };
        let kind = if open.polled.is_some() {
            COMMIT
        } else {
            open.request.call.kind()
        };
        if let Some(last) = session
            .last_errors
            .entry(kind)
            .or_insert(Some(String::new()))
        {
            *last = what.to_string();
        }
        if let Some(recording) = &mut session.recording {
            recording.errors.insert(open.op, edn);
        }
    }

    /// Takes the outcome of the open request, and ends its operation unless a commit follows.
    fn on_outcome(
        &mut self,
        session: &mut Session,
        outcome: Outcome<Response>,
        out: &mut Outbox<Maelstrom>,
    ) {
        let Some(Open {
            op,
            request,
            polled,
        }) = self.open.take()
        else {
            return;
        };
        let is_progress = match &outcome {
            Outcome::Ok(response) => self.learn(session, &request.call, response),
            _ => false,
        };
        let outcome = match (outcome, polled) {
            (outcome, Some(batches)) => {
                let commit = match outcome {
                    Outcome::Ok(_) => Commit::Done,
                    Outcome::Failed => Commit::Failed,
                    Outcome::Unknown => Commit::Unknown,
                };
                Outcome::Ok(Response::Polled(batches, Some(commit)))
            }
            (Outcome::Ok(Response::Polled(batches, _)), None)
                if self.final_reads.is_none() && !highest_offsets(&batches).is_empty() =>
            {
                self.open = Some(Open {
                    op,
                    request,
                    polled: Some(batches),
                });
                return self.send(session, out);
            }
            (Outcome::Unknown, None) if request.call.is_read() => Outcome::Failed,
            (outcome, None) => outcome,
        };
        if outcome == Outcome::Unknown {
            session.generator.note_unknown(&request.call);
            if !self.keeps_name() {
                self.replace(session);
            }
        }
        if let Some(final_reads) = &mut self.final_reads {
            final_reads.ended(is_progress);
        }
        out.disarm(Timer::Timeout);
        out.disarm(Timer::Retry);
        out.respond(op, outcome);
    }

    /// Follows the offsets in a response. Returns false for a poll that has brought nothing new.
    fn learn(&mut self, session: &mut Session, call: &Call, response: &Response) -> bool {
        match (call, response) {
            (Call::Send { key, .. }, Response::Number(offset)) => {
                let highest = session.offsets.entry(*key).or_insert(*offset);
                *highest = (*highest).max(*offset);
            }
            // As in Maelstrom, a new key is polled from its beginning, whatever is committed.
            (Call::Assign { keys, .. }, _) => {
                let position = |key: &u64| (*key, self.positions.get(key).copied().unwrap_or(0));
                self.positions = keys.iter().map(position).collect();
            }
            (Call::Poll(_), Response::Polled(batches, _)) => {
                let mut is_progress = false;
                for (key, offset) in highest_offsets(batches) {
                    if let Some(position) = self.positions.get_mut(&key) {
                        is_progress |= offset.saturating_add(1) > *position;
                        *position = (*position).max(offset.saturating_add(1));
                    }
                }
                return is_progress;
            }
            _ => {}
        }
        true
    }

    /// Whether it keeps its name after an operation of unknown outcome.
    fn keeps_name(&self) -> bool {
        use Workload::{LinKv, TxnListAppend, TxnRwRegister, UniqueIds};
        matches!(
            self.workload,
            LinKv | UniqueIds | TxnListAppend | TxnRwRegister
        )
    }

    /// Becomes a new client.
    fn replace(&mut self, session: &mut Session) {
        (self.name, self.msg_id) = (session.new_client(Some(self.place)), 0);
        self.positions.clear();
    }

    fn draw_life(&mut self, now: Now) {
        let life = self.draws.next_draw().below(2 * CONSUMER_LIFE.as_nanos());
        self.replaced_at = now.mono + Span::nanos(life);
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
            workload: config.options.workload,
            place: me.number() as usize - 1,
            name: Address::Client(me.number()),
            msg_id: 0,
            open: None,
            draws: Key::new(*out.boot_seed(), Purpose::Workload(0)).stream(),
            positions: BTreeMap::new(),
            replaced_at: Time::NEVER,
            final_reads: None,
        };
        if life.0 > 0 {
            client.replace(&mut shared.borrow_mut());
        }
        if client.workload == Workload::Kafka {
            client.draw_life(now);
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
                self.note_error(session, &what, ":net-timeout".to_owned());
                self.on_outcome(session, Outcome::Unknown, out);
            }
            Input::Quit => out.stop("was asked to stop"),
            _ => {}
        }
        if now.mono >= self.replaced_at && self.open.is_none() && self.final_reads.is_none() {
            self.replace(session);
            self.draw_life(now);
        }
    }
}

impl Hash for Client {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.msg_id, &self.positions).hash(state);
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} after request {}", self.name, self.msg_id)
    }
}

#[cfg(test)]
mod tests;
